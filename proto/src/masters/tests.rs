use std::sync::atomic::{AtomicU32, Ordering};

use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tonic::transport::Server;
use tonic::transport::server::TcpIncoming;
use tonic::{Request, async_trait};

use super::*;
use crate::v1::members_client::MembersClient;
use crate::v1::members_server::{Members, MembersServer};
use crate::v1::{AddMemberRequest, MemberList, MembersRequest, RemoveMemberRequest};

const TIME_LIMIT: Duration = Duration::from_secs(60);

/// A leader that counts its calls.
#[derive(Clone, Default)]
struct Leader(Arc<AtomicU32>);

#[async_trait]
impl Members for Leader {
    async fn list(&self, _: Request<MembersRequest>) -> Result<Response<MemberList>, Status> {
        match self.0.fetch_add(1, Ordering::SeqCst) {
            0 => Err(Fault::new(ErrorClass::Unavailable, "no-quorum", "not now").into()),
            _ => Ok(Response::new(MemberList::default())),
        }
    }

    async fn add(&self, _: Request<AddMemberRequest>) -> Result<Response<MemberList>, Status> {
        self.0.fetch_add(1, Ordering::SeqCst);
        Err(Fault::new(ErrorClass::Unavailable, "no-answer", "none answers at h4:7077").into())
    }

    async fn remove(&self, _: Request<RemoveMemberRequest>) -> Result<Response<MemberList>, Status> {
        self.0.fetch_add(1, Ordering::SeqCst);
        Err(Fault::new(ErrorClass::Conflict, "last-voter", "the only voter").into())
    }
}

#[tokio::test]
async fn a_leader_is_asked_again_for_what_may_pass_and_once_for_what_does_not_answer_elsewhere() {
    let leader = Leader::default();
    let calls = || leader.0.swap(0, Ordering::SeqCst);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("lake://{}", listener.local_addr().unwrap());
    let mut server = JoinSet::new();
    let service = MembersServer::new(leader.clone());
    server.spawn(Server::builder().add_service(service).serve_with_incoming(TcpIncoming::from(listener)));
    let masters = Masters::new(&url, TIME_LIMIT).unwrap();

    let list = |channel: Channel| async move { MembersClient::new(channel).list(MembersRequest {}).await };
    masters.call(list).await.unwrap();
    assert_eq!(calls(), 2);
    let add = |channel: Channel| async move { MembersClient::new(channel).add(AddMemberRequest::default()).await };
    let fault = masters.call(add).await.unwrap_err();
    assert_eq!((fault.code.as_str(), fault.message.as_str()), ("no-answer", "none answers at h4:7077"));
    assert_eq!(calls(), 1);
    let remove =
        |channel: Channel| async move { MembersClient::new(channel).remove(RemoveMemberRequest::default()).await };
    assert_eq!(masters.call(remove).await.unwrap_err().code, "last-voter");
    assert_eq!(calls(), 1);
}

#[tokio::test]
async fn silence_of_all_masters_is_unavailable_and_names_every_address() {
    // Ports that were free a moment ago: nobody listens there.
    let ports: Vec<u16> =
        (0..2).map(|_| std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port()).collect();
    let url = format!("lake://127.0.0.1:{},127.0.0.1:{}", ports[0], ports[1]);
    let masters = Masters::new(&url, Duration::from_millis(300)).unwrap();
    let fault = masters.reach().await.unwrap_err();
    assert_eq!((fault.class, fault.code.as_str()), (ErrorClass::Unavailable, "no-master"));
    for port in ports {
        assert!(fault.message.contains(&port.to_string()), "{fault}");
    }
}

async fn first(masters: &Masters) -> String {
    masters.shared.lock().await.addresses.first().to_owned()
}

#[tokio::test]
async fn of_several_that_lost_the_same_master_only_the_first_chooses_another() {
    let masters = Masters::new("lake://a:1,b:2,c:3", TIME_LIMIT).unwrap();
    let lost = masters.turn().await;
    masters.forget(lost).await;
    masters.forget(lost).await;
    assert_eq!(first(&masters).await, "b:2");
    let mut status = Status::unavailable("not the leader");
    status.metadata_mut().insert(LEADER_HEADER, "c:3".parse().unwrap());
    let asked = masters.turn().await;
    masters.redirect(asked, &status).await;
    masters.redirect(asked, &Status::unavailable("no leader yet")).await;
    masters.forget(lost).await;
    assert_eq!(first(&masters).await, "c:3");
}

#[test]
fn silence_passes_on_and_a_follower_redirects() {
    let mut masters = Addresses(["a:1", "b:2", "c:3"].map(str::to_owned).into());
    masters.pass_on();
    assert_eq!(masters.0, ["b:2", "c:3", "a:1"]);

    let mut status = Status::unavailable("not the leader");
    masters.redirect(&status);
    assert_eq!(masters.first(), "c:3");
    status.metadata_mut().insert(LEADER_HEADER, "b:2".parse().unwrap());
    masters.redirect(&status);
    assert_eq!(masters.0, ["b:2", "a:1", "c:3"]);
    status.metadata_mut().insert(LEADER_HEADER, "d:4".parse().unwrap());
    masters.redirect(&status);
    assert_eq!((masters.first(), masters.0.len()), ("d:4", 4));
}

#[test]
fn only_statuses_without_our_header_are_taken_for_the_transports() {
    assert!(is_transport(&Status::unknown("transport error")));
    assert!(!is_transport(&Status::from(Fault::new(ErrorClass::Unavailable, "no-leader", "no leader"))));
    assert!(!is_transport(&Status::unimplemented("old master")));
}

#[test]
fn master_urls_list_addresses_under_both_schemes() {
    assert_eq!(master_addresses("lake://a:1,b:2").unwrap(), ["a:1", "b:2"]);
    assert_eq!(master_addresses("spark://a:1").unwrap(), ["a:1"]);
    for url in ["a:1", "http://a:1", "lake://a", "lake://", "lake://a:1,", "lake://a:x"] {
        assert_eq!(master_addresses(url).unwrap_err().class, ErrorClass::InvalidJob, "{url}");
    }
}

#[tokio::test]
async fn a_caller_goes_to_a_leader_of_its_url_unless_that_has_just_failed() {
    let masters = Masters::new("lake://a:1,b:22", TIME_LIMIT).unwrap();
    let mut shared = masters.shared.lock().await;
    shared.tried.insert("a:1".to_owned());
    let user_agent = format!("{} tonic/1", shared.user_agent());
    assert_eq!(["a:1", "b:22", "b:2"].map(|leader| connects_directly(&user_agent, leader)), [false, true, false]);
}

#[tokio::test]
async fn an_unreachable_leader_behind_a_follower_is_tried_once() {
    let masters = Masters::new("lake://a:1", TIME_LIMIT).unwrap();
    let mut shared = masters.shared.lock().await;
    shared.add_fallback("b:2".to_owned());
    shared.skip_unreachable();
    assert_eq!(shared.addresses.0, ["b:2", "a:1"]);
    shared.skip_unreachable();
    shared.add_fallback("b:2".to_owned());
    assert_eq!(shared.addresses.0, ["a:1"]);
}

use lake_proto::ErrorClass;
use lake_proto::host::now_s;
use lake_proto::v1::pages_client::PagesClient;
use lake_proto::v1::pages_server::{Pages, PagesServer};
use lake_proto::v1::{PageRequest, PageResponse};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tonic::codegen::tokio_stream::wrappers::ReceiverStream;
use tonic::transport::{Channel, Endpoint, Server};
use tonic::{Request, Response, Status};

use super::*;
use crate::authority::Authority;
use crate::dial::{Dialer, protected};
use crate::identity::{Identity, Kind};
use crate::key::Key;
use crate::life::{Life, PROCESS};
use crate::token::Role;

fn founded(cluster: &str) -> Authority {
    Authority::found(cluster, now_s()).unwrap()
}

fn show(credentials: &Credentials, authority: &Authority, identity: Identity, life: Life) {
    let key = Key::generate().unwrap();
    let proven = key.request().unwrap().verify().unwrap();
    let certificate = authority.certify_for(identity, &proven, life).unwrap();
    credentials.renew(certificate, authority.chain(), &key).unwrap();
}

fn credentials(authority: &Authority, identity: Identity) -> Credentials {
    let credentials = Credentials::none();
    show(&credentials, authority, identity, Life::from_now(now_s(), PROCESS));
    credentials
}

fn trust(authority: &Authority) -> Trust {
    Trust::in_authorities(authority.trusted())
}

fn worker() -> Identity {
    Identity::Worker("worker-1".parse().unwrap())
}

fn as_text(link: &Link) -> String {
    format!("{link:?}")
}

/// What becomes of one connection, on both sides.
async fn meet(server: &Acceptor, client: &Dialer) -> (io::Result<String>, Result<(), Fault>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let serving = async {
        let (stream, _) = listener.accept().await.unwrap();
        let mut connection = server.accept(stream, Slot::default()).await?;
        connection.write_all(b"!").await?;
        Ok::<_, io::Error>(format!("{:?}", connection.peer.link))
    };
    let calling = async {
        let mut stream = client.open("127.0.0.1", port).await?;
        let mut answer = [0];
        stream.read_exact(&mut answer).await.map_err(|error| Fault::internal(error.to_string()))?;
        Ok::<(), Fault>(())
    };
    tokio::join!(serving, calling)
}

#[tokio::test]
async fn a_process_that_joins_recognises_its_cluster_by_the_pin_alone() {
    let authority = founded("c1");
    let server = Acceptor::new(&credentials(&authority, Identity::Master(1)), &trust(&authority)).unwrap();
    let client = Dialer::new(&Credentials::none(), &Trust::pinned(authority.pin()), Kind::Master).unwrap();
    let (seen, called) = meet(&server, &client).await;
    assert_eq!((seen.unwrap(), called), (as_text(&Link::Encrypted), Ok(())));
}

#[tokio::test]
async fn a_server_knows_the_process_in_the_certificate_of_its_client() {
    let authority = founded("c1");
    let server = Acceptor::new(&credentials(&authority, Identity::Master(1)), &trust(&authority)).unwrap();
    let client = Dialer::new(&credentials(&authority, worker()), &trust(&authority), Kind::Master).unwrap();
    let (seen, called) = meet(&server, &client).await;
    let name = Name::new("c1", worker()).unwrap();
    assert_eq!((seen.unwrap(), called), (as_text(&Link::Certified(name)), Ok(())));
}

#[tokio::test]
async fn a_server_of_another_authority_is_refused_even_with_the_certificate_of_the_right_one() {
    let (own, other) = (founded("c1"), founded("c1"));
    let stranger = credentials(&other, Identity::Master(1));
    let key = Key::generate().unwrap();
    let proven = key.request().unwrap().verify().unwrap();
    let forged = other.certify(Identity::Master(1), &proven, now_s()).unwrap();
    let in_the_middle = Credentials::none();
    in_the_middle.renew(forged, own.chain(), &key).unwrap();
    for (shown, known) in [
        (&stranger, Trust::pinned(own.pin())),
        (&stranger, trust(&own)),
        (&in_the_middle, Trust::pinned(own.pin())),
        (&in_the_middle, trust(&own)),
    ] {
        let server = Acceptor::new(shown, &trust(&other)).unwrap();
        let client = Dialer::new(&Credentials::none(), &known, Kind::Master).unwrap();
        let (seen, called) = meet(&server, &client).await;
        assert_eq!(called.unwrap_err().class, ErrorClass::Denied, "{shown:?} {known:?}");
        assert!(seen.is_err());
    }
}

#[tokio::test]
async fn another_authority_counts_for_those_who_know_the_former_one_which_does_not_count_for_the_others() {
    let former = founded("c1");
    let next = former.successor(now_s()).unwrap();
    let last = next.successor(now_s()).unwrap();
    let stranger = founded("c1");
    for (server, known, is_accepted) in [
        // Holders of tokens, and processes that have not heard of the change.
        (&next, Trust::pinned(former.pin()), true),
        (&next, trust(&former), true),
        (&next, Trust::pinned(next.pin()), true),
        // While both count.
        (&former, trust(&next), true),
        // After that.
        (&former, Trust::in_authorities(vec![next.certificate().clone()]), false),
        (&former, Trust::pinned(next.pin()), false),
        // One change later the oldest tokens are of no use.
        (&last, Trust::pinned(former.pin()), false),
        (&stranger, trust(&next), false),
    ] {
        let accepting = Acceptor::new(&credentials(server, Identity::Master(1)), &trust(server)).unwrap();
        let client = Dialer::new(&Credentials::none(), &known, Kind::Master).unwrap();
        let called = meet(&accepting, &client).await.1;
        assert_eq!(called.is_ok(), is_accepted, "{server:?} {known:?}: {called:?}");
        // Clients show theirs in the same way.
        if is_accepted {
            let name = Name::new("c1", worker()).unwrap();
            let accepting = Acceptor::new(&credentials(&next, Identity::Master(1)), &known).unwrap();
            let client = Dialer::new(&credentials(server, worker()), &trust(&next), Kind::Master).unwrap();
            let (seen, called) = meet(&accepting, &client).await;
            assert_eq!((seen.unwrap(), called), (as_text(&Link::Certified(name)), Ok(())), "{server:?} {known:?}");
        }
    }
}

#[tokio::test]
async fn a_token_is_not_sent_to_another_cluster_and_the_reason_survives_the_channel() {
    let (own, other) = (founded("c1"), founded("c2"));
    let server = Acceptor::new(&credentials(&other, Identity::Master(1)), &trust(&other)).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let way = Dialer::with_token(Token::create(Role::Admin, own.pin()).unwrap()).unwrap().way();
    let serving = async { server.accept(listener.accept().await.unwrap().0, Slot::default()).await.is_err() };
    let (is_refused, called) = tokio::join!(serving, way.connect(&address));
    let fault = called.err().unwrap();
    assert_eq!((fault.class, fault.code.as_str()), (ErrorClass::Denied, "wrong-cluster"));
    assert!(is_refused && fault.message.contains("c2"), "{fault}");
}

#[tokio::test]
async fn a_worker_cannot_pass_for_a_master() {
    let authority = founded("c1");
    let server = Acceptor::new(&credentials(&authority, worker()), &trust(&authority)).unwrap();
    let client = Dialer::new(&Credentials::none(), &trust(&authority), Kind::Master).unwrap();
    assert_eq!(meet(&server, &client).await.1.unwrap_err().code, "identity");
}

#[tokio::test]
async fn a_certificate_counts_only_in_its_time_and_the_next_one_from_the_next_connection_on() {
    let authority = founded("c1");
    let shown = Credentials::none();
    let server = Acceptor::new(&shown, &trust(&authority)).unwrap();
    let client = Dialer::new(&Credentials::none(), &trust(&authority), Kind::Master).unwrap();
    let now = now_s();
    for (life, expected) in [
        (Life::between(now - 900, now - 600), Err("certificate-expired")),
        (Life::between(now + 600, now + 900), Err("clocks")),
        (Life::between(now - 600, now + 600), Ok(())),
    ] {
        show(&shown, &authority, Identity::Master(1), life);
        let called = meet(&server, &client).await.1;
        assert_eq!(called.map_err(|fault| fault.code), expected.map_err(str::to_owned));
    }
}

#[tokio::test]
async fn a_client_whose_certificate_is_of_another_cluster_is_refused() {
    let (own, other) = (founded("c1"), founded("c2"));
    let server = Acceptor::new(&credentials(&own, Identity::Master(1)), &trust(&own)).unwrap();
    let client = Dialer::new(&credentials(&other, worker()), &trust(&own), Kind::Master).unwrap();
    let (seen, called) = meet(&server, &client).await;
    assert!(seen.is_err() && called.is_err());
}

#[tokio::test]
async fn a_client_without_tls_is_passed_on_with_all_that_it_has_sent() {
    let authority = founded("c1");
    let server = Acceptor::new(&credentials(&authority, Identity::Master(1)), &trust(&authority)).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    client.write_all(b"GET / HTTP/1.1").await.unwrap();
    let (stream, _) = listener.accept().await.unwrap();
    let mut connection = server.accept(stream, Slot::default()).await.unwrap();
    assert!(matches!(connection.peer.link, Link::Plain));
    let mut sent = [0; 14];
    connection.read_exact(&mut sent).await.unwrap();
    assert_eq!(&sent, b"GET / HTTP/1.1");
}

#[tokio::test]
async fn a_silent_client_is_given_up() {
    let authority = founded("c1");
    let server = Acceptor::new(&credentials(&authority, Identity::Master(1)), &trust(&authority)).unwrap();
    let server = Acceptor { limit: Duration::from_millis(20), ..server };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let _silent = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (stream, _) = listener.accept().await.unwrap();
    assert_eq!(server.accept(stream, Slot::default()).await.err().unwrap().kind(), io::ErrorKind::TimedOut);
}

/// Answers with what it knows of its caller.
struct Mirror;

#[tonic::async_trait]
impl Pages for Mirror {
    async fn get(&self, request: Request<PageRequest>) -> Result<Response<PageResponse>, Status> {
        let link = request.extensions().get::<Peer>().map(|peer| peer.link.clone());
        Ok(Response::new(PageResponse { content_type: format!("{link:?}"), ..PageResponse::default() }))
    }
}

/// Where a [`Mirror`] is, and the tasks that it needs.
async fn mirror(server: Acceptor) -> (SocketAddr, JoinSet<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let (accepted, connections) = mpsc::channel(1);
    let mut tasks = JoinSet::new();
    tasks.spawn(server.serve(listener, accepted));
    tasks.spawn(async move {
        let pages = PagesServer::new(Mirror);
        Server::builder().add_service(pages).serve_with_incoming(ReceiverStream::new(connections)).await.unwrap();
    });
    (address, tasks)
}

/// What a [`Mirror`] knows of its caller.
async fn seen(channel: Channel) -> String {
    PagesClient::new(channel).get(PageRequest::default()).await.unwrap().into_inner().content_type
}

#[tokio::test]
async fn a_channel_is_in_clear_where_a_cluster_allows_it_and_the_server_speaks_no_tls() {
    let (authority, stranger) = (founded("c1"), founded("c1"));
    let dialer = Dialer::new(&credentials(&authority, worker()), &trust(&authority), Kind::Master).unwrap();
    let of =
        |authority: &Authority| Acceptor::new(&credentials(authority, Identity::Master(1)), &trust(authority)).unwrap();
    let certified = Link::Certified(Name::new("c1", worker()).unwrap());
    for (server, expected) in [(of(&authority), certified), (Acceptor::plain(), Link::Plain)] {
        let (address, _tasks) = mirror(server).await;
        let channel = dialer.clone().way_or_clear().connect(&address.to_string()).await.unwrap();
        assert_eq!(seen(channel).await, format!("{:?}", Some(expected)));
    }
    let (address, _tasks) = mirror(of(&stranger)).await;
    let refused = dialer.clone().way_or_clear().connect(&address.to_string()).await.unwrap_err();
    assert_eq!(refused.class, ErrorClass::Denied);
    let (address, _tasks) = mirror(Acceptor::plain()).await;
    assert_eq!(dialer.way().connect(&address.to_string()).await.unwrap_err().code, "tls");
}

#[tokio::test]
async fn calls_of_all_clients_arrive_at_one_port_while_another_one_is_silent() {
    let authority = founded("c1");
    let server = Acceptor::new(&credentials(&authority, Identity::Master(1)), &trust(&authority)).unwrap();
    let (address, _tasks) = mirror(server).await;
    let _silent = TcpStream::connect(address).await.unwrap();
    let endpoint = Endpoint::from_shared(format!("http://{address}")).unwrap();
    let dialer = Dialer::new(&credentials(&authority, worker()), &trust(&authority), Kind::Master).unwrap();
    let token = Token::create(Role::Submit, authority.pin()).unwrap();
    let with_token = Dialer::with_token(token.clone()).unwrap().way();
    let of_library = Endpoint::from_shared(format!("https://{address}")).unwrap();
    let shown = credentials(&authority, worker());
    let of_library = protected(of_library, &shown, &trust(&authority), Kind::Master).unwrap();
    for (channel, expected) in [
        (endpoint.connect_with_connector(dialer).await.unwrap(), Link::Certified(Name::new("c1", worker()).unwrap())),
        (of_library.connect().await.unwrap(), Link::Certified(Name::new("c1", worker()).unwrap())),
        (with_token.connect(&address.to_string()).await.unwrap(), Link::Holder(Arc::new(token))),
        (endpoint.connect().await.unwrap(), Link::Plain),
    ] {
        assert_eq!(seen(channel).await, format!("{:?}", Some(expected)));
    }
}

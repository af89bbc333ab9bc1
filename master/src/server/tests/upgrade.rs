//! Workers and drivers of another release meet this leader.

use lake_proto::{ErrorClass, Fault, v1};
use lake_scheduler::CODEC_VERSION;

use super::support::{Cluster, FakeWorker, register, submission};

/// How a query with plans of an earlier version is refused when it is sent, and when it is attached.
async fn refusals(cluster: &Cluster, driver_id: &str, epoch: u64) -> [(ErrorClass, String); 2] {
    let driver = Some(v1::DriverIdentity { driver_id: driver_id.to_owned(), epoch });
    let query = v1::RunQueryRequest {
        driver,
        query_id: "q-1".to_owned(),
        codec_version: CODEC_VERSION - 1,
        ..Default::default()
    };
    let mut drivers = cluster.drivers().await;
    let sent = drivers.run_query(query.clone()).await.err().unwrap();
    let accepted = Some(v1::QueryAccepted::default());
    let attach = v1::AttachQueryRequest { query: Some(query), accepted, attachment: 1, ..Default::default() };
    let attached = drivers.attach_query(attach).await.err().unwrap();
    [sent, attached].map(Fault::from).map(|fault| (fault.class, fault.code.as_str().to_owned()))
}

#[tokio::test]
async fn a_run_of_an_earlier_worker_starts_again_on_a_worker_of_this_release() {
    let cluster = Cluster::start().await;
    let mut earlier = FakeWorker::attach(&cluster, "", vec![]).await;
    let submitted = cluster.submit("s-1").await.unwrap();
    let launch = earlier.launch().await;
    earlier.started(&launch).await;

    for (class, code) in refusals(&cluster, &launch.driver_id, launch.epoch).await {
        assert_eq!((class, code.as_str()), (ErrorClass::Unavailable, "driver-outdated"));
    }

    let back = v1::Register { codec_version: CODEC_VERSION - 1, ..register(&earlier.id, 1, vec![]) };
    let answer = FakeWorker::open(&cluster, back).await.err().unwrap().message;
    assert!(answer.starts_with("Rejected") && answer.contains("plan codec"), "{answer}");
    assert_eq!(cluster.status(&submitted.app_id).await.unwrap().state, "RELAUNCHING");

    let mut current = FakeWorker::attach(&cluster, "", vec![]).await;
    let again = current.launch().await;
    assert_eq!(again.driver_id, launch.driver_id);
    assert!(again.epoch > launch.epoch);
    cluster.stop().await;
}

#[tokio::test]
async fn an_earlier_driver_in_its_client_is_refused_for_good() {
    let cluster = Cluster::start().await;
    let mut request = submission("s-1");
    request.options.as_mut().unwrap().deploy_mode = "client".to_owned();
    let submitted = cluster.submit_request(request).await.unwrap();
    for (class, code) in refusals(&cluster, &submitted.driver_id, submitted.epoch).await {
        assert_eq!((class, code.as_str()), (ErrorClass::InvalidJob, "codec-version"));
    }
    cluster.stop().await;
}

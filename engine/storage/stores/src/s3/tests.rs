use std::time::Duration;

use futures::TryStreamExt;
use lake_proto::ErrorClass;
use object_store::path::Path;
use object_store::{BackoffConfig, ObjectMeta, ObjectStore, ObjectStoreExt, PutMode, PutOptions, RetryConfig};

use super::super::server::{Asked, Server};
use super::*;

/// The variables of a worker that has a store of its own, with temporary credentials.
const WORKER: [(&str, &str); 6] = [
    ("AWS_ENDPOINT_URL_S3", "http://workers.test:9000"),
    ("AWS_ENDPOINT_URL", "http://other.test:9000"),
    ("AWS_REGION", "eu-west-1"),
    ("AWS_ACCESS_KEY_ID", "workers-key"),
    ("AWS_SECRET_ACCESS_KEY", "workers-secret"),
    ("AWS_SESSION_TOKEN", "workers-token"),
];

fn builder(declared: Declared, variables: &[(&str, &str)]) -> Result<AmazonS3Builder, String> {
    let variables = variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    configured("lakehouse", declared, variables)
}

/// Endpoint, region, access key, secret key, token.
fn settings(declared: Declared, variables: &[(&str, &str)]) -> [String; 5] {
    let builder = builder(declared, variables).unwrap();
    assert_eq!(builder.get_config_value(&Key::S3Endpoint), None, "it would win over the endpoint");
    [Key::Endpoint, Key::Region, Key::AccessKeyId, Key::SecretAccessKey, Key::Token]
        .map(|key| builder.get_config_value(&key).unwrap_or_default())
}

fn some(text: &str) -> Option<String> {
    Some(text.to_owned())
}

fn jobs() -> Declared {
    Declared {
        endpoint: some("http://jobs.test:9000"),
        access_key_id: some("jobs-key"),
        secret_access_key: some("jobs-secret"),
        ..Declared::default()
    }
}

#[test]
fn a_profile_is_used_as_it_is_and_the_variables_only_for_what_it_leaves_open() {
    assert_eq!(
        settings(Declared::default(), &WORKER),
        ["http://workers.test:9000", "eu-west-1", "workers-key", "workers-secret", "workers-token"]
    );
    assert_eq!(settings(jobs(), &WORKER), ["http://jobs.test:9000", "eu-west-1", "jobs-key", "jobs-secret", ""]);
    let elsewhere = Declared { endpoint: some("http://jobs.test"), region: some("auto"), ..Declared::default() };
    assert_eq!(
        settings(elsewhere, &WORKER),
        ["http://jobs.test", "auto", "workers-key", "workers-secret", "workers-token"]
    );
    assert_eq!(settings(jobs(), &[("AWS_SKIP_SIGNATURE", "true")])[2], "jobs-key");
    let signs =
        |declared| builder(declared, &[("AWS_SKIP_SIGNATURE", "true")]).unwrap().get_config_value(&Key::SkipSignature);
    assert_eq!((signs(jobs()), signs(Declared::default())), (some("false"), some("true")));
}

#[test]
fn what_the_variables_say_of_the_same_key_belongs_to_it() {
    // Temporary credentials, of which the job names two parts by reference.
    let same = Declared {
        access_key_id: some("workers-key"),
        secret_access_key: some("workers-secret"),
        ..Declared::default()
    };
    assert_eq!(settings(same, &WORKER)[2..], ["workers-key", "workers-secret", "workers-token"]);
    let only_secret = Declared { secret_access_key: some("rolled"), ..Declared::default() };
    assert_eq!(settings(only_secret, &WORKER)[2..], ["workers-key", "rolled", "workers-token"]);
    let empty = [("AWS_SESSION_TOKEN", ""), ("AWS_ENDPOINT_URL_S3", "")];
    assert_eq!(settings(jobs(), &empty)[0], "http://jobs.test:9000");
    assert_eq!(builder(jobs(), &empty).unwrap().get_config_value(&Key::Token), None);
}

#[test]
fn half_an_identity_is_refused_whatever_the_variables_have() {
    let half = Declared { access_key_id: some("jobs-key"), ..Declared::default() };
    let why = builder(half, &WORKER).map(|_| ()).unwrap_err();
    assert!(why.contains("secret_access_key"), "{why}");
    let half = Declared { secret_access_key: some("jobs-secret"), ..Declared::default() };
    let why = builder(half, &[]).map(|_| ()).unwrap_err();
    assert!(why.contains("access_key_id") && !why.contains("jobs-secret"), "{why}");
}

#[test]
fn the_bucket_stands_once_before_the_host_where_that_is_the_style() {
    let address = |endpoint: Option<&str>, style, variables: &[(&str, &str)]| {
        let declared =
            Declared { endpoint: endpoint.map(str::to_owned), has_bucket_in_host: style, ..Declared::default() };
        let builder = builder(declared, variables)?;
        let style = builder.get_config_value(&Key::VirtualHostedStyleRequest);
        Ok::<_, String>((builder.get_config_value(&Key::Endpoint).unwrap_or_default(), style == some("true")))
    };
    let found = |endpoint: &str, style| Ok((endpoint.to_owned(), style));
    for endpoint in ["https://s3.test:9000", "https://s3.test:9000/", "https://lakehouse.s3.test:9000/"] {
        assert_eq!(address(Some(endpoint), Some(true), &[]), found("https://lakehouse.s3.test:9000", true));
    }
    assert_eq!(address(Some("http://s3.test/api/"), Some(true), &[]), found("http://lakehouse.s3.test/api", true));
    assert_eq!(
        address(Some("https://lakehouses.test"), Some(true), &[]),
        found("https://lakehouse.lakehouses.test", true)
    );
    assert_eq!(address(Some("https://s3.test"), None, &[]), found("https://s3.test", false));
    assert_eq!(address(None, Some(true), &[]), found("", true));

    // Copied from the page of a bucket.
    assert_eq!(address(Some("https://r2.test/lakehouse"), None, &[]), found("https://r2.test", false));
    assert_eq!(address(Some("https://s3.test/lakehouse/"), Some(true), &[]), found("https://lakehouse.s3.test", true));
    let amazon = "https://lakehouse.s3.eu-west-1.amazonaws.com";
    assert_eq!(address(Some(amazon), None, &[]), found(amazon, true));
    assert_eq!(address(Some("http://lakehouse.house.test"), None, &[]), found("http://lakehouse.house.test", false));

    let style = ("AWS_VIRTUAL_HOSTED_STYLE_REQUEST", "true");
    let around = [style, ("AWS_ENDPOINT_URL", "https://around.test")];
    assert_eq!(address(None, None, &around), found("https://lakehouse.around.test", true));
    assert_eq!(address(None, Some(false), &around), found("https://around.test", false));
    // The style of another endpoint, and one that was written for it.
    assert_eq!(address(Some("https://s3.test"), None, &around), found("https://s3.test", false));
    assert_eq!(address(Some("https://lakehouse.s3.test"), None, &around), found("https://lakehouse.s3.test", true));

    let by_host = Declared { has_bucket_in_host: Some(true), ..Declared::default() };
    let dotted = configured("lake.house", by_host, std::iter::empty()).unwrap();
    assert_eq!(dotted.get_config_value(&Key::VirtualHostedStyleRequest), some("false"));

    for endpoint in ["http://127.0.0.1:9000", "http://[::1]:9000"] {
        let why = address(Some(endpoint), Some(true), &[]).unwrap_err();
        assert!(why.contains("virtual_hosted_style"), "{why}");
    }
    for endpoint in ["s3.test:9000", "s3.test", "ftp://s3.test"] {
        let why = address(Some(endpoint), None, &[]).unwrap_err();
        assert!(why.starts_with("endpoint is no URL"), "{why}");
    }
}

#[test]
fn keys_that_no_header_takes_are_refused_before_the_client_panics() {
    let token = [("AWS_ACCESS_KEY_ID", "key"), ("AWS_SECRET_ACCESS_KEY", "secret"), ("AWS_SESSION_TOKEN", "a\nb")];
    let why = builder(Declared::default(), &token).map(|_| ()).unwrap_err();
    assert!(why.starts_with("session_token"), "{why}");
    let why = builder(Declared { region: some("eu west"), ..jobs() }, &[]).map(|_| ()).unwrap_err();
    assert!(why.starts_with("region"), "{why}");
}

#[test]
fn an_empty_value_is_refused_by_name() {
    let url = Url::parse("s3://lakehouse/silver").unwrap();
    let options = [("endpoint".to_owned(), Setting::Literal(String::new()))].into();
    let error = open(&url, Some(&StorageProfile { options }), &Access::default(), RetryLimit::Short).unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::InvalidJob, "storage"));
    assert!(error.to_string().contains("'endpoint' is empty"), "{error}");
}

async fn put(builder: AmazonS3Builder) {
    let store = builder.build().unwrap();
    store.put(&Path::from("silver/a"), "x".into()).await.unwrap();
}

#[tokio::test]
async fn requests_go_to_the_jobs_store_and_name_the_bucket_and_the_jobs_key() {
    let (jobs_store, workers_store) =
        (Server::always(200, "ETag: \"1\"\r\n", "").await, Server::always(200, "", "").await);
    let variables = [("AWS_ENDPOINT_URL_S3", workers_store.url.as_str()), WORKER[3], WORKER[4], WORKER[5]];
    let http = || ClientOptions::new().with_allow_http(true);
    let declared = Declared { endpoint: some(&jobs_store.url), ..jobs() };
    put(builder(declared, &variables).unwrap().with_client_options(http())).await;
    // As a proxy the server gets requests for hosts that no name service knows.
    let declared = Declared { endpoint: some("http://s3.test:9000"), has_bucket_in_host: Some(true), ..jobs() };
    let through = http().with_proxy_url(&jobs_store.url);
    put(builder(declared, &variables).unwrap().with_client_options(through)).await;

    let address = jobs_store.url.trim_start_matches("http://");
    let asked = |host: &str, target: &str| Asked {
        method: "PUT".to_owned(),
        target: target.to_owned(),
        host: host.to_owned(),
        key_id: "jobs-key".to_owned(),
        ..Asked::default()
    };
    let expected = [
        asked(address, "/lakehouse/silver/a"),
        asked("lakehouse.s3.test:9000", "http://lakehouse.s3.test:9000/silver/a"),
    ];
    assert_eq!(jobs_store.asked(), expected);
    assert_eq!(workers_store.asked(), []);
}

#[tokio::test]
async fn a_conflict_that_lasts_is_tried_again_after_pauses_and_ends_as_unavailable() {
    let busy = "<Error><Code>ConditionalRequestConflict</Code></Error>";
    let server = Server::always(409, "", busy).await;
    let pause = Duration::from_millis(1);
    let retry = RetryConfig {
        backoff: BackoffConfig { init_backoff: pause, max_backoff: pause, base: 2.0 },
        max_retries: 3,
        retry_timeout: Duration::from_secs(60),
    };
    let declared = Declared { endpoint: some(&server.url), ..jobs() };
    let store = builder(declared, &[])
        .unwrap()
        .with_client_options(ClientOptions::new().with_allow_http(true))
        .with_http_connector(Connector::new("lakehouse", DEFAULT_REGION))
        .with_retry(retry)
        .build()
        .unwrap();
    let create = PutOptions { mode: PutMode::Create, ..PutOptions::default() };
    let error = EngineError::from(store.put_opts(&Path::from("a"), "x".into(), create).await.unwrap_err());
    assert_eq!((error.class(), error.code()), (ErrorClass::Unavailable, "store"), "{error}");
    assert!(error.to_string().contains("'/lakehouse/a'"), "{error}");
    assert_eq!(server.asked().len(), 4);
}

#[tokio::test]
async fn an_object_whose_key_is_no_path_is_listed_with_the_others_and_refused_alone() {
    let object = |key: &str| {
        let modified = "2026-01-01T00:00:00.000Z";
        format!("<Contents><Key>{key}</Key><Size>1</Size><LastModified>{modified}</LastModified></Contents>")
    };
    let list = format!("<ListBucketResult>{}{}</ListBucketResult>", object("in/a.csv"), object("in//b.csv"));
    let server = Server::start(move |_| {
        let list = list.clone();
        Box::pin(async move { (200, "", list) })
    })
    .await;
    let declared = Declared { endpoint: some(&server.url), ..jobs() };
    let store = builder(declared, &[])
        .unwrap()
        .with_client_options(ClientOptions::new().with_allow_http(true))
        .with_http_connector(Connector::new("lakehouse", DEFAULT_REGION))
        .build()
        .unwrap();
    let listed: Vec<ObjectMeta> = store.list(Some(&Path::from("in"))).try_collect().await.unwrap();
    let [read, refused] = listed.as_slice() else { panic!("{listed:?}") };
    assert_eq!(read.location.as_ref(), "in/a.csv");
    let error = EngineError::from(store.get(&refused.location).await.unwrap_err());
    assert_eq!((error.class(), error.code()), (ErrorClass::InvalidJob, "object-path"));
    assert!(error.to_string().contains("'/lakehouse/in//b.csv'"), "{error}");
    assert_eq!(server.asked().len(), 1, "it was asked for");
}

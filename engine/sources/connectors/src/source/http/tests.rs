//! Whole sources, read from servers of the test's own.

use std::io::Write;
use std::time::{Duration, Instant};

use arrow::array::AsArray;
use arrow::datatypes::Int64Type;
use axum::response::{IntoResponse, Response};
use chrono::NaiveDate;
use datafusion::prelude::SessionContext;
use flate2::Compression;
use flate2::write::GzEncoder;
use lake_engine_session::session;
use lake_engine_stores::http::client;
use lake_engine_stores::http::requests::get;
use lake_engine_stores::{Guard, Profiles};
use lake_engine_testing::http::{Server, json, status};
use lake_job::SourceInput;
use lake_job_file::LoadOptions;
use lake_proto::ErrorClass;
use tempfile::TempDir;

use super::*;
use crate::source::Source;

/// A source at `url` with these keys.
fn source(url: &str, keys: &str) -> HttpSource {
    let text = format!(
        "[job]\nname = \"j\"\n[warehouse]\nroot = \"/lake\"\n[[source]]\nname = \"api\"\nurl = \"{url}\"\n{keys}\n\
         [[table]]\nname = \"t\"\nfrom = \"api\"\nmode = \"append\"\n"
    );
    let options = LoadOptions::new(NaiveDate::from_ymd_opt(2026, 1, 1).unwrap(), "/jobs");
    let pipeline = lake_job_file::parse("job.toml", &text, &options, &|_| Err("there is no such file".to_owned()));
    match pipeline.unwrap_or_else(|errors| panic!("{errors}")).sources.remove(0).input {
        SourceInput::Http(http) => *http,
        other => panic!("{other:?}"),
    }
}

/// A folder with a table `t`, and a session that reads sources for it.
struct Fixture {
    folder: TempDir,
    stores: Arc<Stores>,
    context: SessionContext,
}

impl Fixture {
    fn new() -> Self {
        Self::of(Stores::new(Profiles::default()))
    }

    fn of(stores: Stores) -> Self {
        let (folder, stores) = (tempfile::tempdir().unwrap(), Arc::new(stores));
        let runtime = session::runtime(256 << 20, folder.path()).unwrap();
        let context = session::session(session::local_config(2), runtime, stores.clone());
        Self { folder, stores, context }
    }

    async fn open(&self, source: &HttpSource) -> Result<Opened> {
        let table = Url::from_file_path(self.folder.path().join("t")).unwrap();
        source.open("api", &self.stores, Some(&table)).await
    }

    /// How many records a source has, and the sum of their ids.
    async fn count_and_sum(&self, source: &HttpSource) -> Result<(i64, i64)> {
        let opened = self.open(source).await?;
        self.context.register_table("api", opened.provider)?;
        let answer = self.context.sql("SELECT count(*), coalesce(sum(id), 0) FROM api").await?.collect().await;
        self.context.deregister_table("api")?;
        let answer = answer?;
        let number = |column: usize| answer[0].column(column).as_primitive::<Int64Type>().value(0);
        Ok((number(0), number(1)))
    }

    /// Names of files that were not removed.
    fn left(&self) -> usize {
        std::fs::read_dir(self.folder.path().join("t/_lake/staged")).unwrap().count()
    }
}

/// Three of seven records, from the one that the request asks for in any of the usual ways.
fn three_of_seven(target: &str, _: usize) -> Response {
    let url = Url::parse("http://a.example").unwrap().join(target).unwrap();
    let find = |name: &str| url.query_pairs().find(|(key, _)| key == name).map(|(_, value)| value.parse().unwrap());
    let page = find("page").map(|page: usize| (page - 1) * 3);
    let start = find("offset").or_else(|| find("after")).or(page).unwrap_or(0).min(7);
    let end = (start + 3).min(7);
    let items: Vec<String> = (start..end).map(|id| format!("{{\n  \"id\": {}\n}}", id + 1)).collect();
    let (cursor, link) = match end {
        7 => ("null".to_owned(), "null".to_owned()),
        end => (end.to_string(), format!("\"/items?after={end}\"")),
    };
    let body =
        format!("{{\"data\": {{\"items\": [{}], \"next\": {cursor}}}, \"@next.link\": {link}}}", items.join(","));
    let mut response = json(body);
    if end < 7 {
        let header = format!("</items>; rel=\"first\", </items?after={end}>; rel=\"next\"");
        response.headers_mut().insert("link", header.parse().unwrap());
    }
    response
}

#[tokio::test]
async fn every_kind_of_paging_reads_each_record_once() {
    let fixture = Fixture::new();
    for (paging, requests) in [
        ("kind = \"link\"", vec!["/items", "/items?after=3", "/items?after=6"]),
        ("kind = \"link\", field = \"@next.link\"", vec!["/items", "/items?after=3", "/items?after=6"]),
        (
            "kind = \"cursor\", field = \"data.next\", parameter = \"after\", size = 3",
            vec!["/items?limit=3", "/items?limit=3&after=3", "/items?limit=3&after=6"],
        ),
        ("kind = \"offset\"", vec!["/items?offset=0", "/items?offset=3", "/items?offset=6", "/items?offset=7"]),
        ("kind = \"page\"", vec!["/items?page=1", "/items?page=2", "/items?page=3", "/items?page=4"]),
    ] {
        let server = Server::start(three_of_seven).await;
        let keys = format!("format = \"json\"\nrecords = \"data.items\"\npaging = {{ {paging} }}");
        let source = source(&format!("{}/items", server.url), &keys);
        assert_eq!(fixture.count_and_sum(&source).await, Ok((7, 28)), "{paging}");
        let asked: Vec<String> = server.asked().into_iter().map(|asked| asked.target).collect();
        assert_eq!(asked, requests, "{paging}");
    }
    fixture.stores.cleaned_up().await;
    assert_eq!(fixture.left(), 0);
}

#[tokio::test]
async fn a_fault_that_passes_costs_no_record_and_one_that_stays_is_reported() {
    let fixture = Fixture::new();
    let keys = "format = \"json\"\nrecords = \"data.items\"\npaging = { kind = \"link\" }";
    let server = Server::start(|target, before| match before {
        1 | 2 => status(503, ("retry-after", "0".to_owned()), "busy"),
        _ => three_of_seven(target, before),
    });
    let server = server.await;
    assert_eq!(fixture.count_and_sum(&source(&format!("{}/items", server.url), keys)).await, Ok((7, 28)));
    assert_eq!(server.asked().len(), 5);

    for (code, class, name) in [
        (503, ErrorClass::Unavailable, "http-unavailable"),
        (404, ErrorClass::NotFound, "http-not-found"),
        (401, ErrorClass::Denied, "http-denied"),
        (422, ErrorClass::InvalidJob, "http-refused"),
    ] {
        let server = Server::start(move |target, before| match before {
            0 => three_of_seven(target, before),
            _ => status(code, ("retry-after", "0".to_owned()), "{\"message\": \"no such shop\"}"),
        });
        let server = server.await;
        let error = fixture.count_and_sum(&source(&format!("{}/items", server.url), keys)).await.unwrap_err();
        assert_eq!((error.class(), error.code()), (class, name), "{error}");
        assert!(error.to_string().contains("source 'api': http://") && error.to_string().contains("no such shop"));
    }
    fixture.stores.cleaned_up().await;
    assert_eq!(fixture.left(), 0);
}

#[tokio::test]
async fn requests_keep_to_the_rate_that_the_source_allows() {
    let server = Server::start(three_of_seven).await;
    let keys = "format = \"json\"\nrecords = \"data.items\"\npaging = { kind = \"page\" }\nrate_limit = \"10/s\"";
    let (source, begun) = (source(&format!("{}/items", server.url), keys), Instant::now());
    assert_eq!(Fixture::new().count_and_sum(&source).await, Ok((7, 28)));
    let pauses = u32::try_from(server.asked().len()).unwrap() - 1;
    assert!(pauses == 3 && begun.elapsed() >= pauses * Duration::from_millis(100), "{:?}", begun.elapsed());
}

#[tokio::test]
async fn secrets_go_to_the_host_of_the_source_and_to_no_other_one() {
    const SECRET: &str = "Bearer 0123456789";
    let fixture = Fixture::new();
    let file = fixture.folder.path().join("token");
    std::fs::write(&file, format!("{SECRET}\n")).unwrap();
    // The first answer comes from another host, by a redirect, and leads back.
    let home = Server::start(|target, _| match target {
        "/items" => json("{\"items\": [{\"id\": 1}], \"next\": \"/more\"}"),
        "/echo" => status(400, ("x-a", "b".to_owned()), &format!("I do not know {SECRET} or 0123456789")),
        _ => json("{\"items\": [{\"id\": 3}], \"next\": \"\"}"),
    });
    let home = home.await;
    let back = format!("{}/last", home.url);
    let other = Server::start(move |_, _| json(format!("{{\"items\": [{{\"id\": 2}}], \"next\": \"{back}\"}}"))).await;
    let away = format!("{}/away", other.url);
    let gate = Server::start(move |_, _| status(302, ("location", away.clone()), "")).await;
    let keys = format!(
        "format = \"json\"\nrecords = \"items\"\npaging = {{ kind = \"link\", field = \"next\" }}\n\
         headers = {{ Authorization = {{ file = \"{}\" }} }}",
        file.display()
    );
    let secrets = |server: &Server| server.asked().into_iter().map(|asked| asked.secret).collect::<Vec<_>>();
    let with_secret = Some(SECRET.to_owned());

    // Redirected to another host, whose answer leads to a third one.
    assert_eq!(fixture.count_and_sum(&source(&gate.url, &keys)).await, Ok((2, 5)));
    assert_eq!((secrets(&gate), secrets(&other), secrets(&home)), (vec![with_secret.clone()], vec![None], vec![None]));

    // Its own host gets them each time.
    assert_eq!(fixture.count_and_sum(&source(&format!("{}/items", home.url), &keys)).await, Ok((2, 4)));
    assert_eq!(secrets(&home), [None, with_secret.clone(), with_secret]);

    let error = fixture.count_and_sum(&source(&format!("{}/echo", home.url), &keys)).await.unwrap_err();
    assert!(error.to_string().contains("I do not know … or …"), "{error}");
}

#[tokio::test]
async fn a_worker_names_its_own_host_before_jobs_may_read_from_it() {
    let server = Server::start(three_of_seven).await;
    let source =
        source(&format!("{}/items", server.url), "format = \"json\"\nrecords = \"data.items\"\nallow_partial = true");
    let guarded = |local: &str| Stores::new(Profiles::default()).with_guard(Some(&Guard::new(local, "").unwrap()));
    let closed = Fixture::of(guarded("*"));
    let error = closed.count_and_sum(&source).await.unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::Denied, "address-denied"), "{error}");
    assert!(server.asked().is_empty());
    assert_eq!(Fixture::of(guarded("*,localhost")).count_and_sum(&source).await, Ok((3, 6)));

    // A name is as good as what it stands for. Nothing is sent there.
    let found = client::addresses(closed.stores.access().clone(), "localhost".parse().unwrap()).await;
    assert!(found.err().unwrap().to_string().contains("--allow-local"));
}

#[tokio::test]
async fn a_refusal_speaks_of_paging_only_where_there_is_some() {
    let server = Server::start(|_, _| status(400, ("x-reason", "none".to_owned()), "no")).await;
    let outcome = get(&server.url.parse().unwrap(), &Stores::new(Profiles::default())).await.unwrap();
    let Outcome::Refusal { error, .. } = outcome else { panic!("the server refuses") };
    assert!(error.to_string().ends_with("and said: no; check the address"), "{error}");
}

#[tokio::test]
async fn answers_may_be_compressed_lines_or_csv() {
    let fixture = Fixture::new();
    for (format, text) in [
        ("json", "[{\"id\": 1}, {\"id\": 2}]"),
        ("json", "{\"id\": 3}"),
        ("lines", "{\"id\": 1}\n\n{\"id\": 2}"),
        ("csv", "id,name\n1,a\n2,b\n"),
    ] {
        let mut packed = GzEncoder::new(Vec::new(), Compression::default());
        packed.write_all(text.as_bytes()).unwrap();
        let packed = packed.finish().unwrap();
        let server = Server::start(move |_, _| ([("content-encoding", "gzip")], packed.clone()).into_response()).await;
        let source = source(&server.url, &format!("format = \"{format}\""));
        let expected = if text.contains('3') { (1, 3) } else { (2, 3) };
        assert_eq!(fixture.count_and_sum(&source).await, Ok(expected), "{text}");
    }
}

#[tokio::test]
async fn without_records_only_declared_columns_are_known() {
    let fixture = Fixture::new();
    let server = Server::start(|_, _| json("[]")).await;
    let declared = source(&server.url, "format = \"json\"\nschema = { id = \"bigint\" }");
    assert_eq!(fixture.count_and_sum(&declared).await, Ok((0, 0)));
    assert_eq!(server.asked().len(), 1);
    // To plan a step nothing is asked then.
    let planned = declared.open("api", &fixture.stores, None).await.unwrap();
    assert_eq!((planned.provider.schema().fields().len(), server.asked().len()), (2, 1));
    let error = fixture.count_and_sum(&source(&server.url, "format = \"json\"")).await.unwrap_err();
    assert!(error.code() == "source-schema" && error.to_string().contains("'schema'"), "{error}");
}

#[tokio::test]
async fn answers_that_are_not_what_the_source_says_are_refused_with_a_remedy() {
    let fixture = Fixture::new();
    let page = "<!DOCTYPE html><p>Log in";
    for (keys, body, code, words) in [
        ("format = \"json\"", page, "bad-file", "a web page"),
        ("format = \"csv\"", page, "bad-file", "a web page"),
        ("format = \"json\"", "{\"id\": 1", "bad-file", "not JSON"),
        ("format = \"json\"\nrecords = \"items\"", "{\"error\": \"no\"}", "http-records", "it has error"),
        ("format = \"json\"\npaging = { kind = \"page\" }", "{\"items\": []}", "http-records", "by 'records'"),
        ("format = \"json\"\npaging = { kind = \"page\" }", "[{\"id\": 1}]", "http-paging", "parameter 'page'"),
        (
            "format = \"json\"\nrecords = \"a\"\npaging = { kind = \"cursor\", field = \"c\" }",
            "{\"a\": [{\"id\": 1}], \"c\": 7}",
            "http-paging",
            "leads back",
        ),
        (
            "format = \"json\"\npaging = { kind = \"page\" }\nmax_pages = 1",
            "[{\"id\": 1}]",
            "http-pages",
            "raise max_pages",
        ),
    ] {
        let server = Server::start(move |_, _| json(body)).await;
        let error = fixture.count_and_sum(&source(&server.url, keys)).await.unwrap_err();
        assert_eq!(error.code(), code, "{error}");
        assert!(error.to_string().contains(words), "{error}");
    }
}

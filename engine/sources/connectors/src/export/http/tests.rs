use std::collections::BTreeMap;
use std::sync::Mutex;

use arrow::array::{ArrayRef, Int64Array};
use axum::Router;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use datafusion::physical_plan::memory::MemoryStream;
use lake_engine_stores::Profiles;
use lake_job::Setting;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use super::*;

/// The key and the rows of each request.
type Taken = std::sync::Arc<Mutex<Vec<(String, String)>>>;

/// A server that answers the requests one after the other with these statuses, and then with 200.
async fn server(statuses: &[u16]) -> (String, Taken, JoinSet<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/rows?v=1", listener.local_addr().unwrap());
    let (taken, statuses) = (Taken::default(), statuses.to_vec());
    let seen = taken.clone();
    let router = Router::new().fallback(move |headers: axum::http::HeaderMap, body: String| {
        let mut seen = seen.lock().unwrap();
        let status = statuses.get(seen.len()).copied().unwrap_or(200);
        let key = headers.get("idempotency-key").map(|key| key.to_str().unwrap().to_owned());
        assert_eq!(headers.get("x-token").unwrap(), "a-long-secret");
        seen.push((key.unwrap(), body));
        let answer: Response =
            (StatusCode::from_u16(status).unwrap(), [("retry-after", "0")], "a-long-secret is known").into_response();
        std::future::ready(answer)
    });
    let mut serving = JoinSet::new();
    serving.spawn(async move { axum::serve(listener, router).await.unwrap() });
    (url, taken, serving)
}

/// One run of an export, of which each request has two rows.
async fn send_numbers(url: &str, numbers: [&[i64]; 2]) -> Result<Sent> {
    let column = |numbers: &[i64]| std::sync::Arc::new(Int64Array::from(numbers.to_vec())) as ArrayRef;
    let batches = Vec::from(numbers.map(|numbers| RecordBatch::try_from_iter([("n", column(numbers))]).unwrap()));
    let schema = batches[0].schema();
    let rows = Box::pin(MemoryStream::try_new(batches, schema, None)?);
    let headers = BTreeMap::from([("X-Token".to_owned(), Setting::Literal("a-long-secret".to_owned()))]);
    let to = HttpTarget { url: url.to_owned(), headers, batch_rows: 2 };
    let run = Run { job: "daily".to_owned(), export: "crm".to_owned(), number: 7, id: String::new() };
    let permission: Permission<'_> = Box::pin(async { Ok(()) });
    Box::pin(send(&Stores::new(Profiles::default()), &to, &run, rows, permission)).await
}

#[tokio::test]
async fn a_batch_that_is_sent_again_has_the_same_key_and_rows() {
    let (url, taken, _serving) = server(&[200, 503]).await;
    let sent = send_numbers(&url, [&[1, 2, 3], &[4, 5]]).await.unwrap();
    assert_eq!(sent.rows, 5);
    let expected = [
        ("daily/crm/7/1/bf646a32c9a0e262", "[{\"n\":1},{\"n\":2}]"),
        ("daily/crm/7/2/8d61aaac3ab06115", "[{\"n\":3},{\"n\":4}]"),
        ("daily/crm/7/2/8d61aaac3ab06115", "[{\"n\":3},{\"n\":4}]"),
        ("daily/crm/7/3/908cd21ea57731ce", "[{\"n\":5}]"),
    ];
    assert_eq!(*taken.lock().unwrap(), expected.map(|(key, rows)| (key.to_owned(), rows.to_owned())));
}

#[tokio::test]
async fn a_run_that_is_repeated_has_the_keys_of_the_rows_that_are_the_same_and_no_others() {
    let (url, taken, _serving) = server(&[]).await;
    send_numbers(&url, [&[1, 2, 3], &[4, 5]]).await.unwrap();
    let before = std::mem::take(&mut *taken.lock().unwrap());
    send_numbers(&url, [&[1, 2], &[3, 9, 10]]).await.unwrap();
    let after = std::mem::take(&mut *taken.lock().unwrap());
    let is_known: Vec<bool> = after.iter().map(|(key, _)| before.iter().any(|(known, _)| known == key)).collect();
    assert_eq!(is_known, [true, false, false]);
}

#[tokio::test]
async fn a_refusal_names_the_batch_and_hides_secrets() {
    let (url, taken, _serving) = server(&[200, 422]).await;
    let error = send_numbers(&url, [&[1, 2, 3], &[4, 5]]).await.unwrap_err();
    assert_eq!(
        (error.class(), error.code(), taken.lock().unwrap().len()),
        (ErrorClass::DataQuality, "export-value", 2)
    );
    let text = error.to_string();
    assert!(
        text.contains("after 2 rows") && text.contains("to batch 2 and said: … is known") && !text.contains("v=1"),
        "{text}"
    );
}

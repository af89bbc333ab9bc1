//! Whether a store lets one of several writers create an object, and tells the others. Delta commits stand on it. Edge.
//!
//! Some stores look whether the object is there, and write it later: writers that come at the same time all succeed, but
//! not each time. So more than two race, and more than once.

use futures::future::join_all;
use futures::{StreamExt, stream};
use lake_engine_base::{EngineError, ErrorCode, Result};
use object_store::path::Path;
use object_store::{ObjectStore, PutMode, PutOptions};

/// Writers of one object.
const WRITERS: usize = 4;
/// Objects that they race for, one after the other. The first race also opens their connections, which spreads them.
const RACES: usize = 3;

/// Lets writers race for objects in `folder`, which are removed again.
///
/// # Errors
/// `invalid-job` (code `store-unsafe`) when two have won; else what the store says when it cannot be written.
pub(super) async fn excludes_writers(store: &dyn ObjectStore, folder: &Path) -> Result<(), object_store::Error> {
    let objects: Vec<Path> =
        (0..RACES).map(|_| folder.clone().join(uuid::Uuid::new_v4().to_string().as_str())).collect();
    let outcome = races(store, &objects).await;
    // Whatever the outcome; a leftover is harmless.
    let removed = store.delete_stream(stream::iter(objects.into_iter().map(Ok)).boxed());
    removed.for_each(|_| std::future::ready(())).await;
    outcome
}

async fn races(store: &dyn ObjectStore, objects: &[Path]) -> Result<(), object_store::Error> {
    let mut is_shown = false;
    for object in objects {
        is_shown |= race(store, object).await?;
    }
    if is_shown {
        return Ok(());
    }
    Err(own(EngineError::unavailable(
        ErrorCode::Store,
        "the store tells no writer of a new object that it has written it",
    )))
}

/// Whether one writer has won and others know that they have not. Otherwise the answer to the one that may have won was lost.
async fn race(store: &dyn ObjectStore, object: &Path) -> Result<bool, object_store::Error> {
    let create = |_| {
        let options = PutOptions { mode: PutMode::Create, ..PutOptions::default() };
        store.put_opts(object, "probe".into(), options)
    };
    let (mut winners, mut losers, mut failure) = (0, 0, None);
    for answer in join_all((0..WRITERS).map(create)).await {
        match answer {
            Ok(_) => winners += 1,
            Err(object_store::Error::AlreadyExists { .. } | object_store::Error::Precondition { .. }) => losers += 1,
            Err(error) => failure = failure.or(Some(error)),
        }
    }
    match (winners, losers, failure) {
        (2.., ..) => Err(own(EngineError::invalid(
            ErrorCode::StoreUnsafe,
            format!(
                "{winners} of {WRITERS} writers that created one object at the same time all got a success, so \
                 concurrent Delta commits could overwrite each other; use a store that honours If-None-Match, such as MinIO from \
                 2025 on, or declare that one process writes: single_writer = true in [storage], or \
                 fs.s3a.create.conditional.enabled=false"
            ),
        ))),
        (1, 1.., _) => Ok(true),
        (_, _, Some(error)) => Err(error),
        _ => Ok(false),
    }
}

/// Our own error, found again by its type.
fn own(error: EngineError) -> object_store::Error {
    object_store::Error::Generic { store: "S3", source: Box::new(error) }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::{Arc, Mutex};
    use std::time::Duration;

    use lake_proto::ErrorClass;
    use object_store::ClientOptions;
    use object_store::aws::AmazonS3Builder;

    use super::super::server::{Answer, Server};
    use super::*;

    const WRITTEN: (u16, &str, &str) = (200, "ETag: \"1\"\r\n", "");
    const EXISTS: (u16, &str, &str) = (412, "", "<Error><Code>PreconditionFailed</Code></Error>");

    /// A store that writes what it has found missing after a while.
    async fn store(late: Option<Duration>) -> Server {
        let there = Arc::new(Mutex::new(BTreeSet::new()));
        Server::start(move |asked| {
            let there = there.clone();
            Box::pin(async move {
                let is_create = asked.is_create && asked.method == "PUT";
                let is_free = !there.lock().unwrap().contains(&asked.target);
                if let Some(late) = late {
                    tokio::time::sleep(late).await;
                    there.lock().unwrap().insert(asked.target);
                    return answer(if is_create && !is_free { EXISTS } else { WRITTEN });
                }
                let is_new = there.lock().unwrap().insert(asked.target);
                answer(if is_create && !is_new { EXISTS } else { WRITTEN })
            })
        })
        .await
    }

    fn answer((status, headers, body): (u16, &'static str, &str)) -> Answer {
        (status, headers, body.to_owned())
    }

    async fn probe(server: &Server) -> Result<()> {
        let client = AmazonS3Builder::new()
            .with_endpoint(&server.url)
            .with_bucket_name("lakehouse")
            .with_access_key_id("key")
            .with_secret_access_key("secret")
            .with_client_options(ClientOptions::new().with_allow_http(true))
            .build()
            .unwrap();
        excludes_writers(&client, &Path::from("w/_lake_probe")).await.map_err(EngineError::from)
    }

    #[tokio::test]
    async fn a_store_where_one_writer_wins_passes_and_what_was_written_is_removed() {
        let server = store(None).await;
        probe(&server).await.unwrap();
        let asked = server.asked();
        assert_eq!(asked.iter().filter(|asked| asked.is_create).count(), WRITERS * RACES);
        assert!(asked.last().is_some_and(|last| last.method == "POST" && last.target.contains("delete")), "{asked:?}");
    }

    #[tokio::test]
    async fn a_store_that_looks_first_and_writes_later_is_refused() {
        let error = probe(&store(Some(Duration::from_millis(5))).await).await.unwrap_err();
        assert_eq!((error.class(), error.code()), (ErrorClass::InvalidJob, "store-unsafe"), "{error}");
    }

    #[tokio::test]
    async fn where_no_writer_hears_that_it_has_won_nothing_is_shown() {
        let server = Server::always(EXISTS.0, EXISTS.1, EXISTS.2).await;
        let error = probe(&server).await.unwrap_err();
        assert_eq!((error.class(), error.code()), (ErrorClass::Unavailable, "store"), "{error}");
    }
}

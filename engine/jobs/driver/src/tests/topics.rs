//! Tables that are filled from a topic of Kafka: each record once, run by run.

use krafka::Record;
use krafka::producer::Producer;
use krafka::testing::{ApiKey, Control, FakeBroker};
use lake_job::Start;

use super::rounds::{Shown, while_it_runs};
use super::streams::{Job, committed, unchanged};
use super::*;

pub(super) const TEXT: &str = "format = \"text\"\n[[table]]\nname = \"bronze.events\"\nsql = \"SELECT value FROM events\"\n\
                    mode = \"append\"\n";

/// A broker with a topic `orders`.
pub(super) async fn broker(partitions: i32) -> FakeBroker {
    let broker = FakeBroker::start().await.unwrap();
    assert!(broker.create_topic("orders", partitions));
    broker
}

async fn producer(broker: &FakeBroker) -> Producer {
    let kafka = Box::pin(broker.kafka().connect()).await.unwrap();
    Box::pin(kafka.producer().build()).await.unwrap()
}

/// Sends texts to a partition and waits until the broker has them.
pub(super) async fn send(broker: &FakeBroker, partition: i32, values: &[&str]) {
    let producer = producer(broker).await;
    for value in values {
        let record = Record::new("orders", (*value).to_owned()).partition(partition).key("k").timestamp(1_500);
        let _offset = Box::pin(producer.send(record)).await.unwrap();
    }
    Box::pin(producer.close()).await.unwrap();
}

/// What a job has that reads the topic, from these keys of the source on.
fn body(broker: &FakeBroker, keys: &str) -> String {
    format!(
        "[connection.bus]\nkind = \"kafka\"\nurl = \"kafka://{}\"\n\
         [[source]]\nname = \"events\"\nconnection = \"bus\"\ntopic = \"orders\"\n{keys}",
        broker.bootstrap_servers()
    )
}

#[tokio::test]
async fn each_record_is_read_once_also_of_partitions_that_are_new() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), broker(2).await);
    let body = body(&broker, TEXT);
    let job = Job { folder: &folder, version: 2, body: &body };
    send(&broker, 0, &["a", "b"]).await;
    send(&broker, 1, &["c"]).await;
    assert_eq!(job.outcomes(1).await, [committed(3)]);
    assert_eq!(job.outcomes(2).await, [unchanged()]);
    assert!(!folder.path().join("lake/bronze/events/_delta_log/00000000000000000002.json").exists());

    assert_eq!(broker.add_partitions("orders", 3), 1);
    send(&broker, 2, &["d"]).await;
    send(&broker, 0, &["e"]).await;
    // A leader that is not there for a moment is waited for.
    broker.on_times(ApiKey::ListOffsets, 2, |_| Control::Disconnect);
    assert_eq!(job.outcomes(3).await, [committed(2)]);
    assert_eq!(job.rows("bronze.events").await, ["a", "b", "c", "d", "e"]);
}

#[tokio::test]
async fn all_that_the_broker_says_of_a_record_is_there_without_a_format() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), broker(1).await);
    let body = body(&broker, "[[table]]\nname = \"bronze.events\"\nfrom = \"events\"\nmode = \"append\"\n");
    let job = Job { folder: &folder, version: 2, body: &body };
    send(&broker, 0, &["a"]).await;
    assert_eq!(job.outcomes(1).await, [committed(1)]);
    let [row] = job.rows("bronze.events").await.try_into().unwrap();
    let cells: Vec<&str> = row.split('|').collect();
    assert_eq!((cells.len(), &cells[..5]), (6, &["6b", "61", "[]", "0", "0"][..]), "{row}");
    assert!(cells[5].starts_with("1970-01-01"), "{row}");
}

#[tokio::test]
async fn records_that_a_transaction_takes_back_are_never_there_and_open_ones_come_later() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), broker(1).await);
    let body = body(&broker, TEXT);
    let job = Job { folder: &folder, version: 2, body: &body };
    let kafka = Box::pin(broker.kafka().connect()).await.unwrap();
    let producer = Box::pin(kafka.producer().build_transactional("t")).await.unwrap();
    let record = |value: &str| Record::new("orders", value.to_owned()).partition(0);
    producer.begin().unwrap();
    let _offset = Box::pin(producer.send(record("kept"))).await.unwrap();
    Box::pin(producer.commit()).await.unwrap();
    producer.begin().unwrap();
    let _offset = Box::pin(producer.send(record("taken back"))).await.unwrap();
    Box::pin(producer.abort()).await.unwrap();
    producer.begin().unwrap();
    let _offset = Box::pin(producer.send(record("open"))).await.unwrap();
    assert_eq!(job.outcomes(1).await, [committed(1)]);
    // Behind the mark of the abort nothing can be read yet.
    assert_eq!(job.outcomes(2).await, [unchanged()]);
    Box::pin(producer.commit()).await.unwrap();
    assert_eq!(job.outcomes(3).await, [committed(1)]);
    assert_eq!(job.outcomes(4).await, [unchanged()]);
    assert_eq!(job.rows("bronze.events").await, ["kept", "open"]);
    Box::pin(producer.close()).await.unwrap();
}

#[tokio::test]
async fn records_that_are_gone_and_topics_that_are_new_stop_the_job_until_a_person_decides() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), broker(1).await);
    let body = body(&broker, TEXT);
    let job = Job { folder: &folder, version: 2, body: &body };
    send(&broker, 0, &["a"]).await;
    assert_eq!(job.outcomes(1).await, [committed(1)]);

    send(&broker, 0, &["b", "c"]).await;
    broker.with_state(|cluster| {
        let topic = cluster.topics.get_mut("orders").unwrap();
        topic.partitions[0].log_start_offset = 2;
    });
    assert_eq!(job.code(2).await, "source-gap");
    let at = |start_at: Start| move |options: &mut LoadOptions| options.start_at = start_at;
    job.run_with(2, at(Start::Beginning)).await.unwrap();
    assert_eq!(job.rows("bronze.events").await, ["a", "c"]);

    assert!(broker.delete_topic("orders"));
    assert_eq!(job.code(3).await, "source-topic");
    assert!(broker.create_topic("orders", 1));
    send(&broker, 0, &["d"]).await;
    assert_eq!(job.code(3).await, "source-replaced");
    job.run_with(3, at(Start::Now)).await.unwrap();
    send(&broker, 0, &["e"]).await;
    assert_eq!(job.outcomes(4).await, [committed(1)]);
    assert_eq!(job.rows("bronze.events").await, ["a", "c", "e"]);
}

#[tokio::test]
async fn a_partition_that_was_cut_back_and_has_grown_again_stops_the_job_and_a_new_leader_alone_does_not() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), broker(1).await);
    let body = body(&broker, TEXT);
    let job = Job { folder: &folder, version: 2, body: &body };
    send(&broker, 0, &["a"]).await;
    assert_eq!(job.outcomes(1).await, [committed(1)]);
    assert!(broker.bump_leader_epoch("orders", 0));
    assert_eq!(job.outcomes(2).await, [unchanged()]);
    send(&broker, 0, &["b"]).await;
    assert_eq!(job.outcomes(3).await, [committed(1)]);

    // The next leader has only the first record.
    broker.with_state(|cluster| {
        let partition = &mut cluster.topics.get_mut("orders").unwrap().partitions[0];
        partition.log.truncate(1);
        partition.next_offset = 1;
        partition.leader_epoch += 1;
    });
    send(&broker, 0, &["c", "d"]).await;
    assert_eq!(job.code(4).await, "source-gap");
    job.run_with(4, |options: &mut LoadOptions| options.start_at = Start::Now).await.unwrap();
    send(&broker, 0, &["e"]).await;
    assert_eq!(job.outcomes(5).await, [committed(1)]);
    assert_eq!(job.rows("bronze.events").await, ["a", "b", "e"]);
}

#[tokio::test]
async fn a_table_begins_where_the_source_says() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), broker(1).await);
    send(&broker, 0, &["old"]).await;
    let producer = producer(&broker).await;
    let late = Record::new("orders", "late").partition(0).timestamp(1_764_576_000_000);
    let _offset = Box::pin(producer.send(late)).await.unwrap();
    let table =
        |name: &str| format!("[[table]]\nname = \"t.{name}\"\nsql = \"SELECT value FROM {name}\"\nmode = \"append\"\n");
    let source = |name: &str, start: &str| {
        format!(
            "[[source]]\nname = \"{name}\"\nconnection = \"bus\"\ntopic = \"orders\"\nformat = \"text\"\n\
             start = \"{start}\"\n"
        )
    };
    let keys = ["format = \"text\"\n".to_owned(), source("newest", "latest"), source("since", "2025-12-01 08:00")];
    let tables = ["events", "newest", "since"].map(table);
    let body = body(&broker, &(keys.concat() + &tables.concat()));
    let job = Job { folder: &folder, version: 2, body: &body };
    let mut outcomes = job.outcomes(1).await;
    // The steps end in any order.
    outcomes.sort();
    assert_eq!(outcomes, [committed(0), committed(1), committed(2)]);
    let _offset = Box::pin(producer.send(Record::new("orders", "new").partition(0))).await.unwrap();
    assert_eq!(job.outcomes(2).await, [committed(1), committed(1), committed(1)]);
    assert_eq!(job.rows("t.newest").await, ["new"]);
    assert_eq!(job.rows("t.since").await, ["late", "new"]);
    Box::pin(producer.close()).await.unwrap();
}

#[tokio::test]
async fn a_job_that_keeps_running_gets_records_as_they_arrive() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), broker(1).await);
    let body = body(&broker, TEXT);
    let job = Job { folder: &folder, version: 2, body: &body };
    while_it_runs(&job, async |mut shown: Shown| {
        send(&broker, 0, &["a", "b"]).await;
        shown.has_written("bronze.events", 2).await;
        send(&broker, 0, &["c"]).await;
        shown.has_written("bronze.events", 3).await;
    })
    .await;
    assert_eq!(job.rows("bronze.events").await, ["a", "b", "c"]);
}

#[tokio::test]
async fn a_merge_that_fails_for_a_malformed_record_says_what_is_wrong_with_it() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), broker(1).await);
    let keys = "format = \"debezium\"\nschema = { id = \"bigint\" }\n\
                [[table]]\nname = \"silver.people\"\nfrom = \"events\"\nmode = \"merge\"\nkeys = [\"id\"]\n";
    let body = body(&broker, keys);
    send(&broker, 0, &["no json"]).await;
    let job = Job { folder: &folder, version: 2, body: &body };
    let refused = job.run(1).await.unwrap_err();
    assert_eq!(refused.code(), "merge-null");
    assert!(refused.to_string().contains("offset 0: expected a JSON object"), "{refused}");
}

#[tokio::test]
async fn changes_from_debezium_are_applied_by_the_keys_of_a_table() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), broker(1).await);
    let keys = "format = \"debezium\"\nschema = { id = \"bigint\", name = \"string\" }\n\
                [[table]]\nname = \"silver.people\"\nfrom = \"events\"\nmode = \"merge\"\nkeys = [\"id\"]\n";
    let body = body(&broker, keys);
    let job = Job { folder: &folder, version: 2, body: &body };
    let row = |id: i32, name: &str| format!("{{\"id\":{id},\"name\":\"{name}\"}}");
    let change = |op: &str, lsn: i32, before: &str, after: &str| {
        let source = format!("{{\"lsn\":{lsn},\"ts_ms\":1500}}");
        format!("{{\"before\":{before},\"after\":{after},\"source\":{source},\"op\":\"{op}\"}}")
    };
    send(&broker, 0, &[&change("c", 8, "null", &row(1, "a")), &change("c", 16, "null", &row(2, "b"))]).await;
    job.run(1).await.unwrap();
    let changes = [
        change("u", 24, "null", &row(1, "x")),
        change("d", 32, &row(2, "b"), "null"),
        change("c", 40, "null", &row(3, "c")),
    ];
    send(&broker, 0, &[&changes[0], &changes[1], &changes[2]]).await;
    job.run(2).await.unwrap();
    let people = async || -> Vec<String> {
        job.rows("silver.people").await.iter().map(|row| row.split('|').take(2).collect::<Vec<_>>().join("|")).collect()
    };
    assert_eq!(people().await, ["1|x", "3|c"]);

    // The database does not log large values that stay as they are.
    let unavailable = "__debezium_unavailable_value";
    let changes = [
        change("u", 48, "null", &row(3, "d")),
        change("u", 56, "null", &row(3, unavailable)),
        change("u", 64, "null", &row(1, unavailable)),
    ];
    send(&broker, 0, &[&changes[0], &changes[1], &changes[2]]).await;
    let checked =
        format!("{body}[[table.expect]]\nname = \"named\"\ncheck = \"name IS NOT NULL\"\naction = \"drop\"\n");
    assert_eq!(Job { body: &checked, ..job }.code(3).await, "source-incomplete");
    job.run(3).await.unwrap();
    assert_eq!(people().await, ["1|x", "3|d"]);

    // Nothing has the value of this one.
    send(&broker, 0, &[&change("u", 72, "null", &row(9, unavailable))]).await;
    assert_eq!(job.code(4).await, "source-incomplete");
    let drops =
        body.replace("format = \"debezium\"", "format = \"debezium\"\nmode = \"drop\"\nmax_malformed = \"100%\"");
    Job { body: &drops, ..job }.run(4).await.unwrap();
    assert_eq!(people().await, ["1|x", "3|d"]);
}

#[tokio::test]
async fn a_history_keeps_large_values_that_changes_leave_out() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), broker(1).await);
    let keys = "format = \"debezium\"\nschema = { id = \"bigint\", city = \"string\", note = \"string\" }\n\
                [[table]]\nname = \"silver.people\"\nfrom = \"events\"\nmode = \"scd2\"\nkeys = [\"id\"]\n";
    let body = body(&broker, keys);
    let job = Job { folder: &folder, version: 2, body: &body };
    let change = |op: &str, second: i32, city: &str, note: &str| {
        let after = format!("{{\"id\":1,\"city\":\"{city}\",\"note\":\"{note}\"}}");
        let source = format!("{{\"lsn\":{second},\"ts_ms\":{second}000}}");
        format!("{{\"before\":null,\"after\":{after},\"source\":{source},\"op\":\"{op}\"}}")
    };
    let unavailable = "__debezium_unavailable_value";
    send(&broker, 0, &[&change("c", 1, "Rom", "long"), &change("u", 2, "Ulm", unavailable)]).await;
    job.run(1).await.unwrap();
    send(&broker, 0, &[&change("u", 3, "Bonn", unavailable)]).await;
    job.run(2).await.unwrap();
    let rows = job.rows("silver.people").await;
    let versions: Vec<String> = rows.iter().map(|row| row.split('|').take(3).collect::<Vec<_>>().join("|")).collect();
    assert_eq!(versions, ["1|Bonn|long", "1|Rom|long", "1|Ulm|long"]);
}

#[tokio::test]
async fn a_change_that_was_under_way_during_the_first_snapshot_is_newer_than_its_row() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), broker(1).await);
    let keys = "format = \"debezium\"\nschema = { id = \"bigint\", name = \"string\" }\n\
                [[table]]\nname = \"silver.people\"\nfrom = \"events\"\nmode = \"merge\"\nkeys = [\"id\"]\n";
    let body = body(&broker, keys);
    let job = Job { folder: &folder, version: 2, body: &body };
    let change = |op: &str, lsn: i32, id: i32, name: &str| {
        format!(r#"{{"before":null,"after":{{"id":{id},"name":"{name}"}},"source":{{"lsn":{lsn}}},"op":"{op}"}}"#)
    };
    let people = async || -> Vec<String> {
        job.rows("silver.people").await.iter().map(|row| row.split('|').take(2).collect::<Vec<_>>().join("|")).collect()
    };
    // The snapshot is read by two runs.
    send(&broker, 0, &[&change("r", 800, 1, "old")]).await;
    job.run(1).await.unwrap();
    send(&broker, 0, &[&change("r", 800, 2, "old"), &change("u", 720, 1, "new"), &change("u", 728, 2, "new")]).await;
    job.run(2).await.unwrap();
    assert_eq!(people().await, ["1|new", "2|new"]);

    // A later snapshot is newer than the changes before it.
    send(&broker, 0, &[&change("r", 1_600, 1, "again")]).await;
    job.run(3).await.unwrap();
    assert_eq!(people().await, ["1|again", "2|new"]);
}

#[tokio::test]
async fn by_offset_an_incremental_snapshot_wins_against_earlier_changes_and_loses_against_later_ones() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), broker(1).await);
    let keys = "format = \"debezium\"\nschema = { id = \"bigint\", name = \"string\" }\n\
                [[table]]\nname = \"silver.people\"\nfrom = \"events\"\nmode = \"merge\"\nkeys = [\"id\"]\n";
    let (by_position, by_offset) = (body(&broker, keys), body(&broker, &format!("order_by_offset = true\n{keys}")));
    let job = Job { folder: &folder, version: 2, body: &by_offset };
    let change = |op: &str, lsn: &str, id: i32, name: &str| {
        format!(r#"{{"before":null,"after":{{"id":{id},"name":"{name}"}},"source":{{"lsn":{lsn}}},"op":"{op}"}}"#)
    };
    let people = async || -> Vec<String> {
        job.rows("silver.people").await.iter().map(|row| row.split('|').take(2).collect::<Vec<_>>().join("|")).collect()
    };
    // The table was filled before the source had the key.
    send(&broker, 0, &[&change("c", "800", 1, "stale"), &change("c", "808", 2, "stale")]).await;
    Job { folder: &folder, version: 2, body: &by_position }.run(1).await.unwrap();
    send(&broker, 0, &[&change("r", "null", 1, "mended"), &change("r", "null", 2, "mended")]).await;
    job.run(2).await.unwrap();
    assert_eq!(people().await, ["1|mended", "2|mended"]);

    // Its transaction was under way during the snapshot.
    send(&broker, 0, &[&change("u", "816", 2, "new")]).await;
    job.run(3).await.unwrap();
    assert_eq!(people().await, ["1|mended", "2|new"]);
}

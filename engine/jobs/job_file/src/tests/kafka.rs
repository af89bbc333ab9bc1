//! Topics of Kafka as sources.

use super::mistakes::assert_one;
use super::*;

/// A job with a connection to Kafka of these keys, which begin in line 7, and a source with those.
fn job(connection: &str, source: &str) -> String {
    let table = "[[table]]\nname = \"a\"\nfrom = \"events\"\nmode = \"append\"\n";
    format!(
        "[job]\nname = \"j\"\n[warehouse]\nroot = \"/lake\"\n[connection.bus]\nkind = \"kafka\"\n{connection}\n\
         [[source]]\nname = \"events\"\n{source}\n{table}"
    )
}

const URL: &str = "url = \"kafka://k1:9092,k2:9092\"";
const TOPIC: &str = "connection = \"bus\"\ntopic = \"shop.orders\"";

#[test]
fn a_source_with_a_topic_is_read_from_kafka_and_only_what_is_new() {
    let pipeline = read(&job(URL, TOPIC)).unwrap();
    let again: Pipeline = serde_json::from_str(&serde_json::to_string(&pipeline).unwrap()).unwrap();
    assert_eq!(again, pipeline);
    let SourceInput::Kafka(found) = &pipeline.sources[0].input else { panic!("not kafka") };
    assert_eq!((found.format, found.start, found.schema.as_ref()), (KafkaFormat::Binary, TopicStart::Earliest, None));
    assert_eq!(pipeline.sources[0].input.location(), "bus/shop.orders");
    assert_eq!(pipeline.tables[0].streams.reads.len(), 1);

    let login = "user = \"lake\"\npassword = { env = \"KAFKA_PASSWORD\" }\nca = \"public\"";
    let source = format!(
        "{TOPIC}\nformat = \"debezium\"\nschema = {{ id = \"bigint\" }}\nstart = \"2026-12-01 08:00\"\n\
         times = \"micros\"\ndecimals = \"string\"\nrescue_offsets = true"
    );
    let pipeline = read(&job(&format!("{URL}\n{login}"), &source)).unwrap();
    let ConnectionProfile::Kafka(profile) = &pipeline.connections["bus"] else { panic!("not kafka") };
    assert_eq!((profile.mechanism, profile.ca.as_ref()), (Mechanism::ScramSha512, Some(&Authorities::Public)));
    assert_eq!(profile.password, Some(Setting::Env("KAFKA_PASSWORD".to_owned())));
    let SourceInput::Kafka(found) = &pipeline.sources[0].input else { panic!("not kafka") };
    assert_eq!((found.times, found.decimals), (Some(TimesIn::Micros), Some(DecimalsIn::String)));
    assert!(found.rescue_offsets);
    assert!(matches!(found.start, TopicStart::At(_)) && pipeline.sources[0].input.has_changes());
}

#[test]
fn what_a_connection_to_kafka_cannot_have_is_refused_where_it_stands() {
    for (connection, beginning, words) in [
        ("url = \"kafka://ann:x@k1:9092\"", "job.toml:7:7: error[invalid-url]: connection.bus.url", "'password'"),
        ("url = \"kafka://k1\"\nuser = \"a\"", "job.toml:8:1: error[key-combination]: connection.bus.user", "together"),
        ("url = \"kafka://k1\"\nca = \"ca.pem\"", "job.toml:8:6: error[invalid-value]: connection.bus.ca", "absolute"),
        (
            "url = \"kafka://k1\"\nregistry = \"https://a:b@r\"",
            "job.toml:8:12: error[literal-secret]: connection.bus.registry",
            "env",
        ),
    ] {
        assert_one(&job(connection, TOPIC), beginning, words);
    }
}

#[test]
fn what_a_topic_cannot_have_is_refused_where_it_stands() {
    for (source, beginning, words) in [
        (
            "kind = \"kafka\"\nconnection = \"bus\"".to_owned(),
            "job.toml:8:1: error[missing-key]: source.topic",
            "kafka",
        ),
        (format!("{TOPIC}\nformat = \"csv\""), "job.toml:12:10: error[key-combination]: source.format", "debezium"),
        (
            format!("{TOPIC}\nschema = {{ a = \"int\" }}"),
            "job.toml:12:1: error[key-combination]: source.schema",
            "json",
        ),
        (
            format!("{TOPIC}\nrescue_offsets = true"),
            "job.toml:12:1: error[key-combination]: source.rescue_offsets",
            "json",
        ),
        (
            format!("{TOPIC}\nrescue_offsets = true\nformat = \"json\"\nmode = \"drop\""),
            "job.toml:12:1: error[key-combination]: source.rescue_offsets",
            "permissive",
        ),
        (
            format!("{TOPIC}\norder_by_offset = true\nformat = \"json\""),
            "job.toml:12:1: error[key-combination]: source.order_by_offset",
            "debezium",
        ),
        (format!("{TOPIC}\nstart = \"soon\""), "job.toml:12:9: error[invalid-value]: source.start", "\"latest\""),
        (format!("{TOPIC}\npath = \"/in\""), "job.toml:12:1: error[key-combination]: source.path", "\"kafka\""),
        (
            "connection = \"bus\"\ntable = \"orders\"".to_owned(),
            "job.toml:10:14: error[key-combination]: source.connection",
            "'topic'",
        ),
    ] {
        assert_one(&job(URL, &source), beginning, words);
    }
}

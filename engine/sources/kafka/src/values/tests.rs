//! Records in each format, and the rows that they become.

use arrow::array::{Array, AsArray};
use arrow::datatypes::Int64Type;
use arrow::util::display::array_value_to_string;
use bytes::Bytes;
use lake_job::{Column, ColumnType, DecimalsIn, TimesIn, TopicStart};
use lake_proto::ErrorClass;

use super::*;

fn source(format: KafkaFormat, mode: ParseMode, columns: &[(&str, ColumnType)]) -> KafkaSource {
    let column = |(name, data_type): &(&str, ColumnType)| Column { name: (*name).to_owned(), data_type: *data_type };
    KafkaSource {
        has_timestamp_type: false,
        connection: "events".to_owned(),
        topic: "orders".to_owned(),
        format,
        mode,
        schema: (!columns.is_empty()).then(|| columns.iter().map(column).collect()),
        max_malformed: None,
        start: TopicStart::default(),
        times: None,
        decimals: None,
        binaries: None,
        rescue_offsets: false,
        order_by_offset: false,
    }
}

/// Records of one partition; an empty value is a tombstone.
fn records<V: AsRef<[u8]>>(values: &[V]) -> Vec<Record> {
    let record = |(offset, value): (i64, &V)| Record {
        partition: 3,
        offset,
        timestamp_ms: 7,
        is_append_time: false,
        key: None,
        value: Some(Bytes::copy_from_slice(value.as_ref())).filter(|value| !value.is_empty()),
        headers: Vec::new(),
    };
    (0..).zip(values).map(record).collect()
}

fn read(values: &Values, records: &[Record]) -> RecordBatch {
    values.read(records, &Arc::default(), &mut Vec::new()).unwrap()
}

/// The rows, with `|` between their values.
fn rows(batch: &RecordBatch) -> Vec<String> {
    let value = |column: &Arc<dyn Array>, row| match column.is_null(row) {
        true => "-".to_owned(),
        false => array_value_to_string(column, row).unwrap(),
    };
    let row = |row| batch.columns().iter().map(|column| value(column, row)).collect::<Vec<_>>().join("|");
    (0..batch.num_rows()).map(row).collect()
}

fn types(values: &Values) -> Vec<String> {
    let schema = values.schema();
    schema.fields().iter().map(|field| lake_engine_base::sql_type::sql_type(field.data_type())).collect()
}

#[test]
fn json_gives_columns_and_keeps_what_does_not_parse() {
    let records =
        records(&[r#"{"id":1,"name":"a"}"#, "", r#"{"id":"x","name":"b"}"#, "no json", r#"{"id":4,"new":1}"#]);
    let values = Values::new(&source(KafkaFormat::Json, ParseMode::Permissive, &[]), &records[..2]).unwrap();
    let found = rows(&read(&values, &records));
    let expected = ["1|a|-", r#"-|b|{"id":"x","name":"b"}"#, "-|-|no json", r#"4|-|{"id":4,"new":1}"#];
    assert_eq!(found, expected);
    let declared = source(KafkaFormat::Json, ParseMode::Drop, &[("id", ColumnType::BigInt)]);
    let values = Values::new(&declared, &[]).unwrap();
    let reading = Arc::new(Reading::default());
    assert_eq!(rows(&values.read(&records, &reading, &mut Vec::new()).unwrap()), ["1", "4"]);
    assert_eq!(reading.malformed(), 2);
}

#[test]
fn a_malformed_record_is_kept_with_its_partition_and_offset_where_the_source_asks_for_it() {
    for (format, value) in
        [(KafkaFormat::Json, r#""a \"b""#), (KafkaFormat::Debezium, r#""a \"b""#), (KafkaFormat::Avro, r#""YSAiYg==""#)]
    {
        let plain = source(format, ParseMode::Permissive, &[("id", ColumnType::BigInt)]);
        let values = Values::new(&KafkaSource { rescue_offsets: true, ..plain }, &[]).unwrap();
        // The tombstone has an offset and no row.
        let batch = read(&values, &records(&["", "a \"b"]));
        let rescued = batch.column_by_name(RESCUED).unwrap().as_string_view().value(0);
        assert_eq!(rescued, format!(r#"{{"partition":3,"offset":1,"value":{value}}}"#), "{format:?}");
    }
}

#[test]
fn json_that_spells_a_declared_column_in_another_case_is_malformed() {
    let strict = source(KafkaFormat::Json, ParseMode::FailFast, &[("id", ColumnType::BigInt)]);
    let values = Values::new(&strict, &[]).unwrap();
    let error = values.read(&records(&[r#"{"ID":1}"#]), &Arc::default(), &mut Vec::new()).unwrap_err();
    assert!(error.to_string().contains("declare it as 'ID'"), "{error}");
    assert_eq!(rows(&read(&values, &records(&[r#"{"ID":1,"id":null}"#, "{}"]))), ["-", "-"]);
}

#[test]
fn a_record_in_another_case_is_left_out_wherever_it_stands_in_its_batch() {
    let dropping = source(KafkaFormat::Json, ParseMode::Drop, &[("id", ColumnType::BigInt)]);
    let values = Values::new(&dropping, &[]).unwrap();
    let (right, other, as_value) = (r#"{"id":1}"#, r#"{"ID":2}"#, r#"{"note":"ID"}"#);
    assert_eq!(rows(&read(&values, &records(&[right, other]))), ["1"]);
    assert_eq!(rows(&read(&values, &records(&[as_value, other]))), ["-"]);
}

#[test]
fn a_record_that_fails_the_step_is_named_by_its_place() {
    let strict = source(KafkaFormat::Json, ParseMode::FailFast, &[("id", ColumnType::BigInt)]);
    let error =
        Values::new(&strict, &[]).unwrap().read(&records(&["{}", "{"]), &Arc::default(), &mut Vec::new()).unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "bad-record"));
    assert!(error.to_string().starts_with("topic 'orders' partition 3 offset 1: "), "{error}");
}

#[test]
fn without_records_or_schemas_the_columns_have_to_be_declared() {
    for (format, samples) in [
        (KafkaFormat::Json, vec![""]),
        (KafkaFormat::Avro, vec!["{}"]),
        (KafkaFormat::Debezium, vec![r#"{"before":null,"after":{"id":1},"source":{},"op":"c"}"#]),
    ] {
        let error = Values::new(&source(format, ParseMode::Drop, &[]), &records(&samples)).unwrap_err();
        assert_eq!(error.code(), "source-schema", "{format:?}");
        assert!(error.to_string().contains("declare 'schema'"), "{error}");
    }
}

const PERSON: &str = r#"{"type":"record","name":"p","fields":[{"name":"id","type":"long"},
    {"name":"name","type":["null","string"]}]}"#;
const OLDER_PERSON: &str = r#"{"type":"record","name":"p","fields":[{"name":"id","type":"int"}]}"#;
const NEWER_PERSON: &str = r#"{"type":"record","name":"p","fields":[{"name":"id","type":"long"},
    {"name":"age","type":"int"}]}"#;

#[test]
fn avro_of_several_schemas_has_the_columns_that_the_samples_had() {
    let records = records(&[
        [0, 0, 0, 0, 7, 10, 2, 4, b'a', b'b'].as_slice(),
        &[0, 0, 0, 0, 6, 12],
        &[0, 0, 0, 0, 7, 14, 0],
        // The text is cut off, there is no schema, and a column is new.
        &[0, 0, 0, 0, 7, 16, 2, 4, b'a'],
        b"{}",
        &[0, 0, 0, 0, 8, 18, 2],
    ]);
    let mut values = Values::new(&source(KafkaFormat::Avro, ParseMode::Permissive, &[]), &records[..2]).unwrap();
    assert_eq!(values.unknown_schemas(&records), [6, 7, 8]);
    values.learn(6, OLDER_PERSON).unwrap();
    values.learn(7, PERSON).unwrap();
    assert_eq!(types(&values), ["bigint", "string", "string"]);
    values.learn(8, NEWER_PERSON).unwrap();
    assert_eq!(values.schema().fields().len(), 3);
    let found = rows(&read(&values, &records));
    assert_eq!(found, ["5|ab|-", "6|-|-", "7|-|-", "-|-|AAAAAAcQAgRh", "-|-|e30=", "9|-|AAAAAAgSAg=="]);
}

#[test]
fn a_record_whose_schema_the_registry_does_not_have_is_malformed() {
    let records = records(&[[0_u8, 0, 0, 0, 7, 14, 0], [0, 0, 0, 0, 9, 14, 0]]);
    let read = |mode| {
        let mut values = Values::new(&source(KafkaFormat::Avro, mode, &[]), &records).unwrap();
        values.learn(7, PERSON).unwrap();
        values.learn_none(9);
        assert!(values.unknown_schemas(&records).is_empty());
        values.read(&records, &Arc::default(), &mut Vec::new())
    };
    assert_eq!(rows(&read(ParseMode::Drop).unwrap()), ["7|-"]);
    let error = read(ParseMode::FailFast).unwrap_err();
    assert!(error.to_string().contains("found 9, which the registry does not have"), "{error}");
}

#[test]
fn what_is_known_travels_as_json() {
    let sample = records(&[[0_u8, 0, 0, 0, 7, 14, 0]]);
    let mut values = Values::new(&source(KafkaFormat::Avro, ParseMode::Permissive, &[]), &sample).unwrap();
    values.learn(7, PERSON).unwrap();
    let there: Values = serde_json::from_str(&serde_json::to_string(&values).unwrap()).unwrap();
    assert_eq!(there.schema(), values.schema());
    assert_eq!(rows(&read(&there, &sample)), ["7|-|-"]);
    let id = Schema::new(vec![Field::new("ID", DataType::Int64, true)]);
    assert_eq!(types(&there.within(&id).unwrap()), ["bigint", "string"]);
    assert!(there.within(&there.schema()).is_none());
}

#[test]
fn a_column_that_only_the_table_has_is_read_too() {
    let records = records(&[r#"{"id":1}"#, r#"{"id":2,"paid":"1.50"}"#]);
    let values = Values::new(&source(KafkaFormat::Json, ParseMode::Permissive, &[]), &records[..1]).unwrap();
    let field = |name: &str, data_type| Field::new(name, data_type, true);
    let table = [field("ID", DataType::Int64), field("paid", DataType::Decimal128(5, 2)), field("_x", DataType::Int64)];
    let values = values.also(&Schema::new(table.to_vec()));
    assert_eq!(types(&values), ["bigint", "decimal(5,2)", "string"]);
    assert_eq!(rows(&read(&values, &records)), ["1|-|-", "2|1.50|-"]);
}

/// An event of Debezium with its schema: `columns` are members of the schema, `rest` is the payload.
fn event(columns: &str, payload: &str) -> String {
    let row = |field: &str| format!(r#"{{"type":"struct","fields":[{columns}],"optional":true,"field":"{field}"}}"#);
    let (before, after) = (row("before"), row("after"));
    let op = r#"{"type":"string","optional":false,"field":"op"}"#;
    format!(r#"{{"schema":{{"type":"struct","fields":[{before},{after},{op}]}},"payload":{payload}}}"#)
}

/// A column with a value: its name in the schema's words, what Debezium writes, and the type and text of the column.
const TYPED: [(&str, &str, &str, &str); 26] = [
    (r#""type":"int64""#, "1", "bigint", "1"),
    (r#""type":"int16""#, "7", "smallint", "7"),
    (r#""type":"boolean""#, "true", "boolean", "true"),
    (r#""type":"double""#, "1.5", "double", "1.5"),
    (r#""type":"string""#, r#""x\"y""#, "string", "x\"y"),
    (
        r#""type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2","connect.decimal.precision":"12"}"#,
        r#""Jws=""#,
        "decimal(12,2)",
        "99.95",
    ),
    (
        r#""type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}"#,
        r#""/w==""#,
        "decimal(38,2)",
        "-0.01",
    ),
    (
        r#""type":"struct","name":"io.debezium.data.VariableScaleDecimal""#,
        r#"{"scale":1,"value":"ew=="}"#,
        "decimal(38,18)",
        "12.300000000000000000",
    ),
    (r#""type":"int64","name":"io.debezium.time.MicroTimestamp""#, "-1", "timestamp_ntz", "1969-12-31T23:59:59.999999"),
    (r#""type":"int64","name":"io.debezium.time.Timestamp""#, "1500", "timestamp_ntz", "1970-01-01T00:00:01.500"),
    (
        r#""type":"string","name":"io.debezium.time.IsoTimestamp""#,
        r#""2026-01-02T03:04:05.123456Z""#,
        "timestamp_ntz",
        "2026-01-02T03:04:05.123456",
    ),
    (
        r#""type":"string","name":"io.debezium.time.ZonedTimestamp""#,
        r#""2026-01-02T03:04:05.5Z""#,
        "timestamp",
        "2026-01-02T03:04:05.500Z",
    ),
    (r#""type":"int32","name":"io.debezium.time.Date""#, "20455", "date", "2026-01-02"),
    (r#""type":"string","name":"io.debezium.time.IsoDate""#, r#""2026-01-02Z""#, "date", "2026-01-02"),
    (r#""type":"int64","name":"io.debezium.time.MicroTime""#, "11045123456", "string", "03:04:05.123456"),
    (r#""type":"int64","name":"io.debezium.time.MicroTime""#, "-3020399000000", "string", "-838:59:59.000000"),
    (r#""type":"int32","name":"org.apache.kafka.connect.data.Time""#, "11045123", "string", "03:04:05.123000"),
    (r#""type":"string","name":"io.debezium.time.IsoTime""#, r#""03:04:05.12Z""#, "string", "03:04:05.120000"),
    (r#""type":"int64","name":"io.debezium.time.MicroDuration""#, "-90500000", "string", "-00:01:30.5"),
    (
        r#""type":"string","name":"io.debezium.time.Interval""#,
        r#""P0Y1M-2DT3H0M0.5S""#,
        "string",
        "1 mon -2 days +03:00:00.5",
    ),
    (
        r#""type":"bytes","name":"io.debezium.data.Bits","parameters":{"length":"10"}"#,
        r#""AwI=""#,
        "string",
        "1000000011",
    ),
    (
        r#""type":"bytes","name":"io.debezium.data.Bits","parameters":{"length":"2147483647"}"#,
        r#""BQ==""#,
        "string",
        "101",
    ),
    (r#""type":"bytes""#, r#""AQI=""#, "binary", "0102"),
    (r#""type":"array","items":{"type":"int32"}"#, "[1,null]", "array<int>", "[1, ]"),
    (r#""type":"struct","name":"io.debezium.data.geometry.Point""#, r#"{"x":1.0}"#, "string", r#"{"x":1.0}"#),
    (r#""type":"string","name":"io.debezium.data.Uuid""#, r#""7c9e6679""#, "string", "7c9e6679"),
];

#[test]
fn each_type_becomes_what_a_followed_table_has() {
    let (mut columns, mut members) = (Vec::new(), Vec::new());
    for (at, (described, value, ..)) in TYPED.iter().enumerate() {
        columns.push(format!(r#"{{{described},"optional":true,"field":"c{at}"}}"#));
        members.push(format!(r#""c{at}":{value}"#));
    }
    let payload =
        format!(r#"{{"before":null,"after":{{{}}},"source":{{"lsn":80,"ts_us":5}},"op":"r"}}"#, members.join(","));
    let records = records(&[event(&columns.join(","), &payload)]);
    let values = Values::new(&source(KafkaFormat::Debezium, ParseMode::FailFast, &[]), &records).unwrap();
    let batch = read(&values, &records);
    for (at, (described, _, data_type, text)) in TYPED.iter().enumerate() {
        assert_eq!(types(&values)[at], *data_type, "{described}");
        assert_eq!(array_value_to_string(batch.column(at), 0).unwrap(), *text, "{described}");
    }
    let names: Vec<&str> = lake_job::change::COLUMNS.to_vec();
    let schema = values.schema();
    assert_eq!(schema.fields().iter().skip(TYPED.len()).map(|field| field.name().as_str()).collect::<Vec<_>>(), names);
    assert_eq!(types(&values)[TYPED.len()..], ["string", "bigint", "timestamp", "array<string>"]);
}

/// `id`, `note` and what became of the row.
fn changes(values: &[&str]) -> Vec<String> {
    let mut declared =
        source(KafkaFormat::Debezium, ParseMode::FailFast, &[("id", ColumnType::Int), ("note", ColumnType::String)]);
    declared.times = Some(TimesIn::Micros);
    let batch = read(&Values::new(&declared, &[]).unwrap(), &records(values));
    rows(&batch.project(&[0, 1, 2, 3, 5]).unwrap())
}

#[test]
fn envelopes_say_what_became_of_a_row() {
    let source = r#""source":{"lsn":80,"ts_ms":1}"#;
    let event =
        |before: &str, after: &str, op: &str| format!(r#"{{"before":{before},"after":{after},{source},"op":"{op}"}}"#);
    let row = r#"{"id":1,"note":"a"}"#;
    let hole = r#"{"id":1,"note":"__debezium_unavailable_value"}"#;
    for (event, expected) in [
        (event("null", row, "c"), &["1|a|insert|80|-"][..]),
        (event("null", row, "r"), &["1|a|insert|80|-"]),
        (event("null", row, "u"), &["1|a|update|80|-"]),
        (event("null", hole, "u"), &["1|-|update|80|[note]"]),
        // The old row has the value, and goes first.
        (event(row, hole, "u"), &["1|a|delete|79|-", "1|a|update|80|-"]),
        (event(r#"{"id":1,"note":null}"#, "null", "d"), &["1|-|delete|80|-"]),
        (event("null", "null", "t"), &["-|-|truncate|80|-"]),
        (event("null", "null", "m"), &[]),
        (String::new(), &[]),
    ] {
        assert_eq!(changes(&[&event]), expected, "{event}");
    }
}

#[test]
fn envelopes_may_lack_members_and_spell_columns_in_upper_case() {
    let found = changes(&[
        r#"{"op":"m","source":{"lsn":8},"message":{"prefix":"p"}}"#,
        r#"{"op":"c","source":{"lsn":16},"after":{"ID":1,"NOTE":"a"}}"#,
        r#"{"op":"d","source":{"lsn":24},"before":{"ID":1}}"#,
    ]);
    assert_eq!(found, ["1|a|insert|16|-", "1|-|delete|24|-"]);
}

#[test]
fn a_list_of_any_numbers_or_of_bytes_may_be_left_out() {
    let numbers = |end: &str| {
        let items: Vec<String> = b"__debezium_unavailable_value".iter().map(|byte| format!("{byte}{end}")).collect();
        format!("[{}]", items.join(","))
    };
    let event = |note: &str| format!(r#"{{"op":"u","source":{{"lsn":8}},"after":{{"id":1,"note":{note}}}}}"#);
    for note in [numbers(""), numbers(".0"), r#"["X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ=="]"#.to_owned()] {
        assert_eq!(changes(&[&event(&note)]), ["1|-|update|8|[note]"], "{note}");
    }
    assert_eq!(changes(&[&event("[95,95]")]), ["1|[95,95]|update|8|-"]);
}

#[test]
fn a_document_of_mongodb_is_refused_with_what_to_do() {
    let strict = source(KafkaFormat::Debezium, ParseMode::FailFast, &[("id", ColumnType::BigInt)]);
    let records = records(&[r#"{"op":"c","source":{},"after":"{\"id\":1}"}"#]);
    let error = Values::new(&strict, &[]).unwrap().read(&records, &Arc::default(), &mut Vec::new()).unwrap_err();
    assert!(error.to_string().contains("ExtractNewDocumentState"), "{error}");
}

#[test]
fn without_a_position_the_offset_orders_changes() {
    let event = r#"{"before":{"id":1},"after":{"id":1},"source":{},"op":"u"}"#;
    let found = changes(&[event, event]);
    assert_eq!(found, ["1|-|delete|0|-", "1|-|update|1|-", "1|-|delete|2|-", "1|-|update|3|-"]);
}

#[test]
fn changes_that_are_ordered_by_offset_come_behind_all_positions_of_a_log() {
    let plain = source(KafkaFormat::Debezium, ParseMode::FailFast, &[("id", ColumnType::Int)]);
    let values = Values::new(&KafkaSource { order_by_offset: true, ..plain }, &[]).unwrap();
    let records = records(&[
        r#"{"before":null,"after":{"id":1},"source":{"lsn":800},"op":"r"}"#,
        r#"{"before":{"id":1},"after":{"id":1},"source":{"lsn":720},"op":"u"}"#,
        r#"{"id":1,"__deleted":"false","__op":"r","__lsn":null}"#,
    ]);
    assert_eq!(values.snapshot_of(&records[0]).unwrap(), None);
    let batch = read(&values, &records);
    let found = batch.column(2).as_primitive::<Int64Type>().values().to_vec();
    assert_eq!(found, [1_i64, 2, 3, 5].map(|number| (1_i64 << 62) + number));
}

#[test]
fn flattened_rows_need_to_say_whether_they_were_deleted() {
    let found = changes(&[
        r#"{"id":1,"note":"a","__deleted":"false","__op":"c","__source_lsn":8,"__source_ts_ms":1}"#,
        r#"{"id":1,"note":"b","__deleted":"false"}"#,
        r#"{"id":1,"note":null,"__deleted":"true","__op":"d","__lsn":24}"#,
    ]);
    assert_eq!(found, ["1|a|insert|8|-", "1|b|update|3|-", "1|-|delete|24|-"]);
    let columns = [("id", ColumnType::Int)];
    let values = Values::new(&source(KafkaFormat::Debezium, ParseMode::FailFast, &columns), &[]).unwrap();
    let error = values.read(&records(&[r#"{"id":1}"#]), &Arc::default(), &mut Vec::new()).unwrap_err();
    assert!(error.to_string().contains("delete.tombstone.handling.mode = rewrite"), "{error}");
}

/// Records as a connector writes them for a row that is inserted, changed, and then gets another key: `row` is the row with its
/// id and note, `written` a record of its operation, position, and the row before and after.
fn history(row: impl Fn(u8, &str) -> String, written: impl Fn(&str, u8, &str, &str) -> String) -> [String; 5] {
    let (hole, gone) = (r#""__debezium_unavailable_value""#, r#"{"id":1,"d":null,"at":null,"day":null,"note":null}"#);
    [
        written("c", 8, "null", &row(1, r#""long""#)),
        written("u", 16, "null", &row(1, hole)),
        written("d", 24, gone, "null"),
        String::new(),
        written("c", 24, "null", &row(2, hole)),
    ]
}

#[test]
fn the_same_changes_are_read_however_the_connector_is_set() {
    let enveloped = |columns: &str, op: &str, lsn: u8, before: &str, after: &str| {
        event(columns, &format!(r#"{{"before":{before},"after":{after},"source":{{"lsn":{lsn}}},"op":"{op}"}}"#))
    };
    let precise = r#"{"type":"int64","field":"id"},
        {"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"},"field":"d"},
        {"type":"int64","name":"io.debezium.time.MicroTimestamp","field":"at"},
        {"type":"int32","name":"io.debezium.time.Date","field":"day"},{"type":"string","field":"note"}"#;
    let texts = r#"{"type":"int64","field":"id"},{"type":"string","field":"d"},
        {"type":"string","name":"io.debezium.time.IsoTimestamp","field":"at"},
        {"type":"string","name":"io.debezium.time.IsoDate","field":"day"},{"type":"string","field":"note"}"#;
    let in_numbers =
        |id: u8, note: &str| format!(r#"{{"id":{id},"d":"Jws=","at":1767323045123000,"day":20455,"note":{note}}}"#);
    let in_texts = |id: u8, note: &str| {
        format!(r#"{{"id":{id},"d":"99.95","at":"2026-01-02T03:04:05.123Z","day":"2026-01-02Z","note":{note}}}"#)
    };
    let inexact =
        |id: u8, note: &str| format!(r#"{{"id":{id},"d":99.95,"at":1767323045123,"day":20455,"note":{note}}}"#);
    let flattened = |op: &str, lsn: u8, before: &str, after: &str| {
        let (row, deleted) = if op == "d" { (before, true) } else { (after, false) };
        let members = row.trim_end_matches('}');
        format!(r#"{members},"__deleted":"{deleted}","__op":"{op}","__source_lsn":{lsn}}}"#)
    };
    let described = source(KafkaFormat::Debezium, ParseMode::FailFast, &[]);
    let columns = [
        ("id", ColumnType::BigInt),
        ("d", ColumnType::Decimal { precision: 12, scale: 2 }),
        ("at", ColumnType::TimestampNtz),
        ("day", ColumnType::Date),
        ("note", ColumnType::String),
    ];
    let mut declared = source(KafkaFormat::Debezium, ParseMode::FailFast, &columns);
    declared.times = Some(TimesIn::Millis);
    for (source, written) in [
        (&described, history(in_numbers, |op, lsn, before, after| enveloped(precise, op, lsn, before, after))),
        (&described, history(in_texts, |op, lsn, before, after| enveloped(texts, op, lsn, before, after))),
        (&declared, history(inexact, flattened)),
    ] {
        let records = records(&written);
        let batch = read(&Values::new(source, &records).unwrap(), &records);
        let expected = [
            "1|99.95|2026-01-02T03:04:05.123|2026-01-02|long|insert|8|-",
            "1|99.95|2026-01-02T03:04:05.123|2026-01-02|-|update|16|[note]",
            "1|-|-|-|-|delete|24|-",
            "2|99.95|2026-01-02T03:04:05.123|2026-01-02|-|insert|24|[note]",
        ];
        assert_eq!(rows(&batch.project(&[0, 1, 2, 3, 4, 5, 6, 8]).unwrap()), expected, "{}", written[0]);
    }
}

#[test]
fn without_schemas_the_job_says_what_numbers_and_texts_mean() {
    let columns = [("d", ColumnType::Decimal { precision: 12, scale: 2 }), ("at", ColumnType::TimestampNtz)];
    let mut declared = source(KafkaFormat::Debezium, ParseMode::Permissive, &columns);
    let row = |d: &str, at: &str| format!(r#"{{"d":{d},"at":{at},"__deleted":"false"}}"#);
    let first_two = |declared: &KafkaSource, row: String| {
        let batch = read(&Values::new(declared, &[]).unwrap(), &records(&[row]));
        rows(&batch.project(&[0, 1]).unwrap()).concat()
    };
    // A number of a decimal and a text of a time mean one thing only.
    assert_eq!(first_two(&declared, row("99.95", r#""2026-01-02T03:04:05Z""#)), "99.95|2026-01-02T03:04:05");
    assert_eq!(first_two(&declared, row(r#""1234""#, "1500")), "-|-");
    declared.times = Some(TimesIn::Millis);
    declared.decimals = Some(DecimalsIn::String);
    assert_eq!(first_two(&declared, row(r#""1234""#, "1500")), "1234.00|1970-01-01T00:00:01.500");
    declared.decimals = Some(DecimalsIn::Base64);
    assert_eq!(first_two(&declared, row(r#""Jws=""#, "1500")), "99.95|1970-01-01T00:00:01.500");
}

const CHANGE: &str = r#"{"type":"record","name":"Envelope","namespace":"shop.t","fields":[
    {"name":"before","default":null,"type":["null",{"type":"record","name":"Value","fields":[
        {"name":"id","type":"long"},
        {"name":"d","type":["null",{"type":"bytes","scale":2,"precision":64,"connect.version":1,
            "connect.parameters":{"scale":"2"},"connect.name":"org.apache.kafka.connect.data.Decimal",
            "logicalType":"decimal"}]},
        {"name":"at","type":["null",{"type":"long","connect.version":1,
            "connect.name":"io.debezium.time.MicroTimestamp"}]},
        {"name":"b","type":["null","bytes"]}],"connect.name":"shop.t.Value"}]},
    {"name":"after","default":null,"type":["null","Value"]},
    {"name":"source","type":{"type":"record","name":"Source","fields":[{"name":"lsn","type":["null","long"]}]}},
    {"name":"op","type":"string"}],"connect.name":"shop.t.Envelope"}"#;

#[test]
fn changes_in_avro_are_read_as_those_in_json() {
    // Before: none. After: 1, 99.95, 1 microsecond, one byte. Position 8, created.
    let event = [0, 0, 0, 0, 5, 0, 2, 2, 2, 4, 0x27, 0x0b, 2, 2, 2, 2, 0xff, 2, 16, 2, b'c'];
    let records = records(&[event.as_slice(), b""]);
    let mut values = Values::new(&source(KafkaFormat::Debezium, ParseMode::FailFast, &[]), &records).unwrap();
    assert_eq!(values.unknown_schemas(&records), [5]);
    values.learn(5, CHANGE).unwrap();
    assert_eq!(types(&values)[..4], ["bigint", "decimal(38,2)", "timestamp_ntz", "binary"]);
    let batch = read(&values, &records);
    assert_eq!(rows(&batch.project(&[0, 1, 2, 3, 4]).unwrap()), ["1|99.95|1970-01-01T00:00:00.000001|ff|insert"]);
    assert_eq!(batch.column(5).as_primitive::<Int64Type>().value(0), 8);
}

#[test]
fn a_column_that_is_new_since_the_plan_is_kept_as_text() {
    let id = r#"{"type":"int64","field":"id"}"#;
    let payload = r#"{"before":null,"after":{"id":1},"source":{"lsn":8},"op":"c"}"#;
    let older = event(id, payload);
    let newer = event(&format!(r#"{id},{{"type":"string","field":"x"}}"#), &payload.replace("1}", r#"1,"x":"y"}"#));
    let records = records(&[older, newer.clone()]);
    let values = Values::new(&source(KafkaFormat::Debezium, ParseMode::Permissive, &[]), &records[..1]).unwrap();
    let batch = read(&values, &records);
    assert_eq!(rows(&batch.project(&[0, 5]).unwrap()), ["1|-".to_owned(), format!("1|{newer}")]);
}

#[test]
fn changes_in_json_behind_the_id_of_a_schema_need_no_registry() {
    let event = r#"{"before":null,"after":{"id":1,"note":"a"},"source":{"lsn":8},"op":"c"}"#;
    let framed = format!("\0\0\0\0\u{7}{event}");
    assert_eq!(changes(&[&framed]), ["1|a|insert|8|-"]);
    let records = records(&[framed]);
    assert!(schema_ids(KafkaFormat::Debezium, &records).is_empty());
    let error = Values::new(&source(KafkaFormat::Debezium, ParseMode::FailFast, &[]), &records).unwrap_err();
    assert!(error.to_string().contains("declare 'schema'"), "{error}");
}

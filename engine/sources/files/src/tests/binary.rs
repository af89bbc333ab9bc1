//! Parquet and Avro: row groups, unions, pushed predicates, equal rows.

use arrow::array::{
    ArrayRef, Decimal128Array, Float64Array, Int64Array, ListBuilder, StringArray, StringBuilder, StructArray,
    TimestampNanosecondArray, UInt32Array,
};
use arrow::datatypes::{DataType, Field, Schema, TimeUnit};
use arrow_avro::writer::AvroWriter;
use futures::TryStreamExt;
use parquet::arrow::ArrowWriter;
use parquet::file::properties::WriterProperties;

use super::splits::memory_file;
use super::*;
use crate::avro;

/// `id` from 0 and `name` = `n<id>`.
pub(super) fn numbers(count: i64) -> RecordBatch {
    let schema = Schema::new(vec![Field::new("id", DataType::Int64, false), Field::new("name", DataType::Utf8, true)]);
    let names = StringArray::from_iter_values((0..count).map(|id| format!("n{id}")));
    let ids = Int64Array::from_iter_values(0..count);
    RecordBatch::try_new(Arc::new(schema), vec![Arc::new(ids), Arc::new(names)]).unwrap()
}

pub(super) fn parquet_bytes(batch: &RecordBatch, row_group_rows: usize) -> Vec<u8> {
    let properties = WriterProperties::builder().set_max_row_group_row_count(Some(row_group_rows)).build();
    let mut bytes = Vec::new();
    let mut writer = ArrowWriter::try_new(&mut bytes, batch.schema(), Some(properties)).unwrap();
    writer.write(batch).unwrap();
    writer.close().unwrap();
    bytes
}

pub(super) fn avro_bytes(batch: &RecordBatch) -> Vec<u8> {
    let mut writer = AvroWriter::new(Vec::new(), batch.schema().as_ref().clone()).unwrap();
    writer.write(batch).unwrap();
    writer.finish().unwrap();
    writer.into_inner()
}

#[tokio::test]
async fn every_row_group_is_read_once_and_predicates_leave_some_out() {
    let fixture = Fixture::new();
    fixture.write("d/1.parquet", parquet_bytes(&numbers(10_000), 100));
    fixture.write("d/2.parquet", parquet_bytes(&numbers(500), 100)).write("d/_SUCCESS", "");
    let source = fixture.source(FileFormat::Parquet, "d/", ParseMode::Permissive);
    let sql = "SELECT count(*) AS n, count(DISTINCT id) AS ids, max(name) AS name FROM src";
    assert_eq!(fixture.rows(&source, sql).await.unwrap(), ["n|ids|name", "10500|10000|n9999"]);
    let sql = "SELECT name, id FROM src WHERE id = 4321";
    assert_eq!(fixture.rows(&source, sql).await.unwrap(), ["name|id", "n4321|4321"]);
    let plan = fixture.plan(&source, sql).await.unwrap();
    let shown = datafusion::physical_plan::displayable(plan.as_ref()).indent(true).to_string();
    assert!(shown.contains("predicate=id@0 = 4321"), "{shown}");
}

#[tokio::test]
async fn a_filter_over_a_cast_that_cuts_finds_its_rows() {
    let fixture = Fixture::new();
    let prices = Decimal128Array::from(vec![3999]).with_precision_and_scale(10, 3).unwrap();
    let prices: ArrayRef = Arc::new(prices);
    fixture.write("in.parquet", parquet_bytes(&RecordBatch::try_from_iter([("price", prices)]).unwrap(), 10));
    let source = fixture.source(FileFormat::Parquet, "in.parquet", ParseMode::Permissive);
    let sql = "SELECT price FROM src WHERE CAST(price AS INT) = 3";
    assert_eq!(fixture.rows(&source, sql).await.unwrap(), ["price", "3.999"]);
}

#[tokio::test]
async fn a_filter_finds_nan_which_statistics_do_not_show() {
    let fixture = Fixture::new();
    let numbers: ArrayRef = Arc::new(Float64Array::from(vec![1.0, f64::NAN]));
    fixture.write("in.parquet", parquet_bytes(&RecordBatch::try_from_iter([("x", numbers)]).unwrap(), 10));
    let source = fixture.source(FileFormat::Parquet, "in.parquet", ParseMode::FailFast);
    for filter in ["x > 5", "x <> 1", "isnan(x)"] {
        let sql = format!("SELECT count(*) AS n FROM src WHERE {filter}");
        assert_eq!(fixture.rows(&source, &sql).await.unwrap(), ["n", "1"], "{filter}");
    }
}

#[tokio::test]
async fn columns_of_all_files_are_united_and_missing_ones_are_null() {
    let fixture = Fixture::new();
    fixture
        .write("p/1", parquet_bytes(&numbers(2), 10))
        .write("p/2", parquet_bytes(&numbers(2).project(&[0]).unwrap(), 10));
    fixture.write("a/1", avro_bytes(&numbers(2))).write("a/2", avro_bytes(&numbers(2).project(&[0]).unwrap()));
    for (format, name) in [(FileFormat::Parquet, "p/"), (FileFormat::Avro, "a/")] {
        let source = fixture.source(format, name, ParseMode::Drop);
        let sql = "SELECT name, count(*) AS n FROM src GROUP BY name ORDER BY name";
        assert_eq!(fixture.rows(&source, sql).await.unwrap(), ["name|n", "n0|1", "n1|1", "|2"]);
    }
}

#[tokio::test]
async fn types_that_delta_does_not_have_are_widened() {
    let fixture = Fixture::new();
    let schema = Schema::new(vec![
        Field::new("u", DataType::UInt32, true),
        Field::new("t", DataType::Timestamp(TimeUnit::Nanosecond, Some("+01:00".into())), true),
    ]);
    let times = TimestampNanosecondArray::from(vec![1_704_067_200_000_000_999]).with_timezone("+01:00");
    let columns: Vec<arrow::array::ArrayRef> = vec![Arc::new(UInt32Array::from(vec![u32::MAX])), Arc::new(times)];
    let batch = RecordBatch::try_new(Arc::new(schema), columns).unwrap();
    fixture.write("in.parquet", parquet_bytes(&batch, 10));
    let source = fixture.source(FileFormat::Parquet, "in.parquet", ParseMode::Drop);
    let sql = "SELECT u, arrow_typeof(u) AS ut, t FROM src";
    assert_eq!(fixture.rows(&source, sql).await.unwrap()[1], "4294967295|Int64|2024-01-01T00:00:00Z");
}

#[tokio::test]
async fn avro_rows_equal_parquet_rows() {
    let fixture = Fixture::new();
    fixture.write("in.avro", avro_bytes(&numbers(20_000))).write("in.parquet", parquet_bytes(&numbers(20_000), 3_000));
    let sql = "SELECT name, id FROM src WHERE id % 997 = 0 ORDER BY id";
    let avro = fixture.rows(&fixture.source(FileFormat::Avro, "in.avro", ParseMode::Drop), sql).await.unwrap();
    let parquet = fixture.rows(&fixture.source(FileFormat::Parquet, "in.parquet", ParseMode::Drop), sql).await.unwrap();
    assert_eq!(avro, parquet);
    assert_eq!(avro.len(), 22);
}

#[tokio::test]
async fn null_texts_of_avro_stay_null_in_lists_and_structs_too() {
    let fixture = Fixture::new();
    let texts = || Arc::new(StringArray::from(vec![Some("a"), None, Some("")])) as ArrayRef;
    let mut lists = ListBuilder::new(StringBuilder::new());
    lists.append_value([Some("a"), None]);
    lists.append_null();
    lists.append_value([Some("")]);
    let text = Arc::new(Field::new("t", DataType::Utf8, true));
    let columns: Vec<(&str, ArrayRef)> = vec![
        ("v", texts()),
        ("l", Arc::new(lists.finish())),
        ("s", Arc::new(StructArray::from(vec![(text, texts())]))),
    ];
    fixture.write(
        "in.avro",
        avro_bytes(
            &RecordBatch::try_from_iter_with_nullable(columns.into_iter().map(|(name, array)| (name, array, true)))
                .unwrap(),
        ),
    );
    let source = fixture.source(FileFormat::Avro, "in.avro", ParseMode::FailFast);
    let sql =
        "SELECT count(v) AS v, count(l) AS l, count(l[2]) AS item, count(l[1]) AS first, count(s['t']) AS t FROM src";
    assert_eq!(fixture.rows(&source, sql).await.unwrap(), ["v|l|item|first|t", "2|2|0|2|2"]);
}

/// An Avro file with this schema and one block of encoded records.
fn avro_file(schema: &str, count: u8, records: &[u8]) -> Vec<u8> {
    let long = |number: usize| {
        let (mut rest, mut bytes) = (number * 2, Vec::new());
        while rest >= 128 {
            bytes.push(u8::try_from(rest % 128).unwrap() | 128);
            rest /= 128;
        }
        bytes.push(u8::try_from(rest).unwrap());
        bytes
    };
    let text = |text: &str| [long(text.len()), text.as_bytes().to_vec()].concat();
    let header = [b"Obj\x01".to_vec(), long(1), text("avro.schema"), text(schema), long(0), vec![7; 16]].concat();
    [header, long(usize::from(count)), long(records.len()), records.to_vec(), vec![7; 16]].concat()
}

#[tokio::test]
async fn avro_unions_keep_the_values_of_all_their_members() {
    let fixture = Fixture::new();
    let schema = r#"{"type":"record","name":"r","fields":[
        {"name":"v","type":["int","string","null"]},{"name":"n","type":["int","double"]}]}"#;
    // 7 and 1; "x" and 0.5; NULL and 2.
    let half = 0.5_f64.to_le_bytes();
    let records = [&[0, 14, 0, 2][..], &[2, 2, b'x', 2], &half, &[4, 0, 4]].concat();
    let file = memory_file(avro_file(schema, 3, &records)).await;
    let output = Arc::new(avro::columns(file.clone()).await.unwrap());
    let batches: Vec<RecordBatch> = avro::read(file, output.clone(), 2).try_collect().await.unwrap();
    assert_eq!(batches.iter().map(RecordBatch::num_rows).collect::<Vec<_>>(), [2, 1]);
    // A schema may be longer than the first look at a file.
    let long = schema.replacen("\"r\"", &format!("\"r\",\"doc\":\"{}\"", "long ".repeat(20_000)), 1);
    let file = memory_file(avro_file(&long, 3, &records)).await;
    assert_eq!(avro::read(file, output, 2).try_collect::<Vec<_>>().await.unwrap(), batches);
    fixture.write("in.avro", avro_file(schema, 3, &records));
    let mut source = fixture.source(FileFormat::Avro, "in.avro", ParseMode::FailFast);
    assert_eq!(fixture.rows(&source, "SELECT v, n FROM src").await.unwrap(), ["v|n", "7|1.0", "x|0.5", "|2.0"]);
    source.schema = declared(&[("v", ColumnType::String)]);
    assert_eq!(fixture.rows(&source, "SELECT v FROM src").await.unwrap(), ["v", "7", "x", ""]);
    source.schema = declared(&[("w", ColumnType::String)]);
    assert_eq!(fixture.rows(&source, "SELECT w FROM src").await.unwrap_err().code(), "source-schema");
}

#[tokio::test]
async fn avro_uuids_are_texts_and_a_record_that_contains_itself_is_refused_for_its_schema() {
    let fixture = Fixture::new();
    let schema = r#"{"type":"record","name":"r","fields":[
        {"name":"u","type":["null",{"type":"string","logicalType":"uuid"}]}]}"#;
    let id = "0191e0c5-7b1d-7000-8000-00000000abcd";
    let records = [&[2, 72], id.as_bytes(), &[0]].concat();
    fixture.write("uuid.avro", avro_file(schema, 2, &records));
    let source = fixture.source(FileFormat::Avro, "uuid.avro", ParseMode::FailFast);
    assert_eq!(fixture.rows(&source, "SELECT u FROM src").await.unwrap(), ["u", id, ""]);
    let schema = r#"{"type":"record","name":"node","fields":[{"name":"next","type":["null","node"]}]}"#;
    fixture.write("tree.avro", avro_file(schema, 1, &[0]));
    let source = fixture.source(FileFormat::Avro, "tree.avro", ParseMode::FailFast);
    let error = fixture.rows(&source, "SELECT * FROM src").await.unwrap_err();
    assert_eq!(error.code(), "source-schema", "{error}");
    assert!(error.to_string().contains("contain themselves"), "{error}");
}

#[tokio::test]
async fn dates_that_spark_wrote_by_the_julian_calendar_keep_their_names() {
    use lake_engine_testing::legacy_parquet::file_of_spark;
    let files: [(&str, &[&str], [&str; 2]); 4] = [
        ("2.4.8", &[], ["0001-01-01|1", "1582-10-04|4"]),
        ("3.5.1", &["legacyDateTime", "legacyINT96"], ["0001-01-01|1", "1582-10-04|4"]),
        ("3.5.1", &["legacyDateTime"], ["0001-01-01|30", "1582-10-04|14"]),
        ("3.5.1", &[], ["0000-12-30|30", "1582-10-14|14"]),
    ];
    for (version, marks, [first, second]) in files {
        let fixture = Fixture::new();
        fixture.write("d/1.parquet", file_of_spark(version, marks));
        let source = fixture.source(FileFormat::Parquet, "d/", ParseMode::Permissive);
        let all = "SELECT d, date_part('day', t) AS n FROM src";
        let found = fixture.rows(&source, &format!("{all} ORDER BY d")).await.unwrap();
        assert_eq!(found, ["d|n", first, second, "1970-01-01|1"], "{version} {marks:?}");
        let found = fixture.rows(&source, &format!("{all} WHERE d = DATE '{}'", &second[..10])).await.unwrap();
        assert_eq!(found, ["d|n", second], "{version} {marks:?}");
    }
}

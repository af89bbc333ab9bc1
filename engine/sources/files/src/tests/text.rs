//! CSV and JSON: values, modes, headers, compression.

use arrow::datatypes::{DataType, Field, Schema};
use datafusion::datasource::file_format::file_compression_type::FileCompressionType;
use futures::{StreamExt, TryStreamExt, stream};
use lake_proto::ErrorClass;

use super::splits::memory_file;
use super::*;
use crate::json;
use crate::text::TextPlan;

const BAD_CSV: &str = "id,amount,note\n1,1.5,ok\n2,x,bad amount\n3,2.5\n4,3.5,more,fields\n5,4.5,\"open\n6,5.5,last";

fn typed(fixture: &Fixture, mode: ParseMode) -> FilesSource {
    let columns = [
        ("id", ColumnType::BigInt),
        ("amount", ColumnType::Decimal { precision: 10, scale: 2 }),
        ("note", ColumnType::String),
    ];
    FilesSource { schema: declared(&columns), ..fixture.source(FileFormat::Csv, "in.csv", mode) }
}

#[tokio::test]
async fn permissive_csv_keeps_every_row_and_rescues_the_lines_that_do_not_fit() {
    let fixture = Fixture::new();
    fixture.write("in.csv", BAD_CSV);
    let rows = fixture.rows(&typed(&fixture, ParseMode::Permissive), "SELECT * FROM src ORDER BY id").await.unwrap();
    let expected = [
        "id|amount|note|_rescued",
        "1|1.50|ok|",
        "2||bad amount|2,x,bad amount",
        "3|2.50||3,2.5",
        "4|3.50|more|4,3.5,more,fields",
        "5|4.50||5,4.5,\"open",
        "6|5.50|last|",
    ];
    assert_eq!(rows, expected);
}

#[tokio::test]
async fn dropped_rows_do_not_depend_on_the_columns_that_are_asked_for() {
    let fixture = Fixture::new();
    fixture.write("in.csv", BAD_CSV);
    let source = typed(&fixture, ParseMode::Drop);
    assert_eq!(fixture.rows(&source, "SELECT id FROM src ORDER BY id").await.unwrap(), ["id", "1", "6"]);
    assert_eq!(fixture.rows(&source, "SELECT note FROM src ORDER BY note").await.unwrap(), ["note", "last", "ok"]);
    assert_eq!(fixture.rows(&source, "SELECT count(*) AS n FROM src").await.unwrap(), ["n", "2"]);
}

#[tokio::test]
async fn fail_fast_names_file_line_column_and_text() {
    let fixture = Fixture::new();
    fixture.write("in.csv", BAD_CSV);
    let source = typed(&fixture, ParseMode::FailFast);
    let error = fixture.rows(&source, "SELECT count(*) FROM src").await.unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "bad-record"), "{error}");
    let message = error.to_string();
    assert!(message.contains("in.csv' line 3: column 'amount' expects decimal(10,2), found \"x\""), "{message}");
}

#[tokio::test]
async fn every_declared_type_is_read_and_what_does_not_fit_is_null() {
    let fixture = Fixture::new();
    fixture.write(
        "in.csv",
        "a,b,c,d,e,f,g,h,i,j,k\n\
         127,32767,2147483647,9223372036854775807,1.5,2.5,-0.05,t,2024-02-29,2024-01-01T10:00:00+02:00,2024-01-01 10:00\n\
         128,32768,2147483648,9223372036854775808,x,x,123456789.01,maybe,2023-02-29,nope,2024-01-01T10:00Z\n\
         ,,,,,,,,,,\n",
    );
    let columns = [
        ("a", ColumnType::TinyInt),
        ("b", ColumnType::SmallInt),
        ("c", ColumnType::Int),
        ("d", ColumnType::BigInt),
        ("e", ColumnType::Float),
        ("f", ColumnType::Double),
        ("g", ColumnType::Decimal { precision: 8, scale: 2 }),
        ("h", ColumnType::Boolean),
        ("i", ColumnType::Date),
        ("j", ColumnType::Timestamp),
        ("k", ColumnType::TimestampNtz),
    ];
    let source =
        FilesSource { schema: declared(&columns), ..fixture.source(FileFormat::Csv, "in.csv", ParseMode::Permissive) };
    let rows = fixture.rows(&source, "SELECT a,b,c,d,e,f,g,h,i,j,k,_rescued IS NULL AS ok FROM src").await.unwrap();
    assert_eq!(
        rows[1],
        "127|32767|2147483647|9223372036854775807|1.5|2.5|-0.05|true|2024-02-29|2024-01-01T08:00:00Z|\
         2024-01-01T10:00:00|true"
    );
    assert_eq!(rows[2], "|||||||||||false");
    assert_eq!(rows[3], "|||||||||||true");
}

#[tokio::test]
async fn times_without_a_zone_are_in_that_of_the_session() {
    let mut fixture = Fixture::new();
    let config = session::local_config(1).set_str("datafusion.execution.time_zone", "Europe/Berlin");
    fixture.context = session::session(config, fixture.context.runtime_env(), fixture.stores.clone());
    let columns = declared(&[("at", ColumnType::Timestamp), ("wall", ColumnType::TimestampNtz)]);
    let (local, own) = ("2026-07-01 12:00:00", "2026-07-01T12:00:00Z");
    fixture.write("in.csv", format!("at,wall\n{local},{local}\n{own},\n"));
    fixture.write("in.json", format!("{{\"at\":\"{local}\",\"wall\":\"{local}\"}}\n{{\"at\":\"{own}\"}}\n"));
    for (format, name) in [(FileFormat::Csv, "in.csv"), (FileFormat::Json, "in.json")] {
        let source = FilesSource { schema: columns.clone(), ..fixture.source(format, name, ParseMode::FailFast) };
        let rows = fixture.rows(&source, "SELECT at, wall FROM src ORDER BY at").await.unwrap();
        assert_eq!(rows, ["at|wall", "2026-07-01T10:00:00Z|2026-07-01T12:00:00", "2026-07-01T12:00:00Z|"], "{name}");
    }
}

#[tokio::test]
async fn empty_text_is_null_unless_quoted_and_the_null_text_is_null_unless_quoted() {
    let fixture = Fixture::new();
    fixture.write("in.csv", "\u{feff}a;b\r\n;\"\"\r\n\r\nNA;'NA'\r\n");
    let csv = CsvOptions { delimiter: Some(';'), null_value: Some("NA".to_owned()), ..CsvOptions::default() };
    let mut source = fixture.source(FileFormat::Csv, "in.csv", ParseMode::Drop);
    source.csv = csv.clone();
    let sql = "SELECT a IS NULL AS a, b FROM src";
    assert_eq!(fixture.rows(&source, sql).await.unwrap(), ["a|b", "true|", "true|'NA'"]);
    source.csv = CsvOptions { quote: '\'', ..csv };
    let sql = "SELECT a IS NULL AS a, b FROM src WHERE b = 'NA'";
    assert_eq!(fixture.rows(&source, sql).await.unwrap(), ["a|b", "true|NA"]);
}

#[tokio::test]
async fn the_null_text_in_quotes_is_null_among_numbers_and_dates() {
    let fixture = Fixture::new();
    fixture.write("in.csv", "n,day,note\n\"1\",\"2026-01-02\",\"a\"\n\"NA\",\"NA\",\"NA\"\n");
    let mut source = fixture.source(FileFormat::Csv, "in.csv", ParseMode::FailFast);
    source.csv = CsvOptions { null_value: Some("NA".to_owned()), ..CsvOptions::default() };
    source.schema = declared(&[("n", ColumnType::BigInt), ("day", ColumnType::Date), ("note", ColumnType::String)]);
    let rows = fixture.rows(&source, "SELECT count(n) AS n, count(day) AS days, count(note) AS notes FROM src").await;
    assert_eq!(rows.unwrap(), ["n|days|notes", "1|1|2"]);
}

#[tokio::test]
async fn files_with_other_column_orders_are_matched_by_name() {
    let fixture = Fixture::new();
    fixture.write("d/1.csv", "a,b\n1,x\n").write("d/2.csv", "b,a\ny,2\n").write("d/3.csv", "a\n3\n");
    let source = fixture.source(FileFormat::Csv, "d/", ParseMode::FailFast);
    let rows = fixture.rows(&source, "SELECT a, b FROM src ORDER BY a").await.unwrap();
    assert_eq!(rows, ["a|b", "1|x", "2|y", "3|"]);
    let mut source = source;
    source.schema = declared(&[("a", ColumnType::BigInt), ("b", ColumnType::String)]);
    // The third one is from before the column was there.
    assert_eq!(fixture.rows(&source, "SELECT a, b FROM src ORDER BY a").await.unwrap(), rows);
    source.schema = declared(&[("a", ColumnType::BigInt), ("c", ColumnType::String)]);
    assert_eq!(fixture.rows(&source, "SELECT a FROM src").await.unwrap_err().code(), "csv-header");
}

#[tokio::test]
async fn parts_of_a_file_that_was_cut_are_refused_where_their_first_record_would_be_a_header() {
    let fixture = Fixture::new();
    fixture.write("cut/1.csv", "id,name\n1,a\n").write("cut/2.csv", "2,b\n3,c\n");
    fixture.write("bare/1.csv", "1,a\n2,b\n").write("bare/2.csv", "3,c\n4,d\n");
    fixture.write("text/1.csv", "first,last\na,b\n").write("text/2.csv", "c,d\ne,f\n");
    for schema in [None, declared(&[("id", ColumnType::BigInt), ("name", ColumnType::String)])] {
        for (folder, remedy) in [("cut/", "write the header there, too"), ("bare/", "; set csv = { header = false }")] {
            let source = fixture.source(FileFormat::Csv, folder, ParseMode::Permissive);
            let error = fixture.rows(&FilesSource { schema: schema.clone(), ..source }, "SELECT * FROM src").await;
            let error = error.unwrap_err();
            assert_eq!(error.code(), "csv-header", "{error}");
            assert!(error.to_string().contains(remedy), "{error}");
        }
    }
    let texts = fixture.source(FileFormat::Csv, "text/", ParseMode::Permissive);
    let notes = provider(fixture.stores.clone(), "src", &texts).await.unwrap().notes().join("\n");
    assert!(notes.contains("text/2.csv' was taken for its header, and has none of the names"), "{notes}");
}

#[tokio::test]
async fn a_part_without_a_header_is_refused_outside_the_sample_and_among_columns_of_text() {
    let fixture = Fixture::new();
    for part in 10..40 {
        let header = if part == 11 { "" } else { "id,name\n" };
        fixture.write(&format!("cut/{part}.csv"), format!("{header}{part},a\n{part},b\n"));
    }
    for id in [ColumnType::BigInt, ColumnType::String] {
        let schema = declared(&[("id", id), ("name", ColumnType::String)]);
        let source = FilesSource { schema, ..fixture.source(FileFormat::Csv, "cut/", ParseMode::Permissive) };
        let error = fixture.rows(&source, "SELECT count(*) FROM src").await.unwrap_err();
        assert_eq!(error.code(), "csv-header", "{error}");
        assert!(error.to_string().contains("cut/11.csv' looks like a record"), "{error}");
    }
}

#[tokio::test]
async fn headers_of_numbers_are_read_where_the_job_says_that_they_are_headers() {
    let fixture = Fixture::new();
    fixture.write("in/1.csv", "101,102\n1,2\n").write("in/2.csv", "201,202\n3,4\n");
    let mut source = fixture.source(FileFormat::Csv, "in/", ParseMode::FailFast);
    let sql = "SELECT * FROM src ORDER BY 1";
    let error = fixture.rows(&source, sql).await.unwrap_err();
    assert!(error.to_string().contains("skip_rows = 0 } if these lines are headers"), "{error}");
    source.csv.skip_rows = Some(0);
    assert_eq!(fixture.rows(&source, sql).await.unwrap(), ["101|102|201|202", "1|2||", "||3|4"]);
}

#[tokio::test]
async fn quoted_line_breaks_are_read_in_multiline_mode() {
    let fixture = Fixture::new();
    fixture.write("in.csv", "a,b\n1,\"two\nlines\"\n2,\"\"\"q\"\"\"\n");
    let mut source = fixture.source(FileFormat::Csv, "in.csv", ParseMode::FailFast);
    source.csv.multiline = true;
    let sql = "SELECT a, replace(b, chr(10), '~') AS b FROM src ORDER BY a";
    assert_eq!(fixture.rows(&source, sql).await.unwrap(), ["a|b", "1|two~lines", "2|\"q\""]);
}

#[tokio::test]
async fn compressed_files_are_read_to_their_very_end_even_when_joined_from_several() {
    for (ending, compression) in [
        ("gz", FileCompressionType::GZIP),
        ("bz2", FileCompressionType::BZIP2),
        ("zst", FileCompressionType::ZSTD),
        ("xz", FileCompressionType::XZ),
    ] {
        let fixture = Fixture::new();
        let mut bytes = compressed(compression, "a,b\n1,x\n").await;
        bytes.extend(compressed(compression, "2,y\n3,z\n").await);
        fixture.write(&format!("in.csv.{ending}"), &bytes);
        fixture.write(&format!("in.json.{ending}"), compressed(compression, "{\"a\":1}\n{\"a\":2}").await);
        let csv = fixture.source(FileFormat::Csv, &format!("in.csv.{ending}"), ParseMode::FailFast);
        assert_eq!(fixture.rows(&csv, "SELECT sum(a) AS s FROM src").await.unwrap(), ["s", "6"], "{ending}");
        let json = fixture.source(FileFormat::Json, &format!("in.json.{ending}"), ParseMode::FailFast);
        assert_eq!(fixture.rows(&json, "SELECT sum(a) AS s FROM src").await.unwrap(), ["s", "3"], "{ending}");
    }
}

#[tokio::test]
async fn what_compressors_put_around_their_parts_is_passed_over() {
    let fixture = Fixture::new();
    let (mut gzip, mut zstd) = (Vec::new(), Vec::new());
    for text in ["a,b\n1,x\n", "2,y\n3,z\n"] {
        gzip.extend(compressed(FileCompressionType::GZIP, text).await);
        gzip.resize(gzip.len() + 100_000, 0);
        zstd.extend_from_slice(b"\x50\x2a\x4d\x18\x04\0\0\0skip");
        zstd.extend(compressed(FileCompressionType::ZSTD, text).await);
    }
    fixture.write("in.csv.gz", &gzip).write("in.csv.zst", &zstd);
    for name in ["in.csv.gz", "in.csv.zst"] {
        let csv = fixture.source(FileFormat::Csv, name, ParseMode::FailFast);
        assert_eq!(fixture.rows(&csv, "SELECT sum(a) AS s FROM src").await.unwrap(), ["s", "6"], "{name}");
    }
    gzip.extend_from_slice(b"4,rows that are in no member\n");
    fixture.write("more.csv.gz", &gzip);
    let csv = fixture.source(FileFormat::Csv, "more.csv.gz", ParseMode::FailFast);
    assert_eq!(fixture.rows(&csv, "SELECT sum(a) AS s FROM src").await.unwrap_err().code(), "bad-file");
}

async fn compressed(compression: FileCompressionType, text: &str) -> Vec<u8> {
    let text = stream::iter([Ok(bytes::Bytes::from(text.to_owned()))]).boxed();
    let parts: Vec<_> = compression.convert_to_compress_stream(text).unwrap().try_collect().await.unwrap();
    parts.concat()
}

const BAD_JSON: &str = "{\"id\":1,\"v\":\"a\",\"n\":{\"x\":1},\"extra\":true}\n\
                        {\"id\":1.5,\"v\":\"b\"}\n\
                        not json\n\
                        \n\
                        [1]\n\
                        {\"id\":3,\"v\":{\"deep\":[1]}}\n\
                        {\"id\":4} {\"id\":5}\n\
                        {\"id\":\"6\",\"v\":7}";

#[tokio::test]
async fn permissive_json_keeps_every_line_and_rescues_those_that_do_not_fit() {
    let fixture = Fixture::new();
    fixture.write("in.json", BAD_JSON);
    let mut source = fixture.source(FileFormat::Json, "in.json", ParseMode::Permissive);
    source.schema = declared(&[("id", ColumnType::BigInt), ("v", ColumnType::String)]);
    let rows = fixture.rows(&source, "SELECT * FROM src").await.unwrap();
    let expected = [
        "id|v|_rescued",
        "1|a|",
        "|b|{\"id\":1.5,\"v\":\"b\"}",
        "||not json",
        "||[1]",
        "3|{\"deep\":[1]}|",
        "||{\"id\":4} {\"id\":5}",
        "6|7|",
    ];
    assert_eq!(rows, expected);
    source.mode = ParseMode::Drop;
    assert_eq!(fixture.rows(&source, "SELECT count(*) AS n FROM src").await.unwrap(), ["n", "3"]);
    source.mode = ParseMode::FailFast;
    let error = fixture.rows(&source, "SELECT v FROM src").await.unwrap_err();
    assert!(error.to_string().contains("line 2: column 'id' expects bigint, found \"1.5\""), "{error}");
}

#[tokio::test]
async fn nested_json_is_inferred_and_read_exactly() {
    let fixture = Fixture::new();
    let text = "{\"o\":{\"a\":1,\"b\":[\"x\",null]},\"big\":9007199254740993}\n{\"o\":{\"a\":2.5},\"big\":null}\n";
    fixture.write("in.json", text);
    let source = fixture.source(FileFormat::Json, "in.json", ParseMode::Permissive);
    let sql = "SELECT o['a'] AS a, o['b'] AS b, big, _rescued FROM src ORDER BY a";
    let rows = fixture.rows(&source, sql).await.unwrap();
    assert_eq!(rows, ["a|b|big|_rescued", "1.0|[x, ]|9007199254740993|", "2.5|||"]);
}

#[tokio::test]
async fn a_nested_value_that_does_not_fit_is_null_and_its_line_is_rescued() {
    let fixture = Fixture::new();
    let mut text = "{\"o\":{\"a\":1}}\n".repeat(200_000);
    text += "{\"o\":{\"a\":1.5}}\n{\"o\":7}\n";
    fixture.write("in.json", text);
    let source = fixture.source(FileFormat::Json, "in.json", ParseMode::Permissive);
    let rows = fixture.rows(&source, "SELECT o, _rescued FROM src WHERE _rescued IS NOT NULL").await.unwrap();
    assert_eq!(rows, ["o|_rescued", "|{\"o\":7}"]);
    let count = fixture.rows(&source, "SELECT count(*) AS n, sum(o['a']) AS s FROM src").await.unwrap();
    assert_eq!(count, ["n|s", "200002|200001.5"]);
}

#[tokio::test]
async fn json_arrays_and_objects_over_several_lines_are_read_as_their_objects() {
    let fixture = Fixture::new();
    for (name, text) in [
        ("compact", "[{\"id\":1,\"name\":\"Ada\"},{\"id\":2,\"name\":\"Ben\"}]"),
        ("lines", "[\n{\"id\":1,\"name\":\"Ada\"},\n{\"id\":2,\"name\":\"Ben\"}\n]\n"),
        (
            "indented",
            "[\r\n  {\r\n    \"id\": 1,\r\n    \"name\": \"Ada\"\r\n  },\r\n  {\"id\": 2, \"name\": \"Ben\"}\r\n]",
        ),
        ("pretty", "{\n \"id\": 1,\n \"name\": \"Ada\"\n}\n{\n \"id\": 2,\n \"name\": \"Ben\"\n}\n"),
        ("joined", "{\"id\":1,\"name\":\"Ada\"}{\"id\":2,\"name\":\"Ben\"}"),
        ("commas", "{\"id\":1,\"name\":\"Ada\"},\n{\"id\":2,\"name\":\"Ben\"},\n"),
    ] {
        fixture.write(name, text);
        for columns in [None, declared(&[("id", ColumnType::BigInt), ("name", ColumnType::String)])] {
            let source =
                FilesSource { schema: columns, ..fixture.source(FileFormat::Json, name, ParseMode::Permissive) };
            let rows = fixture.rows(&source, "SELECT id, name, _rescued FROM src ORDER BY id").await.unwrap();
            assert_eq!(rows, ["id|name|_rescued", "1|Ada|", "2|Ben|"], "{name}");
        }
    }
}

#[tokio::test]
async fn elements_that_are_no_objects_are_malformed_and_an_array_that_is_cut_off_is_a_bad_file() {
    let fixture = Fixture::new();
    fixture.write("in.json", "[{\"id\":1},\n{\"id\" 2},\n7]").write("cut.json", "[{\"id\":1},\n{\"id\":");
    let mut source = fixture.source(FileFormat::Json, "in.json", ParseMode::Permissive);
    let rows = fixture.rows(&source, "SELECT * FROM src").await.unwrap();
    assert_eq!(rows, ["id|_rescued", "1|", "|{\"id\" 2}", "|7"]);
    source.mode = ParseMode::FailFast;
    let error = fixture.rows(&source, "SELECT * FROM src").await.unwrap_err();
    assert!(error.to_string().contains("line 2: expected one JSON object"), "{error}");
    let mut cut = fixture.source(FileFormat::Json, "cut.json", ParseMode::Drop);
    cut.schema = declared(&[("id", ColumnType::BigInt)]);
    let error = fixture.rows(&cut, "SELECT * FROM src").await.unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "bad-file"));
    assert!(error.to_string().contains("it is cut off"), "{error}");
}

#[tokio::test]
async fn a_json_field_that_only_one_of_many_files_has_late_is_a_column() {
    let fixture = Fixture::new();
    for file in 0..30 {
        fixture.write(&format!("d/{file:02}.json"), "{\"id\":1}\n");
    }
    let early = "{\"id\":2}\n".repeat(150_000);
    fixture.write("d/07.json", early + "{\"id\":3,\"coupon\":\"X\"}\n");
    let source = fixture.source(FileFormat::Json, "d/", ParseMode::FailFast);
    let sql = "SELECT id, coupon FROM src WHERE coupon IS NOT NULL";
    assert_eq!(fixture.rows(&source, sql).await.unwrap(), ["id|coupon", "3|X"]);
}

#[tokio::test]
async fn a_json_field_that_no_sample_had_makes_its_record_malformed_whatever_is_read() {
    let text = "{\"id\":1,\"o\":{\"x\":1}}\n{\"id\":2,\"new\":1}\n{\"id\":3,\"o\":{\"y\":1}}\n";
    let file = memory_file(text.into()).await;
    let object = DataType::Struct(vec![Field::new("x", DataType::Int64, true)].into());
    let read = async |mode, projection: &[usize]| {
        let mut fields = vec![Field::new("id", DataType::Int64, true), Field::new("o", object.clone(), true)];
        if mode == ParseMode::Permissive {
            fields.push(Field::new("_rescued", DataType::Utf8View, true));
        }
        let plan = TextPlan::new(&Arc::new(Schema::new(fields)), mode, projection, 10)?;
        let batches = json::read(Arc::new(plan), file.clone(), None, (0, file.file.size), true).await?;
        Ok::<_, EngineError>(rows(&batches.try_collect::<Vec<_>>().await?))
    };
    let permissive = read(ParseMode::Permissive, &[0, 2]).await.unwrap();
    assert_eq!(permissive, ["id|_rescued", "1|", "2|{\"id\":2,\"new\":1}", "3|{\"id\":3,\"o\":{\"y\":1}}"]);
    assert_eq!(read(ParseMode::Drop, &[0]).await.unwrap(), ["id", "1"]);
    assert_eq!(read(ParseMode::Drop, &[0, 1]).await.unwrap(), ["id|o", "1|{x: 1}"]);
    let error = read(ParseMode::FailFast, &[0]).await.unwrap_err().to_string();
    assert!(error.contains("line 2: the field 'new' was not seen when the schema was inferred"), "{error}");
}

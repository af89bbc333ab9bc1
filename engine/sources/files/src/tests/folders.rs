//! Folders whose names say a column, and files that spell or type their columns in several ways.

use arrow::array::{ArrayRef, Float64Array, Int32Array, Int64Array, StringArray};

use super::binary::{avro_bytes, parquet_bytes};
use super::*;

fn batch(columns: Vec<(&str, ArrayRef)>) -> RecordBatch {
    RecordBatch::try_from_iter_with_nullable(columns.into_iter().map(|(name, array)| (name, array, true))).unwrap()
}

fn ids(ids: Vec<i64>) -> RecordBatch {
    batch(vec![("id", Arc::new(Int64Array::from(ids)))])
}

#[tokio::test]
async fn folders_give_a_column_in_every_format() {
    let fixture = Fixture::new();
    for (day, id) in [("2026-01-01", 1), ("2026-01-02", 2), ("__HIVE_DEFAULT_PARTITION__", 3)] {
        fixture.write(&format!("csv/ds={day}/n={id}/a.csv"), format!("id\n{id}\n"));
        fixture.write(&format!("json/ds={day}/n={id}/a.json"), format!("{{\"id\":{id}}}\n"));
        fixture.write(&format!("parquet/ds={day}/n={id}/a.parquet"), parquet_bytes(&ids(vec![id]), 10));
        fixture.write(&format!("avro/ds={day}/n={id}/a.avro"), avro_bytes(&ids(vec![id])));
    }
    for (format, folder) in [
        (FileFormat::Csv, "csv/"),
        (FileFormat::Json, "json/"),
        (FileFormat::Parquet, "parquet/"),
        (FileFormat::Avro, "avro/"),
    ] {
        let mode = if format == FileFormat::Csv { ParseMode::Permissive } else { ParseMode::FailFast };
        let source = fixture.source(format, folder, mode);
        let sql = "SELECT ds, id, n + 1 AS m, arrow_typeof(ds) AS t FROM src ORDER BY id";
        let expected = ["ds|id|m|t", "2026-01-01|1|2|Date32", "2026-01-02|2|3|Date32", "|3|4|Date32"];
        assert_eq!(fixture.rows(&source, sql).await.unwrap(), expected, "{folder}");
        for (filter, count) in [
            ("ds = DATE '2026-01-02'", 1),
            ("ds IS NULL", 1),
            ("ds > DATE '2030-01-01'", 0),
            ("n < 3 AND id <> 1", 1),
            ("n = id", 3),
        ] {
            let sql = format!("SELECT count(*) AS c FROM src WHERE {filter}");
            assert_eq!(fixture.rows(&source, &sql).await.unwrap(), ["c".to_owned(), count.to_string()], "{sql}");
        }
    }
}

#[tokio::test]
async fn a_filter_on_a_folder_leaves_the_other_files_out() {
    let fixture = Fixture::new();
    fixture.write("d/ds=1/a.csv", "id\n1\n").write("d/ds=2/a.csv", "id\n2\n");
    let source = fixture.source(FileFormat::Csv, "d/", ParseMode::FailFast);
    let plan = fixture.plan(&source, "SELECT id FROM src WHERE ds = 2").await.unwrap();
    assert_eq!(lake_engine_base::worklist::count(&plan), 1);
    std::fs::remove_file(fixture.path().join("d/ds=1/a.csv")).unwrap();
    let batches = collect(plan, fixture.context.task_ctx()).await.unwrap();
    assert_eq!(rows(&batches), ["id", "2"]);
}

#[tokio::test]
async fn a_declared_column_is_the_files_own_or_else_the_folders() {
    let fixture = Fixture::new();
    fixture.write("own/ds=1/a.csv", "id,ds\n7,9\n").write("folder/ds=1/a.csv", "id\n7\n");
    for (folder, value) in [("own/", "9"), ("folder/", "1")] {
        let mut source = fixture.source(FileFormat::Csv, folder, ParseMode::FailFast);
        source.schema = declared(&[("id", ColumnType::BigInt), ("ds", ColumnType::String)]);
        let sql = "SELECT id, ds, arrow_typeof(ds) AS t FROM src";
        assert_eq!(fixture.rows(&source, sql).await.unwrap()[1], format!("7|{value}|Utf8View"), "{folder}");
    }
}

#[tokio::test]
async fn columns_are_widened_and_their_names_compared_without_case() {
    let fixture = Fixture::new();
    let first = batch(vec![
        ("Id", Arc::new(Int32Array::from(vec![1]))),
        ("n", Arc::new(Int64Array::from(vec![1]))),
        ("name", Arc::new(StringArray::from(vec!["a"]))),
    ]);
    let second = batch(vec![
        ("name", Arc::new(StringArray::from(vec!["b"]))),
        ("id", Arc::new(Int64Array::from(vec![2]))),
        ("N", Arc::new(Float64Array::from(vec![2.5]))),
    ]);
    fixture.write("p/1.parquet", parquet_bytes(&first, 10)).write("p/2.parquet", parquet_bytes(&second, 10));
    fixture.write("a/1.avro", avro_bytes(&first)).write("a/2.avro", avro_bytes(&second));
    for (format, folder) in [(FileFormat::Parquet, "p/"), (FileFormat::Avro, "a/")] {
        let mut source = fixture.source(format, folder, ParseMode::FailFast);
        let sql = "SELECT \"Id\", n, name FROM src WHERE n > 0 ORDER BY n";
        let expected = ["Id|n|name", "1|1.0|a", "2|2.5|b"];
        assert_eq!(fixture.rows(&source, sql).await.unwrap(), expected, "{folder}");
        source.schema = declared(&[("ID", ColumnType::BigInt), ("name", ColumnType::String)]);
        let rows = fixture.rows(&source, "SELECT * FROM src WHERE \"ID\" = 2").await.unwrap();
        assert_eq!(rows, ["ID|name", "2|b"], "{folder}");
    }
}

#[tokio::test]
async fn a_file_without_the_column_of_its_folder_gets_it_there_and_others_keep_their_own() {
    let fixture = Fixture::new();
    let own = batch(vec![
        ("id", Arc::new(Int64Array::from(vec![1, 2]))),
        ("land", Arc::new(StringArray::from(vec![Some("AT"), None]))),
    ]);
    fixture.write("csv/land=at/a.csv", "id,land\n1,AT\n2,\n").write("csv/land=de/a.csv", "id\n3\n");
    fixture.write("json/land=at/a.json", "{\"id\":1,\"land\":\"AT\"}\n{\"id\":2,\"land\":null}\n");
    fixture.write("json/land=de/a.json", "{\"id\":3}\n");
    fixture.write("parquet/land=at/a.parquet", parquet_bytes(&own, 10));
    fixture.write("parquet/land=de/a.parquet", parquet_bytes(&ids(vec![3]), 10));
    fixture.write("avro/land=at/a.avro", avro_bytes(&own)).write("avro/land=de/a.avro", avro_bytes(&ids(vec![3])));
    for (format, folder) in [
        (FileFormat::Csv, "csv/"),
        (FileFormat::Json, "json/"),
        (FileFormat::Parquet, "parquet/"),
        (FileFormat::Avro, "avro/"),
    ] {
        for schema in [None, declared(&[("id", ColumnType::BigInt), ("land", ColumnType::String)])] {
            let source = FilesSource { schema, ..fixture.source(format, folder, ParseMode::FailFast) };
            let rows = fixture.rows(&source, "SELECT id, land FROM src ORDER BY id").await.unwrap();
            assert_eq!(rows, ["id|land", "1|AT", "2|", "3|de"], "{folder}");
            let rows = fixture.rows(&source, "SELECT id FROM src WHERE land = 'de'").await.unwrap();
            assert_eq!(rows, ["id", "3"], "{folder}");
        }
    }
}

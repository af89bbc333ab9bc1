//! Tables that others made: deletion vectors, column mapping, constraints, newer protocols.

use arrow::array::{Array, ArrayRef, Int64Array, StringArray, StructArray};
use deltalake_core::kernel::{DeletionVectorDescriptor, StorageType};
use lake_proto::ErrorClass;
use parquet::arrow::ArrowWriter;
use parquet::file::properties::WriterProperties;
use serde_json::{Value, json};

use super::*;
use crate::log::deletion_vectors::tests::{encode, inline};

pub(super) fn protocol(reader: &[&str], writer: &[&str]) -> Value {
    json!({"protocol": {"minReaderVersion": 3, "minWriterVersion": 7, "readerFeatures": reader, "writerFeatures": writer}})
}

pub(super) fn metadata(fields: Value, partition_by: &[&str], configuration: Value) -> Value {
    let schema = json!({"type": "struct", "fields": fields}).to_string();
    json!({"metaData": {
        "id": "5fba94ed-9794-4965-ba6e-6ee3c0d22af9", "format": {"provider": "parquet", "options": {}},
        "schemaString": schema, "partitionColumns": partition_by, "configuration": configuration, "createdTime": 1
    }})
}

pub(super) fn field(name: &str, kind: &str) -> Value {
    json!({"name": name, "type": kind, "nullable": true, "metadata": {}})
}

pub(super) fn add(path: &str, size: u64, rows: usize, vector: Option<&DeletionVectorDescriptor>) -> Value {
    let mut add = json!({"path": path, "partitionValues": {}, "size": size, "modificationTime": 1, "dataChange": true,
        "stats": json!({"numRecords": rows, "tightBounds": vector.is_none()}).to_string()});
    if let Some(vector) = vector {
        add["deletionVector"] = serde_json::to_value(vector).unwrap();
    }
    json!({ "add": add })
}

/// A file of numbers 0..rows in row groups of 100.
pub(super) fn numbers(lake: &Lake, table: &str, name: &str, rows: i64) -> u64 {
    let column: ArrayRef = Arc::new(Int64Array::from_iter_values(0..rows));
    write_file(lake, table, name, &RecordBatch::try_from_iter([("n", column)]).unwrap())
}

pub(super) fn write_file(lake: &Lake, table: &str, name: &str, batch: &RecordBatch) -> u64 {
    std::fs::create_dir_all(lake.path(table)).unwrap();
    let path = lake.path(table).join(name);
    let properties = WriterProperties::builder().set_max_row_group_row_count(Some(100)).build();
    let file = std::fs::File::create(&path).unwrap();
    let mut writer = ArrowWriter::try_new(file, batch.schema(), Some(properties)).unwrap();
    writer.write(batch).unwrap();
    writer.close().unwrap();
    std::fs::metadata(path).unwrap().len()
}

async fn with_vector(lake: &Lake, vector: &DeletionVectorDescriptor) -> Snapshot {
    let size = numbers(lake, "t", "f.parquet", 1000);
    let protocol = protocol(&["deletionVectors"], &["deletionVectors"]);
    let metadata = metadata(json!([field("n", "long")]), &[], json!({}));
    lake.hand_written("t", &[&[protocol, metadata, add("f.parquet", size, 1000, Some(vector))]]);
    lake.open("t").await
}

const DELETED: [u64; 6] = [0, 99, 100, 500, 501, 999];

async fn expect_deleted(lake: &Lake, snapshot: &Snapshot) {
    let total: i64 = (0..1000).sum::<i64>() - [0, 99, 100, 500, 501, 999].iter().sum::<i64>();
    let answer = lake.query(snapshot, "SELECT count(*), count(DISTINCT n), sum(n) FROM t").await;
    assert_eq!(answer, [format!("994|994|{total}")]);
    assert_eq!(lake.query(snapshot, "SELECT count(*) FROM t").await, ["994"]);
    let some = lake.query(snapshot, "SELECT n FROM t WHERE n BETWEEN 498 AND 503 ORDER BY n").await;
    assert_eq!(some, ["498", "499", "502", "503"]);
}

#[tokio::test]
async fn an_inline_deletion_vector_hides_its_rows() {
    let lake = lake(2);
    let snapshot = with_vector(&lake, &inline(&DELETED)).await;
    expect_deleted(&lake, &snapshot).await;
    assert_eq!(lake.query(&snapshot, "SELECT n FROM t ORDER BY n LIMIT 1").await, ["1"]);
}

/// A deletion vector file that holds a decoy and then these rows; its offset and size.
fn vector_file(path: &Path, rows: &[u64]) -> (i32, i32) {
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    let mut file = vec![1_u8];
    let mut offset = 0;
    for rows in [&[1, 2, 3][..], rows] {
        offset = i32::try_from(file.len()).unwrap();
        let body = encode(rows);
        file.extend(u32::try_from(body.len()).unwrap().to_be_bytes());
        file.extend(&body);
        file.extend(crc32fast::hash(&body).to_be_bytes());
    }
    std::fs::write(path, file).unwrap();
    (offset, i32::try_from(encode(rows).len()).unwrap())
}

#[tokio::test]
async fn deletion_vector_files_are_found_by_relative_and_absolute_path() {
    let uuid = uuid::Uuid::parse_str("d2c639aa-8816-431a-aaf6-d3fe2512ff61").unwrap();
    for storage_type in [StorageType::UuidRelativePath, StorageType::AbsolutePath] {
        let lake = lake(2);
        let path = lake.path("t").join(format!("ab/deletion_vector_{uuid}.bin"));
        let (offset, size_in_bytes) = vector_file(&path, &DELETED);
        let path_or_inline_dv = match storage_type {
            StorageType::UuidRelativePath => format!("ab{}", z85::encode(uuid.as_bytes())),
            _ => Url::from_file_path(&path).unwrap().to_string(),
        };
        let vector = DeletionVectorDescriptor {
            storage_type,
            path_or_inline_dv,
            offset: Some(offset),
            size_in_bytes,
            cardinality: 6,
        };
        let snapshot = with_vector(&lake, &vector).await;
        expect_deleted(&lake, &snapshot).await;
        let mut bytes = std::fs::read(&path).unwrap();
        let last = bytes.len() - 6;
        bytes[last] ^= 1;
        std::fs::write(&path, bytes).unwrap();
        let plan = lake.plan(DeltaTableProvider::new(snapshot), "SELECT n FROM t").await;
        assert_eq!(lake.run(plan).await.unwrap_err().code(), "deletion-vector");
    }
}

#[tokio::test]
async fn overwriting_a_table_with_deletion_vectors_removes_the_file_with_its_vector() {
    let lake = lake(1);
    let snapshot = with_vector(&lake, &inline(&DELETED)).await;
    assert_eq!(snapshot.live_files().await.unwrap()[0].deleted_rows(), 6);
    let snapshot = lake.put("t", Change::overwrite(), 1, "SELECT CAST(5 AS BIGINT) AS n").await;
    assert_eq!(lake.query(&snapshot, "SELECT n FROM t").await, ["5"]);
    let log = std::fs::read_to_string(lake.path("t").join("_delta_log/00000000000000000001.json")).unwrap();
    let remove = log.lines().find(|line| line.starts_with("{\"remove\"")).unwrap();
    assert!(remove.contains("deletionVector"), "{remove}");
}

pub(super) fn mapped(name: &str, physical: &str, id: i64, kind: Value) -> Value {
    json!({"name": name, "type": kind, "nullable": true, "metadata": {
        "delta.columnMapping.id": id, "delta.columnMapping.physicalName": physical}})
}

fn with_id(name: &str, kind: DataType, id: &str) -> Field {
    Field::new(name, kind, true).with_metadata([("PARQUET:field_id".to_owned(), id.to_owned())].into())
}

/// A mapped table of two files; the second was written before column `added` was there and, in id mode, calls its
/// columns by other names.
pub(super) async fn mapped_table(lake: &Lake, mode: &str) -> Snapshot {
    let inner = json!({"type": "struct", "fields": [mapped("city", "col-city", 4, json!("string"))]});
    let fields = json!([
        mapped("customer id", "col-id", 1, json!("long")),
        mapped("country", "col-country", 2, json!("string")),
        mapped("address", "col-address", 3, inner),
        mapped("added", "col-added", 5, json!("string")),
    ]);
    let configuration = json!({"delta.columnMapping.mode": mode, "delta.columnMapping.maxColumnId": "5"});
    let file = |names: [&str; 3], id: i64, with_added: bool| {
        let city = with_id("col-city", DataType::Utf8, "4");
        let cities: ArrayRef = Arc::new(StringArray::from(vec![format!("city {id}")]));
        let address: ArrayRef = Arc::new(StructArray::from(vec![(Arc::new(city.clone()), cities)]));
        let mut fields =
            vec![with_id(names[0], DataType::Int64, "1"), with_id(names[1], DataType::Struct(vec![city].into()), "3")];
        let mut columns: Vec<ArrayRef> = vec![Arc::new(Int64Array::from(vec![id])), address];
        if with_added {
            fields.push(with_id(names[2], DataType::Utf8, "5"));
            columns.push(Arc::new(StringArray::from(vec![format!("new {id}")])));
        }
        RecordBatch::try_new(Arc::new(Schema::new(fields)), columns).unwrap()
    };
    let plain = ["col-id", "col-address", "col-added"];
    let second = if mode == "id" { ["whatever", "col-id", "x"] } else { plain };
    let mut actions =
        vec![protocol(&["columnMapping"], &["columnMapping"]), metadata(fields, &["country"], configuration)];
    for (name, country, batch) in
        [("a.parquet", "NL", file(plain, 1, true)), ("b.parquet", "DE", file(second, 2, false))]
    {
        let size = write_file(lake, "t", name, &batch);
        let mut action = add(name, size, 1, None);
        action["add"]["partitionValues"] = json!({"col-country": country});
        action["add"]["stats"] = json!(
            json!({"numRecords": 1, "minValues": {"col-id": if country == "NL" { 1 } else { 2 }},
            "maxValues": {"col-id": if country == "NL" { 1 } else { 2 }}, "nullCount": {"col-id": 0}})
            .to_string()
        );
        actions.push(action);
    }
    lake.hand_written("t", &[&actions]);
    lake.open("t").await
}

#[tokio::test]
async fn mapped_columns_are_read_by_name_and_by_id() {
    for mode in ["name", "id"] {
        let lake = lake(2);
        let snapshot = mapped_table(&lake, mode).await;
        let sql = r#"SELECT "customer id", country, address['city'], added FROM t ORDER BY 1"#;
        assert_eq!(lake.query(&snapshot, sql).await, ["1|NL|city 1|new 1", "2|DE|city 2|"], "{mode}");
        let sql = r#"SELECT address FROM t WHERE "customer id" = 2"#;
        assert_eq!(lake.query(&snapshot, sql).await, ["{city: city 2}"], "{mode}");
        let plan = lake.plan(DeltaTableProvider::new(snapshot.clone()), sql).await;
        assert_eq!(
            reads::pieces(&plan, &lake).await.iter().flatten().count(),
            1,
            "{mode}: statistics use physical names"
        );
        let nested = r#"SELECT "customer id" FROM t WHERE address['city'] = 'city 1' AND country = 'NL'"#;
        assert_eq!(lake.query(&snapshot, nested).await, ["1"], "{mode}");
    }
}

#[tokio::test]
async fn mapped_tables_are_written_under_physical_names() {
    for mode in ["name", "id"] {
        let lake = lake(1);
        mapped_table(&lake, mode).await;
        let sql = r#"SELECT CAST(3 AS BIGINT) AS "customer id", 'FR' AS country, named_struct('city', 'Paris') AS address, NULL AS added"#;
        let snapshot = lake.append("t", 1, sql).await;
        let sql = r#"SELECT "customer id", country, address['city'], added FROM t WHERE "customer id" > 1 ORDER BY 1"#;
        assert_eq!(lake.query(&snapshot, sql).await, ["2|DE|city 2|", "3|FR|Paris|"], "{mode}");
        let files = snapshot.live_files().await.unwrap();
        let new = files.iter().find(|file| file.path.contains('/')).unwrap();
        assert!(!new.path.contains("country"), "{}", new.path);
        assert_eq!(new.partition_values["col-country"].as_deref(), Some("FR"));
        assert!(new.stats.as_ref().unwrap().contains("col-id"), "{:?}", new.stats);
        let file = std::fs::File::open(lake.path("t").join(&new.path)).unwrap();
        let footer = parquet::arrow::arrow_reader::ParquetRecordBatchReaderBuilder::try_new(file).unwrap();
        assert_eq!(footer.schema().field_with_name("col-id").unwrap().metadata()["PARQUET:field_id"], "1");
    }
}

#[tokio::test]
async fn columns_that_a_file_lacks_are_null_and_widened_types_are_cast() {
    let lake = lake(1);
    let size = numbers(&lake, "t", "f.parquet", 3);
    let narrow: ArrayRef = Arc::new(arrow::array::Int32Array::from(vec![7]));
    let narrow = write_file(&lake, "t", "g.parquet", &RecordBatch::try_from_iter([("n", narrow)]).unwrap());
    let fields = json!([field("n", "long"), field("later", "string")]);
    let actions = [
        protocol(&["typeWidening"], &["typeWidening"]),
        metadata(fields, &[], json!({})),
        add("f.parquet", size, 3, None),
        add("g.parquet", narrow, 1, None),
    ];
    lake.hand_written("t", &[&actions]);
    let snapshot = lake.open("t").await;
    assert_eq!(lake.query(&snapshot, "SELECT n, later FROM t ORDER BY n").await, ["0|", "1|", "2|", "7|"]);
    assert_eq!(lake.query(&snapshot, "SELECT n FROM t WHERE later IS NULL AND n > 2").await, ["7"]);
}

#[tokio::test]
async fn tables_of_a_newer_protocol_are_refused_by_name() {
    let lake = lake(1);
    let metadata = || metadata(json!([field("n", "long")]), &[], json!({}));
    let newer = json!({"protocol": {"minReaderVersion": 9, "minWriterVersion": 9}});
    lake.hand_written("newer", &[&[newer, metadata()]]);
    lake.hand_written("unknown", &[&[protocol(&["hyperColumns"], &["hyperColumns"]), metadata()]]);
    for (table, what) in [("newer", "9"), ("unknown", "hyperColumns")] {
        let error = DeltaTable::open(&lake.stores, &lake.location(table)).await.unwrap_err();
        assert_eq!((error.class(), error.code()), (ErrorClass::InvalidJob, "delta-protocol"), "{error}");
        assert!(error.to_string().contains(what) && error.to_string().contains(table), "{error}");
    }
    lake.hand_written("writer", &[&[protocol(&[], &["materializePartitionColumns"]), metadata()]]);
    let snapshot = lake.open("writer").await;
    assert_eq!(lake.query(&snapshot, "SELECT count(*) FROM t").await, ["0"]);
    let error = WriteSpec::new(&snapshot, 1 << 20).unwrap_err();
    assert!(error.code() == "delta-protocol" && error.to_string().contains("materializePartitionColumns"), "{error}");
}

#[tokio::test]
async fn not_null_and_declared_constraints_are_known_and_enforced() {
    let lake = lake(1);
    let mut strict = field("n", "long");
    strict["nullable"] = json!(false);
    let mut invariant = field("m", "long");
    invariant["metadata"] = json!({"delta.invariants": json!({"expression": {"expression": "m > 3"}}).to_string()});
    let mut inside = field("x", "long");
    inside["metadata"] = json!({"delta.invariants": json!({"expression": {"expression": "s.x < 9"}}).to_string()});
    let outer = json!({"name": "s", "type": {"type": "struct", "fields": [inside]}, "nullable": true, "metadata": {}});
    let configuration = json!({"delta.constraints.positive": "n > 0"});
    let legacy = json!({"protocol": {"minReaderVersion": 1, "minWriterVersion": 3}});
    lake.hand_written("t", &[&[legacy, metadata(json!([strict, invariant, outer]), &[], configuration)]]);
    let snapshot = lake.open("t").await;
    let expected = [("positive", "n > 0"), ("invariant of m", "m > 3"), ("invariant of s.x", "s.x < 9")];
    assert_eq!(snapshot.constraints(), expected.map(|(name, sql)| (name.to_owned(), sql.to_owned())));
    let spec = WriteSpec::new(&snapshot, 1 << 20).unwrap();
    let error = lake.write_with(spec.clone(), "SELECT 1 AS m").await.unwrap_err();
    assert_eq!(error.code(), "write-columns");
    let error = lake.write_with(spec, "SELECT CAST(NULL AS BIGINT) AS n, 1 AS m, NULL AS s").await.unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "constraint"));
    assert!(error.to_string().contains("n NOT NULL"), "{error}");
}

#[tokio::test]
async fn a_table_opens_with_variants_at_any_depth() {
    let lake = lake(1);
    let nested = json!({"type": "array", "elementType": "variant", "containsNull": true});
    let list = json!({"name": "v", "type": nested, "nullable": true, "metadata": {}});
    for (table, column) in [("plain", field("n", "long")), ("used", list)] {
        lake.hand_written(
            table,
            &[&[protocol(&["variantType"], &["variantType"]), metadata(json!([column]), &[], json!({}))]],
        );
    }
    assert_eq!(lake.open("plain").await.version(), 0);
    assert_eq!(
        lake_engine_base::sql_type::sql_type(lake.open("used").await.schema().field(0).data_type()),
        "array<variant>"
    );
}

#[tokio::test]
async fn a_directory_without_a_log_is_no_table() {
    let lake = lake(1);
    assert!(DeltaTable::open(&lake.stores, &lake.location("none")).await.unwrap().is_none());
    std::fs::create_dir_all(lake.path("data")).unwrap();
    std::fs::write(lake.path("data").join("f.csv"), "a").unwrap();
    assert!(DeltaTable::open(&lake.stores, &lake.location("data")).await.unwrap().is_none());
}

#[tokio::test]
async fn fields_inside_columns_are_found_by_their_ids_too() {
    let lake = lake(1);
    let pair = |first: i64| {
        let fields = [mapped("x", "col-x", first, json!("long")), mapped("y", "col-y", first + 1, json!("long"))];
        json!({"type": "struct", "fields": fields})
    };
    let list = json!({"type": "array", "containsNull": true, "elementType": pair(5)});
    let fields = json!([mapped("s", "col-s", 1, pair(3)), mapped("l", "col-l", 2, list)]);
    // The file is older than the names of today, and has a field that was dropped and made anew since.
    let structs = |y: &str| -> ArrayRef {
        let inner = vec![with_id("old_y", DataType::Int64, y), with_id("col-x", DataType::Int64, "9")];
        let values: Vec<ArrayRef> = vec![Arc::new(Int64Array::from(vec![8])), Arc::new(Int64Array::from(vec![7]))];
        Arc::new(StructArray::new(inner.into(), values, None))
    };
    let (structs, elements) = (structs("4"), structs("6"));
    let element = Arc::new(Field::new("element", elements.data_type().clone(), true));
    let offsets = arrow::buffer::OffsetBuffer::from_lengths([1]);
    let lists: ArrayRef = Arc::new(arrow::array::ListArray::new(element, offsets, elements, None));
    let schema =
        Schema::new(vec![with_id("a", structs.data_type().clone(), "1"), with_id("b", lists.data_type().clone(), "2")]);
    let batch = RecordBatch::try_new(Arc::new(schema), vec![structs, lists]).unwrap();
    let size = write_file(&lake, "t", "f.parquet", &batch);
    let configuration = json!({"delta.columnMapping.mode": "id", "delta.columnMapping.maxColumnId": "9"});
    let actions = [
        protocol(&["columnMapping"], &["columnMapping"]),
        metadata(fields, &[], configuration),
        add("f.parquet", size, 1, None),
    ];
    lake.hand_written("t", &[&actions]);
    let snapshot = lake.open("t").await;
    assert_eq!(lake.query(&snapshot, "SELECT s, l FROM t").await, ["{x: , y: 8}|[{x: , y: 8}]"]);
    assert_eq!(lake.query(&snapshot, "SELECT s['y'] FROM t WHERE s['y'] = 8 AND s['x'] IS NULL").await, ["8"]);
}

#[tokio::test]
async fn older_files_have_the_fields_of_today_also_inside_maps_and_where_none_is_left() {
    let lake = lake(1);
    let of = |names: [&str; 2], values: [i64; 2]| -> ArrayRef {
        let fields: Vec<Field> = names.iter().map(|name| Field::new(*name, DataType::Int64, true)).collect();
        let values = values.iter().map(|value| Arc::new(Int64Array::from(vec![*value])) as ArrayRef);
        Arc::new(StructArray::new(fields.into(), values.collect(), None))
    };
    let (inside, alone) = (of(["x", "y"], [1, 2]), of(["a", "b"], [3, 4]));
    let pair = vec![Field::new("key", DataType::Utf8, false), Field::new("value", inside.data_type().clone(), true)];
    let pairs = StructArray::new(pair.into(), vec![Arc::new(StringArray::from(vec!["k"])), inside], None);
    let entries = Arc::new(Field::new("key_value", pairs.data_type().clone(), false));
    let offsets = arrow::buffer::OffsetBuffer::from_lengths([1]);
    let maps: ArrayRef = Arc::new(arrow::array::MapArray::new(entries, offsets, pairs, None, false));
    let size = write_file(&lake, "t", "f.parquet", &RecordBatch::try_from_iter([("m", maps), ("s", alone)]).unwrap());

    let today = |names: [&str; 2]| json!({"type": "struct", "fields": names.map(|name| field(name, "long"))});
    let map = json!({"type": "map", "keyType": "string", "valueType": today(["y", "z"]), "valueContainsNull": true});
    let fields = json!([
        {"name": "m", "type": map, "nullable": true, "metadata": {}},
        {"name": "s", "type": today(["c", "d"]), "nullable": true, "metadata": {}},
    ]);
    let legacy = json!({"protocol": {"minReaderVersion": 1, "minWriterVersion": 2}});
    lake.hand_written("t", &[&[legacy, metadata(fields, &[], json!({})), add("f.parquet", size, 1, None)]]);
    let snapshot = lake.open("t").await;
    assert_eq!(lake.query(&snapshot, "SELECT m, s FROM t").await, ["{k: {y: 2, z: }}|{c: , d: }"]);
    assert_eq!(lake.query(&snapshot, "SELECT s['c'] IS NULL AND s IS NOT NULL FROM t").await, ["true"]);
}

#[tokio::test]
async fn columns_of_type_void_are_null_and_left_out_of_files() {
    let lake = lake(1);
    let legacy = json!({"protocol": {"minReaderVersion": 1, "minWriterVersion": 2}});
    lake.hand_written("t", &[&[legacy, metadata(json!([field("v", "void"), field("n", "long")]), &[], json!({}))]]);
    lake.append("t", 1, "SELECT CAST(1 AS BIGINT) AS n").await;
    let snapshot = lake.append("t", 2, "SELECT CAST(2 AS BIGINT) AS n, NULL AS v").await;
    assert_eq!(lake.query(&snapshot, "SELECT n, v FROM t ORDER BY n").await, ["1|", "2|"]);
    let file = std::fs::File::open(&data_files(&lake.path("t"))[0]).unwrap();
    let footer = parquet::arrow::arrow_reader::ParquetRecordBatchReaderBuilder::try_new(file).unwrap();
    assert_eq!(footer.schema().fields().len(), 1);
}

#[tokio::test]
async fn a_table_that_cannot_be_read_says_what_is_wrong_with_it() {
    let lake = lake(1);
    let legacy = || json!({"protocol": {"minReaderVersion": 1, "minWriterVersion": 2}});
    let of = |kind: &str| metadata(json!([field("n", kind)]), &[], json!({}));
    // Features may not be named before version 3; that the version is not known matters more.
    let newer = json!({"protocol": {"minReaderVersion": 99, "minWriterVersion": 99, "readerFeatures": ["x"]}});
    lake.hand_written("newer", &[&[newer, of("long")]]);
    lake.hand_written("shapes", &[&[legacy(), of("geometry(OGC:CRS84)")]]);
    lake.hand_written("bare", &[&[legacy()]]);
    for (table, class, code, words) in [
        ("newer", ErrorClass::InvalidJob, "delta-protocol", "reader version 99"),
        ("shapes", ErrorClass::InvalidJob, "delta-protocol", "eometry"),
        ("bare", ErrorClass::Internal, "delta-log", "no entry has the table's metadata"),
    ] {
        let error = DeltaTable::open(&lake.stores, &lake.location(table)).await.unwrap_err();
        assert_eq!((error.class(), error.code()), (class, code), "{error}");
        assert!(error.to_string().contains(words) && error.to_string().contains(table), "{error}");
    }
}

#[tokio::test]
async fn codecs_are_known_in_capitals_and_small_letters() {
    let lake = lake(1);
    for (row, codec) in ["ZSTD", "Snappy", "lz4_raw", "UNCOMPRESSED"].into_iter().enumerate() {
        let legacy = json!({"protocol": {"minReaderVersion": 1, "minWriterVersion": 2}});
        let configuration = json!({"delta.parquet.compression.codec": codec});
        let table = format!("t{row}");
        lake.hand_written(&table, &[&[legacy, metadata(json!([field("n", "long")]), &[], configuration)]]);
        let snapshot = lake.append(&table, 1, "SELECT CAST(1 AS BIGINT) AS n").await;
        assert_eq!(lake.query(&snapshot, "SELECT n FROM t").await, ["1"], "{codec}");
    }
}

#[tokio::test]
async fn clustered_tables_are_written_with_statistics_of_every_column() {
    let lake = lake(1);
    let columns: Vec<String> = (0..40).map(|number| format!("c{number}")).collect();
    let fields: Vec<Value> = columns.iter().map(|name| field(name, "long")).collect();
    let features = protocol(&[], &["clustering", "domainMetadata"]);
    let clustering = json!({"domainMetadata": {"domain": "delta.clustering",
        "configuration": json!({"clusteringColumns": [["c39"]]}).to_string(), "removed": false}});
    lake.hand_written("t", &[&[features, metadata(json!(fields), &[], json!({})), clustering]]);
    let values = columns.iter().map(|name| format!("CAST(7 AS BIGINT) AS {name}")).collect::<Vec<_>>().join(", ");
    let snapshot = lake.append("t", 1, &format!("SELECT {values}")).await;
    let files = snapshot.live_files().await.unwrap();
    let statistics: Value = serde_json::from_str(files[0].stats.as_deref().unwrap()).unwrap();
    assert_eq!(statistics["maxValues"]["c39"], json!(7));
}

/// A shallow clone: its files are those of another table.
#[tokio::test]
async fn files_elsewhere_are_read_and_removed_by_the_paths_of_the_log() {
    let lake = lake(1);
    let column: ArrayRef = Arc::new(Int64Array::from(vec![1]));
    let batch = RecordBatch::try_from_iter([("n", column)]).unwrap();
    let size = write_file(&lake, "origin/p=a%20b", "f.parquet", &batch);
    let file = lake.path("origin/p=a%20b/f.parquet");
    let encoded = file.to_str().unwrap().replace('%', "%25");
    for (table, path) in [("one", format!("file://{encoded}")), ("two", format!("file:{encoded}")), ("three", encoded)]
    {
        let legacy = json!({"protocol": {"minReaderVersion": 1, "minWriterVersion": 2}});
        lake.hand_written(
            table,
            &[&[legacy, metadata(json!([field("n", "long")]), &[], json!({})), add(&path, size, 1, None)]],
        );
        assert_eq!(lake.query(&lake.open(table).await, "SELECT n FROM t").await, ["1"], "{path}");
        let snapshot = lake.put(table, Change::overwrite(), 1, "SELECT CAST(2 AS BIGINT) AS n").await;
        assert_eq!(lake.query(&snapshot, "SELECT n FROM t").await, ["2"], "{path}");
    }
    assert!(file.exists());
}

#[tokio::test]
async fn rows_are_numbered_and_commits_dated_where_the_table_wants_it() {
    let lake = lake(1);
    let configuration = json!({
        "delta.enableInCommitTimestamps": "true", "delta.enableRowTracking": "true", "delta.checkpointInterval": "2",
        "delta.rowTracking.materializedRowIdColumnName": "_row-id",
        "delta.rowTracking.materializedRowCommitVersionColumnName": "_row-version",
    });
    // Ahead of our clock.
    let first = i64::from(u32::MAX) * 1000;
    let info = json!({"commitInfo": {"timestamp": first, "inCommitTimestamp": first, "operation": "CREATE TABLE"}});
    let features = protocol(&[], &["inCommitTimestamp", "rowTracking", "domainMetadata"]);
    lake.hand_written("t", &[&[info, features, metadata(json!([field("n", "long")]), &[], configuration)]]);
    let entry = |version: i64| {
        let path = lake.path("t").join(format!("_delta_log/{version:020}.json"));
        let actions: Vec<Value> =
            std::fs::read_to_string(path).unwrap().lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        move |kind: &str| actions.iter().find_map(|action| action.get(kind)).cloned().unwrap_or_default()
    };
    let rows = "SELECT value AS n FROM generate_series(1, 10)";
    for (version, row_id) in [(1, 0), (2, 10)] {
        let snapshot = lake.append("t", version, rows).await;
        let found = entry(version);
        assert_eq!(found("commitInfo")["inCommitTimestamp"], json!(first + version));
        assert_eq!(found("commitInfo")["tags"], json!({"delta.rowTracking.preserved": "true"}));
        let add = found("add");
        assert_eq!((&add["baseRowId"], &add["defaultRowCommitVersion"]), (&json!(row_id), &json!(version)));
        let mark = json!({"rowIdHighWaterMark": row_id + 9}).to_string();
        let domain = json!({"domain": "delta.rowTracking", "configuration": mark, "removed": false});
        assert_eq!(found("domainMetadata"), domain);
        checkpoint_if_due(&snapshot, version).await;
    }
    // What is known from the checkpoint only.
    std::fs::remove_file(lake.path("t").join(format!("_delta_log/{:020}.json", 1))).unwrap();
    let snapshot = lake.put("t", Change::overwrite(), 3, rows).await;
    assert_eq!(lake.query(&snapshot, "SELECT count(*) FROM t").await, ["10"]);
    let found = entry(3);
    assert_eq!((&found("add")["baseRowId"], &found("add")["defaultRowCommitVersion"]), (&json!(20), &json!(3)));
    let remove = found("remove");
    let version = remove["defaultRowCommitVersion"].as_i64().unwrap();
    assert_eq!(remove["baseRowId"], json!((version - 1) * 10));
}

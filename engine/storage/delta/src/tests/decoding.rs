//! Scans decode only the rows and the fields that a query keeps.

use arrow::array::{Array, ArrayRef, Int32Array, Int64Array, StringArray, StructArray};
use arrow::buffer::NullBuffer;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::displayable;
use lake_engine_base::flow;
use parquet::arrow::ArrowWriter;
use parquet::file::properties::WriterProperties;
use serde_json::{Value, json};

use super::features::{add, field, metadata, protocol, write_file};
use super::*;
use crate::log::deletion_vectors::tests::inline;
use crate::scan::{exact_filter, top_rows};

/// The answer, and the rows that the scan has given and the bytes that it has read.
async fn scanned(lake: &Lake, plan: Arc<dyn ExecutionPlan>) -> (Vec<String>, usize, usize) {
    // First, because a plan that has run keeps the bound that its ORDER BY with LIMIT has found.
    let travelled = lines(&lake.run(plan.clone()).await.unwrap());
    let answer = lines(&collect(plan.clone(), lake.session.task_ctx()).await.unwrap());
    let (mut rows, mut bytes) = (0, 0);
    plan.apply(|node| {
        if let Some(metrics) = node.metrics().filter(|_| node.is::<DeltaFilesScanExec>()) {
            rows += metrics.output_rows().unwrap();
            bytes += metrics.sum_by_name(flow::READ_BYTES).unwrap().as_usize();
        }
        Ok(TreeNodeRecursion::Continue)
    })
    .unwrap();
    assert_eq!(travelled, answer, "after its trip through bytes");
    (answer, rows, bytes)
}

/// One file with `n` below 100,000 in ten row groups, of which row 7 is deleted. `k` is `n % 100`, and `f` is `n / 100 % 2`.
async fn numbers(lake: &Lake) -> Snapshot {
    lake.session.sql("SET lake.cached_columns = false").await.unwrap();
    let column = |value: fn(i64) -> i64| Arc::new(Int64Array::from_iter_values((0..100_000).map(value))) as ArrayRef;
    let floats = arrow::compute::cast(&column(|n| n / 100 % 2), &DataType::Float64).unwrap();
    let batch = RecordBatch::try_from_iter([("n", column(|n| n)), ("k", column(|n| n % 100)), ("f", floats)]).unwrap();
    let properties =
        WriterProperties::builder().set_dictionary_enabled(false).set_max_row_group_row_count(Some(10_000)).build();
    let mut writer = ArrowWriter::try_new(Vec::new(), batch.schema(), Some(properties)).unwrap();
    writer.write(&batch).unwrap();
    let bytes = writer.into_inner().unwrap();
    let fields = json!([field("n", "long"), field("k", "long"), field("f", "double"), field("added", "string")]);
    let file = add("f.parquet", bytes.len() as u64, 100_000, Some(&inline(&[7])));
    let protocol = protocol(&["deletionVectors"], &["deletionVectors"]);
    lake.hand_written("t", &[&[protocol, metadata(fields, &[], json!({})), file]]);
    std::fs::write(lake.path("t").join("f.parquet"), bytes).unwrap();
    lake.open("t").await
}

#[tokio::test]
async fn rows_are_decoded_after_their_conditions_while_few_stay() {
    let lake = lake(1);
    let table = numbers(&lake).await;
    for (condition, kept, decoded) in [
        ("k = 7", 999, 999),
        ("k = 7 AND added IS NULL", 999, 999),
        ("k = 7 AND added = 'x'", 0, 0),
        ("k = 8 OR added = 'x'", 1_000, 1_000),
        ("added IS NOT NULL", 0, 0),
        // The first row group shows that many stay.
        ("k < 50 OR k = 3", 49_999, 4_999 + 90_000),
        // Too few other columns for a try.
        ("k < 2", 2_000, 99_999),
        // What can fail is left to the node above, and still prunes.
        ("k = 7 AND n % 200 = 7", 499, 999),
        ("k = 7 AND n + 1 > 0 AND n % 200 = 7", 499, 99_999),
        ("k = 0 AND f <> 0 AND 1 / CAST(f AS BIGINT) = 1", 500, 99_999),
        ("k = 7 AND random() < 2", 999, 999),
    ] {
        let sql = format!("SELECT count(n), count(f) FROM t WHERE {condition}");
        let (answer, rows, _) = scanned(&lake, lake.plan(DeltaTableProvider::new(table.clone()), &sql).await).await;
        assert_eq!((answer, rows), (vec![format!("{kept}|{kept}")], decoded), "{condition}");
    }
}

#[tokio::test]
async fn the_filter_of_a_join_prunes_beside_a_condition_that_decides() {
    let lake = lake(1);
    let table = numbers(&lake).await;
    let sql = "SELECT t.n FROM (VALUES (50007), (50008)) AS few(v) JOIN t ON t.n = few.v WHERE t.k = 7";
    let (answer, rows, _) = scanned(&lake, lake.plan(DeltaTableProvider::new(table), sql).await).await;
    assert_eq!((answer, rows), (vec!["50007".to_owned()], 100));
}

#[tokio::test]
async fn a_sort_with_a_limit_gets_only_the_rows_up_to_its_last_key() {
    let lake = lake(2);
    lake.session.sql("SET lake.cached_columns = false").await.unwrap();
    // A large table has enough partitions, so its filter follows the scan directly.
    lake.session.sql("SET datafusion.optimizer.enable_round_robin_repartition = false").await.unwrap();
    let column = |value: fn(i64) -> Option<i64>| Arc::new((0..20_000).map(value).collect::<Int64Array>()) as ArrayRef;
    let columns = [
        ("n", column(Some)),
        ("shuffled", column(|n| Some(n * 7_919 % 20_000))),
        ("ties", column(|n| Some(n % 1_000))),
        ("few_nulls", column(|n| (n % 10_000 != 5).then_some(n))),
        ("few_values", column(|n| (n % 10_000 == 5).then_some(n))),
        ("odd", column(|n| Some(n % 2))),
    ];
    let fields: Vec<Value> = columns.iter().map(|(name, _)| field(name, "long")).collect();
    let rows = RecordBatch::try_from_iter(columns).unwrap();
    let mut actions = vec![protocol(&[], &[]), metadata(json!(fields), &[], json!({}))];
    for (name, first) in [("a.parquet", 0), ("b.parquet", 10_000)] {
        actions.push(add(name, write_file(&lake, "t", name, &rows.slice(first, 10_000)), 10_000, None));
    }
    lake.hand_written("t", &[&actions]);
    let table = lake.open("t").await;
    let cases = [
        ("ORDER BY shuffled DESC NULLS LAST LIMIT 5", 5),
        ("ORDER BY shuffled LIMIT 3 OFFSET 4", 7),
        ("ORDER BY ties DESC, n LIMIT 5", 20),
        ("ORDER BY few_nulls NULLS FIRST, n LIMIT 5", 5),
        ("ORDER BY few_nulls NULLS FIRST, n LIMIT 1", 2),
        ("ORDER BY few_values NULLS LAST, n LIMIT 2", 2),
        ("ORDER BY few_values NULLS LAST, n LIMIT 3", 20_000),
        ("WHERE odd = 1 AND ties > 500 ORDER BY shuffled LIMIT 5", 5),
        ("WHERE n < 3 ORDER BY shuffled LIMIT 5", 3),
        // The scan cannot apply this condition.
        ("WHERE n % 2 = 1 ORDER BY shuffled LIMIT 5", 20_000),
    ];
    for (has_dynamic_filter, (clauses, given)) in cases.into_iter().flat_map(|case| [(true, case), (false, case)]) {
        let setting = format!("SET datafusion.optimizer.enable_topk_dynamic_filter_pushdown = {has_dynamic_filter}");
        lake.session.sql(&setting).await.unwrap();
        let sql = format!("SELECT * FROM t {clauses}");
        let expected = collect(lake.plan(DeltaTableProvider::new(table.clone()), &sql).await, lake.session.task_ctx());
        let plan = lake.plan(DeltaTableProvider::new(table.clone()), &sql).await;
        let plan = top_rows::put(exact_filter::put(plan).unwrap()).unwrap();
        let found = collect(plan.clone(), lake.session.task_ctx()).await.unwrap();
        assert_eq!(lines(&found), lines(&expected.await.unwrap()), "{sql}");
        let mut scan = &plan;
        while !scan.is::<DeltaFilesScanExec>() {
            scan = scan.children()[0];
        }
        let metrics = scan.metrics().unwrap();
        let dropped = metrics.sum_by_name("dropped_rows").unwrap().as_usize();
        let rows = metrics.output_rows().unwrap() - dropped;
        // The sort's own filter can skip row groups besides.
        assert!(rows == given || (has_dynamic_filter && rows < given), "{sql}: {rows}");
    }
    // Without memory for the first pass, all rows go to the sort.
    let plan = lake.plan(DeltaTableProvider::new(table), "SELECT * FROM t ORDER BY shuffled LIMIT 5").await;
    let mut scan = top_rows::put(plan).unwrap();
    while !scan.is::<DeltaFilesScanExec>() {
        scan = scan.children()[0].clone();
    }
    let runtime = lake_engine_testing::session::runtime(1, &lake.path("spill")).unwrap();
    let context = datafusion::execution::TaskContext::from(&lake.session).with_runtime(runtime);
    assert_eq!(lines(&collect(scan, Arc::new(context)).await.unwrap()).len(), 20_000);
}

/// `visit` has `url`, `added` and `device`, which has `kind`, `width` and the required `code`. The old file lacks `added` and `kind`,
/// and has a narrower `width`. Every third `device` and every fourth `visit` is NULL.
async fn visits(lake: &Lake, mode: &str) -> Snapshot {
    let ids = ["n", "visit", "url", "added", "device", "kind", "width", "code"];
    let id = |name: &str| ids.iter().position(|known| *known == name).unwrap() + 1;
    let physical = |name: &str| if mode == "none" { name.to_owned() } else { format!("col-{name}") };
    let declared = |name: &str, kind: Value| {
        let mapping = json!({"delta.columnMapping.id": id(name), "delta.columnMapping.physicalName": physical(name)});
        json!({"name": name, "type": kind, "nullable": name != "code", "metadata": if mode == "none" { json!({}) } else { mapping }})
    };
    let stored = |(name, values): (&str, ArrayRef)| {
        let field = Field::new(physical(name), values.data_type().clone(), name != "code");
        (field.with_metadata([("PARQUET:field_id".to_owned(), id(name).to_string())].into()), values)
    };
    let nested = |children: Vec<(&str, ArrayRef)>, step: usize| -> ArrayRef {
        let (fields, values): (Vec<Field>, Vec<ArrayRef>) = children.into_iter().map(stored).unzip();
        let nulls: NullBuffer = (0..240).map(|row: usize| !row.is_multiple_of(step)).collect();
        Arc::new(StructArray::new(fields.into(), values, Some(nulls)))
    };
    let strings = |value: fn(i32) -> String| Arc::new(StringArray::from_iter_values((0..240).map(value))) as ArrayRef;
    let narrow: ArrayRef = Arc::new(Int32Array::from_iter_values(0..240));
    let wide: ArrayRef = Arc::new(Int64Array::from_iter_values(0..240));
    let url = ("url", strings(|row| format!("{row:0500}")));
    let old = vec![url.clone(), ("device", nested(vec![("width", narrow), ("code", wide.clone())], 3))];
    let device =
        vec![("kind", strings(|row| format!("kind {}", row % 5))), ("width", wide.clone()), ("code", wide.clone())];
    let new = vec![url, ("added", wide.clone()), ("device", nested(device, 3))];

    let device = [declared("kind", json!("string")), declared("width", json!("long")), declared("code", json!("long"))];
    let device = declared("device", json!({"type": "struct", "fields": device}));
    let visit = [declared("url", json!("string")), declared("added", json!("long")), device];
    let fields = json!([declared("n", json!("long")), declared("visit", json!({"type": "struct", "fields": visit}))]);
    let configuration = json!({"delta.columnMapping.mode": mode, "delta.columnMapping.maxColumnId": "8"});
    let mut actions = vec![protocol(&["columnMapping"], &["columnMapping"]), metadata(fields, &[], configuration)];
    for (name, visit) in [("old.parquet", old), ("new.parquet", new)] {
        let (fields, values): (Vec<Field>, Vec<ArrayRef>) =
            [("n", wide.clone()), ("visit", nested(visit, 4))].into_iter().map(stored).unzip();
        let batch = RecordBatch::try_new(Arc::new(Schema::new(fields)), values).unwrap();
        actions.push(add(name, write_file(lake, "t", name, &batch), 240, None));
    }
    lake.hand_written("t", &[&actions]);
    lake.open("t").await
}

#[tokio::test]
async fn only_the_used_fields_of_a_struct_are_read_and_the_rows_are_the_same() {
    for mode in ["none", "name", "id"] {
        let lake = lake(2);
        let table = visits(&lake, mode).await;
        for (sql, is_narrowed) in [
            ("SELECT visit['device']['kind'], count(*) FROM t GROUP BY 1 ORDER BY 1", true),
            ("SELECT n, visit['added'] FROM t ORDER BY 1, 2", true),
            ("SELECT n, visit['device'] FROM t WHERE visit['added'] > 200 ORDER BY 1", true),
            ("SELECT count(*) FROM t WHERE visit['device'] IS NULL", true),
            ("SELECT sum(visit['device']['width']) FILTER (WHERE visit['added'] IS NULL) FROM t", true),
            ("SELECT n FROM t ORDER BY visit['device']['width'] DESC NULLS LAST, n LIMIT 9", true),
            ("SELECT last_value(n ORDER BY visit['added'] NULLS FIRST), min(visit['device']['width']) FROM t", true),
            ("SELECT visit, visit['added'] FROM t WHERE n = 5 ORDER BY 2", false),
            ("SELECT count(visit), max(visit['added']) FROM t", false),
            ("SELECT max(coalesce(visit, visit)['url']), max(visit['added']) FROM t WHERE visit IS NOT NULL", false),
            ("SELECT max(a.visit['url']), max(b.visit['added']) FROM t a JOIN t b ON a.n = b.n", false),
        ] {
            let plan = lake.plan(DeltaTableProvider::new(table.clone()), sql).await;
            let (expected, _, all_bytes) = scanned(&lake, plan).await;
            let plan = lake.plan(DeltaTableProvider::new(table.clone()), sql).await;
            let plan = UsedFields.optimize(plan, lake.session.state().config_options()).unwrap();
            let text = displayable(plan.as_ref()).indent(false).to_string();
            assert_eq!(text.contains(", fields=["), is_narrowed, "{mode}: {sql}\n{text}");
            let (answer, _, bytes) = scanned(&lake, plan).await;
            assert_eq!(answer, expected, "{mode}: {sql}");
            // A file in which none of the used fields is found is read whole, as are structs that are found by ids.
            let most = if sql.contains("visit['added'] FROM") { all_bytes * 2 / 3 } else { all_bytes / 5 };
            assert!(!is_narrowed || mode == "id" || bytes < most, "{mode}: {sql}: {bytes} of {all_bytes} bytes");
        }
    }
}

#[tokio::test]
async fn a_field_is_found_in_a_file_that_spells_it_in_another_case() {
    let lake = lake(1);
    let child = |name: &str| {
        (Arc::new(Field::new(name, DataType::Int64, true)), Arc::new(Int64Array::from(vec![1])) as ArrayRef)
    };
    let column: ArrayRef = Arc::new(StructArray::from(vec![child("a"), child("B")]));
    let size = write_file(&lake, "t", "f.parquet", &RecordBatch::try_from_iter([("s", column)]).unwrap());
    let kind = json!({"type": "struct", "fields": [field("a", "long"), field("b", "long")]});
    let fields = json!([{"name": "s", "type": kind, "nullable": true, "metadata": {}}]);
    lake.hand_written("t", &[&[protocol(&[], &[]), metadata(fields, &[], json!({})), add("f.parquet", size, 1, None)]]);
    assert_eq!(lake.query(&lake.open("t").await, "SELECT s FROM t").await, ["{a: 1, b: 1}"]);
}

use arrow::array::{ArrayRef, Int64Array, RecordBatch};
use arrow::util::pretty::pretty_format_batches;
use datafusion::datasource::MemTable;
use datafusion::execution::session_state::SessionStateBuilder;
use datafusion::physical_plan::{collect, displayable};
use datafusion::prelude::{SessionConfig, SessionContext};
use proptest::prelude::*;

use super::*;

/// With the key `k` and a number `v`.
type Rows = Vec<(Option<i64>, i64)>;

/// `KIND` is a kind of join, and `EQ` one of the ways to compare keys.
const QUERIES: [&str; 7] = [
    "SELECT f.k, m.v, t.n FROM (SELECT k FROM few WHERE v = 1) f JOIN many m ON m.k EQ f.k \
     KIND JOIN (SELECT k, count(*) AS n FROM many GROUP BY k) t ON t.k EQ f.k",
    "SELECT o.k, o.v, x.v FROM other o KIND JOIN \
     (SELECT m.k, m.v FROM (SELECT k FROM few WHERE v = 1) f JOIN many m ON m.k EQ f.k) x ON o.k EQ x.k",
    "SELECT f.k, m.v FROM (SELECT k FROM few WHERE v = 1) f KIND JOIN many m ON m.k = f.k \
     WHERE m.v < (SELECT avg(v) FROM many WHERE k = f.k)",
    "SELECT m.k, m.v FROM (SELECT k FROM few WHERE v = 1) f JOIN many m ON m.k = f.k \
     WHERE NOT EXISTS (SELECT n FROM (SELECT k, count(*) AS n FROM many GROUP BY k) t WHERE t.k = f.k AND t.n > m.v)",
    "SELECT m.k, m.v FROM many m WHERE m.k IN (SELECT k FROM few WHERE v = 1) \
     AND EXISTS (SELECT n FROM (SELECT k, v, count(*) AS n FROM other GROUP BY k, v) t WHERE t.k = m.k AND t.v = m.v)",
    "SELECT f.k FROM (SELECT k FROM few WHERE v = 1) f \
     WHERE f.k NOT IN (SELECT k FROM (SELECT k, count(*) AS n FROM many GROUP BY k) t WHERE n > 1)",
    "SELECT f.k, x.v, x.w FROM (SELECT k FROM few WHERE v = 1) f JOIN \
     (SELECT m.k, m.v, o.k AS w FROM other o KIND JOIN many m ON o.v = m.v) x ON x.k EQ f.k",
];
const KINDS: [&str; 4] = ["INNER", "LEFT", "RIGHT", "FULL"];

fn query(query: usize, kind: usize, nulls_are_equal: bool) -> String {
    QUERIES[query]
        .replace("KIND", KINDS[kind])
        .replace("EQ", if nulls_are_equal { "IS NOT DISTINCT FROM" } else { "=" })
}

/// A session that has the rows of each table in two partitions. Joins collect the side that is written first, as a whole or
/// in two parts.
fn session(is_early: bool, are_divided: bool, tables: [(&str, &Rows); 3]) -> SessionContext {
    let switches = Switches { early_keys: is_early, ..Switches::default() };
    let mut config = SessionConfig::new().with_target_partitions(2).with_option_extension(switches);
    let optimizer = &mut config.options_mut().optimizer;
    optimizer.join_reordering = false;
    if are_divided {
        optimizer.hash_join_single_partition_threshold = 0;
        optimizer.hash_join_single_partition_threshold_rows = 0;
    }
    let builder = SessionStateBuilder::new().with_config(config).with_default_features();
    let state = builder.with_physical_optimizer_rule(Arc::new(EarlyKeys { least_rows: 1 })).build();
    let session = SessionContext::new_with_state(state);
    for (name, rows) in tables {
        let (keys, values): (Vec<Option<i64>>, Vec<i64>) = rows.iter().copied().unzip();
        let (keys, values): (ArrayRef, ArrayRef) =
            (Arc::new(Int64Array::from(keys)), Arc::new(Int64Array::from(values)));
        let batch = RecordBatch::try_from_iter_with_nullable([("k", keys, true), ("v", values, false)]).unwrap();
        let middle = rows.len() / 2;
        let halves = vec![vec![batch.slice(0, middle)], vec![batch.slice(middle, rows.len() - middle)]];
        session.register_table(name, Arc::new(MemTable::try_new(batch.schema(), halves).unwrap())).unwrap();
    }
    session
}

/// The rows as lines in order, and how often the plan reads the table with the condition.
async fn answer(session: &SessionContext, sql: &str) -> (Vec<String>, usize) {
    let plan = session.sql(sql).await.unwrap().create_physical_plan().await.unwrap();
    let reads = displayable(plan.as_ref()).indent(false).to_string().matches("FilterExec: v@1 = 1").count();
    let mut batches = collect(plan, session.task_ctx()).await.unwrap();
    batches.retain(|batch| batch.num_rows() > 0);
    let mut lines: Vec<String> =
        pretty_format_batches(&batches).unwrap().to_string().lines().map(str::to_owned).collect();
    lines.sort();
    (lines, reads)
}

#[tokio::test]
async fn keys_are_read_early_only_where_rows_without_a_match_would_be_kept() {
    let few: Rows = vec![(Some(1), 1), (Some(2), 0)];
    let many: Rows = (0..40).map(|row| (Some(row % 8), row)).collect();
    let tables = [("few", &few), ("many", &many), ("other", &many)];
    let (late, early) = (session(false, false, tables), session(true, false, tables));
    for (sql, expected) in [
        // Groups of the right side, which an outer join may need.
        (query(0, 0, false), 2),
        (query(0, 1, false), 2),
        (query(0, 3, false), 1),
        // The left side is collected.
        (query(1, 0, false), 2),
        (query(1, 1, false), 1),
        (query(2, 0, false), 2),
        (query(3, 0, false), 2),
        // The first semi join collects many rows, too.
        (query(4, 0, false), 3),
        // One NULL on the right decides about all rows.
        (query(5, 0, false), 1),
        // An outer join looks all rows up first. An inner one can come last.
        (query(6, 2, false), 2),
        (query(6, 0, false), 1),
        // The join itself has the keys.
        ("SELECT m.v FROM (SELECT k FROM few WHERE v = 1) f JOIN many m ON m.k = f.k".to_owned(), 1),
    ] {
        let (expected_rows, before) = answer(&late, &sql).await;
        let (rows, after) = answer(&early, &sql).await;
        assert_eq!((before, after), (1, expected), "{sql}");
        assert_eq!(rows, expected_rows, "{sql}");
    }
}

fn rows(most: usize) -> impl Strategy<Value = Rows> {
    prop::collection::vec((prop::option::of(0_i64..6), 0_i64..3), 0..most)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn any_rows_give_the_answer_of_the_plain_plan(
        few in rows(6),
        many in rows(40),
        other in rows(40),
        chosen in 0..QUERIES.len(),
        kind in 0..KINDS.len(),
        nulls_are_equal: bool,
        are_divided: bool,
    ) {
        let tables = [("few", &few), ("many", &many), ("other", &other)];
        let sql = query(chosen, kind, nulls_are_equal);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let answer = |is_early| runtime.block_on(answer(&session(is_early, are_divided, tables), &sql)).0;
        prop_assert_eq!(answer(true), answer(false), "{}", sql);
    }
}

//! Joins of seeded rows, with memory for one batch and for all, against DataFusion's own.

use std::time::Duration;

use arrow::datatypes::{Field, Schema};
use datafusion::logical_expr::Operator;
use datafusion::physical_expr::expressions::{BinaryExpr, CastExpr};
use datafusion::physical_expr::{LexOrdering, Partitioning, PhysicalExprRef, PhysicalSortExpr};
use datafusion::physical_plan::collect_partitioned;
use datafusion::physical_plan::joins::utils::JoinFilter;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::sorts::sort::SortExec;

use super::*;

pub(super) const KINDS: [JoinType; 10] = {
    use JoinType::{Full, Inner, Left, LeftAnti, LeftMark, LeftSemi, Right, RightAnti, RightMark, RightSemi};
    [Inner, Left, Right, Full, LeftSemi, LeftAnti, LeftMark, RightSemi, RightAnti, RightMark]
};

/// Batches of 8 rows. `k` is one of `keys`, and `v` is a random number.
fn side(seed: u64, partitions: usize, batches: usize, keys: &[Option<i64>]) -> Plan {
    let mut state = seed;
    let mut next = || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        u16::try_from(state >> 48).unwrap()
    };
    let mut batch = || {
        let k: ArrayRef = Arc::new((0..8).map(|_| keys[usize::from(next()) % keys.len()]).collect::<Int64Array>());
        let v: ArrayRef = Arc::new(Int64Array::from_iter_values((0..8).map(|_| i64::from(next()))));
        RecordBatch::try_from_iter_with_nullable([("k", k, true), ("v", v, false)]).unwrap()
    };
    let schema = batch().schema();
    let rows: Vec<Vec<RecordBatch>> = (0..partitions).map(|_| (0..batches).map(|_| batch()).collect()).collect();
    MemorySourceConfig::try_new_exec(&rows, schema, None).unwrap()
}

fn column(name: &str, index: usize) -> PhysicalExprRef {
    Arc::new(Column::new(name, index))
}

/// That the column is less on the left than on the right.
fn less(index: usize) -> JoinFilter {
    let schema = Schema::new(["l", "r"].map(|name| Field::new(name, DataType::Int64, true)).to_vec());
    let less = Arc::new(BinaryExpr::new(column("l", 0), Operator::Lt, column("r", 1)));
    JoinFilter::new(less, JoinFilter::build_column_indices(vec![index], vec![index]), Arc::new(schema))
}

fn hash_join(left: Plan, right: Plan, kind: JoinType) -> HashJoinExec {
    let (on, mode) = (vec![(column("k", 0), column("k", 0))], PartitionMode::CollectLeft);
    HashJoinExec::try_new(left, right, on, None, &kind, None, mode, NullEquality::NullEqualsNothing, false).unwrap()
}

struct Fixture {
    roomy: SessionContext,
    tiny: SessionContext,
    directory: tempfile::TempDir,
}

impl Fixture {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        Self { roomy: session_of(1, MUCH, directory.path()), tiny: session_of(1, 16, directory.path()), directory }
    }

    /// Returns how many files were written.
    async fn check(&self, seed: u64, join: Plan, arrange: fn(&mut [String])) -> usize {
        let case = format!("seed {seed}: {}", displayable(join.as_ref()).one_line());
        let (mut expected, mut written) = (lines(&self.roomy, &join).await, 0);
        arrange(&mut expected);
        for (session, is_spilled) in [(&self.roomy, false), (&self.tiny, true)] {
            let plan = put(crate::spilling_sorts::put(Arc::clone(&join)).unwrap()).unwrap();
            let mut found = lines(session, &plan).await;
            arrange(&mut found);
            assert_eq!(found, expected, "{case}");
            written = spills(&plan);
            assert_eq!(written > 0, is_spilled, "{case}");
            assert_eq!(plan.metrics().unwrap().output_rows(), Some(expected.len()), "{case}");
        }
        assert_eq!((self.tiny.runtime_env().memory_pool.reserved(), files(self.directory.path())), (0, 0), "{case}");
        written
    }
}

pub(super) async fn lines(session: &SessionContext, plan: &Plan) -> Vec<String> {
    let mut lines = Vec::new();
    for batch in collect_partitioned(Arc::clone(plan), session.task_ctx()).await.unwrap().concat() {
        assert_eq!(batch.schema(), plan.schema());
        for row in 0..batch.num_rows() {
            let value = |column: &ArrayRef| arrow::util::display::array_value_to_string(column, row).unwrap();
            lines.push(batch.columns().iter().map(value).collect::<Vec<_>>().join(","));
        }
    }
    lines
}

const LEFT: [Option<i64>; 7] = [None, Some(1), Some(1), Some(1), Some(1), Some(2), Some(4)];
const RIGHT: [Option<i64>; 4] = [None, Some(1), Some(2), Some(3)];

#[tokio::test]
async fn a_shared_side_with_a_hot_key_or_without_keys_spills_for_every_kind() {
    let fixture = Fixture::new();
    for (seed, kind) in (0_u64..).zip(KINDS.into_iter().flat_map(|kind| [kind; 2])) {
        let is_plain = seed.is_multiple_of(2);
        let (left, right) = (side(seed, 1, 3, &LEFT), side(!seed, if is_plain { 1 } else { 3 }, 2, &RIGHT));
        let mut join = hash_join(Arc::clone(&left), Arc::clone(&right), kind).builder();
        if !is_plain {
            join = join.with_filter(Some(less(1))).with_null_equality(NullEquality::NullEqualsNull);
        }
        fixture.check(seed, join.build_exec().unwrap(), <[String]>::sort).await;
        let join = NestedLoopJoinExec::try_new(left, right, Some(less(0)), &kind, is_plain.then(|| vec![1, 0]));
        fixture.check(seed, Arc::new(join.unwrap()), <[String]>::sort).await;
    }
    let cross = CrossJoinExec::new(side(1, 1, 3, &LEFT), side(2, 2, 2, &RIGHT));
    fixture.check(1, Arc::new(cross), <[String]>::sort).await;
}

#[tokio::test]
async fn a_bucket_that_is_too_large_is_divided_again() {
    let keys: Vec<Option<i64>> = (0..40).map(Some).collect();
    let join = hash_join(side(1, 1, 16, &keys), side(2, 1, 40, &keys), JoinType::Full);
    assert!(Fixture::new().check(1, Arc::new(join), <[String]>::sort).await > 32);
}

#[tokio::test]
async fn not_in_knows_the_nulls_and_the_size_of_the_whole_right_side() {
    let fixture = Fixture::new();
    for (seed, (batches, keys)) in (0_u64..).zip([(2, &RIGHT[..]), (2, &RIGHT[2..]), (0, &RIGHT[..])]) {
        let join = hash_join(side(seed, 1, 3, &LEFT), side(!seed, 2, batches, keys), JoinType::LeftAnti);
        fixture.check(seed, join.builder().with_null_aware(true).build_exec().unwrap(), <[String]>::sort).await;
    }
}

#[tokio::test]
async fn the_order_of_the_right_side_is_kept() {
    let fixture = Fixture::new();
    for (seed, kind) in (0_u64..).zip(KINDS).filter(|(_, kind)| !marks_left(*kind)) {
        let mut right = side(!seed, 2, 2, &RIGHT);
        if kind != JoinType::RightSemi {
            let order = LexOrdering::from([PhysicalSortExpr::new_default(column("v", 1))]);
            right = Arc::new(SortExec::new(order, right).with_preserve_partitioning(true));
        }
        let projection = matches!(kind, JoinType::Inner | JoinType::Right).then(|| vec![3, 0]);
        let join = hash_join(side(seed, 1, 3, &LEFT), right, kind).builder().with_projection(projection);
        fixture.check(seed, join.build_exec().unwrap(), |_| ()).await;
    }
}

#[tokio::test]
async fn tasks_share_the_files_of_a_broadcast_side() {
    let (fixture, table) = (Fixture::new(), Arc::new(BroadcastTable::default()));
    let join = |left: u64, right: u64| -> Plan {
        Arc::new(
            hash_join(side(left, 1, 3, &LEFT), side(right, 1, 2, &RIGHT), JoinType::RightSemi)
                .builder()
                .with_filter(Some(less(1)))
                .build()
                .unwrap(),
        )
    };
    // The second task would find other rows if it read its own left side.
    for task in [1, 2] {
        let plan = share(put(join(task, task + 2)).unwrap(), &mut |_| Some(Arc::clone(&table))).unwrap();
        assert_eq!(lines(&fixture.tiny, &plan).await, lines(&fixture.roomy, &join(1, task + 2)).await);
        assert!(files(fixture.directory.path()) > 0);
    }
    drop(table);
    assert_eq!(files(fixture.directory.path()), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_repartition_whose_inputs_spill_at_once_does_not_deadlock() {
    let directory = tempfile::tempdir().unwrap();
    let (config, runtime) = (session::local_config(1).with_batch_size(8), session::runtime(16, directory.path()));
    let tiny = session::session(config, runtime.unwrap(), Arc::new(Stores::default()));
    let keys = Partitioning::Hash(vec![column("v", 1)], 2);
    let plan: Plan = Arc::new(RepartitionExec::try_new(side(1, 4, 50, &LEFT), keys).unwrap());
    let rows = tokio::time::timeout(Duration::from_secs(60), lines(&tiny, &plan)).await.unwrap();
    assert_eq!(rows.len(), 1600);
    assert!(plan.metrics().unwrap().spill_count().unwrap() >= 100, "batches have shared their files");
}

#[tokio::test]
async fn a_large_side_with_sparse_keys_gets_an_index_that_gives_the_rows_of_datafusion() {
    let directory = tempfile::tempdir().unwrap();
    // A side is large by the number of batches that it would fill.
    let (config, runtime) = (session::local_config(1).with_batch_size(4), session::runtime(MUCH, directory.path()));
    let session = session::session(config, runtime.unwrap(), Arc::new(Stores::default()));
    let sparse =
        |keys: std::ops::Range<i64>| -> Vec<_> { keys.map(|key| (key % 9 != 0).then_some(key << 40)).collect() };
    for (seed, kind) in (0_u64..).zip(KINDS.into_iter().flat_map(|kind| [kind; 3])) {
        let partitions = if seed % 3 == 2 { 3 } else { 1 };
        let (left, right) = (side(seed, 1, 19, &sparse(-60..60)), side(!seed, partitions, 9, &sparse(0..120)));
        let mut join = hash_join(left, right, kind).builder();
        if seed % 3 > 0 {
            join = join.with_filter(Some(less(1))).with_null_equality(NullEquality::NullEqualsNull);
        }
        let join = join.build_exec().unwrap();
        let plan = put(Arc::clone(&join)).unwrap();
        let (mut found, mut expected) = (lines(&session, &plan).await, lines(&session, &join).await);
        if !matches!(kind, JoinType::Inner | JoinType::RightSemi | JoinType::RightAnti | JoinType::RightMark) {
            found.sort();
            expected.sort();
        }
        assert_eq!(found, expected, "seed {seed}: {kind}");
        let is_of_datafusion = |plan: &Plan| plan.metrics().unwrap().sum_by_name("build_input_rows").is_some();
        assert!(is_of_datafusion(&join) && !is_of_datafusion(&plan), "seed {seed}: {kind}");
    }
}

#[tokio::test]
async fn a_small_side_of_short_strings_gets_an_index_that_gives_the_rows_of_datafusion() {
    let fixture = Fixture::new();
    let key = || -> PhysicalExprRef { Arc::new(CastExpr::new(column("k", 0), DataType::Utf8View, None)) };
    // The longest string within a view, and a longer one that begins with it.
    let (short, long) = (Some(123_456_789_012), Some(1_234_567_890_123));
    for (seed, kind) in (0_u64..).zip(KINDS.into_iter().flat_map(|kind| [kind; 4])) {
        let left = side(seed, 1, 3, &[None, Some(0), Some(1), Some(1), if seed % 4 == 2 { long } else { short }]);
        let right = side(!seed, if seed % 4 == 1 { 3 } else { 1 }, 4, &[None, Some(1), Some(2), short, long]);
        let mut join = hash_join(left, right, kind).builder().with_on(vec![(key(), key())]);
        match seed % 4 {
            1 => join = join.with_filter(Some(less(1))),
            3 => join = join.with_null_equality(NullEquality::NullEqualsNull),
            _ => {}
        }
        let join = join.build_exec().unwrap();
        let plan = put(Arc::clone(&join)).unwrap();
        let (mut found, mut expected) = (lines(&fixture.roomy, &plan).await, lines(&fixture.roomy, &join).await);
        if !matches!(kind, JoinType::Inner | JoinType::RightSemi | JoinType::RightAnti | JoinType::RightMark) {
            found.sort();
            expected.sort();
        }
        assert_eq!(found, expected, "seed {seed}: {kind}");
        let is_of_datafusion = plan.metrics().unwrap().sum_by_name("build_input_rows").is_some();
        assert_eq!(is_of_datafusion, seed % 4 > 1, "seed {seed}: {kind}");
    }
}

//! Joins by ranges of seeded rows against DataFusion's own, and how many pairs they compare.

use std::future::poll_fn;

use arrow::array::{Float64Array, StringViewArray};
use arrow::compute::cast;
use arrow::datatypes::{Schema, TimeUnit};
use datafusion::common::DFSchema;
use datafusion::execution::memory_pool::MemoryConsumer;
use datafusion::physical_expr::expressions::{DynamicFilterPhysicalExpr, lit};
use datafusion::physical_expr::{Partitioning, PhysicalExprRef};
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::joins::utils::JoinFilter;
use datafusion::physical_plan::repartition::RepartitionExec;

use super::seeded::{KINDS, lines};
use super::*;
use crate::spilling_joins::indexed_join::COMPARED_PAIRS;

const BATCH_ROWS: usize = 16;
/// Of the columns `k`, `low`, `high` and `id`, with `l` or `r` before their names.
const CONDITIONS: [&str; 8] = [
    "rlow BETWEEN llow AND lhigh",
    "llow >= rlow AND llow < rhigh",
    "rlow >= llow AND (lhigh IS NULL OR rlow < lhigh)",
    "(rhigh IS NULL OR rhigh > llow) AND rlow <= llow",
    "llow < rhigh AND rlow < lhigh AND (lid + rid) % 3 > 0",
    "llow > rlow AND lhigh > rhigh",
    "lid < rid AND rlow >= llow AND (lid % 2 = 0 OR rlow <= lhigh OR rlow IS NULL)",
    "llow <= rlow AND lid >= rid AND (lhigh < rhigh OR lid = rid)",
];
const EQUAL: NullEquality = NullEquality::NullEqualsNothing;

struct Fixture {
    directory: tempfile::TempDir,
}

impl Fixture {
    fn new() -> Self {
        Self { directory: tempfile::tempdir().unwrap() }
    }

    fn session(&self, memory: usize) -> SessionContext {
        let config = session::local_config(1).with_batch_size(BATCH_ROWS);
        session::session(config, session::runtime(memory, self.directory.path()).unwrap(), Arc::new(Stores::default()))
    }

    /// Asserts DataFusion's rows, and returns how many pairs an index has left to compare.
    async fn check(&self, join: &Plan, expected: &[String], memory: usize) -> usize {
        let case = format!("{memory}: {} of {}", displayable(join.as_ref()).one_line(), join.children()[0].schema());
        let (session, plan) = (self.session(memory), put(Arc::clone(join)).unwrap());
        let (mut found, mut expected) = (lines(&session, &plan).await, expected.to_vec());
        found.sort();
        expected.sort();
        assert_eq!(found, expected, "{case}");
        assert_eq!(plan.metrics().unwrap().output_rows(), Some(expected.len()), "{case}");
        assert_eq!((session.runtime_env().memory_pool.reserved(), files(self.directory.path())), (0, 0), "{case}");
        compared(&plan)
    }
}

fn compared(plan: &Plan) -> usize {
    plan.metrics().unwrap().sum_by_name(COMPARED_PAIRS).map_or(0, |pairs| pairs.as_usize())
}

/// Rows of key, low and high end, in batches that go round the partitions.
fn table(side: &str, rows: &[[Option<i64>; 3]], partitions: usize, data_type: &DataType) -> Plan {
    let numbers = |column: usize| rows.iter().map(|row| row[column]).collect::<Int64Array>();
    let columns: [(&str, ArrayRef); 4] = [
        ("k", Arc::new(numbers(0))),
        ("low", typed(&numbers(1), data_type)),
        ("high", typed(&numbers(2), data_type)),
        ("id", Arc::new(Int64Array::from_iter_values((0..).take(rows.len())))),
    ];
    let columns = columns.map(|(name, values)| (format!("{side}{name}"), values, name != "id"));
    let all = RecordBatch::try_from_iter_with_nullable(columns).unwrap();
    let mut batches = vec![Vec::new(); partitions];
    for (number, start) in (0..rows.len()).step_by(24).enumerate() {
        batches[number % partitions].push(all.slice(start, 24.min(rows.len() - start)));
    }
    MemorySourceConfig::try_new_exec(&batches, all.schema(), None).unwrap()
}

fn typed(numbers: &Int64Array, data_type: &DataType) -> ArrayRef {
    let float = |number: i64| match number {
        0 => -0.0,
        1 => f64::NAN,
        2 => -f64::NAN,
        3 => f64::INFINITY,
        _ => number as f64 / 2.0 - 5.0,
    };
    let string = |number: i64| format!("{}{}{number}", number / 10, "long".repeat(usize::from(number % 2 == 0) * 3));
    let values: ArrayRef = match data_type {
        _ if data_type.is_floating() => Arc::new(numbers.iter().map(|row| row.map(float)).collect::<Float64Array>()),
        DataType::Utf8 | DataType::Utf8View => {
            Arc::new(numbers.iter().map(|row| row.map(string)).collect::<StringViewArray>())
        }
        _ => Arc::new(numbers.clone()),
    };
    cast(&values, data_type).unwrap()
}

/// Ranges that overlap, are empty, reversed, long or open. Three keys from `first_key` on, and NULL.
fn seeded(seed: u64, rows: usize, first_key: i64) -> Vec<[Option<i64>; 3]> {
    let mut state = seed;
    let mut next = |below: i64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        i64::try_from(state >> 40).unwrap() % below
    };
    let row = |_| {
        let (key, low) = (first_key + next(3), next(30));
        let high = (low + if next(10) == 0 { 30 } else { next(6) - 1 }).max(0);
        [key, low, high].map(|value| (next(8) > 0).then_some(value))
    };
    (0..rows).map(row).collect()
}

fn sides(seed: u64, partitions: usize, data_type: &DataType) -> [Plan; 2] {
    [table("l", &seeded(seed, 72, 0), 1, data_type), table("r", &seeded(!seed, 60, 1), partitions, data_type)]
}

fn filter([left, right]: &[Plan; 2], condition: &str) -> JoinFilter {
    let schema = Schema::new([left.schema().fields().to_vec(), right.schema().fields().to_vec()].concat());
    let (session, columns) = (SessionContext::new(), DFSchema::try_from(schema.clone()).unwrap());
    let condition = session.create_physical_expr(session.parse_sql_expr(condition, &columns).unwrap(), &columns);
    let read = JoinFilter::build_column_indices(vec![0, 1, 2, 3], vec![0, 1, 2, 3]);
    JoinFilter::new(condition.unwrap(), read, Arc::new(schema))
}

fn key(side: &str) -> PhysicalExprRef {
    Arc::new(Column::new(&format!("{side}k"), 0))
}

fn nested_loop(sides: &[Plan; 2], condition: &str, kind: JoinType, projection: Option<Vec<usize>>) -> Plan {
    let ([left, right], filter) = (sides.clone(), Some(filter(sides, condition)));
    Arc::new(NestedLoopJoinExec::try_new(left, right, filter, &kind, projection).unwrap())
}

fn keyed(sides: &[Plan; 2], condition: &str, kind: JoinType, nulls: NullEquality) -> HashJoinExec {
    let ([left, right], filter) = (sides.clone(), Some(filter(sides, condition)));
    let on = vec![(key("l"), key("r"))];
    HashJoinExec::try_new(left, right, on, filter, &kind, None, PartitionMode::CollectLeft, nulls, false).unwrap()
}

#[tokio::test]
async fn every_kind_of_join_by_ranges_gives_the_rows_of_datafusion_with_much_and_little_memory() {
    let fixture = Fixture::new();
    let cases = CONDITIONS.into_iter().flat_map(|condition| KINDS.map(|kind| (condition, kind)));
    for (seed, (condition, kind)) in (0_u64..).zip(cases) {
        let sides = sides(seed, if seed % 3 == 1 { 1 } else { 3 }, &DataType::Int64);
        let nulls = if seed % 7 < 3 { NullEquality::NullEqualsNull } else { EQUAL };
        let projection =
            [None, Some(vec![3, 0]), None, Some(Vec::new())][usize::try_from(seed / 3 % 4).unwrap()].clone();
        let join = nested_loop(&sides, condition, kind, projection);
        let expected = lines(&fixture.session(MUCH), &join).await;
        for memory in [MUCH, 16] {
            assert!(fixture.check(&join, &expected, memory).await > 0, "seed {seed}");
        }
        let join: Plan = Arc::new(keyed(&sides, condition, kind, nulls));
        let expected = lines(&fixture.session(MUCH), &join).await;
        assert!(fixture.check(&join, &expected, MUCH).await > 0, "seed {seed}");
        fixture.check(&join, &expected, 12 << 10).await;
    }
}

#[tokio::test]
async fn ranges_of_each_type_are_searched_also_with_nan_and_two_zeros() {
    use DataType::{Decimal128, Float32, Float64, Int16, Timestamp, UInt64, Utf8, Utf8View};
    let fixture = Fixture::new();
    let types =
        [Int16, UInt64, Float32, Float64, Decimal128(38, 30), Timestamp(TimeUnit::Second, None), Utf8, Utf8View];
    for (seed, data_type) in (0_u64..).zip(types) {
        for condition in [CONDITIONS[0], CONDITIONS[3], "llow <= rlow", "rhigh < llow"] {
            let join = nested_loop(&sides(seed, 1, &data_type), condition, JoinType::Full, None);
            let pairs = fixture.check(&join, &lines(&fixture.session(MUCH), &join).await, MUCH).await;
            assert!((1..72 * 60 * 3 / 4).contains(&pairs), "{data_type}, {condition}: {pairs}");
        }
    }
}

#[tokio::test]
async fn a_lookup_compares_one_pair_whichever_side_has_the_ranges() {
    let fixture = Fixture::new();
    let version = |row: i64| [Some(row % 3), Some(row / 3 * 10), (row < 297).then_some(row / 3 * 10 + 10)];
    let history: Vec<_> = (0..300).map(version).collect();
    let events: Vec<_> = (0..200).map(|row| [Some(row % 3), Some(row * 37 % 110 * 10 + 5), None]).collect();
    for (left, right, condition) in [(&history, &events, CONDITIONS[2]), (&events, &history, CONDITIONS[3])] {
        let sides = [table("l", left, 1, &DataType::Int64), table("r", right, 2, &DataType::Int64)];
        let with_keys: Plan = Arc::new(keyed(&sides, condition, JoinType::Inner, EQUAL));
        for (join, pairs) in [(with_keys, 200), (nested_loop(&sides, condition, JoinType::Inner, None), 600)] {
            let expected = lines(&fixture.session(MUCH), &join).await;
            assert_eq!((fixture.check(&join, &expected, MUCH).await, expected.len()), (pairs, pairs), "{condition}");
        }
    }
}

#[tokio::test]
async fn other_joins_stay_with_datafusion() {
    let fixture = Fixture::new();
    let sides = sides(1, 1, &DataType::Int64);
    let unique: Vec<_> = (0..50).map(|row| [Some(row), Some(0), Some(20)]).collect();
    let unique = [table("l", &unique, 1, &DataType::Int64), Arc::clone(&sides[1])];
    let joins: [Plan; 5] = [
        Arc::new(keyed(&unique, CONDITIONS[0], JoinType::Inner, EQUAL)),
        Arc::new(keyed(&sides, "llow < rlow", JoinType::Inner, EQUAL)),
        nested_loop(&sides, "llow < rlow OR lhigh > rhigh", JoinType::Inner, None),
        nested_loop(&sides, "llow + rlow < lhigh", JoinType::Inner, None),
        nested_loop(&sides, "llow + CAST(random() AS BIGINT) < rlow", JoinType::Inner, None),
    ];
    for join in joins {
        assert_eq!(fixture.check(&join, &lines(&fixture.session(MUCH), &join).await, MUCH).await, 0);
    }
}

#[tokio::test]
async fn a_value_that_fails_only_for_rows_without_a_partner_does_not_fail_the_join() {
    let (fixture, sides) = (Fixture::new(), sides(1, 1, &DataType::Int64));
    let condition = "llow + 2 / lk <= rlow AND rlow + 2 / (3 - rk) <= lhigh";
    let join: Plan = Arc::new(keyed(&sides, condition, JoinType::Full, EQUAL));
    assert!(fixture.check(&join, &lines(&fixture.session(MUCH), &join).await, MUCH).await > 0);
    let failing = put(nested_loop(&sides, condition, JoinType::Inner, None)).unwrap();
    let error = collect(failing, fixture.session(MUCH).task_ctx()).await.unwrap_err();
    assert!(error.to_string().contains("Divide by zero"), "{error}");
}

#[tokio::test]
async fn a_join_with_keys_has_the_order_and_the_limit_of_the_hash_join() {
    let (fixture, sides) = (Fixture::new(), sides(2, 1, &DataType::Int64));
    let session = fixture.session(MUCH);
    for (kind, fetch) in [(JoinType::Inner, None), (JoinType::Inner, Some(21)), (JoinType::RightSemi, None)] {
        let join = keyed(&sides, CONDITIONS[2], kind, EQUAL).builder().with_fetch(fetch).build_exec().unwrap();
        let plan = put(Arc::clone(&join)).unwrap();
        assert_eq!(lines(&session, &plan).await, lines(&session, &join).await, "{kind}");
        assert!(compared(&plan) > 0);
    }
    let plan = put(Arc::new(keyed(&sides, CONDITIONS[2], JoinType::Right, EQUAL))).unwrap();
    let right_id = |line: &String| line.rsplit(',').next().unwrap().parse::<usize>().unwrap();
    assert!(lines(&session, &plan).await.iter().map(right_id).is_sorted());
}

#[tokio::test]
async fn each_partition_of_a_divided_join_has_its_own_index() {
    let fixture = Fixture::new();
    for kind in KINDS {
        let join = || {
            let [left, right] = sides(3, 2, &DataType::Int64);
            let divide = |rows: Plan, side: &str| -> Plan {
                Arc::new(RepartitionExec::try_new(rows, Partitioning::Hash(vec![key(side)], 2)).unwrap())
            };
            let join = keyed(&[divide(left, "l"), divide(right, "r")], CONDITIONS[2], kind, EQUAL);
            join.builder().with_partition_mode(PartitionMode::Partitioned).build_exec().unwrap()
        };
        let (session, plan) = (fixture.session(MUCH), put(join()).unwrap());
        let (mut found, mut expected) = (lines(&session, &plan).await, lines(&session, &join()).await);
        found.sort();
        expected.sort();
        assert_eq!((found, compared(&plan) > 0), (expected, true), "{kind}");
    }
}

#[tokio::test]
async fn tasks_share_the_index_of_a_broadcast_side() {
    let (fixture, table) = (Fixture::new(), Arc::new(BroadcastTable::default()));
    let session = fixture.session(MUCH);
    let join = |left: u64, right: u64| -> Plan {
        let ([left, _], [_, right]) = (sides(left, 1, &DataType::Utf8View), sides(right, 1, &DataType::Utf8View));
        Arc::new(keyed(&[left, right], CONDITIONS[2], JoinType::Inner, EQUAL))
    };
    for task in [1, 2] {
        let plan = share(put(join(task, task + 2)).unwrap(), &mut |_| Some(Arc::clone(&table))).unwrap();
        assert_eq!(lines(&session, &plan).await, lines(&session, &join(1, task + 2)).await);
        assert!(compared(&plan) > 0 && session.runtime_env().memory_pool.reserved() > 0);
    }
    drop(table);
    assert_eq!(session.runtime_env().memory_pool.reserved(), 0);
}

#[tokio::test]
async fn the_right_side_still_learns_the_keys_of_the_left() {
    let (fixture, sides) = (Fixture::new(), sides(4, 2, &DataType::Int64));
    let plain: Plan = Arc::new(keyed(&sides, CONDITIONS[2], JoinType::Inner, EQUAL));
    let ([left, right], keys) = (sides, Arc::new(DynamicFilterPhysicalExpr::new(vec![key("r")], lit(true))));
    let right: Plan = Arc::new(FilterExec::try_new(Arc::clone(&keys) as PhysicalExprRef, right).unwrap());
    let join = keyed(&[left, Arc::clone(&right)], CONDITIONS[2], JoinType::Inner, EQUAL);
    let join: Plan = Arc::new(join.with_dynamic_filter_expr(keys).unwrap());
    assert!(fixture.check(&join, &lines(&fixture.session(MUCH), &plain).await, MUCH).await > 0);
    let with_left_key = seeded(!4, 60, 1).iter().filter(|row| matches!(row[0], Some(1 | 2))).count();
    assert_eq!(right.metrics().unwrap().output_rows(), Some(with_left_key));
}

#[tokio::test]
async fn batches_are_bounded_and_a_filter_that_rejects_all_pairs_gives_the_thread_back() {
    let (fixture, sides) = (Fixture::new(), sides(5, 1, &DataType::Int64));
    for condition in ["llow <= rlow", "llow <= rlow AND lid + rid < 0"] {
        let plan = put(nested_loop(&sides, condition, JoinType::Full, None)).unwrap();
        let (mut running, mut polls) = (Box::pin(collect(Arc::clone(&plan), fixture.session(MUCH).task_ctx())), 0);
        let counted = poll_fn(|context| {
            polls += 1;
            running.as_mut().poll(context)
        });
        let batches = counted.await.unwrap();
        assert!(batches.iter().all(|batch| (1..=BATCH_ROWS).contains(&batch.num_rows())), "{condition}");
        assert!(compared(&plan) > 1000 && polls >= compared(&plan) / BATCH_ROWS, "{condition}: {polls} polls");
    }
}

#[tokio::test]
async fn a_large_side_is_sorted_unless_the_memory_for_its_index_is_refused() {
    const ROWS: usize = 150_000;
    let fixture = Fixture::new();
    let history: Vec<_> = (0..).take(ROWS).map(|row: i64| [Some(row % 5_000), Some(row), Some(row + 5_000)]).collect();
    let left = table("l", &history, 1, &DataType::Int64);
    let sides = [left, table("r", &[[Some(7), Some(70_000), None]], 1, &DataType::Int64)];
    // The rows take 4.8 MB, a hash table as much, and an index twice as much.
    for (free, pairs) in [(32 << 20, 1), (12 << 20, 0)] {
        let session = fixture.session(MUCH);
        let other = MemoryConsumer::new("other").register(&session.runtime_env().memory_pool);
        other.grow(MUCH - free);
        let plan = put(Arc::new(keyed(&sides, CONDITIONS[2], JoinType::RightSemi, EQUAL))).unwrap();
        assert_eq!((lines(&session, &plan).await.len(), compared(&plan), spills(&plan)), (1, pairs, 0));
    }
}

use std::path::Path;

use arrow::util::pretty::pretty_format_batches;
use datafusion::execution::session_state::SessionStateBuilder;
use datafusion::physical_plan::displayable;
use datafusion::prelude::{ParquetReadOptions, SessionConfig, SessionContext};

use super::conditions::{Basis, Values};
use super::estimate::Estimate;
use super::graph::{Graph, classes};
use super::*;

/// A session with these tables as Parquet files, whose footers have the bounds of columns. No column may be `value`
/// itself: the file would be known as sorted, and joins that hand an order on stay as they are.
async fn session(folder: &Path, tables: &[(String, String)]) -> SessionContext {
    let config = SessionConfig::new().with_target_partitions(2).with_option_extension(Switches::default());
    let builder = SessionStateBuilder::new().with_config(config.with_collect_statistics(true)).with_default_features();
    let rules = rules_with(JoinOrder { least_rows: 0.0 });
    let session = SessionContext::new_with_state(builder.with_physical_optimizer_rules(rules).build());
    for (name, rows) in tables {
        let file = folder.join(format!("{name}.parquet")).display().to_string();
        session.sql(&format!("COPY ({rows}) TO '{file}'")).await.unwrap().collect().await.unwrap();
        session.register_parquet(name.as_str(), &file, ParquetReadOptions::default()).await.unwrap();
    }
    session
}

/// The plan and the answer, with the switch off and then on.
async fn both_ways(session: &SessionContext, sql: &str) -> [(String, String); 2] {
    let mut found = Vec::new();
    for is_on in ["false", "true"] {
        let mut state = session.state();
        state.config_mut().options_mut().set("lake.ordered_joins", is_on).unwrap();
        let session = SessionContext::new_with_state(state);
        let plan = session.sql(sql).await.unwrap().create_physical_plan().await.unwrap();
        let shown = displayable(plan.as_ref()).indent(false).to_string();
        let rows = datafusion::physical_plan::collect(plan, session.task_ctx()).await.unwrap();
        let rows: Vec<_> = rows.into_iter().filter(|batch| batch.num_rows() > 0).collect();
        found.push((shown, pretty_format_batches(&rows).unwrap().to_string()));
    }
    found.try_into().unwrap()
}

async fn shop(folder: &Path) -> SessionContext {
    let tables = [
        ("sales", "SELECT value % 10 AS item, value % 1000 AS buyer, value % 2 AS parts FROM range(1000)"),
        ("stock", "SELECT value % 10 AS stocked, value % 500 AS amount FROM range(500)"),
        ("buyers", "SELECT value % 1000 AS id, value % 200 AS town FROM range(1000)"),
    ];
    session(folder, &tables.map(|(name, rows)| (name.to_owned(), rows.to_owned()))).await
}

/// Whether the join with the stock is the last one.
fn is_stock_last(plan: &str) -> bool {
    plan.lines().find(|line| line.contains("HashJoinExec")).unwrap().contains("stocked@")
}

#[tokio::test]
async fn a_join_that_multiplies_rows_comes_after_one_that_leaves_few() {
    let folder = tempfile::tempdir().unwrap();
    let sql = "SELECT count(*), sum(amount) FROM sales JOIN stock ON item = stocked JOIN buyers ON buyer = id \
               WHERE town = 7";
    let [(written, expected), (ordered, found)] = both_ways(&shop(folder.path()).await, sql).await;
    assert!(!is_stock_last(&written), "{written}");
    assert!(is_stock_last(&ordered), "{ordered}");
    assert!(!ordered.contains("mode=Partitioned"), "{ordered}");
    assert!(expected.contains("| 250 "), "{expected}");
    assert_eq!(found, expected);
}

#[tokio::test]
async fn a_security_barrier_is_estimated_as_what_it_hides() {
    let folder = tempfile::tempdir().unwrap();
    let frame = shop(folder.path()).await.sql("SELECT id FROM buyers WHERE town + id > 7").await.unwrap();
    let hidden = frame.create_physical_plan().await.unwrap();
    let (barrier, mut estimates) = (crate::security_barrier::protect(hidden.clone()), Estimates::default());
    assert_eq!(estimates.of(&barrier).unwrap().rows.to_bits(), estimates.of(&hidden).unwrap().rows.to_bits());
    assert!(estimates.of(&barrier).unwrap().columns[0].range.is_none());
}

#[tokio::test]
async fn a_division_gets_no_rows_that_a_join_had_kept_from_it() {
    let folder = tempfile::tempdir().unwrap();
    // The sales of town 8 have no parts, and the first join leaves them out.
    let sql = "SELECT count(*) FROM sales JOIN stock ON item = stocked AND amount < parts * 100 \
               JOIN buyers ON buyer = id AND town / parts > 0 WHERE town BETWEEN 7 AND 8";
    let [(_, expected), (ordered, found)] = both_ways(&shop(folder.path()).await, sql).await;
    assert!(is_stock_last(&ordered), "{ordered}");
    assert!(expected.contains("| 50 "), "{expected}");
    assert_eq!(found, expected);
}

#[tokio::test]
async fn random_joins_give_the_same_rows_in_any_order() {
    let folder = tempfile::tempdir().unwrap();
    let table = |(number, rows): (usize, usize)| {
        let columns =
            format!("value % 4 AS a, nullif(value % 7, 3) AS b, value % 100 AS c, value % {} AS d", number + 2);
        (format!("t{number}"), format!("SELECT {columns} FROM range({rows})"))
    };
    let tables: Vec<(String, String)> = [24, 5, 16, 9].into_iter().enumerate().map(table).collect();
    let session = session(folder.path(), &tables).await;
    let (mut seed, mut changed) = (55_u64, 0);
    let mut below = |end: u64| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33) % end
    };
    let name = |number: u64| ["a", "b", "c", "d"][usize::try_from(number).unwrap()];
    for round in 0..24 {
        // The first round has more relations than are compared in all orders, and joins them by their keys.
        let relations = if round == 0 { 12 } else { 3 + below(3) };
        let mut from = format!("t{} r0", below(4));
        for new in 1..relations {
            let kind = if round > 0 && below(8) == 0 { "LEFT JOIN" } else { "JOIN" };
            let own = if round == 0 { "c" } else { name(below(4)) };
            from += &format!(" {kind} t{} r{new} ON r{new}.{own} = r{}.{}", below(4), below(new), name(below(4)));
            let (own, other) = (format!("r{new}.{}", name(below(4))), format!("r{}.{}", below(new), name(below(4))));
            from += &match below(8) {
                0 => format!(" AND {own} = {other}"),
                1 => format!(" AND {own} <= {other}"),
                2 => format!(" AND {own} + {other} <> 4"),
                3 => format!(" AND ({own} > 1 OR {other} IS NULL)"),
                _ => String::new(),
            };
        }
        let last = relations - 1;
        let sql = format!(
            "SELECT r{last}.d AS x, r0.b AS y, count(*), sum(r1.c) FROM {from} WHERE r{last}.c < 2 GROUP BY 1, 2 ORDER BY 1, 2"
        );
        let [(written, expected), (ordered, found)] = both_ways(&session, &sql).await;
        assert_eq!(found, expected, "{sql}\n{ordered}");
        changed += usize::from(written != ordered);
    }
    assert!(changed >= 3, "{changed}");
}

/// A table whose columns have integers from 0 up to these ends.
fn table(rows: f64, ends: &[f64]) -> Estimate {
    let values =
        |end: &f64| Values { basis: Basis::Bounds, range: Some((0.0, *end)), ..Values::unknown(end.min(rows)) };
    Estimate { rows, whole: rows, columns: ends.iter().map(values).collect() }
}

#[test]
fn each_row_finds_one_by_a_sparse_key_or_a_key_of_two_columns() {
    let lines = table(6000.0, &[6000.0, 200.0, 100.0]);
    let (orders, offers) = (table(1500.0, &[6000.0]), table(800.0, &[200.0, 100.0]));
    for graph in [Graph::new(&[&lines, &orders], &[(0, 3)]), Graph::new(&[&lines, &offers], &[(1, 3), (2, 4)])] {
        assert!((graph.estimate().rows - 6000.0).abs() < 1.0);
    }
}

/// The table after a condition on another column has left so many rows.
fn filtered(mut table: Estimate, rows: f64) -> Estimate {
    for values in &mut table.columns {
        values.distinct = values.distinct.min(rows);
    }
    Estimate { rows, ..table }
}

#[test]
fn days_that_a_join_leaves_of_a_calendar_are_days_with_stock() {
    // The calendar has days and weeks. The join with the weeks leaves 700 days.
    let (calendar, weeks) = (table(70_000.0, &[70_000.0, 10_000.0]), filtered(table(10_000.0, &[10_000.0]), 100.0));
    for (days_with_stock, expected) in [(1400.0, 500_000.0), (350.0, 1_000_000.0), (70_000.0, 10_000.0)] {
        let stock = table(1_000_000.0, &[days_with_stock]);
        let rows = Graph::new(&[&stock, &calendar, &weeks], &[(0, 1), (2, 3)]).estimate().rows;
        assert!((rows - expected).abs() < 1.0, "{days_with_stock}: {rows}");
    }
}

#[test]
fn a_condition_leaves_its_share_of_rows_that_use_a_sample_of_the_keys() {
    let counted = |rows: f64, distinct: f64, end: f64| {
        let values = Values { basis: Basis::Count, range: Some((0.0, end)), ..Values::unknown(distinct) };
        Estimate { rows, whole: rows, columns: vec![values] }
    };
    let profiles = filtered(counted(10_000.0, 10_000.0, 10_000.0), 2000.0);
    // Keys from a short stretch are taken to be those that the condition asks for.
    for (end, expected) in [(10_000.0, 10_000.0), (500.0, 50_000.0)] {
        let rows = Graph::new(&[&counted(50_000.0, 500.0, end), &profiles], &[(0, 1)]).estimate().rows;
        assert!((rows - expected).abs() < 1.0, "{end}: {rows}");
    }
}

#[tokio::test]
async fn rows_without_a_match_are_not_taken_for_the_smaller_side() {
    let folder = tempfile::tempdir().unwrap();
    let sql = "SELECT count(*), sum(town) FROM \
               (SELECT buyer FROM sales LEFT JOIN stock ON buyer = amount WHERE amount IS NULL) unmatched \
               JOIN buyers ON buyer = id WHERE town = 7";
    let [(_, expected), (ordered, found)] = both_ways(&shop(folder.path()).await, sql).await;
    let last = ordered.lines().find(|line| line.contains("HashJoinExec")).unwrap();
    assert!(last.contains("on=[(id@"), "{ordered}");
    assert!(expected.contains("| 14 "), "{expected}");
    assert_eq!(found, expected);
}

#[test]
fn an_order_stays_when_no_other_is_clearly_cheaper() {
    let (sales, shops, items) = (table(6000.0, &[10.0, 20.0]), table(10.0, &[10.0]), table(20.0, &[20.0]));
    let graph = Graph::new(&[&sales, &shops, &items], &[(0, 2), (1, 3)]);
    assert_eq!(graph.better_than(&[(1, 2), (3, 4)]), None);
    assert_eq!(graph.better_than(&[(1, 4), (5, 2)]), None);
}

#[test]
fn columns_are_equal_by_way_of_others() {
    assert_eq!(classes(&[(0, 5), (7, 8), (3, 2), (5, 3)]), [vec![7, 8], vec![0, 2, 3, 5]]);
}

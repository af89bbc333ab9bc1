//! Properties of functions, and calls that Spark SQL cannot write. The other calls are in `tests/sql/spark/functions`.

use std::collections::HashSet;

use arrow::array::Array;
use arrow::util::display::{ArrayFormatter, FormatOptions};
use datafusion::execution::FunctionRegistry;
use datafusion::execution::session_state::SessionStateBuilder;
use datafusion::logical_expr::Volatility;
use datafusion::prelude::{SessionConfig, SessionContext};

use super::all;

/// A call by its name, its arguments as SQL, and the answer as text.
type Row = (&'static str, &'static [&'static str], &'static str);

/// As one of version 2 has them: ours after DataFusion's.
fn session(zone: &str) -> SessionContext {
    let config = SessionConfig::new()
        .with_target_partitions(1)
        .set_str("datafusion.execution.time_zone", zone)
        .set_bool("datafusion.execution.enable_ansi_mode", true);
    let mut builder = SessionStateBuilder::new().with_config(config).with_default_features();
    all().add_to(&mut builder);
    SessionContext::new_with_state(builder.build())
}

/// The values of the first column, one a line; or what is wrong.
async fn answer(session: &SessionContext, query: &str) -> String {
    let batches = match session.sql(query).await {
        Ok(frame) => frame.collect().await,
        Err(error) => Err(error),
    };
    let batches = match batches {
        Ok(batches) => batches,
        Err(error) => return format!("error: {}", error.strip_backtrace()),
    };
    let options = FormatOptions::default().with_null("NULL").with_timestamp_tz_format(Some("%Y-%m-%d %H:%M:%S%.f"));
    let mut lines = Vec::new();
    for batch in batches {
        let column: &dyn Array = batch.column(0);
        let formatter = ArrayFormatter::try_new(column, &options).unwrap();
        lines.extend((0..column.len()).map(|row| formatter.value(row).to_string()));
    }
    lines.join("\n")
}

/// Each call is computed from constants and, where the optimizer cannot see it, from columns.
async fn check(zone: &str, rows: &[Row]) {
    let session = session(zone);
    for (name, arguments, expected) in rows {
        let call = format!("{name}({})", arguments.join(", "));
        assert_eq!(answer(&session, &format!("SELECT {call} AS v")).await, *expected, "{call}");
        let columns: Vec<String> = arguments
            .iter()
            .enumerate()
            .map(|(at, argument)| format!("CASE WHEN random() >= 0 THEN {argument} END AS a{at}"))
            .collect();
        let names: Vec<String> = (0..arguments.len()).map(|at| format!("a{at}")).collect();
        let query = format!(
            "SELECT {name}({}) AS v FROM (SELECT {} FROM (VALUES (1), (2)) AS r(i))",
            names.join(", "),
            columns.join(", ")
        );
        assert_eq!(answer(&session, &query).await, format!("{expected}\n{expected}"), "{call} of columns");
    }
}

#[test]
fn plans_know_each_function_by_a_name_that_nothing_else_has() {
    let functions = all();
    let datafusion = SessionContext::new();
    let scalar = functions.scalar.iter().map(|function| (function.name(), function.aliases()));
    let aggregate = functions.aggregate.iter().map(|function| (function.name(), function.aliases()));
    let mut names = HashSet::new();
    for (name, aliases) in scalar.chain(aggregate) {
        // Or by DataFusion's, where it is that function with another alias.
        let is_known = datafusion.udf(name).is_ok() || datafusion.udaf(name).is_ok();
        assert!(is_known != name.starts_with("spark_"), "{name}");
        assert!(names.insert(name), "{name} is there twice");
        for alias in aliases {
            assert!(names.insert(alias), "{alias} is there twice");
        }
    }
}

#[tokio::test]
async fn a_column_is_named_after_the_call() {
    let frame = session("UTC").sql("SELECT dateadd(DATE '2026-01-30', 1)").await.unwrap();
    let name = frame.schema().field(0).name();
    assert!(name.starts_with("dateadd("), "{name}");
}

/// A task that runs again may give other bytes, which the scheduler has to know.
#[test]
fn only_kll_sketches_are_made_by_chance() {
    for function in all().aggregate.iter().filter(|function| function.name().contains("_agg")) {
        let is_by_chance = function.signature().volatility == Volatility::Volatile;
        assert_eq!(is_by_chance, function.name().starts_with("spark_kll_"), "{}", function.name());
    }
}

/// In Spark SQL a name in this place is the unit itself.
#[tokio::test]
async fn a_unit_of_time_may_be_a_column() {
    check(
        "UTC",
        &[
            ("timestampdiff", &["'MONTH'", "DATE '2026-01-31'", "DATE '2026-02-28'"], "0"),
            ("timestampdiff", &["'DAY'", "'2026-01-02 12:00:00'", "'2026-01-01'"], "-1"),
            ("timestampadd", &["'QUARTER'", "1", "DATE '2026-11-30'"], "2027-02-28 00:00:00"),
            ("timestampadd", &["'MINUTE'", "-1", "DATE '2026-01-01'"], "2025-12-31 23:59:00"),
        ],
    )
    .await;
    check("Europe/Berlin", &[("timestampdiff", &["'HOUR'", "'2026-03-29 00:00:00'", "'2026-03-29 12:00:00'"], "12")])
        .await;
}

/// Spark SQL has it only as a generator, which takes the struct apart.
#[tokio::test]
async fn json_tuple_gives_a_struct() {
    check("UTC", &[("json_tuple", &[r#"'{"a":1, "b":"x"}'"#, "'a'", "'b'"], "{c0: 1, c1: x}")]).await;
}

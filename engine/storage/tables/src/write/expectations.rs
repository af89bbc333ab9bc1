//! What a step demands of its rows, and what came of it. Pure.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::datatypes::{DataType, Schema};
use datafusion::common::DFSchema;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr::Expr;
use datafusion::physical_expr::PhysicalExpr;
use lake_engine_base::malformed::Malformed;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, ErrorCode, Result, places};
use lake_engine_delta::schema::constraints;
use lake_engine_delta::{Check, CheckKind, WriteSpec, Written};
use lake_engine_sql::spark_sql;
use lake_job::{Expectation, ExpectationAction, MaxViolations, ParseMode, RESCUED, Table, TableInput, Watermark};
use lake_proto::ErrorClass;
use lake_proto::quantity::{count, counted};
use lake_proto::v1::{ExpectationResult, SampledValue, ViolatingRows};

use super::contract;
use super::event_time::is_on_time;

/// The step's expectations, then the values that its job promises, then the CHECK constraints of the table itself (name and
/// text), then what its mode demands. `columns` are those of the step's query.
///
/// # Errors
/// `invalid-job` naming an expectation, constraint or `replace_where` that does not fit the table's columns or is no
/// condition over one row, with its place.
pub(crate) fn checks(
    table: &Table,
    state: &SessionState,
    spec: &WriteSpec,
    columns: &Schema,
    constraints: Vec<(String, String)>,
) -> Result<Vec<Check>> {
    let mode = super::mode(table);
    let conditions =
        |columns: &Schema| -> Result<_> { Ok(Conditions { state, schema: DFSchema::try_from(columns.clone())? }) };
    let (given, stored) = (conditions(mode.checked(spec, columns)?.as_ref())?, conditions(spec.schema())?);
    let spared = mode.spared().map(|spared| {
        let planned = given.parse(&spared.text).and_then(|condition| {
            given.plan(&spared.text, condition.clone())?;
            Ok(condition.is_true())
        });
        planned.map_err(|error| places::at(Some(&spared.origin), error))
    });
    let spared = spared.transpose()?;
    let mut checks = Vec::with_capacity(table.expectations.len() + constraints.len() + 1);
    for expectation in &table.expectations {
        let Expectation { name, check, action, origin, .. } = expectation;
        let kind = match action {
            ExpectationAction::Warn => CheckKind::Warn,
            ExpectationAction::Drop => CheckKind::Drop,
            ExpectationAction::Fail => CheckKind::Fail,
            ExpectationAction::Quarantine => CheckKind::Quarantine,
        };
        let condition = match &table.watermark {
            Some(watermark) if name == Watermark::LATE => is_on_time(watermark, given.schema.as_arrow()),
            _ => given.parse(check),
        };
        let planned = condition.and_then(|condition| {
            let planned = given.plan(check, condition.clone())?;
            match &spared {
                Some(spared) => given.plan(check, spared.clone().or(condition)),
                None => Ok(planned),
            }
        });
        let within = |error: EngineError| places::at(origin.as_ref(), error.within(format!("expectation '{name}'")));
        checks.push(Check { name: name.clone(), expression: planned.map_err(within)?, kind });
    }
    for (name, condition) in contract::conditions(table, given.schema.as_arrow()) {
        let condition = match &spared {
            Some(spared) => spared.clone().or(condition),
            None => condition,
        };
        let expression = given.plan(&name, condition)?;
        checks.push(Check { name, expression, kind: CheckKind::Fail });
    }
    for (name, text) in constraints {
        let parsed = constraints::condition(state, &stored.schema, &text);
        let planned = parsed
            .and_then(|condition| of_one_row(&text, condition))
            .and_then(|condition| stored.plan(&text, condition));
        let name = format!("constraint '{name}'");
        let expression = planned.map_err(|error| error.within(format!("{name} of table {}", table.name)))?;
        checks.push(Check { name, expression, kind: CheckKind::Constraint });
    }
    checks.extend(mode.checks(&given, spec)?);
    Ok(checks)
}

/// What plans conditions over the columns of a table.
pub struct Conditions<'a> {
    state: &'a SessionState,
    schema: DFSchema,
}

impl Conditions<'_> {
    pub(super) fn parse(&self, text: &str) -> Result<Expr> {
        of_one_row(text, spark_sql::expression(self.state, text, &self.schema)?)
    }

    pub(super) fn plan(&self, text: &str, condition: Expr) -> Result<Arc<dyn PhysicalExpr>> {
        let condition = constraints::executable(self.state, &self.schema, condition)?;
        let expression = self.state.create_physical_expr(condition, &self.schema)?;
        let found = expression.data_type(self.schema.as_arrow())?;
        if found == DataType::Boolean {
            return Ok(expression);
        }
        let message = format!("'{text}' is of type {}: expected a condition", sql_type(&found));
        Err(EngineError::invalid("check-type", message))
    }
}

fn of_one_row(text: &str, condition: Expr) -> Result<Expr> {
    match beyond_a_row(&condition) {
        Some(what) => {
            let message = format!("'{text}' uses {what}: expected a condition over the columns of one row");
            Err(EngineError::invalid("check-type", message))
        }
        None => Ok(condition),
    }
}

/// What in the condition needs more rows than one, or makes more of one.
fn beyond_a_row(condition: &Expr) -> Option<String> {
    let mut found = None;
    let walked = condition.apply(|node| {
        found = match node {
            Expr::AggregateFunction(call) => Some(format!("the aggregate function {}", call.func.name())),
            Expr::WindowFunction(call) => Some(format!("the window function {}", call.fun.name())),
            Expr::Unnest(_) => Some("unnest".to_owned()),
            _ => None,
        };
        Ok(if found.is_some() { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
    });
    walked.ok().and(found)
}

/// How often each expectation was violated, for people, and how many records of its sources did not parse.
pub fn results(table: &Table, written: &Written) -> Vec<ExpectationResult> {
    let result = |expectation: &Expectation| {
        let (violations, checked) = found(written, &expectation.name);
        let (name, action) = (expectation.name.clone(), expectation.action.name().to_owned());
        ExpectationResult { name, action, violations, checked: Some(checked) }
    };
    let malformed = written.malformed.iter().filter(|source| source.records() > 0).map(malformed_result);
    table.expectations.iter().map(result).chain(malformed).collect()
}

/// Like an expectation of the source's author: with the actions that say what became of the rows.
fn malformed_result(source: &Malformed) -> ExpectationResult {
    let action = match source.mode {
        ParseMode::Drop => ExpectationAction::Drop,
        ParseMode::Permissive => ExpectationAction::Warn,
        ParseMode::FailFast => ExpectationAction::Fail,
    };
    ExpectationResult {
        name: format!("source {}: malformed records", source.source),
        action: action.name().to_owned(),
        violations: source.records(),
        checked: None,
    }
}

/// Some of the rows that violate the expectations, without the `sensitive` columns, whose names are in lower case.
pub fn violating(table: &Table, written: &Written, mut sensitive: BTreeSet<String>) -> Vec<ViolatingRows> {
    // It has whole records, with these values.
    if !sensitive.is_empty() {
        sensitive.insert(RESCUED.to_owned());
    }
    let mut found = Vec::new();
    for count in &written.expectations {
        let is_expectation = table.expectations.iter().any(|expectation| expectation.name == count.name);
        if !is_expectation || count.samples.rows.is_empty() {
            continue;
        }
        let names = &count.samples.columns;
        let shown: Vec<bool> = names.iter().map(|name| !sensitive.contains(&name.to_lowercase())).collect();
        let values = count.samples.rows.iter().flat_map(|row| row.iter().zip(&shown));
        found.push(ViolatingRows {
            expectation: count.name.clone(),
            columns: names
                .iter()
                .zip(&shown)
                .filter(|(_, is_shown)| **is_shown)
                .map(|(name, _)| name.clone())
                .collect(),
            values: values
                .filter(|(_, is_shown)| **is_shown)
                .map(|(value, _)| SampledValue { text: value.clone() })
                .collect(),
        });
    }
    found
}

/// Refuses rows that must not be committed.
///
/// # Errors
/// `data-quality`: code `expectation` naming every expectation with action `fail` that is violated, and every other one that
/// is violated more often than it may be; code `contract` for NULL where the job promises values.
pub fn enforce(table: &Table, written: &Written) -> Result<()> {
    // All rows of a quarantine have violated an expectation before.
    let is_limited = !matches!(table.input, TableInput::Replay(_));
    let refused = |expectation: &Expectation| {
        let (violations, checked) = found(written, &expectation.name);
        refusal(expectation, violations, checked)
            .filter(|_| is_limited || expectation.action == ExpectationAction::Fail)
    };
    let failed: Vec<String> = table.expectations.iter().filter_map(refused).collect();
    if failed.is_empty() {
        return contract::enforce(table, written);
    }
    let message = format!("{}; this step committed nothing", failed.join("; "));
    Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::Expectation, message))
}

/// Why rows must not be committed of which so many violate an expectation; `None` when they may.
pub fn refusal(expectation: &Expectation, violations: u64, checked: u64) -> Option<String> {
    let Expectation { name, check, action, at_most, .. } = expectation;
    let allowed = match at_most {
        _ if *action == ExpectationAction::Fail && violations > 0 => String::new(),
        Some(most) if is_beyond(*most, violations, checked) => {
            format!(", more than at_most = {} allows", as_written(*most))
        }
        _ => return None,
    };
    let (violations, checked) = (count(violations), counted(checked, "row"));
    Some(format!("expectation '{name}' ({check}) is violated by {violations} of {checked}{allowed}"))
}

fn is_beyond(most: MaxViolations, violations: u64, checked: u64) -> bool {
    match most {
        MaxViolations::Rows(most) => violations > most,
        MaxViolations::BasisPoints(most) => u128::from(violations) * 10_000 > u128::from(checked) * u128::from(most),
    }
}

/// `100` or `2.5%`.
fn as_written(most: MaxViolations) -> String {
    match most {
        MaxViolations::Rows(most) => most.to_string(),
        MaxViolations::BasisPoints(most) => format!("{}%", f64::from(most) / 100.0),
    }
}

/// Rows that violate the expectation, and rows that it was evaluated on.
pub(super) fn found(written: &Written, name: &str) -> (u64, u64) {
    let of_it = written.expectations.iter().filter(|count| count.name == name);
    of_it.fold((0, 0), |(violations, checked), count| (violations + count.violations, checked + count.checked))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use arrow::datatypes::Field;
    use datafusion::prelude::SessionContext;
    use lake_engine_delta::{ExpectationCount, NewTable, Samples};
    use lake_engine_session::session::{local_config, session};
    use lake_job::{Origin, TableInput, TableName, WriteMode};
    use url::Url;

    use super::*;

    fn table() -> Table {
        let expectation = |name: &str, action| Expectation {
            name: name.to_owned(),
            check: "a > 0".to_owned(),
            action,
            origin: None,
            at_most: None,
        };
        let name = TableName { schema: "bronze".to_owned(), table: "rows".to_owned() };
        let input = TableInput::From("landing".to_owned());
        let origin = Origin { file: "job.toml".to_owned(), line: 1 };
        Table {
            expectations: vec![expectation("positive", ExpectationAction::Drop)],
            target_file_size_bytes: 1 << 20,
            ..Table::plain(name, "file:///lake/bronze/rows".to_owned(), input, WriteMode::Append, origin)
        }
    }

    /// Of a table with the columns `a` and `day`.
    fn spec() -> WriteSpec {
        let columns = vec![Field::new("a", DataType::Int64, true), Field::new("day", DataType::Date32, true)];
        let new = NewTable {
            name: "bronze.rows".to_owned(),
            schema: Arc::new(Schema::new(columns)),
            partition_by: Vec::new(),
            properties: BTreeMap::new(),
        };
        WriteSpec::create(&Url::parse("file:///lake/bronze/rows").unwrap(), &new, 1 << 20).unwrap()
    }

    #[test]
    fn conditions_are_planned_over_the_columns_of_the_table_and_refused_at_their_place() {
        let (state, spec) = (SessionContext::new().state(), spec());
        let origin = |line| Some(Origin { file: "job.toml".to_owned(), line });
        let mut table = table();
        assert_eq!(checks(&table, &state, &spec, spec.schema(), Vec::new()).unwrap().len(), 1);
        for (check, code, words) in [
            ("a + 1", "check-type", "'a + 1' is of type bigint: expected a condition"),
            ("a", "check-type", "'a' is of type bigint"),
            ("NULL", "check-type", "'NULL' is of type void"),
            ("'yes'", "check-type", "''yes'' is of type string"),
            ("amuont > 0", "sql-plan", "there is no column 'amuont': expected one of a, day"),
            ("count(a) > 0", "check-type", "'count(a) > 0' uses the aggregate function count: expected a condition"),
            ("sum(a) OVER () > 0", "check-type", "uses the window function sum"),
            ("a + true > 1", "sql-plan", "bigint + boolean"),
        ] {
            table.expectations =
                vec![Expectation { check: check.to_owned(), origin: origin(12), ..table.expectations[0].clone() }];
            let error = checks(&table, &state, &spec, spec.schema(), Vec::new()).unwrap_err();
            assert_eq!((error.class(), error.code()), (ErrorClass::InvalidJob, code), "{error}");
            let text = error.to_string();
            assert!(text.starts_with("job.toml:12: expectation 'positive': ") && text.contains(words), "{text}");
            for word in ["Int64", "Utf8", "Date32", " { ", "error:", "planning", "\n"] {
                assert!(!text.contains(word), "{word} in {text}");
            }
        }
        table.expectations.clear();
        let state = session(local_config(1), Arc::default(), Arc::default()).state();
        let error =
            checks(&table, &state, &spec, spec.schema(), vec![("few".to_owned(), "b < 5".to_owned())]).unwrap_err();
        assert!(error.to_string().starts_with("constraint 'few' of table bronze.rows: there is no column"), "{error}");
    }

    #[test]
    fn a_replace_where_is_called_so_and_gives_one_answer_for_a_row() {
        let (state, spec, mut table) = (SessionContext::new().state(), spec(), table());
        table.expectations.clear();
        let origin = Some(Origin { file: "job.toml".to_owned(), line: 7 });
        for (predicate, code, words) in [
            ("a + 1", "check-type", "'a + 1' is of type bigint"),
            ("a", "check-type", "'a' is of type bigint: expected a condition"),
            ("b > 1", "sql-plan", "there is no column 'b'"),
            ("random() < 0.5", "predicate", "another answer each time"),
            ("a = 1 OR CAST(uuid() AS VARCHAR) = 'x'", "predicate", "another answer each time"),
            ("max(a) > 1", "check-type", "the aggregate function max"),
        ] {
            table.mode = WriteMode::ReplaceWhere { predicate: predicate.to_owned(), origin: origin.clone() };
            let error = checks(&table, &state, &spec, spec.schema(), Vec::new()).unwrap_err();
            assert_eq!((error.class(), error.code()), (ErrorClass::InvalidJob, code), "{error}");
            let text = error.to_string();
            assert!(text.starts_with("job.toml:7: replace_where of table bronze.rows: "), "{text}");
            assert!(text.contains(words), "{text}");
        }
        table.mode = WriteMode::ReplaceWhere { predicate: "day < current_date()".to_owned(), origin };
        assert_eq!(
            checks(&table, &state, &spec, spec.schema(), Vec::new()).unwrap()[0].name,
            "replace_where (day < current_date())"
        );
    }

    #[test]
    fn malformed_records_are_shown_after_the_expectations_and_only_where_there_are_some() {
        let source = |name: &str, mode, records| Malformed {
            source: name.to_owned(),
            mode,
            pieces: [("a.csv 0".to_owned(), records)].into(),
            read: BTreeMap::new(),
            example: None,
        };
        let count = ExpectationCount {
            name: "positive".to_owned(),
            action: CheckKind::Drop,
            checked: 9,
            violations: 4,
            samples: Samples::default(),
        };
        let written = Written {
            expectations: vec![count],
            malformed: vec![
                source("landing", ParseMode::Drop, 3),
                source("clean", ParseMode::Drop, 0),
                source("other", ParseMode::Permissive, 2),
            ],
            ..Written::default()
        };
        let results = results(&table(), &written);
        let shown: Vec<(&str, &str, u64)> =
            results.iter().map(|result| (result.name.as_str(), result.action.as_str(), result.violations)).collect();
        let expected = [
            ("positive", "drop", 4),
            ("source landing: malformed records", "drop", 3),
            ("source other: malformed records", "warn", 2),
        ];
        assert_eq!(shown, expected);
    }

    #[test]
    fn sensitive_columns_are_in_no_row_that_people_see() {
        let text = |text: &str| Some(text.to_owned());
        let samples = Samples {
            columns: ["id", "eMail", "name", RESCUED].map(str::to_owned).to_vec(),
            rows: vec![
                vec![text("1"), text("a@example.org"), None, None],
                vec![text("2"), None, text("Bo"), text("2,b@example.org,Bo")],
            ],
        };
        let count = |name: &str| ExpectationCount {
            name: name.to_owned(),
            action: CheckKind::Drop,
            checked: 9,
            violations: 2,
            samples: samples.clone(),
        };
        let written = Written { expectations: vec![count("positive"), count("a promise")], ..Written::default() };
        let found = violating(&table(), &written, ["phone", "email"].map(String::from).into());
        assert_eq!(found.len(), 1, "only expectations are shown");
        assert_eq!(found[0].columns, ["id", "name"]);
        let values: Vec<Option<&str>> = found[0].values.iter().map(|value| value.text.as_deref()).collect();
        assert_eq!(values, [Some("1"), None, Some("2"), Some("Bo")]);
        let found = violating(&table(), &written, BTreeSet::new());
        assert_eq!(found[0].columns, samples.columns, "nothing is sensitive");
    }

    #[test]
    fn both_numbers_of_a_violated_expectation_are_written_alike() {
        let mut table = table();
        table.expectations[0].action = ExpectationAction::Fail;
        let (name, action) = ("positive".to_owned(), CheckKind::Fail);
        let count =
            ExpectationCount { name, action, checked: 795_872, violations: 79_917, samples: Samples::default() };
        let written = Written { expectations: vec![count], ..Written::default() };
        let error = enforce(&table, &written).unwrap_err();
        let expected =
            "expectation 'positive' (a > 0) is violated by 79,917 of 795,872 rows; this step committed nothing";
        assert_eq!(error.to_string(), expected);
    }

    #[test]
    fn more_violations_than_at_most_allows_are_refused_with_both_numbers() {
        let mut table = table();
        let mut refused = |action, at_most, violations| {
            table.expectations[0].action = action;
            table.expectations[0].at_most = Some(at_most);
            let (name, action) = ("positive".to_owned(), CheckKind::Drop);
            let count = ExpectationCount { name, action, checked: 1000, violations, samples: Samples::default() };
            let written = Written { expectations: vec![count], ..Written::default() };
            enforce(&table, &written).err().map(|error| error.to_string())
        };
        let (rows, share) = (MaxViolations::Rows, MaxViolations::BasisPoints);
        for action in [ExpectationAction::Warn, ExpectationAction::Drop, ExpectationAction::Quarantine] {
            for (at_most, violations) in [(rows(0), 0), (rows(7), 7), (share(250), 25), (share(0), 0)] {
                assert_eq!(refused(action, at_most, violations), None);
            }
            for (at_most, violations, limit) in [(rows(7), 8, "7"), (share(250), 26, "2.5%"), (share(0), 1, "0%")] {
                let expected = format!(
                    "expectation 'positive' (a > 0) is violated by {violations} of 1,000 rows, more than at_most = {limit} \
                     allows; this step committed nothing"
                );
                assert_eq!(refused(action, at_most, violations), Some(expected));
            }
        }
        table.input = TableInput::Replay("bronze.rows_quarantine".to_owned());
        let count = ExpectationCount {
            name: "positive".to_owned(),
            action: CheckKind::Quarantine,
            checked: 9,
            violations: 9,
            samples: Samples::default(),
        };
        let written = Written { expectations: vec![count], ..Written::default() };
        assert!(enforce(&table, &written).is_ok(), "nothing new is wrong with rows that are replayed");
    }
}

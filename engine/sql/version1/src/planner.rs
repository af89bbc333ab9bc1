//! SQL of jobs of version 1, planned by DataFusion: columns in any spelling, patterns with Spark's letters.
//! Pure, but for the tables that a plan looks up.
//!
//! DataFusion's own scopes decide which column a name means. Where it finds none, and the tables in scope have one that
//! differs in case alone, that place gets the column's spelling and the query is planned again.

use std::ops::ControlFlow;

use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::common::{Column, DFSchema, DataFusionError, Location, not_impl_err, plan_err};
use datafusion::error::Result;
use datafusion::execution::context::SQLOptions;
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr::{Expr, LogicalPlan};
use datafusion::sql::parser::{DFParser, DFParserBuilder, Statement};
use datafusion::sql::sqlparser::ast::{Expr as Sql, Ident, Query, Statement as Parsed};
use datafusion::sql::sqlparser::dialect::GenericDialect;
use datafusion::sql::sqlparser::parser::ParserError;
use datafusion::sql::sqlparser::tokenizer::Tokenizer;
use lake_engine_base::cancellation::checkpoint;
use lake_engine_base::dialect::COLLATION;
use lake_engine_base::missing_columns::{Missing, missing};
use lake_engine_base::plan_limits::{MAX_HEIGHT, height, too_large};
use lake_engine_optimizer::workarounds::unique_keys;
use lake_job_sql::walk::{Tree, each_expression_mut};
use lake_job_sql::{check_depth, reassociate, unchained};

use super::time_patterns::use_strftime;
use super::using_joins::UsingJoins;
use super::{counted_sets, expanded_size, long_unions, table_names, titles};

/// The plan of the one query in `text`.
///
/// # Errors
/// As [`plan`].
pub async fn query(state: &SessionState, text: &str) -> Result<LogicalPlan> {
    let mut statement = only_statement(text)?;
    if let Statement::Statement(parsed) = &mut statement {
        reassociate(parsed.as_mut())?;
    }
    planned(state, statement).await
}

fn only_statement(text: &str) -> Result<Statement> {
    let mut statements = parser(text)?.parse_statements()?;
    match statements.pop_front() {
        Some(statement) if statements.is_empty() => Ok(statement),
        Some(_) => not_impl_err!("expected one statement, found another one"),
        None => plan_err!("expected a query, found no statement"),
    }
}

/// The session's own parser takes only texts, and so no long chain of `IS DISTINCT FROM`.
fn parser(text: &str) -> Result<DFParser<'static>> {
    static DIALECT: GenericDialect = GenericDialect {};
    let tokens = Tokenizer::new(&DIALECT, text).tokenize_with_location().map_err(ParserError::from)?;
    check_depth(&tokens)?;
    DFParserBuilder::new(unchained(&DIALECT, tokens)).with_dialect(&DIALECT).build()
}

/// The plan of a query of version 1 that was parsed.
///
/// # Errors
/// What DataFusion says of SQL that does not plan.
pub async fn plan(state: &SessionState, query: Box<Query>) -> Result<LogicalPlan> {
    Box::pin(planned(state, Statement::Statement(Box::new(Parsed::Query(query))))).await
}

async fn planned(state: &SessionState, statement: Statement) -> Result<LogicalPlan> {
    let mut parsed = match statement {
        Statement::Statement(parsed) => parsed,
        own => return only_reading(state.statement_to_plan(own).await?),
    };
    expanded_size::check(&parsed)?;
    table_names::rewrite(parsed.as_mut());
    let mut joins = UsingJoins::default();
    match Box::pin(planned_with_joins(state, &mut parsed, &mut joins)).await {
        Err(error) if titles::give(parsed.as_mut()) => {
            match Box::pin(planned_with_joins(state, &mut parsed, &mut joins)).await {
                Ok(plan) => titles::show(plan),
                // It has other names in it than the text.
                Err(_) => Err(error),
            }
        }
        planned => planned,
    }
}

/// The joins with USING stay written in `parsed`.
async fn planned_with_joins(state: &SessionState, parsed: &mut Parsed, joins: &mut UsingJoins) -> Result<LogicalPlan> {
    while let Some(question) = joins.question(parsed).map(Box::new) {
        let Err(answer) = Box::pin(planned_as_written(state, question, joins)).await else { break };
        joins.write(parsed, answer)?;
    }
    Box::pin(planned_as_written(state, Box::new(parsed.clone()), joins)).await
}

async fn planned_as_written(state: &SessionState, mut parsed: Box<Parsed>, joins: &UsingJoins) -> Result<LogicalPlan> {
    use_strftime(parsed.as_mut())?;
    long_unions::nest_all(parsed.as_mut())?;
    counted_sets::nest_all(parsed.as_mut())?;
    let mut with_keys: Option<Box<SessionState>> = None;
    loop {
        checkpoint()?;
        let planner = with_keys.as_deref().unwrap_or(state);
        let planned = planner.statement_to_plan(Statement::Statement(parsed.clone())).await;
        match planned {
            Err(error) if respell(parsed.as_mut(), &error) || joins.resolve(parsed.as_mut(), &error) => {}
            Err(error) if with_keys.is_none() && unique_keys::may_need_keys(&error) => {
                with_keys = Some(unique_keys::with_keys(state));
            }
            Ok(plan) if height(&plan, |_| true) > MAX_HEIGHT => {
                return Err(too_large(format_args!("more than {MAX_HEIGHT} operators on top of each other")));
            }
            planned => return only_reading(planned?),
        }
    }
}

fn only_reading(plan: LogicalPlan) -> Result<LogicalPlan> {
    let only_reads = SQLOptions::new().with_allow_ddl(false).with_allow_dml(false).with_allow_statements(false);
    only_reads.verify_plan(&plan)?;
    plan.apply_with_subqueries(|node| {
        match node.schema().fields().iter().find(|field| field.metadata().contains_key(COLLATION)) {
            Some(field) => {
                not_impl_err!("the column '{}' has a collation: read its table in Spark's SQL", field.name())
            }
            None => Ok(TreeNodeRecursion::Continue),
        }
    })?;
    Ok(plan)
}

/// An expression over the columns of `schema`.
///
/// # Errors
/// As [`plan`].
pub fn expression(state: &SessionState, text: &str, schema: &DFSchema) -> Result<Expr> {
    let mut parsed = parser(text)?.parse_into_expr()?;
    reassociate(&mut parsed.expr)?;
    use_strftime(&mut parsed.expr)?;
    loop {
        let planned = state.create_logical_expr_from_sql_expr(parsed.clone(), schema);
        match &planned {
            Err(error) if respell(&mut parsed.expr, error) => {}
            _ => return planned,
        }
    }
}

/// Whether a name got the spelling of its column. Each gets one once: names in quotes are left as they are.
fn respell(sql: &mut dyn Tree, error: &DataFusionError) -> bool {
    let found = missing(error);
    let mut is_changed = false;
    let _ = each_expression_mut(sql, |node| {
        let names = match node {
            Sql::Identifier(name) => std::slice::from_mut(name),
            Sql::CompoundIdentifier(names) => names.as_mut_slice(),
            _ => return ControlFlow::<()>::Continue(()),
        };
        let begin = names.first().map(|name| Location::from(name.span.start));
        for Missing { wanted, place, columns } in &found {
            let Some(column) = spelling(wanted, columns) else { continue };
            let is_it = |ident: &&mut Ident| {
                let is_there = place.is_none_or(|place| place == ident.span.start.into() || Some(place) == begin);
                is_there && ident.quote_style.is_none() && ident.value.eq_ignore_ascii_case(&wanted.name)
            };
            if let Some(ident) = names.iter_mut().rev().find(is_it) {
                column.clone_into(&mut ident.value);
                ident.quote_style = Some('"');
                is_changed = true;
            }
        }
        ControlFlow::Continue(())
    });
    is_changed
}

/// The only name among the columns that differs from the wanted one in case alone.
fn spelling<'a>(wanted: &Column, columns: &'a [Column]) -> Option<&'a str> {
    let is_it = |column: &&Column| {
        (wanted.relation.is_none() || column.relation == wanted.relation)
            && column.name.eq_ignore_ascii_case(&wanted.name)
    };
    let mut names = columns.iter().filter(is_it).map(|column| column.name.as_str());
    let first = names.next()?;
    names.all(|name| name == first).then_some(first)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::array::{ArrayRef, Int64Array, RecordBatch, StringArray};
    use arrow::util::pretty::pretty_format_batches;
    use datafusion::prelude::{DataFrame, SessionConfig, SessionContext};

    use super::*;

    fn session() -> SessionContext {
        let config = SessionConfig::new().set_bool("datafusion.sql_parser.collect_spans", true);
        let session = SessionContext::new_with_config(config);
        let ids: ArrayRef = Arc::new(Int64Array::from(vec![1, 2]));
        let days: ArrayRef = Arc::new(StringArray::from(vec!["31/12/2025", "01/02/2026"]));
        let lines = RecordBatch::try_from_iter([("OrderID", ids.clone()), ("Unit Price", ids.clone()), ("Day", days)]);
        session.register_batch("lines", lines.unwrap()).unwrap();
        let twice = RecordBatch::try_from_iter([("Id", ids.clone()), ("ID", ids.clone()), ("orderid", ids)]);
        session.register_batch("twice", twice.unwrap()).unwrap();
        session
    }

    async fn answer(text: &str) -> String {
        let state = session().state();
        match query(&state, text).await.map(|plan| DataFrame::new(state.clone(), plan)) {
            Ok(frame) => pretty_format_batches(&frame.collect().await.unwrap()).unwrap().to_string(),
            Err(error) => error.strip_backtrace(),
        }
    }

    #[tokio::test]
    async fn is_distinct_from_binds_more_tightly_than_and() {
        let found = answer("SELECT true IS DISTINCT FROM true AND false AS v").await;
        assert!(found.contains("| false |"), "{found}");
    }

    #[tokio::test]
    async fn many_columns_may_be_compared_in_one_condition() {
        let chain = ["1 IS DISTINCT FROM 1"; 30].join(" OR ");
        let found = answer(&format!("SELECT {chain} OR 1 IS DISTINCT FROM NULL AS v")).await;
        assert!(found.contains("| true |"), "{found}");
        expression(&session().state(), &chain, &DFSchema::empty()).unwrap();
    }

    #[tokio::test]
    async fn columns_are_found_in_any_spelling() {
        for (text, columns) in [
            ("SELECT OrderID AS order_id FROM lines", "| order_id |"),
            (
                "SELECT ORDERID, l.orderid + 1 AS next FROM lines AS l WHERE OrderID > 1 ORDER BY OrderId",
                "| OrderID | next |",
            ),
            ("SELECT orderid FROM (SELECT OrderID AS orderid FROM lines) AS renamed", "| orderid |"),
            ("SELECT l.orderid FROM lines AS l JOIN twice AS t ON l.OrderID = t.OrderID", "| OrderID |"),
            ("WITH x AS (SELECT OrderID FROM lines) SELECT count(orderid) AS n FROM x GROUP BY orderid", "| n |"),
        ] {
            let answer = answer(text).await;
            let found = answer.lines().nth(1).unwrap_or(&answer);
            assert_eq!(found.split_whitespace().collect::<Vec<_>>().join(" "), columns, "{text}");
        }
    }

    #[tokio::test]
    async fn a_name_that_means_two_columns_or_none_stays_an_error() {
        for text in ["SELECT id FROM twice", "SELECT nope FROM lines", "SELECT \"orderId\" FROM lines"] {
            assert!(answer(text).await.contains("No field named"), "{text}");
        }
        assert!(answer("CREATE TABLE x AS SELECT 1").await.contains("not supported"));
    }

    #[tokio::test]
    async fn columns_may_share_a_name() {
        let answer = answer("SELECT 7, 7, OrderID, CAST(OrderID AS INT) FROM lines ORDER BY OrderID LIMIT 1").await;
        let cells = |line: usize| answer.lines().nth(line).unwrap_or(&answer).replace(' ', "");
        assert_eq!((cells(1), cells(3)), ("|7|7|OrderID|CAST(OrderIDASINT)|".to_owned(), "|7|7|1|1|".to_owned()));
    }

    #[tokio::test]
    async fn patterns_have_the_letters_of_spark() {
        let text = "SELECT date_format(to_date(Day, 'dd/MM/yyyy'), 'yyyy-MM') AS month FROM lines ORDER BY 1";
        let found = answer(text).await;
        assert!(found.contains("2025-12") && found.contains("2026-02"), "{found}");
        assert_eq!(answer(&text.replace("dd/MM/yyyy", "%d/%m/%Y")).await, found);
        let wrong = answer("SELECT to_date(Day, 'DD/MM/yyyy') FROM lines").await;
        assert!(wrong.contains("'DD/MM/yyyy' of to_date") && wrong.contains("dd"), "{wrong}");
    }

    #[test]
    fn conditions_too() {
        let session = session();
        let schema = DFSchema::try_from(arrow::datatypes::Schema::new(vec![arrow::datatypes::Field::new(
            "OrderID",
            arrow::datatypes::DataType::Int64,
            true,
        )]));
        let planned = expression(&session.state(), "orderid > 0", &schema.unwrap()).unwrap();
        assert_eq!(planned.to_string(), "OrderID > Int64(0)");
    }
}

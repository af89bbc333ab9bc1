//! Which queries can read only what is new: those that make of new rows alone what they would make of them among all rows.
//! Pure: a walk over the logical plan. Some others can, too, when they are given what new rows need of the others: those that
//! group the changes of a table (`groups`) or join the new rows of two (`joins`).

mod groups;
mod joins;
mod parts;
mod times;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use datafusion::catalog::TableProvider;
use datafusion::common::JoinType;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::logical_expr::{Expr, LogicalPlan, Window};
use lake_engine_base::new_rows::plain_name;
use lake_engine_base::{EngineError, ErrorCode, Result, places};
use lake_engine_unnest::is_domain;
use lake_engine_unnest::shared_rows::as_shared;
use lake_job::{Keyed, OnChange, Table, change};

pub use self::groups::Whole;

/// Refuses the query of a step when it would give another table than over all rows. `streams` has the names by which the
/// session has inputs of which only what is new is read.
///
/// # Errors
/// `invalid-job` (code `incremental-query`), with the place of the input.
pub fn check(table: &Table, query: &LogicalPlan, streams: &BTreeSet<String>) -> Result<()> {
    let Some(first) = table.streams.reads.first() else { return Ok(()) };
    let keyed = table.mode.keyed();
    let (name, message) = match (Check { streams }).rows(query, keys(keyed, query).as_deref()) {
        Ok(Rows::New) => match missing_change(table, keyed, query) {
            None => return Ok(()),
            Some(name) => {
                let why = format!("on_change = \"apply\" needs their column '{name}': add it to SELECT");
                (first.name.to_string(), why)
            }
        },
        Ok(Rows::Whole) => (first.name.to_string(), "no row of the query comes from there".to_owned()),
        Err(Refusal { of, why }) => (of, why),
    };
    let place = table.streams.reads.iter().find(|stream| stream.name.to_string() == name).unwrap_or(first);
    let message = format!("only the new rows of '{name}' are read, and {message}");
    Err(places::at(Some(&place.origin), EngineError::invalid(ErrorCode::IncrementalQuery, message)))
}

/// The query of a step that needs other rows besides the new ones, over both; `None` for any other. `wholes` are tables by the names
/// that plans have for their new rows, and `target` is what the step's table has.
///
/// # Errors
/// As [`groups::by_groups`].
pub fn completed(
    table: &Table,
    query: &LogicalPlan,
    wholes: &BTreeMap<String, Whole>,
    target: Option<Arc<dyn TableProvider>>,
) -> Result<Option<LogicalPlan>> {
    match groups::by_groups(table, query, wholes, target)? {
        Some(plan) => Ok(Some(plan)),
        None => joins::by_joins(table, query, wholes),
    }
}

/// A column about changes that the step needs to apply them, and its query does not give.
fn missing_change(table: &Table, keyed: Option<&Keyed>, query: &LogicalPlan) -> Option<&'static str> {
    let keyed = keyed.filter(|_| table.streams.on_change == OnChange::Apply)?;
    let is_given = |name: &str| query.schema().fields().iter().any(|field| field.name().eq_ignore_ascii_case(name));
    let is_needed = |name: &str| name == change::OP || keyed.sequence_by.iter().any(|by| by.eq_ignore_ascii_case(name));
    change::COLUMNS.into_iter().find(|name| is_needed(name) && !is_given(name))
}

/// The columns of the query that identify a row; `None` when the table has no keys.
fn keys(keyed: Option<&Keyed>, query: &LogicalPlan) -> Option<Vec<Expr>> {
    let columns = query.schema().columns();
    let column = |key: &String| columns.iter().find(|column| column.name.eq_ignore_ascii_case(key)).cloned();
    keyed?.keys.iter().map(|key| column(key).map(Expr::Column)).collect()
}

/// What the rows of a part of a query are made from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Rows {
    /// Each of them from a new row.
    New,
    /// Only from inputs that are read whole.
    Whole,
}

/// Why a query cannot read only what is new.
struct Refusal {
    /// The input, as the job names it.
    of: String,
    why: String,
}

struct Check<'a> {
    streams: &'a BTreeSet<String>,
}

impl Check<'_> {
    /// What the rows of `plan` are made from; `keys` are the keys of the table, as expressions over its columns.
    fn rows(&self, plan: &LogicalPlan, keys: Option<&[Expr]>) -> Result<Rows, Refusal> {
        if is_domain(plan) {
            return Ok(Rows::Whole);
        }
        if let Some(of) = self.in_subquery(plan) {
            return refused(
                of,
                "a subquery inside a condition or an expression would miss the others: join it instead",
            );
        }
        let mut inputs = Vec::new();
        for (at, input) in plan.inputs().into_iter().enumerate() {
            let below: Option<Vec<Expr>> = keys.map(|keys| keys.iter().map(|key| below(plan, at, key)).collect());
            inputs.push(self.rows(input, below.as_deref())?);
        }
        let Some(of) = self.first(plan) else { return Ok(Rows::Whole) };
        match plan {
            LogicalPlan::TableScan(_)
            | LogicalPlan::Projection(_)
            | LogicalPlan::Filter(_)
            | LogicalPlan::Repartition(_)
            | LogicalPlan::Subquery(_)
            | LogicalPlan::SubqueryAlias(_)
            | LogicalPlan::Unnest(_) => Ok(Rows::New),
            LogicalPlan::Extension(_) if as_shared(plan).is_some() => Ok(Rows::New),
            LogicalPlan::Sort(sort) if sort.fetch.is_none() => Ok(Rows::New),
            LogicalPlan::Sort(_) | LogicalPlan::Limit(_) => refused(of, "LIMIT would count anew in each run"),
            LogicalPlan::Distinct(_) => {
                refused(of, "DISTINCT, or a set operation without ALL, would not see that a row is there already")
            }
            LogicalPlan::Aggregate(_) => refused(
                of,
                "an aggregate would not count the others: with mode = \"merge\", on_change = \"apply\" and the columns of GROUP BY \
                 as 'keys', groups of one table are made anew when its rows change; other aggregates read it whole",
            ),
            LogicalPlan::Window(window) => match keys {
                Some(keys) if is_by_keys(window, keys) => Ok(Rows::New),
                Some(_) => refused(of, "a window would not see the others: PARTITION BY the keys of the table"),
                None => refused(of, "a window would not see the others: that goes with mode = \"merge\" by its keys"),
            },
            LogicalPlan::Union(_) if inputs.contains(&Rows::Whole) => {
                refused(of, "the UNION would add all rows of its other part again in each run")
            }
            LogicalPlan::Union(_) => Ok(Rows::New),
            LogicalPlan::Join(join) => joined(join.join_type, &inputs, of),
            _ => refused(of, "the query has a construct that may need the others"),
        }
    }

    /// The first input of `plan` of which only what is new is read.
    fn first(&self, plan: &LogicalPlan) -> Option<String> {
        let mut found = None;
        let walked = plan.apply_with_subqueries(|node| {
            if let LogicalPlan::TableScan(scan) = node
                && self.streams.contains(&scan.table_name.to_string().to_lowercase())
            {
                found = Some(plain_name(&scan.table_name));
                return Ok(TreeNodeRecursion::Stop);
            }
            Ok(if is_domain(node) { TreeNodeRecursion::Jump } else { TreeNodeRecursion::Continue })
        });
        walked.ok().and(found)
    }

    /// The same of the subqueries in the expressions of this node.
    fn in_subquery(&self, plan: &LogicalPlan) -> Option<String> {
        let mut found = None;
        let walked = plan.apply_subqueries(|subquery| {
            found = self.first(subquery);
            Ok(if found.is_some() { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
        });
        walked.ok().and(found)
    }
}

fn refused<T>(of: String, why: &str) -> Result<T, Refusal> {
    Err(Refusal { of, why: why.to_owned() })
}

/// Rows of a join each need a new row on one side, whose partners on the other side are all there.
fn joined(kind: JoinType, inputs: &[Rows], of: String) -> Result<Rows, Refusal> {
    match (inputs, kind) {
        ([_, Rows::New], JoinType::LeftSemi | JoinType::LeftAnti | JoinType::LeftMark) => refused(
            of,
            "a subquery, or a semi or anti join, would miss the others for the rows of its other side: make it an inner join",
        ),
        ([Rows::New, Rows::New], _) => refused(
            of,
            "rows of this JOIN that arrive in different runs would never meet: read one side whole, or make it the inner \
                 join of two Delta tables in mode append",
        ),
        (
            [Rows::New, _],
            JoinType::Inner | JoinType::Left | JoinType::LeftSemi | JoinType::LeftAnti | JoinType::LeftMark,
        )
        | (
            [_, Rows::New],
            JoinType::Inner | JoinType::Right | JoinType::RightSemi | JoinType::RightAnti | JoinType::RightMark,
        ) => Ok(Rows::New),
        _ => refused(
            of,
            "the JOIN would give rows of its other side again in each run: turn it around, or make it inner",
        ),
    }
}

/// Whether all windows look at rows with one key only.
fn is_by_keys(window: &Window, keys: &[Expr]) -> bool {
    window.window_expr.iter().all(|expression| match bare(expression.clone()) {
        Expr::WindowFunction(function) => {
            let by: Vec<Expr> = function.params.partition_by.iter().cloned().map(bare).collect();
            keys.iter().all(|key| by.contains(key))
        }
        _ => false,
    })
}

/// What `expression`, over the columns of `plan`, is over those of its input at this position.
fn below(plan: &LogicalPlan, input: usize, expression: &Expr) -> Expr {
    let made_of = |index: usize| -> Option<Expr> {
        match plan {
            LogicalPlan::Projection(projection) => projection.expr.get(index).cloned().map(bare),
            LogicalPlan::SubqueryAlias(_) | LogicalPlan::Union(_) => {
                let columns = plan.inputs().get(input)?.schema().columns();
                columns.get(index).cloned().map(Expr::Column)
            }
            _ => None,
        }
    };
    // From the leaves up: what a column is made of has columns of the input, which are not looked at again.
    let replaced = expression.clone().transform_up(|node| {
        let inner = match &node {
            Expr::Column(column) => plan.schema().maybe_index_of_column(column).and_then(made_of),
            _ => None,
        };
        Ok(inner.map_or_else(|| Transformed::no(node), Transformed::yes))
    });
    replaced.map_or_else(|_| expression.clone(), |replaced| replaced.data)
}

/// The expression without its name.
fn bare(expression: Expr) -> Expr {
    expression.unalias_nested().data
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use arrow::datatypes::{DataType, Field, Schema};
    use chrono::NaiveDate;
    use datafusion::catalog::MemorySchemaProvider;
    use datafusion::common::TableReference;
    use datafusion::datasource::empty::EmptyTable;
    use datafusion::prelude::SessionContext;
    use lake_engine_base::new_rows::reference;
    use lake_engine_sql::spark_sql;
    use lake_job::{Merge, Missing, Origin, TableName, WriteMode};
    use lake_job_file::LoadOptions;

    use super::*;

    /// A step that reads the new rows of `bronze.orders` and `landing`.
    fn table(mode: WriteMode) -> Table {
        let text = "[job]\nname = \"j\"\n[warehouse]\nroot = \"/lake\"\n[[table]]\nname = \"t\"\nmode = \"append\"\n\
                    sql = \"\"\"SELECT *\nFROM stream(bronze.orders),\n stream(b.landing)\"\"\"\n";
        let options = LoadOptions::new(NaiveDate::MIN, Path::new("/"));
        let pipeline = lake_job_file::parse("job.toml", text, &options, &|_| Err(String::new())).unwrap();
        Table { mode, ..pipeline.tables[0].clone() }
    }

    fn by_id() -> WriteMode {
        let origin = Origin { file: "job.toml".to_owned(), line: 1 };
        let (keys, sequence_by) = (vec!["ID".to_owned()], Vec::new());
        let keyed = Keyed {
            keys,
            null_keys: lake_job::NullKeys::Fail,
            sequence_by,
            delete_when: None,
            late_within_ms: 1,
            origin,
        };
        WriteMode::Merge(Merge { keyed, missing: Missing::Keep })
    }

    async fn checked(mode: WriteMode, sql: &str) -> Result<()> {
        let session = SessionContext::new();
        let columns = [("id", DataType::Int64), ("at", DataType::Int64), ("city", DataType::Utf8)];
        let fields: Vec<Field> = columns.into_iter().map(|(name, kind)| Field::new(name, kind, true)).collect();
        let rows = Arc::new(EmptyTable::new(Arc::new(Schema::new(fields))));
        let name = |schema: &str, table: &str| TableName { schema: schema.to_owned(), table: table.to_owned() };
        let streams = [name("bronze", "orders"), name("b", "landing")].map(|name| reference(&name));
        let plain = TableReference::partial("bronze", "orders");
        for table in streams.iter().chain([&plain]) {
            let catalog = session.catalog("datafusion").unwrap();
            if catalog.schema(table.schema().unwrap()).is_none() {
                catalog.register_schema(table.schema().unwrap(), Arc::new(MemorySchemaProvider::new())).unwrap();
            }
            session.register_table(table.clone(), rows.clone()).unwrap();
        }
        let frame = spark_sql::query(&session, sql).await.unwrap_or_else(|error| panic!("{sql}: {error}"));
        check(&table(mode), frame.logical_plan(), &streams.iter().map(ToString::to_string).collect())
    }

    #[tokio::test]
    async fn queries_that_look_at_each_new_row_alone_are_run() {
        for sql in [
            "SELECT id + 1 AS n, orders.city FROM stream(bronze.orders) WHERE at > 1 ORDER BY id",
            "SELECT n.id FROM stream(bronze.orders) n JOIN bronze.orders o ON o.id = n.id",
            "SELECT n.id, o.city FROM bronze.orders o RIGHT JOIN stream(bronze.orders) n ON o.id = n.id",
            "SELECT n.id FROM stream(bronze.orders) n LEFT JOIN (SELECT id, count(*) AS c FROM bronze.orders GROUP BY id) o \
             ON o.id = n.id",
            "SELECT id FROM stream(bronze.orders) WHERE id NOT IN (SELECT id FROM bronze.orders LIMIT 3)",
            "SELECT id FROM stream(bronze.orders) UNION ALL SELECT id FROM stream(b.landing)",
        ] {
            checked(WriteMode::Append, sql).await.unwrap_or_else(|error| panic!("{sql}: {error}"));
        }
    }

    #[tokio::test]
    async fn queries_that_need_the_other_rows_are_refused_at_their_place() {
        for (sql, line, words) in [
            ("SELECT city, count(*) AS n FROM stream(bronze.orders) GROUP BY city", 9, "an aggregate"),
            ("SELECT DISTINCT city FROM stream(b.landing)", 10, "DISTINCT"),
            ("SELECT id FROM stream(bronze.orders) LIMIT 3", 9, "LIMIT"),
            ("SELECT id FROM stream(bronze.orders) EXCEPT SELECT id FROM bronze.orders", 9, "DISTINCT"),
            ("SELECT id FROM bronze.orders EXCEPT ALL SELECT id FROM stream(bronze.orders)", 9, "its other side"),
            ("SELECT o.id FROM bronze.orders o LEFT JOIN stream(b.landing) n ON o.id = n.id", 10, "its other side"),
            ("SELECT a.id FROM stream(bronze.orders) a JOIN stream(b.landing) b ON a.id = b.id", 9, "never meet"),
            ("SELECT id FROM bronze.orders UNION ALL SELECT id FROM stream(b.landing)", 10, "the UNION"),
            ("SELECT id FROM bronze.orders WHERE id IN (SELECT id FROM stream(b.landing))", 10, "a subquery"),
            ("WITH fresh AS (SELECT * FROM stream(b.landing)) SELECT id FROM bronze.orders", 9, "no row of the query"),
            ("SELECT id, row_number() OVER (PARTITION BY id) AS n FROM stream(bronze.orders)", 9, "a window"),
        ] {
            let error = checked(WriteMode::Append, sql).await.expect_err(sql);
            assert_eq!(error.code(), "incremental-query", "{sql}: {error}");
            let text = error.to_string();
            assert!(
                text.starts_with(&format!("job.toml:{line}: only the new rows of ")) && text.contains(words),
                "{sql}: {text}"
            );
        }
    }

    #[tokio::test]
    async fn windows_are_those_of_the_keys_whatever_they_are_called_on_the_way() {
        let newest = |by: &str| {
            format!(
                "SELECT k AS id, city FROM (SELECT id + 0 AS k, city, row_number() OVER (PARTITION BY {by} ORDER BY at DESC) \
                 AS n FROM stream(bronze.orders) AS o) AS x WHERE n = 1"
            )
        };
        for by in ["id + 0", "city, o.id + 0"] {
            checked(by_id(), &newest(by)).await.unwrap_or_else(|error| panic!("{by}: {error}"));
        }
        for by in ["city", "id"] {
            let error = checked(by_id(), &newest(by)).await.expect_err(by);
            assert!(error.to_string().contains("PARTITION BY the keys"), "{error}");
        }
    }
}

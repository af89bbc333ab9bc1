//! The table that gets rows, and their way to the server. Edge.

use std::collections::{BTreeMap, BTreeSet};

use arrow::datatypes::{DataType, Schema};
use datafusion::physical_plan::SendableRecordBatchStream;
use futures::TryStreamExt as _;
use lake_engine_base::{EngineError, Result};
use lake_engine_mysql::encode::Values;
use lake_engine_mysql::{Session, Typing, identifier, literal};
use lake_job::DatabaseTarget;

use crate::export::Sent;

/// The temporary table in which rows wait.
pub(super) const STAGED: &str = "lake_rows";
/// A statement is sent when it is so long. Servers take at least four times as much.
const STATEMENT_BYTES: usize = 1 << 20;

pub(super) struct Target {
    database: String,
    table: String,
    /// With its database, in quotes.
    pub(super) name: String,
    /// The same for people.
    pub(super) shown: String,
    /// `None` when there is no such table.
    pub(super) engine: Option<Engine>,
    /// The server's name for the collation that compares bytes.
    pub(super) exact_collation: String,
}

pub(super) struct Engine {
    pub(super) is_view: bool,
    pub(super) has_transactions: bool,
}

impl Target {
    pub(super) async fn find(session: &mut Session, to: &DatabaseTarget) -> Result<Self> {
        let database = to.schema.clone().unwrap_or_else(|| session.options().place.database.clone());
        if database.is_empty() {
            let message = format!("neither the url nor the name {} has a database: write database.table", to.table);
            return Err(EngineError::not_found("export-schema", message));
        }
        let (name, shown) =
            (format!("{}.{}", identifier(&database), identifier(&to.table)), format!("{database}.{}", to.table));
        let collations = "SELECT collation_name FROM information_schema.collations \
                          WHERE collation_name IN ('utf8mb4_0900_bin', 'utf8mb4_nopad_bin')";
        let exact_collation =
            session.strings(collations).await?.concat().pop().unwrap_or_else(|| "utf8mb4_bin".to_owned());
        let mut target = Self { database, table: to.table.clone(), name, shown, engine: None, exact_collation };
        let query = format!(
            "SELECT table_type = 'VIEW', e.transactions = 'YES' FROM information_schema.tables t \
             LEFT JOIN information_schema.engines e ON e.engine = t.engine WHERE {}",
            target.condition(&target.table)
        );
        if let [is_view, has_transactions] = session.strings(&query).await?.concat().as_slice() {
            target.engine = Some(Engine { is_view: is_view == "1", has_transactions: has_transactions == "1" });
        }
        Ok(target)
    }

    /// Another table of its database.
    pub(super) fn qualify(&self, table: &str) -> String {
        format!("{}.{}", identifier(&self.database), identifier(table))
    }

    /// What finds a table of its database in `information_schema`.
    pub(super) fn condition(&self, table: &str) -> String {
        format!("table_schema = {} AND table_name = {}", literal(&self.database), literal(table))
    }

    /// Whether a foreign key of another table refers to it.
    pub(super) async fn is_referenced(&self, session: &mut Session) -> Result<bool> {
        let query = format!(
            "SELECT 1 FROM information_schema.key_column_usage WHERE referenced_table_schema = {} AND referenced_table_name = {} \
             AND NOT ({}) LIMIT 1",
            literal(&self.database),
            literal(&self.table),
            self.condition(&self.table)
        );
        Ok(!session.strings(&query).await?.is_empty())
    }

    /// Refuses columns that it lacks or would round to whole numbers, and `keys` that do not find its rows.
    pub(super) async fn check_columns(&self, session: &mut Session, rows: &Schema, keys: &[String]) -> Result<()> {
        let query = format!(
            "SELECT LOWER(column_name), data_type, extra FROM information_schema.columns WHERE {}",
            self.condition(&self.table)
        );
        let (columns, mut counter) = (session.strings(&query).await?, None);
        let mut types = BTreeMap::new();
        for column in &columns {
            let [name, kind, extra] = column.as_slice() else { continue };
            types.insert(name, kind);
            counter = counter.or(extra.contains("auto_increment").then_some(name));
        }
        for field in rows.fields() {
            let (name, shown, given) = (field.name().to_lowercase(), &self.shown, field.data_type());
            counter = counter.filter(|counter| **counter != name);
            let Some(kind) = types.get(&name) else {
                let message =
                    format!("table {shown} has no column '{name}': add it there, or leave it out of the query");
                return Err(EngineError::invalid("export-column", message));
            };
            let has_fraction = given.is_floating() || matches!(given, DataType::Decimal128(_, 1..));
            if has_fraction && ["tinyint", "smallint", "mediumint", "int", "bigint"].contains(&kind.as_str()) {
                let message = format!(
                    "column '{name}' of table {shown} is {kind}, and would round the values: cast them in the query"
                );
                return Err(EngineError::invalid("export-type", message));
            }
        }
        if keys.is_empty() { Ok(()) } else { self.check_keys(session, keys, counter).await }
    }

    /// The server updates the row that any unique index finds. One with a `counter`, which the server fills itself, finds none.
    async fn check_keys(&self, session: &mut Session, keys: &[String], counter: Option<&String>) -> Result<()> {
        let query = format!(
            "SELECT index_name, IF(sub_part IS NULL, LOWER(column_name), '') FROM information_schema.statistics \
             WHERE {} AND non_unique = 0",
            self.condition(&self.table)
        );
        let mut indexes: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for row in session.strings(&query).await? {
            if let Ok([index, column]) = <[String; 2]>::try_from(row) {
                indexes.entry(index).or_default().insert(column);
            }
        }
        let wanted: BTreeSet<String> = keys.iter().map(|key| key.to_lowercase()).collect();
        let is_harmless = |columns: &BTreeSet<String>| {
            columns.is_superset(&wanted) || counter.is_some_and(|name| columns.contains(name))
        };
        let problem = match indexes.iter().find(|(_, columns)| !is_harmless(columns)) {
            _ if !indexes.values().any(|columns| *columns == wanted) => {
                "no unique index on just these columns: add one".to_owned()
            }
            Some((index, _)) => {
                format!("the unique index {index} too, by which the server would update other rows: drop it")
            }
            None => return Ok(()),
        };
        Err(EngineError::invalid(
            "export-keys",
            format!("'keys' are ({}), and table {} has {problem}", keys.join(", "), self.shown),
        ))
    }
}

pub(super) fn column_list(columns: &Schema) -> String {
    columns.fields().iter().map(|field| identifier(field.name())).collect::<Vec<_>>().join(", ")
}

/// Inserts the rows into the columns of their names.
pub(super) async fn insert_rows(
    session: &mut Session,
    table: &str,
    mut rows: SendableRecordBatchStream,
    typing: &Typing,
) -> Result<Sent> {
    let (start, zone) =
        (format!("INSERT INTO {table} ({}) VALUES", column_list(&rows.schema())), typing.zone(session.options()));
    let (mut sent, mut statement) = (Sent::default(), String::new());
    while let Some(batch) = rows.try_next().await? {
        let values = Values::new(&batch, &zone)?;
        for row in 0..batch.num_rows() {
            statement.push_str(if statement.is_empty() { &start } else { "," });
            values.write_row(row, &mut statement)?;
            if statement.len() >= STATEMENT_BYTES {
                flush(session, &mut statement, &mut sent).await?;
            }
        }
        sent.rows += batch.num_rows() as u64;
    }
    if !statement.is_empty() {
        flush(session, &mut statement, &mut sent).await?;
    }
    Ok(sent)
}

async fn flush(session: &mut Session, statement: &mut String, sent: &mut Sent) -> Result<()> {
    session.run(statement).await?;
    sent.bytes += statement.len() as u64;
    statement.clear();
    if session.has_warnings() && sent.warnings.is_empty() {
        let first = session.strings("SHOW WARNINGS LIMIT 1").await?.concat().pop();
        sent.warnings
            .extend(first.map(|text| format!("the server has rounded or cut values ({text}): do that in the query")));
    }
    Ok(())
}

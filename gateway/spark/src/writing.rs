//! Writes the rows of data frames into tables and folders. Edge.

use arrow::datatypes::Schema;
use lake_engine_base::sql_type::sql_type;
use lake_engine_connectors::export::Found;
use lake_engine_delta::Snapshot;
use lake_engine_warehouse::Answer;
use lake_proto::{ErrorClass, Fault};

use super::answers::{lend, run};
use super::client::Client;
use super::columns::plain;
use super::comments::unconditional;
use super::names::same;
use super::problem::unsupported;
use super::rows::Rows;
use super::saved::{INSERT_OVERWRITE, Save, Target, in_partitions};
use super::settings::OVERWRITE;
use super::shown::{entry, opened};
use super::statement::parts;
use super::words::{joined, name};

/// Writes rows into a table or a folder.
///
/// # Errors
/// What is wrong with the rows or the table; those of the store.
pub(super) async fn write(client: &Client, save: Save) -> Result<(), Fault> {
    let Save { query, table, target, is_dynamic, then } = save;
    let _lent = lend(client, query.lent).await?;
    let text = query.text.trim_end().trim_end_matches(';');
    let create = |how: &str, options: &str| format!("CREATE {how} {table}{options} AS {text}");
    let is_set = || client.settings().get(OVERWRITE).is_some_and(|mode| mode.eq_ignore_ascii_case("dynamic"));
    let statement = match replacing(target, is_dynamic.unwrap_or_else(is_set))? {
        Target::Files(folder, found) => {
            return match client.run(text).await? {
                Answer::Rows(rows) => client.files.write(*folder, found, rows).await,
                Answer::Done { .. } => Err(unsupported("the answer of a command in files", "write a query")),
            };
        }
        Target::Changed => text.to_owned(),
        Target::Created { how, options } => create(how, &options),
        Target::Overwritten { options } => create("OR REPLACE TABLE", &options),
        Target::Replaced { options } => {
            client.columns(&format!("SELECT * FROM {table}")).await?;
            create("OR REPLACE TABLE", &options)
        }
        Target::Partitions { is_by_place, options } => match (partitioned(client, &table).await?, options) {
            (Some(found), _) => replaced(client, &table, &found, text, is_by_place).await?,
            (None, Some(options)) => create("OR REPLACE TABLE", &options),
            (None, None) if is_by_place => format!("{INSERT_OVERWRITE} {table} {text}"),
            (None, None) => format!("{INSERT_OVERWRITE} {table} ({}) {text}", names(client, text).await?),
        },
        Target::Filled => format!("{INSERT_OVERWRITE} {table} ({}) {text}", names(client, text).await?),
        Target::ByPlace { word } => format!("{word} {table} {text}"),
        Target::ByName { options, may_grow } => {
            match (client.columns(&format!("SELECT * FROM {table}")).await, options) {
                (Err(fault), Some(options)) if fault.class == ErrorClass::NotFound => create("TABLE", &options),
                // Who may not read a table may still add rows. What else is wrong with it, INSERT finds, too.
                (there, _) => {
                    if let (Ok(there), true) = (there, may_grow) {
                        grow(client, &table, &there, text).await?;
                    }
                    format!("INSERT INTO {table} ({}) {text}", names(client, text).await?)
                }
            }
        }
    };
    run_with(client, &statement, &then).await?;
    Ok(())
}

/// Runs a statement, and others after it about what it has made. What was there, and stays as it is, gets none of them.
///
/// # Errors
/// Those of the statements.
pub(super) async fn run_with(client: &Client, text: &str, then: &[String]) -> Result<Rows, Fault> {
    let made = if then.is_empty() { None } else { unconditional(text) };
    let rows = match made {
        // The engine says that a name is taken only where there is no IF NOT EXISTS.
        Some(made) => match run(client, &made).await {
            Err(fault) if ["table-exists", "view-exists"].contains(&fault.code.as_str()) => {
                return run(client, text).await;
            }
            made => made?,
        },
        None => run(client, text).await?,
    };
    for statement in then {
        run(client, statement).await?;
    }
    Ok(rows)
}

/// The target of rows that overwrite others, which are those of their partitions if that `is_dynamic`.
fn replacing(target: Target, is_dynamic: bool) -> Result<Target, Fault> {
    Ok(match target {
        Target::Files(folder, Found::Replace) if is_dynamic && !folder.partition_by.is_empty() => {
            let instead = format!("set {OVERWRITE} to static to replace the whole folder, or write a table");
            return Err(unsupported("replacing some partitions of a folder of files", &instead));
        }
        Target::Filled if is_dynamic => Target::Partitions { is_by_place: false, options: None },
        Target::Overwritten { options } if is_dynamic => {
            Target::Partitions { is_by_place: false, options: Some(options) }
        }
        Target::ByPlace { word: INSERT_OVERWRITE } if is_dynamic => {
            Target::Partitions { is_by_place: true, options: None }
        }
        other => other,
    })
}

/// Gives a table the columns that only the rows of a query have.
async fn grow(client: &Client, table: &str, there: &Schema, query: &str) -> Result<(), Fault> {
    let rows = client.columns(query).await?;
    let is_new = |column: &str| !there.fields().iter().any(|field| same(field.name(), column));
    let new = rows.fields().iter().filter(|field| is_new(field.name()));
    let new = new.map(|field| format!("ADD COLUMN {} {}", name(field.name()), sql_type(&plain(field.data_type()))));
    let new: Vec<String> = new.collect();
    if !new.is_empty() {
        run(client, &format!("ALTER TABLE {table} {}", new.join(", "))).await?;
    }
    Ok(())
}

/// The statement that puts rows in the place of those of their partitions.
async fn replaced(
    client: &Client,
    table: &str,
    found: &Snapshot,
    query: &str,
    is_by_place: bool,
) -> Result<String, Fault> {
    let columns: Vec<&str> = found.schema().fields().iter().map(|field| field.name().as_str()).collect();
    if !is_by_place {
        let rows = client.columns(query).await?;
        if let Some(field) = rows.fields().iter().find(|field| !columns.iter().any(|column| same(column, field.name())))
        {
            let message = format!("table {table} has no column '{}': it has {}", field.name(), columns.join(", "));
            return Err(Fault::new(ErrorClass::InvalidJob, "write-columns", message));
        }
        return Ok(in_partitions(table, found.partition_columns(), query));
    }
    let query = format!("SELECT * FROM ({query}\n) AS q({})", joined(columns, ", "));
    Ok(in_partitions(table, found.partition_columns(), &query))
}

/// A table by its name in SQL, if it is there and has partitions.
async fn partitioned(client: &Client, table: &str) -> Result<Option<Snapshot>, Fault> {
    let parts = parts(&client.named(table).await?).unwrap_or_default();
    let found = opened(client, entry(client, &parts).await?.as_ref()).await?;
    Ok(found.filter(|table| !table.partition_columns().is_empty()))
}

/// The names of a query's columns.
async fn names(client: &Client, query: &str) -> Result<String, Fault> {
    let columns = client.columns(query).await?;
    Ok(joined(columns.fields().iter().map(|field| field.name()), ", "))
}

#[cfg(test)]
mod tests {
    use lake_job::{ExportFormat, FilesTarget};

    use super::*;

    #[test]
    fn partitions_of_a_folder_do_not_go_where_a_session_keeps_them() {
        for (is_dynamic, columns, is_refused) in
            [(true, vec!["day"], true), (true, vec![], false), (false, vec!["day"], false)]
        {
            let partition_by = columns.into_iter().map(str::to_owned).collect();
            let folder = FilesTarget { url: "file:///out".to_owned(), format: ExportFormat::Parquet, partition_by };
            let target = replacing(Target::Files(Box::new(folder), Found::Replace), is_dynamic);
            assert_eq!(target.is_err(), is_refused);
        }
    }
}

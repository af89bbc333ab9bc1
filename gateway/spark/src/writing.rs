//! Writes the rows of data frames into tables and folders. Edge.

use lake_engine_connectors::export::Found;
use lake_engine_warehouse::{Answer, Creation, Matching, TableWrite};
use lake_proto::{ErrorClass, Fault};

use super::answers::{lend, run};
use super::client::Client;
use super::comments::unconditional;
use super::problem::{MISMATCH, unsupported};
use super::rows::Rows;
use super::saved::{Save, Target};
use super::settings::OVERWRITE;

/// The format of a writer that names none.
const DEFAULT_FORMAT: &str = "spark.sql.sources.default";

/// Writes rows into a table or a folder.
///
/// # Errors
/// What is wrong with the rows or the table; those of the store.
pub(super) async fn write(client: &Client, save: Save) -> Result<(), Fault> {
    let Save { query, table, target, then } = save;
    let _lent = lend(client, query.lent).await?;
    let text = query.text.trim_end().trim_end_matches(';');
    let is_dynamic = client.settings().get(OVERWRITE).is_some_and(|mode| mode.eq_ignore_ascii_case("dynamic"));
    match replacing(target, is_dynamic)? {
        Target::Files(folder, found) => match client.run(text).await? {
            Answer::Rows(rows) => client.files.write(*folder, found, rows).await,
            Answer::Done { .. } => Err(unsupported("the answer of a command in files", "write a query")),
        },
        Target::Changed => run_with(client, text, &then).await.map(drop),
        Target::Table(write) => {
            Box::pin(write_table(client, &table, text, TableWrite { column_metadata: query.metadata, ..*write })).await
        }
    }
}

async fn write_table(client: &Client, table: &str, query: &str, mut write: TableWrite) -> Result<(), Fault> {
    let is_delta =
        client.settings().own().get(DEFAULT_FORMAT).is_some_and(|format| format.eq_ignore_ascii_case("delta"));
    if is_delta && write.matching == Matching::LikeParquet {
        write.matching = Matching::ByName;
    }
    if write.location.is_some() && write.creation == Creation::InCatalog && write.matching == Matching::LikeParquet {
        let instead = "write format(\"delta\"), or save the files by their path without a table";
        return Err(unsupported("saveAsTable() of plain files with the option path", instead));
    }
    let condition = write.replace_where.clone();
    client.write(table, query, write).await.map_err(|fault| match condition {
        Some(condition) if fault.code == "constraint" && fault.message.contains("replace_where (") => {
            let message = format!("{MISMATCH}, {condition}: leave it out, or replace more rows; nothing was written");
            Fault::new(ErrorClass::InvalidJob, "sql-runtime", message)
        }
        _ => fault,
    })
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
        other => other,
    })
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

//! `df.write.jdbc` for MySQL and MariaDB. A table that is there keeps its rows until the last new one has arrived. Edge.

use arrow::datatypes::Schema;
use datafusion::physical_plan::SendableRecordBatchStream;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_mysql::encode::column_type;
use lake_engine_mysql::{Purpose, Session, Typing, identifier};
use lake_engine_stores::Stores;
use lake_proto::ErrorClass;
use uuid::Uuid;

use super::target::{STAGED, Target, column_list, insert_rows};
use crate::export::{DatabaseTable, Found, Replacement};

/// Writes the rows, and makes the table where it is missing.
///
/// # Errors
/// `conflict` (code `table-exists`) for a table that is refused; `invalid-job` for columns that do not fit; the server's class.
pub async fn save_mysql_table(
    stores: &Stores,
    to: &DatabaseTable,
    typing: &Typing,
    found: Found,
    rows: SendableRecordBatchStream,
) -> Result<()> {
    let session = &mut Box::pin(Session::open(stores, &to.target.connection, Purpose::Write, typing)).await?;
    let target = Target::find(session, &to.target).await?;
    let (name, shown, definitions) = (&target.name, &target.shown, definitions(&rows.schema(), to, typing)?);
    let Some(engine) = &target.engine else { return create(session, name, &definitions, rows, typing).await };
    match found {
        Found::Leave => Ok(()),
        Found::Refuse => {
            let message = format!("table {shown} already exists: write mode('append') or mode('overwrite')");
            Err(EngineError::new(ErrorClass::Conflict, ErrorCode::TableExists, message))
        }
        Found::Keep => append(session, name, rows, typing).await,
        Found::Replace if engine.is_view || target.is_referenced(session).await? => {
            let message =
                format!("{shown} is a view, or a foreign key refers to it, so it cannot be overwritten: append to it");
            Err(EngineError::invalid("export-table", message))
        }
        Found::Replace if to.replacement == Replacement::Recreate => {
            let [new, old] =
                ["staging", "replaced"].map(|role| target.qualify(&format!("lake_{role}_{}", Uuid::new_v4().simple())));
            create(session, &new, &definitions, rows, typing).await?;
            let swapped = session.run(&format!("RENAME TABLE {name} TO {old}, {new} TO {name}")).await;
            swapped.and(session.run(&format!("DROP TABLE IF EXISTS {old}, {new}")).await)
        }
        Found::Replace => {
            let (staged, list) = (target.qualify(STAGED), column_list(&rows.schema()));
            session.run(&format!("CREATE TEMPORARY TABLE {staged} SELECT {list} FROM {name} LIMIT 0")).await?;
            insert_rows(session, &staged, rows, typing).await?;
            let insert = format!("INSERT INTO {name} ({list}) SELECT {list} FROM {staged}");
            // TRUNCATE cannot be taken back, and DELETE neither resets AUTO_INCREMENT nor keeps triggers quiet. So it is only a trial.
            if engine.has_transactions {
                session.run(&format!("START TRANSACTION; DELETE FROM {name}; {insert}; ROLLBACK")).await?;
            }
            session.run(&format!("TRUNCATE TABLE {name}; {insert}")).await
        }
    }
}

async fn create(
    session: &mut Session,
    name: &str,
    definitions: &str,
    rows: SendableRecordBatchStream,
    typing: &Typing,
) -> Result<()> {
    session.run(&format!("CREATE TABLE {name} ({definitions})")).await?;
    let filled = append(session, name, rows, typing).await;
    if filled.is_err()
        && let Err(error) = session.run(&format!("ROLLBACK; DROP TABLE {name}")).await
    {
        tracing::warn!(table = name, %error, "an empty table could not be dropped");
    }
    filled
}

async fn append(session: &mut Session, name: &str, rows: SendableRecordBatchStream, typing: &Typing) -> Result<()> {
    session.run("START TRANSACTION").await?;
    insert_rows(session, name, rows, typing).await?;
    session.run("COMMIT").await
}

fn definitions(columns: &Schema, to: &DatabaseTable, typing: &Typing) -> Result<String> {
    if let Some((name, _)) = to
        .column_types
        .iter()
        .find(|(name, _)| !columns.fields().iter().any(|field| field.name().eq_ignore_ascii_case(name)))
    {
        return Err(EngineError::invalid(
            "export-column",
            format!("createTableColumnTypes names '{name}', which the rows do not have"),
        ));
    }
    let mut definitions = Vec::new();
    for field in columns.fields() {
        let given = to.column_types.iter().find(|(name, _)| name.eq_ignore_ascii_case(field.name()));
        let kind = column_type(field, typing).map(|usual| given.map_or(usual, |(_, kind)| kind.clone()))?;
        definitions.push(format!(
            "{} {kind}{}",
            identifier(field.name()),
            if field.is_nullable() { "" } else { " NOT NULL" }
        ));
    }
    Ok(definitions.join(", "))
}

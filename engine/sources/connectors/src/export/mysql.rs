//! Rows into a table of MySQL or MariaDB. Edge.
//!
//! As for PostgreSQL, the rows wait in a temporary table, and one transaction leaves the run's mark and moves them into the target.
//! But these servers commit at CREATE TABLE, so a new target is there, without rows, a moment before that.

mod marks;
pub(super) mod save;
mod target;

use arrow::datatypes::{DataType, Schema};
use datafusion::physical_plan::SendableRecordBatchStream;
use lake_engine_base::batches::plain;
use lake_engine_base::{EngineError, Result};
use lake_engine_mysql::encode::column_type;
use lake_engine_mysql::{Purpose, Session, Typing, identifier};
use lake_engine_stores::Stores;
use lake_job::{DatabaseTarget, ExportMode};
use lake_proto::{ErrorClass, point};

use self::marks::Marks;
use self::target::{STAGED, Target, column_list, insert_rows};
use super::marks::{Claim, overtaken};
use super::{Permission, Run, Sent};

/// Looks whether the target takes rows with these columns. Nothing of it changes.
pub(super) async fn check(stores: &Stores, to: &DatabaseTarget, run: &Run, columns: &Schema) -> Result<()> {
    let (mut session, target) = open(stores, to).await?;
    prepare(&mut session, &target, to, run, columns).await.map(drop)
}

/// Sends the rows, unless this run has done so before.
pub(super) async fn send(
    stores: &Stores,
    to: &DatabaseTarget,
    run: &Run,
    rows: SendableRecordBatchStream,
    permission: Permission<'_>,
) -> Result<Sent> {
    let (mut session, target) = open(stores, to).await?;
    let (marks, repeat) = (Marks::beside(&target, run), Sent { is_repeat: true, ..Sent::default() });
    marks.create(&mut session).await?;
    if marks.last(&mut session).await? == Some(run.number) {
        return Ok(repeat);
    }
    let columns = rows.schema();
    let statements = prepare(&mut session, &target, to, run, &columns).await?;
    let sent = insert_rows(&mut session, &target.qualify(STAGED), rows, &Typing::Job).await?;
    permission.await?;
    if target.engine.is_none() {
        session
            .run(&format!("CREATE TABLE IF NOT EXISTS {} {}", target.name, new_table(&columns, &to.keys, &target)?))
            .await?;
    }
    // From here on others may wait for this session: the server ends it when this process hangs.
    session.run("SET wait_timeout = 60; START TRANSACTION").await?;
    match marks.leave(&mut session, to.mode, sent.rows.cast_signed()).await? {
        Claim::Granted => session.run(&statements).await?,
        Claim::Done => return Ok(repeat),
        Claim::Overtaken => return Err(overtaken(&target.shown)),
    }
    point::reached("export-before-commit");
    if let Err(error) = session.run("COMMIT").await {
        // When the answer is lost, the mark says what came of it.
        if error.class() != ErrorClass::Unavailable
            || last_run(stores, to, run).await.unwrap_or_default() != Some(run.number)
        {
            return Err(error);
        }
    }
    point::reached("export-after-commit");
    Ok(sent)
}

/// Whether this run has sent its rows; when it has not, it never will.
pub(super) async fn settle(stores: &Stores, to: &DatabaseTarget, run: &Run) -> Result<bool> {
    let (mut session, target) = open(stores, to).await?;
    let marks = Marks::beside(&target, run);
    marks.create(&mut session).await?;
    session.run("START TRANSACTION").await?;
    let claim = marks.leave(&mut session, to.mode, super::marks::FENCED).await?;
    session.run("COMMIT").await.map(|()| claim == Claim::Done)
}

/// Whether some run of the export has sent its rows.
pub(super) async fn is_done(stores: &Stores, to: &DatabaseTarget, run: &Run) -> Result<bool> {
    Ok(last_run(stores, to, run).await?.is_some())
}

async fn last_run(stores: &Stores, to: &DatabaseTarget, run: &Run) -> Result<Option<i64>> {
    let (mut session, target) = open(stores, to).await?;
    Marks::beside(&target, run).last(&mut session).await
}

async fn open(stores: &Stores, to: &DatabaseTarget) -> Result<(Session, Target)> {
    let mut session = Box::pin(Session::open(stores, &to.connection, Purpose::Write, &Typing::Job)).await?;
    let target = Target::find(&mut session, to).await?;
    Ok((session, target))
}

/// Makes the table in which the rows wait, and gives the statements that move them. Its key refuses NULL, and rows that the target
/// would take for one.
async fn prepare(
    session: &mut Session,
    target: &Target,
    to: &DatabaseTarget,
    run: &Run,
    columns: &Schema,
) -> Result<String> {
    let (name, staged, list) = (&target.name, target.qualify(STAGED), column_list(columns));
    let definitions = new_table(columns, &to.keys, target)?;
    let insert = format!("INSERT INTO {name} ({list}) SELECT {list} FROM {staged}");
    let update = |field: &arrow::datatypes::FieldRef| format!("{name}.{0} = {staged}.{0}", identifier(field.name()));
    let statements = match to.mode {
        ExportMode::Append => vec![insert],
        ExportMode::Replace => vec![format!("DELETE FROM {name}"), insert],
        ExportMode::Upsert => {
            let updates: Vec<String> = columns.fields().iter().map(update).collect();
            vec![format!("{insert} ON DUPLICATE KEY UPDATE {}", updates.join(", "))]
        }
    };
    let Some(engine) = &target.engine else {
        session.run(&format!("CREATE TEMPORARY TABLE {staged} {definitions}")).await?;
        return Ok(statements.join("; "));
    };
    if !engine.has_transactions {
        let message =
            format!("{} is a view, or a table without transactions: export to a table of InnoDB", target.shown);
        return Err(EngineError::invalid("export-table", message));
    }
    target.check_columns(session, columns, &to.keys).await?;
    Marks::beside(target, run).check_owner(session, to.mode).await?;
    let key = if to.keys.is_empty() { String::new() } else { format!("({})", primary_key(&to.keys)) };
    session.run(&format!("CREATE TEMPORARY TABLE {staged} {key} SELECT {list} FROM {name} LIMIT 0")).await?;
    for statement in &statements {
        session.run(&format!("EXPLAIN {statement}")).await?;
    }
    Ok(statements.join("; "))
}

/// What follows the name in CREATE TABLE.
fn new_table(columns: &Schema, keys: &[String], target: &Target) -> Result<String> {
    if let Some(key) =
        keys.iter().find(|key| !columns.fields().iter().any(|field| field.name().eq_ignore_ascii_case(key)))
    {
        return Err(EngineError::invalid(
            "export-keys",
            format!("'keys' names column '{key}', which the rows do not have"),
        ));
    }
    let mut definitions = Vec::new();
    for field in columns.fields() {
        let is_key = keys.iter().any(|key| key.eq_ignore_ascii_case(field.name()));
        let kind = match plain(field.data_type()) {
            // An index needs a length, and keys that differ by case or by trailing spaces are other keys.
            DataType::Utf8 | DataType::LargeUtf8 | DataType::Utf8View if is_key => {
                format!("VARCHAR(255) COLLATE {}", target.exact_collation)
            }
            DataType::Binary | DataType::LargeBinary | DataType::BinaryView if is_key => "VARBINARY(255)".to_owned(),
            _ => column_type(field, &Typing::Job)?,
        };
        definitions.push(format!("{} {kind}", identifier(field.name())));
    }
    definitions.extend((!keys.is_empty()).then(|| primary_key(keys)));
    Ok(format!("({}) ENGINE = InnoDB CHARACTER SET utf8mb4", definitions.join(", ")))
}

fn primary_key(keys: &[String]) -> String {
    format!("PRIMARY KEY ({})", keys.iter().map(|key| identifier(key)).collect::<Vec<_>>().join(", "))
}

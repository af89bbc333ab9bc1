//! Statements other than queries, as functions over a [`Session`] or the part of it that they need. Edge.
//!
//! They are authorized before this file chooses the function.

pub(crate) mod access;
mod buckets;
pub(crate) mod char_types;
pub(crate) mod commit;
pub(crate) mod copy;
pub(crate) mod ddl;
pub(crate) mod dml;
pub(crate) mod file_tables;
mod identity;
pub(crate) mod maintenance;
pub(crate) mod roles;
pub(crate) mod routines;
pub(crate) mod show;
mod strict_assignment;
pub(crate) mod writes;

use arrow::array::RecordBatch;
use arrow::datatypes::Schema;
use datafusion::logical_expr::ExplainOption;
use datafusion::physical_plan::memory::MemoryStream;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_session::planning;
use lake_engine_tables::catalog::Outside;
use lake_job::{Language, TableName};

use self::show::output;
use crate::Answer;
use crate::commands::access::grant_rights;
use crate::commands::ddl::alter_table::alter_table;
use crate::commands::ddl::create_table::{create_table, register_table};
use crate::commands::ddl::drop::{drop_schema, drop_table};
use crate::commands::ddl::locations::create_schema;
use crate::commands::ddl::materialized::create_materialized;
use crate::commands::ddl::relations::run_relation_command;
use crate::commands::ddl::views::{
    check_replacement, create_temporary_view, create_view, define_view, rename_temporary_view,
};
use crate::commands::ddl::{edit_catalog, refresh_table, rename_table};
use crate::commands::dml::{insert_all, insert_into, truncate};
use crate::commands::maintenance::delta::run_delta_command;
use crate::commands::maintenance::maintain_table;
use crate::commands::maintenance::spark::maintain_as_delta;
use crate::planner::view::{Planned, as_stored};
use crate::session::Session;
use crate::statement::bound::{BoundStatement, refused};

pub(super) fn no_schema(name: &str) -> EngineError {
    EngineError::not_found(ErrorCode::Schema, format!("there is no schema {name}: SHOW SCHEMAS lists them"))
}

/// The refusal to drop or rename a table whose place the warehouse does not decide.
pub(super) fn is_elsewhere(name: &TableName) -> EngineError {
    refused(&match Outside::location(name) {
        Some(url) => format!("the table at '{url}' is outside the warehouse: remove or move its files in the store"),
        None => format!("a job says where table {name} is: remove or rename it there"),
    })
}

/// A table was made of so many rows; `None` when there was one.
pub(super) fn made(command: &str, rows: Option<u64>) -> Answer {
    match rows.filter(|_| command == "SELECT") {
        Some(rows) => Answer::Done { command: command.to_owned(), rows: Some(rows), changes: None },
        None => done("CREATE TABLE"),
    }
}

pub(super) fn done(command: &str) -> Answer {
    Answer::Done { command: command.to_owned(), rows: None, changes: None }
}

pub(crate) async fn run_planned(session: &Session, statement: &BoundStatement, mut planned: Planned) -> Result<Answer> {
    if matches!(statement, BoundStatement::CreateTable { .. } | BoundStatement::AlterTable { .. }) {
        planned.plan = as_stored(planned.plan, session.language)?;
    }
    match statement {
        BoundStatement::Explain { verbose, analyze, format, query: _ } => {
            let options = ExplainOption::default().with_verbose(*verbose).with_analyze(*analyze);
            Box::pin(session.explain(planned, options.with_format(format.clone()))).await
        }
        BoundStatement::DescribeQuery(_) => stream(show::describe_query(session, planned)?),
        BoundStatement::CreateView { name, query, clauses, mode, is_temporary: _ } if clauses.is_materialized => {
            Box::pin(create_materialized(session, name, query, planned, clauses, *mode)).await
        }
        BoundStatement::CreateView { name, query, clauses, mode, is_temporary } => {
            if !is_temporary {
                Box::pin(session.check_stored_query(query)).await?;
            }
            Box::pin(check_replacement(session, statement, &planned.plan)).await?;
            let view = define_view(session.language, planned, clauses, *is_temporary)?;
            match is_temporary {
                true => create_temporary_view(session, name, view, *mode),
                false => Box::pin(create_view(session, name, view, clauses, *mode)).await,
            }
        }
        BoundStatement::CreateTable { name, query, clauses, mode, is_temporary, command } => {
            if !session.answers_as_delta() && session.language != Language::Postgres {
                writes::check_names(query, &clauses.unnamed, name, &planned.plan)?;
            }
            if !clauses.ignored.is_empty() {
                *session.warning.lock() =
                    Some(format!("{} has no effect on a Delta table: leave it out", clauses.ignored.join(", ")));
            }
            match is_temporary {
                true => {
                    Box::pin(ddl::temporary::create_temporary_table(session, name, planned, clauses, *mode, command))
                        .await
                }
                false => Box::pin(create_table(session, name, planned, clauses, *mode, command)).await,
            }
        }
        BoundStatement::AlterTable { name, alteration, if_exists, query: _ } => {
            let added = planning::columns(&planned.context, &planned.plan)?;
            Box::pin(alter_table(session, name, alteration, &added, *if_exists)).await
        }
        BoundStatement::Insert { insert, query: _ } => Box::pin(insert_into(session, insert, planned)).await,
        _ => Err(EngineError::internal("a command was planned")),
    }
}

pub(crate) async fn run_command(session: &Session, statement: &BoundStatement) -> Result<Answer> {
    let batch = match statement {
        BoundStatement::Show(asked, spark) => Box::pin(show::run(session, asked, spark.as_deref())).await?,
        BoundStatement::Delta(command) => return Box::pin(run_delta_command(session, command)).await,
        BoundStatement::Maintenance(upkeep) if session.answers_as_delta() => {
            Box::pin(maintain_as_delta(session, upkeep)).await?
        }
        BoundStatement::Maintenance(upkeep) => {
            let words = Box::pin(maintain_table(session, upkeep)).await?;
            if !upkeep.is_dry_run {
                return Ok(done(words.trim_end()));
            }
            output::trial(&words)?
        }
        BoundStatement::MultiInsert(inserts) => return Box::pin(insert_all(session, inserts)).await,
        BoundStatement::Function(statement, text) => {
            return Box::pin(session.run_function_statement(statement, text)).await;
        }
        BoundStatement::Relations(command) => return Box::pin(run_relation_command(session, command)).await,
        BoundStatement::Truncate(name) => return Box::pin(truncate(session, name)).await,
        BoundStatement::DropTable { name, if_exists, is_purge } => {
            return Box::pin(drop_table(session, name, *if_exists, *is_purge)).await;
        }
        BoundStatement::Rename { from, to, is_temporary: true, if_exists: _ } => {
            return rename_temporary_view(session, from, to);
        }
        BoundStatement::Rename { from, to, if_exists, is_temporary: false } => {
            return Box::pin(rename_table(session, from, to, *if_exists)).await;
        }
        BoundStatement::AlterTable { name, alteration, if_exists, query: _ } => {
            return Box::pin(alter_table(session, name, alteration, &Schema::empty(), *if_exists)).await;
        }
        BoundStatement::RegisterTable { name, clauses, mode } => {
            return Box::pin(register_table(session, name, clauses, *mode)).await;
        }
        BoundStatement::CreateSchema(schema) => return Box::pin(create_schema(session, schema)).await,
        BoundStatement::Refresh(name, repair) => return Box::pin(refresh_table(session, name, *repair)).await,
        BoundStatement::Grant { grant, within } => return Box::pin(grant_rights(session, grant, within)).await,
        BoundStatement::EditCatalog { edit, command } => return edit_catalog(session, edit, command).await,
        BoundStatement::DropSchema { name, if_exists, is_cascade } => {
            return Box::pin(drop_schema(session, name, *if_exists, *is_cascade)).await;
        }
        BoundStatement::CreateRole { name, if_not_exists } => {
            let edit = roles::create(&session.sight().await?.objects.grants, name, *if_not_exists)?;
            return Box::pin(edit_catalog(session, &edit, "CREATE ROLE")).await;
        }
        BoundStatement::SetRole(role) => {
            if let Some(role) = role {
                Box::pin(session.check_role(role)).await?;
            }
            session.set_role(role.clone());
            return Ok(done("SET"));
        }
        BoundStatement::UseCatalog(name) => {
            let own = output::catalog_name(session.language);
            let missing = || {
                EngineError::not_found(
                    ErrorCode::Schema,
                    format!("there is no catalog '{name}': expected {own} [CATALOG_NOT_FOUND]"),
                )
            };
            // That is its name in Databricks.
            let is_own = name.eq_ignore_ascii_case(own)
                || (own == "spark_catalog" && name.eq_ignore_ascii_case("hive_metastore"));
            return is_own.then(|| done("SET")).ok_or_else(missing);
        }
        BoundStatement::UseSchema(name) => {
            session.set_schema(name)?;
            return Ok(done("SET"));
        }
        BoundStatement::SetTimeZone(zone) => {
            session.set_time_zone(zone)?;
            return Ok(done("SET"));
        }
        _ => return Err(EngineError::internal("a query was not planned")),
    };
    stream(batch)
}

pub(crate) fn stream(batch: RecordBatch) -> Result<Answer> {
    let columns = batch.schema();
    Ok(Answer::Rows(Box::pin(MemoryStream::try_new(vec![batch], columns, None)?)))
}

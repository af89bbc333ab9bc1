//! Makes temporary views, and notes them for the record of their session. Edge.

use bytes::Bytes;
use lake_engine_warehouse::TreeStatement;
use lake_proto::Fault;

use super::{lend, sql_command, statement};
use crate::client::{Client, Lent};
use crate::part::{Lendable, Query};
use crate::plan::{self, Work};
use crate::problem::unsupported;
use crate::reader::Reader;
use crate::record::View;
use crate::statement::{GLOBAL, altered, dropped, dropped_view, temporary, temporary_view};
use crate::words::name;

/// Makes a temporary view as the record of a session has it. Nothing else in a record is ever run.
///
/// # Errors
/// What is wrong with the view by now.
pub(crate) async fn make_again(client: &Client, view: &View) -> Result<(), Fault> {
    if temporary_view(&view.statement).is_some() {
        return Box::pin(statement(client, &view.statement)).await.map(drop);
    }
    match Box::pin(plan::work(client, Some(&view.plan))).await? {
        Work::View { name: called, is_global, query, .. } if query.is_plain() => {
            Box::pin(view_of_plan(client, (&called, is_global), true, query, view.plan.clone())).await
        }
        _ => Err(Fault::internal(format!("the record of the view {} has another plan", view.name))),
    }
}

/// The DROP VIEW that a DROP TABLE of a temporary view stands for. As in Spark, a table of the same name stays.
pub(crate) fn as_drop_view(client: &Client, text: &str) -> Option<String> {
    let view = dropped(text, "table").filter(|view| client.has_view(view))?;
    Some(match view.split_once('.') {
        Some((GLOBAL, global)) => format!("DROP VIEW {GLOBAL}.{}", name(global)),
        _ => format!("DROP VIEW {}", name(&view)),
    })
}

/// Refuses `DROP VIEW schema.v` where the engine would take it for the temporary view `v`.
pub(super) fn check_dropped_view(client: &Client, text: &str) -> Result<(), Fault> {
    let mut statement = Reader::of(text);
    if !statement.take_all(&["drop", "view"]) {
        return Ok(());
    }
    statement.take_all(&["if", "exists"]);
    match statement.name().as_deref() {
        Some([.., schema, view]) if client.has_view(view) && schema.eq_ignore_ascii_case(&client.schema()) => {
            let what = format!("DROP VIEW {schema}.{view} beside the temporary view {view}");
            client.tolerate(unsupported(&what, "drop the temporary one first"))
        }
        _ => Ok(()),
    }
}

/// Notes the temporary view or table that a statement has made or dropped.
pub(crate) fn note_temporary(client: &Client, text: &str) {
    if let Some((view, stays)) = temporary(text, "view") {
        if !stays || !client.has_view(&view) {
            client.add_view(&view, Vec::new());
            client.add_source(&view, text.to_owned(), Bytes::new());
        }
    } else if let Some(view) = dropped_view(text) {
        client.forget_view(&view);
    } else if let Some((view, rest)) = altered(text).filter(|(view, _)| client.has_view(view)) {
        note_altered(client, &view, rest, text);
    } else if let Some((table, _)) = temporary(text, "table") {
        client.tables().insert(table.to_lowercase(), format!("the temporary table {table}"));
    } else if let Some(table) = dropped(text, "table") {
        client.tables().remove(&table.to_lowercase());
    }
}

fn note_altered(client: &Client, view: &str, mut rest: Reader<'_>, text: &str) {
    let (schema, own) = view.split_at(if view.starts_with(&format!("{GLOBAL}.")) { GLOBAL.len() + 1 } else { 0 });
    if rest.take("rename") {
        rest.take_next();
        client.rename_view(
            view,
            &format!("{schema}{}", rest.name().and_then(|mut parts| parts.pop()).unwrap_or_default()),
        );
    } else if !rest.take_all(&["with", "schema"]) && !rest.take("recover") {
        rest.take("as");
        let query = rest.peek().and_then(|first| text.get(first.start..)).unwrap_or_default();
        client.add_view(view, Vec::new());
        client.add_source(view, format!("CREATE TEMPORARY VIEW {schema}{} AS {query}", name(own)), Bytes::new());
    }
}

/// Runs `spark.sql(…)` with the files that it names.
pub(super) async fn sql_over_files(
    client: &Client,
    text: &str,
    files: Vec<(String, Lendable)>,
    relation: Bytes,
) -> Result<Bytes, Fault> {
    let lent = Box::pin(lend(client, &files)).await?;
    keep_files(client, text, lent, Box::pin(sql_command(client, text, relation))).await
}

/// Runs a statement. A temporary view that it makes keeps the files that are lent to it.
pub(super) async fn keep_files<T>(
    client: &Client,
    text: &str,
    lent: Vec<Lent>,
    running: impl Future<Output = Result<T, Fault>>,
) -> Result<T, Fault> {
    let view = if lent.is_empty() { None } else { temporary(text, "view") };
    let view = view.filter(|(view, stays)| !stays || !client.has_view(view));
    let answer = running.await?;
    if let Some((view, _)) = view {
        client.add_view(&view, lent);
    }
    Ok(answer)
}

/// `df.createTempView(…)` and its like, whose plan the record of the session gets.
pub(super) async fn view_of_plan(
    client: &Client,
    (view, is_global): (&str, bool),
    replaces: bool,
    query: Query,
    plan: Bytes,
) -> Result<(), Fault> {
    let name: Vec<String> = is_global.then_some(GLOBAL).into_iter().chain([view]).map(str::to_owned).collect();
    let (known, lent) = (name.join("."), lend(client, &query.lent).await?);
    let description = format!("CREATE TEMPORARY VIEW {known} AS {}", query.text);
    client.run_tree(TreeStatement::TemporaryView { name, query: query.to_tree()?, replaces }, &description).await?;
    client.add_view(&known, lent);
    if query.is_plain() {
        client.add_source(&known, String::new(), plan);
    }
    Ok(())
}

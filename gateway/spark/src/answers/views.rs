//! Makes temporary views, and notes them for the record of their session. Edge.

use bytes::Bytes;
use lake_proto::Fault;
use lake_syntax::{
    AlterAction, CreateMode, CreateView, DropRelations, Name, RelationKind, Statement, StatementKind, ViewBody,
    quote_parts,
};

use super::lend;
use crate::client::{Client, Lent};
use crate::lending::collect;
use crate::names::{GLOBAL, view_key};
use crate::part::{Query, frame_view};
use crate::plan::{self, Work};
use crate::problem::unsupported;
use crate::record::View;
use crate::rows::Rows;

/// Makes a temporary view as the record of a session has it. Nothing else in a record is ever run.
///
/// # Errors
/// What is wrong with the view by now.
pub(crate) async fn make_again(client: &Client, view: &View) -> Result<(), Fault> {
    if let Ok(statement) = client.parse(&view.statement)
        && matches!(&statement.kind, StatementKind::CreateView(view) if view.is_temporary)
    {
        return Box::pin(run_in_engine(client, statement, Vec::new())).await.map(drop);
    }
    match Box::pin(plan::work(client, Some(&view.plan))).await? {
        Work::View { name: called, is_global, query, .. } if query.is_plain() => {
            Box::pin(view_of_plan(client, (&called, is_global), true, query, view.plan.clone())).await
        }
        _ => Err(Fault::internal(format!("the record of the view {} has another plan", view.name))),
    }
}

/// Has the engine run a statement, and notes the temporary view or table that it has made or dropped. A view keeps what is `lent`.
pub(crate) async fn run_in_engine(client: &Client, mut statement: Statement, lent: Vec<Lent>) -> Result<Rows, Fault> {
    if let StatementKind::Drop(drop) = &mut statement.kind {
        if Box::pin(drops_nothing(client, drop)).await? {
            return Ok(Rows::none());
        }
        find_dropped_view(client, drop)?;
    }
    let kind = statement.kind.clone();
    let text = statement.text.clone();
    let rows = collect(Box::pin(client.run_statement(statement)).await?).await?;
    match kind {
        StatementKind::CreateView(view) => note_view(client, &view, &text, lent),
        StatementKind::CreateTable(table) if table.is_temporary => {
            client
                .tables()
                .extend(table.name.last().map(|name| (name.to_lowercase(), format!("the temporary table {name}"))));
        }
        StatementKind::AlterTable(alter) => {
            if let (Some(view), AlterAction::Rename(to)) = (existing_view(client, &alter.name), &alter.action) {
                let renamed: Name = alter.name.iter().take(alter.name.len() - 1).chain(to.last()).cloned().collect();
                client.rename_view(&view, &view_key(&renamed).unwrap_or_default());
            }
        }
        StatementKind::Drop(drop) => {
            for name in drop.names.iter().filter_map(|name| view_key(name)) {
                if !client.forget_view(&name) && drop.kind == RelationKind::Table {
                    client.tables().remove(&name.to_lowercase());
                }
            }
        }
        _ => {}
    }
    Ok(rows)
}

/// Whether it is `DROP VIEW IF EXISTS schema.v`, and only a temporary view has that name.
async fn drops_nothing(client: &Client, drop: &DropRelations) -> Result<bool, Fault> {
    let Some((schema, view)) = hidden_view(client, drop).filter(|_| drop.if_exists) else { return Ok(false) };
    let catalog = client.warehouse.catalog().await?;
    let is_same = |left: &str, right: &str| left.to_lowercase() == right.to_lowercase();
    let is_in_schema = |stored: &str| is_same(if stored.is_empty() { "default" } else { stored }, schema);
    Ok(!catalog.views.keys().any(|name| is_in_schema(&name.schema) && is_same(&name.table, view)))
}

/// As in Spark, DROP TABLE drops a temporary view, and a table of the same name stays.
fn find_dropped_view(client: &Client, drop: &mut DropRelations) -> Result<(), Fault> {
    if let Some((schema, view)) = hidden_view(client, drop) {
        let what = format!("DROP VIEW {schema}.{view} beside the temporary view {view}");
        client.tolerate(unsupported(&what, "drop the temporary one first"))?;
    } else if matches!(drop.names.as_slice(), [name] if existing_view(client, name).is_some()) {
        drop.kind = RelationKind::View;
    }
    Ok(())
}

/// The schema and name after DROP VIEW, where the engine would take them for a temporary view.
fn hidden_view<'d>(client: &Client, drop: &'d DropRelations) -> Option<(&'d str, &'d str)> {
    let [name] = drop.names.as_slice() else { return None };
    let [.., schema, view] = name.as_slice() else { return None };
    let is_hidden = drop.kind == RelationKind::View
        && existing_view(client, name).is_none()
        && client.has_view(view)
        && schema.eq_ignore_ascii_case(&client.schema());
    is_hidden.then_some((schema, view))
}

fn note_view(client: &Client, view: &CreateView, text: &str, lent: Vec<Lent>) {
    let key = match view.mode {
        CreateMode::Replace => existing_view(client, &view.name),
        _ => view_key(&view.name).or_else(|| view.name.last().cloned()).filter(|_| view.is_temporary),
    };
    let Some(key) = key.filter(|key| view.mode != CreateMode::IfNotExists || !client.has_view(key)) else { return };
    let source = lent.is_empty().then(|| match &view.body {
        ViewBody::Embedded { query, .. } => format!(
            "CREATE TEMPORARY VIEW {} AS {}",
            quote_parts(&view.name),
            text.get(query.clone()).unwrap_or_default()
        ),
        ViewBody::Sql { .. } | ViewBody::Frame(_) | ViewBody::Source { .. } => text.to_owned(),
    });
    client.add_view(&key, lent);
    if let Some(source) = source {
        client.add_source(&key, source, Bytes::new());
    }
}

fn existing_view(client: &Client, name: &[String]) -> Option<String> {
    view_key(name).filter(|view| client.has_view(view))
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
    client.run_frame(&query, |root| frame_view(name, root, replaces), &description).await?;
    client.add_view(&known, lent);
    client.partitionings.lock().extend(query.partitioning.clone().map(|found| (known.to_lowercase(), found)));
    if query.is_plain() {
        client.add_source(&known, String::new(), plan);
    }
    Ok(())
}

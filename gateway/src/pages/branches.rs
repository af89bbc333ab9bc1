//! The pages of branches: all of them, and the difference of one to production. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::extract::{Path, State};
use axum::response::{Html, IntoResponse, Response};
use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_tables::maintain::branches::{self, BranchDiffOptions, NamedDiff};
use lake_engine_tables::maintain::{Cell, ChangedRow, TableDiff};
use lake_engine_warehouse::Caller;
use lake_engine_warehouse::audit::{Event, Kind};
use lake_gateway_base::{apart, branch};
use lake_proto::{ErrorClass, Fault};
use lake_web::pages::gateway::{self as page, BranchTable, Column, Grid, ListedBranch, Visitor};

use super::hidden::Hidden;
use super::tables::troubled;
use super::{Pages, missing};

const EXAMPLES: usize = 10;
/// A comparison reads rows, and waits in no queue.
const TIME_LIMIT: Duration = Duration::from_secs(30);

pub(super) async fn list(State(pages): State<Arc<Pages>>, Extension(visitor): Extension<Visitor>) -> Response {
    let warehouse = pages.shared.warehouse.clone();
    match apart::apart(move || async move { Ok(branches::list(&warehouse.maintenance().0).await?) }).await {
        Ok(found) => {
            Html(page::branches(&visitor, &Vec::from_iter(found.branches.into_iter().map(listed)))).into_response()
        }
        Err(error) => troubled(&visitor, &error.into()),
    }
}

pub(super) async fn one(
    State(pages): State<Arc<Pages>>,
    Extension(visitor): Extension<Visitor>,
    Extension(client): Extension<Caller>,
    Path(name): Path<String>,
) -> Response {
    let Ok(name) = branch::parse(&name) else { return missing(&visitor, "There is no such branch.") };
    let (warehouse, statement) = (pages.shared.warehouse.clone(), Some(format!("differences of branch {name}")));
    let event =
        Event { statement, branch: Some(name.to_string()), ..Event::by(Kind::Statement, Arc::new(client.clone())) };
    let comparing = apart::apart(move || async move {
        let (tables, limits) = warehouse.maintenance();
        let wanted = BranchDiffOptions {
            tables: Vec::new(),
            production_at_ms: None,
            keys: BTreeMap::new(),
            ignored: Vec::new(),
            decimal_places: None,
            examples: EXAMPLES,
            user: client.user,
            limits,
        };
        let found = Box::pin(branches::diff(&tables, &name, &wanted)).await?;
        // A value may come from any table, and either side may have marked its column.
        let mut entries = warehouse.entries().await?.to_vec();
        entries.extend_from_slice(&warehouse.on_branch(&name, &wanted.user).await?.entries().await?);
        Ok((found, Hidden::of_all(&entries)))
    });
    let slow = || {
        let message = "the comparison takes too long for a page: run lake branch diff";
        Err(EngineError::from(Fault::new(ErrorClass::Resource, "statement-timeout", message)))
    };
    match tokio::time::timeout(TIME_LIMIT, comparing).await.unwrap_or_else(|_| slow()) {
        Ok((found, hidden)) => {
            let tables = found.tables.iter().map(|table| table.table.clone()).collect();
            pages.shared.warehouse.journal().record(Event { tables, ..event });
            let tables = Vec::from_iter(found.tables.into_iter().map(|table| shown(table, &hidden)));
            Html(page::branch(&visitor, found.branch.as_str(), &tables, &found.objects)).into_response()
        }
        Err(error) if error.kind() == ErrorCode::Branch => missing(&visitor, "There is no such branch."),
        Err(error) => troubled(&visitor, &error.into()),
    }
}

fn listed(branch: branches::ListedBranch) -> ListedBranch {
    ListedBranch {
        name: branch.name.into(),
        state: branch.state.to_string(),
        created_at_ms: branch.created_at_ms.try_into().unwrap_or(0),
        as_of_ms: branch.as_of_ms.map(|at_ms| at_ms.try_into().unwrap_or(0)),
        tables: branch.tables.try_into().unwrap_or(u64::MAX),
    }
}

fn shown(NamedDiff { table: name, state, definition, diff }: NamedDiff, hidden: &Hidden) -> BranchTable {
    let TableDiff { columns, added, removed, changed, added_rows, removed_rows, changed_rows, .. } =
        diff.unwrap_or_default();
    let examples = [
        ("Added rows", grid(added_rows)),
        ("Removed rows", grid(removed_rows)),
        ("Changed rows", grid(changed_rows.into_iter().map(transitions).collect())),
    ];
    BranchTable {
        name,
        state: state.to_string(),
        columns: columns.iter().map(ToString::to_string).chain(definition).collect(),
        counts: [added, removed, changed],
        examples: examples.map(|(title, grid)| (title, hidden.rows(grid))).into(),
    }
}

/// The keys of a row, and each changed value as `before → after`.
fn transitions(row: ChangedRow) -> Vec<Cell> {
    let text = |value: Option<String>| value.unwrap_or_else(|| "NULL".to_owned());
    let changed = row
        .cells
        .into_iter()
        .map(|cell| Cell { value: Some(format!("{} → {}", text(cell.from), text(cell.to))), column: cell.column });
    row.keys.into_iter().chain(changed).collect()
}

/// A column that a row lacks is empty there.
fn grid(rows: Vec<Vec<Cell>>) -> Grid {
    let mut columns: Vec<Column> = Vec::new();
    for cell in rows.iter().flatten() {
        if columns.iter().all(|column| column.name != cell.column) {
            columns.push(Column { name: cell.column.clone(), data_type: String::new(), is_number: false });
        }
    }
    let value = |row: &[Cell], column: &Column| {
        row.iter().find(|cell| cell.column == column.name).map_or(Some(String::new()), |cell| cell.value.clone())
    };
    let rows = rows.iter().map(|row| columns.iter().map(|column| value(row, column)).collect()).collect();
    Grid { columns, rows, is_cut: false }
}

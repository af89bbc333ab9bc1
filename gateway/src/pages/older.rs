//! A table at one of its versions: rows, what is in its columns, and the difference to the version before. Edge.

use std::sync::Arc;

use arrow::datatypes::Schema;
use axum::Extension;
use axum::extract::{Path, Query, State};
use axum::response::{Html, IntoResponse, Response};
use lake_engine_warehouse::{Caller, EntryKind};
use lake_gateway_base::apart;
use lake_gateway_base::problem::Problem;
use lake_web::pages::gateway::{self as page, Failure, Grid, Older, Visitor};
use serde::Deserialize;

use super::ask::{Session, failure};
use super::hidden::Hidden;
use super::tables::{FIRST_ROWS, PROFILE_LIMIT, described, slow, troubled};
use super::{Pages, missing, profile};

/// What stands behind the `?`.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Asked {
    version: String,
}

/// The newest version, unless another one is asked for.
pub(super) async fn show(
    State(pages): State<Arc<Pages>>,
    Extension(visitor): Extension<Visitor>,
    Extension(client): Extension<Caller>,
    Path((schema, name)): Path<(String, String)>,
    Query(asked): Query<Asked>,
) -> Response {
    let found = match Box::pin(pages.session(client.clone())).await {
        Ok(session) => session.listing().await.map(|listing| (session, listing)),
        Err(problem) => Err(problem),
    };
    let (session, listing) = match found {
        Ok(found) => found,
        Err(problem) => return troubled(&visitor, &problem),
    };
    let no_table = || missing(&visitor, &format!("There is no table {schema}.{name}."));
    let relation = listing.by_name(Some(&schema), &name, &[]);
    let Some(relation) = relation.filter(|relation| relation.entry.kind == EntryKind::Table) else {
        return no_table();
    };
    let newest = match apart::table_definition(&pages.shared.warehouse, relation.entry.name.clone(), client.user).await
    {
        Ok(Some(table)) => table.version(),
        Ok(None) => return no_table(),
        Err(error) => return troubled(&visitor, &error.into()),
    };
    let Some(version) = wanted(&asked.version, newest) else {
        return missing(
            &visitor,
            &format!("{schema}.{name} has no such version: expected a number from 0 to {newest}."),
        );
    };
    let hidden = match super::tables::hidden(&pages, &relation).await {
        Ok(hidden) => hidden,
        Err(problem) => return troubled(&visitor, &problem),
    };
    let table = format!("{}.{}", profile::quoted(&schema), profile::quoted(&name));
    let at = |version: i64| format!("{table} VERSION AS OF {version}");
    let first = Box::pin(session.rows(&format!("SELECT * FROM {} LIMIT {FIRST_ROWS}", at(version)), None)).await;
    let (mut columns, mut rows, mut changes) = (Vec::new(), None, None);
    if let Ok(first) = &first {
        let there = among(&relation.entry.columns, first);
        let (count, found) = Box::pin(described(&session, &at(version), &there, &hidden)).await;
        rows = count.ok();
        columns = found.into_iter().filter(|column| column.profile.is_some()).collect();
        if version > 0 {
            changes = Some(Box::pin(compared(&session, first, &at(version - 1), &at(version), &hidden)).await);
        }
    }
    let first = first.map(|grid| hidden.rows(grid)).map_err(failure);
    Html(page::older(&visitor, &Older { schema, name, version, newest, rows, columns, first, changes })).into_response()
}

/// The version that is asked for; `None` when the table has none like that.
fn wanted(text: &str, newest: i64) -> Option<i64> {
    match text.trim() {
        "" => Some(newest),
        text => text.parse::<u32>().ok().map(i64::from).filter(|version| *version <= newest),
    }
}

/// The columns of today that an answer has, too.
fn among(columns: &Schema, answer: &Grid) -> Schema {
    let is_there = |name: &str| answer.columns.iter().any(|column| column.name == name);
    Schema::new(columns.fields().iter().filter(|field| is_there(field.name())).cloned().collect::<Vec<_>>())
}

/// The first rows that only the later version has, and those that only the earlier one has. Columns that one of them lacks are
/// left out. `later` has rows of the later version.
async fn compared(
    session: &Session,
    later: &Grid,
    before: &str,
    after: &str,
    hidden: &Hidden,
) -> [Result<Grid, Failure>; 2] {
    let earlier = match Box::pin(session.rows(&format!("SELECT * FROM {before} LIMIT 0"), None)).await {
        Ok(earlier) => earlier,
        Err(problem) => {
            let failure = failure(problem);
            return [Err(failure.clone()), Err(failure)];
        }
    };
    let names = common(later, &earlier);
    let added = Box::pin(session.rows(&only_in(&names, after, before), Some(PROFILE_LIMIT))).await;
    let removed = Box::pin(session.rows(&only_in(&names, before, after), Some(PROFILE_LIMIT))).await;
    let shown = |found: Result<Grid, Problem>| found.map(|grid| hidden.rows(grid)).map_err(|why| failure(slow(why)));
    [shown(added), shown(removed)]
}

/// The columns that both answers have, as SQL names them.
fn common(one: &Grid, other: &Grid) -> String {
    let is_common = |name: &str| other.columns.iter().any(|column| column.name == name);
    let names = one.columns.iter().map(|column| column.name.as_str()).filter(|name| is_common(name));
    names.map(profile::quoted).collect::<Vec<_>>().join(", ")
}

fn only_in(names: &str, one: &str, other: &str) -> String {
    format!(
        "SELECT * FROM (SELECT {names} FROM {one} EXCEPT SELECT {names} FROM {other}) AS changed LIMIT {FIRST_ROWS}"
    )
}

#[cfg(test)]
mod tests {
    use lake_web::pages::gateway::Column;

    use super::*;

    #[test]
    fn a_version_is_a_number_that_the_table_has() {
        let found = ["", " 3 ", "7", "8", "-1", "x", "99999999999"].map(|text| wanted(text, 7));
        assert_eq!(found, [Some(7), Some(3), Some(7), None, None, None, None]);
    }

    #[test]
    fn versions_are_compared_by_the_columns_that_both_have() {
        let answer = |names: &[&str]| {
            let column = |name: &&str| Column { name: (*name).to_owned(), data_type: String::new(), is_number: false };
            Grid { columns: names.iter().map(column).collect(), ..Grid::default() }
        };
        let names = common(&answer(&["id", "new", "a\"b"]), &answer(&["a\"b", "id", "old"]));
        assert_eq!(names, "\"id\", \"a\"\"b\"");
        assert!(only_in(&names, "t VERSION AS OF 2", "t VERSION AS OF 1").contains("AS OF 2 EXCEPT SELECT \"id\""));
    }
}

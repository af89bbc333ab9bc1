//! Views that read a name which a statement takes away. Pure.
//!
//! Views find tables by name. Such a statement is not refused, because tools such as dbt rename a table and then give its name to
//! another one, which the views are to read.

use lake_engine_tables::catalog::{Edit, Objects, View};
use lake_job::TableName;

use crate::planner::view::{default_schema, stored_query};
use crate::statement::bind::Binder;
use lake_engine_tables::catalog::FileStorage;

/// Names that a warning lists.
const SHOWN: usize = 10;

/// The warning for a change of `objects` after which views fail; `None` for any other.
pub(crate) fn warning(objects: &Objects, edit: &Edit) -> Option<String> {
    let name = match edit {
        Edit::RenameTable { from: name, .. }
        | Edit::RenameView { from: name, .. }
        | Edit::DropTable { name, .. }
        | Edit::UnregisterTable { name, .. } => name,
        Edit::DropView { name, .. } if objects.views.contains_key(name) => name,
        _ => return None,
    };
    readers_warning(objects, name)
}

/// The warning that views read a name which is gone; `None` when none does.
pub(crate) fn readers_warning(objects: &Objects, name: &TableName) -> Option<String> {
    let readers = objects.views.iter().filter(|(_, view)| reads(view, name));
    let readers: Vec<String> = readers.map(|(reader, _)| reader.to_string()).collect();
    if readers.is_empty() {
        return None;
    }
    Some(format!(
        "views that read {name} fail until a table or view has this name again, or CREATE OR REPLACE VIEW gives them another \
         query: {}",
        listed(readers)
    ))
}

/// What stays open after the grant that closes a warehouse. It names every view, because each is to be looked at.
pub(crate) fn first_grant_warning(objects: &Objects) -> Option<String> {
    let jobs = (!objects.grants.binds_jobs()).then(|| crate::commands::access::JOBS_WARNING.to_owned());
    let views = objects.views.iter().filter(|(_, view)| FileStorage::parse(&view.definition).is_none());
    let views =
        Some(views.map(|(name, _)| name.to_string()).collect::<Vec<_>>().join(", ")).filter(|views| !views.is_empty());
    let views =
        views.map(|views| format!("these views go on reading all tables for those who may read the view: {views}"));
    jobs.into_iter().chain(views).reduce(|jobs, views| format!("{jobs}; {views}"))
}

/// The first names, and the number of the others.
pub(crate) fn listed(mut names: Vec<String>) -> String {
    if names.len() > SHOWN {
        let more = format!("and {} more", names.len() - SHOWN);
        names.truncate(SHOWN);
        names.push(more);
    }
    names.join(", ")
}

pub(crate) fn reads(view: &View, name: &TableName) -> bool {
    // Most views need not be parsed.
    if !view.definition.to_lowercase().contains(&name.table.to_lowercase()) {
        return false;
    }
    read_names(view).is_some_and(|names| names.contains(name))
}

/// What the query of a view names; `None` when it cannot be read.
pub(crate) fn read_names(view: &View) -> Option<Vec<TableName>> {
    let (query, _) = stored_query(view).ok()?;
    let binder = Binder { language: view.language, schema: default_schema(view) };
    Some(query.tables().iter().filter_map(|table| binder.object_table(&table.name).ok()).collect())
}

//! DROP of several tables or views and of those that depend on them, ANALYZE and REFRESH. Edge.

use std::collections::BTreeMap;

use lake_engine_base::Result;
use lake_engine_tables::catalog::{Edit, Right, Scope};
use lake_job::TableName;
use lake_syntax::{DropBehavior, RelationKind};

use super::dependents;
use crate::Answer;
use crate::commands::ddl::drop::{find_dropped_tables, folder_of_files, remove_dropped, remove_folders};
use crate::commands::ddl::materialized::refresh_materialized;
use crate::commands::ddl::table_not_found;
use crate::commands::done;
use crate::planner::transaction::Sight;
use crate::session::Session;
use crate::statement::bound::{RelationCommand, Verb, refused};
use crate::warehouse::materialized;
use lake_engine_tables::catalog::FileStorage;

/// What a name means.
#[derive(Debug, Clone, Copy)]
struct Relation {
    kind: RelationKind,
    is_temporary: bool,
}

/// What one statement drops. A temporary view may have the name of a table.
type Dropped = BTreeMap<(TableName, bool), RelationKind>;

pub(crate) async fn run_relation_command(session: &Session, command: &RelationCommand) -> Result<Answer> {
    let RelationCommand { verb, targets } = command;
    let sight = session.sight().await?;
    match (*verb, targets.as_slice()) {
        (Verb::Refresh { has_data }, [target]) => Box::pin(refresh_materialized(session, target, has_data)).await,
        // Each commit has the statistics of its files.
        (Verb::Analyze | Verb::Refresh { .. }, _) => {
            for name in targets {
                if find_relation(session, &sight, name).await?.is_none() {
                    return Err(table_not_found(&session.warehouse, name).await);
                }
            }
            Ok(done("ANALYZE"))
        }
        (Verb::Drop { kind, if_exists, behavior }, _) => {
            let mut dropped = Box::pin(find_dropped(session, &sight, targets, kind, if_exists)).await?;
            // Before any message names a view that reads them.
            check_owner(session, &sight, &dropped)?;
            let cascaded = if behavior.is_some() { add_dependents(session, &sight, &mut dropped) } else { Vec::new() };
            if behavior == Some(DropBehavior::Restrict) && !cascaded.is_empty() {
                let readers = dependents::listed(cascaded);
                return Err(refused(&format!("RESTRICT keeps what is read by {readers}: drop these first [2BP01]")));
            }
            Box::pin(drop_all(session, &sight, &dropped)).await?;
            if !cascaded.is_empty() {
                *session.warning.lock() = Some(format!("drop cascades to {}", dependents::listed(cascaded)));
            }
            Ok(done(&format!("DROP {}", kind.keyword())))
        }
    }
}

async fn find_relation(session: &Session, sight: &Sight, name: &TableName) -> Result<Option<Relation>> {
    let (own, objects) = (session.own(), &sight.objects);
    let (kind, is_temporary) = if own.tables.contains_key(name) {
        (RelationKind::Table, true)
    } else if own.views.contains_key(name) {
        (RelationKind::View, true)
    } else if objects.location(name).is_some() || sight.open(&session.warehouse.tables, name).await?.is_some() {
        let is_materialized = materialized::find(objects, name).is_some();
        (if is_materialized { RelationKind::MaterializedView } else { RelationKind::Table }, false)
    } else if FileStorage::find(objects, name).is_some() {
        (RelationKind::Table, false)
    } else if objects.views.contains_key(name) {
        (RelationKind::View, false)
    } else {
        return Ok(None);
    };
    Ok(Some(Relation { kind, is_temporary }))
}

async fn find_dropped(
    session: &Session,
    sight: &Sight,
    targets: &[TableName],
    wanted: RelationKind,
    if_exists: bool,
) -> Result<Dropped> {
    let mut dropped = Dropped::new();
    for name in targets {
        // A table that a job has made may hide a view.
        let has_view = sight.objects.views.contains_key(name) && FileStorage::find(&sight.objects, name).is_none();
        match find_relation(session, sight, name).await? {
            Some(Relation { kind, is_temporary }) if kind == wanted => {
                dropped.insert((name.clone(), is_temporary), kind)
            }
            Some(_) if wanted == RelationKind::View && has_view => dropped.insert((name.clone(), false), wanted),
            // Scripts drop both a view and a table of a name, not knowing which it is.
            Some(_) if wanted == RelationKind::View && if_exists => None,
            Some(Relation { kind, .. }) => {
                let keyword = kind.keyword();
                return Err(refused(&format!("{name} is a {}: write DROP {keyword} [42809]", keyword.to_lowercase())));
            }
            None if if_exists => None,
            None => return Err(table_not_found(&session.warehouse, name).await),
        };
    }
    Ok(dropped)
}

/// Adds the views that read what is dropped, and those that read them. Gives their names.
fn add_dependents(session: &Session, sight: &Sight, dropped: &mut Dropped) -> Vec<String> {
    let (own, objects) = (session.own(), &sight.objects);
    let materialized: Vec<_> = materialized::all(objects).collect();
    let stored = objects.views.iter().map(|(name, view)| (name, view, RelationKind::View, false));
    let views: Vec<_> = stored
        .chain(materialized.iter().map(|(name, view)| (*name, view, RelationKind::MaterializedView, false)))
        .chain(own.views.iter().map(|(name, view)| (name, view, RelationKind::View, true)))
        .collect();
    let (mut pending, mut added): (Vec<_>, _) = (dropped.keys().cloned().collect(), Vec::new());
    while let Some((read, is_read_temporary)) = pending.pop() {
        for (name, view, kind, is_temporary) in &views {
            let key = ((*name).clone(), *is_temporary);
            if (*is_temporary || !is_read_temporary) && !dropped.contains_key(&key) && dependents::reads(view, &read) {
                added.push(format!("{} {name}", kind.keyword().to_lowercase()));
                dropped.insert(key.clone(), *kind);
                pending.push(key);
            }
        }
    }
    added
}

fn check_owner(session: &Session, sight: &Sight, dropped: &Dropped) -> Result<()> {
    for (name, _) in dropped.keys().filter(|(_, is_temporary)| !is_temporary) {
        sight.objects.grants.check(&session.user(), Right::Own, &Scope::Table(name.clone()))?;
    }
    Ok(())
}

/// Takes all names in one change of the catalogue, or none.
async fn drop_all(session: &Session, sight: &Sight, dropped: &Dropped) -> Result<()> {
    check_owner(session, sight, dropped)?;
    let (mut edits, mut folders, objects) = (Vec::new(), Vec::new(), &sight.objects);
    for ((name, _), kind) in dropped.iter().filter(|((_, is_temporary), _)| !is_temporary) {
        let (edit, folder) = if *kind == RelationKind::View || FileStorage::find(objects, name).is_some() {
            (Edit::DropView { name: name.clone(), if_exists: true }, folder_of_files(session, sight, name)?)
        } else {
            find_dropped_tables(session, sight, name).await?
        };
        edits.push(edit);
        folders.extend(folder);
    }
    if !edits.is_empty() {
        // In a transaction a mistake is found now, and not at its end.
        let left = objects.after_all(&edits)?;
        let has_tables = edits.iter().any(|edit| matches!(edit, Edit::DropTable { .. }));
        Box::pin(session.edit_all(edits)).await?;
        let mut stored = dropped.keys().filter(|(_, is_temporary)| !is_temporary);
        *session.warning.lock() = stored.find_map(|(name, _)| dependents::readers_warning(&left, name));
        session.warehouse.forget_names().await;
        Box::pin(remove_folders(&session.warehouse, &folders)).await?;
        if has_tables && !session.is_in_transaction() {
            Box::pin(remove_dropped(&session.warehouse)).await;
        }
    }
    let stays = |name: &TableName, kind| dropped.get(&(name.clone(), true)) != Some(&kind);
    session.tables.lock().retain(|name, _| stays(name, RelationKind::Table));
    session.views.lock().retain(|name, _| stays(name, RelationKind::View));
    Ok(())
}

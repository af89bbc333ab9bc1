//! The versions of a table, and what its owner can have done with it: shown first, and done when that is confirmed. Edge.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::HeaderMap;
use axum::response::{Html, IntoResponse, Response};
use axum::{Extension, Form};
use lake_engine_tables::maintain::PinnedVersion;
use lake_engine_warehouse::{Caller, EntryKind, Upkeep, Work};
use lake_gateway_base::apart;
use lake_gateway_base::problem::Problem;
use lake_job::{AsOf, PinName, TableName};
use lake_proto::{ErrorClass, Fault};
use lake_web::pages::gateway::{self as page, Pinned, Proposal, Version, Visitor};
use serde::Deserialize;

use super::tables::{troubled, version};
use super::{Pages, check, missing, refused};

const MOST_VERSIONS: usize = 50;

/// A form that asks for something, or confirms it.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Asked {
    work: String,
    version: String,
    seen: String,
    run: String,
    condition: String,
    pin: String,
    /// There when rows of others may be lost.
    loss: Option<String>,
    /// There when the visitor has seen what will change.
    sure: Option<String>,
    csrf: String,
}

impl Asked {
    /// What is wanted, and how its button calls it; `None` when no form of ours asks so.
    fn work(&self) -> Option<(&'static str, Work)> {
        Some(match self.work.as_str() {
            "optimize" => ("Merge small files", Work::Optimize { condition: None, cluster_by: Vec::new() }),
            "vacuum" => ("Remove old files", Work::Vacuum { retain: None }),
            "restore" => {
                let (version, seen) = (self.version.parse::<u32>().ok()?, self.seen.parse::<u32>().ok()?);
                ("Go back", Work::Restore { then: AsOf::Version(version.into()), seen: Some(seen.into()) })
            }
            "undo" if !self.run.is_empty() => {
                ("Take back run", Work::Undo { run: self.run.clone(), allow_loss: self.loss.is_some() })
            }
            "pin" => {
                let version = self.version.parse::<u32>().ok()?;
                ("Pin version", Work::Pin { name: self.pin.parse().ok()?, version: version.into() })
            }
            "unpin" => ("Drop pin", Work::Unpin { name: self.pin.parse().ok()? }),
            "bisect" => ("Find what broke a condition", Work::Bisect { condition: self.condition.clone() }),
            _ => return None,
        })
    }

    /// The fields that ask for the same again.
    fn fields(&self) -> Vec<(&'static str, String)> {
        let all = [
            ("work", &self.work),
            ("version", &self.version),
            ("seen", &self.seen),
            ("run", &self.run),
            ("pin", &self.pin),
        ];
        all.into_iter().filter(|(_, value)| !value.is_empty()).map(|(name, value)| (name, value.clone())).collect()
    }
}

pub(super) async fn list(
    State(pages): State<Arc<Pages>>,
    Extension(visitor): Extension<Visitor>,
    Extension(client): Extension<Caller>,
    Path((schema, name)): Path<(String, String)>,
) -> Response {
    let (table, is_own) = match Box::pin(found(&pages, &visitor, &client, &schema, &name)).await {
        Ok(found) => found,
        Err(answer) => return *answer,
    };
    let warehouse = pages.shared.warehouse.clone();
    let found = apart::apart(move || async move {
        let pins = warehouse.pins(&table, &client.user).await;
        warehouse.history(&table, &client.user, MOST_VERSIONS).await.map(|history| (history, pins))
    });
    match found.await {
        Ok((history, pins)) => {
            // A damaged pin does not hide the versions.
            let pins: Result<Vec<Pinned>, String> =
                pins.map(|found| found.pins.iter().map(pinned).collect()).map_err(|error| Fault::from(error).message);
            let all: Vec<Version> = history.commits.into_iter().map(version).collect();
            Html(page::versions(&visitor, &schema, &name, &all, &pins, is_own)).into_response()
        }
        Err(error) => refused(&visitor, &error.into()),
    }
}

pub(super) async fn change(
    State(pages): State<Arc<Pages>>,
    Extension(visitor): Extension<Visitor>,
    Extension(client): Extension<Caller>,
    Path((schema, name)): Path<(String, String)>,
    headers: HeaderMap,
    Form(asked): Form<Asked>,
) -> Response {
    if let Err(fault) = check(&visitor, &headers, &asked.csrf) {
        return refused(&visitor, &fault);
    }
    if asked.work == "pin"
        && let Err(message) = asked.pin.parse::<PinName>()
    {
        return refused(&visitor, &Fault::new(ErrorClass::InvalidJob, "usage", message));
    }
    let Some((label, work)) = asked.work() else {
        let message = "the form is not one of this page: load the page of the table again";
        return refused(&visitor, &Fault::new(ErrorClass::InvalidJob, "usage", message));
    };
    let table = match Box::pin(found(&pages, &visitor, &client, &schema, &name)).await {
        Ok((table, _)) => table,
        Err(answer) => return *answer,
    };
    let (may_lose, is_dry_run) = (matches!(work, Work::Undo { .. }), asked.sure.is_none() && work.changes());
    let (warehouse, upkeep) = (pages.shared.warehouse.clone(), Upkeep { table, work, is_dry_run });
    match apart::apart(move || async move { warehouse.keep_in_order(&upkeep, &client).await }).await {
        Ok(words) if is_dry_run => {
            let proposal = Proposal { label, words, fields: asked.fields(), may_lose };
            Html(page::proposal(&visitor, &schema, &name, &proposal)).into_response()
        }
        Ok(words) => Html(page::done(&visitor, &schema, &name, label, &words)).into_response(),
        Err(error) => refused(&visitor, &error.into()),
    }
}

/// The table at this path, and whether it is the visitor's own; else the answer that says why there is none.
async fn found(
    pages: &Pages,
    visitor: &Visitor,
    client: &Caller,
    schema: &str,
    name: &str,
) -> Result<(TableName, bool), Box<Response>> {
    let troubled = |problem: Problem| Box::new(troubled(visitor, &problem));
    let session = Box::pin(pages.session(client.clone())).await.map_err(troubled)?;
    let listing = session.listing().await.map_err(troubled)?;
    let relation = listing.by_name(Some(schema), name, &[]);
    let table = relation.filter(|relation| relation.entry.kind == EntryKind::Table);
    let missing = || Box::new(missing(visitor, &format!("There is no table {schema}.{name}.")));
    let name = table.map(|relation| relation.entry.name.clone()).ok_or_else(missing)?;
    let is_own = session.owns(&name);
    Ok((name, is_own))
}

fn pinned(pin: &PinnedVersion) -> Pinned {
    Pinned { name: pin.name.to_string(), version: pin.version }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_the_page_offers_is_done() {
        let asked = |work: &str, version: &str, run: &str| Asked {
            work: work.to_owned(),
            version: version.to_owned(),
            seen: "7".to_owned(),
            run: run.to_owned(),
            ..Asked::default()
        };
        let work = |asked: Asked| asked.work().map(|(_, work)| work);
        let back = Work::Restore { then: AsOf::Version(3), seen: Some(7) };
        assert_eq!(work(asked("restore", "3", "")), Some(back));
        let undo = Work::Undo { run: "app-1".to_owned(), allow_loss: false };
        assert_eq!(work(asked("undo", "", "app-1")), Some(undo));
        for (name, version) in [("restore", ""), ("restore", "-1"), ("undo", ""), ("drop", ""), ("", "")] {
            assert_eq!(work(asked(name, version, "")), None, "{name} {version}");
        }
        let named = |name: &str, version: &str| Asked { pin: "Close".to_owned(), ..asked(name, version, "") };
        let name: PinName = "close".parse().unwrap();
        assert_eq!(work(named("pin", "3")), Some(Work::Pin { name, version: 3 }));
        assert_eq!(work(named("unpin", "")), Some(Work::Unpin { name }));
        assert_eq!((work(named("pin", "")), work(asked("pin", "3", ""))), (None, None));
        assert!(named("unpin", "").fields().contains(&("pin", "Close".to_owned())));
        let fields = asked("restore", "3", "").fields();
        assert_eq!(fields.iter().map(|(name, _)| *name).collect::<Vec<_>>(), ["work", "version", "seen"]);
    }
}

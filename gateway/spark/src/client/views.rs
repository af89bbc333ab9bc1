//! The temporary views of a session, with what they read and how they were made. Edge.

use bytes::Bytes;

use super::{Client, Lent};
use crate::names::GLOBAL;
use crate::record::{View, has_room};

impl Client {
    /// There is a temporary view now, which reads these rows for as long as it is there.
    pub(crate) fn add_view(&self, view: &str, lent: Vec<Lent>) {
        let view = view.to_lowercase();
        self.sources.lock().retain(|source| source.name != view);
        self.stream_views.lock().remove(&view);
        self.partitionings.lock().remove(&view);
        self.views.lock().insert(view, lent);
    }

    /// The view that was just added was made by this statement or plan. The record has it, if there is room.
    pub(crate) fn add_source(&self, view: &str, statement: String, plan: Bytes) {
        let source = View {
            name: view.to_lowercase(),
            schema: self.schema(),
            time_zone: self.time_zone(),
            statement,
            plan,
            is_legacy: !self.is_ansi(),
        };
        let mut sources = self.sources.lock();
        if has_room(&sources, &source) {
            sources.push(source);
        }
    }

    /// The record of the session loses the view, because its statement has the old name.
    pub(crate) fn rename_view(&self, from: &str, to: &str) {
        let lent = self.views.lock().remove(&from.to_lowercase()).unwrap_or_default();
        let partitioning = self.partitionings.lock().remove(&from.to_lowercase());
        self.forget_view(from);
        self.add_view(to, lent);
        self.partitionings.lock().extend(partitioning.map(|found| (to.to_lowercase(), found)));
    }

    /// Whether there was this temporary view; its rows are gone now.
    pub(crate) fn forget_view(&self, view: &str) -> bool {
        let view = view.to_lowercase();
        self.sources.lock().retain(|source| source.name != view);
        self.stream_views.lock().remove(&view);
        self.partitionings.lock().remove(&view);
        self.views.lock().remove(&view).is_some()
    }

    /// Whether there is this temporary view; a global one is named with its schema.
    pub(crate) fn has_view(&self, view: &str) -> bool {
        self.views.lock().contains_key(&view.to_lowercase())
    }

    /// The names of the temporary views, without the global ones.
    pub(crate) fn views(&self) -> Vec<String> {
        self.views.lock().keys().filter(|view| !is_global(view)).cloned().collect()
    }

    /// The same and the global ones, with their schema.
    pub(crate) fn all_views(&self) -> Vec<String> {
        self.views.lock().keys().cloned().collect()
    }
}

/// Global ones are kept with their schema.
fn is_global(view: &str) -> bool {
    view.strip_prefix(GLOBAL).is_some_and(|rest| rest.starts_with('.'))
}

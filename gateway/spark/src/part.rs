//! Data frames while they become queries: the text of each part, what is known of its columns, and what it reads besides the
//! tables of the warehouse. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use lake_engine_base::EngineError;
use ring::digest::{SHA256, digest};

use super::client::{CachedFrame, FrameKey};
use super::databases::Database;
use super::depth::Depth;
use super::expressions::{ROW_ID, ROW_ID_COLUMN};
use super::files::Reading;
use super::names::{Column, Items, Scope};
use super::python::{Function, Mapped};
use super::rows::Rows;
use super::seeds::{self, Hoisted};
use super::settings::{Triggers, Variables};
use super::words::name;

/// A data frame as a query.
#[derive(Debug, Default)]
pub(super) struct Query {
    pub(super) text: String,
    /// What it reads besides the tables of the warehouse, by the names that it has for them.
    pub(super) lent: Vec<(String, Lendable)>,
    pub(super) observed: Vec<Observed>,
    /// That of each column, as JSON; empty when only the engine knows the columns.
    pub(super) metadata: Vec<Option<String>>,
}

impl Query {
    /// One that reads nothing else.
    pub(super) fn new(text: String) -> Self {
        Self { text, ..Self::default() }
    }
}

/// What a client wants to know about the rows besides.
#[derive(Debug, Clone)]
pub(super) struct Observed {
    pub(super) name: String,
    /// The query that gives one row with it.
    pub(super) text: String,
}

/// What becomes a table of the session while a query reads it.
#[derive(Debug, Clone)]
pub(super) enum Lendable {
    /// The client has sent them.
    Rows(Rows),
    Files(Box<Reading>),
    Database(Box<Database>),
    /// What is known of a table.
    Known(Asked),
    /// It becomes no table, but a function of SQL.
    Function(Box<Function>),
    /// What a function makes of the rows of a query.
    Mapped(Box<Mapped>),
    /// It is a table already, and must stay one.
    Cached(Arc<CachedFrame>),
}

impl Lendable {
    /// A text that is the same for two with the same rows, as far as that is known without reading them.
    ///
    /// # Errors
    /// `internal` for rows that cannot be written.
    pub(super) fn written(&self) -> Result<String, EngineError> {
        Ok(match self {
            // What is printed of arrays leaves out most rows.
            Self::Rows(rows) => format!("{:?}", digest(&SHA256, &rows.encoded()?)),
            other => format!("{other:?}"),
        })
    }
}

/// A question about a table, by its name in SQL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Asked {
    /// Its commits, the newest first.
    History {
        table: String,
        most: Option<usize>,
    },
    Detail(String),
    /// Whether it is there.
    IsTable(String),
}

/// What is known of the parts of one plan.
#[derive(Debug)]
pub(super) struct Known {
    /// What is lent to the query has it in its name, which is the same each time that the plan is written.
    pub(super) id: String,
    pub(super) columns: BTreeMap<String, SchemaRef>,
    /// The format of a reader or writer that names none.
    pub(super) default_format: String,
    /// A part whose columns are needed.
    pub(super) wanted: Option<Query>,
    /// The rows of queries that give one column of text.
    pub(super) values: BTreeMap<String, Vec<Option<String>>>,
    /// Such a query whose rows are needed.
    pub(super) wanted_values: Option<Query>,
    /// The cached data frames of the session.
    pub(super) cached: BTreeMap<FrameKey, Arc<CachedFrame>>,
    pub(super) variables: Variables,
    /// What seeds are made from for random values that come without one. With `None` these differ at each read.
    pub(super) session_seed: Option<String>,
    /// What the plan uses that settings may change, besides the words of its SQL.
    pub(super) triggers: Triggers,
    /// Those of its readers.
    pub(super) paths: BTreeSet<String>,
}

impl Known {
    pub(super) fn new() -> Self {
        Self {
            id: uuid::Uuid::new_v4().simple().to_string(),
            columns: BTreeMap::new(),
            default_format: "delta".to_owned(),
            wanted: None,
            values: BTreeMap::new(),
            wanted_values: None,
            cached: BTreeMap::new(),
            variables: Variables::default(),
            session_seed: None,
            triggers: Triggers::new(),
            paths: BTreeSet::new(),
        }
    }

    /// The query whose columns are needed, if the plan could not be written without them.
    pub(super) fn wanted(&mut self) -> Option<Query> {
        self.wanted.take()
    }

    pub(super) fn learn(&mut self, query: String, columns: SchemaRef) {
        self.columns.insert(query, columns);
    }

    /// The query whose rows are needed, if the plan could not be written without them.
    pub(super) fn wanted_values(&mut self) -> Option<Query> {
        self.wanted_values.take()
    }

    pub(super) fn learn_values(&mut self, query: String, values: Vec<Option<String>>) {
        self.values.insert(query, values);
    }
}

/// A part of a data frame as a query.
#[derive(Debug, Clone, Default)]
pub(super) struct Part {
    pub(super) text: String,
    /// None when only the engine knows them.
    pub(super) columns: Option<Vec<Column>>,
    /// The data frames that its columns came through; the latest is the last.
    pub(super) through: Vec<i64>,
    pub(super) alias: Option<String>,
}

impl Part {
    pub(super) fn new(text: String) -> Self {
        Self { text, ..Self::default() }
    }

    /// A query over this one that has the same columns.
    pub(super) fn with(self, text: String) -> Self {
        Self { text, ..self }
    }

    /// A query over this one that gives these columns.
    pub(super) fn giving(self, items: Items, text: String) -> Self {
        Self { text, columns: (!items.is_open).then_some(items.columns), ..self }
    }

    /// What stands after FROM. Its text may end in a comment.
    pub(super) fn below(&self) -> String {
        let alias = self.alias.as_deref().map_or_else(|| "t".to_owned(), name);
        format!("{} AS {alias}", self.nested())
    }

    /// The query that selects these items. Windows cannot be nested, so rows first get the ids and random values that a window has.
    pub(super) fn select(mut self, mut items: Items) -> Self {
        let mut hoisted = Hoisted::default();
        for text in items.texts.iter_mut().filter(|text| seeds::is_random(text) && seeds::has_window(text)) {
            *text = hoisted.replace(text);
        }
        if let Some(text) = hoisted.query(&self.below()) {
            self.text = text;
        }
        let selected = items.text();
        if selected.contains(ROW_ID_COLUMN) {
            self.text = format!("SELECT *, {ROW_ID} AS {ROW_ID_COLUMN} FROM {}", self.below());
        }
        let text = format!("SELECT {selected} FROM {}", self.below());
        self.giving(items, text)
    }

    pub(super) fn nested(&self) -> String {
        format!("({}\n)", self.text.trim_end().trim_end_matches(';'))
    }

    /// Its columns, as far as they are known.
    pub(super) fn columns(&self) -> &[Column] {
        self.columns.as_deref().unwrap_or_default()
    }

    pub(super) fn scope(&self, depth: Depth) -> Scope<'_> {
        Scope { columns: self.columns(), depth }
    }

    /// A column that nothing is known of but its name.
    pub(super) fn column(&self, name: &str) -> Column {
        let through = self.through.iter().map(|plan| (*plan, name.to_owned())).collect();
        Column { through, of: self.alias.clone(), ..Column::new(name) }
    }

    /// The client knows it by this number.
    pub(super) fn called(mut self, plan: Option<i64>) -> Self {
        self.through.extend(plan);
        for column in self.columns.iter_mut().flatten() {
            column.come_through(plan);
        }
        self
    }

    pub(super) fn aliased(mut self, alias: &str) -> Self {
        for column in self.columns.iter_mut().flatten() {
            column.of = Some(alias.to_owned());
        }
        self.alias = Some(alias.to_owned());
        self
    }
}

//! DROP, ANALYZE and REFRESH in PostgreSQL's SQL, and the clauses of CREATE that only it has. Pure.

use std::collections::BTreeSet;

use lake_engine_base::Result;
use lake_engine_tables::catalog::Otherwise;
use lake_job::TableName;
use lake_syntax::{Literal, Parser, Plan};

use super::create::TableClauses;
use super::cursor::Cursor;
use super::views::ViewClauses;
use crate::query::Query;
use crate::statement::{Asked, refused, unless};

/// What `INCLUDING` takes. Delta tables have nothing of the last four.
const LIKE_OPTIONS: [&str; 9] =
    ["COMMENTS", "CONSTRAINTS", "DEFAULTS", "GENERATED", "INDEXES", "COMPRESSION", "IDENTITY", "STATISTICS", "STORAGE"];

/// A statement that names tables or views, and has no query.
#[derive(Debug, Clone)]
pub(crate) struct RelationCommand {
    pub(crate) verb: Verb,
    pub(crate) targets: Vec<Target>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Verb {
    Analyze,
    Drop { kind: RelationKind, otherwise: Otherwise, is_cascade: bool },
    Refresh { has_data: bool },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RelationKind {
    Table,
    View,
    MaterializedView,
}

#[derive(Debug, Clone)]
pub(crate) struct Target {
    pub(crate) name: TableName,
    /// Otherwise it is looked for in the search path.
    pub(crate) has_schema: bool,
}

impl RelationCommand {
    /// The materialized view whose rows it replaces.
    pub(crate) fn refreshed(&self) -> Option<&TableName> {
        self.targets.first().filter(|_| matches!(self.verb, Verb::Refresh { .. })).map(|target| &target.name)
    }
}

impl RelationKind {
    const ALL: [Self; 3] = [Self::Table, Self::View, Self::MaterializedView];

    pub(crate) const fn keyword(self) -> &'static str {
        match self {
            Self::Table => "TABLE",
            Self::View => "VIEW",
            Self::MaterializedView => "MATERIALIZED VIEW",
        }
    }
}

impl Cursor<'_> {
    /// One of these statements; `None`, with nothing taken, for any other.
    pub(super) fn relation_command(&mut self) -> Result<Option<Asked>> {
        let start = self.parser()?.mark();
        let dropped = RelationKind::ALL.into_iter().find(|kind| self.take(&format!("DROP {}", kind.keyword())));
        let (verb, targets) = if let Some(kind) = dropped {
            let (otherwise, targets) = (unless(self.take("IF EXISTS")), self.list(Self::relation_target)?);
            (Verb::Drop { kind, otherwise, is_cascade: !self.take("RESTRICT") && self.take("CASCADE") }, targets)
        } else if self.take("REFRESH MATERIALIZED VIEW") {
            self.take("CONCURRENTLY");
            let targets = vec![self.relation_target()?];
            (Verb::Refresh { has_data: self.has_data() }, targets)
        } else if !self.is_next("ANALYZE TABLE") && self.take_any(&["ANALYZE", "ANALYSE"]) {
            (Verb::Analyze, self.analyzed()?)
        } else {
            return Ok(None);
        };
        if self.is_next("PURGE") {
            self.parser()?.reset(start);
            return Ok(None);
        }
        self.expect_end()?;
        Ok(Some(Asked::Relations(Box::new(RelationCommand { verb, targets }))))
    }

    /// A query, which may have `INTO`.
    pub(super) fn query_or_into(&mut self) -> Result<Asked> {
        let (root, into) = (self.read(Parser::query)?, self.parser()?.take_into());
        let query = Query::tree(self.finish()?, root);
        let Some(into) = into else { return Ok(Asked::Rows(query)) };
        let (name, is_temporary) = (self.reading.table(&self.reading.object_name(&into.name))?, into.is_temporary);
        Ok(Asked::NewTable {
            name,
            query,
            clauses: Box::default(),
            otherwise: Otherwise::Fail,
            is_temporary,
            command: "SELECT",
        })
    }

    /// The query of a materialized view. Its definition ends before WITH NO DATA.
    pub(super) fn materialized_query(&mut self, clauses: &mut ViewClauses) -> Result<Query> {
        let (root, end) = (self.read(Parser::query)?, self.offset()?);
        self.text.get(..end).unwrap_or(self.text).trim().clone_into(&mut clauses.definition);
        clauses.has_no_data = !self.has_data();
        Ok(Query::tree(self.finish()?, root))
    }

    /// The query of `CREATE TABLE … AS`.
    pub(super) fn table_query(&mut self) -> Result<Query> {
        let (input, has_data, mut tree) = (self.read(Parser::query)?, self.has_data(), self.finish()?);
        if has_data {
            return Ok(Query::tree(tree, input));
        }
        let limit = Some(tree.constant(Literal::Int(0)));
        let root = tree.new_plan(Plan::Limit { input, offset: None, limit });
        Ok(Query::tree(tree, root))
    }

    /// What follows `( LIKE`.
    pub(super) fn like_columns(&mut self, clauses: &mut TableClauses) -> Result<Query> {
        let (query, mut included) = (self.like(clauses)?, BTreeSet::new());
        while let Some(word) = ["INCLUDING", "EXCLUDING"].into_iter().find(|word| self.take(word)) {
            let options = match LIKE_OPTIONS.into_iter().find(|option| self.take(option)) {
                Some(option) => vec![option],
                None => self.expect("ALL").map(|()| LIKE_OPTIONS.to_vec())?,
            };
            included.retain(|option| !options.contains(option));
            included.extend(options.into_iter().filter(|_| word == "INCLUDING"));
        }
        if self.is_next(",") {
            return Err(refused("LIKE stands alone among the columns: add the others by ALTER TABLE … ADD COLUMN"));
        }
        clauses.included = Some(included);
        self.expect(")").map(|()| query)
    }

    fn has_data(&mut self) -> bool {
        self.take("WITH DATA") || !self.take("WITH NO DATA")
    }

    fn analyzed(&mut self) -> Result<Vec<Target>> {
        if self.take("(") {
            self.skip_until(&[")"]);
            self.expect(")")?;
        }
        self.take("VERBOSE");
        if self.is_at_end() {
            return Ok(Vec::new());
        }
        self.list(|cursor| {
            let target = cursor.relation_target()?;
            if cursor.is_next("(") {
                cursor.list(Self::identifier)?;
            }
            Ok(target)
        })
    }

    fn relation_target(&mut self) -> Result<Target> {
        let written = self.object_name()?;
        Ok(Target { name: self.reading.table(&written)?, has_schema: written.0.len() > 1 })
    }
}

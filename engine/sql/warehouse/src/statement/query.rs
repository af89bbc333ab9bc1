//! The query of a statement, as the parser of its language gives it. Pure.

use std::ops::ControlFlow;
use std::sync::Arc;

use datafusion::sql::sqlparser::ast::{self as sql, Ident, ObjectName, ObjectNamePart, Spanned, TableFactor, Visitor};
use lake_job_sql::walk::walk;
use lake_job_sql::{older, streamed};
use lake_syntax::{self as ast, Plan, PlanId, Tree};

#[derive(Debug, Clone)]
pub(crate) enum Query {
    /// sqlparser's, in the SQL of version 1.
    Version1(Box<sql::Query>),
    /// Our own, in Spark's or PostgreSQL's SQL.
    Tree(Arc<ast::Query>),
}

/// A table or view that a query names.
pub(crate) struct TableReference {
    /// Without the version that it asks for.
    pub(crate) name: ObjectName,
    /// Line and column, where the parser has kept them.
    pub(crate) position: Option<(u32, u32)>,
    pub(crate) is_stream: bool,
}

impl From<ast::Query> for Query {
    fn from(query: ast::Query) -> Self {
        Self::Tree(Arc::new(query))
    }
}

impl Query {
    pub(crate) fn tree(tree: Tree, root: PlanId) -> Self {
        ast::Query { tree, root }.into()
    }

    /// What it reads, in the order of the text.
    pub(crate) fn tables(&self) -> Vec<TableReference> {
        let mut found = References(Vec::new());
        match self {
            Self::Version1(query) => {
                let _ = walk(query.as_ref(), &mut found);
            }
            Self::Tree(query) => {
                for id in query.tree.tables(query.root) {
                    let Plan::Table { name, is_stream, .. } = &query.tree[id] else { continue };
                    let position = query.tree.span(id).and_then(|span| position(span.start.line, span.start.column));
                    found.0.push(TableReference { name: exact_name(name), position, is_stream: *is_stream });
                }
                found.0.sort_by_key(|table| table.position);
            }
        }
        found.0
    }
}

/// A name whose case counts, unless its language ignores quotes.
pub(crate) fn exact_name(parts: &[String]) -> ObjectName {
    ObjectName::from(parts.iter().map(|part| Ident::with_quote('"', part)).collect::<Vec<_>>())
}

struct References(Vec<TableReference>);

impl Visitor for References {
    type Break = ();

    fn pre_visit_table_factor(&mut self, factor: &TableFactor) -> ControlFlow<()> {
        if let TableFactor::Table { name, args, .. } = factor
            && (args.is_none() || streamed(factor).is_some())
        {
            let start = streamed(factor).and_then(<[Ident]>::first).map_or(name.span(), |table| table.span).start;
            let position = position(start.line, start.column);
            self.0.push(TableReference { name: without_version(name), position, is_stream: args.is_some() });
        }
        ControlFlow::Continue(())
    }
}

fn position(line: u64, column: u64) -> Option<(u32, u32)> {
    u32::try_from(line).ok().filter(|line| *line > 0).zip(u32::try_from(column).ok())
}

fn without_version(name: &ObjectName) -> ObjectName {
    let mut newest = name.clone();
    let table = older(name).and_then(|(mut parts, _)| parts.pop());
    if let (Some(table), Some(ObjectNamePart::Identifier(last))) = (table, newest.0.last_mut()) {
        last.value = table;
    }
    newest
}

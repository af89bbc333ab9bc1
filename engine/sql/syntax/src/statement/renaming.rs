//! Binds the tables of a statement in Spark's SQL to other names, such as those of paths and of other catalogues. Pure.
//!
//! Views, functions and policies are stored as SQL, and read by sessions that lack these catalogues. So the statement remembers
//! where each name was written, and [`Statement::bound_sql`] prints a definition with the new ones.

use std::collections::BTreeSet;
use std::ops::Range;

use super::{Name, RowAction, Statement, StatementKind};
use crate::lexer::Dialect;
use crate::literals::{quote_parts, quote_string};
use crate::text::token_ranges;
use crate::{Expr, ExprId, Literal, NodeId, Plan, PlanId, TableVersion, Tree, quote_name};

/// What a table of a query stands for.
#[derive(Debug, Clone, Default)]
pub struct TableBinding {
    pub name: Name,
    /// Takes the place of the version that is written, also when it is `Some(None)`.
    pub version: Option<Option<TableVersion>>,
    /// Whether columns go on naming the table by the last part of its old name.
    pub keeps_alias: bool,
}

impl Statement {
    /// Gives tables of queries their bindings, and the columns that they qualify the new qualifier.
    pub fn bind_tables(&mut self, bindings: Vec<(PlanId, TableBinding)>) {
        let aliased = self.tree.aliased_plans();
        let mut qualifiers = BTreeSet::new();
        for (id, TableBinding { name, version, keeps_alias }) in bindings {
            let Plan::Table { name: old, version: written, is_stream } = self.tree[id].clone() else { continue };
            let alias = old.last().filter(|_| keeps_alias && !aliased.contains(&id)).cloned();
            let mut sql = quote_parts(&name);
            let mut bytes = self.bytes(id.into());
            // `TABLE t` and `STREAM (t)` take no alias, so the text has one only where a column needs it.
            let written_alias = alias.as_ref().filter(|alias| !is_stream && self.tree.has_qualifier(alias));
            if let Some(bytes) = bytes.as_mut().filter(|_| version.is_some() || written_alias.is_some()) {
                let end = self.version_ends.get(&id).copied().unwrap_or(bytes.end);
                match &version {
                    Some(version) => sql.extend(version.iter().map(|version| self.tree.version_sql(version))),
                    None => sql.push_str(self.text.get(bytes.end..end).unwrap_or_default()),
                }
                sql.extend(written_alias.map(|alias| format!(" AS {}", quote_name(alias))));
                bytes.end = end;
            }
            self.note(bytes, sql);
            qualifiers.insert((old, alias.clone().map_or_else(|| name.clone(), |alias| vec![alias])));
            self.tree[id] = Plan::Table { name, version: version.unwrap_or(written), is_stream };
            if alias.is_some() {
                let input = self.tree.add_plan(self.tree[id].clone(), self.tree.origin(id).clone());
                self.tree[id] = Plan::Alias { input, name: alias, columns: Vec::new() };
            }
        }
        for (old, new) in qualifiers {
            self.requalify(&old, &new);
        }
    }

    /// Gives the columns and stars that begin with `old` the qualifier `new`.
    pub fn requalify(&mut self, old: &[String], new: &[String]) {
        let replace = |parts: &mut Vec<String>, rest: usize| {
            let begins = parts.len() >= old.len() + rest
                && parts.iter().zip(old).all(|(part, old)| part.eq_ignore_ascii_case(old));
            if begins {
                parts.splice(..old.len(), new.iter().cloned());
            }
            begins
        };
        for id in self.tree.expr_ids() {
            let is_changed = match &mut self.tree[id] {
                Expr::Column { parts, frame: None } => replace(parts, 1),
                Expr::Star(star) => replace(&mut star.qualifier, 0),
                _ => false,
            };
            if is_changed && let Some(bytes) = self.bytes(id.into()) {
                // Periods stand between the parts of the old qualifier.
                let tokens = token_ranges(Dialect::Spark, self.text.get(bytes.clone()).unwrap_or_default());
                let end = tokens
                    .iter()
                    .step_by(2)
                    .take(old.len())
                    .next_back()
                    .map_or(bytes.end, |last| bytes.start + last.end);
                self.note(Some(bytes.start..end), quote_parts(new));
            }
        }
        let StatementKind::Change(change) = &mut self.kind else { return };
        for clause in &mut change.clauses {
            if let RowAction::Update(assignments) | RowAction::Insert(assignments) = &mut clause.action {
                assignments.iter_mut().for_each(|(path, _)| _ = replace(path, 1));
            }
        }
    }

    /// Makes a call in FROM one of `function`, with the name of a table as its first argument.
    pub fn bind_table_function(&mut self, id: PlanId, function: &str, table: Name) {
        let sql = format!("{function}({}", quote_parts(&table));
        let Plan::TableFunction(call) = &mut self.tree[id] else { return };
        function.clone_into(&mut call.name);
        let Some(argument) = call.arguments.first().copied() else { return };
        self.tree[argument] = Expr::Column { parts: table, frame: None };
        let bytes = self.bytes(id.into()).zip(self.bytes(argument.into()));
        self.note(bytes.map(|(call, argument)| call.start..argument.end), sql);
    }

    /// A part of the text, with the names that its tables have been bound to.
    pub fn bound_sql(&self, bytes: Range<usize>) -> String {
        let mut sql = String::new();
        let mut copied = bytes.start;
        for (start, (end, new)) in self.renamings.range(bytes.clone()) {
            let Some(before) = self.text.get(copied..*start) else { continue };
            sql.extend([before, new]);
            // Two backticks in a row would join two names.
            sql.extend(self.text.get(*end..).filter(|after| after.starts_with('`')).map(|_| ' '));
            copied = *end;
        }
        sql + self.text.get(copied..bytes.end).unwrap_or_default()
    }

    fn bytes(&self, node: NodeId) -> Option<Range<usize>> {
        self.tree.span(node).map(|span| span.start.offset..span.end.offset)
    }

    fn note(&mut self, bytes: Option<Range<usize>>, sql: String) {
        self.renamings.extend(bytes.map(|bytes| (bytes.start, (bytes.end, sql))));
    }
}

impl Tree {
    /// All plans so far, also those that no root reaches.
    pub fn plan_ids(&self) -> impl Iterator<Item = PlanId> + use<> {
        (0..self.plans.len()).map(PlanId)
    }

    /// All expressions so far, also those that no root reaches.
    pub fn expr_ids(&self) -> impl Iterator<Item = ExprId> + use<> {
        (0..self.exprs.len()).map(ExprId)
    }

    fn aliased_plans(&self) -> BTreeSet<PlanId> {
        let input = |id: PlanId| if let Plan::Alias { input, .. } = self[id] { Some(input) } else { None };
        self.plan_ids().filter_map(input).collect()
    }

    fn has_qualifier(&self, name: &str) -> bool {
        self.expr_ids().any(|id| match &self[id] {
            Expr::Column { parts, .. } => parts.iter().rev().skip(1).any(|part| part.eq_ignore_ascii_case(name)),
            Expr::Star(star) => star.qualifier.iter().any(|part| part.eq_ignore_ascii_case(name)),
            _ => false,
        })
    }

    fn version_sql(&self, version: &TableVersion) -> String {
        match version {
            TableVersion::Version(number) => format!(" VERSION AS OF {number}"),
            TableVersion::Pin(name) => format!(" VERSION AS OF {}", quote_string(name)),
            TableVersion::Timestamp(timestamp) => match &self[*timestamp] {
                Expr::Literal(Literal::String(value)) => format!(" TIMESTAMP AS OF {}", quote_string(value)),
                // The reader of the definition refuses it.
                _ => " TIMESTAMP AS OF NULL".to_owned(),
            },
        }
    }
}

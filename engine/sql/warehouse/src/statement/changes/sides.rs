//! Binds names of columns to the target or the source, where the query of a change would find both or neither. Pure.

use lake_syntax::{Expr, ExprId, FrameId, NodeId, Plan, PlanId, Tree};

use super::{ChangeClause, RowChange, SOURCE, TARGET, When};
use crate::statement::bind::Binder;

impl RowChange {
    /// A clause of MERGE for rows without a partner has the columns of one side only. This is the statement in which the names of
    /// these columns mean that side; `None` where none of them stands alone.
    pub(crate) fn qualified(&self, columns: &[&str]) -> Option<Self> {
        let (mut change, mut has_changed) = (self.clone(), false);
        for clause in self.clauses.iter().filter(|clause| clause.when != When::Matched) {
            let side = if clause.when == When::NotMatched { SOURCE } else { TARGET };
            for value in clause.expressions() {
                has_changed |= change.qualify(value, side, columns);
            }
        }
        has_changed.then_some(change)
    }

    /// Binds the names of these columns to the source, which alone had them when the statement was written.
    pub(crate) fn qualify_new_columns(&mut self, added: &[String]) {
        let names: Vec<&str> = added.iter().map(String::as_str).collect();
        for value in self.expressions() {
            self.qualify(value, SOURCE, &names);
        }
    }

    /// Binds each of these columns that has no table before it; whether there was one. Subqueries have names of their own.
    fn qualify(&mut self, value: ExprId, side: FrameId, columns: &[&str]) -> bool {
        if let Some(leaves) = &mut self.leaves {
            return leaves.qualify(value, side, columns);
        }
        let (aliases, mut has_changed) = (self.aliases(), false);
        for id in free_columns(&self.tree, value, |_| false) {
            if let Expr::Column { parts, frame } = &mut self.tree[id]
                && frame.is_none()
                && let [first, fields @ ..] = parts.as_slice()
                && columns.iter().any(|column| column.eq_ignore_ascii_case(first))
                && (fields.is_empty() || !aliases.iter().any(|alias| alias.eq_ignore_ascii_case(first)))
            {
                (*frame, has_changed) = (Some(side), true);
            }
        }
        has_changed
    }

    /// Binds columns after the whole name of the target, which the query reads under another name.
    pub(super) fn bind_whole_names(&mut self, binder: Binder<'_>) {
        let is_target = |name: &[String]| binder.table(name).is_ok_and(|name| name == self.table);
        // Below an alias a table no longer has its name.
        let has_name = |plan: PlanId| {
            let mut pending = vec![NodeId::Plan(plan)];
            while let Some(node) = pending.pop() {
                let NodeId::Plan(plan) = node else { continue };
                match &self.tree[plan] {
                    Plan::Table { name, .. } if is_target(name) => return true,
                    Plan::Alias { .. } => {}
                    _ => pending.extend(self.tree.children(node)),
                }
            }
            false
        };
        if self.source.is_some_and(has_name) {
            return;
        }
        let roots = self.expressions().into_iter();
        let columns: Vec<ExprId> =
            roots.flat_map(|root| free_columns(&self.tree, root, |plan| !has_name(plan))).collect();
        for id in columns {
            if let Expr::Column { parts, frame } = &mut self.tree[id]
                && frame.is_none()
                && let Some(length) = (2..parts.len()).find(|length| parts.get(..*length).is_some_and(is_target))
            {
                parts.drain(..length);
                *frame = Some(TARGET);
            }
        }
    }

    /// The names that may stand before a column.
    pub(super) fn aliases(&self) -> Vec<String> {
        let mut aliases = vec![self.alias.clone()];
        for node in self.source.iter().flat_map(|source| self.tree.descendants(*source)) {
            let NodeId::Plan(plan) = node else { continue };
            match &self.tree[plan] {
                Plan::Alias { name, .. } => aliases.extend(name.clone()),
                Plan::Table { name, .. } => aliases.extend(name.clone()),
                _ => {}
            }
        }
        aliases
    }

    pub(super) fn expressions(&self) -> Vec<ExprId> {
        let condition = self.condition.as_ref().map(|condition| condition.expr);
        self.clauses.iter().flat_map(ChangeClause::expressions).chain(condition).collect()
    }
}

/// The names in an expression that are no parameters of its lambda functions. It looks into the plans that `enters` chooses.
pub(super) fn free_columns(tree: &Tree, root: ExprId, enters: impl Fn(PlanId) -> bool) -> Vec<ExprId> {
    let (mut found, mut pending) = (Vec::new(), vec![(NodeId::Expr(root), Vec::<&String>::new())]);
    while let Some((node, mut bound)) = pending.pop() {
        match node {
            NodeId::Plan(plan) if !enters(plan) => continue,
            NodeId::Plan(_) => {}
            NodeId::Expr(id) => match &tree[id] {
                Expr::Lambda { parameters, .. } => bound.extend(parameters),
                Expr::Column { parts, .. } => {
                    let is_bound =
                        parts.first().is_some_and(|first| bound.iter().any(|name| name.eq_ignore_ascii_case(first)));
                    found.extend((!is_bound).then_some(id));
                }
                _ => {}
            },
        }
        pending.extend(tree.children(node).into_iter().map(|child| (child, bound.clone())));
    }
    found
}

//! Which relations the hints for joins are about. Pure.

use lake_syntax::{self as ast, PlanId};

use super::relation::same_name;
use crate::join_hints::JoinHint;

/// The hints above the node that is being resolved, each with the node at which it ends.
#[derive(Debug, Default)]
pub(super) struct Hints {
    /// Those that name a relation.
    named: Vec<(PlanId, String, JoinHint)>,
    /// Those whose relation the node is in, as the suffix of its ids.
    active: Vec<(PlanId, String)>,
    count: usize,
}

impl Hints {
    /// Before the inputs of a node are resolved.
    pub(super) fn enter(&mut self, tree: &ast::Tree, at: PlanId) {
        let hint = match &tree[at] {
            ast::Plan::Alias { name: Some(name), .. } => self.find(name),
            ast::Plan::Table { name, .. } => name.last().and_then(|name| self.find(name)),
            ast::Plan::Transform { transform, .. } => {
                let ast::Transform::Hint { name, parameters } = transform.as_ref() else { return };
                let Some(hint) = JoinHint::parse(name) else { return };
                for id in parameters {
                    let name = match &tree[*id] {
                        ast::Expr::Column { parts, .. } => parts.last(),
                        ast::Expr::Literal(ast::Literal::String(name)) => Some(name),
                        _ => None,
                    };
                    self.named.extend(name.map(|name| (at, name.clone(), hint)));
                }
                parameters.is_empty().then_some(hint)
            }
            _ => None,
        };
        if let Some(hint) = hint {
            self.count += 1;
            self.active.push((at, hint.suffix(self.count)));
        }
    }

    /// After a node is resolved.
    pub(super) fn leave(&mut self, at: PlanId) {
        self.named.retain(|(node, ..)| *node != at);
        self.active.pop_if(|(node, _)| *node == at);
    }

    /// For the ids of new columns.
    pub(super) fn suffix(&self) -> &str {
        self.active.last().map_or("", |(_, suffix)| suffix)
    }

    fn find(&self, relation: &str) -> Option<JoinHint> {
        self.named.iter().rfind(|(_, name, _)| same_name(name, relation)).map(|(.., hint)| *hint)
    }
}

//! The `operationParameters` of DELETE, UPDATE and MERGE, as Delta Lake writes them. Pure.

use datafusion::sql::sqlparser::ast::MergeClauseKind;
use serde_json::{Value, json};

use super::{Clause, Deed, RowChange, With};

impl RowChange {
    /// Its conditions and actions, each value a JSON array.
    pub(crate) fn operation_parameters(&self) -> Vec<(&'static str, String)> {
        let on = match &self.with {
            With::Others { condition, .. } => {
                let conditions: Vec<String> = condition.iter().map(ToString::to_string).collect();
                return vec![("predicate", json!(conditions).to_string())];
            }
            With::Source { on, .. } => on.to_string(),
        };
        let clauses = |kinds: &[MergeClauseKind]| {
            let found = self.clauses.iter().filter(|clause| clause.kind.is_some_and(|kind| kinds.contains(&kind)));
            Value::Array(found.map(describe).collect()).to_string()
        };
        vec![
            ("predicate", json!([on]).to_string()),
            ("matchedPredicates", clauses(&[MergeClauseKind::Matched])),
            ("notMatchedPredicates", clauses(&[MergeClauseKind::NotMatched, MergeClauseKind::NotMatchedByTarget])),
            ("notMatchedBySourcePredicates", clauses(&[MergeClauseKind::NotMatchedBySource])),
        ]
    }
}

fn describe(clause: &Clause) -> Value {
    let action = match clause.deed {
        Deed::Delete => "delete",
        Deed::Update(_) | Deed::UpdateAll => "update",
        Deed::Insert(..) | Deed::InsertAll => "insert",
    };
    match &clause.condition {
        Some(condition) => json!({ "predicate": condition.to_string(), "actionType": action }),
        None => json!({ "actionType": action }),
    }
}

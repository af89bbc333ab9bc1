//! The `operationParameters` of DELETE, UPDATE and MERGE, as Delta Lake writes them. Pure.

use serde_json::{Value, json};

use super::{ChangeClause, RowAction, RowChange, When};

impl RowChange {
    /// Its conditions and actions, each value a JSON array.
    pub(crate) fn operation_parameters(&self) -> Vec<(&'static str, String)> {
        let conditions: Vec<&String> = self.condition.iter().map(|condition| &condition.text).collect();
        let predicate = ("predicate", json!(conditions).to_string());
        if self.source.is_none() {
            return vec![predicate];
        }
        let clauses = |when: When| {
            Value::Array(self.clauses.iter().filter(|clause| clause.when == when).map(describe).collect()).to_string()
        };
        vec![
            predicate,
            ("matchedPredicates", clauses(When::Matched)),
            ("notMatchedPredicates", clauses(When::NotMatched)),
            ("notMatchedBySourcePredicates", clauses(When::NotMatchedBySource)),
        ]
    }
}

fn describe(clause: &ChangeClause) -> Value {
    let action = match clause.action {
        RowAction::Delete => "delete",
        RowAction::Update(_) | RowAction::UpdateAll => "update",
        RowAction::Insert(..) | RowAction::InsertAll => "insert",
    };
    match &clause.condition {
        Some(condition) => json!({ "predicate": condition.text, "actionType": action }),
        None => json!({ "actionType": action }),
    }
}

//! Steps of an application: in short, as the masters keep them, and in full. Pure.

use lake_record::{Expectation, Step, StepRecord};
use schemars::JsonSchema;
use serde::Serialize;

/// A step in full.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct StepDetail {
    /// As its record has it.
    #[serde(flatten)]
    pub record: StepRecord,
    /// How long it took, or has taken.
    pub elapsed_ms: u64,
}

/// What those steps of a record left behind that are on record, as the masters keep it.
pub fn recorded(steps: &[StepRecord]) -> Vec<Step> {
    steps.iter().filter(|step| step.state.is_recorded()).map(left_behind).collect()
}

fn left_behind(step: &StepRecord) -> Step {
    Step {
        table: step.table.clone(),
        outcome: step.state.clone(),
        // Delta's first version is 0.
        version: step.version.unwrap_or(-1),
        rows_in: step.rows_in,
        rows_out: step.rows_out,
        bytes_out: step.bytes_out,
        files: u32::try_from(step.files).unwrap_or(u32::MAX),
        elapsed_ms: step.elapsed_ms(step.ended_at_ms),
        expectations: step.expectations.iter().cloned().map(Expectation::from).collect(),
        changes: step.changes,
    }
}

impl StepDetail {
    /// A step as it is at `now_ms`.
    pub fn new(step: &StepRecord, now_ms: u64) -> Self {
        Self { record: step.clone(), elapsed_ms: step.elapsed_ms(now_ms) }
    }
}

#[cfg(test)]
mod tests {
    use lake_proto::StepState;
    use lake_record::RowChanges;

    use super::*;
    use crate::api::example;
    use crate::api::openapi::{Answer, Operation, document};

    #[test]
    fn a_recorded_step_is_as_the_masters_keep_it_wherever_it_comes_from() {
        let kept = Step {
            table: "bronze.orders".to_owned(),
            outcome: StepState::Committed,
            version: 4,
            rows_in: 100,
            rows_out: 90,
            bytes_out: 1_000,
            files: 2,
            elapsed_ms: 1_400,
            expectations: vec![Expectation { name: "has_id".to_owned(), action: "drop".to_owned(), violations: 10 }],
            changes: None,
        };
        // The second step runs: it has left nothing behind.
        assert_eq!(recorded(&example::record().steps), std::slice::from_ref(&kept));
        let changes = Some(RowChanges { updated: 12, ..RowChanges::default() });
        let merged = StepRecord { changes, ..example::bronze() };
        assert_eq!(recorded(&[merged]), [Step { changes, ..kept }]);
    }

    #[test]
    fn a_step_in_full_tells_what_it_read_and_what_the_table_became() {
        let json = serde_json::to_value(StepDetail::new(&example::bronze(), 9_000)).unwrap();
        assert_eq!((&json["elapsed_ms"], &json["version_before"]), (&1_400.into(), &3.into()));
        assert_eq!(json["reads"][0]["kind"], "source");
        assert_eq!(json["expectations"][0]["checked"], 100);
        assert_eq!(json["table_after"]["columns"][1]["data_type"], "date");
        assert_eq!(json["table_after"]["operation_metrics"]["numFiles"], "2");
        let running = serde_json::to_value(StepDetail::new(&example::silver(), 9_000)).unwrap();
        assert_eq!((&running["elapsed_ms"], &running["table_after"]), (&3_900.into(), &serde_json::Value::Null));
        assert_eq!(running["reads"][0]["version"], 4);
    }

    #[test]
    fn what_became_of_rows_is_answered_where_some_were_compared() {
        let changes = Some(RowChanges { inserted: 3, late: 2, ..RowChanges::default() });
        let merged = StepRecord { changes, ..example::bronze() };
        let json = serde_json::to_value(StepDetail::new(&merged, 9_000)).unwrap();
        assert_eq!((&json["changes"]["inserted"], &json["changes"]["late"]), (&3.into(), &2.into()));
        let other = serde_json::to_value(StepDetail::new(&example::bronze(), 9_000)).unwrap();
        assert_eq!(other.get("changes"), None);
    }

    #[test]
    fn the_document_has_all_fields_of_a_step() {
        let answer = Answer::json::<StepDetail>();
        let operation = Operation { method: "get", path: "/steps", about: "", parameters: &[], answer };
        let document = document("1", &[operation]);
        let schemas = &document["components"]["schemas"];
        let step = &schemas["StepDetail"];
        assert_eq!(step["properties"]["state"]["type"], "string");
        let required = step["required"].as_array().unwrap();
        for (field, is_required) in [("table", true), ("elapsed_ms", true), ("changes", false)] {
            assert!(step["properties"][field].is_object(), "{field} is not in {step}");
            assert_eq!(required.contains(&field.into()), is_required, "{field}");
        }
        assert!(schemas["RowChanges"]["properties"]["unmatched_deletes"].is_object(), "{schemas}");
    }
}

//! Where in a job's files an error is. Pure.

use datafusion::error::DataFusionError;
use lake_job::{Origin, Table, TableInput};
use lake_proto::ErrorClass;

use crate::EngineError;

/// The error with the place in job.toml that it is about, where that is known.
pub fn at(origin: Option<&Origin>, error: EngineError) -> EngineError {
    match origin {
        Some(origin) => error.within(origin),
        None => error,
    }
}

/// The error with the place of the step's query, when it is about the query.
pub fn in_query(table: &Table, error: EngineError) -> EngineError {
    if error.class() == ErrorClass::InvalidJob { in_sql(table, None, error) } else { error }
}

/// Why the step's SQL does not plan, with its place as far as DataFusion knows it.
pub fn located(table: &Table, error: DataFusionError) -> EngineError {
    let position = sql_position(&error);
    in_sql(table, position, error.into())
}

/// The error with its place: `position` is the line and column in the step's SQL, which begins somewhere in a file.
pub fn in_sql(table: &Table, position: Option<(u32, u32)>, error: EngineError) -> EngineError {
    let TableInput::Sql { origin, column: begin, .. } = &table.input else { return error };
    match position.filter(|_| origin.line > 0) {
        None => error.within(origin),
        Some((line, column)) => {
            let column = if line > 1 { column } else { column.saturating_add(begin.saturating_sub(1)) };
            let line = origin.line.saturating_add(line.saturating_sub(1));
            error.within(format!("{}:{line}:{column}", origin.file))
        }
    }
}

/// Line and column inside the SQL text, where DataFusion knows them.
pub fn sql_position(error: &DataFusionError) -> Option<(u32, u32)> {
    if let DataFusionError::SQL(error, _) = error.find_root() {
        return parser_position(&error.to_string());
    }
    let start = error.diagnostic()?.span?.start;
    let position = (u32::try_from(start.line).ok()?, u32::try_from(start.column).ok()?);
    (position.0 > 0).then_some(position)
}

/// The parser gives the place of an error in its text only, in one fixed form.
fn parser_position(text: &str) -> Option<(u32, u32)> {
    let (_, place) = text.rsplit_once(" at Line: ")?;
    let (line, column) = place.split_once(", Column: ")?;
    Some((line.parse().ok()?, column.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parser_tells_the_place_of_an_error_in_its_text() {
        let text = "sql parser error: Expected: ), found: FROM at Line: 2, Column: 17";
        assert_eq!(parser_position(text), Some((2, 17)));
        assert_eq!(parser_position("sql parser error: recursion limit exceeded"), None);
    }
}

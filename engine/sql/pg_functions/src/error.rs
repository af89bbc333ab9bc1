//! A SQLSTATE on its way to the client. It travels at the end of the message, as Spark's conditions do. Pure.

use datafusion::error::DataFusionError;
use lake_engine_base::{EngineError, ErrorCode};
use lake_pg_values::Error;

/// Any other state is reported as the first one of its class.
const STATES: [&str; 49] = [
    "0A000", "21000", "22000", "22001", "22003", "22004", "22007", "22008", "22009", "2200C", "22011", "22012",
    "22013", "22014", "22015", "22016", "2201B", "2201E", "2201F", "2201G", "2201W", "2201X", "22021", "22023",
    "22025", "2202E", "22030", "22P02", "22P05", "2BP01", "3F000", "42000", "42501", "42601", "42701", "42702",
    "42703", "42704", "42710", "42725", "42804", "42809", "42846", "42883", "42P01", "54000", "55000", "57014",
    "XX000",
];

/// The error of a value as that of a query.
pub fn engine_error(error: Error) -> DataFusionError {
    let message = format!("{} [{}]", error.message, error.state);
    match error.state {
        "XX000" => EngineError::internal(message),
        "0A000" => EngineError::invalid(ErrorCode::SqlUnsupported, message),
        _ => EngineError::invalid(ErrorCode::SqlRuntime, message),
    }
    .into()
}

/// The SQLSTATE that a message ends with, and the message without it.
pub fn sql_state(message: &str) -> Option<(&'static str, &str)> {
    let (rest, state) = message.strip_suffix(']')?.rsplit_once(" [")?;
    let class =
        state.get(..2).filter(|_| state.len() == 5 && state.bytes().all(|byte| byte.is_ascii_alphanumeric()))?;
    let known = STATES.into_iter().find(|known| *known == state);
    Some((known.or_else(|| STATES.into_iter().find(|known| known.starts_with(class)))?, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_state_is_found_only_at_the_end_of_a_message() {
        let message = EngineError::from(engine_error(Error::division_by_zero())).0.message;
        assert_eq!(sql_state(&message), Some(("22012", "division by zero")));
        assert_eq!(sql_state("too deep [54001]"), Some(("54000", "too deep")));
        assert_eq!(sql_state("no column [UNRESOLVED_COLUMN]"), None);
        assert_eq!(sql_state("\"x [22012]\" is no date"), None);
    }
}

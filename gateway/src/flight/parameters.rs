//! Parameters of statements: their places in the text, their types and their values. Pure.

use std::fmt::Write as _;

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, Field, Schema};
use datafusion::common::ScalarValue;
use datafusion::error::DataFusionError;
use datafusion::sql::sqlparser::dialect::GenericDialect;
use datafusion::sql::sqlparser::tokenizer::{Token, Tokenizer};
use lake_engine_base::EngineError;
use lake_proto::{ErrorClass, Fault};

/// The statement with `$1`, `$2` and so on for the question marks that JDBC has. A text without tokens stays as it is: the
/// engine says what is wrong with it.
pub(super) fn numbered(text: &str) -> String {
    let Ok(tokens) = Tokenizer::new(&GenericDialect {}, text).tokenize_with_location() else { return text.to_owned() };
    let is_mark = |token: &Token| matches!(token, Token::Placeholder(name) if name == "?");
    let mut marks = tokens.iter().filter(|token| is_mark(&token.token)).map(|token| token.span.start).peekable();
    let (mut line, mut column, mut count) = (1, 1, 0);
    let mut numbered = String::with_capacity(text.len());
    for letter in text.chars() {
        if marks.next_if(|mark| (mark.line, mark.column) == (line, column)).is_some() {
            count += 1;
            // Writing to a String cannot fail.
            let _ = write!(numbered, "${count}");
        } else {
            numbered.push(letter);
        }
        (line, column) = if letter == '\n' { (line + 1, 1) } else { (line, column + 1) };
    }
    numbered
}

/// What clients are to send; text where the statement does not say.
pub(super) fn columns(types: &[Option<DataType>]) -> Schema {
    let field = |(at, known): (usize, &Option<DataType>)| {
        Field::new(format!("${}", at + 1), known.clone().unwrap_or(DataType::Utf8), true)
    };
    Schema::new(types.iter().enumerate().map(field).collect::<Vec<_>>())
}

/// The values of each row, in the order of the columns.
///
/// # Errors
/// For a type that no value can have.
pub(super) fn rows(batch: &RecordBatch) -> Result<Vec<Vec<ScalarValue>>, Fault> {
    let row = |at: usize| -> Result<Vec<ScalarValue>, DataFusionError> {
        batch.columns().iter().map(|column| ScalarValue::try_from_array(column, at)).collect()
    };
    let rows: Result<Vec<_>, _> = (0..batch.num_rows()).map(row).collect();
    rows.map_err(|error| EngineError::from(error).into())
}

/// The values with the types that the statement wants. Those that would lose a part stay as they are: `id >= 1.5` is not
/// `id >= 1`, and the engine can compare both.
///
/// # Errors
/// `invalid-job` (code `parameters`) for one that does not fit.
pub(super) fn fitted(values: &[ScalarValue], wanted: &[Option<DataType>]) -> Result<Vec<ScalarValue>, Fault> {
    let fit = |(at, value): (usize, &ScalarValue)| match wanted.get(at).and_then(Option::as_ref) {
        Some(wanted) if value.data_type() != *wanted => match value.cast_to(wanted) {
            Ok(cast) if is_cut(value, &cast) => Ok(value.clone()),
            Ok(cast) => Ok(cast),
            Err(error) => {
                let message = format!("${} is no value of type {wanted}: {}", at + 1, error.strip_backtrace());
                Err(Fault::new(ErrorClass::InvalidJob, "parameters", message))
            }
        },
        _ => Ok(value.clone()),
    };
    values.iter().enumerate().map(fit).collect()
}

/// Whether the cast has taken digits from a number, or the time of day from a timestamp.
fn is_cut(value: &ScalarValue, cast: &ScalarValue) -> bool {
    let (found, wanted) = (value.data_type(), cast.data_type());
    let is_coarser = match wanted {
        DataType::Date32 => matches!(found, DataType::Timestamp(..)),
        _ => found.is_numeric() && wanted.is_numeric() && !wanted.is_floating(),
    };
    is_coarser && !cast.cast_to(&found).is_ok_and(|back| back == *value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn question_marks_get_numbers_but_not_in_strings_and_comments() {
        for (text, expected) in [
            ("select * from t where a = ? and\n b>? -- ?", "select * from t where a = $1 and\n b>$2 -- ?"),
            ("select '?', \"?\", 'é', ?", "select '?', \"?\", 'é', $1"),
            ("select $1", "select $1"),
            ("select 'open ?", "select 'open ?"),
        ] {
            assert_eq!(numbered(text), expected);
        }
    }

    #[test]
    fn values_get_the_types_that_the_statement_wants() {
        let values = [ScalarValue::Int64(Some(7)), ScalarValue::from("x"), ScalarValue::from("12")];
        let wanted = [Some(DataType::Int32), None, Some(DataType::Int64)];
        let expected = vec![ScalarValue::Int32(Some(7)), ScalarValue::from("x"), ScalarValue::Int64(Some(12))];
        assert_eq!(fitted(&values, &wanted).unwrap(), expected);
        let fault = fitted(&[ScalarValue::from("x")], &[Some(DataType::Int64)]).unwrap_err();
        assert!(fault.code == "parameters" && fault.message.starts_with("$1 is no value of type Int64"), "{fault}");
        assert_eq!(columns(&wanted).field(1).data_type(), &DataType::Utf8);
    }

    #[test]
    fn a_value_loses_neither_its_fraction_nor_its_time_of_day() {
        let fit = |value: &ScalarValue, wanted: DataType| {
            fitted(std::slice::from_ref(value), &[Some(wanted)]).unwrap().remove(0)
        };
        let moment = |hours: i64| ScalarValue::TimestampMicrosecond(Some(hours * 3_600_000_000), None);
        for (value, wanted) in [
            (ScalarValue::Float64(Some(1.5)), DataType::Int64),
            (ScalarValue::Decimal128(Some(1_005), 10, 3), DataType::Decimal128(10, 2)),
            (moment(34), DataType::Date32),
        ] {
            assert_eq!(fit(&value, wanted), value);
        }
        assert_eq!(fit(&ScalarValue::Float64(Some(2.0)), DataType::Int64), ScalarValue::Int64(Some(2)));
        assert_eq!(fit(&ScalarValue::Float64(None), DataType::Int64), ScalarValue::Int64(None));
        assert_eq!(fit(&moment(24), DataType::Date32), ScalarValue::Date32(Some(1)));
    }
}

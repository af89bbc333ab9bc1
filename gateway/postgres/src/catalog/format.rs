//! PostgreSQL's `format`, by which scripts write statements: `format('DROP TABLE %I', name)`. Pure, but for what [`Facts`] holds.

use std::sync::Arc;

use arrow::array::timezone::Tz;
use arrow::array::{ArrayRef, StringArray};
use arrow::datatypes::DataType;
use bytes::BytesMut;
use datafusion::error::DataFusionError;
use datafusion::logical_expr::ScalarUDF;
use lake_gateway_base::problem::Problem;

use super::facts::Facts;
use super::functions::function;
use crate::types::cells::Cells;

/// Key words that are names only in quotes.
const RESERVED: &str = "\
    all analyse analyze and any array as asc asymmetric authorization between bigint binary bit boolean both case \
    cast char character check coalesce collate collation column concurrently constraint create cross current_catalog \
    current_date current_role current_schema current_time current_timestamp current_user dec decimal default \
    deferrable desc distinct do else end except exists extract false fetch float for foreign freeze from full grant \
    greatest group grouping having ilike in initially inner inout int integer intersect interval into is isnull join \
    json json_array json_arrayagg json_exists json_object json_objectagg json_query json_scalar json_serialize \
    json_table json_value lateral leading least left like limit localtime localtimestamp merge_action national \
    natural nchar none normalize not notnull null nullif numeric offset on only or order out outer overlaps overlay \
    placing position precision primary real references returning right row select session_user setof similar \
    smallint some substring symmetric system_user table tablesample then time timestamp to trailing treat trim true \
    union unique user using values varchar variadic verbose when where window with xmlattributes xmlconcat \
    xmlelement xmlexists xmlforest xmlnamespaces xmlparse xmlpi xmlroot xmlserialize xmltable";

/// The function, which writes times in the zone of the session.
pub(super) fn format_function(facts: &Arc<Facts>) -> ScalarUDF {
    let facts = facts.clone();
    function("format", DataType::Utf8, move |arguments, rows| {
        let wrong = |problem: Problem| DataFusionError::Execution(format!("format: {problem}"));
        let (_, zone) = facts.variables().time_zone().map_err(wrong)?;
        Ok(Arc::new(each_row(arguments, rows, &zone).map_err(wrong)?))
    })
}

fn each_row(arguments: &[ArrayRef], rows: usize, zone: &Tz) -> Result<StringArray, Problem> {
    let columns = arguments.iter().map(Cells::of).collect::<Result<Vec<Cells>, Problem>>()?;
    let mut texts: Vec<Option<String>> = Vec::with_capacity(rows);
    for row in 0..rows {
        let values = columns.iter().map(|cells| text_of(cells, row, zone));
        let values = values.collect::<Result<Vec<Option<String>>, Problem>>()?;
        let (pattern, values) = values.split_first().ok_or_else(|| invalid("it takes a pattern and its values"))?;
        texts.push(pattern.as_deref().map(|pattern| filled(pattern, values)).transpose()?);
    }
    Ok(StringArray::from(texts))
}

fn text_of(cells: &Cells, row: usize, zone: &Tz) -> Result<Option<String>, Problem> {
    if cells.is_null(row) {
        return Ok(None);
    }
    let mut out = BytesMut::new();
    cells.text(row, zone, &mut out)?;
    Ok(Some(String::from_utf8_lossy(&out).into_owned()))
}

/// The pattern with a value for each `%[position$][-][width]type`.
fn filled(pattern: &str, values: &[Option<String>]) -> Result<String, Problem> {
    let (mut text, mut rest, mut position) = (String::new(), pattern, 0_usize);
    while let Some((before, field)) = rest.split_once('%') {
        text.push_str(before);
        if let Some(after) = field.strip_prefix('%') {
            text.push('%');
            rest = after;
            continue;
        }
        let (digits, after) = leading_digits(field);
        let (chosen, field) = match after.strip_prefix('$') {
            Some(after) => (digits.parse::<usize>().unwrap_or(0), after),
            None => (position + 1, field),
        };
        position = chosen;
        let (digits, after) = leading_digits(field.trim_start_matches('-'));
        let width = if digits.is_empty() { Ok(0) } else { digits.parse::<u16>() };
        let width = usize::from(width.map_err(|_| invalid("a width is 65535 at most"))?);
        let value = position.checked_sub(1).and_then(|at| values.get(at));
        let value = value.ok_or_else(|| invalid("too few arguments, of which the first has the position 1"))?;
        let mut letters = after.chars();
        let piece = written(letters.next(), value.as_deref())?;
        let padded = if field.starts_with('-') { format!("{piece:<width$}") } else { format!("{piece:>width$}") };
        text.push_str(&padded);
        rest = letters.as_str();
    }
    text.push_str(rest);
    Ok(text)
}

fn leading_digits(text: &str) -> (&str, &str) {
    let rest = text.trim_start_matches(|letter: char| letter.is_ascii_digit());
    (text.strip_suffix(rest).unwrap_or_default(), rest)
}

fn written(kind: Option<char>, value: Option<&str>) -> Result<String, Problem> {
    match (kind, value) {
        (Some('s'), _) => Ok(value.unwrap_or_default().to_owned()),
        (Some('I'), Some(name)) if is_plain(name) => Ok(name.to_owned()),
        (Some('I'), Some(name)) => Ok(format!("\"{}\"", name.replace('"', "\"\""))),
        (Some('I'), None) => Err(invalid("null values cannot be formatted as an SQL identifier")),
        (Some('L'), Some(text)) => {
            let mark = if text.contains('\\') { "E" } else { "" };
            Ok(format!("{mark}'{}'", text.replace('\\', "\\\\").replace('\'', "''")))
        }
        (Some('L'), None) => Ok("NULL".to_owned()),
        _ => Err(invalid("a field ends with s, I or L, and its width is in digits; write %% for a percent sign")),
    }
}

/// Whether a name needs no quotes.
fn is_plain(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name.chars().all(|letter| matches!(letter, 'a'..='z' | '0'..='9' | '_'))
        && !RESERVED.split(' ').any(|word| word == name)
}

fn invalid(message: &str) -> Problem {
    Problem::new("22023", message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_values(pattern: &str) -> Result<String, Problem> {
        let values = [Some("a_1"), Some("order"), Some(r#"O'B"\"#), None];
        filled(pattern, &values.map(|value| value.map(str::to_owned)))
    }

    #[test]
    fn values_are_written_as_texts_names_and_constants() {
        for (pattern, expected) in [
            ("%s, %s: 5%%", "a_1, order: 5%"),
            ("%I.%I.%I", r#"a_1."order"."O'B""\""#),
            ("%L %3$L %L|%4$s|", r#"'a_1' E'O''B"\\' NULL||"#),
            ("|%5s|%1$-5s|%2s|", "|  a_1|a_1  |order|"),
        ] {
            assert_eq!(with_values(pattern).unwrap(), expected);
        }
    }

    #[test]
    fn fields_that_cannot_be_filled_are_refused() {
        for pattern in ["%", "%d", "%0$s", "%5$s", "%4$I", "%*s", "%99999s"] {
            assert!(with_values(pattern).is_err(), "{pattern}");
        }
    }
}

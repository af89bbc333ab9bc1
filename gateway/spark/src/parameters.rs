//! Values of parameters in the text of a query. Pure.

use std::collections::BTreeMap;

use lake_proto::{ErrorClass, Fault};
use lake_spark_proto::Sql;

use super::depth::Depth;
use super::expressions::{sql, value_of};
use super::names::Scope;
use super::words::words;

/// The text of a query with the values of its parameters, `:name` or `?`.
///
/// # Errors
/// `invalid-job` (code `parameters`) for a parameter without a value.
pub(super) fn with_values(query: &Sql, depth: Depth) -> Result<String, Fault> {
    let depth = Scope { columns: &[], depth };
    let mut named = BTreeMap::new();
    for (name, value) in &query.args {
        named.insert(name.as_str(), value_of(value, depth)?);
    }
    for (name, value) in &query.named_arguments {
        named.insert(name.as_str(), sql(value, depth)?);
    }
    let mut placed = query.pos_args.iter().map(|value| value_of(value, depth)).collect::<Result<Vec<_>, _>>()?;
    placed.extend(query.pos_arguments.iter().map(|value| sql(value, depth)).collect::<Result<Vec<_>, _>>()?);
    if named.is_empty() && placed.is_empty() {
        return Ok(query.query.clone());
    }
    let missing =
        |what: &str| Fault::new(ErrorClass::InvalidJob, "parameters", format!("the parameter {what} has no value"));
    let (mut text, mut copied, mut placed) = (String::new(), 0, placed.into_iter());
    let found = words(&query.query);
    for (at, word) in found.iter().enumerate() {
        let next = found.get(at + 1).filter(|next| next.start == word.end());
        // `a::int` and `a:b` are no parameters.
        let is_apart = at.checked_sub(1).and_then(|at| found.get(at)).is_none_or(|before| before.end() < word.start)
            || matches!(found.get(at.wrapping_sub(1)), Some(before) if "(,=<>+-*/[".contains(before.text));
        let (value, end) = match (word.text, next) {
            ("?", _) if named.is_empty() => (placed.next().ok_or_else(|| missing("?"))?, word.end()),
            (":", Some(next)) if is_apart && !named.is_empty() => {
                (named.get(next.text).cloned().ok_or_else(|| missing(next.text))?, next.end())
            }
            _ => continue,
        };
        text.push_str(query.query.get(copied..word.start).unwrap_or_default());
        text.push_str(&value);
        copied = end;
    }
    text.push_str(query.query.get(copied..).unwrap_or_default());
    Ok(text)
}

#[cfg(test)]
mod tests {
    use lake_spark_proto::expression::Literal;
    use lake_spark_proto::expression::literal::LiteralType;

    use super::super::depth::closed;
    use super::*;

    #[test]
    fn parameters_get_their_values_and_nothing_else_does() {
        let value =
            |text: &str| closed(&Literal { literal_type: Some(LiteralType::String(text.to_owned())), data_type: None });
        let with_values = |query: &Sql| with_values(query, Depth::default());
        let query = "select ':x', a::int, :x, '?' -- :x\n where b = :x";
        let args = [("x".to_owned(), value("it's"))].into();
        let query = Sql { query: query.to_owned(), args, ..Sql::default() };
        let expected = "select ':x', a::int, 'it\\'s', '?' -- :x\n where b = 'it\\'s'";
        assert_eq!(with_values(&query).unwrap(), expected);
        let placed = |pos_args| Sql { query: "select ?, ?".to_owned(), pos_args, ..Sql::default() };
        assert_eq!(with_values(&placed(vec![value("a"), value("b")])).unwrap(), "select 'a', 'b'");
        assert_eq!(with_values(&placed(vec![value("a")])).unwrap_err().code, "parameters");
    }
}

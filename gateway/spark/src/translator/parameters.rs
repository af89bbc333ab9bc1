//! Values of parameters in the text of a query. Pure.

use std::collections::BTreeMap;

use lake_proto::{ErrorClass, Fault};
use lake_spark_proto::Sql;

use super::Translator;
use crate::settings::Variables;

impl Translator<'_> {
    /// The query with the values of `${…}`.
    pub(crate) fn substitute(&self, query: &Sql) -> Result<Sql, Fault> {
        let variables = if self.job.is_some() { Variables::default() } else { self.client.variables() };
        Ok(Sql { query: variables.substitute(&query.query)?, ..query.clone() })
    }

    /// The text with the values of `:name` or `?`. As in Spark they become a part of it, so they may stand in any statement.
    ///
    /// # Errors
    /// `invalid-job` (code `parameters`) for a parameter without a value.
    pub(crate) fn with_values(&mut self, query: &Sql) -> Result<String, Fault> {
        let mut named = Vec::new();
        for (name, value) in &query.args {
            named.push((name.as_str(), self.literal(value)?));
        }
        for (name, value) in &query.named_arguments {
            named.push((name.as_str(), self.value(Some(value))?));
        }
        let placed = [self.literals(&query.pos_args)?, self.values(&query.pos_arguments)?].concat();
        let named = named.into_iter().map(|(name, value)| (name, self.describe_operand(value))).collect();
        let text =
            fill_in(&query.query, &named, placed.into_iter().map(|value| self.describe_operand(value)).collect())?;
        Ok(self.client.session.expand_identifiers(&text)?.into_owned())
    }
}

fn fill_in(sql: &str, named: &BTreeMap<&str, String>, placed: Vec<String>) -> Result<String, Fault> {
    if named.is_empty() && placed.is_empty() {
        return Ok(sql.to_owned());
    }
    let missing =
        |what: &str| Fault::new(ErrorClass::InvalidJob, "parameters", format!("the parameter {what} has no value"));
    let (mut text, mut copied, mut placed) = (String::new(), 0, placed.into_iter());
    for (place, name) in lake_syntax::Parser::new(sql).parameter_markers() {
        let value = match name {
            None if named.is_empty() => placed.next().ok_or_else(|| missing("?"))?,
            Some(name) if !named.is_empty() => named.get(name).cloned().ok_or_else(|| missing(name))?,
            _ => continue,
        };
        text.push_str(sql.get(copied..place.start).unwrap_or_default());
        // Two signs of minus would begin a comment.
        text.extend([if text.ends_with('-') { " " } else { "" }, value.as_str()]);
        copied = place.end;
    }
    text.push_str(sql.get(copied..).unwrap_or_default());
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_get_their_values_and_nothing_else_does() {
        let query = "select ':x', a::int, :x, '?' -- :x\n where b = 1-:x";
        let found = fill_in(query, &[("x", "-7".to_owned())].into(), Vec::new());
        assert_eq!(found.unwrap(), "select ':x', a::int, -7, '?' -- :x\n where b = 1- -7");
        let placed = |values| fill_in("select ?, ?", &BTreeMap::new(), values);
        assert_eq!(placed(vec!["1".to_owned(), "2".to_owned()]).unwrap(), "select 1, 2");
        assert_eq!(placed(vec!["1".to_owned()]).unwrap_err().code, "parameters");
    }
}

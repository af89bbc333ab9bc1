//! Reads `CALL catalog.system.procedure(value, name => value)`. Pure.

use std::collections::BTreeMap;

use lake_proto::Fault;

use crate::problem::unsupported;
use crate::reader::Reader;
use crate::words::{Word, unquoted, words};

#[derive(Debug)]
pub(crate) struct Call {
    pub(crate) catalog: Option<String>,
    pub(crate) procedure: String,
    /// Each with its name, if it has one, and its expression.
    arguments: Vec<(Option<String>, String)>,
}

impl Call {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut reader = Reader::of(text);
        reader.take("call").then_some(())?;
        let mut name = reader.name()?;
        let procedure = name.pop()?;
        name.pop().filter(|namespace| namespace.eq_ignore_ascii_case("system"))?;
        let inside = match reader.rest() {
            [open, inside @ .., close, end] if open.is("(") && close.is(")") && end.is(";") => inside,
            [open, inside @ .., close] if open.is("(") && close.is(")") => inside,
            _ => return None,
        };
        let expression = |words: &[Word<'_>]| Some(text.get(words.first()?.start..words.last()?.end())?.to_owned());
        let argument = |words: &[Word<'_>]| match words {
            [name, equal, greater, value @ ..] if equal.is("=") && greater.is(">") => {
                Some((Some(unquoted(name.text).to_lowercase()), expression(value)?))
            }
            value => Some((None, expression(value)?)),
        };
        let arguments = between_commas(inside).filter(|_| !inside.is_empty()).map(argument).collect::<Option<_>>()?;
        Some(Self { catalog: name.pop(), procedure, arguments })
    }

    /// The expressions by `parameters`, which stand between spaces.
    pub(crate) fn bind(&self, parameters: &str) -> Result<BTreeMap<String, String>, Fault> {
        let mut values = BTreeMap::new();
        for (position, (name, expression)) in self.arguments.iter().enumerate() {
            let mut known = parameters.split(' ');
            let parameter = match name {
                Some(name) => known.find(|known| known == name),
                None => known.nth(position),
            };
            if parameter.is_none_or(|parameter| values.insert(parameter.to_owned(), expression.clone()).is_some()) {
                let what = format!(
                    "the argument {} of {}",
                    name.clone().unwrap_or_else(|| (position + 1).to_string()),
                    self.procedure
                );
                return Err(unsupported(&what, &format!("it takes each of {} once", parameters.replace(' ', ", "))));
            }
        }
        Ok(values)
    }
}

/// The columns of `a DESC NULLS LAST, b` or of `zorder(a, b)`.
pub(crate) fn sort_columns(order: &str) -> Vec<String> {
    let all = words(order);
    let listed = match all.as_slice() {
        [function, _, inside @ .., _] if function.is("zorder") => inside,
        listed => listed,
    };
    between_commas(listed).filter_map(|key| Some(unquoted(key.first()?.text))).collect()
}

/// Unlike in a list of types, `<` and `>` are no brackets here.
fn between_commas<'a, 'b>(words: &'b [Word<'a>]) -> impl Iterator<Item = &'b [Word<'a>]> {
    let mut depth = 0_usize;
    words.split(move |word| {
        depth = (depth + usize::from(word.is("("))).saturating_sub(usize::from(word.is(")")));
        depth == 0 && word.is(",")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_are_bound_by_position_and_by_name() {
        let call = Call::parse("call c.system.p('db.t', `where` => 'a < 1, b', options => map('a', 'b'));").unwrap();
        let values = call.bind("table options where").unwrap();
        assert_eq!(Vec::from_iter(values.values()), ["map('a', 'b')", "'db.t'", "'a < 1, b'"]);
        assert!(call.bind("table options").is_err() && call.bind("where options").is_err());
        assert!(Call::parse("CALL other.p(1)").is_none());
        assert_eq!([sort_columns("a DESC NULLS LAST, `b`"), sort_columns("zorder(a,b)")], [["a", "b"]; 2]);
    }
}

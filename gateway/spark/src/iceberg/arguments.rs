//! The arguments of `CALL catalog.system.procedure(value, name => value)`. Pure.

use std::collections::BTreeMap;

use lake_proto::Fault;
use lake_syntax::{ExprId, ProcedureCall};

use crate::problem::unsupported;

/// The expressions by `parameters`, which stand between spaces.
pub(crate) fn bind(call: &ProcedureCall, parameters: &str) -> Result<BTreeMap<String, ExprId>, Fault> {
    let mut values = BTreeMap::new();
    for (position, (name, expression)) in call.arguments.iter().enumerate() {
        let mut known = parameters.split(' ');
        let parameter = match name {
            Some(name) => known.find(|known| known == name),
            None => known.nth(position),
        };
        if parameter.is_none_or(|parameter| values.insert(parameter.to_owned(), *expression).is_some()) {
            let what = format!(
                "the argument {} of {}",
                name.clone().unwrap_or_else(|| (position + 1).to_string()),
                call.procedure
            );
            return Err(unsupported(&what, &format!("it takes each of {} once", parameters.replace(' ', ", "))));
        }
    }
    Ok(values)
}

#[cfg(test)]
mod tests {
    use lake_syntax::{Parser, StatementKind, parse_sort_columns};

    use super::*;

    #[test]
    fn arguments_are_bound_by_position_and_by_name() {
        let text = "call c.system.p('db.t', `where` => 'a < 1, b', options => map('a', 'b'));";
        let statement = Parser::new(text).statement().unwrap();
        let StatementKind::Call(call) = &statement.kind else { panic!("no call") };
        let spans = bind(call, "table options where").unwrap().into_values().map(|id| statement.tree.span(id).unwrap());
        assert_eq!(
            Vec::from_iter(spans.map(|span| &text[span.start.offset..span.end.offset])),
            ["map('a', 'b')", "'db.t'", "'a < 1, b'"]
        );
        assert!(bind(call, "table options").is_err() && bind(call, "where options").is_err());
        assert!(Parser::new("CALL other.p(1)").statement().is_err());
        assert_eq!(
            ["a DESC NULLS LAST, `b`", "zorder(a,b)"].map(|order| parse_sort_columns(order).unwrap()),
            [["a", "b"]; 2]
        );
    }
}

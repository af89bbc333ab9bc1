//! `stream(name)`: a table or source of which a query reads only the new rows. Pure.

use sqlparser::ast::{Expr, FunctionArg, FunctionArgExpr, Ident, ObjectName, TableFactor};

const STREAM: &str = "stream";

/// The parts of the name that `stream(name)` has in a FROM; `None` for any other table.
pub fn streamed(factor: &TableFactor) -> Option<&[Ident]> {
    let TableFactor::Table { name, args: Some(arguments), .. } = factor else { return None };
    if !is_stream(name) {
        return None;
    }
    match arguments.args.as_slice() {
        [FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::Identifier(name)))] => Some(std::slice::from_ref(name)),
        [FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::CompoundIdentifier(names)))] => Some(names),
        _ => None,
    }
}

/// Whether a function of this name gives the new rows of a table.
pub(crate) fn is_stream(name: &ObjectName) -> bool {
    let [part] = name.0.as_slice() else { return false };
    part.as_ident().is_some_and(|ident| ident.value.eq_ignore_ascii_case(STREAM))
}

/// The name in `stream(name)`, as `from` has it; `None` for a plain name.
pub fn stream_of(from: &str) -> Option<&str> {
    let (function, rest) = from.trim().split_once('(')?;
    let name = rest.strip_suffix(')')?;
    function.trim_end().eq_ignore_ascii_case(STREAM).then(|| name.trim())
}

#[cfg(test)]
mod tests {
    use super::super::{Language, query_reads};
    use super::*;

    #[test]
    fn a_name_and_its_stream_are_two_reads_in_both_languages() {
        for language in [Language::DataFusion, Language::Spark] {
            let text = "SELECT n.id\n  FROM Stream(bronze.orders) AS n JOIN bronze.orders o ON o.id = n.id, stream(landing), \
                        stream(landing) AS again";
            let reads = query_reads(language, text).unwrap();
            let found: Vec<(String, bool)> = reads.iter().map(|read| (read.parts.join("."), read.is_stream)).collect();
            assert_eq!(
                found,
                [("bronze.orders".into(), true), ("bronze.orders".into(), false), ("landing".into(), true)]
            );
            assert_eq!(reads[0].position, (2, 15), "the place of the name");
            for text in ["SELECT * FROM stream()", "SELECT * FROM stream('a')", "SELECT * FROM stream(a, b)"] {
                let problem = query_reads(language, text).unwrap_err();
                assert!(problem.message.contains("expected stream(table)"), "{problem:?}");
                assert_eq!(problem.position, Some((1, 15)));
            }
        }
    }

    #[test]
    fn a_table_can_be_filled_from_a_stream() {
        assert_eq!(stream_of("stream(bronze.orders)"), Some("bronze.orders"));
        assert_eq!(stream_of(" STREAM ( landing ) "), Some("landing"));
        for other in ["bronze.orders", "stream", "streams(a)", "stream(a"] {
            assert_eq!(stream_of(other), None, "{other}");
        }
    }
}

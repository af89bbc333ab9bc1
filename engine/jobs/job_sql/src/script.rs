//! Where the statements of a text begin and end. Pure.
//!
//! Only quotes, comments and BEGIN … END matter for that; everything else is for the parser. A line that begins with a backslash is a command
//! of the shell.

use lake_job::Language;
use lake_syntax::Parser;

/// One statement, or a command of the shell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Statement<'a> {
    /// Without the `;` at its end.
    pub text: &'a str,
    /// The line in which it begins, 1-based.
    pub line: usize,
    /// The bytes before it.
    pub offset: usize,
}

/// A text in its statements.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Script<'a> {
    /// Those that have an end.
    pub statements: Vec<Statement<'a>>,
    /// What follows the last `;`.
    pub rest: Option<Statement<'a>>,
}

impl<'a> Script<'a> {
    /// Splits a text.
    pub fn read(text: &'a str, language: Language) -> Self {
        let mut script = Self::default();
        let statement = |begin: usize, end: usize| {
            let line = text.get(..begin).unwrap_or_default().matches('\n').count() + 1;
            Statement { text: text.get(begin..end).unwrap_or_default().trim_end(), line, offset: begin }
        };
        // Where the statement has begun that is being read.
        let mut begin: Option<usize> = None;
        let mut at = 0;
        while let Some(rest) = text.get(at..).filter(|rest| !rest.is_empty()) {
            let length = if begin.is_none() && rest.starts_with('\\') {
                let length = rest.find('\n').unwrap_or(rest.len());
                script.statements.push(statement(at, at + length));
                length
            } else {
                let length = lake_syntax::token_length(crate::syntax_dialect(language), rest);
                let piece = rest.get(..length).unwrap_or_default();
                if piece == ";" && !begin.is_some_and(|begin| is_within_block(&text[begin..at], language)) {
                    script.statements.extend(begin.take().map(|begin| statement(begin, at)));
                } else if begin.is_none() && !piece.trim().is_empty() && !is_comment(piece) {
                    begin = Some(at);
                }
                length
            };
            at += length;
        }
        script.rest = begin.map(|begin| statement(begin, text.len()));
        script
    }

    /// All statements, also the last one without an end.
    pub fn all(self) -> impl Iterator<Item = Statement<'a>> {
        self.statements.into_iter().chain(self.rest)
    }
}

fn is_within_block(statement: &str, language: Language) -> bool {
    language == Language::Spark
        && Parser::head(statement).is_at_script()
        && Parser::new(statement).is_unfinished_script()
}

fn is_comment(text: &str) -> bool {
    text.starts_with("--") || text.starts_with("/*")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(text: &str, language: Language) -> (Vec<&str>, Option<&str>) {
        let Script { statements, rest } = Script::read(text, language);
        (statements.iter().map(|statement| statement.text).collect(), rest.map(|rest| rest.text))
    }

    #[test]
    fn a_statement_ends_where_no_quote_or_comment_is_open() {
        let spark = Language::Spark;
        for (text, statements, rest) in [
            ("select 1", &[][..], Some("select 1")),
            (
                "begin begin select 1; end; end; begin; begin a;",
                &["begin begin select 1; end; end", "begin"],
                Some("begin a;"),
            ),
            (r"select r'\'; x or'\';'", &[r"select r'\'"], Some(r"x or'\';'")),
            ("select 1; select 2;\n", &["select 1", "select 2"], None),
            ("select ';', \";\", `;` -- ;\n; select 2", &["select ';', \";\", `;` -- ;"], Some("select 2")),
            ("select 'it''s;' /* ; /* ; */ ; */;", &["select 'it''s;' /* ; /* ; */ ; */"], None),
            (r"select 'a\';';", &[r"select 'a\';'"], None),
            ("select 'open;\n", &[], Some("select 'open;")),
            ("select /* open;", &[], Some("select /* open;")),
            ("-- only a comment;\n;;", &[], None),
            ("\\d gold.sales\nselect 1;", &["\\d gold.sales", "select 1"], None),
            ("", &[], None),
            ("sélect 'é'; ü", &["sélect 'é'"], Some("ü")),
        ] {
            assert_eq!(texts(text, spark), (statements.to_vec(), rest), "{text}");
        }
        // No escapes there: the text ends with the backslash.
        assert_eq!(texts(r"select '\';", Language::DataFusion), (vec![r"select '\'"], None));
    }

    #[test]
    fn a_statement_has_the_line_in_which_it_begins() {
        let script = Script::read("-- first\nselect 1;\n\nselect\n2;", Language::Spark);
        assert_eq!(script.all().map(|statement| statement.line).collect::<Vec<_>>(), [2, 4]);
    }
}

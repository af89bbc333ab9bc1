//! The law of text: comments between all tokens of a statement, or an outer SELECT that adds a string, change nothing else.

use lake_proto::Fault;
use sqllogictest::{DB, DBOutput, DefaultColumnType};

use crate::client::{Client, Dialect, WITH_HEADER};

/// What a pass over the text could take for a name, a path, a parameter or the end of a string. None begins with a double quote,
/// because the client would print that value escaped.
const BAITS: [&str; 6] = [
    "default.png FROM delta.`/tmp/t@v1`",
    "it's; C:\\",
    "a\" FROM csv.`/x.csv` :name ? $1",
    "table_changes('t', 1) IDENTIFIER('a') /* nested */",
    "cast('None' as int) VERSION AS OF 1 -- ` é",
    "); INSERT INTO t",
];

type Output = DBOutput<DefaultColumnType>;

/// Answers each record as its variants do.
pub(crate) struct LawClient {
    client: Client,
    dialect: Dialect,
    baits: std::iter::Cycle<std::array::IntoIter<&'static str, { BAITS.len() }>>,
}

impl LawClient {
    pub(crate) fn connect(dialect: Dialect, url: &str) -> Result<Self, Fault> {
        Ok(Self { client: Client::connect(dialect, url)?, dialect, baits: BAITS.into_iter().cycle() })
    }

    fn with_comments(&mut self, sql: &str) -> String {
        let dialect = match self.dialect {
            Dialect::Spark => lake_syntax::Dialect::Spark,
            Dialect::Version1 => lake_syntax::Dialect::Version1,
            Dialect::Postgres => lake_syntax::Dialect::Postgres,
        };
        let mut commented = String::new();
        let mut copied = 0;
        for token in lake_syntax::token_ranges(dialect, sql) {
            commented.push_str(&sql[copied..token.start]);
            if token.start > copied || !is_one_token(&sql[..token.start], &sql[token.start..]) {
                let bait = self.baits.next().unwrap_or_default();
                commented.push_str(&if token.start % 3 == 0 {
                    format!(" -- {bait}\n")
                } else {
                    format!(" /* {bait} */")
                });
            }
            commented.push_str(&sql[token.clone()]);
            copied = token.end;
        }
        commented
    }

    /// A subquery need not keep its order.
    fn check_outer_select(&mut self, sql: &str, rows: &[Vec<String>]) -> Result<(), Fault> {
        let bait = self.baits.next().unwrap_or_default();
        let string = match self.dialect {
            Dialect::Spark => format!("r\"{}\"", bait.replace('"', "\" '\"' r\"")),
            Dialect::Version1 | Dialect::Postgres => format!("'{}'", bait.replace('\'', "''")),
        };
        let outer = format!("SELECT {string} AS added, law.* FROM ({}\n) AS law", sql.trim_end_matches(';'));
        let found = self.client.run(&outer).map_err(|error| Fault::internal(format!("{outer}\nfails: {error}")))?;
        let mut found = if let Output::Rows { rows, .. } = found { rows.concat() } else { Vec::new() };
        let mut expected: Vec<String> = rows.concat().iter().map(|row| format!("{bait} | {row}")).collect();
        found.sort();
        expected.sort();
        if found == expected {
            Ok(())
        } else {
            Err(Fault::internal(format!("{outer}\ngives {found:?}, expected {expected:?}")))
        }
    }
}

impl DB for LawClient {
    type Error = Fault;
    type ColumnType = DefaultColumnType;

    fn run(&mut self, sql: &str) -> Result<Output, Fault> {
        let head = lake_syntax::Parser::head(sql);
        // The keys and values of Spark's settings are no SQL.
        if matches!(self.dialect, Dialect::Spark) && (head.is_at("SET") || head.is_at("RESET")) {
            return self.client.run(sql);
        }
        let commented = self.with_comments(sql);
        let output = match self.client.run(&commented) {
            Ok(output) => output,
            // An error has positions and parts of the text, so the record is held against that of the plain one.
            Err(error) => return self.client.run(sql).and(Err(Fault::internal(format!("with comments: {error}")))),
        };
        if let Output::Rows { types, rows } = &output
            && head.is_at_query()
            && !types.is_empty()
        {
            self.check_outer_select(sql, &rows[usize::from(sql.starts_with(WITH_HEADER))..])?;
        }
        Ok(output)
    }
}

/// Whether our lexer divides here what is one token in the dialect: `>>`, `X'1F'`, or `10L` in version 1.
fn is_one_token(before: &str, after: &str) -> bool {
    let is_operator = |letter: char| "<>=!|&~*:-@#".contains(letter);
    (before.ends_with(is_operator) && after.starts_with(is_operator))
        || (before.ends_with(char::is_alphanumeric)
            && after.starts_with(|letter: char| letter == '\'' || letter.is_alphabetic()))
}

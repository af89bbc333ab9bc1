//! `COPY (query) TO STDOUT` and `COPY table TO STDOUT`. Pure.

use datafusion::sql::sqlparser::tokenizer::{Span, Token, TokenWithSpan};
use lake_gateway_base::problem::Problem;

use super::words::Words;

/// How rows are written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Format {
    Text { delimiter: u8, null: String, has_header: bool },
    Csv { delimiter: u8, null: String, has_header: bool, quote: u8, escape: u8, quotes_all: bool },
    Binary,
}

/// What is written.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Copy {
    pub(crate) query: Vec<TokenWithSpan>,
    pub(crate) format: Format,
}

#[derive(Default)]
struct Options {
    format: Option<String>,
    delimiter: Option<String>,
    null: Option<String>,
    quote: Option<String>,
    escape: Option<String>,
    has_header: bool,
    quotes_all: bool,
}

/// What a statement copies, if it does.
///
/// # Errors
/// When it goes on otherwise, and for copies into a table or a file.
pub(crate) fn copy(text: &str, tokens: &[TokenWithSpan]) -> Result<Option<Copy>, Problem> {
    let mut words = Words::of(text, tokens);
    if !words.take("copy") {
        return Ok(None);
    }
    let query = if words.take_mark(&Token::LParen) { within(&mut words)? } else { all_of(&mut words)? };
    if words.take("from") {
        return Err(Problem::unsupported("COPY FROM is not supported").with_hint("load files with a job"));
    }
    if !words.take("to") {
        return Err(words.unexpected("TO STDOUT"));
    }
    if !words.take("stdout") {
        return Err(Problem::unsupported("COPY writes to STDOUT only").with_hint("in psql, \\copy writes into a file"));
    }
    words.take("with");
    let options = if words.take_mark(&Token::LParen) { named(&mut words)? } else { listed(&mut words)? };
    words.end()?;
    Ok(Some(Copy { query, format: format(options)? }))
}

/// The tokens up to the parenthesis that closes.
fn within(words: &mut Words<'_>) -> Result<Vec<TokenWithSpan>, Problem> {
    let (mut query, mut depth) = (Vec::new(), 0_usize);
    loop {
        let Some(token) = words.take_next() else { return Err(words.unexpected(")")) };
        match token.token {
            Token::LParen => depth += 1,
            Token::RParen if depth == 0 => return Ok(query),
            Token::RParen => depth -= 1,
            _ => {}
        }
        query.push(token.clone());
    }
}

/// `schema.table (column, …)` as a query.
fn all_of(words: &mut Words<'_>) -> Result<Vec<TokenWithSpan>, Problem> {
    let mut name = Vec::new();
    while !["to", "from"].iter().any(|word| words.is_next(word)) && !words.take_mark(&Token::LParen) {
        name.push(words.take_next().cloned().ok_or_else(|| words.unexpected("TO STDOUT"))?);
    }
    let is_at_end = ["to", "from"].iter().any(|word| words.is_next(word));
    let word = |word: &str| TokenWithSpan::new(Token::make_keyword(word), Span::empty());
    let mut query = vec![word("SELECT")];
    if is_at_end {
        query.push(TokenWithSpan::new(Token::Mul, Span::empty()));
    } else {
        query.extend(within(words)?);
    }
    query.push(word("FROM"));
    query.extend(name);
    Ok(query)
}

/// `(FORMAT csv, HEADER true)`
fn named(words: &mut Words<'_>) -> Result<Options, Problem> {
    let mut options = Options::default();
    loop {
        let unknown = words.unexpected("an option of COPY");
        let name = words.name()?;
        match name.as_str() {
            "format" => options.format = Some(words.value()?.to_lowercase()),
            "delimiter" => options.delimiter = Some(words.value()?),
            "null" => options.null = Some(words.value()?),
            "quote" => options.quote = Some(words.value()?),
            "escape" => options.escape = Some(words.value()?),
            "encoding" => utf8(&words.value()?)?,
            "force_quote" if words.take_mark(&Token::Mul) => options.quotes_all = true,
            // Alone it means true.
            "header" => match words.value().ok().map(|value| value.to_lowercase()).as_deref() {
                None | Some("true" | "on" | "1") => options.has_header = true,
                Some("false" | "off" | "0") => options.has_header = false,
                Some(_) => return Err(Problem::new("42601", "header requires a Boolean value")),
            },
            _ => return Err(unknown),
        }
        if words.take_mark(&Token::RParen) {
            return Ok(options);
        }
        if !words.take_mark(&Token::Comma) {
            return Err(words.unexpected(", or )"));
        }
    }
}

/// `CSV HEADER DELIMITER ';'`, as it was written before PostgreSQL 9.
fn listed(words: &mut Words<'_>) -> Result<Options, Problem> {
    let mut options = Options::default();
    loop {
        if words.take("csv") {
            options.format = Some("csv".to_owned());
        } else if words.take("binary") {
            options.format = Some("binary".to_owned());
        } else if words.take("header") {
            options.has_header = true;
        } else if words.take_all(&["force", "quote"]) && words.take_mark(&Token::Mul) {
            options.quotes_all = true;
        } else if let Some(option) =
            ["delimiter", "null", "quote", "escape"].into_iter().find(|option| words.take(option))
        {
            words.take("as");
            let value = Some(words.value()?);
            match option {
                "delimiter" => options.delimiter = value,
                "null" => options.null = value,
                "quote" => options.quote = value,
                _ => options.escape = value,
            }
        } else {
            return Ok(options);
        }
    }
}

fn format(options: Options) -> Result<Format, Problem> {
    let Options { format, delimiter, null, quote, escape, has_header, quotes_all } = options;
    let is_csv = format.as_deref() == Some("csv");
    if !is_csv && (quote.is_some() || escape.is_some() || quotes_all) {
        return Err(Problem::unsupported("COPY has QUOTE, ESCAPE and FORCE_QUOTE in CSV mode only"));
    }
    let quote = one("quote", quote, b'"')?;
    match format.as_deref() {
        None | Some("text") => Ok(Format::Text {
            delimiter: one("delimiter", delimiter, b'\t')?,
            null: null.unwrap_or_else(|| "\\N".to_owned()),
            has_header,
        }),
        Some("csv") => Ok(Format::Csv {
            delimiter: one("delimiter", delimiter, b',')?,
            null: null.unwrap_or_default(),
            has_header,
            quote,
            escape: one("escape", escape, quote)?,
            quotes_all,
        }),
        Some("binary") if delimiter.is_some() || null.is_some() || has_header => {
            Err(Problem::new("42601", "COPY has no DELIMITER, NULL and HEADER in BINARY mode"))
        }
        Some("binary") => Ok(Format::Binary),
        Some(other) => Err(Problem::new("22023", format!("COPY format \"{other}\" not recognized"))
            .with_hint("expected text, csv or binary")),
    }
}

fn one(option: &str, value: Option<String>, default: u8) -> Result<u8, Problem> {
    match value.as_deref().map(str::as_bytes) {
        None => Ok(default),
        Some([byte]) if byte.is_ascii() && !matches!(byte, b'\n' | b'\r') => Ok(*byte),
        Some(_) => Err(Problem::unsupported(format!("COPY {option} must be a single one-byte character"))),
    }
}

fn utf8(encoding: &str) -> Result<(), Problem> {
    if ["utf8", "utf-8"].contains(&encoding.to_lowercase().as_str()) {
        return Ok(());
    }
    Err(Problem::unsupported(format!("COPY in the encoding {encoding} is not supported: expected UTF8")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::statement::tokens;

    fn read(text: &str) -> Result<Copy, Problem> {
        copy(text, &tokens(text).unwrap()).map(|found| found.expect("no copy"))
    }

    fn sql(copy: &Copy) -> String {
        copy.query.iter().map(|token| token.token.to_string()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn a_query_or_a_table_is_written() {
        let copy = read("COPY (select (1), ')') TO STDOUT (FORMAT binary)").unwrap();
        assert_eq!((sql(&copy).as_str(), &copy.format), ("select ( 1 ) , ')'", &Format::Binary));
        assert_eq!(sql(&read("copy gold.t to stdout").unwrap()), "SELECT * FROM gold . t");
        assert_eq!(sql(&read("copy t (a, b) to stdout with csv header").unwrap()), "SELECT a , b FROM t");
    }

    #[test]
    fn options_are_read_in_both_ways() {
        let csv = Format::Csv {
            delimiter: b';',
            null: "NULL".to_owned(),
            has_header: true,
            quote: b'"',
            escape: b'"',
            quotes_all: true,
        };
        let new = "copy t to stdout with (format csv, header, null 'NULL', delimiter ';', force_quote *)";
        assert_eq!(read(new).unwrap().format, csv);
        let old = "copy t to stdout csv header null as 'NULL' delimiter ';' force quote *";
        assert_eq!(read(old).unwrap().format, csv);
        let text = Format::Text { delimiter: b'\t', null: "\\N".to_owned(), has_header: false };
        assert_eq!(read("copy t to stdout").unwrap().format, text);
        for (value, has_header) in [("1", true), ("'True'", true), ("ON", true), ("0", false), ("false", false)] {
            let expected = Format::Text { delimiter: b'\t', null: "\\N".to_owned(), has_header };
            assert_eq!(read(&format!("copy t to stdout (header {value})")).unwrap().format, expected, "{value}");
        }
    }

    #[test]
    fn what_cannot_be_written_is_refused() {
        for (text, state) in [
            ("copy t from stdin", "0A000"),
            ("copy t to '/tmp/x'", "0A000"),
            ("copy t to stdout (format xml)", "22023"),
            ("copy t to stdout (nix true)", "42601"),
            ("copy t to stdout (delimiter 'ab')", "0A000"),
            ("copy (select 1 to stdout", "42601"),
        ] {
            assert_eq!(read(text).unwrap_err().state, state, "{text}");
        }
    }
}

//! `COPY … TO STDOUT` and `COPY table FROM STDIN`. Pure.

use datafusion::sql::sqlparser::tokenizer::{Span, Token, TokenWithSpan};
use lake_gateway_base::problem::Problem;

use super::words::Words;

/// How rows are written and read.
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

/// What is read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CopyFrom {
    pub(crate) schema: Option<String>,
    pub(crate) table: String,
    /// None for all.
    pub(crate) columns: Vec<String>,
    pub(crate) format: Format,
    /// Whether the header must have the names of the columns.
    pub(crate) matches_header: bool,
    /// Columns in which the string for NULL is NULL also in quotes.
    pub(crate) force_null: Vec<String>,
    /// Columns in which it is a string also without them.
    pub(crate) force_not_null: Vec<String>,
    /// The statement.
    pub(crate) text: String,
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
    matches_header: bool,
    force_null: Vec<String>,
    force_not_null: Vec<String>,
}

impl Options {
    fn has_forced_columns(&self) -> bool {
        !self.force_null.is_empty() || !self.force_not_null.is_empty()
    }
}

/// What a statement copies, if it does.
///
/// # Errors
/// When it goes on otherwise, and for copies into a file.
pub(crate) fn copy(text: &str, tokens: &[TokenWithSpan]) -> Result<Option<Copy>, Problem> {
    let mut words = Words::of(text, tokens);
    if !words.take("copy") {
        return Ok(None);
    }
    let query = if words.take_mark(&Token::LParen) { within(&mut words)? } else { all_of(&mut words)? };
    if !words.take("to") {
        return Err(words.unexpected("TO STDOUT"));
    }
    if !words.take("stdout") {
        return Err(Problem::unsupported("COPY writes to STDOUT only").with_hint("in psql, \\copy writes into a file"));
    }
    let options = options(&mut words)?;
    words.end()?;
    if options.matches_header || options.has_forced_columns() {
        return Err(Problem::unsupported("HEADER MATCH, FORCE_NULL and FORCE_NOT_NULL are options of COPY FROM"));
    }
    Ok(Some(Copy { query, format: format(options)? }))
}

/// The table that a statement fills, if it is such a copy.
///
/// # Errors
/// When it goes on otherwise, and for copies from a file or a program.
pub(crate) fn copy_from(text: &str, tokens: &[TokenWithSpan]) -> Result<Option<CopyFrom>, Problem> {
    let mut words = Words::of(text, tokens);
    if !words.take("copy") {
        return Ok(None);
    }
    let is_binary = words.take("binary");
    let Ok((mut parts, columns)) = target(&mut words) else { return Ok(None) };
    let (Some(table), true) = (parts.pop(), words.take("from")) else { return Ok(None) };
    if !words.take("stdin") {
        return Err(Problem::unsupported("COPY reads from STDIN only").with_hint("in psql, \\copy reads a file"));
    }
    let mut options = options(&mut words)?;
    if words.is_next("where") {
        let hint = "copy into a table of its own, and INSERT the rows that you want";
        return Err(Problem::unsupported("COPY FROM with WHERE is not supported").with_hint(hint));
    }
    words.end()?;
    if is_binary {
        once(&mut options.format, "binary".to_owned())?;
    }
    if options.quotes_all {
        return Err(Problem::unsupported("FORCE_QUOTE is an option of COPY TO"));
    }
    if options.has_forced_columns() && options.format.as_deref() != Some("csv") {
        return Err(Problem::unsupported("COPY has FORCE_NULL and FORCE_NOT_NULL in CSV mode only"));
    }
    let (force_null, force_not_null) = (options.force_null.clone(), options.force_not_null.clone());
    let (matches_header, format) = (options.matches_header, format(options)?);
    check_readable(&format)?;
    let (schema, text) = (parts.pop(), text.to_owned());
    Ok(Some(CopyFrom { schema, table, columns, format, matches_header, force_null, force_not_null, text }))
}

/// `schema.table (column, …)`
fn target(words: &mut Words<'_>) -> Result<(Vec<String>, Vec<String>), Problem> {
    let mut parts = vec![words.name()?];
    while parts.len() < 3 && words.take_mark(&Token::Period) {
        parts.push(words.name()?);
    }
    let has_columns = words.clone().take_mark(&Token::LParen);
    Ok((parts, if has_columns { enclosed_names(words)? } else { Vec::new() }))
}

fn enclosed_names(words: &mut Words<'_>) -> Result<Vec<String>, Problem> {
    if !words.take_mark(&Token::LParen) {
        return Err(words.unexpected("("));
    }
    let names = names(words)?;
    if words.take_mark(&Token::RParen) { Ok(names) } else { Err(words.unexpected(", or )")) }
}

fn names(words: &mut Words<'_>) -> Result<Vec<String>, Problem> {
    let mut names = vec![words.name()?];
    while words.take_mark(&Token::Comma) {
        names.push(words.name()?);
    }
    Ok(names)
}

/// Refuses a format in which a value could be read in two ways.
fn check_readable(format: &Format) -> Result<(), Problem> {
    let (delimiter, null, quote) = match format {
        Format::Text { delimiter, null, .. } => (*delimiter, null.as_bytes(), None),
        Format::Csv { delimiter, null, quote, .. } => (*delimiter, null.as_bytes(), Some(*quote)),
        Format::Binary => return Ok(()),
    };
    let is_in_escapes = matches!(delimiter, b'\\' | b'.' | b'a'..=b'z' | b'0'..=b'9');
    if quote.map_or(is_in_escapes, |quote| quote == delimiter) {
        return Err(Problem::new("22023", format!("COPY delimiter cannot be \"{}\"", char::from(delimiter))));
    }
    if null.contains(&b'\n') || null.contains(&b'\r') {
        return Err(Problem::new("22023", "COPY null representation cannot use newline or carriage return"));
    }
    if null.iter().any(|byte| *byte == delimiter || Some(*byte) == quote) {
        return Err(Problem::unsupported("the delimiter and the quote of COPY must not appear in its string for NULL"));
    }
    Ok(())
}

fn options(words: &mut Words<'_>) -> Result<Options, Problem> {
    let has_delimiter = words.take_all(&["using", "delimiters"]) || words.take("delimiters");
    let delimiter = has_delimiter.then(|| words.value()).transpose()?;
    words.take("with");
    let mut options = if words.take_mark(&Token::LParen) { named(words)? } else { listed(words)? };
    if let Some(delimiter) = delimiter {
        once(&mut options.delimiter, delimiter)?;
    }
    Ok(options)
}

fn once(option: &mut Option<String>, value: String) -> Result<(), Problem> {
    option.replace(value).map_or(Ok(()), |_| Err(Problem::new("42601", "conflicting or redundant options")))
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
            "force_null" => options.force_null.extend(enclosed_names(words)?),
            "force_not_null" => options.force_not_null.extend(enclosed_names(words)?),
            // It spares PostgreSQL a later VACUUM, and tables here need none for new rows.
            "freeze" => drop(words.value()),
            // Alone it means true.
            "header" => match words.value().ok().map(|value| value.to_lowercase()).as_deref() {
                None | Some("true" | "on" | "1") => options.has_header = true,
                Some("false" | "off" | "0") => options.has_header = false,
                Some("match") => (options.has_header, options.matches_header) = (true, true),
                Some(_) => return Err(Problem::new("42601", "header requires a Boolean value or \"match\"")),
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
        } else if words.take_all(&["force", "quote"]) {
            if !words.take_mark(&Token::Mul) {
                return Err(words.unexpected("*"));
            }
            options.quotes_all = true;
        } else if words.take_all(&["force", "null"]) {
            options.force_null.extend(names(words)?);
        } else if words.take_all(&["force", "not", "null"]) {
            options.force_not_null.extend(names(words)?);
        } else if words.take("encoding") {
            utf8(&words.value()?)?;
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
    let Options { format, delimiter, null, quote, escape, has_header, quotes_all, .. } = options;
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
    if ["utf8", "utf-8", "unicode"].contains(&encoding.to_lowercase().as_str()) {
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

    fn read_from(text: &str) -> Result<Option<CopyFrom>, Problem> {
        copy_from(text, &tokens(text).unwrap())
    }

    #[test]
    fn a_table_is_filled_with_options_in_both_ways() {
        for options in ["(format csv, force_null (a), force_not_null (a, b))", "csv force null a force not null a, b"] {
            let copy = read_from(&format!("COPY lake.Gold.\"T\" (a, B) FROM STDIN {options}")).unwrap().unwrap();
            assert_eq!((copy.schema.as_deref(), copy.table.as_str()), (Some("gold"), "T"));
            assert_eq!(
                [copy.columns, copy.force_null, copy.force_not_null].map(|names| names.concat()),
                ["ab", "a", "ab"]
            );
        }
        assert_eq!(read_from("copy binary t from stdin").unwrap().unwrap().format, Format::Binary);
        assert_eq!(read_from("copy (select a from t) to stdout"), Ok(None));
    }

    #[test]
    fn what_cannot_be_read_is_refused() {
        for (rest, state) in [
            ("'/tmp/x'", "0A000"),
            ("program 'ls'", "0A000"),
            ("stdin where a > 1", "0A000"),
            ("stdin (force_null (a))", "0A000"),
            ("stdin (format csv, force_quote *)", "0A000"),
            ("stdin (encoding 'latin1')", "0A000"),
            ("stdin (delimiter 'n')", "22023"),
            ("stdin csv quote ','", "22023"),
            ("stdin csv null 'a,b'", "0A000"),
        ] {
            assert_eq!(read_from(&format!("copy t from {rest}")).unwrap_err().state, state, "{rest}");
        }
    }

    #[test]
    fn what_cannot_be_written_is_refused() {
        for (text, state) in [
            ("copy t to stdout (header match)", "0A000"),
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

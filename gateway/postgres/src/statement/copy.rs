//! The options of `COPY … TO STDOUT` and `COPY table FROM STDIN`. Pure.

use lake_gateway_base::problem::Problem;
use lake_syntax::{CopyOptions, Name};

/// How rows are written and read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Format {
    Text { delimiter: u8, null: String, has_header: bool },
    Csv { delimiter: u8, null: String, has_header: bool, quote: u8, escape: u8, quotes_all: bool },
    Binary,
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

/// # Errors
/// For options that do not go together, or with COPY TO.
pub(crate) fn output_format(options: CopyOptions) -> Result<Format, Problem> {
    if options.matches_header || has_forced_columns(&options) {
        return Err(Problem::unsupported("HEADER MATCH, FORCE_NULL and FORCE_NOT_NULL are options of COPY FROM"));
    }
    format(options)
}

/// # Errors
/// For options that do not go together, or with COPY FROM.
pub(crate) fn copy_from(
    mut name: Name,
    columns: Vec<String>,
    options: CopyOptions,
    text: &str,
) -> Result<CopyFrom, Problem> {
    if options.quotes_all {
        return Err(Problem::unsupported("FORCE_QUOTE is an option of COPY TO"));
    }
    if has_forced_columns(&options) && options.format.as_deref() != Some("csv") {
        return Err(Problem::unsupported("COPY has FORCE_NULL and FORCE_NOT_NULL in CSV mode only"));
    }
    let (force_null, force_not_null) = (options.force_null.clone(), options.force_not_null.clone());
    let (matches_header, format) = (options.matches_header, format(options)?);
    check_readable(&format)?;
    let table = name.pop().unwrap_or_default();
    Ok(CopyFrom {
        schema: name.pop(),
        table,
        columns,
        format,
        matches_header,
        force_null,
        force_not_null,
        text: text.to_owned(),
    })
}

fn has_forced_columns(options: &CopyOptions) -> bool {
    !options.force_null.is_empty() || !options.force_not_null.is_empty()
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

fn format(options: CopyOptions) -> Result<Format, Problem> {
    let CopyOptions {
        format,
        delimiter,
        null,
        quote,
        escape,
        encoding,
        has_header,
        quotes_all,
        matches_header: _,
        force_null: _,
        force_not_null: _,
    } = options;
    encoding.map_or(Ok(()), |encoding| utf8(&encoding))?;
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
    use lake_syntax::{CopyDirection, Query, StatementKind, parse_postgres_query};

    use super::*;
    use crate::statement::parse;

    fn read(text: &str) -> Result<Format, Problem> {
        let StatementKind::Copy(copy) = parse(text)?.kind else { panic!("no copy") };
        output_format(copy.options)
    }

    #[test]
    fn a_query_or_a_table_is_written() {
        for (text, query) in [
            ("COPY (select (1), ')') TO STDOUT (FORMAT binary)", "select (1), ')'"),
            ("copy gold.t to stdout", "SELECT * FROM gold.t"),
            ("copy t (a, b) to stdout with csv header", "SELECT a, b FROM t"),
        ] {
            let statement = parse(text).unwrap();
            let StatementKind::Copy(copy) = statement.kind else { panic!("{text}") };
            let CopyDirection::To(StatementKind::Query(root)) = copy.direction else { panic!("{text}") };
            assert_eq!(
                Query { tree: statement.tree, root }.canonical(),
                parse_postgres_query(query).unwrap().canonical()
            );
        }
        assert_eq!(read("COPY (select 1) TO STDOUT (FORMAT binary)"), Ok(Format::Binary));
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
        assert_eq!(read(new).unwrap(), csv);
        let old = "copy t to stdout csv header null as 'NULL' delimiter ';' force quote *";
        assert_eq!(read(old).unwrap(), csv);
        let text = Format::Text { delimiter: b'\t', null: "\\N".to_owned(), has_header: false };
        assert_eq!(read("copy t to stdout").unwrap(), text);
        for (value, has_header) in [("1", true), ("'True'", true), ("ON", true), ("0", false), ("false", false)] {
            let expected = Format::Text { delimiter: b'\t', null: "\\N".to_owned(), has_header };
            assert_eq!(read(&format!("copy t to stdout (header {value})")).unwrap(), expected, "{value}");
        }
    }

    fn read_from(text: &str) -> Result<Option<CopyFrom>, Problem> {
        let StatementKind::Copy(copy) = parse(text)?.kind else { panic!("no copy") };
        let CopyDirection::From { table, columns } = copy.direction else { return Ok(None) };
        copy_from(table, columns, copy.options, text).map(Some)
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

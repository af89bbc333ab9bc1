//! Rows as the lines of CSV that Spark writes. Pure.

use lake_engine_base::Result;

use crate::records::Options;

/// The options of a CSV writer.
pub struct CsvWriter {
    delimiter: String,
    line_end: String,
    /// Spark writes NUL where the option is empty.
    quote: char,
    escape: char,
    comment: char,
    null_value: String,
    empty_value: String,
    quotes_all: bool,
    escapes_quotes: bool,
    trims_start: bool,
    trims_end: bool,
}

impl CsvWriter {
    /// # Errors
    /// `invalid-job` for an option with an invalid value.
    pub fn new(options: &Options) -> Result<Self> {
        let character =
            |name: &str, default: u8| options.character(name, Some(default)).map(|byte| byte.map_or('\0', char::from));
        Ok(Self {
            delimiter: options.delimiter()?,
            line_end: options.line_separator()?.unwrap_or("\n").to_owned(),
            quote: character("quote", b'"')?,
            escape: character("escape", b'\\')?,
            comment: character("comment", b'#')?,
            null_value: options.get("nullValue").unwrap_or_default().to_owned(),
            empty_value: options.get("emptyValue").unwrap_or("\"\"").to_owned(),
            quotes_all: options.flag("quoteAll", false)?,
            escapes_quotes: options.flag("escapeQuotes", true)?,
            trims_start: options.flag("ignoreLeadingWhiteSpace", true)?,
            trims_end: options.flag("ignoreTrailingWhiteSpace", true)?,
        })
    }

    /// Appends a record. As in Spark, one that would be an empty line is left out.
    pub fn write_record<'a>(&self, values: impl Iterator<Item = Option<&'a str>>, out: &mut String) {
        let start = out.len();
        self.write_fields(values, out);
        if out.len() > start {
            out.push_str(&self.line_end);
        }
    }

    /// Appends a record without its line end.
    pub(crate) fn write_fields<'a>(&self, values: impl Iterator<Item = Option<&'a str>>, out: &mut String) {
        for (at, value) in values.enumerate() {
            if at > 0 {
                out.push_str(&self.delimiter);
            }
            let text = match value.map(|value| self.trim(value)) {
                Some("") if self.empty_value == "\"\"" => {
                    out.push_str(&self.empty_value);
                    continue;
                }
                Some("") => self.empty_value.as_str(),
                Some(text) => text,
                None => self.null_value.as_str(),
            };
            // Spark decides before it trims the end.
            let untrimmed = value.map(|value| self.trim_start(value)).filter(|own| !own.is_empty()).unwrap_or(text);
            if self.needs_quotes(untrimmed) || (at == 0 && text.starts_with(self.comment)) {
                self.write_quoted(text, out);
            } else {
                out.push_str(text);
            }
        }
    }

    fn trim<'a>(&self, value: &'a str) -> &'a str {
        self.trim_start(value).trim_end_matches(|character: char| self.trims_end && character <= ' ')
    }

    fn trim_start<'a>(&self, value: &'a str) -> &'a str {
        value.trim_start_matches(|character: char| self.trims_start && character <= ' ')
    }

    fn needs_quotes(&self, text: &str) -> bool {
        self.quotes_all
            || text.starts_with(self.quote)
            || text.contains(|character: char| {
                matches!(character, '\n' | '\r') || (self.escapes_quotes && character == self.quote)
            })
            || text.contains(self.delimiter.as_str())
    }

    fn write_quoted(&self, text: &str, out: &mut String) {
        out.push(self.quote);
        for character in text.chars() {
            if character == self.quote || character == self.escape {
                out.push(self.escape);
            }
            if character == '\n' { out.push_str(&self.line_end) } else { out.push(character) }
        }
        out.push(self.quote);
    }
}

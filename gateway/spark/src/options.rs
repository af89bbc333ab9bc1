//! The options of Spark's readers and writers, each with its verdict. Pure.
//!
//! `table` has the rows, and `streams` those that differ for a stream. An option that is honoured may still have a value that is refused: the code that reads it says so.

mod streams;
mod table;

use lake_job::closest;
use lake_proto::Fault;

pub use self::streams::STREAM_OPTIONS;
use self::streams::WITHOUT_FILES;
use self::table::DELTA;
pub use self::table::OPTIONS;
use crate::problem::unsupported;

/// The formats of plain files.
pub const FILE_FORMATS: &[&str] = &["csv", "json", "parquet", "text", "avro", "orc", "xml", "binaryfile"];

/// Whether an option is given to a reader or to a writer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// `spark.read`
    Read,
    /// `df.write` and `df.writeTo`
    Write,
}

/// What Lake does with an option.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// It has the effect that it has in Spark.
    Honoured,
    /// It changes no result.
    NoEffect,
    /// Only this value is accepted. Others are refused with the remedy that follows.
    Only(&'static str, &'static str),
    /// It is refused with this remedy.
    Refused(&'static str),
    /// Spark has no such option and ignores it. It is probably misspelt, so the program gets a warning.
    Unknown,
}

/// Options that share a verdict.
#[derive(Debug, Clone, Copy)]
pub struct OptionRow {
    /// Formats in lower case. Tables have the format `delta`.
    pub formats: &'static [&'static str],
    /// Who takes the options.
    pub directions: &'static [Direction],
    /// Names between spaces, as Spark spells them. One that ends in `*` is a prefix.
    pub names: &'static str,
    /// What Lake does with them.
    pub verdict: Verdict,
}

impl OptionRow {
    fn has(&self, option: &str) -> bool {
        self.names.split_whitespace().any(|name| match name.strip_suffix('*') {
            Some(prefix) => option.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix)),
            None => name.eq_ignore_ascii_case(option),
        })
    }
}

/// The verdict of the first row that has the option, in any case of letters. `format` is in lower case.
pub fn verdict(format: &str, direction: Direction, option: &str) -> Verdict {
    let rows = || OPTIONS.iter().filter(|row| row.has(option));
    if let Some(row) = rows().find(|row| row.formats.contains(&format) && row.directions.contains(&direction)) {
        return row.verdict;
    }
    let is_for_files = FILE_FORMATS.contains(&format);
    let is_about_text = |row: &OptionRow| row.formats.iter().all(|format| ["csv", "json"].contains(format));
    // Spark ignores the options of other formats, such as `header` for Parquet or Delta.
    if rows().any(|row| is_for_files || is_about_text(row)) {
        return Verdict::NoEffect;
    }
    // Spark passes a key with a dot on to Hadoop, where it may mean anything.
    if is_for_files && !option.contains('.') {
        return Verdict::Unknown;
    }
    // Frameworks pass their own keys to Delta Lake. A misspelt `replaceWhere` would overwrite the whole table, and
    // the options of Iceberg have hyphens.
    if WITHOUT_FILES.contains(&format)
        || (DELTA.contains(&format) && !option.contains(['.', '-']) && !is_misspelt(option))
    {
        return Verdict::Unknown;
    }
    Verdict::Refused("check its spelling, or leave it out")
}

fn is_misspelt(option: &str) -> bool {
    let rows =
        OPTIONS.iter().chain(STREAM_OPTIONS).filter(|row| row.formats.iter().any(|format| DELTA.contains(format)));
    closest(option, rows.flat_map(|row| row.names.split_whitespace())).is_some()
}

/// The same for `spark.readStream` and `df.writeStream`.
pub fn stream_verdict(format: &str, direction: Direction, option: &str) -> Verdict {
    let is_meant =
        |row: &&OptionRow| row.has(option) && row.formats.contains(&format) && row.directions.contains(&direction);
    STREAM_OPTIONS.iter().find(is_meant).map_or_else(|| verdict(format, direction, option), |row| row.verdict)
}

/// As [`check`], for a stream.
///
/// # Errors
/// As [`check`].
pub fn check_stream<'a>(
    format: &str,
    direction: Direction,
    options: impl IntoIterator<Item = (&'a String, &'a String)>,
) -> Result<Vec<String>, Fault> {
    let call = if direction == Direction::Read { "spark.readStream" } else { "df.writeStream" };
    judge((call, format), options, |option| stream_verdict(format, direction, option))
}

/// Checks options against the table, and returns warnings for the program. Messages never show a value, which may be a secret.
///
/// # Errors
/// `invalid-job` (code `spark-unsupported`) for the first option that is refused.
pub fn check<'a>(
    format: &str,
    direction: Direction,
    options: impl IntoIterator<Item = (&'a String, &'a String)>,
) -> Result<Vec<String>, Fault> {
    let call = match direction {
        Direction::Read => "spark.read",
        Direction::Write => "df.write",
    };
    judge((call, format), options, |option| verdict(format, direction, option))
}

fn judge<'a>(
    (call, format): (&str, &str),
    options: impl IntoIterator<Item = (&'a String, &'a String)>,
    verdict: impl Fn(&str) -> Verdict,
) -> Result<Vec<String>, Fault> {
    let mut warnings = Vec::new();
    for (option, value) in options {
        let what = format!("the option {option} of {call} in the format '{format}'");
        match verdict(option) {
            Verdict::Honoured | Verdict::NoEffect => {}
            Verdict::Only(accepted, _) if accepted.eq_ignore_ascii_case(value) => {}
            Verdict::Only(accepted, remedy) => {
                return Err(unsupported(&format!("a value other than '{accepted}' for {what}"), remedy));
            }
            Verdict::Refused(remedy) => return Err(unsupported(&what, remedy)),
            Verdict::Unknown => {
                warnings.push(format!("{what} is unknown, and ignored as in Spark: check its spelling"))
            }
        }
    }
    Ok(warnings)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_option_without_a_row_is_accepted_only_where_spark_ignores_it() {
        assert_eq!(verdict("csv", Direction::Read, "HEADER"), Verdict::Honoured);
        assert_eq!(verdict("parquet", Direction::Read, "header"), Verdict::NoEffect);
        assert_eq!(verdict("delta", Direction::Write, "header"), Verdict::NoEffect);
        assert_eq!(verdict("csv", Direction::Read, "headr"), Verdict::Unknown);
        assert_eq!(verdict("delta", Direction::Write, "my_note"), Verdict::Unknown);
        for (format, option) in [("csv", "io.some.key"), ("delta", "replace_where"), ("jdbc", "hostaddr")] {
            assert!(matches!(verdict(format, Direction::Read, option), Verdict::Refused(_)), "{format} {option}");
        }
    }
}

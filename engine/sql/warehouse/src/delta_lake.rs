//! Statements of Delta Lake that the parsers do not have, as Spark writes them: OPTIMIZE, VACUUM, RESTORE, DESCRIBE HISTORY
//! and DETAIL. Pure.
//!
//! `syntax` reads the further ones, which `commands` runs. `maintenance` and `metrics` answer clients of Spark as Delta Lake does,
//! and `table_changes` gives queries the change data feed. `file_columns` names the file of each row.

mod commands;
mod file_columns;
mod maintenance;
mod metrics;
mod syntax;
mod table_changes;

use std::time::Duration;

use datafusion::sql::sqlparser::ast::{Ident, ObjectName};
use lake_engine_base::Result;
use lake_engine_sql::token_cursor::TokenCursor;
use lake_job::{AsOf, Language, TableName};

pub(crate) use self::file_columns::scan_with_file;
pub(crate) use self::syntax::DeltaCommand;
pub(crate) use self::table_changes::{feed_key, with_feeds};
use super::statement::{Asked, Reading, refused};
use super::{Upkeep, Work};

const OPTIMIZE: &str = "OPTIMIZE takes a table, WHERE and a condition, and ZORDER BY and columns";
const VACUUM: &str = "VACUUM takes a table, RETAIN 168 HOURS, and DRY RUN";
const RESTORE: &str = "RESTORE takes a table, and TO VERSION AS OF 12 or TO TIMESTAMP AS OF '2026-12-01 08:00'";
const HISTORY: &str = "DESCRIBE HISTORY takes a table, and LIMIT 20";
const DETAIL: &str = "DESCRIBE DETAIL takes a table";
/// Each commit is a file of the log.
const MOST_COMMITS: usize = 1_000;
/// Longer texts, which are others, are not looked into.
const LONGEST: usize = 10_000;

impl Reading<'_> {
    /// What such a statement asks for; `None` for any other.
    ///
    /// # Errors
    /// `invalid-job` (code `sql-unsupported`) for one that goes on otherwise.
    pub(super) fn of_delta_lake(self, text: &str) -> Result<Option<Asked>> {
        if text.len() > LONGEST {
            return Ok(None);
        }
        // What has no tokens is for the parser to refuse.
        let all = lake_job_sql::tokens(self.language, text).unwrap_or_default();
        let end = all.iter().rposition(|word| word != ";").map_or(0, |last| last + 1);
        let mut words = Words::new(all.iter().take(end).map(String::as_str));
        if let Some(command) = self.delta_command(words.clone())? {
            return Ok(Some(Asked::Delta(Box::new(command))));
        }
        let (asked, usage) = if words.take("OPTIMIZE") {
            (self.optimize(&mut words)?, OPTIMIZE)
        } else if words.take("VACUUM") {
            (self.vacuum(&mut words)?, VACUUM)
        } else if words.take("RESTORE") {
            (self.restore(&mut words)?, RESTORE)
        } else if (words.take("DESCRIBE") || words.take("DESC")) && words.rest().get(1).is_some_and(|word| *word != ".")
        {
            // Otherwise the next word is the name of a table, or of its schema.
            if words.take("HISTORY") {
                (self.history(&mut words)?, HISTORY)
            } else if words.take("DETAIL") {
                (Asked::Detail(self.named_by(&mut words, DETAIL)?), DETAIL)
            } else {
                return Ok(None);
            }
        } else {
            return Ok(None);
        };
        if words.is_at_end() { Ok(Some(asked)) } else { Err(refused(usage)) }
    }

    fn optimize(self, words: &mut Words<'_>) -> Result<Asked> {
        words.take("TABLE");
        let table = self.named_by(words, OPTIMIZE)?;
        let mut condition = None;
        if words.take("WHERE") {
            let mut parts: Vec<String> = Vec::new();
            while !words.is_at_end() && !words.is_next("ZORDER") {
                parts.extend(words.take_next().map(|word| self.in_spark(word)));
            }
            if parts.is_empty() {
                return Err(refused(OPTIMIZE));
            }
            condition = Some(parts.join(" "));
        }
        let mut cluster_by = Vec::new();
        if words.take_all(&["ZORDER", "BY"]) {
            let is_in_brackets = words.take("(");
            loop {
                cluster_by.push(ident(words.take_next().ok_or_else(|| refused(OPTIMIZE))?).value);
                if !words.take(",") {
                    break;
                }
            }
            if is_in_brackets && !words.take(")") {
                return Err(refused(OPTIMIZE));
            }
        }
        Ok(asked(table, Work::Optimize { condition, cluster_by }, false))
    }

    fn vacuum(self, words: &mut Words<'_>) -> Result<Asked> {
        words.take("TABLE");
        let table = self.named_by(words, VACUUM)?;
        words.take("FULL");
        let mut retain = None;
        if words.take("RETAIN") {
            let hours = words.take_next().and_then(|word| word.parse::<f64>().ok());
            if !(words.take("HOURS") || words.take("HOUR")) {
                return Err(refused(VACUUM));
            }
            let seconds = hours.ok_or_else(|| refused(VACUUM))? * 3_600.0;
            retain = Some(Duration::try_from_secs_f64(seconds).map_err(|_| refused(VACUUM))?);
        }
        let is_dry_run = words.take_all(&["DRY", "RUN"]);
        Ok(asked(table, Work::Vacuum { retain }, is_dry_run))
    }

    fn restore(self, words: &mut Words<'_>) -> Result<Asked> {
        words.take("TABLE");
        let table = self.named_by(words, RESTORE)?;
        words.take("TO");
        let then = as_of(words, RESTORE)?.ok_or_else(|| refused(RESTORE))?;
        Ok(asked(table, Work::Restore { then, seen: None }, false))
    }

    fn history(self, words: &mut Words<'_>) -> Result<Asked> {
        let table = self.named_by(words, HISTORY)?;
        let mut most = MOST_COMMITS;
        if words.take("LIMIT") {
            let wanted = words.take_next().and_then(|word| word.parse::<usize>().ok());
            most = wanted.ok_or_else(|| refused(HISTORY))?.min(MOST_COMMITS);
        }
        Ok(Asked::History { table, most })
    }

    /// The table whose name comes next.
    fn named_by(self, words: &mut Words<'_>, usage: &str) -> Result<TableName> {
        let mut parts = Vec::new();
        loop {
            parts.push(ident(words.take_next().ok_or_else(|| refused(usage))?));
            if !words.take(".") {
                return self.table(&ObjectName::from(parts));
            }
        }
    }

    /// A word of a condition, which is in Spark's SQL whatever the language of the statement is.
    fn in_spark(self, word: &str) -> String {
        match word.chars().next().filter(|_| self.language != Language::Spark) {
            Some('"') => word.replace('"', "`"),
            Some('\'') => word.replace('\\', "\\\\"),
            _ => word.to_owned(),
        }
    }
}

/// `VERSION AS OF 12` or `TIMESTAMP AS OF '…'`, if one of them comes next.
fn as_of(words: &mut Words<'_>, usage: &str) -> Result<Option<AsOf>> {
    let is_version = words.take_all(&["VERSION", "AS", "OF"]);
    if !is_version && !words.take_all(&["TIMESTAMP", "AS", "OF"]) {
        return Ok(None);
    }
    let text = words.take_next().ok_or_else(|| refused(usage))?.trim_matches(['\'', '"']);
    if !is_version {
        return timestamp(text).map(Some);
    }
    match text.parse().map(AsOf::Pin).or_else(|_: String| text.parse::<AsOf>()) {
        Ok(version @ (AsOf::Version(_) | AsOf::Pin(_))) => Ok(Some(version)),
        _ => Err(refused(usage)),
    }
}

fn timestamp(text: &str) -> Result<AsOf> {
    text.parse::<AsOf>().ok().filter(|then| matches!(then, AsOf::Time(_) | AsOf::Instant(_))).ok_or_else(|| {
        // Programs recognise this error by Delta Lake's wording.
        refused(&format!(
            "The provided timestamp ('{text}') cannot be converted to a valid timestamp: write '2026-12-01 08:00:00'"
        ))
    })
}

fn asked(table: TableName, work: Work, is_dry_run: bool) -> Asked {
    Asked::Upkeep(Upkeep { table, work, is_dry_run })
}

fn ident(word: &str) -> Ident {
    match word.chars().next().filter(|first| matches!(first, '"' | '`')) {
        Some(quote) => Ident::with_quote(quote, word.trim_matches(quote)),
        None => Ident::new(word),
    }
}

type Words<'a> = TokenCursor<&'a str>;

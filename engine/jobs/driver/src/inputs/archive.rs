//! Which followed tables keep the rows that a new copy lacks (docs/design/external-systems.md#archives-and-migrations). Pure.

use lake_engine_connectors::source::stream::LogPosition;
use lake_engine_postgres::wal::Fingerprint;
use lake_job::{Pipeline, Table, TableInput};
use lake_job_sql::tokens;

const CLOCK_FUNCTIONS: [&str; 6] = ["now", "today", "curdate", "current_date", "current_timestamp", "localtimestamp"];
const CONDITIONS: [&str; 3] = ["where", "on", "qualify"];

/// Why the job makes the table an archive.
pub(crate) fn declared_archive(pipeline: &Pipeline, table: &Table) -> Option<&'static str> {
    if let Some(archive) = table.streams.archive {
        return archive.then_some("it has archive = true");
    }
    let TableInput::Sql { text, .. } = &table.input else { return None };
    let words = tokens(pipeline.language(), text).unwrap_or_default();
    let parameters: Vec<&str> = pipeline.params.values().map(String::as_str).collect();
    has_moving_filter(&words, &parameters).then_some("its filter moves with time, and it lacks archive = false")
}

/// Why the table is an archive, by its job or by its past.
pub(super) fn archive(
    pipeline: &Pipeline,
    table: &Table,
    stored: &LogPosition,
    source: &Fingerprint,
) -> Option<&'static str> {
    let may_be_one = table.streams.archive.is_none() && stored.is_inherited && source.is_partitioned();
    declared_archive(pipeline, table)
        .or(may_be_one.then_some("an earlier release has kept its dropped partitions, and it lacks archive = false"))
}

/// Whether the clock, or a parameter that is a date, comes behind the start of a condition.
fn has_moving_filter(words: &[String], parameters: &[&str]) -> bool {
    let is_among = |word: &str, all: &[&str]| all.iter().any(|one| word.eq_ignore_ascii_case(one));
    let is_date = |value: &str| value.get(..10).is_some_and(|day| day.parse::<chrono::NaiveDate>().is_ok());
    words.iter().skip_while(|word| !is_among(word, &CONDITIONS)).any(|word| {
        is_among(word, &CLOCK_FUNCTIONS) || parameters.iter().any(|value| is_date(value) && word.contains(*value))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_moves_with_the_clock_or_with_the_day_of_the_run() {
        for (query, expected) in [
            ("SELECT * FROM t WHERE day > CURRENT_DATE - 7", true),
            ("SELECT * FROM t WHERE day >= '2026-01-31'", true),
            ("SELECT now ( ) FROM t WHERE day >= '2020-01-01' AND region = 'north'", false),
        ] {
            let words: Vec<String> = query.split(' ').map(str::to_owned).collect();
            assert_eq!(has_moving_filter(&words, &["2026-01-31", "north"]), expected, "{query}");
        }
    }
}

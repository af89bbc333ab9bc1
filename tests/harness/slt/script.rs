//! What our files add to the format of `sqllogictest`: the lines of dialects and of the mode, and the labels of queries.

use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use sqllogictest::{Condition, DefaultColumnType, QueryExpect};

use crate::client::{Dialect, WITH_HEADER};
use crate::deployment::Mode;

pub(crate) type Record = sqllogictest::Record<DefaultColumnType>;

const TWO_ROWS: &str = "statement ok\nCREATE TABLE two_rows AS SELECT * FROM (VALUES (1), (2)) AS t(i)";

/// The dialects in the first line of a file.
pub(crate) fn dialects(file: &Path) -> Result<Vec<Dialect>> {
    let text = std::fs::read_to_string(file)?;
    let line = text.lines().next().unwrap_or_default();
    let parse = |name: &str| Dialect::ALL.into_iter().find(|dialect| dialect.name() == name.trim());
    let dialects = line.strip_prefix("# dialect:").and_then(|names| names.split(',').map(parse).collect());
    dialects.with_context(|| format!("expected a first line such as '# dialect: spark, postgres', found '{line}'"))
}

/// Both modes, unless the second line is `# mode: local`: the queries of such a file read only constants, which reach no worker.
pub(crate) fn modes(file: &Path) -> Result<Vec<Mode>> {
    let is_local = std::fs::read_to_string(file)?.lines().nth(1) == Some("# mode: local");
    Ok(if is_local { vec![Mode::Local] } else { Mode::ALL.to_vec() })
}

/// Records whose labels are replaced by what they ask for.
pub(crate) struct Script {
    pub(crate) records: Vec<Record>,
}

impl Script {
    pub(crate) fn read(file: &Path) -> Result<Self> {
        Self::new(sqllogictest::parse_file(file)?)
    }

    pub(crate) fn new(written: Vec<Record>) -> Result<Self> {
        let mut setup = sqllogictest::parse(TWO_ROWS)?;
        let mut records = Vec::new();
        for mut record in written {
            check_condition(&record)?;
            let original = record.clone();
            if let Record::Query { loc, sql, expected, .. } = &mut record
                && let QueryExpect::Results { label: Some(label), results, .. } = expected
            {
                if label == "header" {
                    sql.insert_str(0, WITH_HEADER);
                } else {
                    *sql = call_with_columns(sql, label).with_context(|| loc.to_string())?;
                    results.extend_from_within(..);
                    records.append(&mut setup);
                    records.push(original);
                }
            }
            records.push(record);
        }
        Ok(Self { records })
    }
}

/// A misspelt `onlyif` would skip its record everywhere.
fn check_condition(record: &Record) -> Result<()> {
    if let Record::Condition(Condition::OnlyIf { label } | Condition::SkipIf { label }) = record {
        let known = [Dialect::ALL.map(Dialect::name).as_slice(), &Mode::ALL.map(Mode::name)].concat();
        ensure!(known.contains(&label.as_str()), "unknown condition '{label}': expected one of {}", known.join(", "));
    }
    Ok(())
}

/// `SELECT f(x, y)` for each of two rows, with arguments that the optimizer cannot fold.
fn call_with_columns(sql: &str, label: &str) -> Result<String> {
    let count = match label {
        "columns" => usize::MAX,
        "first-column" => 1,
        _ => bail!("unknown label '{label}': expected columns, first-column or header"),
    };
    let (function, mut arguments) = parse_call(sql).context("expected SELECT and one call with arguments")?;
    let mut columns = Vec::new();
    for (index, argument) in arguments.iter_mut().enumerate().take(count) {
        columns.push(format!("CASE WHEN random() < i THEN {argument} END AS a{index}"));
        *argument = format!("a{index}");
    }
    Ok(format!(
        "SELECT {function}({}) AS v FROM (SELECT {} FROM two_rows) AS t",
        arguments.join(", "),
        columns.join(", ")
    ))
}

fn parse_call(sql: &str) -> Option<(&str, Vec<String>)> {
    let (function, list) = sql.strip_prefix("SELECT ")?.strip_suffix(')')?.split_once('(')?;
    let (mut arguments, mut start, mut depth, mut quote) = (Vec::new(), 0, 0_usize, None);
    let mut characters = list.char_indices();
    while let Some((index, character)) = characters.next() {
        match (quote, character) {
            (Some(_), '\\') => _ = characters.next(),
            (Some(open), _) if open == character => quote = None,
            (None, '\'' | '"') => quote = Some(character),
            (None, '(' | '[') => depth += 1,
            (None, ')' | ']') => depth = depth.checked_sub(1)?,
            (None, ',') if depth == 0 => {
                arguments.push(list[start..index].trim().to_owned());
                start = index + 1;
            }
            _ => {}
        }
    }
    arguments.push(list[start..].trim().to_owned());
    (!list.is_empty()).then_some((function, arguments))
}

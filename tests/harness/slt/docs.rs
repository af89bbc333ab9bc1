//! The examples of `docs/sql.md` are the queries of `tests/sql/spark/examples`.

use anyhow::{Context, Result, bail, ensure};
use lake_tests::fixture::{files_below, project};
use sqllogictest::{DefaultColumnType, ExpectedError, QueryExpect};

use crate::rows;
use crate::script::Record;

/// Compares the page with the files, or rewrites it if `LAKE_WRITE_DOCS` is set.
pub(crate) fn check() -> Result<()> {
    let path = project()?.join("docs/sql.md");
    let page = std::fs::read_to_string(&path)?;
    let (introduction, _) = page.split_once("\n### ").context("docs/sql.md has no examples")?;
    let current = format!("{introduction}{}", examples()?);
    if std::env::var_os("LAKE_WRITE_DOCS").is_some() {
        return Ok(std::fs::write(path, current)?);
    }
    ensure!(page == current, "docs/sql.md is out of date: LAKE_WRITE_DOCS=1 scripts/test sql docs:: rewrites it");
    Ok(())
}

fn examples() -> Result<String> {
    let mut files = files_below(&project()?.join("tests/sql/spark/examples"), ".slt");
    files.sort();
    let (mut page, mut heading) = (String::new(), None);
    for file in files {
        for record in sqllogictest::parse_file(file)? {
            match record {
                Record::Comment(lines) if lines.iter().any(|line| line.starts_with(" not in the manual")) => break,
                Record::Comment(lines) => {
                    heading =
                        lines.iter().find_map(|line| line.strip_prefix(" heading: ")).map(str::to_owned).or(heading);
                }
                Record::Query { loc, sql, expected, .. } => {
                    let (title, outcome) = outcome(&expected).with_context(|| loc.to_string())?;
                    if let Some(heading) = heading.take() {
                        page.push_str(&format!("\n### {heading}\n| written | {title} |\n|---|---|\n"));
                    }
                    page.push_str(&format!("| {} | {outcome} |\n", code(expression(&sql).unwrap_or(&sql))));
                }
                _ => {}
            }
        }
    }
    Ok(page)
}

/// The title of the second column, and its cell.
fn outcome(expected: &QueryExpect<DefaultColumnType>) -> Result<(&'static str, String)> {
    match expected {
        QueryExpect::Results { results, .. } => {
            let mut rows: Vec<String> = results.iter().map(|line| rows::plain_values(line).join(" ")).collect();
            if rows.iter().all(|row| Some(row) == rows.first()) {
                rows.truncate(1);
            }
            Ok(("gives", code(&rows.join(", "))))
        }
        QueryExpect::Error(ExpectedError::Inline(pattern)) => {
            let parts: Vec<String> = pattern.as_str().split(r"\\").map(|part| part.replace('\\', "")).collect();
            Ok(("the message has", parts.join(r"\")))
        }
        QueryExpect::Error(_) => bail!("expected a part of the message after 'query error'"),
    }
}

fn expression(sql: &str) -> Option<&str> {
    sql.strip_prefix("SELECT ")?.strip_suffix(" AS v FROM orders ORDER BY order_id")
}

fn code(text: &str) -> String {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ").replace('|', "\\|");
    if text.contains('`') { format!("`` {text} ``") } else { format!("`{text}`") }
}

//! job.toml as text, from what was seen in the files. Pure.
//!
//! Whatever comes from files (names, values, paths) stays text: in SQL by quotes, in TOML by escapes, in comments as one
//! line that a terminal does not obey.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use lake_job::RESCUED;
use lake_proto::quantity::{count, counted};
use lake_proto::visible::one_line;

use super::choose::{self, Group, Measure};
use super::looked::{Column, Kind, Looked, Written};
use super::names::{self, quoted};

/// Characters that the Delta format allows in no column's name.
const NOT_IN_DELTA: [char; 10] = [' ', ',', ';', '{', '}', '(', ')', '\n', '\t', '='];
/// Columns of a comment's table are as wide as this at most.
const WIDEST: usize = 32;

/// How each table is written.
const OVERWRITE: &str = "mode = \"overwrite\"\nevolve = \"overwrite\"\n";

/// A source of the job, and what is known of it.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Source {
    /// Its name, and that of its tables: ASCII letters, digits and `_`.
    pub(super) name: String,
    /// csv, json, parquet, avro or xlsx.
    pub(super) format: &'static str,
    /// As job.toml has it.
    pub(super) path: String,
    pub(super) files: usize,
    pub(super) looked: Looked,
}

/// What is the same for the whole job.
#[derive(Debug, Clone, Copy)]
pub(super) struct Frame<'a> {
    pub(super) job: &'a str,
    /// Folder of the warehouse, beside job.toml.
    pub(super) warehouse: &'a str,
    /// The command that submits a job, with its options for this one.
    pub(super) submit: &'a str,
}

/// The text of job.toml.
pub(super) fn job(frame: Frame<'_>, sources: &[Source]) -> String {
    let Frame { job, warehouse, submit } = frame;
    let submit = one_line(submit);
    let shown = shown(sources);
    let mut text = format!(
        "# A first job over files: bronze keeps them as they came, silver has typed and checked rows, gold answers a\n\
         # question. It was written from what the files hold today. It is yours: change it.\n\
         #\n\
         #   {submit} --show {shown} job.toml\n\
         #   {submit} --dry-run job.toml        checks it and writes nothing\n\
         #\n\
         # Every run fills all tables anew, also with other columns: that is what evolve = \"overwrite\" is for.\n\
         \n\
         [job]\n\
         name = {}\n\
         version = 2 # SQL means what it does in Spark 4\n\
         publish = \"together\" # readers see all tables of a run at once, and nothing of one that fails\n\
         \n\
         [warehouse]\n\
         root = {} # table a.b is in the folder a/b of it\n",
        string(job),
        string(warehouse),
    );
    for source in sources {
        text.push('\n');
        add_source(&mut text, source);
        if has_gold(source, sources) {
            add_gold(&mut text, source);
        }
    }
    text
}

/// The table that is worth to be seen first.
pub(super) fn shown(sources: &[Source]) -> String {
    sources.iter().find(|source| has_gold(source, sources)).map(gold_name).unwrap_or_default()
}

/// A list of names, say, is there for others: gold needs no table of it, unless there is nothing else.
fn has_gold(source: &Source, sources: &[Source]) -> bool {
    choose::is_telling(&source.looked) || !sources.iter().any(|source| choose::is_telling(&source.looked))
}

fn gold_name(source: &Source) -> String {
    let silver = silver_names(&source.looked);
    let by = |at: usize| silver.get(at).and_then(|name| names::table(name)).unwrap_or_else(|| "value".to_owned());
    let name = &source.name;
    match choose::group(&source.looked) {
        Group::Day(_) => format!("gold.{name}_by_day"),
        Group::Month(_) => format!("gold.{name}_by_month"),
        Group::Value(at) => format!("gold.{name}_by_{}", by(at)),
        Group::All => format!("gold.{name}_summary"),
    }
}

/// What a source says about the text of its files. A delimiter is not among it: where it is declared, the engine takes
/// numbers and dates as they stand.
pub(super) fn keys(written: Written) -> String {
    let mut keys = String::new();
    if let Some(encoding) = written.encoding {
        // Writing to a String cannot fail.
        let _ = writeln!(
            keys,
            "encoding = {} # the text is not UTF-8; if letters are wrong, name another",
            string(encoding)
        );
    }
    let options = [
        ("decimal", written.decimal),
        ("date_format", written.date_format),
        ("timestamp_format", written.timestamp_format),
    ];
    let options = options.iter().filter_map(|(key, value)| value.map(|value| format!("{key} = {}", string(value))));
    let options: Vec<String> = options.collect();
    if !options.is_empty() {
        let _ = writeln!(keys, "csv = {{ {} }}", options.join(", "));
    }
    keys
}

fn add_source(text: &mut String, source: &Source) {
    let Source { name, format, path, files, looked } = source;
    // Writing to a String cannot fail.
    let title = format!("{name}: {} ", extent(looked, *files));
    let _ = writeln!(text, "# {title:-<100}");
    text.push_str("#\n");
    for line in column_lines(looked) {
        let line = format!("#   {line}");
        let _ = writeln!(text, "{}", line.trim_end());
    }
    let _ =
        write!(text, "\n[[source]]\nname = {}\nformat = {}\npath = {}\n", string(name), string(format), string(path));
    text.push_str(&keys(looked.written));
    if looked.written.renames {
        add_schema(text, looked);
    }
    if *format == "xlsx" {
        text.push_str("# The first sheet; excel = { sheet = \"Name\" } reads another one.\n");
    }
    add_bronze(text, source);
    add_silver(text, source);
}

fn add_schema(text: &mut String, looked: &Looked) {
    text.push_str("# The header has a name twice, so these take the place of its names, in its order.\nschema = [\n");
    for column in looked.columns.iter().filter(|column| !column.is_of_folders) {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "  {{ name = {}, type = {} }},", string(&column.name), string(&column.type_name));
    }
    text.push_str("]\n");
}

fn add_bronze(text: &mut String, source: &Source) {
    let (name, columns) = (&source.name, &source.looked.columns);
    let _ = write!(text, "\n[[table]]\nname = {}\n{OVERWRITE}", string(&format!("bronze.{name}")));
    let kept = bronze_names(&source.looked);
    if columns.iter().zip(&kept).all(|(column, kept)| column.name == *kept) {
        let _ = writeln!(text, "from = {} # every row as it came", string(name));
        return;
    }
    text.push_str("# Names without blanks, commas and brackets, which some programs refuse in a Delta table.\n");
    let mut lines = selected(columns.iter().map(|column| column.name.as_str()).zip(kept.iter().map(String::as_str)));
    if source.looked.malformed.is_some()
        && let Some(last) = lines.last_mut()
    {
        last.push(',');
        lines.push(format!("    {RESCUED}"));
    }
    lines.insert(0, "SELECT".to_owned());
    lines.push(format!("FROM {}", quoted(name)));
    add_sql(text, &lines);
}

fn add_silver(text: &mut String, source: &Source) {
    let looked = &source.looked;
    let (bronze, silver) = (bronze_names(looked), silver_names(looked));
    let _ = write!(text, "\n[[table]]\nname = {}\n{OVERWRITE}", string(&format!("silver.{}", source.name)));
    let mut lines = vec!["SELECT".to_owned()];
    lines.extend(selected(bronze.iter().map(String::as_str).zip(silver.iter().map(String::as_str))));
    lines.push(format!("FROM bronze.{}", quoted(&source.name)));
    let mut word = "WHERE";
    if looked.malformed.is_some() {
        lines.push(format!("WHERE {RESCUED} IS NULL -- a line that does not fit the columns stays in bronze, as text"));
        word = "    AND";
    }
    if let Some((at, total)) = total(source)
        && let Some(name) = bronze.get(at)
    {
        let (name, total) = (quoted(name), names::literal(total));
        lines.push(format!("{word} {name} IS DISTINCT FROM {total} -- a total, which sums would count again"));
    }
    add_sql(text, &lines);
    for check in choose::checks(looked, &silver) {
        let action = if check.is_strict {
            "\"fail\" # nothing is written"
        } else {
            "\"warn\" # rows are counted and kept; \"drop\" leaves them out"
        };
        let _ = write!(
            text,
            "\n  [[table.expect]]\n  name = {}\n  check = {}\n  action = {action}\n",
            string(&check.name),
            string(&check.condition)
        );
    }
}

/// The column that marks totals below the rows, and its value there. A file has one total at most: what more rows have is a
/// value like others.
fn total(source: &Source) -> Option<(usize, &str)> {
    let columns = source.looked.columns.iter().enumerate();
    let mut totals = columns.filter_map(|(at, column)| column.total.as_ref().map(|(total, rows)| (at, total, *rows)));
    totals.find(|(_, _, rows)| *rows <= source.files as u64).map(|(at, total, _)| (at, total.as_str()))
}

fn add_gold(text: &mut String, source: &Source) {
    let looked = &source.looked;
    let silver = silver_names(looked);
    let group = choose::group(looked);
    let column = |at: usize| silver.get(at).map_or("", String::as_str);
    let mut taken = BTreeSet::new();
    let mut items = Vec::new();
    let by = match group {
        Group::Day(at) => Some((format!("CAST({} AS date)", quoted(column(at))), "day")),
        Group::Month(at) => Some((format!("CAST(date_trunc('month', {}) AS date)", quoted(column(at))), "month")),
        Group::Value(at) => Some((quoted(column(at)), column(at))),
        Group::All => None,
    };
    if let Some((expression, name)) = &by {
        items.push(named(expression, &names::free(name, &mut taken)));
    }
    let rows = if taken.contains(&source.name) { "row_count" } else { source.name.as_str() };
    let rows = names::free(rows, &mut taken);
    items.push(named("count(*)", &rows));
    for measure in choose::measures(looked, group) {
        let at = measure.column();
        let (word, function) = match measure {
            Measure::Sum(_) => ("total", "sum"),
            Measure::Average(_) => ("average", "avg"),
        };
        let mut expression = format!("{function}({})", quoted(column(at)));
        if looked.columns.get(at).is_some_and(|column| column.kind == Kind::Number && column.is_in_cents) {
            expression = format!("CAST({expression} AS decimal(18, 2))");
        }
        items.push(named(&expression, &names::free(&format!("{word}_{}", column(at)), &mut taken)));
    }
    let _ = write!(text, "\n[[table]]\nname = {}\n{OVERWRITE}", string(&gold_name(source)));
    let mut lines = vec!["SELECT".to_owned()];
    lines.extend(listed(items));
    lines.push(format!("FROM silver.{}", quoted(&source.name)));
    match group {
        Group::Day(_) | Group::Month(_) => lines.push("GROUP BY 1 ORDER BY 1".to_owned()),
        Group::Value(_) => lines.push("GROUP BY 1 ORDER BY 2 DESC, 1".to_owned()),
        Group::All => {}
    }
    add_sql(text, &lines);
}

/// Names in bronze: those of the files, where a Delta table can have them.
fn bronze_names(looked: &Looked) -> Vec<String> {
    let is_fit = |name: &str| !name.is_empty() && !name.contains(|c: char| NOT_IN_DELTA.contains(&c) || c.is_control());
    let kept = looked.columns.iter().filter(|column| is_fit(&column.name));
    let mut taken: BTreeSet<String> = kept.map(|column| column.name.to_lowercase()).collect();
    let name = |(at, column): (usize, &Column)| {
        if is_fit(&column.name) {
            column.name.clone()
        } else {
            names::free(&names::column(&column.name, at), &mut taken)
        }
    };
    looked.columns.iter().enumerate().map(name).collect()
}

/// Names from silver on: those that SQL can write without quotes, as far as their letters allow it.
fn silver_names(looked: &Looked) -> Vec<String> {
    let mut taken = BTreeSet::new();
    let columns = looked.columns.iter().enumerate();
    columns.map(|(at, column)| names::free(&names::column(&column.name, at), &mut taken)).collect()
}

/// Lines of a SELECT list that takes columns over, under another name where that differs.
fn selected<'a>(columns: impl Iterator<Item = (&'a str, &'a str)>) -> Vec<String> {
    listed(columns.map(|(from, to)| if from == to { quoted(from) } else { named(&quoted(from), to) }).collect())
}

fn named(expression: &str, name: &str) -> String {
    if expression == quoted(name) { expression.to_owned() } else { format!("{expression} AS {}", quoted(name)) }
}

fn listed(items: Vec<String>) -> Vec<String> {
    let last = items.len().saturating_sub(1);
    let line = |(at, item)| if at < last { format!("    {item},") } else { format!("    {item}") };
    items.into_iter().enumerate().map(line).collect()
}

fn extent(looked: &Looked, files: usize) -> String {
    let (rows, files) = (counted(looked.rows, "row"), counted(files, "file"));
    if looked.is_whole { format!("{rows} in {files}") } else { format!("the first {rows} of {files}") }
}

/// What was seen, a line for each column.
fn column_lines(looked: &Looked) -> Vec<String> {
    let cells = |column: &Column| (one_line(&column.name), one_line(&column.type_name), facts(column, looked));
    let cells: Vec<(String, String, String)> = looked.columns.iter().map(cells).collect();
    let first = widest(cells.iter().map(|(name, _, _)| name));
    let second = widest(cells.iter().map(|(_, kind, _)| kind));
    let line = |(name, kind, facts): &(String, String, String)| format!("{name:first$}  {kind:second$}  {facts}");
    let mut lines: Vec<String> = cells.iter().map(|cells| line(cells).trim_end().to_owned()).collect();
    if let Some(malformed) = looked.malformed.filter(|malformed| *malformed > 0) {
        lines.push(String::new());
        lines.push(format!("{} did not fit these columns", counted(malformed, "row")));
    }
    if !looked.notes.is_empty() {
        lines.extend([String::new(), "Found out about the files:".to_owned()]);
        lines.extend(looked.notes.iter().map(|note| format!("- {}", one_line(note))));
    }
    lines
}

fn widest<'a>(texts: impl Iterator<Item = &'a String>) -> usize {
    texts.map(|text| text.chars().count()).max().unwrap_or(0).min(WIDEST)
}

fn facts(column: &Column, looked: &Looked) -> String {
    let mut facts = Vec::new();
    match (&column.range, column.kind) {
        _ if column.empty == looked.rows => return "no value".to_owned(),
        (Some((least, most)), _) if least == most => facts.push(format!("always {}", one_line(least))),
        (Some((least, most)), _) => facts.push(format!("{} to {}", one_line(least), one_line(most))),
        (None, Kind::Text) if !column.is_unique => facts.push(counted(column.distinct, "different value")),
        (None, _) => {}
    }
    if column.is_unique && looked.rows > 1 {
        facts.push("another one in each row".to_owned());
    } else if column.kind == Kind::Integer && is_nearly_unique(column, looked.rows) {
        // A key that some rows have in common is the first thing to look into.
        facts.push(counted(column.distinct, "different value"));
    }
    if column.empty > 0 {
        facts.push(format!("{} without a value", count(column.empty)));
    }
    facts.join("; ")
}

fn is_nearly_unique(column: &Column, rows: u64) -> bool {
    column.distinct < rows && column.distinct.saturating_mul(10) > rows.saturating_mul(9)
}

fn add_sql(text: &mut String, lines: &[String]) {
    text.push_str("sql = \"\"\"\n");
    for line in lines {
        text.push_str(&escaped(line).replace("\"\"\"", "\"\"\\\""));
        text.push('\n');
    }
    text.push_str("\"\"\"\n");
}

/// A TOML string of one line.
pub(super) fn string(text: &str) -> String {
    format!("\"{}\"", escaped(text).replace('"', "\\\""))
}

/// What a TOML string of any kind cannot have as it is, and what would begin a parameter; quotes stay.
fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\\' => escaped.push_str("\\\\"),
            // Obeyed by terminals, refused by TOML, or both.
            _ if lake_proto::visible::is_obeyed(c) => _ = write!(escaped, "\\U{:08X}", u32::from(c)),
            _ => escaped.push(c),
        }
    }
    escaped.replace("${", "$${")
}

#[cfg(test)]
mod tests;

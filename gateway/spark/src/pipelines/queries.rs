//! The queries of a pipeline, as a job has them. Edge: asks the engine for columns.
//!
//! A program names tables that are not there yet, and a data frame becomes SQL only when its columns are known. So each query is
//! written after those that it reads, and while that goes on the session has empty tables with the columns that they will have.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use datafusion::datasource::MemTable;
use lake_engine_base::EngineError;
use lake_engine_warehouse::{EntryKind, Outside};
use lake_gateway_base::apart;
use lake_gateway_base::schemas::PUBLIC;
use lake_job::{FileFormat, FilesSource, Language, ParseMode, RESCUED, TableName, table_places};
use lake_proto::Fault;

use super::graph::{Flow, Graph, Kind, wrong};
use super::job::{self, Sources, Step};
use crate::answers::columns_for;
use crate::client::{Client, Lent};
use crate::depth::Depth;
use crate::names::same;
use crate::part::{Known, Lendable, Query};
use crate::problem::unsupported;
use crate::relations::Writer;
use crate::words::{Word, name, unquoted, words};

const STREAM: &str = "stream";

/// The steps of a pipeline, each after those that it reads, and what they read besides.
///
/// # Errors
/// What is wrong with a query; `invalid-job` for what a pipeline cannot do.
pub(super) async fn written(client: &Client, graph: &Graph) -> Result<(Vec<Step>, Sources), Fault> {
    if let Some(target) = graph.unknown_target() {
        return Err(wrong(format!(
            "a query fills '{target}', which the pipeline does not have: define it, or correct the name"
        )));
    }
    let (steps, views, sources, lent) = (Vec::new(), BTreeMap::new(), Sources::default(), Vec::new());
    let mut queries = Queries { client, graph, steps, views, sources, lent };
    for output in graph.outputs.keys() {
        let mut open = vec![output.clone()];
        while let Some(next) = open.last().cloned() {
            let needed = if queries.has(&next) { None } else { Box::pin(queries.write(&next)).await? };
            match needed {
                None => {
                    open.pop();
                }
                Some(needed) if open.contains(&needed) => {
                    return Err(wrong(format!("'{next}' and '{needed}' of the pipeline read each other in a circle")));
                }
                Some(needed) => open.push(needed),
            }
        }
    }
    Ok((queries.steps, queries.sources))
}

struct Queries<'a> {
    client: &'a Client,
    graph: &'a Graph,
    steps: Vec<Step>,
    /// The queries of temporary views.
    views: BTreeMap<TableName, String>,
    sources: Sources,
    /// Empty tables in the place of those that the pipeline fills.
    lent: Vec<Lent>,
}

/// A query with the names that a job has for tables.
enum Placed {
    Text(String),
    /// It reads this table or view, which has to be written first.
    After(TableName),
}

impl Queries<'_> {
    fn has(&self, name: &TableName) -> bool {
        self.views.contains_key(name) || self.steps.iter().any(|step| step.name == *name)
    }

    /// Writes a table or view. Gives another one that has to be written before it.
    async fn write(&mut self, target: &TableName) -> Result<Option<TableName>, Fault> {
        let graph = self.graph;
        let Some(output) = graph.outputs.get(target) else { return Ok(None) };
        let within = |fault: Fault| fault.within(format!("'{target}' of the pipeline"));
        let mut queries: Vec<(String, SchemaRef)> = Vec::new();
        for flow in graph.flows_into(target) {
            match self.text(flow, target).await.map_err(within)? {
                Placed::After(needed) => return Ok(Some(needed)),
                Placed::Text(text) => {
                    let columns = self.columns(&text).await.map_err(within)?;
                    queries.push((text, columns));
                }
            }
        }
        let Some((_, first)) = queries.first() else {
            return Err(wrong(format!("no query fills '{target}' of the pipeline: add an append_flow, or remove it")));
        };
        let first = first.clone();
        if output.kind == Kind::StreamingTable && !queries.iter().all(|(text, _)| self.has_streams(text)) {
            let what = format!("the streaming table '{target}' over a query that reads no stream");
            let instead = "read with spark.readStream, or STREAM in SQL, or make it a materialized view";
            return Err(unsupported(&what, instead));
        }
        let query = united(&queries);
        if output.kind == Kind::TemporaryView {
            self.views.insert(target.clone(), query);
            return Ok(None);
        }
        let columns = match queries.len() {
            1 => first,
            _ => self.columns(&query).await.map_err(within)?,
        };
        let rows = MemTable::try_new(columns, vec![Vec::new()]).map_err(EngineError::from)?;
        self.lent.push(self.client.lend_as(target, Arc::new(rows))?);
        self.steps.push(Step { name: target.clone(), output: output.clone(), query });
        Ok(None)
    }

    async fn text(&mut self, flow: &Flow, target: &TableName) -> Result<Placed, Fault> {
        let relation = match flow {
            Flow::Text(text) => return self.placed(text).await,
            Flow::Frame(relation) | Flow::Whole(relation) => relation,
        };
        let (kept, zone) = (self.client.kept(), self.client.time_zone());
        let mut known = Known::new();
        loop {
            let outcome = match flow {
                Flow::Whole(_) => Writer::new(&kept, &zone, &mut known).over_all().written(relation, Depth::default()),
                _ => Writer::new(&kept, &zone, &mut known).with_streams().written(relation, Depth::default()),
            };
            if known.wanted_values().is_some() {
                let instead = "name them, as in pivot(\"kind\", [\"new\", \"old\"])";
                return Err(unsupported("pivot() without values in a pipeline", instead));
            }
            let Some(wanted) = known.wanted() else {
                self.client.check_triggers(&known.triggers)?;
                let text = self.with_files(outcome?, target).await?;
                return self.placed(&text).await;
            };
            let asked = wanted.text.clone();
            let text = self.with_files(wanted, target).await?;
            match self.placed(&text).await? {
                Placed::After(needed) => return Ok(Placed::After(needed)),
                Placed::Text(text) => {
                    let columns = self.columns(&text).await?;
                    known.learn(asked, columns);
                }
            }
        }
    }

    /// The columns of a query of the job.
    async fn columns(&self, text: &str) -> Result<SchemaRef, Fault> {
        self.client.check_job_query(text)?;
        self.client.columns(&in_session(&without_streams(text))).await
    }

    /// The text of a query, in which the files that it reads are sources of the job.
    async fn with_files(&mut self, query: Query, target: &TableName) -> Result<String, Fault> {
        let mut text = query.text;
        // The last one first: the name of the first one may be a part of its name.
        for (lent, lendable) in query.lent.into_iter().rev() {
            let reading = match lendable {
                Lendable::Files(reading) => reading,
                other => return Err(refused(&other)),
            };
            let columns = columns_for(self.client, &reading).await?;
            let mut selects = Vec::new();
            for source in Box::pin(self.client.files.job_sources(&reading, columns.as_deref())).await? {
                let has_rescued = source.mode == ParseMode::Permissive && source.format != FileFormat::Parquet;
                let items = if has_rescued { format!("* EXCEPT ({})", name(RESCUED)) } else { "*".to_owned() };
                let name = self.name_of(&source, target);
                if !self.sources.files.contains_key(&name) {
                    let table = self.client.files.table(source.clone()).await?;
                    self.lent.push(self.client.lend(&name, Arc::new(table))?);
                    self.sources.files.insert(name.clone(), source);
                }
                selects.push(format!("SELECT {items} FROM {name}"));
            }
            text = text.replace(&format!("SELECT * FROM public.{lent}"), &selects.join(" UNION ALL BY NAME "));
        }
        Ok(text)
    }

    /// What the job calls files: the same in each run, because tables remember by this name which ones they have read.
    fn name_of(&self, source: &FilesSource, target: &TableName) -> String {
        // Neither another table nor a query that reads the same files whole must take the name away.
        let kind = if source.incremental { "new_files" } else { "files" };
        let name =
            format!("{kind}_{}", job::name_of(&format!("{}/{target}", source.path))).replace('-', "_").to_lowercase();
        let others = (2..).map(|number| format!("{name}_{number}"));
        let is_free = |name: &String| self.sources.files.get(name).is_none_or(|known| known == source);
        std::iter::once(name.clone()).chain(others).find(is_free).unwrap_or_default()
    }

    /// Whether a query reads something of which it gets only what is new.
    fn has_streams(&self, text: &str) -> bool {
        let mut once = self.sources.files.iter().filter(|(_, files)| files.incremental);
        without_streams(text) != text || once.any(|(name, _)| text.contains(name.as_str()))
    }

    /// The query with the names of a job, and with the temporary views that it reads.
    async fn placed(&mut self, text: &str) -> Result<Placed, Fault> {
        let text = with_streams(text.trim_end().trim_end_matches(';'));
        let mut text = self.client.named(&text).await?;
        if !self.client.is_ansi() {
            // Such a job drops doubled quotes, whatever the client's setting says.
            text = lake_job::escape_doubled_quotes(&text).into();
        }
        let (found, graph) = (words(&text), self.graph);
        let (mut written, mut copied, mut views) = (String::new(), 0, BTreeSet::new());
        for place in table_places(Language::Spark, &text) {
            let Some((parts, end)) = named_at(&found, place) else { continue };
            if matches!(parts.as_slice(), [name] if self.sources.files.contains_key(name)) {
                continue;
            }
            let table = graph.name_of(&parts);
            let (mut first, mut behind) = (place, end);
            let called = match graph.outputs.get(&table) {
                Some(_) if !self.has(&table) => return Ok(Placed::After(table)),
                Some(output) if output.kind == Kind::TemporaryView => {
                    // What is new in a view is what its query gives.
                    (first, behind) = stream_around(&found, place, end).unwrap_or((place, end));
                    let called = name(&table.table);
                    views.insert(table);
                    called
                }
                Some(_) => sql_name(&table),
                None => {
                    self.find(&table).await?;
                    sql_name(&table)
                }
            };
            written.push_str(text.get(copied..first).unwrap_or_default());
            written.push_str(&called);
            copied = behind;
        }
        written.push_str(text.get(copied..).unwrap_or_default());
        if views.is_empty() {
            return Ok(Placed::Text(written));
        }
        let query =
            |view: &TableName| self.views.get(view).map(|query| format!("{} AS ({query}\n)", name(&view.table)));
        let views: Vec<String> = views.iter().filter_map(query).collect();
        Ok(Placed::Text(format!("WITH {} SELECT * FROM ({written}\n) AS t", views.join(", "))))
    }

    /// Notes where a table is that the pipeline does not fill. One that is not there is for the query to report.
    async fn find(&mut self, table: &TableName) -> Result<(), Fault> {
        if table.schema.is_empty() && self.client.views().contains(&table.table) {
            let what = format!("the temporary view '{table}' of the session in a pipeline");
            return Err(unsupported(&what, "make it a temporary view of the pipeline, or read the tables behind it"));
        }
        if let Some(url) = Outside::location(table).map(String::from) {
            let what = format!("the table at '{url}', outside the warehouse, in a pipeline or stream");
            return Err(unsupported(&what, "a job reads it as a [[source]] into a table of the warehouse"));
        }
        let entries = apart::entries(&self.client.warehouse).await?;
        let Some(entry) = entries.iter().find(|entry| entry.name == *table) else { return Ok(()) };
        if entry.kind == EntryKind::View {
            let instead = "read the tables behind it, or make it a temporary view of the pipeline";
            return Err(unsupported(&format!("the view '{table}' in a pipeline"), instead));
        }
        if table.schema.is_empty() {
            self.sources.tables.insert(table.table.clone(), entry.location.clone());
        }
        Ok(())
    }
}

/// The refusal of what a query has from its program, which a job does not have.
fn refused(lent: &Lendable) -> Fault {
    let (what, instead) = match lent {
        Lendable::Rows(_) => ("rows of the program", "write them in SQL, with VALUES, or into a table before"),
        Lendable::Files(_) => ("files", "read them in a query of their own"),
        Lendable::Database(_) => ("a database", "a job brings its rows into a table, which the pipeline can read"),
        Lendable::Cached(_) => ("a cached data frame", "leave out cache()"),
        Lendable::Known(_) => ("the history or details of a table", "ask for them beside the pipeline"),
        Lendable::Function(_) | Lendable::Mapped(_) => ("a function in Python", "write it in SQL"),
    };
    unsupported(&format!("{what} in a pipeline"), instead)
}

/// The rows of all queries, with the columns of all of them by their names.
fn united(queries: &[(String, SchemaRef)]) -> String {
    if let [(text, _)] = queries {
        return text.clone();
    }
    let mut names: Vec<&str> = Vec::new();
    for column in queries.iter().flat_map(|(_, columns)| columns.fields()) {
        if !names.iter().any(|known| same(known, column.name())) {
            names.push(column.name());
        }
    }
    let selected = |(text, columns): &(String, SchemaRef)| {
        let value = |column: &&str| {
            let is_there = columns.fields().iter().any(|field| same(field.name(), column));
            if is_there { name(column) } else { format!("NULL AS {}", name(column)) }
        };
        let columns: Vec<String> = names.iter().map(value).collect();
        format!("SELECT {} FROM ({text}\n) AS t", columns.join(", "))
    };
    queries.iter().map(selected).collect::<Vec<_>>().join(" UNION ALL ")
}

/// A table as jobs name it.
fn sql_name(table: &TableName) -> String {
    match table.schema.as_str() {
        "" => name(&table.table),
        schema => format!("{}.{}", name(schema), name(&table.table)),
    }
}

/// The query of a job for a session, where names without a schema are in the one that its client has chosen.
fn in_session(text: &str) -> String {
    let found = words(text);
    let (mut written, mut copied) = (String::new(), 0);
    for place in table_places(Language::Spark, text) {
        if named_at(&found, place).is_some_and(|(parts, _)| parts.len() == 1) {
            written.push_str(text.get(copied..place).unwrap_or_default());
            written.push_str(&format!("{PUBLIC}."));
            copied = place;
        }
    }
    written.push_str(text.get(copied..).unwrap_or_default());
    written
}

/// The parts of the name that begins at this byte, and the byte behind it.
fn named_at(words: &[Word<'_>], start: usize) -> Option<(Vec<String>, usize)> {
    let first = words.binary_search_by_key(&start, |word| word.start).ok()?;
    let (mut parts, mut end) = (Vec::new(), start);
    let mut rest = words.get(first..)?.iter();
    while let Some(part) = rest.next() {
        parts.push(unquoted(part.text));
        end = part.end();
        if rest.next().is_none_or(|mark| mark.text != ".") {
            break;
        }
    }
    Some((parts, end))
}

/// Where `stream(…)` begins and ends that has the name between these bytes.
fn stream_around(words: &[Word<'_>], start: usize, end: usize) -> Option<(usize, usize)> {
    let first = words.binary_search_by_key(&start, |word| word.start).ok()?;
    let [stream, open] = words.get(first.checked_sub(2)?..first)? else { return None };
    let close = words.iter().find(|word| word.start >= end)?;
    (stream.is(STREAM) && open.text == "(" && close.text == ")").then(|| (stream.start, close.end()))
}

/// `STREAM orders`, as pipelines of Spark write it, as `stream(orders)`.
fn with_streams(text: &str) -> String {
    let found = words(text);
    let (mut written, mut copied) = (String::new(), 0);
    for (at, word) in found.iter().enumerate() {
        let before = at.checked_sub(1).and_then(|at| found.get(at));
        let is_input = before.is_some_and(|before| ["from", "join", ","].iter().any(|mark| before.is(mark)));
        let next = found.get(at + 1).filter(|next| is_input && word.is(STREAM) && is_name(next));
        if let Some((_, end)) = next.and_then(|next| named_at(&found, next.start)) {
            let name = text.get(word.end()..end).unwrap_or_default().trim_start();
            written.push_str(text.get(copied..word.start).unwrap_or_default());
            written.push_str(&format!("{STREAM}({name})"));
            copied = end;
        }
    }
    written.push_str(text.get(copied..).unwrap_or_default());
    written
}

/// Whether a word can name a table, and does not go on with the query of a table that is called stream.
fn is_name(word: &Word<'_>) -> bool {
    let others =
        ["as", "where", "group", "order", "limit", "join", "left", "right", "full", "inner", "cross", "union", "on"];
    word.text.starts_with(|letter: char| letter.is_alphabetic() || matches!(letter, '_' | '`'))
        && !others.iter().any(|other| word.is(other))
}

/// The same query over all rows: `stream(orders)` becomes `orders`.
fn without_streams(text: &str) -> String {
    let found = words(text);
    let (mut written, mut copied) = (String::new(), 0);
    for pair in found.windows(3) {
        if let [word, open, first] = pair
            && word.is(STREAM)
            && open.text == "("
            && let Some((_, end)) = named_at(&found, first.start)
        {
            written.push_str(text.get(copied..word.start).unwrap_or_default());
            written.push_str(text.get(first.start..end).unwrap_or_default());
            copied = text.get(end..).and_then(|rest| rest.find(')')).map_or(end, |at| end + at + 1);
        }
    }
    written.push_str(text.get(copied..).unwrap_or_default());
    written
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::{DataType, Field, Schema};

    use super::*;

    #[test]
    fn streams_are_written_as_jobs_have_them_and_taken_out_for_columns() {
        for (text, with, without) in [
            (
                "SELECT * FROM STREAM `a b`.c AS s WHERE x",
                "SELECT * FROM stream(`a b`.c) AS s WHERE x",
                "SELECT * FROM `a b`.c AS s WHERE x",
            ),
            (
                "select 1 from t, stream u join Stream(v )",
                "select 1 from t, stream(u) join Stream(v )",
                "select 1 from t, u join v",
            ),
            (
                "SELECT stream FROM stream WHERE 1",
                "SELECT stream FROM stream WHERE 1",
                "SELECT stream FROM stream WHERE 1",
            ),
            ("SELECT 'FROM STREAM a'", "SELECT 'FROM STREAM a'", "SELECT 'FROM STREAM a'"),
        ] {
            assert_eq!(with_streams(text), with);
            assert_eq!(without_streams(with), without);
        }
    }

    #[test]
    fn tables_without_a_schema_have_one_in_a_session() {
        let text = "WITH v AS (SELECT t.a FROM t) SELECT v.a FROM v JOIN gold.t ON true, `u` AS t2";
        let expected = "WITH v AS (SELECT t.a FROM public.t) SELECT v.a FROM v JOIN gold.t ON true, public.`u` AS t2";
        assert_eq!(in_session(text), expected);
    }

    #[test]
    fn queries_of_one_table_are_united_by_the_names_of_their_columns() {
        let columns = |names: &[&str]| {
            let fields: Vec<Field> = names.iter().map(|name| Field::new(*name, DataType::Int64, true)).collect();
            SchemaRef::new(Schema::new(fields))
        };
        let queries = [("x".to_owned(), columns(&["a", "B"])), ("y".to_owned(), columns(&["b", "c"]))];
        let expected =
            "SELECT `a`, `B`, NULL AS `c` FROM (x\n) AS t UNION ALL SELECT NULL AS `a`, `B`, `c` FROM (y\n) AS t";
        assert_eq!(united(&queries), expected);
        assert_eq!(united(&queries[..1]), "x");
    }
}

//! Data frames as SQL: each is a query over the one below it. Pure.
//!
//! Rows that a client sends become tables (`lent`), which the caller lends to the query. Where the columns of a part have to be
//! known, the caller asks the engine for them, and the data frame is written again.

mod aggregate;
mod chance;
mod fields;
mod history;
mod lateral;
mod lent;
mod mapped;
pub(super) mod refused;
mod session_state;
mod sql_files;

use std::collections::BTreeMap;

use arrow::datatypes::SchemaRef;
use bytes::Bytes;
use lake_proto::Fault;
use lake_spark_proto::expression::{ExprType, SortOrder};
use lake_spark_proto::read::{NamedTable, ReadType};
use lake_spark_proto::relation::RelType;
use lake_spark_proto::{CallFunction, Expression, Relation, Sort, ToDf, WithRelations};

pub(super) use self::session_state::{FrameDefinition, define_frame};
use super::delta::{Extension, extension, is_history, read_source};
use super::depth::{Depth, closed};
use super::expressions::{dotted, sorted, sql, subquery};
use super::items::items;
use super::names::{Column, Items, NO_COLUMN, Scope, same};
use super::parameters::with_values;
use super::part::{Known, Lendable, Observed, Part, Query};
use super::problem::unsupported;
use super::python::taken_out;
use super::statement::parts;
use super::stream_limits::check_table_option;
use super::summaries::DESCRIBED;
use super::words::name;

/// Columns that values become.
const MOST_VALUES: usize = 1_000;
pub(super) const INSTEAD: &str = "write the query in SQL, with spark.sql(…)";

/// Makes a query of a data frame.
pub(super) struct Writer<'a> {
    /// What the client has sent before, by its name.
    kept: &'a BTreeMap<String, Bytes>,
    /// Times of rows that the client sends are in this zone.
    zone: &'a str,
    known: &'a mut Known,
    lent: Vec<(String, Lendable)>,
    observed: Vec<Observed>,
    /// Queries that expressions name by the numbers of their data frames.
    subqueries: BTreeMap<i64, String>,
    streams: Streams,
    /// Whether `spark.readStream` is in the data frame.
    is_streaming: bool,
    /// Whether the part that is being written may name columns of a query around it.
    is_inner: bool,
    /// The client's number for the data frame that is being written.
    plan: Option<i64>,
}

/// What `spark.readStream` gives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Streams {
    Nothing,
    /// Only what is new.
    New,
    /// All rows.
    All,
}

impl<'a> Writer<'a> {
    pub(super) fn new(kept: &'a BTreeMap<String, Bytes>, zone: &'a str, known: &'a mut Known) -> Self {
        let (lent, observed, subqueries) = (Vec::new(), Vec::new(), BTreeMap::new());
        Self {
            kept,
            zone,
            known,
            lent,
            observed,
            subqueries,
            streams: Streams::Nothing,
            is_streaming: false,
            is_inner: false,
            plan: None,
        }
    }

    /// For queries that can read only what is new: `spark.readStream` gives them that.
    pub(super) fn with_streams(self) -> Self {
        Self { streams: Streams::New, ..self }
    }

    /// For queries whose columns are asked for, and for those that make a table anew from all rows.
    pub(super) fn over_all(self) -> Self {
        Self { streams: Streams::All, ..self }
    }

    /// Whether `spark.readStream` is in a data frame. What is wrong with that is for its query to report.
    pub(super) fn finds_streams(self, relation: &Bytes) -> bool {
        let mut all = self.over_all();
        let _ = all.part(Some(relation), Depth::default());
        all.is_streaming
    }

    /// The query that gives the rows of `relation`.
    ///
    /// # Errors
    /// `invalid-job` for what is not supported, and for rows that cannot be read. Any while a part is [`Known::wanted`].
    pub(super) fn written(mut self, relation: &Bytes, depth: Depth) -> Result<Query, Fault> {
        let part = self.part(Some(relation), depth)?;
        let metadata = part.columns().iter().map(|column| column.metadata.clone()).collect();
        let text = if part.columns().iter().all(Column::is_as_named) {
            part.text
        } else {
            let shown = |column: &Column| format!("{} AS {}", column.sql, name(&column.name));
            let columns: Vec<String> = part.columns().iter().map(shown).collect();
            format!("SELECT {} FROM {}", columns.join(", "), part.below())
        };
        Ok(Query { metadata, ..self.query(text) })
    }

    /// A text of its own with what this has written for it.
    pub(super) fn query(mut self, text: String) -> Query {
        let (text, functions) = taken_out(&text, &self.known.id);
        self.lent.extend(functions);
        for observed in &mut self.observed {
            let (text, functions) = taken_out(&observed.text, &self.known.id);
            observed.text = text;
            self.lent.extend(functions);
        }
        Query { text, lent: self.lent, observed: self.observed, metadata: Vec::new() }
    }

    /// A query whose answer is needed before the whole text can be written.
    fn asked(&self, text: String, functions: Vec<(String, Lendable)>) -> Query {
        let lent = self.lent.iter().cloned().chain(functions).collect();
        Query { lent, ..Query::new(text) }
    }

    pub(super) fn part(&mut self, relation: Option<&Bytes>, depth: Depth) -> Result<Part, Fault> {
        let Some(relation) = relation else { return Err(unsupported("an empty data frame", INSTEAD)) };
        let length = relation.len();
        let (relation, depth) = depth.open::<Relation>(relation)?;
        match relation.common.as_ref().and_then(|common| self.cached_part((common.plan_id?, length))) {
            Some(part) => Ok(part),
            None => self.uncached_part(&relation, depth),
        }
    }

    fn uncached_part(&mut self, relation: &Relation, depth: Depth) -> Result<Part, Fault> {
        let Some(kind) = &relation.rel_type else { return Err(unsupported("an empty data frame", INSTEAD)) };
        let plan = relation.common.as_ref().and_then(|common| common.plan_id);
        let outer = std::mem::replace(&mut self.plan, plan);
        let part = self.of_kind(kind, depth);
        self.plan = outer;
        let part = part?;
        self.note_partitions(kind, &part);
        Ok(part.called(plan))
    }

    /// The same with columns that are known.
    pub(super) fn known_part(&mut self, relation: Option<&Bytes>, depth: Depth) -> Result<Part, Fault> {
        let part = self.part(relation, depth)?;
        self.with_known_columns(part)
    }

    /// The input of these expressions. Only among known columns is `_metadata` seen to be none of a table's own.
    fn input_for(&mut self, expressions: &[Bytes], relation: Option<&Bytes>, depth: Depth) -> Result<Part, Fault> {
        const HIDDEN: &[u8] = b"_metadata";
        let is_named = expressions.iter().any(|bytes| bytes.windows(HIDDEN.len()).any(|part| part == HIDDEN));
        let can_ask = !self.is_inner && self.streams != Streams::New;
        if is_named && can_ask { self.known_part(relation, depth) } else { self.part(relation, depth) }
    }

    fn with_known_columns(&mut self, mut part: Part) -> Result<Part, Fault> {
        if part.columns.is_none() {
            let schema = self.schema(&part)?;
            let mut items = Items::default();
            for field in schema.fields().iter().filter(|field| field.name() != NO_COLUMN) {
                items.add(&name(field.name()), part.column(field.name()));
            }
            if !items.are_as_named() {
                let names: Vec<&str> = items.columns.iter().map(|column| column.sql.as_str()).collect();
                part.text = format!("SELECT * FROM {} AS t({})", part.nested(), names.join(", "));
            }
            part.columns = Some(items.columns);
        }
        Ok(part)
    }

    /// The columns of a table in a statement that calls it by `alias`.
    ///
    /// # Errors
    /// When the engine has to be asked for them.
    pub(super) fn columns_of(&mut self, table: &str, alias: &str) -> Result<Vec<Column>, Fault> {
        let schema = self.schema(&Part::new(format!("SELECT * FROM {table}")))?;
        let names = schema.fields().iter().map(|field| field.name());
        Ok(names.map(|column| Column { sql: format!("{alias}.{}", name(column)), ..Column::new(column) }).collect())
    }

    /// Names and types of the columns of a part.
    ///
    /// # Errors
    /// When the engine has to be asked for them.
    pub(super) fn schema(&mut self, part: &Part) -> Result<SchemaRef, Fault> {
        let (text, functions) = taken_out(&self.resolved(&part.text), &self.known.id);
        if let Some(schema) = self.known.columns.get(&text) {
            return Ok(schema.clone());
        }
        self.known.wanted = Some(self.asked(text, functions));
        Err(Fault::internal("the columns of a part of the data frame are not known yet"))
    }

    /// The different values of a column as text, in their order; NULL is `None`.
    ///
    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) for too many; when the engine has to be asked for them.
    pub(super) fn values(&mut self, column: &str, input: &Part) -> Result<Vec<Option<String>>, Fault> {
        let values = format!("SELECT DISTINCT {column} AS v FROM {}", input.below());
        let text = format!("SELECT CAST(v AS STRING) AS w FROM ({values}) AS d ORDER BY v LIMIT {}", MOST_VALUES + 1);
        let (text, functions) = taken_out(&self.resolved(&text), &self.known.id);
        match self.known.values.get(&text) {
            Some(values) if values.len() > MOST_VALUES => {
                let what = format!("a column for each of more than {MOST_VALUES} values of {column}");
                Err(unsupported(&what, "name the values that matter, or filter the rows first"))
            }
            Some(values) => Ok(values.clone()),
            None => {
                self.known.wanted_values = Some(self.asked(text, functions));
                Err(Fault::internal("the values of a column are not known yet"))
            }
        }
    }

    fn of_kind(&mut self, kind: &RelType, depth: Depth) -> Result<Part, Fault> {
        Ok(match kind {
            RelType::Sql(query) => Part::new(self.with_files(&with_values(&self.substitute(query)?, depth)?)?),
            RelType::Read(read) => {
                self.note_read(read);
                self.is_streaming |= read.is_streaming;
                let streams = if read.is_streaming { self.streams } else { Streams::All };
                match (&read.read_type, streams) {
                    (Some(ReadType::NamedTable(table)), Streams::All) => named(table)?,
                    (Some(ReadType::DataSource(source)), Streams::All) => self.opened(source)?,
                    (Some(ReadType::NamedTable(table)), Streams::New) => streamed(table)?,
                    (Some(ReadType::DataSource(source)), Streams::New) => self.new_in(source)?,
                    _ => {
                        return Err(unsupported(
                            "spark.readStream",
                            "write what is new with df.writeStream.toTable(…)",
                        ));
                    }
                }
            }
            RelType::LocalRelation(rows) => self.lend(self.local(rows)?),
            RelType::ChunkedCachedLocalRelation(rows) => self.lend(self.cached(rows)?),
            RelType::Range(range) => Part::new(format!(
                "SELECT id FROM range({}, {}, {})",
                range.start.unwrap_or_default(),
                range.end,
                range.step
            )),
            RelType::Limit(limit) if is_history(limit.input.as_ref(), depth) => self.last_commits(limit, depth)?,
            RelType::Limit(limit) => self.over(limit.input.as_ref(), depth, &format!("LIMIT {}", limit.limit))?,
            RelType::Offset(offset) => self.over(offset.input.as_ref(), depth, &format!("OFFSET {}", offset.offset))?,
            RelType::ToDf(named) => self.renamed(named, depth)?,
            RelType::Project(project) => self.projected(project, depth)?,
            RelType::Filter(filter) => self.filtered(filter, depth)?,
            RelType::Sort(sort) => self.ordered(sort, depth)?,
            RelType::Aggregate(group) => self.grouped(group, depth)?,
            RelType::Deduplicate(rows) if rows.column_names.is_empty() => {
                let input = self.part(rows.input.as_ref(), depth)?;
                let text = format!("SELECT DISTINCT * FROM {}", input.below());
                input.with(text)
            }
            RelType::Deduplicate(rows) => {
                let input = self.known_part(rows.input.as_ref(), depth)?;
                let keys = chosen(&rows.column_names, &input)?;
                let keys = keys.iter().map(|column| column.sql.as_str()).collect::<Vec<_>>().join(", ");
                let first = format!("row_number() OVER (PARTITION BY {keys} ORDER BY {keys}) = 1");
                let text = format!("SELECT * FROM {} QUALIFY {first}", input.below());
                input.with(text)
            }
            RelType::Sample(sample) => self.sampled(sample, depth)?,
            RelType::SampleBy(sample) => self.sampled_by(sample, depth)?,
            RelType::Unpivot(asked) => self.unpivoted(asked, depth)?,
            RelType::ToSchema(asked) => self.shaped(asked, depth)?,
            RelType::Transpose(asked) => self.transposed(asked, depth)?,
            RelType::Crosstab(asked) => self.counted(asked, depth)?,
            RelType::Cov(asked) => self.covariance(asked, depth)?,
            RelType::Corr(asked) => self.correlation(asked, depth)?,
            RelType::ApproxQuantile(asked) => self.quantiles(asked, depth)?,
            RelType::FreqItems(asked) => self.frequent(asked, depth)?,
            RelType::Tail(_) => return Err(unsupported("tail() within a data frame", "sort it, and use limit()")),
            RelType::CollectMetrics(asked) => {
                let input = self.part(asked.input.as_ref(), depth)?;
                let items = items(&asked.metrics, &input, depth)?;
                let text = format!("SELECT {} FROM {}", items.text(), input.below());
                self.observed.push(Observed { name: asked.name.clone(), text });
                input
            }
            RelType::CachedRemoteRelation(kept) => {
                Part::new(format!("SELECT * FROM public.{}", name(&kept.relation_id)))
            }
            RelType::UnresolvedTableValuedFunction(function) => {
                let (function_name, arguments) = (function.function_name.clone(), function.arguments.clone());
                let is_table = same(&function_name, "range");
                let call = ExprType::CallFunction(CallFunction { function_name, arguments });
                let call = closed(&Expression { expr_type: Some(call), ..Expression::default() });
                let call = sql(&call, Scope { columns: &[], depth })?;
                Part::new(format!("SELECT {}{call}", if is_table { "* FROM " } else { "" }))
            }
            RelType::SubqueryAlias(alias) => self.part(alias.input.as_ref(), depth)?.aliased(&alias.alias),
            RelType::Join(join) => self.joined(join, depth)?,
            RelType::LateralJoin(join) => self.lateral(join, depth)?,
            RelType::SetOp(operation) => self.combined(operation, depth)?,
            RelType::WithColumns(changed) => self.with_columns(changed, depth)?,
            RelType::WithColumnsRenamed(renamed) => self.with_names(renamed, depth)?,
            RelType::Drop(dropped) => self.without(dropped, depth)?,
            RelType::FillNa(fill) => self.filled(fill, depth)?,
            RelType::DropNa(rows) => self.complete(rows, depth)?,
            RelType::Replace(replaced) => self.replaced(replaced, depth)?,
            RelType::Describe(asked) => {
                let statistics = DESCRIBED.map(str::to_owned);
                self.summary(asked.input.as_ref(), &asked.cols, &statistics, depth)?
            }
            RelType::Summary(asked) => self.summary(asked.input.as_ref(), &[], &asked.statistics, depth)?,
            RelType::WithRelations(query) => self.over_named(query, depth)?,
            RelType::Extension(bytes) => match extension(bytes)? {
                Extension::Table(table) => Part::new(format!("SELECT * FROM {table}")),
                Extension::Known(asked) => {
                    let table = self.next_table();
                    self.lent.push((table.clone(), Lendable::Known(asked)));
                    Part::new(format!("SELECT * FROM public.{table}"))
                }
                Extension::Change(_) | Extension::Statement(_) => {
                    return Err(unsupported("a query over a change of a DeltaTable", "make the change first"));
                }
            },
            // All rows are there: none is late.
            RelType::WithWatermark(rows) => self.part(rows.input.as_ref(), depth)?,
            // How rows are spread is the engine's to decide.
            RelType::Hint(hint) => self.part(hint.input.as_ref(), depth)?,
            RelType::Repartition(rows) => self.part(rows.input.as_ref(), depth)?,
            RelType::RepartitionByExpression(rows) => self.part(rows.input.as_ref(), depth)?,
            RelType::MapPartitions(map) => self.mapped(map, depth)?,
            RelType::GroupMap(map) => self.mapped_by_group(map, depth)?,
            other => return Err(refused::refusal(other)),
        })
    }

    /// A text with the subqueries that its expressions name.
    fn resolved(&self, text: &str) -> String {
        let mut text = text.to_owned();
        for (plan, query) in &self.subqueries {
            text = text.replace(&subquery(*plan), &format!("({query}\n)"));
        }
        text
    }

    /// `df.where(other.exists())` and its like, or `spark.sql("… {people} …", people=people)`: data frames that expressions name by
    /// their numbers, or a text by their aliases.
    fn over_named(&mut self, query: &WithRelations, depth: Depth) -> Result<Part, Fault> {
        let is_text = match &query.root {
            Some(root) => matches!(depth.open::<Relation>(root)?.0.rel_type, Some(RelType::Sql(_))),
            None => false,
        };
        if !is_text {
            for reference in &query.references {
                let plan = depth.open::<Relation>(reference)?.0.common.and_then(|common| common.plan_id);
                let text = self.inner_part(Some(reference), depth)?.text;
                self.subqueries.extend(plan.map(|plan| (plan, text)));
            }
            let part = self.part(query.root.as_ref(), depth)?;
            let text = self.resolved(&part.text);
            return Ok(part.with(text));
        }
        let mut named = Vec::with_capacity(query.references.len());
        for reference in &query.references {
            let part = self.part(Some(reference), depth)?;
            let alias = part.alias.as_deref().unwrap_or("t");
            named.push(format!("{} AS {}", name(alias), part.nested()));
        }
        let text = self.part(query.root.as_ref(), depth)?;
        Ok(Part::new(format!("WITH {} SELECT * FROM {}", named.join(", "), text.below())))
    }

    fn over(&mut self, input: Option<&Bytes>, depth: Depth, clause: &str) -> Result<Part, Fault> {
        let input = self.part(input, depth)?;
        let text = format!("SELECT * FROM {} {clause}", input.below());
        Ok(input.with(text))
    }

    fn renamed(&mut self, named: &ToDf, depth: Depth) -> Result<Part, Fault> {
        if let Some(rows) = self.sent_in(named.input.as_ref(), depth)? {
            return Ok(self.lend(rows.with_names(&named.column_names)?));
        }
        let names: Vec<String> = named.column_names.iter().map(|column| name(column)).collect();
        let input = self.part(named.input.as_ref(), depth)?;
        Ok(Part::new(format!("SELECT * FROM {} AS t({})", input.nested(), names.join(", "))))
    }

    fn ordered(&mut self, sort: &Sort, depth: Depth) -> Result<Part, Fault> {
        let input = self.part(sort.input.as_ref(), depth)?;
        let keys = sort.order.iter().map(|key| sorted(key, input.scope(depth))).collect::<Result<Vec<_>, _>>()?;
        let keys = keys.join(", ");
        let (below, deeper) = depth.open::<Relation>(&sort.input.clone().unwrap_or_default())?;
        let is_selected = matches!(below.rel_type, Some(RelType::Project(_)));
        // `select("name").orderBy("age")` has a key that only the query below has, and a cache has not.
        let text = if is_selected && input.columns.is_some() && has_hidden_key(&sort.order, input.scope(depth))? {
            let plan = below.common.as_ref().and_then(|common| common.plan_id);
            let is_cached = plan.zip(sort.input.as_ref().map(Bytes::len)).is_some_and(|key| self.is_cached(key));
            let rows = if is_cached { self.uncached_part(&below, deeper)?.text } else { input.text.clone() };
            format!("{rows} ORDER BY {keys}")
        } else if self.has_seed(sort.order.iter().filter_map(|key| key.child.as_ref()), input.scope(depth))? {
            return self.shuffled(input, sort, depth);
        } else {
            format!("SELECT * FROM {} ORDER BY {keys}", input.below())
        };
        Ok(input.with(text))
    }
}

/// A table of the warehouse, at the version that its reader has asked for.
fn named(table: &NamedTable) -> Result<Part, Fault> {
    let text = format!("SELECT * FROM {}", read_source(&dotted(&table.unparsed_identifier), table.options.iter())?);
    let alias = parts(&table.unparsed_identifier).and_then(|mut parts| parts.pop());
    Ok(Part { alias, ..Part::new(text) })
}

/// What is new in a table.
fn streamed(table: &NamedTable) -> Result<Part, Fault> {
    for option in table.options.keys() {
        check_table_option(option)?;
    }
    let text = format!("SELECT * FROM stream({})", dotted(&table.unparsed_identifier));
    Ok(named(table)?.with(text))
}

/// The columns with these names.
///
/// # Errors
/// `invalid-job` (code `sql-plan`) for one that is not there.
pub(super) fn chosen<'a>(names: &[String], part: &'a Part) -> Result<Vec<&'a Column>, Fault> {
    let find = |name: &String| {
        let found = part.columns().iter().find(|column| same(&column.name, name));
        found.ok_or_else(|| no_column(name, part.columns()))
    };
    names.iter().map(find).collect()
}

pub(super) fn no_column(name: &str, columns: &[Column]) -> Fault {
    let columns: Vec<&str> = columns.iter().map(|column| column.name.as_str()).collect();
    let message = format!("there is no column '{name}': expected one of {}", columns.join(", "));
    Fault::new(lake_proto::ErrorClass::InvalidJob, "sql-plan", message)
}

fn has_hidden_key(order: &[SortOrder], scope: Scope<'_>) -> Result<bool, Fault> {
    for key in order.iter().filter_map(|key| key.child.as_ref()) {
        if let (Expression { expr_type: Some(ExprType::UnresolvedAttribute(column)), .. }, _) =
            scope.open::<Expression>(key)?
            && scope.find(&column)?.is_none()
        {
            return Ok(true);
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use arrow::array::RecordBatch;
    use arrow::datatypes::{DataType, Field, Schema};
    use lake_spark_proto::aggregate::GroupType;
    use lake_spark_proto::expression::{Alias, ExpressionString, UnresolvedAttribute, UnresolvedFunction};
    use lake_spark_proto::join::JoinType;
    use lake_spark_proto::plan::OpType;
    use lake_spark_proto::subquery_expression::SubqueryType;
    use lake_spark_proto::{
        Aggregate, ExecutePlanRequest, Filter, Join, Plan, Project, RelationCommon, Sql, SubqueryAlias,
        SubqueryExpression,
    };
    use prost::Message as _;

    use super::*;

    fn query(relation: &Bytes) -> Result<Query, Fault> {
        Writer::new(&BTreeMap::new(), "UTC", &mut Known::new()).written(relation, Depth::default())
    }

    /// The query of what pyspark-client 4.3 sends for a data frame, without who it is.
    fn written(request: &[u8]) -> Query {
        let plan = ExecutePlanRequest::decode(request).unwrap().plan.unwrap();
        let Some(OpType::Root(relation)) = Plan::decode(plan).unwrap().op_type else { panic!("no data frame") };
        query(&relation).unwrap()
    }

    #[test]
    fn an_operation_that_is_not_supported_is_refused_by_its_name() {
        for (kind, expected) in [
            (RelType::NearestByJoin(Bytes::new()), "nearestByJoin() is not supported"),
            (RelType::Zip(Bytes::new()), "zip() is not supported"),
            (RelType::MlRelation(Bytes::new()), "pyspark.ml is not supported"),
        ] {
            let relation = closed(&Relation { rel_type: Some(kind), ..Relation::default() });
            let Err(fault) = query(&relation) else { panic!("not refused: {expected}") };
            assert!(fault.message.starts_with(expected), "{}", fault.message);
        }
    }

    #[test]
    fn what_python_sends_for_a_data_frame_becomes_a_query() {
        for (request, expected) in [
            // spark.table("t").count()
            (
                &b"\x1a \n\x1eJ\x1c\n\x07\x12\x05\n\x03\n\x01t\x10\x01\"\x0f\x1a\x0d\n\x05count\x12\x04\n\x020\x01"[..],
                "SELECT count(1) AS `count(1)` FROM (SELECT * FROM `t`\n) AS `t`",
            ),
            // spark.table("t").orderBy("a").head(2)
            (
                &b"\x1a$\n\"B \n\x1c:\x1a\n\x07\x12\x05\n\x03\n\x01t\x12\x0d\n\x07\x12\x05\n\x01a\x18\x00\x10\x01\x18\x01\x18\x01\x10\x02"[..],
                "SELECT * FROM (SELECT * FROM (SELECT * FROM `t`\n) AS `t` ORDER BY `a` ASC NULLS FIRST\n) AS `t` LIMIT 2",
            ),
            // spark.table("gold.t").filter(col("a") > 1).select("a", (col("b") + 1).alias("c")).limit(3)
            (
                &b"\x1aX\nVBT\nP\x1aN\n&\"$\n\x0c\x12\n\n\x08\n\x06gold.t\x12\x14\x1a\x12\n\x01>\x12\x07\x12\x05\n\x01a\x18\x00\x12\x04\n\x020\x01\x1a\x07\x12\x05\n\x01a\x18\x00\x1a\x1b2\x19\n\x14\x1a\x12\n\x01+\x12\x07\x12\x05\n\x01b\x18\x00\x12\x04\n\x020\x01\x12\x01c\x10\x03"[..],
                "SELECT * FROM (SELECT `a`, (`b` + 1) AS `c` FROM (SELECT * FROM (SELECT * FROM `gold`.`t`\n) AS `t` \
                 WHERE (`a` > 1)\n) AS `t`\n) AS `t` LIMIT 3",
            ),
        ] {
            assert_eq!(written(request).text, expected);
        }
    }

    /// `spark.createDataFrame([(1, "x")], ["a", "b"])`
    #[test]
    fn rows_of_python_are_lent_to_the_query() {
        let request = b"\x1a\xc9\x04\n\xc6\x04\x92\x01\xc2\x04\n\xb9\x04Z\xb6\x04\n\xa0\x03\xff\xff\xff\xff\xa8\x00\x00\x00\x10\x00\x00\x00\x00\x00\n\x00\x0c\x00\x06\x00\x05\x00\x08\x00\n\x00\x00\x00\x00\x01\x04\x00\x0c\x00\x00\x00\x08\x00\x08\x00\x00\x00\x04\x00\x08\x00\x00\x00\x04\x00\x00\x00\x02\x00\x00\x00@\x00\x00\x00\x04\x00\x00\x00\xd8\xff\xff\xff\x00\x00\x01\x05\x10\x00\x00\x00\x18\x00\x00\x00\x04\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00b\x00\x00\x00\x04\x00\x04\x00\x04\x00\x00\x00\x10\x00\x14\x00\x08\x00\x06\x00\x07\x00\x0c\x00\x00\x00\x10\x00\x10\x00\x00\x00\x00\x00\x01\x02\x10\x00\x00\x00\x1c\x00\x00\x00\x04\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00a\x00\x00\x00\x08\x00\x0c\x00\x08\x00\x07\x00\x08\x00\x00\x00\x00\x00\x00\x01@\x00\x00\x00\x00\x00\x00\x00\xff\xff\xff\xff\xc8\x00\x00\x00\x14\x00\x00\x00\x00\x00\x00\x00\x0c\x00\x16\x00\x06\x00\x05\x00\x08\x00\x0c\x00\x0c\x00\x00\x00\x00\x03\x04\x00\x18\x00\x00\x00\x18\x00\x00\x00\x00\x00\x00\x00\x00\x00\n\x00\x18\x00\x0c\x00\x04\x00\x08\x00\n\x00\x00\x00l\x00\x00\x00\x10\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x08\x00\x00\x00\x00\x00\x00\x00\x08\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x08\x00\x00\x00\x00\x00\x00\x00\x08\x00\x00\x00\x00\x00\x00\x00\x10\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00x\x00\x00\x00\x00\x00\x00\x00\xff\xff\xff\xff\x00\x00\x00\x00\x12\x90\x01{\"fields\":[{\"metadata\":{},\"name\":\"a\",\"nullable\":true,\"type\":\"long\"},{\"metadata\":{},\"name\":\"b\",\"nullable\":true,\"type\":\"string\"}],\"type\":\"struct\"}\x12\x01a\x12\x01b";
        let Query { text, lent, .. } = written(request);
        let [(table, Lendable::Rows(rows))] = lent.as_slice() else { panic!("{} tables", lent.len()) };
        assert_eq!(text, format!("SELECT * FROM public.{table}"));
        let kinds: Vec<_> =
            rows.columns.fields().iter().map(|field| (field.name().as_str(), field.data_type())).collect();
        assert_eq!(kinds, [("a", &DataType::Int64), ("b", &DataType::Utf8)]);
        assert_eq!(rows.batches.iter().map(RecordBatch::num_rows).sum::<usize>(), 1);
    }

    /// `groupBy(col("a").alias("b")).agg()`
    #[test]
    fn a_key_of_a_group_may_have_a_name() {
        let column = UnresolvedAttribute { unparsed_identifier: "a".to_owned(), ..UnresolvedAttribute::default() };
        let expression = |kind| closed(&Expression { expr_type: Some(kind), ..Expression::default() });
        let column = expression(ExprType::UnresolvedAttribute(column));
        let key = expression(ExprType::Alias(Alias { expr: Some(column), name: vec!["b".to_owned()], metadata: None }));
        let text = Sql { query: "SELECT 1 AS a".to_owned(), ..Sql::default() };
        let input = Relation { rel_type: Some(RelType::Sql(text)), ..Relation::default() };
        let group = Aggregate {
            input: Some(closed(&input)),
            group_type: GroupType::Groupby.into(),
            grouping_expressions: vec![key],
            ..Aggregate::default()
        };
        let group = Relation { rel_type: Some(RelType::Aggregate(group)), ..Relation::default() };
        let expected = "SELECT `a` AS `b` FROM (SELECT 1 AS a\n) AS t GROUP BY `a`";
        assert_eq!(query(&closed(&group)).unwrap().text, expected);
    }

    #[test]
    fn what_is_not_supported_names_sql() {
        let files =
            Relation { rel_type: Some(RelType::Read(lake_spark_proto::Read::default())), ..Relation::default() };
        let fault = query(&closed(&files)).unwrap_err();
        assert_eq!(fault.code, "spark-unsupported");
        assert!(fault.message.contains("spark.readStream"), "{fault}");
    }

    fn of_plan(plan_id: i64, kind: RelType) -> Bytes {
        let common = Some(RelationCommon { plan_id: Some(plan_id), ..RelationCommon::default() });
        closed(&Relation { common, rel_type: Some(kind) })
    }

    fn column_of(plan_id: i64, name: &str) -> Bytes {
        let column = UnresolvedAttribute {
            unparsed_identifier: name.to_owned(),
            plan_id: Some(plan_id),
            ..UnresolvedAttribute::default()
        };
        closed(&Expression { expr_type: Some(ExprType::UnresolvedAttribute(column)), ..Expression::default() })
    }

    /// `p.join(q, p.id == q.boss).select(p.id, q.id)`, where `q` is `p.filter(true)`.
    #[test]
    fn a_self_join_has_the_columns_of_either_side() {
        let text = Sql { query: "SELECT 1 AS id, 2 AS boss".to_owned(), ..Sql::default() };
        let people = of_plan(1, RelType::Sql(text.clone()));
        let staff = of_plan(2, RelType::Filter(Filter { input: Some(people.clone()), condition: None }));
        let equal = UnresolvedFunction {
            function_name: "==".to_owned(),
            arguments: vec![column_of(1, "id"), column_of(2, "boss")],
            ..UnresolvedFunction::default()
        };
        let equal = Expression { expr_type: Some(ExprType::UnresolvedFunction(equal)), ..Expression::default() };
        let join = Join {
            left: Some(people),
            right: Some(staff),
            join_condition: Some(closed(&equal)),
            join_type: JoinType::Inner.into(),
            ..Join::default()
        };
        let project = Project {
            input: Some(of_plan(3, RelType::Join(join))),
            expressions: vec![column_of(1, "id"), column_of(2, "id")],
        };
        let project = of_plan(4, RelType::Project(project));

        let (kept, mut known) = (BTreeMap::new(), Known::new());
        let columns = ["id", "boss"].map(|name| Field::new(name, DataType::Int32, true));
        let columns = SchemaRef::new(Schema::new(columns.to_vec()));
        for expected in [text.query.as_str(), "SELECT * FROM (SELECT 1 AS id, 2 AS boss\n) AS t WHERE true"] {
            assert!(Writer::new(&kept, "UTC", &mut known).written(&project, Depth::default()).is_err());
            let wanted = known.wanted().unwrap();
            assert_eq!(wanted.text, expected);
            known.learn(wanted.text, columns.clone());
        }
        let query = Writer::new(&kept, "UTC", &mut known).written(&project, Depth::default()).unwrap();
        let join = "SELECT l.`id` AS `id`, l.`boss` AS `boss`, r.`id` AS `id#1`, r.`boss` AS `boss#1` FROM \
                    (SELECT 1 AS id, 2 AS boss\n) AS l JOIN \
                    (SELECT * FROM (SELECT 1 AS id, 2 AS boss\n) AS t WHERE true\n) AS r ON (l.`id` = r.`boss`)";
        let selected = format!("SELECT `id`, `id#1` FROM ({join}\n) AS t");
        assert_eq!(query.text, format!("SELECT `id` AS `id`, `id#1` AS `id` FROM ({selected}\n) AS t"));
    }

    /// `people.alias("p").where(orders.where(col("o.person") == col("p.id").outer()).exists())`, where `orders` has the alias o.
    #[test]
    fn a_condition_may_have_a_query_over_the_same_row() {
        let rows = |plan, text: &str, alias: &str| {
            let input = of_plan(plan, RelType::Sql(Sql { query: text.to_owned(), ..Sql::default() }));
            let alias = SubqueryAlias { input: Some(input), alias: alias.to_owned(), qualifier: Vec::new() };
            of_plan(plan + 1, RelType::SubqueryAlias(alias))
        };
        let expression = |kind| Some(closed(&Expression { expr_type: Some(kind), ..Expression::default() }));
        let text = ExprType::ExpressionString(ExpressionString { expression: "o.person = p.id".to_owned() });
        let orders = Filter { input: Some(rows(1, "SELECT 1 AS person", "o")), condition: expression(text) };
        let asked = SubqueryExpression {
            plan_id: 3,
            subquery_type: SubqueryType::Exists.into(),
            ..SubqueryExpression::default()
        };
        let condition = expression(ExprType::SubqueryExpression(asked));
        let people = Filter { input: Some(rows(4, "SELECT 1 AS id", "p")), condition };
        let root = Some(of_plan(6, RelType::Filter(people)));
        let query_of = WithRelations { root, references: vec![of_plan(3, RelType::Filter(orders))] };
        let found = query(&of_plan(7, RelType::WithRelations(query_of))).unwrap().text;
        let orders = "SELECT * FROM (SELECT 1 AS person\n) AS `o` WHERE o.person = p.id";
        assert_eq!(found, format!("SELECT * FROM (SELECT 1 AS id\n) AS `p` WHERE EXISTS ({orders}\n)"));
    }

    #[test]
    fn a_data_frame_of_too_many_levels_is_refused() {
        let query_in = |levels: usize| {
            let text = Sql { query: "SELECT 1 AS a".to_owned(), ..Sql::default() };
            let mut relation = closed(&Relation { rel_type: Some(RelType::Sql(text)), ..Relation::default() });
            for _ in 1..levels {
                let filter = Filter { input: Some(relation), condition: None };
                relation = closed(&Relation { rel_type: Some(RelType::Filter(filter)), ..Relation::default() });
            }
            query(&relation)
        };
        assert_eq!(query_in(50).unwrap().text.matches("WHERE true").count(), 49);
        let fault = query_in(51).unwrap_err();
        assert_eq!(fault.code, "spark-unsupported");
        assert!(fault.message.contains("50 levels"), "{fault}");
    }
}

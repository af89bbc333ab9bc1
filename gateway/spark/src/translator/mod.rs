//! Turns the messages of a data frame into the unresolved tree, from the leaves up. Edge: a few steps ask the session for the
//! columns or values of their input.
//!
//! `relations` has the steps, `sources` what they read, `statistics`, `nearest_joins` and `mapped` those that are
//! no node of the tree, `table_functions` those in Python, `partitioning` what `repartition` decides,
//! `expressions` and `literals` their arguments. `seeds` makes random values repeatable, `cache` reads cached data frames,
//! `text` describes a data frame to people, and `sql` has `spark.sql`. `foreign_columns` finds those of
//! data frames that a query does not read. `streams` has what only a query that runs in batches has.
//!
//! Never here: which column a name means, or what a column is called. That is the resolver's.

mod cache;
mod expressions;
mod foreign_columns;
mod literals;
mod mapped;
mod nearest_joins;
mod nodes;
mod partitioning;
pub(crate) mod refused;
mod relations;
mod seeds;
mod sources;
mod sql;
mod statistics;
mod streams;
mod table_functions;
mod task_layout;
mod text;
mod unseeded;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use bytes::Bytes;
use futures::future::BoxFuture;
use lake_proto::Fault;
use lake_spark_proto::relation::RelType;
use lake_spark_proto::{Relation, RelationCommon};
use lake_syntax::{self as ast, ExprId, FrameId, FrameSettings, Origin, Plan, PlanId, Tree};

pub(crate) use self::sources::numbered_names;
pub(crate) use self::task_layout::ONE_TASK;
use crate::client::{CachedFrame, Client};
use crate::lending::columns_of_query;
use crate::messages::decode;
use crate::part::{Lendable, Observed, Query};
use crate::problem::unsupported;
use crate::settings::Triggers;

const INSTEAD: &str = "write it in SQL, with spark.sql(…)";

/// Translates the data frames of one request.
pub(crate) struct Translator<'a> {
    pub(crate) client: &'a Client,
    job: Option<&'a mut dyn JobCatalog>,
    streams: Streams,
    pub(crate) tree: Tree,
    /// A part of the names of all that is lent, so that requests do not meet.
    id: String,
    pub(crate) lent: Vec<(String, Lendable)>,
    /// The names among them of registered functions.
    registered: BTreeSet<String>,
    /// Whether the tree becomes a view or a cache.
    outlives_request: bool,
    /// Whether the tree is the query of `spark.sql`, which has no data frame yet.
    pub(crate) is_sql_command: bool,
    observed: Vec<Observed>,
    /// What settings may change, besides the words of the description.
    triggers: Triggers,
    /// Those of the readers.
    paths: BTreeSet<String>,
    /// The data frames so far, by the numbers of the client.
    frames: BTreeMap<i64, PlanId>,
    /// Those that are read from a cache.
    cached: BTreeMap<PlanId, Arc<CachedFrame>>,
    /// The SQL of expressions that came as such, or whose types did.
    texts: BTreeMap<ExprId, String>,
    /// Tables in that SQL, whose names are not yet those of the engine.
    foreign_tables: Vec<PlanId>,
    /// The seeds of random calls, until they are known to stand where a seed counts.
    seeds: BTreeMap<ExprId, ExprId>,
    /// The steps that divide rows into a number of partitions.
    schemes: BTreeMap<PlanId, (partitioning::Scheme, i32)>,
    /// Whether a step so far may have made several.
    has_partitions: bool,
    /// The calls of `spark_partition_id()` in the step at hand.
    partition_ids: Vec<ExprId>,
    /// Those of `monotonically_increasing_id()`.
    row_ids: Vec<ExprId>,
    /// Views of streams whose names mean something else at this place.
    hidden_views: Vec<String>,
    step: Step,
    /// Those of the step at hand, if its action has others. They also hold for the queries that it asks.
    step_settings: Option<FrameSettings>,
    /// That of the step or expression at hand, and how many expressions it is within.
    origin: Origin,
    depth: usize,
}

/// Knows the tables of a pipeline, which are not there yet.
pub(crate) trait JobCatalog: Send {
    fn columns(&mut self, query: Query) -> BoxFuture<'_, Result<SchemaRef, Fault>>;
}

/// What `spark.readStream` gives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Streams {
    Refused,
    /// A source of the gateway, which gives one batch after the other.
    MicroBatches,
    /// What a job has not read.
    NewRows,
    AllRows,
}

/// A data frame in the tree.
pub(crate) struct Translated {
    pub(crate) plan: PlanId,
    pub(crate) description: String,
}

/// The place of a step among the others.
#[derive(Clone, Copy, Default)]
struct Step {
    plan_id: Option<i64>,
    /// That number, or else the one of the nearest step above. It says which of the registered functions the step calls.
    nearest_id: Option<i64>,
    /// Whether it may name columns of a query around it, so that the session cannot be asked about it.
    is_correlated: bool,
}

enum Visit {
    /// `above` are the settings of the step that reads it.
    Enter {
        relation: Option<Bytes>,
        outer: Step,
        above: FrameSettings,
    },
    Leave {
        kind: Box<RelType>,
        step: Step,
        origin: Origin,
        first_input: usize,
        settings: Option<FrameSettings>,
    },
}

impl<'a> Translator<'a> {
    pub(crate) fn new(client: &'a Client) -> Box<Self> {
        Self::with_streams(client, Streams::Refused, None)
    }

    pub(crate) fn with_streams(client: &'a Client, streams: Streams, job: Option<&'a mut dyn JobCatalog>) -> Box<Self> {
        Box::new(Self {
            client,
            job,
            streams,
            tree: Tree::default(),
            id: uuid::Uuid::new_v4().simple().to_string(),
            lent: Vec::new(),
            registered: BTreeSet::new(),
            outlives_request: false,
            is_sql_command: false,
            observed: Vec::new(),
            triggers: Triggers::new(),
            paths: BTreeSet::new(),
            frames: BTreeMap::new(),
            cached: BTreeMap::new(),
            texts: BTreeMap::new(),
            foreign_tables: Vec::new(),
            seeds: BTreeMap::new(),
            schemes: BTreeMap::new(),
            has_partitions: false,
            partition_ids: Vec::new(),
            row_ids: Vec::new(),
            hidden_views: Vec::new(),
            step: Step::default(),
            step_settings: None,
            origin: Origin::Unknown,
            depth: 0,
        })
    }

    /// The query that gives the rows of a data frame.
    ///
    /// # Errors
    /// `invalid-job` for what is not supported or cannot be read; what is wrong with an input that the session is asked about.
    pub(crate) async fn translate(&mut self, relation: Option<&Bytes>) -> Result<Query, Fault> {
        let frame = self.relation(relation).await?;
        self.finish(frame).await
    }

    /// The query of a temporary view.
    ///
    /// # Errors
    /// As [`Self::translate`].
    pub(crate) async fn define_view(&mut self, relation: Option<&Bytes>) -> Result<Query, Fault> {
        self.outlives_request = true;
        self.translate(relation).await
    }

    /// Adds a data frame to the tree. It may have any number of steps, so this does not call itself.
    pub(crate) async fn relation(&mut self, relation: Option<&Bytes>) -> Result<Translated, Fault> {
        let (current, outer_settings) = (self.client.frame_settings(), self.step_settings.take());
        let mut visits =
            vec![Visit::Enter { relation: relation.cloned(), outer: Step::default(), above: current.clone() }];
        let mut done: Vec<Translated> = Vec::new();
        while let Some(visit) = visits.pop() {
            match visit {
                Visit::Enter { relation, outer, above } => {
                    let bytes = relation.ok_or_else(empty_frame)?;
                    let Relation { common, rel_type } = decode(&bytes)?;
                    let RelationCommon { plan_id, source_info: line, .. } = common.unwrap_or_default();
                    let step = Step { plan_id, nearest_id: plan_id.or(outer.nearest_id), ..outer };
                    let origin = if line.is_empty() { Origin::Unknown } else { Origin::CallSite(line) };
                    if let Some(frame) = step.plan_id.and_then(|id| self.read_cache((id, bytes.len()))) {
                        done.push(frame);
                        continue;
                    }
                    let kind = Box::new(rel_type.ok_or_else(empty_frame)?);
                    let inputs = relations::inputs(&kind);
                    if let RelType::WithRelations(query) = kind.as_ref() {
                        self.hidden_views.extend(streams::reference_names(query));
                    }
                    let own = plan_id.map_or_else(|| above.clone(), |id| self.find_settings(id, &current));
                    // A part of the tree may also be asked about without the steps above it.
                    let settings = (own != current || own != above).then(|| own.clone());
                    visits.push(Visit::Leave { kind, step, origin, first_input: done.len(), settings });
                    for (relation, is_subquery) in inputs.into_iter().rev() {
                        let outer = Step { is_correlated: step.is_correlated || is_subquery, ..step };
                        visits.push(Visit::Enter { relation, outer, above: own.clone() });
                    }
                }
                Visit::Leave { kind, step, origin, first_input, mut settings } => {
                    // A sum with another mode than its query is another function, whose state a checkpoint would lack.
                    if let Some(own) = settings.as_mut().filter(|_| self.has_read_stream()) {
                        own.is_ansi = current.is_ansi;
                    }
                    (self.step, self.origin) = (step, origin);
                    self.step_settings = settings.clone().filter(|own| *own != current);
                    self.row_ids.clear();
                    if let RelType::WithRelations(query) = kind.as_ref() {
                        self.hidden_views.truncate(self.hidden_views.len() - streams::reference_names(query).count());
                    }
                    let inputs = done.split_off(first_input);
                    let mut frame = Box::pin(self.add_step(&kind, inputs)).await?;
                    if let Some(id) = step.plan_id {
                        let columns = self.client.read_columns.get(id).unwrap_or_default();
                        frame.plan = self.plan(Plan::Frame { input: frame.plan, id: FrameId(id), settings, columns });
                        self.frames.insert(id, frame.plan);
                    }
                    done.push(frame);
                }
            }
        }
        (self.origin, self.step_settings) = (Origin::Unknown, outer_settings);
        // What follows, as the clauses of a merge, belongs to the action.
        self.step.nearest_id = None;
        let frame = done.pop().ok_or_else(empty_frame)?;
        self.check_foreign_columns(frame.plan)?;
        Ok(frame)
    }

    fn find_settings(&self, plan_id: i64, current: &FrameSettings) -> FrameSettings {
        self.client.settings_history.lock().find(plan_id).unwrap_or(current).clone()
    }

    fn has_read_stream(&self) -> bool {
        self.lent.iter().any(|(_, lent)| matches!(lent, Lendable::Stream(_)))
    }

    /// A data frame of the tree as a query.
    pub(crate) async fn finish(&mut self, frame: Translated) -> Result<Query, Fault> {
        let tree = self.subtree(frame.plan).await?;
        let partitioning = Some(self.requested_partitioning(frame.plan));
        Ok(Query { tree: Some(tree), partitioning, ..self.statement(frame.description)? })
    }

    /// A text with all that was lent for it.
    pub(crate) fn statement(&self, text: String) -> Result<Query, Fault> {
        self.client.check_triggers(&self.triggers)?;
        let (lent, registered) = (self.lent.clone(), self.registered.clone());
        Ok(Query { text, tree: None, lent, registered, observed: self.observed.clone(), partitioning: None })
    }

    /// Gives the tables in the SQL of expressions the names that the engine has.
    pub(crate) async fn rename_tables(&mut self) -> Result<(), Fault> {
        while let Some(table) = self.foreign_tables.pop() {
            if let Plan::Table { name, .. } = &mut self.tree[table] {
                *name = self.client.bind_name(name).await?;
            }
        }
        Ok(())
    }

    pub(crate) async fn subtree(&mut self, root: PlanId) -> Result<ast::Query, Fault> {
        Box::pin(self.rename_tables()).await?;
        let mut tree = Tree::default();
        let mut root = tree.graft_plan(&self.tree, root);
        if let (Some(id), settings @ Some(_)) = (self.step.plan_id, self.step_settings.clone()) {
            let frame = Plan::Frame { input: root, id: FrameId(id), settings, columns: Vec::new() };
            root = tree.add_plan(frame, Origin::Unknown);
        }
        Ok(ast::Query { tree, root })
    }

    /// Asks for the columns of a plan, which resolves all of it.
    async fn columns(&mut self, plan: PlanId) -> Result<SchemaRef, Fault> {
        let query = self.finish(Translated { plan, description: String::new() }).await?;
        match &mut self.job {
            Some(job) => job.columns(query).await,
            None => Box::pin(columns_of_query(self.client, query)).await,
        }
    }
}

/// Whether `spark.readStream` is in a data frame.
///
/// # Errors
/// `invalid-job` for what cannot be read.
pub(crate) fn has_streams(relation: Bytes) -> Result<bool, Fault> {
    let mut open = vec![relation];
    while let Some(bytes) = open.pop() {
        match decode::<Relation>(&bytes)?.rel_type {
            Some(RelType::Read(read)) if read.is_streaming => return Ok(true),
            Some(kind) => open.extend(relations::inputs(&kind).into_iter().filter_map(|(input, _)| input)),
            None => {}
        }
    }
    Ok(false)
}

fn empty_frame() -> Fault {
    unsupported("an empty DataFrame", INSTEAD)
}

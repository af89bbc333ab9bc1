//! How the rows of a step come into its table: a file for each mode, behind [`Mode`]. Edge.
//!
//! Rooms: `plain` (append and overwrite), `replace_where`, `merge` and `scd2` (the modes) with `keyed` (what the last two have in
//! common), `target` (where rows go), `evolve` (what becomes of the table's columns), `contract` (which ones a job promises),
//! `expectations` (what is demanded of rows) with `event_time` (which are late), `quarantine` (where rows go that are not good
//! enough), `writer` (rows to data files) with `gathering` (whether they are brought together by partition), `staged` (rows that
//! wait beside their table), `hiding` (rows that go while their files stay), `feed` (what becomes of each row, for programs that
//! follow the table), `track` (which columns make versions), `pending_changes` (those of a transaction). Never here:
//! what a step reads, and commits.

mod contract;
pub mod dynamic_overwrite;
pub mod event_time;
mod evolve;
pub mod expectations;
pub(crate) mod feed;
mod gathering;
mod hiding;
mod keyed;
mod merge;
mod pending_changes;
mod plain;
pub mod quarantine;
mod replace_where;
mod scd2;
mod staged;
pub mod target;
mod track;
mod writer;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arrow::datatypes::{Schema, SchemaRef};
use async_trait::async_trait;
use datafusion::execution::session_state::SessionState;
use datafusion::physical_plan::ExecutionPlan;
use deltalake_core::kernel::Add;
use lake_engine_base::Result;
use lake_engine_delta::log::files::FileKey;
use lake_engine_delta::transaction::change::DATA_CHANGE;
use lake_engine_delta::{Change, Check, LiveFile, Removes, Snapshot, WriteSpec, Written, plan_write};
use lake_job::{Condition, Evolution, Table, WriteMode};
use lake_proto::v1::RowChanges;

pub use self::evolve::{Difference, Loss};
use self::expectations::Conditions;
use self::keyed::ByKeys;
pub use self::keyed::placed::{Placed, UNMATCHED, UNMATCHED_DELETED, UNMATCHED_UPDATED};
use self::merge::Merge;
pub use self::pending_changes::PendingChanges;
use self::plain::Plain;
use self::replace_where::ReplaceWhere;
pub(crate) use self::replace_where::write_survivors;
use self::scd2::Scd2;
pub use self::staged::Staged;
use self::target::Target;
pub use self::writer::{Rows, Writer};

/// One way for rows to come into a table.
#[async_trait]
pub trait Mode: Send + Sync {
    /// What it does to the table whose name follows: "appends to".
    fn verb(&self) -> &'static str;

    /// The columns of a table that it creates, of those that the step's query gives.
    fn columns(&self, query: &Schema) -> Schema {
        query.clone()
    }

    /// Properties of a table that it creates, besides those of the job.
    fn properties(&self) -> Vec<(String, String)> {
        Vec::new()
    }

    /// The columns that expectations are over, for a query that gives the columns `query`: those of the table, unless rows are
    /// looked at before they become the table's.
    ///
    /// # Errors
    /// `invalid-job` when the columns do not fit the table.
    fn checked(&self, spec: &WriteSpec, _query: &Schema) -> Result<SchemaRef> {
        Ok(spec.schema().clone())
    }

    /// Which rows no expectation applies to.
    fn spared(&self) -> Option<&Condition> {
        None
    }

    /// What it demands of new rows, besides what the job and the table demand.
    ///
    /// # Errors
    /// `invalid-job` when that does not fit the table's columns, with its place.
    fn checks(&self, _conditions: &Conditions<'_>, _spec: &WriteSpec) -> Result<Vec<Check>> {
        Ok(Vec::new())
    }

    /// Refuses the rows of a query whose columns do not fit the table.
    ///
    /// # Errors
    /// `invalid-job`.
    fn accepts(&self, query: Arc<dyn ExecutionPlan>, spec: WriteSpec) -> Result<()> {
        plan_write(query, spec).map(|_| ())
    }

    /// Whether it can be applied to a table that is there already.
    ///
    /// # Errors
    /// `invalid-job` when it cannot, with its place.
    fn fits(&self, _table: &Snapshot, _state: &SessionState) -> Result<()> {
        Ok(())
    }

    /// Whether the step is done again at once when others have written the table while it ran.
    fn is_repeated(&self) -> bool {
        false
    }

    /// Writes the new rows, and those of the table that have to be written again. Its answer says the rest: which files go,
    /// which commits of others conflict, what the table's history gets.
    ///
    /// # Errors
    /// Those of its queries.
    async fn write(&self, rows: Rows<'_>, target: &Target, writer: &Writer<'_>) -> Result<Uncommitted>;
}

/// The mode of a table: the one line that a new mode needs besides its file.
pub fn mode(table: &Table) -> Box<dyn Mode + '_> {
    match &table.mode {
        WriteMode::Append => Box::new(Plain { verb: "appends to", change: Change::append }),
        WriteMode::Overwrite => Box::new(Plain { verb: "overwrites", change: Change::overwrite }),
        WriteMode::ReplaceWhere { predicate, origin } => {
            Box::new(ReplaceWhere { table: &table.name, predicate, origin: origin.as_ref() })
        }
        WriteMode::Merge(merge) => {
            Box::new(ByKeys { table, keyed: &merge.keyed, rule: Merge { missing: merge.missing } })
        }
        WriteMode::Scd2(scd2) => Box::new(ByKeys { table, keyed: &scd2.keyed, rule: Scd2 { table, scd2 } }),
    }
}

/// Whether the step is done again at once when others have written its table while it ran: two steps that add the same column
/// at once both succeed then.
pub fn is_repeated(table: &Table) -> bool {
    table.evolve != Evolution::None || mode(table).is_repeated()
}

/// Data files that no log names yet, and what their commit does to the table.
pub struct Uncommitted {
    /// The new rows.
    pub written: Written,
    /// Files with rows that stay in the table although the files that they were in go.
    pub copied: Vec<Add>,
    pub change: Change,
    /// What became of rows that were compared with those of the table.
    pub changes: Option<RowChanges>,
    /// What is remembered for later runs, as further transactions of the commit.
    pub states: Vec<(String, i64)>,
    /// For people: what they may want to change about the job or the table.
    pub hint: Option<String>,
    /// What a statement has measured for the table's history, by Delta Lake's names.
    pub metrics: BTreeMap<&'static str, u64>,
    /// What its program wants the history to say.
    pub user_metadata: Option<String>,
}

impl Uncommitted {
    /// New rows that were compared with none.
    pub fn new(written: Written, change: Change) -> Self {
        Self {
            written,
            copied: Vec::new(),
            change,
            changes: None,
            states: Vec::new(),
            hint: None,
            metrics: BTreeMap::new(),
            user_metadata: None,
        }
    }

    /// Makes the live files of a table those after this change.
    ///
    /// # Errors
    /// `internal` for a file with a negative size.
    pub fn apply_to(&self, files: &mut Vec<LiveFile>) -> Result<()> {
        match &self.change.removes {
            Removes::Nothing => {}
            Removes::Everything => files.clear(),
            Removes::Files(gone) => {
                let gone: BTreeSet<FileKey> = gone.iter().map(LiveFile::key).collect();
                files.retain(|file| !gone.contains(&file.key()));
            }
        }
        files.extend(self.change.returns.iter().cloned());
        for add in self.adds() {
            // Without statistics no row of it is hidden by a deletion vector, which a new file cannot have.
            files.push(LiveFile { stats: None, ..LiveFile::of_add(add)? });
        }
        Ok(())
    }

    /// Says that rows only move from file to file, so that readers of changes find none.
    pub fn mark_rearranged(&mut self) {
        self.change.parameters.push((DATA_CHANGE, "false".to_owned()));
        self.change.feed.clear();
        for add in self.written.adds.iter_mut().chain(&mut self.copied) {
            add.data_change = false;
        }
    }

    /// All files that the commit brings into the table.
    pub fn adds(&self) -> impl Iterator<Item = &Add> {
        self.written.adds.iter().chain(&self.copied)
    }
}

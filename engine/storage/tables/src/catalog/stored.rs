//! What folders cannot say, kept in a small Delta table of the warehouse, `.lake/catalog`: every process that can read the
//! warehouse sees the same names. Each change writes it whole, in one commit; when others were faster, the change is done
//! again on what they have left. Edge.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::physical_plan::collect;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::{
    Change, CommitRequest, DeltaTable, DeltaTableProvider, NewTable, Snapshot, WriteSpec, Written, checkpoint_if_due,
    commit, plan_write,
};
use lake_engine_session::session::{local_config, session};
use lake_job::TableName;
use lake_proto::ErrorClass;
use parking_lot::Mutex;

use super::metastore::Plan;
use super::objects::{Edit, Objects};
use super::overrides::Overrides;
use super::relocation::{relocate, root_transaction};
use super::rows::{add, columns, to_batch, to_rows};
use super::tables::Tables;

/// Changes of others that one of ours is done again after.
const ATTEMPTS: usize = 50;
/// The transaction by which a change knows its own commit.
const TRANSACTION: &str = "lake/catalog";
const FILE_BYTES: u64 = 128 << 20;

/// The catalogue table of one warehouse, there or not.
pub struct Stored {
    runtime: Arc<RuntimeEnv>,
    pub(super) tables: Arc<Tables>,
    /// What was read last, with the table's identity and version.
    read: Mutex<Option<(String, i64, Arc<Objects>)>>,
}

impl fmt::Debug for Stored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Stored({:?})", self.tables)
    }
}

impl Stored {
    pub fn new(runtime: Arc<RuntimeEnv>, tables: Arc<Tables>) -> Self {
        Self { runtime, tables, read: Mutex::default() }
    }

    /// What its rows are read and written with.
    pub fn runtime(&self) -> Arc<RuntimeEnv> {
        self.runtime.clone()
    }

    /// Whether there is such a table, as far as this process may know.
    ///
    /// # Errors
    /// When the store cannot be asked now.
    pub(super) async fn is_there(&self) -> Result<bool> {
        if self.tables.stores.branch().is_some() {
            return Ok(true);
        }
        match self.tables.folder(&Self::name()) {
            Some(location) => DeltaTable::is_at(&self.tables.stores, &location).await,
            None => Ok(false),
        }
    }

    /// Everything as it is now. From then on, the tables are found where it says.
    ///
    /// # Errors
    /// That of the store; `internal` (code `catalog`) for a row that cannot be read.
    pub async fn objects(&self) -> Result<Arc<Objects>> {
        let mut objects = self.in_production().await?;
        if let Some(branch) = self.tables.stores.branch() {
            branch.check_readable().await?;
            objects = Box::pin(Overrides::read(branch)).await?.apply(&objects)?;
        }
        self.tables.follow(&objects);
        Ok(objects)
    }

    /// Without the changes of a branch.
    async fn in_production(&self) -> Result<Arc<Objects>> {
        let own = self.in_table().await?;
        let Some(metastore) = self.tables.metastore() else { return Ok(own) };
        let names = Box::pin(metastore.names(&self.tables)).await?;
        Ok(names.shared_overlay(&own))
    }

    /// Without the names of a metastore, too.
    pub(super) async fn in_table(&self) -> Result<Arc<Objects>> {
        match self.open().await? {
            Some(snapshot) => self.of(&snapshot).await,
            None => Ok(Arc::default()),
        }
    }

    /// Makes one change.
    ///
    /// # Errors
    /// As [`Objects::after`]; those of a commit.
    pub async fn change(&self, edit: &Edit) -> Result<()> {
        self.change_all(std::slice::from_ref(edit)).await
    }

    /// Makes several changes in one commit, or none of them.
    ///
    /// # Errors
    /// As [`Self::change`].
    pub async fn change_all(&self, edits: &[Edit]) -> Result<()> {
        let (mut edits, mut entered) = (edits.to_vec(), None);
        if let Some(metastore) = self.tables.metastore() {
            let own = self.in_table().await?;
            match self.tables.stores.branch() {
                Some(branch) => {
                    edits.extend(Box::pin(metastore.branch_mark(&self.tables, branch, &own, &edits)).await?)
                }
                None => entered = Some(Box::pin(metastore.enter(&self.tables, &own, &edits)).await?),
            }
        }
        let edits = edits.as_slice();
        for _ in 1..ATTEMPTS {
            match Box::pin(self.attempt(edits, entered.as_ref())).await {
                Err(error) if error.class() == ErrorClass::Conflict && error.kind() == ErrorCode::DeltaConflict => {}
                outcome => return outcome,
            }
        }
        Box::pin(self.attempt(edits, entered.as_ref())).await
    }

    /// `entered` is what a metastore has taken of the edits.
    async fn attempt(&self, edits: &[Edit], entered: Option<&Plan>) -> Result<()> {
        let Some(branch) = self.tables.stores.branch() else {
            let change =
                |own: &Objects| entered.map_or_else(|| own.after_all(edits), |plan| plan.remainder(own, edits));
            return Box::pin(self.replace(&change)).await;
        };
        // The rights that a run gives are published with its tables.
        if branch.record().run.is_none() && edits.iter().any(|edit| matches!(edit, Edit::Grant(_))) {
            self.tables.stores.refuse_on_branch("GRANT or REVOKE")?;
        }
        if edits.iter().any(|edit| matches!(edit, Edit::Rule { .. })) {
            self.tables.stores.refuse_on_branch("a change of policies or masks")?;
        }
        let overrides = Box::pin(Overrides::read(branch)).await?;
        let before = overrides.apply(&self.in_production().await?)?;
        let after = before.after_all(edits)?;
        // The fork says which rows the branch has dropped: later ones of production keep it from being published.
        for edit in edits {
            let location = match edit {
                Edit::DropTable { path, .. } => self.tables.at_place(path),
                Edit::UnregisterTable { name, path } if !before.is_external(name) => self.tables.at_place(path),
                _ => None,
            };
            // A damaged table can be dropped.
            if let Some(location) = location
                && let Ok(Some(table)) = Box::pin(DeltaTable::open(&branch.stores(), &location)).await
            {
                branch.ensure_fork(table.location(), table.version() + 1, Some(table.id())).await?;
            }
        }
        Box::pin(overrides.write_next(branch, &before, &after)).await
    }

    /// Commits what `change` makes of the objects, unless others are faster.
    pub(super) async fn replace(&self, change: &(dyn Fn(&Objects) -> Result<Objects> + Sync)) -> Result<()> {
        let table = match self.open().await? {
            Some(table) => table,
            // A change that fails or changes nothing makes no table.
            None if change(&Objects::default())? == Objects::default() => return Ok(()),
            None => self.create().await?,
        };
        // Others may have made and filled it by now.
        let before = self.of(&table).await?;
        let mut after = change(&before)?;
        if after == *before {
            return Ok(());
        }
        let session = session(local_config(1), self.runtime.clone(), self.tables.stores.clone());
        let rows = session.read_batch(to_batch(&to_rows(&after)?)?)?.create_physical_plan().await?;
        let plan = plan_write(rows, WriteSpec::new(&table, FILE_BYTES)?)?;
        let written = Written::read(&collect(plan, session.task_ctx()).await?)?;
        // Two changes at once have different numbers, each above all that came before.
        let last = table.txn_version(TRANSACTION).await?.unwrap_or(0);
        let number = last + 1 + i64::from(uuid::Uuid::new_v4().as_fields().0);
        let request = CommitRequest {
            change: Change::overwrite(),
            adds: written.adds,
            txn: (TRANSACTION.to_owned(), number),
            states: root_transaction(&mut after, self.tables.root(), number).into_iter().collect(),
            metrics: BTreeMap::new(),
            user_metadata: None,
        };
        let version = commit(&self.tables.stores, &table, request).await?.version();
        checkpoint_if_due(&table, version).await;
        Ok(())
    }

    fn name() -> TableName {
        TableName { schema: ".lake".to_owned(), table: "catalog".to_owned() }
    }

    async fn open(&self) -> Result<Option<Snapshot>> {
        let name = Self::name();
        match self.tables.folder(&name) {
            Some(location) => self.tables.open_at(&location).await,
            None => Ok(None),
        }
    }

    async fn create(&self) -> Result<Snapshot> {
        let name = Self::name();
        let location = self.tables.folder(&name).ok_or_else(|| EngineError::internal("the warehouse has no folder"))?;
        let new = NewTable {
            name: name.table,
            schema: Arc::new(columns()),
            partition_by: Vec::new(),
            properties: BTreeMap::new(),
        };
        DeltaTable::create(&self.tables.stores, &location, &new).await
    }

    async fn of(&self, snapshot: &Snapshot) -> Result<Arc<Objects>> {
        let known = self.read.lock().clone();
        if let Some((id, version, objects)) = known
            && id == snapshot.id()
            && version == snapshot.version()
        {
            return Ok(objects);
        }
        let session = session(local_config(1), self.runtime.clone(), self.tables.stores.clone());
        let table = session.read_table(Arc::new(DeltaTableProvider::new(snapshot.clone())))?;
        let mut objects = Objects::default();
        for batch in table.collect().await? {
            add(&mut objects, &batch)?;
        }
        Box::pin(relocate(&mut objects, snapshot, self.tables.root())).await?;
        let objects = Arc::new(objects);
        let read = (snapshot.id().to_owned(), snapshot.version(), objects.clone());
        *self.read.lock() = Some(read);
        Ok(objects)
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::AsArray;
    use arrow::datatypes::{DataType, Field, Schema};
    use lake_engine_session::session::runtime;
    use lake_engine_stores::{Profiles, Stores};
    use lake_job::Language;

    use super::*;
    use crate::catalog::objects::{CreateMode, View};
    use crate::catalog::{Grant, Right, Scope, User, named};

    fn stored(directory: &std::path::Path) -> Stored {
        let stores = Arc::new(Stores::new(Profiles::default()));
        let root = url::Url::from_file_path(directory.join("lake")).unwrap();
        Stored::new(runtime(64 << 20, directory).unwrap(), Arc::new(Tables::below(stores, root)))
    }

    fn view(table: &str) -> Edit {
        let columns = Arc::new(Schema::new(vec![Field::new("day", DataType::Date32, true)]));
        let name = TableName { schema: "gold".to_owned(), table: table.to_owned() };
        let definition = format!("CREATE VIEW gold.{table} AS SELECT day FROM gold.t -- it's \\ 'so'\n");
        let view = View { definition, language: Language::Spark, columns, comment: Some("by day".to_owned()) };
        Edit::CreateView { name, view, mode: CreateMode::Create, owner: User::Named("ann".to_owned()) }
    }

    #[tokio::test]
    async fn what_one_process_changes_another_one_reads_as_it_was_written() {
        let directory = tempfile::tempdir().unwrap();
        let (one, other) = (stored(directory.path()), stored(directory.path()));
        assert_eq!(*one.objects().await.unwrap(), Objects::default());
        let mut expected = Objects::default();
        let schema = Edit::CreateSchema { name: "empty".to_owned(), mode: CreateMode::Create };
        let table = TableName { schema: String::new(), table: "t".to_owned() };
        let comment = Edit::CommentOnTable { name: table, comment: Some("rows".to_owned()) };
        let name = |table: &str| TableName { schema: "gold".to_owned(), table: table.to_owned() };
        let rename = Edit::RenameTable { from: name("t"), to: name("u"), path: "gold/t".to_owned() };
        let drop = Edit::DropTable { name: name("u"), path: "gold/t".to_owned(), at_ms: 1_700_000_000_000 };
        let (scopes, grantees) =
            (vec![Scope::Schema("gold".to_owned()), Scope::Warehouse], vec![None, Some("bo".to_owned())]);
        let grant = Grant {
            rights: [Right::Select, Right::Create].into(),
            columns: [].into(),
            scopes,
            grantees,
            is_revoked: false,
        };
        for edit in [Edit::Grant(grant), view("a"), schema, comment, rename, drop] {
            one.change(&edit).await.unwrap();
            expected = expected.after(edit).unwrap();
            assert_eq!(*other.objects().await.unwrap(), expected);
        }
        assert!(!directory.path().join("lake/gold").exists());
    }

    #[test]
    fn versions_that_know_no_rights_take_them_for_comments_and_keep_them() {
        let mut objects = Objects::default();
        Arc::make_mut(&mut objects.grants).own(&named("gold.a"), &User::Named("ann".to_owned()));
        let batch = to_batch(&to_rows(&objects).unwrap()).unwrap();
        let row: Vec<&str> = batch.columns().iter().map(|column| column.as_string::<i32>().value(0)).collect();
        let whose = r#"[{"table":{"schema":"gold","table":"a"}},"ann"]"#;
        assert_eq!(row, ["column", ".lake", "grants", whose, "", "", r#"["own"]"#]);
    }

    #[tokio::test]
    async fn changes_at_once_are_all_made_and_of_one_name_only_the_first() {
        let directory = tempfile::tempdir().unwrap();
        let (one, other) = (stored(directory.path()), stored(directory.path()));
        one.change(&view("first")).await.unwrap();
        let (a, b) = (view("a"), view("b"));
        let (left, right) = tokio::join!(one.change(&a), other.change(&b));
        left.unwrap();
        right.unwrap();
        assert_eq!(one.objects().await.unwrap().views.len(), 3);
        let same = view("same");
        let (left, right) = tokio::join!(one.change(&same), other.change(&same));
        let lost = [left, right].into_iter().filter_map(Result::err).collect::<Vec<_>>();
        assert_eq!(lost.iter().map(EngineError::code).collect::<Vec<_>>(), ["view-exists"]);
    }
}

//! What folders cannot say, kept in a small Delta table of the warehouse, `.lake/catalog`: every process that can read the
//! warehouse sees the same names. Each change writes it whole, in one commit; when others were faster, the change is done
//! again on what they have left. Edge.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, RecordBatch, StringArray};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field, Schema};
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::physical_plan::collect;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{
    CONFLICT, Change, CommitRequest, DeltaTable, DeltaTableProvider, NewTable, Snapshot, WriteSpec, Written,
    checkpoint_if_due, commit, plan_write,
};
use lake_engine_session::session::{local_config, session};
use lake_job::{Language, TableName};
use lake_proto::ErrorClass;
use parking_lot::Mutex;
use serde::Serialize;

use super::objects::{Edit, Objects, Place, SchemaOptions, View};
use super::tables::Tables;

/// Changes of others that one of ours is done again after.
const ATTEMPTS: usize = 50;
/// The transaction by which a change knows its own commit.
const TRANSACTION: &str = "lake/catalog";
const FILE_BYTES: u64 = 128 << 20;
const COLUMNS: [&str; 7] = ["kind", "schema", "name", "definition", "dialect", "columns", "comment"];
const VIEW: &str = "view";
const SCHEMA: &str = "schema";
const TABLE: &str = "table";
/// The comment of a column, whose name is the definition.
const COLUMN: &str = "column";
/// A table that is not in the folder of its name; without a definition, the name means none.
const PLACE: &str = "place";
/// Tables at a URL. Versions that do not know these kinds refuse the catalogue, and so never take the name for another table.
const EXTERNAL: &str = "external table";
const MANAGED: &str = "managed table";
/// The location of a schema is the definition, and its properties stand in the place of columns.
const SCHEMA_OPTIONS: &str = "schema options";
/// A dropped table whose files are there still.
const DROPPED: &str = "dropped";
/// Rights are comments on columns of a table that cannot be, because versions that do not know them keep such comments and refuse
/// what is of another kind. What a right is to, and whose it is, stands in the place of the column's name.
const GRANTS: (&str, &str) = (".lake", "grants");
/// Functions are stored in the same way, so that older versions still open the warehouse.
const FUNCTIONS: (&str, &str) = (".lake", "functions");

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

    /// Whether there is such a table, as far as this process may know.
    ///
    /// # Errors
    /// When the store cannot be asked now.
    pub(super) async fn is_there(&self) -> Result<bool> {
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
        let objects = match self.open().await? {
            Some(snapshot) => self.of(&snapshot).await?,
            None => Arc::default(),
        };
        self.tables.follow(&objects);
        Ok(objects)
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
        for _ in 1..ATTEMPTS {
            match Box::pin(self.attempt(edits)).await {
                Err(error) if error.class() == ErrorClass::Conflict && error.code() == CONFLICT => {}
                outcome => return outcome,
            }
        }
        Box::pin(self.attempt(edits)).await
    }

    async fn attempt(&self, edits: &[Edit]) -> Result<()> {
        let table = match self.open().await? {
            Some(table) => table,
            // A change that fails or changes nothing makes no table.
            None if Objects::default().after_all(edits)? == Objects::default() => return Ok(()),
            None => self.create().await?,
        };
        // Others may have made and filled it by now.
        let before = self.of(&table).await?;
        let after = before.after_all(edits)?;
        if after == *before {
            return Ok(());
        }
        let session = session(local_config(1), self.runtime.clone(), self.tables.stores.clone());
        let rows = session.read_batch(rows(&after)?)?.create_physical_plan().await?;
        let plan = plan_write(rows, WriteSpec::new(&table, FILE_BYTES)?)?;
        let written = Written::read(&collect(plan, session.task_ctx()).await?)?;
        // Two changes at once have different numbers, each above all that came before.
        let last = table.txn_version(TRANSACTION).await?.unwrap_or(0);
        let number = last + 1 + i64::from(uuid::Uuid::new_v4().as_fields().0);
        let request = CommitRequest {
            change: Change::overwrite(),
            adds: written.adds,
            txn: (TRANSACTION.to_owned(), number),
            states: Vec::new(),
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
        let objects = Arc::new(objects);
        let read = (snapshot.id().to_owned(), snapshot.version(), objects.clone());
        *self.read.lock() = Some(read);
        Ok(objects)
    }
}

fn columns() -> Schema {
    Schema::new(COLUMNS.map(|name| Field::new(name, DataType::Utf8, true)).to_vec())
}

/// One thing as a row, by [`COLUMNS`].
type Row = [Option<String>; COLUMNS.len()];

fn rows(objects: &Objects) -> Result<RecordBatch> {
    let mut rows: Vec<Row> = Vec::new();
    let text = |text: &str| Some(text.to_owned());
    for (name, comment) in &objects.schemas {
        rows.push([text(SCHEMA), text(name), None, None, None, None, comment.clone()]);
    }
    for (name, comment) in &objects.comments {
        rows.push([text(TABLE), text(&name.schema), text(&name.table), None, None, None, text(comment)]);
    }
    for (name, View { definition, language, columns, comment }) in &objects.views {
        let columns = json(columns.as_ref())?;
        let (schema, table, language) = (text(&name.schema), text(&name.table), text(dialect(*language)));
        rows.push([text(VIEW), schema, table, text(definition), language, Some(columns), comment.clone()]);
    }
    for (name, columns) in &objects.columns {
        for (column, comment) in columns {
            rows.push([text(COLUMN), text(&name.schema), text(&name.table), text(column), None, None, text(comment)]);
        }
    }
    for (whose, rights) in &objects.grants.0 {
        let (whose, rights) = (json(whose)?, json(rights)?);
        rows.push([text(COLUMN), text(GRANTS.0), text(GRANTS.1), Some(whose), None, None, Some(rights)]);
    }
    for (name, function) in &objects.functions {
        let (name, function) = (json(name)?, json(function)?);
        rows.push([text(COLUMN), text(FUNCTIONS.0), text(FUNCTIONS.1), Some(name), None, None, Some(function)]);
    }
    for (name, place) in &objects.places {
        let (kind, path) = match place {
            Place::At(path) => (PLACE, text(path)),
            Place::Located { url, is_managed } => (if *is_managed { MANAGED } else { EXTERNAL }, text(url)),
            Place::Gone => (PLACE, None),
        };
        rows.push([text(kind), text(&name.schema), text(&name.table), path, None, None, None]);
    }
    for (name, SchemaOptions { location, properties }) in &objects.schema_options {
        rows.push([text(SCHEMA_OPTIONS), text(name), None, location.clone(), None, Some(json(properties)?), None]);
    }
    for (path, at_ms) in &objects.dropped {
        rows.push([text(DROPPED), None, None, text(path), None, None, Some(at_ms.to_string())]);
    }
    let column = |at: usize| -> ArrayRef {
        Arc::new(rows.iter().map(|row| row.get(at).cloned().flatten()).collect::<StringArray>())
    };
    Ok(RecordBatch::try_new(Arc::new(columns()), (0..COLUMNS.len()).map(column).collect())?)
}

fn json(value: &impl Serialize) -> Result<String> {
    serde_json::to_string(value).map_err(|error| EngineError::internal(error.to_string()))
}

fn from_json<T: serde::de::DeserializeOwned>(text: Option<String>, what: &str) -> Result<T> {
    serde_json::from_str(&text.unwrap_or_default()).map_err(|error| damaged(&format!("{what}: {error}")))
}

fn add(objects: &mut Objects, batch: &RecordBatch) -> Result<()> {
    let mut texts = Vec::with_capacity(COLUMNS.len());
    for name in COLUMNS {
        let column = batch.column_by_name(name).ok_or_else(|| damaged(&format!("it has no column '{name}'")))?;
        texts.push(cast(column, &DataType::Utf8)?);
    }
    for row in 0..batch.num_rows() {
        let mut values = texts.iter().map(|column| {
            let column = column.as_string::<i32>();
            column.is_valid(row).then(|| column.value(row).to_owned())
        });
        let mut next = || values.next().flatten();
        let (kind, schema, table) = (next().unwrap_or_default(), next().unwrap_or_default(), next());
        let (definition, language, columns, comment) = (next(), next(), next(), next());
        let name = TableName { schema, table: table.unwrap_or_default() };
        match kind.as_str() {
            SCHEMA => {
                objects.schemas.insert(name.schema, comment);
            }
            TABLE => {
                objects.comments.insert(name, comment.unwrap_or_default());
            }
            VIEW => {
                let wrong = |error: serde_json::Error| damaged(&format!("the columns of view {name}: {error}"));
                let columns: Schema = serde_json::from_str(&columns.unwrap_or_default()).map_err(wrong)?;
                let view = View {
                    definition: definition.unwrap_or_default(),
                    language: language_of(language.as_deref(), &name)?,
                    columns: Arc::new(columns),
                    comment,
                };
                objects.views.insert(name, view);
            }
            COLUMN if (name.schema.as_str(), name.table.as_str()) == GRANTS => {
                let (whose, rights) = (from_json(definition, "a right")?, from_json(comment, "a right")?);
                Arc::make_mut(&mut objects.grants).0.insert(whose, rights);
            }
            COLUMN if (name.schema.as_str(), name.table.as_str()) == FUNCTIONS => {
                objects.functions.insert(from_json(definition, "a function")?, from_json(comment, "a function")?);
            }
            COLUMN => {
                let comments = objects.columns.entry(name).or_default();
                comments.insert(definition.unwrap_or_default(), comment.unwrap_or_default());
            }
            PLACE => {
                objects.places.insert(name, definition.map_or(Place::Gone, Place::At));
            }
            EXTERNAL | MANAGED => {
                let url = definition.ok_or_else(|| damaged(&format!("table {name} has no location")))?;
                objects.places.insert(name, Place::Located { url, is_managed: kind == MANAGED });
            }
            SCHEMA_OPTIONS => {
                let wrong = |error: serde_json::Error| damaged(&format!("the properties of a schema: {error}"));
                let properties = serde_json::from_str(&columns.unwrap_or_default()).map_err(wrong)?;
                objects.schema_options.insert(name.schema, SchemaOptions { location: definition, properties });
            }
            DROPPED => {
                let at_ms = comment.as_deref().and_then(|text| text.parse().ok());
                let at_ms = at_ms.ok_or_else(|| damaged("a dropped table has no time"))?;
                objects.dropped.insert(definition.unwrap_or_default(), at_ms);
            }
            // To write the others back without it would lose it.
            other => return Err(damaged(&format!("it has a '{other}', which only a newer version of Lake knows"))),
        }
    }
    Ok(())
}

const fn dialect(language: Language) -> &'static str {
    match language {
        Language::DataFusion => "datafusion",
        Language::Spark => "spark",
        Language::Postgres => "postgres",
    }
}

fn language_of(dialect: Option<&str>, view: &TableName) -> Result<Language> {
    match dialect {
        Some("datafusion") => Ok(Language::DataFusion),
        Some("spark") => Ok(Language::Spark),
        Some("postgres") => Ok(Language::Postgres),
        other => Err(damaged(&format!("view {view} is in the language {}", other.unwrap_or("NULL")))),
    }
}

fn damaged(why: &str) -> EngineError {
    let message = format!("the table .lake/catalog of the warehouse cannot be read: {why}");
    EngineError::new(ErrorClass::Internal, "catalog", message)
}

#[cfg(test)]
mod tests {
    use lake_engine_session::session::runtime;
    use lake_engine_stores::{Profiles, Stores};

    use super::*;
    use crate::catalog::objects::Otherwise;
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
        Edit::CreateView { name, view, otherwise: Otherwise::Fail, owner: User::Named("ann".to_owned()) }
    }

    #[tokio::test]
    async fn what_one_process_changes_another_one_reads_as_it_was_written() {
        let directory = tempfile::tempdir().unwrap();
        let (one, other) = (stored(directory.path()), stored(directory.path()));
        assert_eq!(*one.objects().await.unwrap(), Objects::default());
        let mut expected = Objects::default();
        let schema = Edit::CreateSchema { name: "empty".to_owned(), otherwise: Otherwise::Fail };
        let table = TableName { schema: String::new(), table: "t".to_owned() };
        let comment = Edit::CommentOnTable { name: table, comment: Some("rows".to_owned()) };
        let name = |table: &str| TableName { schema: "gold".to_owned(), table: table.to_owned() };
        let rename = Edit::RenameTable { from: name("t"), to: name("u"), path: "gold/t".to_owned() };
        let drop = Edit::DropTable { name: name("u"), path: "gold/t".to_owned(), at_ms: 1_700_000_000_000 };
        let (scopes, grantees) =
            (vec![Scope::Schema("gold".to_owned()), Scope::Warehouse], vec![None, Some("bo".to_owned())]);
        let grant = Grant { rights: [Right::Select, Right::Create].into(), scopes, grantees, is_revoked: false };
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
        let batch = rows(&objects).unwrap();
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

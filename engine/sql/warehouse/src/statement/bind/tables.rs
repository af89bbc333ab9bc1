//! CREATE TABLE. Its columns become a query without rows, because the planner of the dialect knows the types. Pure.

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::schema::constraints::{CONSTRAINT, DEFAULT, GENERATED};
use lake_engine_delta::schema::definition::COMMENT;
use lake_engine_iceberg::partition::HiddenField;
use lake_engine_iceberg::properties::UNIVERSAL_FORMAT;
use lake_engine_tables::catalog::CreateMode;
use lake_job::Language;
use lake_syntax::{
    ColumnDefinition, ColumnType, Constraint, ConstraintKind, CreateTable, Expr, ExprId, Literal, PartitionTransform,
    Plan, Properties, Select, Statement, TableSource, Tree,
};

use super::ddl::create_mode;
use super::{Binder, version1};
use crate::statement::bound::{BoundStatement, TableClauses, UniqueKey, refused};
use crate::statement::query::Query;

/// Without a `LOCATION`, tables in these formats are made as Delta tables.
const FILE_FORMATS: [&str; 11] =
    ["parquet", "csv", "json", "orc", "text", "avro", "hive", "textfile", "sequencefile", "rcfile", "jsonfile"];
/// Options that change no row of a new table.
const NEUTRAL_OPTIONS: [&str; 7] =
    ["compression", "delimiter", "header", "inferschema", "mergeschema", "overwriteschema", "sep"];

impl Binder<'_> {
    pub(super) fn create_table(self, table: CreateTable, statement: Statement) -> Result<BoundStatement> {
        let CreateTable {
            mode,
            name,
            is_temporary,
            is_external,
            is_dropped_at_commit,
            columns,
            constraints,
            format,
            options,
            partition_by,
            partition_transforms,
            cluster_by,
            location,
            comment,
            properties,
            layout_clauses: ignored,
            bucket_by,
            source,
        } = table;
        let name = self.table(&name)?;
        let must_exist = mode == lake_syntax::CreateMode::Replace;
        let mut clauses = Box::new(TableClauses {
            columns,
            partition_by,
            cluster_by,
            bucket_by,
            location,
            comment,
            must_exist,
            ignored,
            is_dropped_at_commit,
            ..TableClauses::default()
        });
        for constraint in constraints {
            clauses.add_constraint(&name.table, constraint)?;
        }
        format.map_or(Ok(()), |format| clauses.set_format(&format))?;
        clauses.add_options(options)?;
        clauses.properties.extend(properties);
        if !partition_transforms.is_empty() {
            let fields = partition_transforms.iter().map(hidden_field).collect::<Result<Vec<_>>>()?;
            HiddenField::store(&fields, &mut clauses.properties);
        }
        clauses.check()?;
        clauses.resolve_keys()?;
        if is_dropped_at_commit && !(is_temporary && self.language == Language::Postgres) {
            clauses.ignored.push("ON COMMIT DROP");
        }
        if is_external && clauses.location.is_none() {
            clauses.ignored.push("EXTERNAL without LOCATION");
        }
        if is_temporary && (clauses.location.is_some() || !clauses.properties.is_empty()) {
            return Err(refused("a temporary table has no LOCATION, properties or constraints: leave out TEMPORARY"));
        }
        let mode = create_mode(mode);
        match self.table_rows(source, statement, &mut clauses)? {
            Some((query, command)) => {
                Ok(BoundStatement::CreateTable { name, query, clauses, mode, is_temporary, command })
            }
            None if !is_temporary && mode != CreateMode::OrReplace => {
                Ok(BoundStatement::RegisterTable { name, clauses, mode })
            }
            None => Err(refused(
                "a table has columns: write CREATE TABLE t (a INT), or CREATE TABLE t LOCATION '…' for one that exists",
            )),
        }
    }

    /// The query of a new table, and what the answer calls the statement; `None` without columns.
    fn table_rows(
        self,
        source: TableSource,
        statement: Statement,
        clauses: &mut TableClauses,
    ) -> Result<Option<(Query, &'static str)>> {
        Ok(Some(match source {
            TableSource::Columns if clauses.columns.is_empty() => return Ok(None),
            TableSource::Columns => (without_rows(&clauses.columns)?, "CREATE TABLE"),
            _ if !clauses.columns.is_empty() => {
                return Err(refused("CREATE TABLE takes either columns with their types or AS SELECT"));
            }
            TableSource::Query(root) => (Query::tree(statement.tree, root), "SELECT"),
            TableSource::Version1Query(start) => (version1::query_from(&statement.text, start)?, "SELECT"),
            TableSource::Like { table, included } => {
                clauses.like = Some(self.table(&table)?);
                clauses.included = included;
                let mut tree = Tree::default();
                let items = vec![tree.new_expr(Expr::Star(Box::default()))];
                (
                    select_nothing(tree, Plan::Table { name: table, version: None, is_stream: false }, items),
                    "CREATE TABLE",
                )
            }
        }))
    }
}

impl TableClauses {
    fn add_constraint(&mut self, table: &str, Constraint { name, kind }: Constraint) -> Result<()> {
        match kind {
            ConstraintKind::Check { condition, column } => {
                let usual = column.map_or_else(|| format!("{table}_check"), |column| format!("{table}_{column}_check"));
                self.properties.insert(format!("{CONSTRAINT}{}", self.constraint_name(name, &usual)?), condition);
            }
            ConstraintKind::Key { columns, is_primary } => {
                if columns.is_empty() || (is_primary && self.keys.iter().any(|key| key.is_primary)) {
                    return Err(EngineError::invalid(
                        ErrorCode::SqlPlan,
                        "a key has columns, and a table at most one primary key",
                    ));
                }
                let usual =
                    if is_primary { format!("{table}_pkey") } else { format!("{table}_{}_key", columns.join("_")) };
                self.keys.push(UniqueKey { name: self.constraint_name(name, &usual)?, columns, is_primary });
            }
        }
        Ok(())
    }

    /// The written name, or the `usual` one with a number if that is taken.
    fn constraint_name(&self, written: Option<String>, usual: &str) -> Result<String> {
        let is_free = |name: &String| {
            !self.properties.contains_key(&format!("{CONSTRAINT}{name}"))
                && self.keys.iter().all(|key| key.name != *name)
        };
        let usual = usual.to_lowercase().replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
        let free = match written {
            Some(name) => Some(name.to_lowercase()).filter(is_free),
            None => {
                std::iter::once(usual.clone()).chain((1_usize..).map(|number| format!("{usual}{number}"))).find(is_free)
            }
        };
        free.ok_or_else(|| EngineError::invalid(ErrorCode::SqlPlan, "two constraints have one name: rename one"))
    }

    /// Spells the columns of keys as they are declared, and makes those of the primary key NOT NULL.
    fn resolve_keys(&mut self) -> Result<()> {
        if !self.keys.is_empty() && self.location.is_some() {
            return Err(refused("a table with a LOCATION has no keys, because other programs would not check them"));
        }
        for key in &mut self.keys {
            for name in &mut key.columns {
                let Some(column) = self.columns.iter_mut().find(|column| column.name.eq_ignore_ascii_case(name)) else {
                    let message = format!("column \"{name}\" named in key does not exist [42703]");
                    return Err(EngineError::invalid(ErrorCode::SqlPlan, message));
                };
                column.is_required |= key.is_primary;
                name.clone_from(&column.name);
            }
        }
        Ok(())
    }

    fn set_format(&mut self, format: &str) -> Result<()> {
        self.is_delta = matches!(format, "delta" | "iceberg");
        self.properties.extend((format == "iceberg").then(|| (UNIVERSAL_FORMAT.to_owned(), format.to_owned())));
        if FILE_FORMATS.contains(&format) {
            self.file_format = Some(format.to_owned());
        } else if !self.is_delta {
            return Err(refused(&format!(
                "tables in the format '{format}' are not supported: write USING delta or USING iceberg"
            )));
        }
        Ok(())
    }

    fn set_location(&mut self, location: String) -> Result<()> {
        match self.location.replace(location) {
            Some(_) => Err(EngineError::invalid(
                ErrorCode::SqlSyntax,
                "LOCATION and the option 'path' say the same: write one of them",
            )),
            None => Ok(()),
        }
    }

    fn add_options(&mut self, options: Properties) -> Result<()> {
        for (key, value) in options {
            let lower = key.to_ascii_lowercase();
            if lower == "path" {
                self.set_location(value)?;
            } else if ["delta.", "write.", "format-version"].iter().any(|start| lower.starts_with(start)) {
                self.properties.insert(key, value);
            } else {
                self.options.insert(key, value);
            }
        }
        Ok(())
    }

    fn check(&self) -> Result<()> {
        for ColumnDefinition { name, annotations, .. } in &self.columns {
            if annotations
                .as_deref()
                .is_some_and(|json| !serde_json::from_str(json).is_ok_and(|value: serde_json::Value| value.is_object()))
            {
                return Err(refused(&format!("METADATA of column {name} takes a JSON object")));
            }
        }
        let unknown = self.options.keys().find(|key| !NEUTRAL_OPTIONS.contains(&key.to_ascii_lowercase().as_str()));
        if let Some(key) = unknown.filter(|_| !self.is_over_files()) {
            let remedy = "OPTIONS takes 'path' and 'delta.…', and TBLPROPERTIES keys of your own";
            return Err(refused(&format!("the option '{key}' of a table is not supported: {remedy}")));
        }
        if !self.partition_by.is_empty() && !self.cluster_by.is_empty() {
            return Err(refused("a table is either partitioned or clustered: leave out PARTITIONED BY or CLUSTER BY"));
        }
        Ok(())
    }
}

/// The comment, default and formula of a column, by the keys of Delta's log.
pub(crate) fn column_metadata(column: &ColumnDefinition) -> impl Iterator<Item = (&'static str, &str)> {
    let entries = [(COMMENT, &column.comment), (DEFAULT, &column.default), (GENERATED, &column.generated)];
    entries.into_iter().filter_map(|(key, value)| Some((key, value.as_deref()?)))
}

pub(crate) fn hidden_field(PartitionTransform { function, arguments }: &PartitionTransform) -> Result<HiddenField> {
    HiddenField::from_call(function, arguments)
}

/// The columns as a query without rows.
pub(super) fn without_rows(columns: &[ColumnDefinition]) -> Result<Query> {
    let mut tree = Tree::default();
    let mut items = Vec::new();
    for column in columns {
        let ColumnType::Tree(data_type, _) = column.data_type.clone() else { return version1::without_rows(columns) };
        let value = tree.constant(Literal::Null);
        let value = tree.new_expr(Expr::Cast { value, data_type, is_try: false });
        items.push(tree.aliased(value, &column.path().join(".")));
    }
    Ok(select_nothing(tree, Plan::OneRow, items))
}

fn select_nothing(mut tree: Tree, from: Plan, items: Vec<ExprId>) -> Query {
    let input = tree.new_plan(from);
    let condition = tree.constant(Literal::Boolean(false));
    let input = tree.new_plan(Plan::Filter { input, condition });
    let root = tree.new_plan(Plan::Select(Box::new(Select::new(input, items))));
    Query::tree(tree, root)
}

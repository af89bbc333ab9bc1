//! CREATE TABLE and REPLACE TABLE. Columns become a query without rows, because the planner of the language knows the types. Pure.

use std::collections::{BTreeMap, BTreeSet};

use datafusion::sql::sqlparser::ast::{CastKind, Expr, SetExpr};
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::schema::constraints::{CONSTRAINT, DEFAULT, GENERATED};
use lake_engine_delta::schema::definition::{COMMENT, ColumnPosition, TableDefinition};
use lake_engine_iceberg::partition::HiddenField;
use lake_engine_iceberg::properties::UNIVERSAL_FORMAT;
use lake_engine_tables::catalog::{Edit, Otherwise};
use lake_engine_version1::templates::{expression, named, template};
use lake_job::{Language, TableName};
use lake_job_sql::Unnamed;
use lake_syntax::{self as ast, Literal, Plan, Select, Tree};

use super::constraints::UniqueKey;
use super::cursor::{ColumnType, Cursor};
use crate::query::Query;
use crate::statement::{Asked, refused, unless};

const USAGE: &str = "CREATE TABLE takes columns, USING delta or iceberg, PARTITIONED BY, CLUSTER BY, LOCATION, COMMENT, TBLPROPERTIES, \
                     OPTIONS and AS SELECT";
pub(super) const NO_KEYS: &str =
    "keys, and constraints behind a column, stand only in CREATE TABLE: create a table with them, and insert the rows";
const CLAUSES: [&str; 10] = [
    "USING",
    "STORED AS",
    "OPTIONS",
    "PARTITIONED BY",
    "CLUSTER BY",
    "LOCATION",
    "COMMENT",
    "TBLPROPERTIES",
    "ROW FORMAT",
    "ON COMMIT",
];
/// How Hive and other databases lay out files. No query of the table gives other rows without them.
const LAYOUT_CLAUSES: [&str; 10] = [
    "CLUSTERED BY",
    "PARTITION BY",
    "ORDER BY",
    "DISTSTYLE",
    "DISTKEY",
    "SORTKEY",
    "BACKUP",
    "STRICT",
    "WITHOUT ROWID",
    "WITH SERDEPROPERTIES",
];
const QUERY_STARTS: [&str; 3] = ["AS", "SELECT", "VALUES"];
/// Without a `LOCATION`, tables in these formats are made as Delta tables.
const FILE_FORMATS: [&str; 11] =
    ["parquet", "csv", "json", "orc", "text", "avro", "hive", "textfile", "sequencefile", "rcfile", "jsonfile"];
/// Options that change no row of a new table.
const NEUTRAL_OPTIONS: [&str; 7] =
    ["compression", "delimiter", "header", "inferschema", "mergeschema", "overwriteschema", "sep"];

/// What CREATE TABLE says besides the name and the types of columns.
#[derive(Debug, Clone, Default)]
pub(crate) struct TableClauses {
    /// Empty for `AS SELECT`, and for a table that gives its own.
    pub(crate) columns: Vec<ColumnClauses>,
    pub(crate) keys: Vec<UniqueKey>,
    pub(crate) partition_by: Vec<String>,
    pub(crate) cluster_by: Vec<String>,
    /// As it was written.
    pub(crate) location: Option<String>,
    pub(crate) comment: Option<String>,
    pub(crate) properties: BTreeMap<String, String>,
    /// REPLACE TABLE makes no new one.
    pub(crate) must_exist: bool,
    /// Clauses that have no effect, for a warning.
    pub(crate) ignored: Vec<&'static str>,
    /// Whether it says `USING delta` or `USING iceberg`.
    pub(crate) is_delta: bool,
    /// One of [`FILE_FORMATS`].
    pub(crate) file_format: Option<String>,
    /// The table or view after LIKE.
    pub(crate) like: Option<TableName>,
    /// What PostgreSQL's LIKE copies besides names, types and NOT NULL. Spark's copies everything.
    pub(crate) included: Option<BTreeSet<&'static str>>,
    /// ON COMMIT DROP
    pub(crate) is_dropped_at_commit: bool,
    /// Changes of the catalogue that go with a new table.
    pub(crate) edits: Vec<Edit>,
    /// The columns without a name of a query in Spark's SQL.
    pub(crate) unnamed: Vec<Unnamed>,
    /// Those of its files.
    pub(crate) options: BTreeMap<String, String>,
}

/// What is said of a new column.
#[derive(Debug, Clone)]
pub(crate) struct ColumnClauses {
    /// The structs around it.
    pub(crate) parent: Vec<String>,
    pub(crate) name: String,
    pub(crate) data_type: ColumnType,
    /// What a program attaches to it, as a JSON object.
    pub(crate) annotations: Option<String>,
    pub(crate) is_required: bool,
    /// Its comment, default and formula, by the keys of Delta's log.
    pub(crate) metadata: Vec<(&'static str, String)>,
    pub(crate) position: Option<ColumnPosition>,
    /// USING after a new type.
    pub(crate) conversion: Option<ast::Expression>,
}

impl Cursor<'_> {
    /// The rest of a statement that begins with CREATE or REPLACE; `None` when it makes no table.
    pub(super) fn create_table(&mut self, verb: &str) -> Result<Option<Asked>> {
        let mut clauses = TableClauses { must_exist: verb == "REPLACE", ..TableClauses::default() };
        let replaces = clauses.must_exist || self.take("OR REPLACE");
        self.take_any(&["LOCAL", "GLOBAL", "TRANSIENT", "UNLOGGED"]);
        let (is_temporary, is_external) = (self.take_any(&["TEMPORARY", "TEMP"]), self.take("EXTERNAL"));
        if !self.take("TABLE") {
            return Ok(None);
        }
        let otherwise = unless(self.take("IF NOT EXISTS"));
        let otherwise = if replaces { Otherwise::Replace } else { otherwise };
        let name = self.reading.table(&self.object_name()?)?;
        let like = if self.reading.language == Language::Spark && self.take("LIKE") {
            Some(self.like(&mut clauses)?)
        } else if self.is_postgres() && self.take("( LIKE") {
            Some(self.like_columns(&mut clauses)?)
        } else {
            None
        };
        if self.is_next("(") && !self.is_next("( SELECT") {
            self.list(|cursor| cursor.table_element(&name.table, &mut clauses))?;
        }
        self.table_clauses(&mut clauses)?;
        let select = if like.is_none() && (self.take("AS") || !self.is_at_end()) {
            Some(if self.is_postgres() { self.table_query()? } else { self.query()? })
        } else {
            None
        };
        self.expect_end()?;
        clauses.check()?;
        clauses.resolve_keys()?;
        if let (Some(Query::Tree(query)), Language::Spark) = (&select, self.reading.language) {
            clauses.unnamed = lake_job_sql::unnamed_columns_of(query, self.text);
        }
        if clauses.is_dropped_at_commit && !(is_temporary && self.is_postgres()) {
            clauses.ignored.push("ON COMMIT DROP");
        }
        if is_external && clauses.location.is_none() {
            clauses.ignored.push("EXTERNAL without LOCATION");
        }
        if is_temporary && (clauses.location.is_some() || !clauses.properties.is_empty()) {
            return Err(refused("a temporary table has no LOCATION, properties or constraints: leave out TEMPORARY"));
        }
        let (query, command) = match (select.or(like), clauses.columns.is_empty()) {
            (Some(query), true) => (query, if clauses.like.is_some() { "CREATE TABLE" } else { "SELECT" }),
            (Some(_), false) => return Err(refused("CREATE TABLE takes either columns with their types or AS SELECT")),
            (None, false) => (without_rows(&clauses.columns)?, "CREATE TABLE"),
            (None, true) if !is_temporary && !replaces => {
                return Ok(Some(Asked::Register { name, clauses: Box::new(clauses), otherwise }));
            }
            (None, true) => {
                return Err(refused(
                    "a table has columns: write CREATE TABLE t (a INT), or CREATE TABLE t LOCATION '…' for one that exists",
                ));
            }
        };
        Ok(Some(Asked::NewTable { name, query, clauses: Box::new(clauses), otherwise, is_temporary, command }))
    }

    /// The columns of the table after LIKE, as a query without rows.
    pub(super) fn like(&mut self, clauses: &mut TableClauses) -> Result<Query> {
        let (name, mut tree) = (self.table_name()?, Tree::default());
        clauses.like = Some(self.reading.table(&self.reading.object_name(&name))?);
        let items = vec![tree.new_expr(ast::Expr::Star(Box::default()))];
        Ok(select_nothing(tree, Plan::Table { name, version: None, is_stream: false }, items))
    }

    /// A column or a constraint.
    fn table_element(&mut self, table: &str, clauses: &mut TableClauses) -> Result<()> {
        if self.is_at_constraint() {
            self.postgres_constraint(table, None, clauses)?;
        } else if self.take("CONSTRAINT") {
            let (name, condition) = self.constraint()?;
            clauses.properties.insert(format!("{CONSTRAINT}{name}"), condition);
        } else if ["PRIMARY KEY", "FOREIGN KEY", "UNIQUE (", "CHECK (", "LIKE"].iter().any(|words| self.is_next(words))
        {
            return Err(self.unsupported("a Delta table takes columns and CONSTRAINT name CHECK (…), and has no keys"));
        } else {
            let name = self.identifier()?;
            let mut column = self.typed_column(name)?;
            while self.is_at_constraint() {
                self.postgres_constraint(table, Some(&column.name), clauses)?;
                self.column_clauses(&mut column)?;
            }
            clauses.columns.push(column);
        }
        Ok(())
    }

    /// `name CHECK (condition)`
    pub(super) fn constraint(&mut self) -> Result<(String, String)> {
        let name = self.identifier()?.to_lowercase();
        if !self.take("CHECK") {
            return Err(self.unsupported("a constraint of a Delta table is CHECK (…)"));
        }
        Ok((name, if self.is_postgres() { self.portable_check()? } else { self.enclosed_expression()? }))
    }

    /// What follows the name of a column, up to its position.
    pub(super) fn column(&mut self, name: String) -> Result<ColumnClauses> {
        let column = self.typed_column(name)?;
        if self.is_at_constraint() { Err(self.unsupported(NO_KEYS)) } else { Ok(column) }
    }

    /// The same, up to a constraint of PostgreSQL.
    fn typed_column(&mut self, name: String) -> Result<ColumnClauses> {
        let mut column = ColumnClauses {
            parent: Vec::new(),
            name,
            data_type: self.data_type()?,
            annotations: None,
            is_required: false,
            metadata: Vec::new(),
            position: None,
            conversion: None,
        };
        self.column_clauses(&mut column).map(|()| column)
    }

    fn column_clauses(&mut self, column: &mut ColumnClauses) -> Result<()> {
        let ColumnClauses { name, annotations, is_required, metadata, .. } = column;
        let ends = [",", ")", "FIRST", "AFTER", "USING"];
        while !self.is_at_end() && !self.is_at_constraint() && !ends.iter().any(|end| self.is_next(end)) {
            if self.take("NOT NULL") {
                *is_required = true;
            } else if self.take("COMMENT") {
                metadata.push((COMMENT, self.string()?));
            } else if self.take("METADATA") {
                let json = self.string()?;
                if !serde_json::from_str::<serde_json::Value>(&json).is_ok_and(|value| value.is_object()) {
                    return Err(refused(&format!("METADATA of column {name} takes a JSON object")));
                }
                *annotations = Some(json);
            } else if self.take_null_default()? {
                metadata.retain(|(key, _)| *key != DEFAULT);
            } else if self.take("DEFAULT") {
                metadata.push((DEFAULT, self.expression()?));
            } else if self.take_any(&["GENERATED ALWAYS AS IDENTITY", "GENERATED BY DEFAULT AS IDENTITY"]) {
                let remedy = "make it a BIGINT, and fill it with row_number() plus the highest value so far";
                return Err(refused(&format!("the identity column {name} is not supported: {remedy}")));
            } else if self.take("GENERATED ALWAYS AS") {
                metadata.push((GENERATED, self.enclosed_expression()?));
            } else if !self.take("NULL") {
                let usage = format!(
                    "column {name} takes a name, a type and NOT NULL, COMMENT, DEFAULT or GENERATED ALWAYS AS (…)"
                );
                return Err(self.unsupported(&usage));
            }
        }
        Ok(())
    }

    /// The clauses before the query, in any order.
    fn table_clauses(&mut self, clauses: &mut TableClauses) -> Result<()> {
        let mut seen = BTreeSet::new();
        while !self.is_at_end()
            && !self.is_next("AS")
            && (!self.is_at_query() || self.is_next("WITH SERDEPROPERTIES") || self.is_next("WITH ("))
        {
            let Some(clause) = CLAUSES.into_iter().chain(LAYOUT_CLAUSES).find(|clause| self.take(clause)) else {
                return Err(self.unsupported(USAGE));
            };
            if !seen.insert(clause) {
                return Err(EngineError::invalid("sql-syntax", format!("{clause} is there twice: write it once")));
            }
            match clause {
                "USING" | "STORED AS" => clauses.set_format(&self.identifier()?.to_lowercase())?,
                "OPTIONS" => clauses.add_options(self.properties()?)?,
                "PARTITIONED BY" => drop(self.list(|cursor| cursor.partition_column(clauses))?),
                "CLUSTER BY" => clauses.cluster_by = self.cluster_columns()?,
                "LOCATION" => clauses.set_location(self.string()?)?,
                "COMMENT" => clauses.comment = Some(self.string()?),
                "TBLPROPERTIES" => clauses.properties.extend(self.properties()?),
                "ON COMMIT" if self.take("PRESERVE ROWS") => {}
                "ON COMMIT" if self.take("DROP") => clauses.is_dropped_at_commit = true,
                "ON COMMIT" => return Err(self.unsupported("a temporary table keeps its rows: leave out ON COMMIT")),
                _ => {
                    if clause == "ROW FORMAT" {
                        clauses.set_format("textfile")?;
                    }
                    self.skip_until(&[CLAUSES.as_slice(), &LAYOUT_CLAUSES, &QUERY_STARTS].concat());
                    clauses.ignored.push(clause);
                }
            }
        }
        // Hive's types of partition columns say nothing new about a query.
        if !self.is_at_end() && clauses.columns.iter().all(|column| clauses.partition_by.contains(&column.name)) {
            clauses.columns.clear();
        }
        Ok(())
    }

    /// With a type, as Hive writes it, the column is a further one.
    fn partition_column(&mut self, clauses: &mut TableClauses) -> Result<()> {
        let name = self.identifier()?;
        if self.is_next("(") {
            let mut fields = HiddenField::from_properties(&clauses.properties)?;
            fields.push(self.transform(name)?);
            HiddenField::store(&fields, &mut clauses.properties);
            return Ok(());
        }
        if !self.is_next(",") && !self.is_next(")") {
            let column = self.column(name.clone())?;
            if !clauses.columns.iter().any(|known| known.name.eq_ignore_ascii_case(&name)) {
                clauses.columns.push(column);
            }
        }
        clauses.partition_by.push(name);
        Ok(())
    }

    /// The rest of a column, or of a call such as `bucket(4, id)`, whose first word is `name`.
    pub(super) fn transform(&mut self, name: String) -> Result<HiddenField> {
        if !self.is_next("(") {
            return HiddenField::from_call("identity", &[name]);
        }
        let argument = |cursor: &mut Self| match cursor.peek() {
            number if number.parse::<u64>().is_ok() && cursor.take(&number) => Ok(number),
            _ => cursor.identifier(),
        };
        HiddenField::from_call(&name, &self.list(argument)?)
    }

    pub(super) fn cluster_columns(&mut self) -> Result<Vec<String>> {
        if self.take_any(&["NONE", "AUTO"]) { Ok(Vec::new()) } else { self.list(Self::identifier) }
    }
}

impl ColumnClauses {
    pub(crate) fn path(&self) -> Vec<String> {
        [self.parent.as_slice(), std::slice::from_ref(&self.name)].concat()
    }

    /// An entry of its metadata.
    pub(crate) fn get(&self, key: &str) -> Option<&str> {
        self.metadata.iter().find(|(known, _)| *known == key).map(|(_, value)| value.as_str())
    }

    /// Gives its column in a definition what the clauses say.
    pub(crate) fn describe(&self, definition: &mut TableDefinition) -> Result<()> {
        let path = self.path();
        for (key, value) in &self.metadata {
            definition.set_column_metadata(&path, key, Some(value))?;
        }
        definition.set_nullable(&path, !self.is_required)
    }
}

impl TableClauses {
    /// Whether it is a table of plain files.
    pub(crate) fn is_over_files(&self) -> bool {
        self.file_format.is_some() && self.location.is_some()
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
                "sql-syntax",
                "LOCATION and the option 'path' say the same: write one of them",
            )),
            None => Ok(()),
        }
    }

    fn add_options(&mut self, options: BTreeMap<String, String>) -> Result<()> {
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

/// The columns as a query without rows.
pub(super) fn without_rows(columns: &[ColumnClauses]) -> Result<Query> {
    let (mut tree, mut items, mut projection) = (Tree::default(), Vec::new(), Vec::new());
    for column in columns {
        let path = column.path().join(".");
        match column.data_type.clone() {
            ColumnType::Version1(data_type) => {
                let (kind, expr) = (CastKind::Cast, Box::new(expression("NULL")?));
                projection.push(named(Expr::Cast { kind, expr, data_type, array: false, format: None }, &path));
            }
            ColumnType::Tree(data_type, _) => {
                let value = tree.constant(Literal::Null);
                let value = tree.new_expr(ast::Expr::Cast { value, data_type, is_try: false });
                items.push(tree.aliased(value, &path));
            }
        }
    }
    if items.is_empty() {
        let (mut query, mut select) = template("SELECT 1 WHERE FALSE")?;
        select.projection = projection;
        *query.body = SetExpr::Select(select);
        return Ok(Query::Version1(query));
    }
    Ok(select_nothing(tree, Plan::OneRow, items))
}

fn select_nothing(mut tree: Tree, from: Plan, items: Vec<ast::ExprId>) -> Query {
    let (input, condition) = (tree.new_plan(from), tree.constant(Literal::Boolean(false)));
    let input = tree.new_plan(Plan::Filter { input, condition });
    let root = tree.new_plan(Plan::Select(Box::new(Select::new(input, items))));
    Query::tree(tree, root)
}

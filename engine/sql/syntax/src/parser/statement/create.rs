//! CREATE TABLE, REPLACE TABLE and CLONE. Pure.

use std::collections::BTreeSet;

use super::Parser;
use crate::error::{ParseError, Result};
use crate::{
    CloneTable, Constraint, ConstraintKind, CreateMode, CreateTable, Dialect, Literal, Name, Plan, StatementKind,
    TableSource,
};

const USAGE: &str = "CREATE TABLE takes columns, USING delta or iceberg, PARTITIONED BY, CLUSTER BY, LOCATION, COMMENT, \
    TBLPROPERTIES, OPTIONS and AS SELECT";
const CLONE_USAGE: &str =
    "CREATE TABLE … CLONE takes a table, VERSION AS OF or TIMESTAMP AS OF, TBLPROPERTIES, and LOCATION";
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
/// What `INCLUDING` takes. Delta tables have nothing of the last four.
const LIKE_OPTIONS: [&str; 9] =
    ["COMMENTS", "CONSTRAINTS", "DEFAULTS", "GENERATED", "INDEXES", "COMPRESSION", "IDENTITY", "STATISTICS", "STORAGE"];

impl Parser<'_> {
    /// What follows the words of `mode`; `None` when it makes no table.
    pub(super) fn create_table(&mut self, mut mode: CreateMode) -> Result<Option<StatementKind>> {
        self.accept_any(&["LOCAL", "GLOBAL", "TRANSIENT", "UNLOGGED"]);
        let is_temporary = self.accept_any(&["TEMPORARY", "TEMP"]);
        let is_external = self.accept("EXTERNAL");
        if !self.accept("TABLE") {
            return Ok(None);
        }
        if self.accept("IF NOT EXISTS") {
            if mode != CreateMode::Create {
                return Err(
                    self.refusal("REPLACE removes the rows of a table, and IF NOT EXISTS keeps them: leave one out")
                );
            }
            mode = CreateMode::IfNotExists;
        }
        let name = self.table_name()?;
        if self.is_spark() && !is_temporary && !is_external && self.is_at_any(&["SHALLOW CLONE", "DEEP CLONE", "CLONE"])
        {
            return self.with_usage(CLONE_USAGE, |parser| parser.clone_table(mode, name)).map(Some);
        }
        let mut table = CreateTable { mode, name, is_temporary, is_external, ..CreateTable::default() };
        if self.is_spark() && self.accept("LIKE") {
            table.source = TableSource::Like { table: self.table_name()?, included: None };
        } else if self.is_postgres() && self.accept("( LIKE") {
            table.source = self.like_columns()?;
        }
        if self.is_at("(") && !self.is_at("( SELECT") {
            self.items(|parser| parser.table_element(&mut table))?;
        }
        self.table_clauses(&mut table)?;
        if matches!(table.source, TableSource::Columns) && (self.accept("AS") || !self.is_at_statement_end()) {
            table.source = self.table_query()?;
            // Hive's types of partition columns say nothing new about a query.
            if table.columns.iter().all(|column| table.partition_by.contains(&column.name)) {
                table.columns.clear();
            }
        }
        Ok(Some(StatementKind::CreateTable(Box::new(table))))
    }

    fn clone_table(&mut self, mode: CreateMode, name: Name) -> Result<StatementKind> {
        let is_shallow = !self.accept("DEEP") && self.accept("SHALLOW");
        self.expect("CLONE")?;
        Ok(StatementKind::CloneTable(Box::new(CloneTable {
            mode,
            name,
            is_shallow,
            source: self.name()?,
            version: self.version_spec()?,
            properties: self.clause("TBLPROPERTIES", Self::options)?.unwrap_or_default(),
            location: self.clause("LOCATION", Self::token_value)?,
        })))
    }

    fn table_query(&mut self) -> Result<TableSource> {
        if self.dialect == Dialect::Version1 {
            return Ok(self.defer(TableSource::Version1Query(self.offset_bytes())));
        }
        let input = self.query()?;
        if self.is_spark() || self.has_data() {
            return Ok(TableSource::Query(input));
        }
        let limit = Some(self.tree.constant(Literal::Int(0)));
        Ok(TableSource::Query(self.tree.new_plan(Plan::Limit { input, offset: None, limit })))
    }

    /// What follows `( LIKE`.
    fn like_columns(&mut self) -> Result<TableSource> {
        let table = self.table_name()?;
        let mut included = BTreeSet::new();
        while let Some(includes) = self.choose(&[("INCLUDING", true), ("EXCLUDING", false)]) {
            let options = match LIKE_OPTIONS.into_iter().find(|option| self.accept(option)) {
                Some(option) => vec![option],
                None => self.expect("ALL").map(|()| LIKE_OPTIONS.to_vec())?,
            };
            included.retain(|option| !options.contains(option));
            included.extend(options.into_iter().filter(|_| includes));
        }
        if self.is_at(",") {
            return Err(self.refusal("LIKE stands alone among the columns: add the others by ALTER TABLE … ADD COLUMN"));
        }
        self.expect(")").map(|()| TableSource::Like { table, included: Some(included) })
    }

    /// A column or a constraint.
    fn table_element(&mut self, table: &mut CreateTable) -> Result<()> {
        if self.is_at_postgres_constraint() {
            table.constraints.push(self.postgres_constraint(None)?);
        } else if let Some((name, condition)) = self.clause("CONSTRAINT", Self::named_check)? {
            table
                .constraints
                .push(Constraint { name: Some(name), kind: ConstraintKind::Check { condition, column: None } });
        } else if self.is_at_any(&["PRIMARY KEY", "FOREIGN KEY", "UNIQUE (", "CHECK (", "LIKE"]) {
            return Err(self.refuse_next("a Delta table takes columns and CONSTRAINT name CHECK (…), and has no keys"));
        } else {
            let name = self.identifier()?;
            let mut column = self.typed_column(name)?;
            while self.is_at_postgres_constraint() {
                table.constraints.push(self.postgres_constraint(Some(column.name.clone()))?);
                self.column_clauses(&mut column)?;
            }
            table.columns.push(column);
        }
        Ok(())
    }

    /// The clauses before the query, in any order.
    fn table_clauses(&mut self, table: &mut CreateTable) -> Result<()> {
        let mut seen = BTreeSet::new();
        while !self.is_at_statement_end()
            && !self.is_at("AS")
            && (!self.is_at_query() || self.is_at_any(&["WITH SERDEPROPERTIES", "WITH ("]))
        {
            let start = self.position();
            let Some(clause) = CLAUSES.into_iter().chain(LAYOUT_CLAUSES).find(|clause| self.accept(clause)) else {
                return Err(self.refuse_next(USAGE));
            };
            if !seen.insert(clause) {
                return Err(ParseError::new(
                    start,
                    "DUPLICATE_CLAUSES",
                    format!("{clause} is there twice: write it once"),
                ));
            }
            match clause {
                "USING" | "STORED AS" => table.format = Some(self.identifier()?.to_lowercase()),
                "OPTIONS" => table.options = self.properties()?,
                "PARTITIONED BY" => drop(self.items(|parser| parser.partition_column(table))?),
                "CLUSTER BY" => table.cluster_by = self.cluster_columns()?,
                "LOCATION" => table.location = Some(self.string()?),
                "COMMENT" => table.comment = Some(self.string()?),
                "TBLPROPERTIES" => table.properties = self.properties()?,
                "ON COMMIT" if self.accept("PRESERVE ROWS") => {}
                "ON COMMIT" if self.accept("DROP") => table.is_dropped_at_commit = true,
                "ON COMMIT" => return Err(self.refuse_next("a temporary table keeps its rows: leave out ON COMMIT")),
                _ => {
                    if clause == "ROW FORMAT" {
                        table.format.get_or_insert_with(|| "textfile".to_owned());
                    }
                    if clause == "CLUSTERED BY" {
                        let start = self.next;
                        table.bucket_by = self.items(Self::identifier).unwrap_or_default();
                        self.next = start;
                    }
                    self.skip_until(
                        &[CLAUSES.as_slice(), &LAYOUT_CLAUSES, &QUERY_STARTS, &["DEFAULT COLLATION"]].concat(),
                    );
                    table.layout_clauses.push(clause);
                }
            }
        }
        Ok(())
    }

    /// With a type, as Hive writes it, the column is a further one.
    fn partition_column(&mut self, table: &mut CreateTable) -> Result<()> {
        if self.ahead(1).is("(") {
            table.partition_transforms.push(self.partition_transform()?);
            return Ok(());
        }
        let name = self.identifier()?;
        if !self.is_at_any(&[",", ")"]) {
            let column = self.column_definition(name.clone())?;
            if !table.columns.iter().any(|known| known.name.eq_ignore_ascii_case(&name)) {
                table.columns.push(column);
            }
        }
        table.partition_by.push(name);
        Ok(())
    }
}

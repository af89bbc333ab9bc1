//! Binds a parsed statement: names get their schema and their case, and clauses become what the commands take. Pure.
//!
//! Nodes are taken apart without `..`, so that the compiler finds a clause which nobody reads. Never here: a look at the catalogue.

mod access;
mod ddl;
mod dml;
mod maintenance;
mod tables;
#[cfg(test)]
mod tests;
mod version1;

use datafusion::logical_expr::ExplainFormat;
use lake_engine_base::{EngineError, Result};
use lake_job::{Language, TableName};
use lake_syntax::{self as ast, ConnectionCommand, ExplainOptions, Listing, ParseError, Statement, StatementKind};

pub(crate) use self::maintenance::parse_timestamp;
pub(crate) use self::tables::{column_metadata, hidden_field};
pub(crate) use self::version1::folded;
use super::bound::{BoundStatement, PUBLIC, Show, TableAspect, TableList, Verb, refused};
use super::diagnostics;
use super::query::Query;

/// The one statement in `text`.
///
/// # Errors
/// `invalid-job`: code `sql-syntax` with the position, code `sql-unsupported` for what Lake does not run.
pub fn parse(language: Language, text: &str) -> Result<Statement> {
    lake_engine_base::plan_limits::ensure_room_to_parse(text)?;
    ast::parse_statement(lake_job_sql::syntax_dialect(language), text).map_err(parse_error)
}

/// The error of the parser with its code.
pub fn parse_error(error: ParseError) -> EngineError {
    match error.condition {
        ParseError::REFUSED => refused(&error.message),
        ParseError::ARITY => EngineError::invalid("write-columns", error.message),
        _ => diagnostics::located(lake_job_sql::parser_error(error).into()),
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Binder<'a> {
    pub(crate) language: Language,
    /// The schema of names without one.
    pub(crate) schema: &'a str,
}

impl Binder<'_> {
    pub(crate) fn bind_sql(self, text: &str) -> Result<BoundStatement> {
        self.bind(parse(self.language, text)?)
    }

    /// # Errors
    /// `invalid-job` for clauses that do not go together, and for a statement that only a gateway runs.
    pub(crate) fn bind(self, statement: Statement) -> Result<BoundStatement> {
        Ok(match statement.kind.clone() {
            StatementKind::Query(root) => BoundStatement::Query(Query::tree(statement.tree, root)),
            StatementKind::Explain(root, options) => explain(Query::tree(statement.tree, root), options),
            StatementKind::Insert(inserts) => self.inserts(inserts, statement.tree)?,
            StatementKind::Change(change) => self.change(*change, statement.tree)?,
            StatementKind::Truncate(name) => BoundStatement::Truncate(self.table(&name)?),
            StatementKind::CreateTable(table) => self.create_table(*table, statement)?,
            StatementKind::CloneTable(clone) => self.clone_table(*clone)?,
            StatementKind::CreateView(view) => self.create_view(*view, statement)?,
            StatementKind::AlterTable(alter) => self.alter_table(*alter, &statement)?,
            StatementKind::Drop(drop) => self.drop(drop)?,
            StatementKind::CreateSchema(schema) => self.create_schema(schema)?,
            StatementKind::AlterSchema(name, properties) => self.alter_schema(&name, properties)?,
            StatementKind::DropSchema(ast::DropSchema { name, if_exists, is_cascade }) => {
                BoundStatement::DropSchema { name: self.schema_name(&name)?, if_exists, is_cascade }
            }
            StatementKind::Comment(target, comment) => self.comment(target, comment)?,
            StatementKind::Function(function) => {
                BoundStatement::Function(function, statement.bound_sql(0..statement.text.len()))
            }
            StatementKind::Maintenance(table, maintenance) => self.maintenance(&table, maintenance)?,
            StatementKind::Analyze(names) => self.relation_command(Verb::Analyze, &names)?,
            StatementKind::Access(access) => self.access(access, &statement)?,
            StatementKind::Show(show) => self.show(show, statement.tree)?,
            StatementKind::UseSchema(name) => BoundStatement::UseSchema(self.schema_name(&name)?),
            StatementKind::UseCatalog(name) => BoundStatement::UseCatalog(name),
            StatementKind::SetTimeZone(zone) => BoundStatement::SetTimeZone(zone),
            StatementKind::Connection(ConnectionCommand::Set { ref variables, is_local: _ })
                if let [(name, zone)] = variables.as_slice()
                    && name == "timezone" =>
            {
                BoundStatement::SetTimeZone(zone.concat())
            }
            StatementKind::Version1 => self.version1(&statement.text)?,
            StatementKind::Setting(_) => return Err(needs_spark("SET or RESET of a setting")),
            StatementKind::Cache(_) => return Err(needs_spark("CACHE TABLE, UNCACHE TABLE or CLEAR CACHE")),
            StatementKind::Call(_) => return Err(needs_spark("CALL")),
            StatementKind::Script => {
                return Err(refused("a script or a variable is not supported here: use `lake sql` or spark.sql(…)"));
            }
            StatementKind::Connection(_) | StatementKind::Copy(_) | StatementKind::Cursor(_) => {
                return Err(refused(
                    "a statement about a connection is not supported here: send it to the PostgreSQL port",
                ));
            }
        })
    }

    /// A catalogue before the schema is the warehouse by another name.
    pub(crate) fn table(self, name: &[String]) -> Result<TableName> {
        let mut parts = self.fold(name)?;
        let table = parts.pop().unwrap_or_default();
        let schema = parts.pop().unwrap_or_else(|| self.schema.to_owned());
        Ok(TableName { schema: if schema == PUBLIC { String::new() } else { schema }, table })
    }

    fn schema_name(self, name: &[String]) -> Result<String> {
        Ok(self.fold(name)?.pop().unwrap_or_default())
    }

    /// In Spark's SQL no case counts. In the other dialects the parser has folded what has no quotes.
    fn fold(self, name: &[String]) -> Result<Vec<String>> {
        if !(1..=3).contains(&name.len()) {
            return Err(refused(&format!("'{}' is no name of a table: expected schema.table", name.join("."))));
        }
        Ok(name
            .iter()
            .map(|part| if self.language == Language::Spark { part.to_lowercase() } else { part.clone() })
            .collect())
    }

    fn show(self, show: ast::Show, tree: ast::Tree) -> Result<BoundStatement> {
        let table = |name: &[String], aspect| self.table(name).map(|name| Show::Table(name, aspect));
        let tables = |kind, Listing { namespace, pattern }| {
            namespace.map(|name| self.schema_name(&name)).transpose().map(|schema| Show::Tables {
                kind,
                schema,
                pattern,
            })
        };
        let show = match show {
            ast::Show::Catalogs(pattern) => Show::Catalogs(pattern),
            // Any catalogue is the warehouse by another name.
            ast::Show::Schemas(Listing { namespace: _, pattern }) => Show::Schemas(pattern),
            ast::Show::Tables(listing) => tables(TableList::All, listing)?,
            ast::Show::Views(listing) => tables(TableList::Views, listing)?,
            ast::Show::TablesExtended(listing) => tables(TableList::Extended, listing)?,
            ast::Show::DescribeSchema(name) => Show::Schema(self.schema_name(&name)?),
            ast::Show::Columns(name) => table(&name, TableAspect::ColumnNames)?,
            ast::Show::DescribeTable { table: name, is_extended } => {
                table(&name, TableAspect::Columns { is_extended })?
            }
            ast::Show::DescribeColumn { table: name, column: path, is_extended } => {
                table(&name, TableAspect::Column { path, is_extended })?
            }
            ast::Show::CreateTable(name) => table(&name, TableAspect::CreateTable)?,
            ast::Show::CreateView(name) => table(&name, TableAspect::CreateView)?,
            ast::Show::Properties(name, key) => table(&name, TableAspect::Properties(key))?,
            ast::Show::History(name, limit) => table(&name, TableAspect::History(limit))?,
            ast::Show::Detail(name) => table(&name, TableAspect::Detail)?,
            ast::Show::Grants { grantee, objects } => return self.show_grants(grantee, objects),
            ast::Show::DescribeQuery(root) => return Ok(BoundStatement::DescribeQuery(Query::tree(tree, root))),
            ast::Show::Partitions(_, _) => return Err(needs_spark("SHOW PARTITIONS")),
        };
        Ok(BoundStatement::Show(show, None))
    }
}

fn explain(query: Query, ExplainOptions { analyze, verbose, format }: ExplainOptions) -> BoundStatement {
    let format = match format {
        ast::ExplainFormat::Text => ExplainFormat::Indent,
        ast::ExplainFormat::Json => ExplainFormat::PostgresJSON,
        ast::ExplainFormat::Graphviz => ExplainFormat::Graphviz,
    };
    BoundStatement::Explain { query, verbose, analyze, format }
}

pub(crate) fn needs_spark(statement: &str) -> EngineError {
    refused(&format!("{statement} is not supported here: run it with spark.sql(…)"))
}

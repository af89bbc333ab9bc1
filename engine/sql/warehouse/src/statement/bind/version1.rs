//! What sqlparser reads of version 1: queries, views, changes of rows, and types. The dialect is frozen, and so is what it makes of
//! sqlparser's clauses. Pure.

use datafusion::sql::sqlparser::ast::{
    self as sql, CastKind, CreateView, Expr, Ident, ObjectName, SetExpr, Statement, TableObject,
};
use datafusion::sql::sqlparser::parser::ParserError;
use datafusion::sql::sqlparser::tokenizer::Token;
use lake_engine_base::{EngineError, Result};
use lake_engine_tables::catalog::CreateMode;
use lake_engine_version1::templates::{expression, named, template};
use lake_job::TableName;
use lake_syntax::{ColumnDefinition, ColumnType, ExplainOptions, INSERT_USAGE, PARTITION_USAGE};

use super::{Binder, explain};
use crate::statement::bound::{BoundStatement, Show, TableAspect, ViewClauses, refused};
use crate::statement::diagnostics;
use crate::statement::inserts::Insert;
use crate::statement::query::Query;
use crate::statement::write::{SaveMode, TableWrite};

impl Binder<'_> {
    pub(super) fn version1(self, text: &str) -> Result<BoundStatement> {
        Ok(match lake_job_sql::parse_statement(text).map_err(syntax)? {
            Statement::Query(query) => BoundStatement::Query(Query::Version1(query)),
            Statement::Explain { statement, verbose, analyze, .. } => match *statement {
                Statement::Query(query) => {
                    explain(Query::Version1(query), ExplainOptions { analyze, verbose, ..ExplainOptions::default() })
                }
                _ => return Err(refused("EXPLAIN takes a SELECT")),
            },
            Statement::ExplainTable { table_name, .. } => BoundStatement::Show(
                Show::Table(self.object_table(&table_name)?, TableAspect::Columns { is_extended: false }),
                None,
            ),
            Statement::CreateView(view) if !view.materialized => self.version1_view(view, text)?,
            Statement::Insert(insert) => self.version1_insert(insert)?,
            Statement::Delete(delete) => BoundStatement::ChangeRows(Box::new(self.delete(delete)?)),
            Statement::Update(update) => BoundStatement::ChangeRows(Box::new(self.update(update)?)),
            Statement::Merge(merge) => BoundStatement::ChangeRows(Box::new(self.merge(merge)?)),
            _ => {
                return Err(refused("this statement is not supported in the SQL of version 1: use `lake sql` or psql"));
            }
        })
    }

    /// As [`Self::table`], for a name of sqlparser.
    pub(crate) fn object_table(self, name: &ObjectName) -> Result<TableName> {
        if lake_job_sql::older(name).is_some() {
            return Err(refused(&format!("'{name}' is an older version, which only a query can read: name the table")));
        }
        let parts: Option<Vec<String>> = name.0.iter().map(|part| part.as_ident().map(folded)).collect();
        self.table(&parts.unwrap_or_default())
    }

    fn version1_view(self, view: CreateView, text: &str) -> Result<BoundStatement> {
        let CreateView { or_replace, name, columns, query, comment, if_not_exists, temporary, options, .. } = view;
        let mode = if or_replace {
            CreateMode::OrReplace
        } else if if_not_exists {
            CreateMode::IfNotExists
        } else {
            CreateMode::Create
        };
        let columns = columns.iter().map(|column| folded(&column.name)).collect();
        let definition = text.trim().trim_end_matches(';').to_owned();
        let properties = lake_engine_tables::catalog::view_options::properties(&options);
        let clauses = Box::new(ViewClauses { definition, columns, comment, properties, ..ViewClauses::default() });
        let name = self.object_table(&name)?;
        Ok(BoundStatement::CreateView { name, query: Query::Version1(query), clauses, mode, is_temporary: temporary })
    }

    fn version1_insert(self, insert: sql::Insert) -> Result<BoundStatement> {
        let sql::Insert { or, ignore, table, columns, overwrite, source, partitioned, on, returning, .. } = insert;
        let (TableObject::TableName(name), Some(query)) = (table, source) else {
            return Err(refused("INSERT INTO takes a table, and VALUES or a SELECT"));
        };
        if or.is_some() || ignore || on.is_some() || returning.is_some() {
            return Err(refused(INSERT_USAGE));
        }
        if partitioned.is_some() {
            return Err(refused(PARTITION_USAGE));
        }
        let column_name = |column: &ObjectName| match column.0.as_slice() {
            [part] if let Some(name) = part.as_ident() => Ok(folded(name)),
            _ => Err(refused(&format!("'{column}' is no column to insert into"))),
        };
        let mode = if overwrite { SaveMode::Overwrite } else { SaveMode::Append };
        let write = TableWrite::insert(mode, columns.iter().map(column_name).collect::<Result<_>>()?);
        let insert = Box::new(Insert {
            table: self.object_table(&name)?,
            write,
            partition: None,
            is_by_name: false,
            source: None,
        });
        Ok(BoundStatement::Insert { insert, query: Query::Version1(query) })
    }
}

/// The query that begins at a byte of `text`. Blanks before it keep the positions of its errors.
pub(super) fn query_from(text: &str, start: usize) -> Result<Query> {
    let blanked: String =
        text.char_indices().map(|(at, letter)| if at < start && letter != '\n' { ' ' } else { letter }).collect();
    match lake_job_sql::parse_statement(&blanked).map_err(syntax)? {
        Statement::Query(query) => Ok(Query::Version1(query)),
        _ => Err(refused("CREATE TABLE … AS takes a SELECT")),
    }
}

pub(super) fn without_rows(columns: &[ColumnDefinition]) -> Result<Query> {
    let (mut query, mut select) = template("SELECT 1 WHERE FALSE")?;
    select.projection.clear();
    for column in columns {
        let (ColumnType::Version1(written) | ColumnType::Tree(_, written)) = &column.data_type;
        let mut parser = lake_job_sql::statement_parser(written).map_err(syntax)?;
        let Some(data_type) = parser.parse_data_type().ok().filter(|_| parser.peek_token_ref().token == Token::EOF)
        else {
            return Err(refused(&format!(
                "column {} takes a name, a type and NOT NULL or COMMENT; found {written}",
                column.name
            )));
        };
        let cast = Expr::Cast {
            kind: CastKind::Cast,
            expr: Box::new(expression("NULL")?),
            data_type,
            array: false,
            format: None,
        };
        select.projection.push(named(cast, &column.path().join(".")));
    }
    *query.body = SetExpr::Select(select);
    Ok(Query::Version1(query))
}

/// What stands in quotes keeps its case.
pub(crate) fn folded(name: &Ident) -> String {
    if name.quote_style.is_some() { name.value.clone() } else { name.value.to_lowercase() }
}

fn syntax(error: ParserError) -> EngineError {
    diagnostics::located(error.into())
}

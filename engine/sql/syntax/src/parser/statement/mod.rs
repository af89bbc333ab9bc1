//! The grammar of statements in all dialects. Pure.
//!
//! Each clause is read by its name, and one that has no branch is refused. Never here: what a name means, or what a statement does.

mod access;
mod alter;
mod changes;
mod columns;
mod connection;
mod copy;
mod create;
mod insert;
mod maintenance;
mod objects;
mod pipelines;
mod refusals;
mod settings;
mod show;
mod terms;
#[cfg(test)]
mod tests;
mod views;

pub use self::pipelines::parse_pipeline;
use super::Parser;
use crate::error::{ParseError, Result};
use crate::{CreateMode, CreateTable, Dialect, Statement, StatementKind, TableSource, Tree};

const SCHEMA_WORDS: [&str; 3] = ["SCHEMA", "DATABASE", "NAMESPACE"];
/// In version 1, sqlparser reads the statements that begin with these.
const VERSION1_STARTS: [&str; 10] =
    ["(", "DELETE", "EXPLAIN", "FROM", "INSERT", "MERGE", "SELECT", "UPDATE", "VALUES", "WITH"];

/// The one statement in `text`.
///
/// # Errors
/// What is wrong with the text; [`ParseError::REFUSED`] for a statement or clause that Lake does not run.
pub fn parse_statement(dialect: Dialect, text: &str) -> Result<Statement> {
    Parser::for_dialect(dialect, text).statement()
}

impl Parser<'_> {
    /// The statement that is all of the text.
    pub fn statement(mut self) -> Result<Statement> {
        while self.accept(";") {}
        if self.is_at_end() {
            return Err(ParseError::new(
                self.position(),
                ParseError::EMPTY,
                "expected a statement, found no statement",
            ));
        }
        let own = match self.dialect {
            Dialect::Spark if self.is_at_script() || self.is_at_variable_statement() => {
                Some(self.defer(StatementKind::Script))
            }
            Dialect::Spark => self.spark_statement()?,
            Dialect::Postgres => self.connection_statement()?,
            Dialect::Version1 => self.ahead(0).is_any(&VERSION1_STARTS).then(|| self.defer(StatementKind::Version1)),
        };
        let kind = match own {
            Some(kind) => kind,
            None => self.common_statement()?,
        };
        self.expect_end()?;
        let mut statement = Statement::new(kind, self.tree, self.text);
        statement.version_ends = self.version_ends;
        Ok(statement)
    }

    /// One of those that every dialect has.
    fn common_statement(&mut self) -> Result<StatementKind> {
        let start = self.mark();
        let kind = match self.advance().to_ascii_uppercase().as_str() {
            "ALTER" => self.alter()?,
            "ANALYZE" | "ANALYSE" => self.analyze()?,
            "COMMENT" => Some(self.comment()?),
            "CREATE" => self.create()?,
            "DESCRIBE" | "DESC" => Some(self.describe()?),
            "DROP" => self.drop()?,
            "EXPLAIN" => Some(self.explain()?),
            "GRANT" => Some(self.grant()?),
            "MSCK" | "REPAIR" => self.repair()?,
            "OPTIMIZE" => Some(self.optimize()?),
            "REFRESH" => self.refresh()?,
            "REPLACE" => self.create_table(CreateMode::Replace)?,
            "RESTORE" => Some(self.restore()?),
            "REVOKE" => Some(self.revoke()?),
            "SET" => self.set()?,
            "SHOW" => self.show()?.map(StatementKind::Show),
            "TRUNCATE" => Some(self.truncate()?),
            "USE" => Some(self.use_namespace()?),
            "VACUUM" => Some(self.vacuum()?),
            _ => {
                self.reset(start);
                if self.dialect == Dialect::Version1 { None } else { self.query_or_change()? }
            }
        };
        kind.ok_or_else(|| {
            self.reset(start);
            self.unknown_statement()
        })
    }

    /// One of them that gives rows, for a cursor or for COPY.
    fn row_statement(&mut self) -> Result<StatementKind> {
        let error = self.expected("a query that gives rows");
        let statement = self.common_statement()?;
        matches!(statement, StatementKind::Query(_) | StatementKind::Explain(..) | StatementKind::Show(_))
            .then_some(statement)
            .ok_or(error)
    }

    fn create(&mut self) -> Result<Option<StatementKind>> {
        if self.accept("POLICY") {
            return self.create_policy().map(Some);
        }
        if self.accept("ROLE") {
            return self.create_role().map(Some);
        }
        if !self.is_spark() && self.is_at("DATABASE") {
            return Err(self.refusal("the warehouse is the only database: write CREATE SCHEMA"));
        }
        if self.accept_any(&SCHEMA_WORDS) {
            return self.create_schema().map(Some);
        }
        let start = self.mark();
        if let Some(view) = self.create_view()? {
            return Ok(Some(view));
        }
        self.reset(start);
        let mode = if self.accept("OR REPLACE") { CreateMode::OrReplace } else { CreateMode::Create };
        self.create_table(mode)
    }

    fn alter(&mut self) -> Result<Option<StatementKind>> {
        if self.is_at("POLICY") {
            Err(self.refusal("ALTER POLICY is not supported: write DROP POLICY and CREATE POLICY in one transaction"))
        } else if self.dialect != Dialect::Version1 && self.accept("VIEW") {
            self.alter_view().map(Some)
        } else if self.accept("TABLE") || (self.is_postgres() && self.accept("MATERIALIZED VIEW")) {
            self.alter_table().map(Some)
        } else {
            self.accept_any(&SCHEMA_WORDS).then(|| self.alter_schema()).transpose()
        }
    }

    /// WITH and FROM begin queries as well as changes of rows.
    fn query_or_change(&mut self) -> Result<Option<StatementKind>> {
        let start = self.mark();
        if self.has_change_ahead() {
            let ctes = self.ctes()?;
            let is_insert = self.is_at("INSERT") || (self.is_spark() && self.is_at("FROM"));
            if let Some(change) = if is_insert { self.inserts(&ctes)? } else { self.row_change(ctes)? } {
                return Ok(Some(change));
            }
            self.reset(start);
            self.tree = Tree::default();
            self.version_ends.clear();
        }
        if !self.is_at_query() && !self.is_at("(") {
            return Ok(None);
        }
        let root = self.query()?;
        Ok(Some(self.into.take().map_or(StatementKind::Query(root), |into| {
            let table = CreateTable { name: into.name, is_temporary: into.is_temporary, ..CreateTable::default() };
            StatementKind::CreateTable(Box::new(CreateTable { source: TableSource::Query(root), ..table }))
        })))
    }

    /// Whether the verb of a change stands outside of brackets. Other queries need not be read twice.
    fn has_change_ahead(&self) -> bool {
        let mut distance = 0;
        while !self.ahead(distance).is_any(&["", "DELETE", "INSERT", "MERGE", "UPDATE"]) {
            distance += self.ahead(distance).width;
        }
        !self.ahead(distance).is("")
    }

    /// Leaves the rest of the text to another reader.
    fn defer<T>(&mut self, node: T) -> T {
        self.reset(usize::MAX);
        node
    }
}

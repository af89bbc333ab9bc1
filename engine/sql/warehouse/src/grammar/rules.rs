//! CREATE POLICY and DROP POLICY, and what ALTER TABLE says about row security, row filters and masks. Pure.

use std::collections::BTreeSet;

use lake_engine_base::Result;
use lake_engine_tables::catalog::{Edit, Expression, Grantee, Policy, RuleEdit};
use lake_job::{Language, TableName};
use lake_syntax::Parser;

use super::cursor::Cursor;
use crate::statement::{Asked, PUBLIC, refused};

const ONLY_READS: &str =
    "a policy is about reading, and users for whom one counts cannot write the table: write FOR SELECT and USING";

impl Cursor<'_> {
    /// `None` for another statement.
    pub(super) fn policy_statement(&mut self) -> Result<Option<Asked>> {
        if self.is_next("ALTER POLICY") {
            return Err(refused(
                "ALTER POLICY is not supported: write DROP POLICY and CREATE POLICY in one transaction",
            ));
        }
        let Some(command) = ["CREATE POLICY", "DROP POLICY"].into_iter().find(|command| self.take(command)) else {
            return Ok(None);
        };
        let if_exists = command == "DROP POLICY" && self.take("IF EXISTS");
        let name = self.identifier()?.to_lowercase();
        self.expect("ON")?;
        // To `object_name` a FOR behind it would be an older version.
        let table = match self.reading.language {
            Language::DataFusion => self.object_name()?,
            Language::Spark | Language::Postgres => self.reading.object_name(&self.read(Parser::name)?),
        };
        let table = self.reading.table(&table)?;
        let edit = match command {
            "CREATE POLICY" => RuleEdit::CreatePolicy { name, policy: self.policy()? },
            _ => RuleEdit::DropPolicy { name, if_exists },
        };
        self.expect_end()?;
        Ok(Some(Asked::Change { edit: Edit::Rule { table, edit }, command }))
    }

    /// What follows the name in ALTER TABLE; `None` when that is no rule.
    pub(super) fn table_rule(&mut self) -> Result<Option<RuleEdit>> {
        Ok(Some(if self.take("ENABLE ROW LEVEL SECURITY") {
            RuleEdit::RowSecurity(true)
        } else if self.take("DISABLE ROW LEVEL SECURITY") {
            RuleEdit::RowSecurity(false)
        } else if self.is_next("FORCE ROW LEVEL SECURITY") {
            return Err(refused("policies never count for the owner of a table: give it to another one with OWNER TO"));
        } else if self.take("DROP ROW FILTER") {
            RuleEdit::RowFilter(None)
        } else if self.take("SET ROW FILTER") {
            let function = self.reading.table(&self.object_name()?)?;
            self.expect("ON")?;
            RuleEdit::RowFilter(Some(call(&function, &self.list(Self::identifier)?)))
        } else {
            return self.mask();
        }))
    }

    fn mask(&mut self) -> Result<Option<RuleEdit>> {
        let Ok(start) = self.parser().map(|parser| parser.mark()) else { return Ok(None) };
        let column = if self.take_any(&["ALTER COLUMN", "ALTER"]) { self.identifier().ok() } else { None };
        let mask = match &column {
            Some(_) if self.take("DROP MASK") => None,
            Some(_) if self.is_next("SET MASK (") && self.take("SET MASK") => Some(self.rule_expression()?),
            Some(column) if self.take("SET MASK") => {
                let function = self.reading.table(&self.object_name()?)?;
                let others = if self.take("USING COLUMNS") { self.list(Self::identifier)? } else { Vec::new() };
                Some(call(&function, &[vec![column.clone()], others].concat()))
            }
            _ => {
                self.parser()?.reset(start);
                return Ok(None);
            }
        };
        Ok(column.map(|column| RuleEdit::Mask { column: column.to_lowercase(), mask }))
    }

    fn policy(&mut self) -> Result<Policy> {
        let is_restrictive = !self.take("AS PERMISSIVE") && self.take("AS RESTRICTIVE");
        if !self.take_any(&["FOR SELECT", "FOR ALL"]) && self.is_next("FOR") {
            return Err(refused(ONLY_READS));
        }
        let grantees =
            if self.take("TO") { self.list(Self::grantee)?.into_iter().collect() } else { BTreeSet::from([None]) };
        let condition = if self.take("USING") { Some(self.rule_expression()?) } else { None };
        let condition = condition.filter(|_| !self.is_next("WITH CHECK")).ok_or_else(|| refused(ONLY_READS))?;
        Ok(Policy { is_restrictive, grantees, condition })
    }

    /// As in GRANT, the case of a name counts in quotes alone.
    fn grantee(&mut self) -> Result<Grantee> {
        if ["CURRENT_USER", "CURRENT_ROLE", "SESSION_USER"].iter().any(|word| self.is_next(word)) {
            return Err(self.unsupported("TO takes the names of users and roles, or PUBLIC"));
        }
        if self.take("PUBLIC") {
            return Ok(None);
        }
        let is_quoted = self.peek().starts_with(['`', '"']);
        self.identifier().map(|name| Some(if is_quoted { name } else { name.to_lowercase() }))
    }

    /// One in parentheses.
    fn rule_expression(&mut self) -> Result<Expression> {
        let language = self.reading.language;
        if language == Language::DataFusion {
            return Err(refused(
                "policies and masks are written in PostgreSQL's or Spark's SQL: use psql, `lake sql` or PySpark",
            ));
        }
        self.expect("(")?;
        let (_, text) = self.read_with_text(Parser::expression)?;
        self.expect(")")?;
        Ok(Expression { text, language })
    }
}

/// Stored functions are in Spark's SQL, whatever the language of the statement is.
fn call(function: &TableName, columns: &[String]) -> Expression {
    let quoted = |name: &str| format!("`{}`", name.replace('`', "``"));
    let arguments: Vec<String> = columns.iter().map(|column| quoted(column)).collect();
    let schema = if function.schema.is_empty() { PUBLIC } else { &function.schema };
    let text = format!("{}.{}({})", quoted(schema), quoted(&function.table), arguments.join(", "));
    Expression { text, language: Language::Spark }
}

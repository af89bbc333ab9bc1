//! PRIMARY KEY, UNIQUE and CHECK in PostgreSQL's CREATE TABLE. Pure.

use lake_engine_base::{EngineError, Result};
use lake_engine_delta::schema::constraints::CONSTRAINT;
use lake_syntax::{Parser, portable_sql};

use super::create::TableClauses;
use super::cursor::Cursor;
use crate::statement::refused;

const STARTS: [&str; 6] = ["CONSTRAINT", "PRIMARY KEY", "UNIQUE", "CHECK", "FOREIGN KEY", "REFERENCES"];
const CHECK_USAGE: &str = "CHECK takes columns, constants, comparisons, +, -, * and length(): add another condition with `lake sql` or PySpark";

#[derive(Debug, Clone)]
pub(crate) struct UniqueKey {
    pub(crate) name: String,
    pub(crate) columns: Vec<String>,
    pub(crate) is_primary: bool,
}

impl Cursor<'_> {
    pub(super) fn is_at_constraint(&self) -> bool {
        self.is_postgres() && STARTS.iter().any(|words| self.is_next(words))
    }

    /// One constraint of the table, or of the `column` that it follows.
    pub(super) fn postgres_constraint(
        &mut self,
        table: &str,
        column: Option<&str>,
        clauses: &mut TableClauses,
    ) -> Result<()> {
        let written = self.take("CONSTRAINT").then(|| self.identifier()).transpose()?;
        if self.take("CHECK") {
            let usual = [Some(table), column, Some("check")].into_iter().flatten().collect::<Vec<_>>().join("_");
            let (name, condition) = (clauses.constraint_name(written, &usual)?, self.portable_check()?);
            clauses.properties.insert(format!("{CONSTRAINT}{name}"), condition);
            return Ok(());
        }
        let is_primary = self.take("PRIMARY KEY");
        if !is_primary && !self.take("UNIQUE") {
            return Err(
                self.unsupported("a table takes PRIMARY KEY, UNIQUE and CHECK, and no foreign keys: leave this out")
            );
        }
        let columns = column.map_or_else(|| self.list(Self::identifier), |column| Ok(vec![column.to_owned()]))?;
        if columns.is_empty() || (is_primary && clauses.keys.iter().any(|key| key.is_primary)) {
            return Err(EngineError::invalid("sql-plan", "a key has columns, and a table at most one primary key"));
        }
        let usual = if is_primary { format!("{table}_pkey") } else { format!("{table}_{}_key", columns.join("_")) };
        let name = clauses.constraint_name(written, &usual)?;
        clauses.keys.push(UniqueKey { name, columns, is_primary });
        Ok(())
    }

    /// `(condition)` in Spark's SQL. NULL violates a constraint of Delta Lake, and none of PostgreSQL.
    pub(super) fn portable_check(&mut self) -> Result<String> {
        self.expect("(")?;
        let condition = self.read(Parser::expression)?;
        self.expect(")")?;
        let text = portable_sql(self.parser()?.tree(), condition).ok_or_else(|| refused(CHECK_USAGE))?;
        Ok(format!("coalesce({text}, true)"))
    }
}

impl TableClauses {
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
        free.ok_or_else(|| EngineError::invalid("sql-plan", "two constraints have one name: rename one"))
    }

    /// Spells the columns of keys as they are declared, and makes those of the primary key NOT NULL.
    pub(super) fn resolve_keys(&mut self) -> Result<()> {
        if !self.keys.is_empty() && self.location.is_some() {
            return Err(refused("a table with a LOCATION has no keys, because other programs would not check them"));
        }
        for key in &mut self.keys {
            for name in &mut key.columns {
                let Some(column) = self.columns.iter_mut().find(|column| column.name.eq_ignore_ascii_case(name)) else {
                    let message = format!("column \"{name}\" named in key does not exist [42703]");
                    return Err(EngineError::invalid("sql-plan", message));
                };
                column.is_required |= key.is_primary;
                name.clone_from(&column.name);
            }
        }
        Ok(())
    }
}

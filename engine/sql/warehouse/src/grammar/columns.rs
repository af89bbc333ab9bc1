//! The actions on columns of PostgreSQL's ALTER TABLE, of which one statement may have several. Pure.

use lake_engine_base::Result;
use lake_pg_values::Modifier;
use lake_syntax::{DataType, Expression, Parser, Tree};

use super::alter::Alteration;
use super::create::ColumnClauses;
use super::cursor::{ColumnType, Cursor};

const STORED_PRECISION: u8 = 6;
const VERBS: [&str; 3] = ["ADD", "ALTER", "DROP"];
/// What follows a verb in other actions, and in Spark's lists of columns.
const OTHERS: [&str; 10] = [
    "(",
    "CHECK",
    "COLUMN (",
    "COLUMNS",
    "CONSTRAINT",
    "EXCLUDE USING",
    "FOREIGN KEY",
    "PARTITION",
    "PRIMARY KEY",
    "UNIQUE",
];

impl Cursor<'_> {
    pub(super) fn is_at_column_action(&self) -> bool {
        VERBS.iter().any(|verb| self.is_next(verb)) && !self.is_at_other_action()
    }

    /// Actions with commas between them. One without a verb has that of the one before.
    pub(super) fn column_actions(&mut self) -> Result<Alteration> {
        let (mut parts, mut verb) = (Vec::new(), "");
        while parts.is_empty() || self.take(",") {
            if self.is_at_other_action() {
                return Err(
                    self.unsupported("only actions on columns share an ALTER TABLE: write a statement for this one")
                );
            }
            verb = VERBS.into_iter().find(|verb| self.take(verb)).unwrap_or(verb);
            self.take("COLUMN");
            parts.push(match verb {
                "ADD" if self.take("IF NOT EXISTS") => Alteration::AddMissingColumn(Box::new(self.added_column()?)),
                "ADD" => Alteration::AddColumns(vec![self.added_column()?]),
                "DROP" => self.dropped_column()?,
                _ => self.altered_column()?,
            });
        }
        if parts.iter().all(|part| matches!(part, Alteration::AddColumns(_))) {
            return Ok(Alteration::AddColumns(parts.iter().flat_map(Alteration::typed_columns).collect()));
        }
        // As in PostgreSQL, columns are dropped first, so that a new one can have the name of a dropped one.
        parts.sort_by_key(|part| !matches!(part, Alteration::DropColumns { .. }));
        Ok(<[Alteration; 1]>::try_from(parts).map_or_else(Alteration::Columns, |[only]| only))
    }

    /// Takes PostgreSQL's `DEFAULT NULL`, which is to have no default. pg_dump writes it with a cast.
    pub(super) fn take_null_default(&mut self) -> Result<bool> {
        let is_there = self.is_postgres() && self.take("DEFAULT NULL");
        if is_there && self.take("::") {
            self.data_type()?;
        }
        Ok(is_there)
    }

    /// USING after the new type of a column, if that is next.
    pub(super) fn conversion(&mut self) -> Result<Option<Expression>> {
        if !(self.is_postgres() && self.take("USING")) {
            return Ok(None);
        }
        let (written, mut tree) = (self.read(Parser::expression)?, Tree::default());
        let root = tree.graft_expr(self.parser()?.tree(), written);
        Ok(Some(Expression { tree, root }))
    }

    fn is_at_other_action(&self) -> bool {
        VERBS.iter().any(|verb| OTHERS.iter().any(|words| self.is_next(&format!("{verb} {words}"))))
    }

    /// Views find columns by name when they are read, so CASCADE drops none.
    fn dropped_column(&mut self) -> Result<Alteration> {
        let (if_exists, columns) = (self.take("IF EXISTS"), vec![self.column_path()?]);
        self.take_any(&["CASCADE", "RESTRICT"]);
        Ok(Alteration::DropColumns { columns, if_exists })
    }
}

impl ColumnClauses {
    /// The precision of a `timestamp(p)`, if that is less than what tables store.
    pub(crate) fn modifier(&self) -> Option<Modifier> {
        let ColumnType::Tree(written, _) = &self.data_type else { return None };
        let element = if let DataType::Array(element) = written { element.as_ref() } else { written };
        let DataType::Named(named) = element else { return None };
        let digits = u8::try_from(*named.modifiers.first()?).ok()?;
        (named.name.starts_with("timestamp") && digits < STORED_PRECISION).then_some(Modifier::Precision(digits))
    }
}

//! ALTER TABLE. Pure.

use std::collections::BTreeMap;

use lake_engine_base::Result;
use lake_engine_delta::schema::definition::{COMMENT, ColumnPosition};
use lake_engine_iceberg::partition::HiddenField;
use lake_engine_tables::catalog::{Edit, User};
use lake_job::TableName;

use super::create::{ColumnClauses, NO_KEYS, without_rows};
use super::cursor::Cursor;
use crate::grants::only;
use crate::statement::{Asked, refused, unless};

const USAGE: &str = "ALTER TABLE takes RENAME TO, OWNER TO, CLUSTER BY, SET or UNSET TBLPROPERTIES, ADD or DROP CONSTRAINT, and \
                     ADD, ALTER, RENAME or DROP COLUMN";
const COLUMN_USAGE: &str =
    "ALTER COLUMN takes COMMENT, TYPE, SET or DROP NOT NULL, SET or DROP DEFAULT, FIRST and AFTER";

/// A change of a table's metadata. A column is a path, which may lead into structs.
#[derive(Debug, Clone)]
pub(crate) enum Alteration {
    AddColumns(Vec<ColumnClauses>),
    /// ADD COLUMN IF NOT EXISTS
    AddMissingColumn(Box<ColumnClauses>),
    DropColumns {
        columns: Vec<Vec<String>>,
        if_exists: bool,
    },
    RenameColumn {
        column: Vec<String>,
        to: String,
    },
    MoveColumn {
        column: Vec<String>,
        position: ColumnPosition,
    },
    CommentOnColumn {
        column: Vec<String>,
        comment: Option<String>,
    },
    /// Its type, and as Hive writes it also its comment and position.
    ChangeColumn(Box<ColumnClauses>),
    SetDefault {
        column: Vec<String>,
        value: Option<String>,
    },
    /// Alterations of several columns.
    Columns(Vec<Alteration>),
    SetNotNull(Vec<String>),
    DropNotNull(Vec<String>),
    /// The transform that is dropped, and the one that is added.
    Partitioning(Option<HiddenField>, Option<HiddenField>),
    Comment(Option<String>),
    SetProperties(BTreeMap<String, String>),
    UnsetProperties(Vec<String>),
    AddConstraint {
        name: String,
        condition: String,
    },
    DropConstraint {
        name: String,
        if_exists: bool,
    },
    ClusterBy(Vec<String>),
}

impl Alteration {
    /// Those that it consists of.
    pub(crate) fn parts(&self) -> &[Self] {
        if let Self::Columns(parts) = self { parts } else { std::slice::from_ref(self) }
    }

    /// Whether PostgreSQL's language may write all rows anew for it.
    pub(crate) fn may_rewrite(&self) -> bool {
        self.parts()
            .iter()
            .any(|part| matches!(part, Self::DropColumns { .. } | Self::RenameColumn { .. } | Self::ChangeColumn(_)))
    }

    /// The columns that it gives a type, in the order of its query.
    pub(crate) fn typed_columns(&self) -> Vec<ColumnClauses> {
        match self {
            Self::AddColumns(columns) => columns.clone(),
            Self::ChangeColumn(column) | Self::AddMissingColumn(column) => vec![ColumnClauses::clone(column)],
            Self::Columns(parts) => parts.iter().flat_map(Self::typed_columns).collect(),
            _ => Vec::new(),
        }
    }
}

impl Cursor<'_> {
    /// What follows ALTER TABLE.
    pub(super) fn alter_table(&mut self) -> Result<Asked> {
        let otherwise = unless(self.take("IF EXISTS"));
        self.take("ONLY");
        let (name, is_temporary) = self.altered_name()?;
        if self.take_any(&["RENAME TO", "RENAME AS"]) {
            let written = self.object_name()?;
            let mut to = self.reading.table(&written)?;
            if written.0.len() == 1 {
                to = TableName { schema: name.schema.clone(), ..to };
            }
            return Ok(Asked::Rename { from: name, to, otherwise, is_temporary });
        }
        if self.take("RECOVER PARTITIONS") {
            return Ok(Asked::Refresh(name));
        }
        if self.take("OWNER TO") {
            if ["CURRENT_USER", "CURRENT_ROLE", "SESSION_USER"].iter().any(|word| self.is_next(word)) {
                return Err(self.unsupported("OWNER TO takes the name of a user"));
            }
            let edit = Edit::Own { name, owner: User::Named(only(&self.object_name()?)?) };
            return Ok(Asked::Change { edit, command: "ALTER TABLE" });
        }
        if let Some(edit) = self.table_rule()? {
            return Ok(Asked::Change { edit: Edit::Rule { table: name, edit }, command: "ALTER TABLE" });
        }
        let alteration = self.alteration()?;
        if let Alteration::CommentOnColumn { column, comment } = &alteration
            && column.len() == 1
        {
            let edit = Edit::CommentOnColumn { name, column: column.concat(), comment: comment.clone() };
            return Ok(Asked::Change { edit, command: "ALTER TABLE" });
        }
        let typed = alteration.typed_columns();
        let query = (!typed.is_empty()).then(|| without_rows(&typed)).transpose()?;
        Ok(Asked::Alter { name, alteration, query, otherwise })
    }

    fn alteration(&mut self) -> Result<Alteration> {
        if self.is_postgres() && self.is_at_column_action() {
            return self.column_actions();
        }
        if self.is_postgres() && (self.is_next("ADD PRIMARY KEY") || self.is_next("ADD UNIQUE")) {
            return Err(refused(NO_KEYS));
        }
        let field = |cursor: &mut Self| cursor.identifier().and_then(|name| cursor.transform(name)).map(Some);
        if self.take("ADD PARTITION FIELD") {
            return Ok(Alteration::Partitioning(None, field(self)?));
        } else if self.take("DROP PARTITION FIELD") {
            return Ok(Alteration::Partitioning(field(self)?, None));
        } else if self.take("REPLACE PARTITION FIELD") {
            return Ok(Alteration::Partitioning(field(self)?, self.expect("WITH").and_then(|()| field(self))?));
        }
        let others = ["ADD PARTITION", "ADD IF NOT", "ADD PRIMARY KEY", "ADD FOREIGN KEY", "ADD UNIQUE", "ADD CHECK"];
        if others.iter().any(|words| self.is_next(words)) {
            return Err(refused(USAGE));
        }
        Ok(if self.take("SET TBLPROPERTIES") {
            Alteration::SetProperties(self.properties()?)
        } else if self.take("UNSET TBLPROPERTIES") {
            self.take("IF EXISTS");
            Alteration::UnsetProperties(self.list(Self::property_word)?)
        } else if self.take("SET LOCATION") {
            return Err(refused(
                "SET LOCATION is not supported: write DROP TABLE, and then CREATE TABLE … LOCATION '…'",
            ));
        } else if self.take("CLUSTER BY") {
            Alteration::ClusterBy(self.cluster_columns()?)
        } else if self.take("ADD CONSTRAINT") {
            let (name, condition) = self.constraint()?;
            Alteration::AddConstraint { name, condition }
        } else if self.take("DROP CONSTRAINT") {
            Alteration::DropConstraint { if_exists: self.take("IF EXISTS"), name: self.identifier()?.to_lowercase() }
        } else if self.take_any(&["ADD COLUMNS", "ADD COLUMN", "ADD"]) {
            Alteration::AddColumns(self.list(Self::added_column)?)
        } else if self.take_any(&["DROP COLUMNS", "DROP COLUMN"]) {
            Alteration::DropColumns { if_exists: self.take("IF EXISTS"), columns: self.list(Self::column_path)? }
        } else if self.take("RENAME COLUMN") || (self.is_postgres() && self.take("RENAME")) {
            let column = self.column_path()?;
            self.expect("TO")?;
            Alteration::RenameColumn { column, to: self.identifier()? }
        } else if self.take_any(&["ALTER", "CHANGE"]) {
            self.take("COLUMN");
            match <[Alteration; 1]>::try_from(self.list(Self::altered_column)?) {
                Ok([only]) => only,
                Err(several) => Alteration::Columns(several),
            }
        } else {
            return Err(self.unsupported(USAGE));
        })
    }

    pub(super) fn added_column(&mut self) -> Result<ColumnClauses> {
        // PostgreSQL repeats these words for each column.
        self.take_any(&["ADD COLUMN", "ADD"]);
        if self.is_next("IF NOT EXISTS") {
            return Err(refused("ADD COLUMN takes no IF NOT EXISTS: look at the columns of the table first"));
        }
        let mut parent = self.column_path()?;
        let mut column = self.column(parent.pop().unwrap_or_default())?;
        if column.is_required || column.metadata.iter().any(|(key, _)| *key != COMMENT) {
            return Err(refused(
                "rows that are there have NULL in a new column: leave out NOT NULL, DEFAULT and GENERATED",
            ));
        }
        if column.annotations.is_some() {
            return Err(refused("only CREATE TABLE takes METADATA: leave it out"));
        }
        column.parent = parent;
        column.position = self.position()?;
        Ok(column)
    }

    pub(super) fn altered_column(&mut self) -> Result<Alteration> {
        let column = self.column_path()?;
        Ok(if self.take("COMMENT") {
            Alteration::CommentOnColumn { column, comment: Some(self.string()?) }
        } else if self.take("SET NOT NULL") {
            Alteration::SetNotNull(column)
        } else if self.take("DROP NOT NULL") {
            Alteration::DropNotNull(column)
        } else if self.is_postgres()
            && self.is_next("SET DEFAULT NULL")
            && self.take("SET")
            && self.take_null_default()?
        {
            Alteration::SetDefault { column, value: None }
        } else if self.take("SET DEFAULT") {
            Alteration::SetDefault { column, value: Some(self.expression()?) }
        } else if self.take("DROP DEFAULT") {
            Alteration::SetDefault { column, value: None }
        } else if !self.is_at_end()
            && (self.is_next("SET DATA") || !["FIRST", "AFTER", "SET", "DROP"].iter().any(|word| self.is_next(word)))
        {
            Alteration::ChangeColumn(Box::new(self.changed_column(column)?))
        } else {
            Alteration::MoveColumn { column, position: self.position()?.ok_or_else(|| self.unsupported(COLUMN_USAGE))? }
        })
    }

    /// `TYPE INT`, or Hive's `name INT COMMENT '…' AFTER other`.
    fn changed_column(&mut self, mut parent: Vec<String>) -> Result<ColumnClauses> {
        let name = parent.pop().unwrap_or_default();
        if !self.take_any(&["TYPE", "SET DATA TYPE"]) && !self.identifier()?.eq_ignore_ascii_case(&name) {
            return Err(refused(&format!("{COLUMN_USAGE}; RENAME COLUMN gives a column another name")));
        }
        let column = self.column(name)?;
        if column.is_required || column.annotations.is_some() || column.metadata.iter().any(|(key, _)| *key != COMMENT)
        {
            return Err(refused(COLUMN_USAGE));
        }
        Ok(ColumnClauses { parent, position: self.position()?, conversion: self.conversion()?, ..column })
    }

    fn position(&mut self) -> Result<Option<ColumnPosition>> {
        if self.take("AFTER") {
            return Ok(Some(ColumnPosition::After(self.identifier()?)));
        }
        Ok(self.take("FIRST").then_some(ColumnPosition::First))
    }
}

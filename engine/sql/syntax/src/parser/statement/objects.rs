//! DROP, TRUNCATE and COMMENT, and the statements about schemas. Pure.

use super::{Parser, SCHEMA_WORDS};
use crate::error::Result;
use crate::{CommentTarget, CreateSchema, DropBehavior, DropRelations, DropSchema, RelationKind, StatementKind};

impl Parser<'_> {
    /// What follows DROP; `None` for a kind of object that there is none of.
    pub(super) fn drop(&mut self) -> Result<Option<StatementKind>> {
        if self.accept("POLICY") {
            return self.drop_policy().map(Some);
        }

        if self.accept_any(&SCHEMA_WORDS) {
            let schema =
                DropSchema { if_exists: self.accept("IF EXISTS"), name: self.name()?, is_cascade: self.cascades() };
            self.accept("PURGE");
            if self.is_at(",") {
                return Err(self.refusal("DROP takes one name at a time"));
            }
            return Ok(Some(StatementKind::DropSchema(schema)));
        }
        if self.dialect == crate::Dialect::Version1 {
            self.accept("TEMPORARY");
        }
        let kinds = [RelationKind::Table, RelationKind::View, RelationKind::MaterializedView];
        let kind = kinds.into_iter().find(|kind| self.accept(kind.keyword()));
        let Some(kind) = kind.filter(|kind| self.is_postgres() || *kind != RelationKind::MaterializedView) else {
            return Ok(None);
        };
        Ok(Some(StatementKind::Drop(DropRelations {
            kind,
            if_exists: self.accept("IF EXISTS"),
            names: self.items(Self::table_name)?,
            behavior: self.choose(&[("RESTRICT", DropBehavior::Restrict), ("CASCADE", DropBehavior::Cascade)]),
            is_purge: self.accept("PURGE"),
        })))
    }

    pub(super) fn truncate(&mut self) -> Result<StatementKind> {
        self.with_usage(
            "TRUNCATE takes one table, and no partition: DELETE FROM … WHERE removes some rows",
            |parser| {
                parser.accept("TABLE");
                parser.accept("ONLY");
                let name = parser.table_name()?;
                // Tables have no children, sequences or foreign keys.
                parser.accept("*");
                parser.accept_any(&["RESTART IDENTITY", "CONTINUE IDENTITY"]);
                parser.cascades();
                Ok(StatementKind::Truncate(name))
            },
        )
    }

    pub(super) fn comment(&mut self) -> Result<StatementKind> {
        self.accept("IF EXISTS");
        self.expect("ON")?;
        let target = if self.accept_any(&["TABLE", "MATERIALIZED VIEW"]) {
            CommentTarget::Table(self.table_name()?)
        } else if self.accept("VIEW") {
            CommentTarget::View(self.table_name()?)
        } else if self.accept_any(&SCHEMA_WORDS) {
            CommentTarget::Schema(self.name()?)
        } else if let Some(mut table) = self.clause("COLUMN", Self::name)? {
            let column = table.pop().unwrap_or_default();
            CommentTarget::Column(table, column)
        } else {
            return Err(self.refuse_next("COMMENT ON takes a TABLE, VIEW, COLUMN or SCHEMA"));
        };
        self.expect("IS")?;
        let comment = if self.accept("NULL") { None } else { Some(self.token_value()?) };
        // To PostgreSQL an empty comment is none.
        Ok(StatementKind::Comment(target, comment.filter(|comment| !(self.is_postgres() && comment.is_empty()))))
    }

    pub(super) fn create_schema(&mut self) -> Result<StatementKind> {
        let mut schema =
            CreateSchema { if_not_exists: self.accept("IF NOT EXISTS"), name: self.name()?, ..CreateSchema::default() };
        while !self.is_at_statement_end() {
            if schema.comment.is_none() && self.accept("COMMENT") {
                schema.comment = Some(self.string()?);
            } else if schema.location.is_none() && self.accept_any(&["LOCATION", "MANAGED LOCATION"]) {
                schema.location = Some(self.string()?);
            } else if self.accept_any(&["WITH DBPROPERTIES", "WITH PROPERTIES", "WITH", "OPTIONS"]) {
                schema.properties.extend(self.properties()?);
            } else {
                return Err(self.refuse_next("CREATE SCHEMA takes a name, COMMENT, LOCATION and WITH DBPROPERTIES"));
            }
        }
        Ok(StatementKind::CreateSchema(schema))
    }

    pub(super) fn alter_schema(&mut self) -> Result<StatementKind> {
        let name = self.name()?;
        if !self.accept_any(&["SET DBPROPERTIES", "SET PROPERTIES"]) {
            return Err(self.refuse_next("ALTER SCHEMA takes SET DBPROPERTIES"));
        }
        Ok(StatementKind::AlterSchema(name, self.properties()?))
    }

    /// What follows USE. A schema may be called like a keyword.
    pub(super) fn use_namespace(&mut self) -> Result<StatementKind> {
        if !self.ahead(1).is_any(&["", ";", "."]) {
            if let Some(catalog) = self.clause("CATALOG", Self::identifier)? {
                return Ok(StatementKind::UseCatalog(catalog));
            }
            self.accept_any(&SCHEMA_WORDS);
        }
        self.name().map(StatementKind::UseSchema)
    }
}

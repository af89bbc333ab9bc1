//! ALTER TABLE, DROP, COMMENT, views and schemas. Pure.

use lake_engine_base::Result;
use lake_engine_delta::schema::protocol::ProtocolChange;
use lake_engine_tables::catalog::{CreateMode, Edit, SchemaOptions, User};
use lake_job::{Language, TableName};
use lake_syntax as ast;
use lake_syntax::{
    AlterAction, AlterTable, Alteration, CommentTarget, CreateView, DropBehavior, DropRelations, GLOBAL_TEMP, Name,
    Properties, RelationKind, Statement, ViewBody, ViewOptions,
};

use super::maintenance::{protocol_change, protocol_upgrade};
use super::tables::without_rows;
use super::{Binder, needs_spark};
use crate::statement::bound::{
    BoundStatement, CreateSchema, RelationCommand, TableSchemas, Verb, ViewClauses, refused,
};
use crate::statement::query::Query;

impl Binder<'_> {
    pub(super) fn alter_table(self, alter: AlterTable, statement: &Statement) -> Result<BoundStatement> {
        // Either keyword takes a table or a view.
        let AlterTable { is_view: _, name: written, if_exists, action } = alter;
        let name = self.table(&written)?;
        let edit = match action {
            AlterAction::Rename(to) => {
                let to = Binder { schema: &name.schema, ..self }.table(&to)?;
                let is_temporary = self.may_be_temporary(&written, &name);
                return Ok(BoundStatement::Rename { from: name, to, if_exists, is_temporary });
            }
            AlterAction::Owner(owner) => Edit::Own { name, owner: User::Named(owner) },
            AlterAction::Rule(rule) => Edit::Rule { table: name, edit: self.rule(rule, statement)? },
            AlterAction::DropFeature(feature) => return Ok(protocol_change(name, ProtocolChange::Drop(feature))),
            AlterAction::Metadata(Alteration::SetProperties(properties))
                if self.language == Language::Spark
                    && !if_exists
                    && let Some(upgrade) = protocol_upgrade(&properties) =>
            {
                return Ok(protocol_change(name, upgrade));
            }
            AlterAction::Metadata(Alteration::CommentOnColumn { column, comment }) if column.len() == 1 => {
                Edit::CommentOnColumn { name, column: column.concat(), comment }
            }
            AlterAction::Metadata(alteration) => {
                let typed = alteration.typed_columns();
                let query = (!typed.is_empty()).then(|| without_rows(&typed)).transpose()?;
                return Ok(BoundStatement::AlterTable { name, alteration, query, if_exists });
            }
        };
        Ok(BoundStatement::EditCatalog { edit, command: "ALTER TABLE" })
    }

    pub(super) fn create_view(self, view: CreateView, statement: Statement) -> Result<BoundStatement> {
        let CreateView { mode, name: written, is_temporary, options, body } = view;
        let ViewOptions { columns, column_comments, comment, properties, is_materialized, has_no_data } = options;
        let name = self.table(&written)?;
        let must_exist = mode == ast::CreateMode::Replace;
        let is_temporary = is_temporary || (must_exist && self.may_be_temporary(&written, &name));
        let (definition, query) = match body {
            ViewBody::Sql { root, name: _, query } => {
                (statement.bound_sql(0..query.end).trim().to_owned(), Query::tree(statement.tree, root))
            }
            ViewBody::Embedded { root, name, query } => {
                let definition = format!("CREATE VIEW {}AS {}", statement.bound_sql(name), statement.bound_sql(query));
                (definition, Query::tree(statement.tree, root))
            }
            ViewBody::Frame(root) => {
                let query = ast::Query { tree: statement.tree, root };
                (query.encode_with_comment(&statement.text), query.into())
            }
            // Without a path it has no rows, in any format.
            ViewBody::Source { columns, format: _, options: None } if !columns.is_empty() => {
                (statement.text.to_string(), without_rows(&columns)?)
            }
            ViewBody::Source { columns: _, format: _, options: _ } => return Err(needs_spark("CREATE VIEW … USING")),
        };
        let table_schemas = TableSchemas::new();
        let clauses = ViewClauses {
            definition,
            columns,
            column_comments,
            comment,
            properties,
            table_schemas,
            is_materialized,
            has_no_data,
            must_exist,
        };
        Ok(BoundStatement::CreateView {
            name,
            query,
            clauses: Box::new(clauses),
            mode: create_mode(mode),
            is_temporary,
        })
    }

    /// Whether the name after ALTER can be that of a temporary view.
    fn may_be_temporary(self, written: &Name, name: &TableName) -> bool {
        self.language == Language::Spark && (written.len() == 1 || name.schema == GLOBAL_TEMP)
    }

    pub(super) fn drop(
        self,
        DropRelations { kind, names, if_exists, behavior, is_purge }: DropRelations,
    ) -> Result<BoundStatement> {
        let (is_purge, is_restrict) =
            (is_purge && kind == RelationKind::Table, behavior == Some(DropBehavior::Restrict));
        if is_purge && is_restrict {
            return Err(refused("DROP TABLE takes RESTRICT or PURGE: leave one out"));
        }
        if (is_restrict && names.len() == 1) || (self.language == Language::Postgres && !is_purge) {
            return self.relation_command(Verb::Drop { kind, if_exists, behavior }, &names);
        }
        let [name] = names.as_slice() else { return Err(refused("DROP takes one name at a time")) };
        let name = self.table(name)?;
        Ok(match kind {
            RelationKind::View => {
                BoundStatement::EditCatalog { edit: Edit::DropView { name, if_exists }, command: "DROP VIEW" }
            }
            RelationKind::Table | RelationKind::MaterializedView => {
                BoundStatement::DropTable { name, if_exists, is_purge }
            }
        })
    }

    pub(super) fn relation_command(self, verb: Verb, names: &[Name]) -> Result<BoundStatement> {
        let targets = names.iter().map(|name| self.table(name)).collect::<Result<_>>()?;
        Ok(BoundStatement::Relations(Box::new(RelationCommand { verb, targets })))
    }

    pub(super) fn create_schema(self, schema: ast::CreateSchema) -> Result<BoundStatement> {
        let ast::CreateSchema { name, if_not_exists, comment, location, mut properties } = schema;
        check_schema_properties(&properties)?;
        let comment = comment.or(properties.remove("comment"));
        let name = self.schema_name(&name)?;
        Ok(BoundStatement::CreateSchema(CreateSchema {
            name,
            mode: if if_not_exists { CreateMode::IfNotExists } else { CreateMode::Create },
            comment,
            location,
            properties,
        }))
    }

    pub(super) fn alter_schema(self, name: &Name, properties: Properties) -> Result<BoundStatement> {
        check_schema_properties(&properties)?;
        let edit = Edit::SetSchemaOptions {
            name: self.schema_name(name)?,
            options: SchemaOptions { location: None, properties },
        };
        Ok(BoundStatement::EditCatalog { edit, command: "ALTER SCHEMA" })
    }

    pub(super) fn comment(self, target: CommentTarget, comment: Option<String>) -> Result<BoundStatement> {
        let edit = match target {
            CommentTarget::Table(name) => Edit::CommentOnTable { name: self.table(&name)?, comment },
            CommentTarget::View(name) => Edit::CommentOnView { name: self.table(&name)?, comment },
            CommentTarget::Schema(name) => Edit::CommentOnSchema { name: self.schema_name(&name)?, comment },
            CommentTarget::Column(table, column) => {
                Edit::CommentOnColumn { name: self.table(&table)?, column, comment }
            }
        };
        Ok(BoundStatement::EditCatalog { edit, command: "COMMENT" })
    }
}

pub(super) const fn create_mode(mode: ast::CreateMode) -> CreateMode {
    match mode {
        ast::CreateMode::Create => CreateMode::Create,
        ast::CreateMode::IfNotExists => CreateMode::IfNotExists,
        ast::CreateMode::OrReplace | ast::CreateMode::Replace => CreateMode::OrReplace,
    }
}

fn check_schema_properties(properties: &Properties) -> Result<()> {
    if properties.keys().any(|key| key.eq_ignore_ascii_case("location")) {
        return Err(refused("'location' is no property of a schema: write CREATE SCHEMA … LOCATION '…'"));
    }
    Ok(())
}

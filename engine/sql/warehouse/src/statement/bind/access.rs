//! GRANT and REVOKE, roles, policies and masks. Pure.

use std::collections::BTreeSet;

use lake_engine_base::Result;
use lake_engine_tables::catalog::{Edit, Expression, Grant, Policy, Right, RuleEdit, Scope};
use lake_job::Language;
use lake_syntax as ast;
use lake_syntax::{
    AccessStatement, GrantObjects, Name, Principal, Privilege, RuleAction, RuleExpression, Statement, quote_name,
};

use super::Binder;
use crate::statement::bound::{BoundStatement, PUBLIC, Show, in_names, refused};

impl Binder<'_> {
    pub(super) fn access(self, access: AccessStatement, statement: &Statement) -> Result<BoundStatement> {
        let (edit, command) = match access {
            AccessStatement::Grant(grant) => {
                return self.grant(grant).map(|(grant, within)| BoundStatement::Grant { grant, within });
            }
            AccessStatement::Revoke(grant) => return self.revoke(grant),
            AccessStatement::SetRole(role) => return Ok(BoundStatement::SetRole(role)),
            AccessStatement::CreateRole { name, if_not_exists } => {
                return Ok(BoundStatement::CreateRole { name, if_not_exists });
            }
            AccessStatement::CreatePolicy { name, table, is_restrictive, grantees, condition } => {
                let condition = self.rule_expression(RuleExpression::Sql(condition), statement)?;
                let policy = Policy { is_restrictive, grantees: grantees.into_iter().collect(), condition };
                (
                    Edit::Rule { table: self.table(&table)?, edit: RuleEdit::CreatePolicy { name, policy } },
                    "CREATE POLICY",
                )
            }
            AccessStatement::DropPolicy { name, table, if_exists } => (
                Edit::Rule { table: self.table(&table)?, edit: RuleEdit::DropPolicy { name, if_exists } },
                "DROP POLICY",
            ),
        };
        Ok(BoundStatement::EditCatalog { edit, command })
    }

    pub(super) fn show_grants(
        self,
        grantee: Option<Principal>,
        objects: Option<GrantObjects>,
    ) -> Result<BoundStatement> {
        let (scopes, within) = objects.map(|objects| self.scopes(objects)).transpose()?.unwrap_or_default();
        if !within.is_empty() {
            return Err(refused("SHOW GRANTS takes ON and a TABLE, SCHEMA or DATABASE"));
        }
        Ok(BoundStatement::Show(Show::Grants { grantee, scopes }, None))
    }

    pub(super) fn rule(self, rule: RuleAction, statement: &Statement) -> Result<RuleEdit> {
        let bind = |expression: Option<RuleExpression>| {
            expression.map(|expression| self.rule_expression(expression, statement)).transpose()
        };
        Ok(match rule {
            RuleAction::RowSecurity(is_enabled) => RuleEdit::RowSecurity(is_enabled),
            RuleAction::RowFilter(filter) => RuleEdit::RowFilter(bind(filter)?),
            RuleAction::Mask { column, mask } => RuleEdit::Mask { column, mask: bind(mask)? },
        })
    }

    fn rule_expression(self, expression: RuleExpression, statement: &Statement) -> Result<Expression> {
        Ok(match expression {
            RuleExpression::Sql(bytes) => Expression { text: statement.bound_sql(bytes), language: self.language },
            // Stored functions are in Spark's SQL, whatever the dialect of the statement is.
            RuleExpression::Call { function, columns } => {
                let function = self.table(&function)?;
                let schema = if function.schema.is_empty() { PUBLIC } else { &function.schema };
                let arguments: Vec<String> = columns.iter().map(|column| quote_name(column)).collect();
                let text = format!("{}.{}({})", quote_name(schema), quote_name(&function.table), arguments.join(", "));
                Expression { text, language: Language::Spark }
            }
        })
    }

    fn revoke(self, grant: ast::Grant) -> Result<BoundStatement> {
        if grant.privileges.iter().flatten().any(|privilege| matches!(privilege, Privilege::Usage)) {
            return Err(refused(
                "a right inside a schema is enough to use it: REVOKE ALL ON SCHEMA, and ON ALL TABLES IN SCHEMA",
            ));
        }
        let (grant, within) = self.grant(grant)?;
        Ok(BoundStatement::Grant { grant: Grant { is_revoked: true, ..grant }, within })
    }

    /// With the schemas of ALL TABLES IN SCHEMA.
    fn grant(self, ast::Grant { privileges, objects, grantees }: ast::Grant) -> Result<(Grant, Vec<String>)> {
        let mut rights = match (&objects, &privileges) {
            (GrantObjects::Roles(_), _) => BTreeSet::from([Right::Member]),
            (_, None) => BTreeSet::from(Right::ALL),
            (_, Some(_)) => BTreeSet::new(),
        };
        let mut columns = BTreeSet::new();
        for privilege in privileges.iter().flatten() {
            match privilege {
                Privilege::Select => rights.extend([Right::Select]),
                Privilege::SelectColumns(names) => columns.extend(names.iter().map(|name| name.to_lowercase())),
                Privilege::Insert => rights.extend([Right::Insert]),
                Privilege::Update => rights.extend([Right::Update]),
                Privilege::Delete => rights.extend([Right::Delete]),
                Privilege::Create => rights.extend([Right::Create]),
                // Scripts for PostgreSQL grant it with each other right, which is enough here.
                Privilege::Usage => {}
            }
        }
        let is_of_tables = matches!(objects, GrantObjects::Tables(_) | GrantObjects::AllTablesInSchemas(_));
        if is_of_tables && rights.remove(&Right::Create) && privileges.is_some() {
            return Err(refused("CREATE is a right to a schema: GRANT CREATE ON SCHEMA … TO …"));
        }
        if !columns.is_empty() && !matches!(objects, GrantObjects::Tables(_)) {
            return Err(refused("columns are granted on single tables and views: GRANT SELECT (a, b) ON gold.t TO …"));
        }
        let (scopes, within) = self.scopes(objects)?;
        Ok((Grant { rights, columns, scopes, grantees, is_revoked: false }, within))
    }

    fn scopes(self, objects: GrantObjects) -> Result<(Vec<Scope>, Vec<String>)> {
        let schema = |name: &Name| Ok(in_names(&self.schema_name(name)?).to_owned());
        let scopes = match objects {
            GrantObjects::AllTablesInSchemas(names) => {
                return Ok((Vec::new(), names.iter().map(schema).collect::<Result<_>>()?));
            }
            GrantObjects::Tables(names) => {
                names.iter().map(|name| self.table(name).map(Scope::Table)).collect::<Result<_>>()?
            }
            GrantObjects::Schemas(names) => {
                names.iter().map(|name| schema(name).map(Scope::Schema)).collect::<Result<_>>()?
            }
            GrantObjects::Database => vec![Scope::Warehouse],
            GrantObjects::Roles(roles) => roles.into_iter().map(Scope::Role).collect(),
        };
        Ok((scopes, Vec::new()))
    }
}

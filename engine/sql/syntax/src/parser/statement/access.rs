//! GRANT and REVOKE, roles, policies, row filters and masks. Pure.

use std::ops::Range;

use super::Parser;
use crate::error::Result;
use crate::lexer::Kind;
use crate::{
    AccessStatement, Dialect, Grant, GrantObjects, Principal, Privilege, RuleAction, RuleExpression, StatementKind,
};

const USAGE: &str = "GRANT and REVOKE take SELECT, INSERT, UPDATE, DELETE, CREATE or ALL, ON a TABLE, SCHEMA, DATABASE or \
    ALL TABLES IN SCHEMA, or a ROLE alone";
const ONLY_READS: &str =
    "a policy is about reading, and users for whom one counts cannot write the table: write FOR SELECT and USING";
/// These say what holds for every role.
const ROLE_OPTIONS: [&str; 8] =
    ["INHERIT", "NOBYPASSRLS", "NOCREATEDB", "NOCREATEROLE", "NOLOGIN", "NOREPLICATION", "NOSUPERUSER", "WITH"];

impl Parser<'_> {
    pub(super) fn grant(&mut self) -> Result<StatementKind> {
        let grant = self.grant_clauses("TO")?;
        if !self.is_at_statement_end() {
            return Err(
                self.refuse_next("only owners and administrators grant rights: leave out what follows the users")
            );
        }
        Ok(StatementKind::Access(AccessStatement::Grant(grant)))
    }

    pub(super) fn revoke(&mut self) -> Result<StatementKind> {
        let grant = self.grant_clauses("FROM")?;
        // Nobody passes a right on, so no other grant depends on this one.
        self.cascades();
        Ok(StatementKind::Access(AccessStatement::Revoke(grant)))
    }

    fn grant_clauses(&mut self, preposition: &str) -> Result<Grant> {
        // PostgreSQL grants a role without saying that it is one.
        let is_of_roles = self.is_at("ROLE") || (self.is_postgres() && !self.tokens.iter().any(|token| token.is("ON")));
        let mut privileges = None;
        let objects = if is_of_roles {
            GrantObjects::Roles(self.list(|parser| {
                parser.accept("ROLE");
                parser.role_name()
            })?)
        } else {
            if !self.accept_any(&["ALL PRIVILEGES", "ALL"]) {
                privileges = Some(self.list(Self::privilege)?);
            }
            self.clause("ON", Self::grant_objects)?.ok_or_else(|| self.refuse_next(USAGE))?
        };
        if !self.accept(preposition) {
            return Err(self.refuse_next(USAGE));
        }
        let grantees = self.list(Self::grantee)?;
        self.clause("GRANTED BY", Self::identifier)?;
        Ok(Grant { privileges, objects, grantees })
    }

    fn privilege(&mut self) -> Result<Privilege> {
        Ok(if self.accept("SELECT") {
            if self.is_at("(") { Privilege::SelectColumns(self.identifier_list()?) } else { Privilege::Select }
        } else if self.is_at_any(&["INSERT (", "UPDATE ("]) {
            return Err(self.refusal("only SELECT is granted on single columns: grant INSERT and UPDATE on the table"));
        } else if self.accept("INSERT") {
            Privilege::Insert
        } else if self.accept("UPDATE") {
            Privilege::Update
        } else if self.accept("DELETE") {
            Privilege::Delete
        } else if self.accept_any(&["CREATE SCHEMA", "CREATE DATABASE", "CREATE"]) {
            Privilege::Create
        } else if self.accept_any(&["USAGE", "CONNECT"]) {
            Privilege::Usage
        } else {
            return Err(self.refuse_next(USAGE));
        })
    }

    pub(super) fn grant_objects(&mut self) -> Result<GrantObjects> {
        Ok(if self.accept_any(&["ALL TABLES IN SCHEMA", "ALL VIEWS IN SCHEMA"]) {
            GrantObjects::AllTablesInSchemas(self.list(Self::name)?)
        } else if self.accept("SCHEMA") {
            GrantObjects::Schemas(self.list(Self::name)?)
        } else if self.accept("DATABASE") {
            self.list(Self::name).map(|_| GrantObjects::Database)?
        } else {
            self.accept_any(&["TABLE", "VIEW"]);
            GrantObjects::Tables(self.list(Self::table_name)?)
        })
    }

    pub(super) fn grantee(&mut self) -> Result<Principal> {
        if self.accept("PUBLIC") {
            return Ok(None);
        }
        if !self.ahead(1).is_any(&["", ";", ",", "ON", "USING"]) {
            self.accept_any(&["USER", "ROLE", "GROUP"]);
        }
        self.role_name().map(Some)
    }

    /// A user or role as the file of users has it.
    pub(super) fn role_name(&mut self) -> Result<String> {
        if self.is_at_any(&["CURRENT_USER", "CURRENT_ROLE", "SESSION_USER"]) {
            return Err(self.refuse_next("this takes the name of a user or role"));
        }
        let is_word = self.ahead(0).kind == Kind::Word;
        let name = self.identifier()?;
        if self.is_at_any(&[".", "@"]) {
            return Err(self.refusal(format!(
                "'{name}{}…' is no user or role: write a name with dots or '@' in quotes",
                self.ahead(0).text
            )));
        }
        Ok(if is_word { name.to_lowercase() } else { name })
    }

    pub(super) fn create_role(&mut self) -> Result<StatementKind> {
        self.with_usage(
            "CREATE ROLE takes a name: GRANT gives it rights and members, and `lake gateway user` makes logins",
            |parser| {
                let role = AccessStatement::CreateRole {
                    if_not_exists: parser.accept("IF NOT EXISTS"),
                    name: parser.role_name()?,
                };
                while parser.accept_any(&ROLE_OPTIONS) {}
                Ok(StatementKind::Access(role))
            },
        )
    }

    pub(super) fn create_policy(&mut self) -> Result<StatementKind> {
        let name = self.identifier()?.to_lowercase();
        self.expect("ON")?;
        let table = self.name()?;
        let is_restrictive = !self.accept("AS PERMISSIVE") && self.accept("AS RESTRICTIVE");
        self.accept_any(&["FOR SELECT", "FOR ALL"]);
        let grantees = self.clause("TO", |parser| parser.items(Self::grantee))?.unwrap_or_else(|| vec![None]);
        let condition = self.clause("USING", Self::rule_expression)?;
        let condition = condition.filter(|_| !self.is_at("WITH CHECK")).ok_or_else(|| self.refusal(ONLY_READS))?;
        Ok(StatementKind::Access(AccessStatement::CreatePolicy { name, table, is_restrictive, grantees, condition }))
    }

    pub(super) fn drop_policy(&mut self) -> Result<StatementKind> {
        let if_exists = self.accept("IF EXISTS");
        let name = self.identifier()?.to_lowercase();
        self.expect("ON")?;
        Ok(StatementKind::Access(AccessStatement::DropPolicy { name, table: self.name()?, if_exists }))
    }

    /// What follows the name in ALTER TABLE; `None`, with nothing read, when that is no rule.
    pub(super) fn rule_action(&mut self) -> Result<Option<RuleAction>> {
        Ok(Some(if self.accept("ENABLE ROW LEVEL SECURITY") {
            RuleAction::RowSecurity(true)
        } else if self.accept("DISABLE ROW LEVEL SECURITY") {
            RuleAction::RowSecurity(false)
        } else if self.is_at("FORCE ROW LEVEL SECURITY") {
            return Err(
                self.refusal("policies never count for the owner of a table: give it to another one with OWNER TO")
            );
        } else if self.accept("DROP ROW FILTER") {
            RuleAction::RowFilter(None)
        } else if let Some(function) = self.clause("SET ROW FILTER", Self::name)? {
            self.expect("ON")?;
            RuleAction::RowFilter(Some(RuleExpression::Call { function, columns: self.items(Self::identifier)? }))
        } else {
            return self.mask();
        }))
    }

    fn mask(&mut self) -> Result<Option<RuleAction>> {
        let verb = 2 + usize::from(self.is_at("ALTER COLUMN"));
        let is_mask = self.ahead(verb).is_any(&["SET", "DROP"]) && self.ahead(verb + 1).is("MASK");
        if !(is_mask && self.accept_any(&["ALTER COLUMN", "ALTER"])) {
            return Ok(None);
        }
        let column = self.identifier()?;
        let mask = self.clause("SET MASK", |parser| {
            if parser.is_at("(") {
                return parser.rule_expression().map(RuleExpression::Sql);
            }
            let function = parser.name()?;
            let others = parser.clause("USING COLUMNS", |parser| parser.items(Self::identifier))?;
            Ok(RuleExpression::Call { function, columns: [vec![column.clone()], others.unwrap_or_default()].concat() })
        })?;
        if mask.is_none() {
            self.expect("DROP MASK")?;
        }
        Ok(Some(RuleAction::Mask { column: column.to_lowercase(), mask }))
    }

    /// The bytes of one in parentheses.
    fn rule_expression(&mut self) -> Result<Range<usize>> {
        if self.dialect == Dialect::Version1 {
            return Err(self.refusal(
                "policies and masks are written in PostgreSQL's or Spark's SQL: use psql, `lake sql` or PySpark",
            ));
        }
        let fragment = self.parenthesized(|parser| parser.fragment(Self::expression))?;
        Ok(fragment.start.offset..fragment.start.offset + fragment.text.len())
    }
}

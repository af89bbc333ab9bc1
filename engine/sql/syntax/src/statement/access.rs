//! Statements about rights, roles, policies and masks. Pure.

use std::ops::Range;

use super::Name;

/// A user or role, whose case counts only in quotes; `None` is PUBLIC.
pub type Principal = Option<String>;

#[derive(Debug, Clone)]
pub enum AccessStatement {
    Grant(Grant),
    Revoke(Grant),
    CreateRole {
        name: String,
        if_not_exists: bool,
    },

    /// `None` goes back to the user who has logged in.
    SetRole(Option<String>),
    /// With the bytes of its condition.
    CreatePolicy {
        name: String,
        table: Name,
        is_restrictive: bool,
        grantees: Vec<Principal>,
        condition: Range<usize>,
    },
    DropPolicy {
        name: String,
        table: Name,
        if_exists: bool,
    },
}

#[derive(Debug, Clone)]
pub struct Grant {
    /// `None` is ALL.
    pub privileges: Option<Vec<Privilege>>,
    pub objects: GrantObjects,
    pub grantees: Vec<Principal>,
}

#[derive(Debug, Clone)]
pub enum Privilege {
    Select,
    SelectColumns(Vec<String>),
    Insert,
    Update,
    Delete,
    Create,
    /// Also CONNECT.
    Usage,
}

#[derive(Debug, Clone)]
pub enum GrantObjects {
    Tables(Vec<Name>),
    AllTablesInSchemas(Vec<Name>),
    Schemas(Vec<Name>),
    /// There is one, whatever its name.
    Database,
    Roles(Vec<String>),
}

/// What ALTER TABLE says about who reads which rows and values. `None` drops a filter or a mask.
#[derive(Debug, Clone)]
pub enum RuleAction {
    RowSecurity(bool),
    RowFilter(Option<RuleExpression>),
    Mask { column: String, mask: Option<RuleExpression> },
}

#[derive(Debug, Clone)]
pub enum RuleExpression {
    /// Its bytes in the statement.
    Sql(Range<usize>),
    Call {
        function: Name,
        columns: Vec<String>,
    },
}

impl AccessStatement {
    pub(super) fn table_names_mut(&mut self) -> Vec<&mut Name> {
        match self {
            Self::Grant(grant) | Self::Revoke(grant) => grant.objects.table_names_mut(),
            Self::CreatePolicy { table, .. } | Self::DropPolicy { table, .. } => vec![table],
            Self::CreateRole { .. } | Self::SetRole(_) => Vec::new(),
        }
    }
}

impl GrantObjects {
    pub(super) fn table_names_mut(&mut self) -> Vec<&mut Name> {
        if let Self::Tables(names) = self { names.iter_mut().collect() } else { Vec::new() }
    }
}

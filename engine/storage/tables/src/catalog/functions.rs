//! Stored functions written in SQL, and who may change them. Pure.

use std::collections::BTreeMap;
use std::fmt::Display;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::TableName;
use lake_proto::ErrorClass;
use serde::{Deserialize, Serialize};

use super::dependencies::may_call;
use super::grants::{Grants, Right, Scope, User};

/// A function, with the settings that give its text a meaning.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SqlFunction {
    /// The statement that made it, in Spark's SQL.
    pub definition: String,
    /// Of the names without one in its body.
    pub schema: String,
    pub is_ansi: bool,
    pub owner: User,
}

/// Makes, replaces or drops a function.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FunctionEdit {
    pub name: TableName,
    /// `None` drops it.
    pub function: Option<SqlFunction>,
    pub replaces: bool,
    /// `IF NOT EXISTS` or `IF EXISTS`.
    pub is_optional: bool,
    pub user: User,
}

impl FunctionEdit {
    /// A function that is replaced keeps its owner.
    pub(super) fn apply(self, functions: &mut BTreeMap<TableName, SqlFunction>, grants: &Grants) -> Result<()> {
        let Self { name, function, replaces, is_optional, user } = self;
        let owner = functions.get(&name).map(|older| older.owner.clone());
        let obstacle = match (&function, &owner) {
            (Some(_), Some(_)) if !replaces => Some(function_exists(&name)),
            (None, None) => Some(no_function(&name)),
            _ => None,
        };
        if let Some(error) = obstacle {
            return if is_optional { Ok(()) } else { Err(error) };
        }
        if owner.as_ref().is_some_and(|owner| *owner != user) && !grants.allows(&user, Right::Own, &Scope::Warehouse) {
            let message = format!("only its owner and administrators may replace or drop the function {name}");
            return Err(EngineError::new(ErrorClass::Denied, "no-right", message));
        }
        // Anybody who may make functions could put another one in its place.
        if let Some((table, _)) =
            grants.rules.iter().find(|(_, rules)| function.is_none() && may_call(rules, &name, functions))
        {
            return Err(super::rules::invalid(format!(
                "table {table} has a policy or mask that calls the function {name}: drop that first"
            )));
        }
        match function {
            Some(function) => {
                grants.check(&user, Right::Create, &Scope::Schema(name.schema.clone()))?;
                functions.insert(name, SqlFunction { owner: owner.unwrap_or(function.owner), ..function })
            }
            None => functions.remove(&name),
        };
        Ok(())
    }
}

/// The error of a name that a function has.
pub fn function_exists(name: &impl Display) -> EngineError {
    let message =
        format!("there is a function {name} already: CREATE OR REPLACE takes its place [ROUTINE_ALREADY_EXISTS]");
    EngineError::invalid(ErrorCode::SqlPlan, message)
}

/// The error of a name that no function has.
pub fn no_function(name: &impl Display) -> EngineError {
    EngineError::invalid(
        ErrorCode::SqlPlan,
        format!("there is no function {name}: SHOW USER FUNCTIONS lists them [ROUTINE_NOT_FOUND]"),
    )
}

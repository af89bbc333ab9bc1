//! `current_user`, `is_member` and `pg_has_role`. Pure.
//!
//! Each call is replaced while its query is planned. So workers need not know the user, a policy by equality is a plain comparison,
//! and remembered answers differ by their plans.

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::common::{DFSchema, ScalarValue, plan_datafusion_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::{
    ColumnarValue, Expr, ExprSchemable as _, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, TypeSignature,
    Volatility, lit,
};
use lake_engine_tables::catalog::{Grants, User};

use crate::Caller;

const NAMES: [&str; 3] = ["current_user", "session_user", "user"];
const MEMBERSHIPS: [&str; 2] = ["is_member", "is_account_group_member"];
const HAS_ROLE: &str = "pg_has_role";

/// Replaces the calls for one caller.
#[derive(Debug)]
pub struct Identity {
    pub caller: Arc<Caller>,
    pub grants: Arc<Grants>,
    /// Whether the query is that of a view, a policy or a mask.
    pub is_stored: bool,
}

/// What a session must know, so that the calls can be resolved.
pub fn functions() -> impl Iterator<Item = ScalarUDF> {
    let names = NAMES.map(|name| (name, Signature::nullary(Volatility::Stable)));
    let memberships = MEMBERSHIPS.map(|name| (name, Signature::any(1, Volatility::Stable)));
    let has_role =
        (HAS_ROLE, Signature::one_of(vec![TypeSignature::Any(2), TypeSignature::Any(3)], Volatility::Stable));
    let all = names.into_iter().chain(memberships).chain([has_role]);
    all.map(|(name, signature)| ScalarUDF::new_from_impl(Placeholder { name, signature }))
}

impl FunctionRewrite for Identity {
    fn name(&self) -> &'static str {
        "identity"
    }

    fn rewrite(&self, expression: Expr, schema: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        let call = match expression {
            Expr::ScalarFunction(call) if call.func.inner().is::<Placeholder>() => call,
            other => return Ok(Transformed::no(other)),
        };
        let is_number = |argument: &Expr| argument.get_type(schema).is_ok_and(|kind| kind.is_integer());
        let replaced = match call.args.as_slice() {
            [] if call.name() == "session_user" => lit(self.caller.name.clone()),
            [] => lit(self.caller.current_user()),
            // Tools ask by the ids of `pg_catalog` which of its rows they should show, and all are for everybody.
            arguments if call.name() == HAS_ROLE && !self.is_stored && arguments.iter().any(is_number) => lit(true),
            arguments if arguments.iter().any(is_number) => {
                return plan_err!("{} takes the name of a role", call.name());
            }
            [role] => self.is_member(role, self.caller.current_user()),
            [role, _] => self.has_role(role, self.caller.current_user()),
            [user, role, ..] => {
                let user =
                    constant(user).ok_or_else(|| plan_datafusion_err!("the user in {HAS_ROLE} must be a constant"))?;
                self.has_role(role, user)
            }
        };
        Ok(Transformed::yes(replaced))
    }
}

impl Identity {
    /// As PostgreSQL's superusers, administrators have every role.
    fn has_role(&self, role: &Expr, name: &str) -> Expr {
        if name == self.caller.name && self.caller.user == User::Administrator {
            return lit(true);
        }
        self.is_member(role, name)
    }

    fn is_member(&self, role: &Expr, name: &str) -> Expr {
        let is_only_said = name == self.caller.name && !self.caller.is_proved;
        let user = if is_only_said { User::Unknown } else { User::Named(name.to_owned()) };
        let mut roles = self.grants.roles(&user);
        roles.insert(name.to_owned());
        match constant(role) {
            Some(role) => lit(roles.contains(role)),
            None => role.clone().in_list(roles.into_iter().map(lit).collect(), false),
        }
    }
}

fn constant(expression: &Expr) -> Option<&str> {
    match expression {
        Expr::Literal(value, _) => ScalarValue::try_as_str(value).flatten(),
        Expr::Alias(alias) => constant(&alias.expr),
        _ => None,
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Placeholder {
    name: &'static str,
    signature: Signature,
}

impl ScalarUDFImpl for Placeholder {
    fn name(&self) -> &str {
        self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, arguments: &[DataType]) -> Result<DataType> {
        Ok(if arguments.is_empty() { DataType::Utf8 } else { DataType::Boolean })
    }

    fn invoke_with_args(&self, _: ScalarFunctionArgs) -> Result<ColumnarValue> {
        plan_err!("{} cannot be called in this place: write the name as a text", self.name)
    }
}

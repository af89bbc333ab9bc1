//! For whom the statements of a session run: its login, or the role that it has set. Edge.

use std::sync::Arc;

use lake_engine_base::{EngineError, Result};
use lake_engine_tables::catalog::{Grants, Scope};
use lake_proto::ErrorClass;

use super::Session;
use crate::{Caller, User};

impl Session {
    /// Who has logged in. The audit, pools and quotas go by this, whatever role is set.
    pub fn login(&self) -> &Arc<Caller> {
        &self.login
    }

    /// Whose rights its statements have.
    pub fn user(&self) -> User {
        self.role().map_or_else(|| self.login.user.clone(), User::Named)
    }

    /// The one that SET ROLE has named.
    pub fn role(&self) -> Option<String> {
        self.role.lock().clone()
    }

    /// The login with the rights of its role.
    pub(crate) fn caller(&self) -> Arc<Caller> {
        let Some(role) = self.role() else { return self.login.clone() };
        Arc::new(Caller { user: User::Named(role.clone()), role: Some(role), ..Caller::clone(&self.login) })
    }

    /// # Errors
    /// `denied` (code `no-right`) for a role that the login does not have; those of the store.
    pub async fn check_role(&self, role: &str) -> Result<()> {
        let stored = self.warehouse.stored.objects().await?;
        let sight = self.transaction().as_ref().map(|transaction| transaction.sight(&stored)).transpose()?;
        check_member(&sight.map_or(stored, |sight| sight.objects).grants, &self.login, role)
    }

    /// Gives further statements the rights of a role alone, or again those of the login.
    ///
    /// This checks nothing, because a membership can end at any time. Each statement does, when it looks at the catalogue.
    pub fn set_role(&self, role: Option<String>) {
        let role = role.filter(|role| *role != self.login.name);
        if std::mem::replace(&mut *self.role.lock(), role.clone()) != role {
            self.caches.lock().values().for_each(|entry| entry.clear());
        }
    }
}

/// Refuses a role that the login may not set. Administrators have every role.
///
/// A role leaves behind the policies and masks that name the login. So only one that an administrator has declared can be set.
pub(crate) fn check_member(grants: &Grants, login: &Caller, role: &str) -> Result<()> {
    // A user who is called like the role may have further roles from single sign-on.
    let has_role = login.user == User::Administrator
        || grants.roles(&User::Named(role.to_owned())).is_subset(&grants.roles(&login.user));
    if role == login.name || (has_role && is_declared(grants, role)) {
        return Ok(());
    }
    let remedy = if has_role {
        "an administrator's CREATE ROLE first".to_owned()
    } else {
        format!("a role of {}, or RESET ROLE", login.name)
    };
    Err(EngineError::new(
        ErrorClass::Denied,
        "no-right",
        format!("permission denied to set role \"{role}\": expected {remedy}"),
    ))
}

pub(crate) fn is_declared(grants: &Grants, role: &str) -> bool {
    grants.of(&Scope::Role(role.to_owned())).contains_key(&Some(role))
}

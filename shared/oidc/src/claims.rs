//! Whom a token stands for, once its signature is known to be right. Pure.

use std::collections::BTreeSet;

use lake_proto::Fault;
use serde_json::Value;

use crate::{Settings, refused};

/// As long as the name of a cluster's token may be.
const MAX_NAME_BYTES: usize = 200;

/// A person or a service, by the word of the provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subject {
    /// What grants name.
    pub name: String,
    /// Made of its groups.
    pub roles: BTreeSet<String>,
    /// In seconds since 1970; 0 when the token does not say.
    pub issued_at_s: u64,
    /// In seconds since 1970.
    pub expires_at_s: u64,
}

impl Subject {
    pub(crate) fn from_claims(claims: &Value, settings: &Settings) -> Result<Self, Fault> {
        let key = settings.name_claim.as_deref().unwrap_or("email");
        let is_name = |name: &&str| (1..=MAX_NAME_BYTES).contains(&name.len()) && !name.contains(char::is_control);
        let name = claim(claims, key).and_then(Value::as_str).filter(is_name);
        let name = name
            .ok_or_else(|| refused(format!("the token has no name in the claim '{key}': set name_claim or scopes")))?;
        if key == "email" {
            check_address(name, claims, settings)?;
        }
        let groups = match claim(claims, settings.groups_claim.as_deref().unwrap_or("groups")) {
            Some(Value::Array(groups)) => groups.as_slice(),
            other => other.map(std::slice::from_ref).unwrap_or_default(),
        };
        let roles = groups.iter().filter_map(|group| group.as_str()?.strip_prefix(&settings.group_prefix));
        let seconds = |key: &str| claims.get(key).and_then(Value::as_u64).unwrap_or_default();
        Ok(Self {
            name: name.to_owned(),
            roles: roles.filter(is_name).map(str::to_owned).collect(),
            issued_at_s: seconds("iat"),
            expires_at_s: seconds("exp"),
        })
    }

    /// Whether it has one of these roles.
    pub fn has_any(&self, roles: &[String]) -> bool {
        roles.iter().any(|role| self.roles.contains(role))
    }
}

/// Some providers let users enter any address, and some write the flag as a string. Microsoft Entra, whose tokens have `tid`,
/// sends its own flag only on request.
fn check_address(address: &str, claims: &Value, settings: &Settings) -> Result<(), Fault> {
    let flags: Vec<&Value> = ["email_verified", "xms_edov"].iter().filter_map(|key| claims.get(key)).collect();
    if flags.iter().any(|flag| **flag != true && **flag != "true" && **flag != "1") {
        return Err(refused(format!("the provider has not verified the address {address}")));
    }
    if flags.is_empty() && claims.get("tid").is_some() && settings.name_claim.is_none() {
        let remedy = "add the optional claim xms_edov to the registration, or set name_claim";
        return Err(refused(format!(
            "the provider does not say whether it has verified the address {address}: {remedy}"
        )));
    }
    Ok(())
}

/// Names of claims may be URLs, which have dots of their own.
fn claim<'a>(claims: &'a Value, key: &str) -> Option<&'a Value> {
    claims.get(key).or_else(|| key.split('.').try_fold(claims, |inner, part| inner.get(part)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn groups_become_roles_without_their_prefix_and_others_are_left_out() {
        let groups_claim = Some("realm.roles".to_owned());
        let settings = Settings { groups_claim, group_prefix: "lake-".to_owned(), ..Settings::default() };
        for (groups, expected) in
            [(json!(["lake-hr", "hr2", "lake-", 7]), vec!["hr"]), (json!("lake-a"), vec!["a"]), (json!(null), vec![])]
        {
            let subject =
                Subject::from_claims(&json!({"email": "a@example.org", "realm": {"roles": groups}}), &settings);
            assert_eq!(Vec::from_iter(subject.unwrap().roles), expected);
        }
    }

    #[test]
    fn an_address_that_is_missing_or_not_verified_names_nobody() {
        let of = |claims| Subject::from_claims(&claims, &Settings::default());
        for flag in [json!(false), json!("false"), json!(null)] {
            assert_eq!(of(json!({"email": "a@example.org", "email_verified": flag})).unwrap_err().code, "sign-on");
        }
        for (flag, is_admitted) in [(json!(false), false), (json!("0"), false), (json!(true), true), (json!("1"), true)]
        {
            assert_eq!(of(json!({"email": "a@example.org", "tid": "t", "xms_edov": flag})).is_ok(), is_admitted);
        }
        assert!(of(json!({"email": "a@example.org", "tid": "t"})).unwrap_err().message.contains("xms_edov"));
        assert!(of(json!({"sub": "1"})).is_err() && of(json!({"email": "a\nb"})).is_err());
        assert_eq!(of(json!({"email": "a@example.org", "email_verified": "true"})).unwrap().name, "a@example.org");
    }
}

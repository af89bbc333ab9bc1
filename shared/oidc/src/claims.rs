//! Whom a token stands for, once its signature is known to be right. Pure.

use std::collections::BTreeSet;

use lake_proto::Fault;
use serde_json::Value;

use crate::{Settings, refused};

/// As long as the name of a cluster's token may be.
const MAX_NAME_BYTES: usize = 200;
const MAX_SHOWN_ROLES: usize = 20;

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
        let (key, groups_key) = (settings.name_claim(), settings.groups_claim());
        let is_name = |name: &&str| (1..=MAX_NAME_BYTES).contains(&name.len()) && !name.contains(char::is_control);
        let claimed = claim(claims, key).and_then(Value::as_str);
        let name = claimed.or_else(|| service_account(claims)).filter(is_name);
        let name = name
            .ok_or_else(|| refused(format!("the token has no name in the claim '{key}': set name_claim or scopes")))?;
        if key == "email" && claimed.is_some() {
            check_address(name, claims, settings)?;
        }
        let groups = match claim(claims, groups_key) {
            Some(Value::Array(groups)) => groups.as_slice(),
            // Without its groups a user would also escape the policies and masks that name them.
            None if claims["_claim_names"].get(groups_key).is_some() => {
                let remedy = "have it send only the groups that are assigned to the application";
                return Err(refused(format!(
                    "{name} has too many groups for a token, so the provider has left them out: {remedy}"
                )));
            }
            other => other.map(std::slice::from_ref).unwrap_or_default(),
        };
        let roles = groups.iter().filter_map(|group| group.as_str()?.strip_prefix(&settings.group_prefix));
        // Keycloak writes groups as paths. A subgroup keeps its path, because its name is not unique.
        let top_level = roles.clone().filter_map(|path| path.strip_prefix('/').filter(|name| !name.contains('/')));
        let roles = roles.chain(top_level.filter(|_| settings.group_prefix.is_empty()));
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

    /// For one who is refused: what the provider has sent.
    pub fn describe_roles(&self) -> String {
        if self.roles.is_empty() {
            return "the provider has sent no groups, so check groups_claim, which is realm_access.roles for Keycloak's roles".to_owned();
        }
        format!(
            "its groups are {}",
            Vec::from_iter(self.roles.iter().take(MAX_SHOWN_ROLES).map(String::as_str)).join(", ")
        )
    }
}

/// Whether the claims say who it is, and in which groups.
pub(crate) fn are_complete(claims: &Value, settings: &Settings) -> bool {
    [settings.name_claim(), settings.groups_claim()].iter().all(|key| claim(claims, key).is_some())
}

/// Adds the claims that are missing from others about the same subject.
pub(crate) fn complete(claims: &mut Value, others: Value) {
    if others.get("sub").is_some_and(|subject| *subject == claims["sub"])
        && let (Value::Object(claims), Value::Object(others)) = (claims, others)
    {
        for (key, value) in others {
            claims.entry(key).or_insert(value);
        }
    }
}

/// The name of a client of Keycloak that acts for itself. The tokens of people have no `client_id`.
fn service_account(claims: &Value) -> Option<&str> {
    let (name, client) = (claims["preferred_username"].as_str()?, claims["client_id"].as_str()?);
    name.strip_prefix("service-account-")?
        .eq_ignore_ascii_case(client)
        .then_some(name)
        .filter(|name| !name.contains('@'))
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
    fn keycloaks_paths_and_service_accounts_give_no_other_names() {
        let of = |claims| Subject::from_claims(&claims, &Settings::default());
        let subject = of(json!({"email": "a@example.org", "groups": ["/hr", "/guests/admins"]})).unwrap();
        assert_eq!(Vec::from_iter(subject.roles), ["/guests/admins", "/hr", "hr"]);
        assert_eq!(
            of(json!({"preferred_username": "service-account-etl", "client_id": "etl"})).unwrap().name,
            "service-account-etl"
        );
        assert!(of(json!({"preferred_username": "service-account-etl"})).is_err());
        assert!(of(json!({"preferred_username": "ann", "client_id": "etl"})).is_err());
    }

    #[test]
    fn claims_are_completed_only_for_the_same_subject_and_never_replaced() {
        let mut claims = json!({"sub": "1", "email": "a@example.org"});
        complete(&mut claims, json!({"sub": "2", "groups": ["admins"]}));
        complete(&mut claims, json!({"sub": "1", "email": "b@example.org", "groups": ["hr"]}));
        assert_eq!(claims, json!({"sub": "1", "email": "a@example.org", "groups": ["hr"]}));
        let too_many = json!({"email": "a@example.org", "_claim_names": {"groups": "src1"}});
        assert!(Subject::from_claims(&too_many, &Settings::default()).unwrap_err().message.contains("too many groups"));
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

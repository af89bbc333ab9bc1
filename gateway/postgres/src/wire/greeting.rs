//! What a client asks for when it connects. Pure.

use std::collections::HashMap;

use lake_gateway_base::problem::Problem;

use crate::catalog::Identity;
use crate::variables::Variables;

/// What clients connect to when they name no database. There is one warehouse, whatever its name.
const DATABASE: &str = "lake";

/// Who connects, and the variables that the connection begins with: `defaults`, then those of the client.
///
/// # Errors
/// When no user is named, and for parameters that are unknown or impossible.
pub(super) fn read(
    parameters: &HashMap<String, String>,
    defaults: &[(String, String)],
    process: i32,
) -> Result<(Identity, Variables), Problem> {
    let given = |name: &str| parameters.get(name).map(String::as_str).filter(|value| !value.is_empty());
    let user =
        given("user").ok_or_else(|| Problem::fatal("28000", "no PostgreSQL user name specified in startup packet"))?;
    if given("replication").is_some_and(|value| !["false", "off", "no", "0"].contains(&value)) {
        return Err(Problem::fatal("0A000", "replication is not supported"));
    }
    let mut variables = Variables::default();
    let mut begin_with = |name: &str, value: &str| {
        variables.begin_with(name, value).map_err(|problem| Problem { is_fatal: true, ..problem })
    };
    for (name, value) in defaults {
        begin_with(name, value)?;
    }
    begin_with("session_authorization", user)?;
    for (name, value) in options(given("options").unwrap_or_default())? {
        begin_with(&name, &value)?;
    }
    let others = parameters.iter().filter(|(name, _)| {
        !["user", "database", "replication", "options"].contains(&name.as_str()) && !name.starts_with("_pq_.")
    });
    for (name, value) in others {
        begin_with(name, value)?;
    }
    let database = given("database").unwrap_or(DATABASE).to_owned();
    Ok((Identity { user: user.to_owned(), database, process, address: None }, variables))
}

/// Variables in `-c statement_timeout=5s --search_path=gold`, as `PGOPTIONS` has them.
fn options(text: &str) -> Result<Vec<(String, String)>, Problem> {
    let wrong = |word: &str| {
        Problem::fatal("42601", format!("invalid command-line argument for server process: {word}"))
            .with_hint("expected options such as -c statement_timeout=5s")
    };
    let mut words = words(text).into_iter();
    let mut found = Vec::new();
    while let Some(word) = words.next() {
        let assignment = match word.strip_prefix("--").or_else(|| word.strip_prefix("-c")) {
            Some("") => words.next().ok_or_else(|| wrong(&word))?,
            Some(rest) => rest.to_owned(),
            None => return Err(wrong(&word)),
        };
        let (name, value) = assignment.split_once('=').ok_or_else(|| wrong(&assignment))?;
        found.push((name.replace('-', "_"), value.to_owned()));
    }
    Ok(found)
}

/// Words between spaces; a backslash keeps the letter after it.
fn words(text: &str) -> Vec<String> {
    let (mut words, mut word, mut letters) = (Vec::new(), String::new(), text.chars());
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => word.extend(letters.next()),
            _ if letter.is_whitespace() => words.push(std::mem::take(&mut word)),
            _ => word.push(letter),
        }
    }
    words.push(word);
    words.retain(|word| !word.is_empty());
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_all(parameters: &[(&str, &str)]) -> Result<(Identity, Variables), Problem> {
        let parameters = parameters.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        read(&parameters.collect(), &[("statement_timeout".to_owned(), "1min".to_owned())], 7)
    }

    #[test]
    fn a_client_brings_its_variables() {
        let options = ("options", "-c search_path=gold\\ x --extra-float-digits=3 -cjit=off");
        let parameters = [("user", "ann"), ("TimeZone", "Europe/Vienna"), ("application_name", "psql"), options];
        let (identity, variables) = read_all(&parameters).unwrap();
        assert_eq!((identity.user.as_str(), identity.database.as_str(), identity.process), ("ann", "lake", 7));
        for (name, expected) in [
            ("timezone", "Europe/Vienna"),
            ("application_name", "psql"),
            ("extra_float_digits", "3"),
            ("statement_timeout", "1min"),
            ("session_authorization", "ann"),
        ] {
            assert_eq!(variables.show(name).unwrap().1, expected, "{name}");
        }
    }

    #[test]
    fn what_cannot_be_ends_the_connection() {
        for (parameters, state) in [
            (&[("database", "lake")][..], "28000"),
            (&[("user", "ann"), ("replication", "database")], "0A000"),
            (&[("user", "ann"), ("nosuch", "1")], "42704"),
            (&[("user", "ann"), ("client_encoding", "LATIN1")], "22023"),
            (&[("user", "ann"), ("options", "-x")], "42601"),
        ] {
            let problem = read_all(parameters).unwrap_err();
            assert!(problem.is_fatal && problem.state == state, "{problem:?}");
        }
    }
}

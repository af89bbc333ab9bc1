//! Secrets among the settings, variables and arguments of a program, which would be in the replicated log. Pure.

use lake_job::Code;

use crate::document::Place;
use crate::lower::Lowering;

/// Parts of names, in lower case and without separators.
const SECRET_NAMES: [&str; 9] =
    ["secret", "password", "passwd", "token", "credential", "accountkey", "apikey", "privatekey", "jaas"];
/// Endings of names whose values only say how or where a secret is found.
const PUBLIC_ENDINGS: [&str; 10] =
    ["provider", "providers", "type", "file", "path", "url", "uri", "endpoint", "enabled", "scope"];

/// Whether a value is a secret, by its name or by its form.
pub(super) fn is_secret(name: &str, value: &str) -> bool {
    let name: String = name.to_lowercase().chars().filter(char::is_ascii_alphanumeric).collect();
    let is_secret_name = SECRET_NAMES.iter().any(|part| name.contains(part))
        && !PUBLIC_ENDINGS.iter().any(|ending| name.ends_with(ending));
    (is_secret_name && !value.is_empty() && value.parse::<bool>().is_err()) || has_password(value)
}

/// Refuses `--password VALUE`, `password=VALUE` and URLs with one.
pub(super) fn check_arguments(arguments: &[String], place: &Place, lowering: &mut Lowering<'_>) {
    let is_assigned = |word: &String| is_secret("", word) || word.split_once('=').is_some_and(|(a, b)| is_secret(a, b));
    let is_option = |(name, value): (&String, &String)| {
        name.starts_with('-') && !name.contains('=') && !value.starts_with('-') && is_secret(name, value)
    };
    if arguments.iter().any(is_assigned) || arguments.iter().zip(arguments.iter().skip(1)).any(is_option) {
        let message = "a secret must not be written in job.toml: let the program read a variable of program.env";
        lowering.error(place, Code::LiteralSecret, "program.args", message);
    }
}

fn has_password(value: &str) -> bool {
    let authority = value.split_once("://").and_then(|(_, rest)| rest.split('/').next());
    let login = authority.and_then(|authority| authority.rsplit_once('@')).map(|(login, _)| login);
    let lower = value.to_lowercase();
    login.is_some_and(|login| login.contains(':'))
        || ["password=", "&sig=", "accountkey="].iter().any(|key| lower.contains(key))
}

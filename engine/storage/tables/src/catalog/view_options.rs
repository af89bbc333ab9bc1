//! PostgreSQL's `WITH (…)` of a view, which is stored among its properties. Pure.

use std::collections::BTreeMap;

use datafusion::common::utils::datafusion_strsim::levenshtein;
use datafusion::sql::sqlparser::ast::CreateTableOptions;

const MAX_TYPOS: usize = 4;

/// Those of the SQL of version 1.
pub fn properties(options: &CreateTableOptions) -> BTreeMap<String, String> {
    let CreateTableOptions::With(options) = options else { return BTreeMap::new() };
    let written = options.iter().map(|option| option.to_string().replace(['"', '\''], ""));
    written.filter_map(|option| option.split_once(" = ").map(|(key, value)| (key.into(), value.into()))).collect()
}

/// Whether a property gives the view the rights of its reader. A value that is no boolean does, so that a typo opens nothing.
pub fn is_security_invoker(key: &str, value: &str) -> bool {
    let is_false = matches!(value.to_lowercase().as_str(), "false" | "f" | "off" | "no" | "n" | "0");
    key.eq_ignore_ascii_case("security_invoker") && !is_false
}

/// Whether an unknown key was probably meant to be `security_invoker`. Ignoring it would show the view's rows to all its readers.
pub fn is_misspelt_invoker(key: &str) -> bool {
    let key = key.to_lowercase();
    (levenshtein(&key, "security_invoker") <= MAX_TYPOS || matches!(key.as_str(), "security" | "invoker"))
        && !matches!(key.as_str(), "security_invoker" | "security_barrier")
}

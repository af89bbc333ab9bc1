//! The options of the drivers of MySQL and MariaDB for Java, as the parameters of a connection's URL. Pure.

use std::collections::BTreeMap;

use super::encoded;

/// They have the same names in a connection.
const PASSED_ON: [&str; 5] =
    ["zerodatetimebehavior", "tinyint1isbit", "yearisdatetype", "connectiontimezone", "servertimezone"];
/// `sslMode` has replaced them.
const OLDER_TLS: [&str; 3] = ["usessl", "requiressl", "verifyservercertificate"];

/// `name` is in lower case.
pub(super) fn has_option(name: &str) -> bool {
    PASSED_ON.contains(&name) || OLDER_TLS.contains(&name)
}

/// The end of the URL, from its question mark on.
pub(super) fn parameters(scheme: &str, options: &BTreeMap<String, String>, ssl_mode: Option<String>) -> String {
    let is = |name: &str, value: &str| options.get(name).is_some_and(|given| given.eq_ignore_ascii_case(value));
    let implied = match () {
        () if is("usessl", "false") => "DISABLED",
        () if is("verifyservercertificate", "true") => "VERIFY_CA",
        () if scheme == "jdbc:mariadb" && is("usessl", "true") => "VERIFY_IDENTITY",
        () if is("requiressl", "true") || is("usessl", "true") => "REQUIRED",
        () => "PREFERRED",
    };
    let mut parameters = format!("?sslMode={}", encoded(ssl_mode.as_deref().unwrap_or(implied)));
    for (name, value) in options.iter().filter(|(name, _)| PASSED_ON.contains(&name.as_str())) {
        parameters.push_str(&format!("&{name}={}", encoded(value)));
    }
    parameters
}

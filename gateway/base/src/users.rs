//! The file of users: a line `name:SCRAM-SHA-256$…` for each, as PostgreSQL keeps passwords, with `:admin` at its end for an
//! administrator. Pure, but for the salt of a new line.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use lake_engine_warehouse::User;
use lake_proto::{ErrorClass, Fault};
use pgwire::api::auth::sasl::scram::{ScramSecret, gen_salted_password};
use ring::hmac;

const METHOD: &str = "SCRAM-SHA-256$";
/// What the server key is made of, besides the password (RFC 5802).
const SERVER: &[u8] = b"Server Key";
/// The end of an administrator's line.
const ADMINISTRATOR: &str = ":admin";

/// A user of the file.
#[derive(Debug)]
pub struct Known {
    /// What the password is checked with, which is no password itself.
    pub(crate) verifier: ScramSecret,
    /// Whose rights there are after the login.
    pub user: User,
}

/// What the line of a user says. It is another one after each change of password or rights.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Account {
    pub user: User,
    /// That of the verifier, which is new with each password.
    pub salt: Vec<u8>,
}

impl Known {
    /// `None` for the stand-in of a name that is not in the file.
    pub fn account(&self) -> Option<Account> {
        let ScramSecret::Verifier { salt, .. } = &self.verifier else { return None };
        (self.user != User::Unknown).then(|| Account { user: self.user.clone(), salt: salt.clone() })
    }
}

/// Whether this is the password of a verifier, for clients that send it. Takes some milliseconds.
pub(crate) fn accepts(verifier: &ScramSecret, password: &str) -> bool {
    let ScramSecret::Verifier { salt, iterations, server_key, .. } = verifier else { return false };
    let Ok(salted) = gen_salted_password(password, salt, *iterations) else { return false };
    hmac::verify(&hmac::Key::new(hmac::HMAC_SHA256, &salted), SERVER, server_key).is_ok()
}

/// The line of a user with this password.
///
/// # Errors
/// `invalid-job` (code `user`) for a name or password that cannot be.
pub fn line(name: &str, password: &str) -> Result<String, Fault> {
    if name.is_empty() || name.starts_with('#') || name.contains(|letter: char| letter == ':' || letter.is_control()) {
        return Err(invalid(format!("'{name}' cannot be the name of a user: expected one without ':'")));
    }
    if password.is_empty() {
        return Err(invalid("the password is empty"));
    }
    Ok(format!("{name}:{}", postgres_protocol::password::scram_sha_256(password.as_bytes())))
}

/// The line of an administrator, made of that of another user.
pub fn of_administrator(line: &str) -> String {
    format!("{line}{ADMINISTRATOR}")
}

/// The user of this name; `None` when there is none. Of several lines the last counts, because a new password is appended.
///
/// # Errors
/// `invalid-job` (code `user`) for the first line that cannot be read, with its number.
pub fn find(text: &str, name: &str) -> Result<Option<Known>, Fault> {
    let mut found = None;
    for (number, line) in text.lines().enumerate() {
        // Editors of Windows put a mark before UTF-8.
        let line = line.trim_start_matches('\u{feff}').trim();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let wrong = || {
            invalid(format!(
                "line {}: expected name:SCRAM-SHA-256$…, as 'lake gateway user NAME' prints it",
                number + 1
            ))
        };
        let (known, verifier) = line.split_once(':').ok_or_else(wrong)?;
        let (verifier, user) = match verifier.strip_suffix(ADMINISTRATOR) {
            Some(verifier) => (verifier, User::Administrator),
            None => (verifier, User::Named(known.to_owned())),
        };
        let verifier = parse(verifier).ok_or_else(wrong)?;
        if known == name {
            found = Some(Known { verifier, user });
        }
    }
    Ok(found)
}

/// `SCRAM-SHA-256$<iterations>:<salt>$<stored key>:<server key>`
fn parse(text: &str) -> Option<ScramSecret> {
    let (head, keys) = text.strip_prefix(METHOD)?.split_once('$')?;
    let (iterations, salt) = head.split_once(':')?;
    let (stored_key, server_key) = keys.split_once(':')?;
    let bytes = |text: &str| STANDARD.decode(text).ok().filter(|bytes| !bytes.is_empty());
    let key = |text: &str| bytes(text).filter(|bytes| bytes.len() == 32);
    Some(ScramSecret::Verifier {
        iterations: iterations.parse().ok().filter(|iterations| *iterations > 0)?,
        salt: bytes(salt)?,
        stored_key: key(stored_key)?,
        server_key: key(server_key)?,
    })
}

fn invalid(message: impl Into<String>) -> Fault {
    Fault::new(ErrorClass::InvalidJob, "user", message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_that_is_printed_is_read_again() {
        let bob = of_administrator(&line("bob", "two").unwrap());
        let text = format!("# people\n\n{}\n{bob}\n", line("ann", "one").unwrap());
        let (ann, bob) = (find(&text, "ann").unwrap().unwrap(), find(&text, "bob").unwrap().unwrap());
        assert_eq!((ann.user, bob.user), (User::Named("ann".to_owned()), User::Administrator));
        let (ann, bob) = (ann.verifier, bob.verifier);
        assert!(matches!(&ann, ScramSecret::Verifier { iterations: 4096, .. }));
        assert!(accepts(&ann, "one") && !accepts(&ann, "two") && accepts(&bob, "two"));
        assert!(find(&text, "eve").unwrap().is_none());
        assert!(find(&format!("\u{feff}{}\r\n", line("ann", "one").unwrap()), "ann").unwrap().is_some());
    }

    #[test]
    fn a_line_that_is_appended_replaces_the_password_and_the_rights() {
        let text = format!("{}\n{}\n", of_administrator(&line("ann", "old").unwrap()), line("ann", "new").unwrap());
        let ann = find(&text, "ann").unwrap().unwrap();
        assert!(accepts(&ann.verifier, "new") && !accepts(&ann.verifier, "old"));
        assert_eq!(ann.user, User::Named("ann".to_owned()));
    }

    #[test]
    fn lines_and_names_that_cannot_be_are_refused() {
        for text in [
            "ann",
            "ann:secret",
            "ann:admin",
            "ann:SCRAM-SHA-256$0:AA==$AA==:AA==",
            "ann:SCRAM-SHA-256$4096:AA==$AA==:AA==",
        ] {
            let fault = find(&format!("\n{text}"), "ann").unwrap_err();
            assert!(fault.message.starts_with("line 2: "), "{fault}");
        }
        assert!(line("a:b", "x").is_err() && line("", "x").is_err() && line("ann", "").is_err());
    }
}

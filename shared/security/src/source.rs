//! Where programs find their token. Edge: reads variables and files.
//!
//! No option has the token itself: every user of a host can read the arguments of its processes.

use std::env;
use std::fs;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use lake_proto::channel::Way;
use lake_proto::masters::master_addresses;
use lake_proto::{ErrorClass, ErrorCode, Fault};

use crate::dial::Dialer;
use crate::private;
use crate::token::Token;

const VARIABLE: &str = "LAKE_TOKEN";
/// Programs that have the option read it from here, too.
const FILE_VARIABLE: &str = "LAKE_TOKEN_FILE";

/// The token that a program was given: that in `file`, in the file that `LAKE_TOKEN_FILE` names, or in `LAKE_TOKEN`.
///
/// # Errors
/// `invalid-job` for a file that cannot be read, `denied` for a text that is no token.
pub fn given(file: Option<&Path>) -> Result<Option<Token>, Fault> {
    let named = env::var_os(FILE_VARIABLE).filter(|file| !file.is_empty()).map(PathBuf::from);
    // Compose sets a variable without a value to the empty text.
    match file.filter(|file| !file.as_os_str().is_empty()).or(named.as_deref()) {
        // Other messages have the name of the file, and would bring the token into logs.
        Some(file) if file.to_string_lossy().parse::<Token>().is_ok() => {
            let message = format!("expected the name of a token file, found a token: give that in {VARIABLE}");
            Err(Fault::new(ErrorClass::InvalidJob, ErrorCode::TokenFile, message))
        }
        Some(file) => in_file(file)?.ok_or_else(|| unreadable(file, "it is not there")).map(Some),
        None => env::var(VARIABLE).ok().filter(|token| !token.is_empty()).map(|token| token.parse()).transpose(),
    }
}

/// The way to these masters for a person's program: with the token that it was given, with that which a master on this host
/// has left for its user, with that in the user's configuration, with that of `lake login`, or in clear.
///
/// # Errors
/// As [`given`].
pub fn way(file: Option<&Path>, master_url: &str) -> Result<Way, Fault> {
    let mut token = given(file)?;
    let local = port_on_this_host(master_url).and_then(left_by_master);
    for file in [local, configured("token"), left_by_login()].into_iter().flatten() {
        // Nobody has named these places. Programs in containers and under `sudo` may have a home that they cannot enter.
        if token.is_none() && file.is_file() {
            token = in_file(&file)?;
        }
    }
    token.map_or_else(|| Ok(Way::default()), |token| Ok(Dialer::with_token(token)?.way()))
}

/// Where a master on this host with this port leaves a token for the programs of its user; `None` without a home.
pub fn left_by_master(port: u16) -> Option<PathBuf> {
    configured(&format!("local/{port}.token"))
}

/// Where `lake login` leaves its token; `None` without a home.
pub fn left_by_login() -> Option<PathBuf> {
    configured("login.token")
}

/// Where a master leaves a token for the workers of its user.
pub fn left_for_workers(port: u16) -> Option<PathBuf> {
    configured(&format!("local/{port}.worker.token"))
}

/// The port of the only master in this URL, when that is on this host.
pub fn port_on_this_host(master_url: &str) -> Option<u16> {
    let name = fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    port_here(master_url, name.trim())
}

fn in_file(file: &Path) -> Result<Option<Token>, Fault> {
    let text = private::read(file).map_err(|error| unreadable(file, &error.to_string()))?;
    let token = text.map(|text| text.parse::<Token>()).transpose();
    token.map_err(|fault| fault.within(file.display()))
}

fn unreadable(file: &Path, why: &str) -> Fault {
    let message = format!("the token file {} cannot be read: {why}", file.display());
    Fault::new(ErrorClass::InvalidJob, ErrorCode::TokenFile, message)
}

/// A file in the configuration of this user.
fn configured(name: &str) -> Option<PathBuf> {
    let folder = |variable: &str| env::var_os(variable).map(PathBuf::from).filter(|folder| folder.is_absolute());
    let configuration = folder("XDG_CONFIG_HOME").or_else(|| Some(folder("HOME")?.join(".config")))?;
    Some(configuration.join("lake").join(name))
}

/// The port in a URL that names one master, on this host, which is called `name`.
fn port_here(master_url: &str, name: &str) -> Option<u16> {
    let addresses = master_addresses(master_url).ok()?;
    let [address] = addresses.as_slice() else { return None };
    let (host, port) = address.rsplit_once(':')?;
    let host = host.trim_start_matches('[').trim_end_matches(']');
    let is_name = [name, "localhost"].iter().any(|name| !name.is_empty() && host.eq_ignore_ascii_case(name));
    let is_here = is_name || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    port.parse().ok().filter(|_| is_here)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authority::Authority;
    use crate::token::Role;

    #[test]
    fn a_token_is_read_from_its_file_and_a_file_that_is_missing_or_has_none_is_named() {
        let folder = env::temp_dir().join(format!("lake-token-{}", std::process::id()));
        let file = folder.join("token");
        let authority = Authority::found("c1", 1_800_000_000).unwrap();
        let token = Token::create(Role::Submit, authority.pin()).unwrap();
        private::write(&file, format!("{}\n", token.reveal()).as_bytes()).unwrap();
        assert_eq!(given(Some(&file)).unwrap().unwrap().reveal(), token.reveal());
        assert!(!way(Some(&file), "lake://h1:7077").unwrap().is_plain());
        private::write(&file, b"no token").unwrap();
        let (wrong, missing) = (given(Some(&file)).unwrap_err(), given(Some(&folder.join("other"))).unwrap_err());
        fs::remove_dir_all(&folder).unwrap();
        assert_eq!((wrong.code.as_str(), missing.code.as_str()), ("token-form", "token-file"));
        assert!(wrong.message.contains(&file.display().to_string()), "{wrong}");
    }

    #[test]
    fn a_token_in_the_place_of_its_file_is_refused_without_being_repeated() {
        let authority = Authority::found("c1", 1_800_000_000).unwrap();
        let text = Token::create(Role::Submit, authority.pin()).unwrap().reveal();
        let fault = given(Some(Path::new(&text))).unwrap_err();
        assert!(fault.code == "token-file" && !fault.message.contains(&text), "{fault}");
    }

    #[test]
    fn only_one_master_on_this_host_leaves_a_token() {
        for (url, expected) in [
            ("lake://127.0.0.1:7077", Some(7077)),
            ("spark://localhost:1", Some(1)),
            ("lake://[::1]:7077", Some(7077)),
            ("lake://h1:7077", Some(7077)),
            ("lake://h2:7077", None),
            ("lake://127.0.0.1:7077,127.0.0.1:7177", None),
            ("127.0.0.1:7077", None),
        ] {
            assert_eq!(port_here(url, "H1"), expected, "{url}");
        }
    }
}

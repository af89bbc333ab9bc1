//! What a connection's URL says, with the options of PostgreSQL's own client library (libpq). Pure.
//!
//! `tokio-postgres` reads the URL; what it does not know is taken out before. Options that protect a connection and
//! cannot be kept are refused, never dropped.

use std::path::{Path, PathBuf};
use std::time::Duration;

use lake_engine_base::{EngineError, Result};
use lake_engine_stores::Connection;
use tokio_postgres::config::{Host, SslMode, TargetSessionAttrs};
use tokio_postgres::{Config, Error};
use url::form_urlencoded;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const KEEPALIVE_IDLE: Duration = Duration::from_secs(30);
const SCHEMES: [&str; 2] = ["postgres://", "postgresql://"];

/// A connection as it is meant.
#[derive(Debug, Clone)]
pub struct Options {
    /// Hosts, user, password, database; its own `sslmode` is not used.
    pub config: Config,
    pub(super) tls: Tls,
    pub(super) role: Role,
}

/// `sslmode` and the files that belong to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Tls {
    pub(super) mode: Mode,
    /// What the server's certificate is checked against.
    pub(super) trusted: Option<Trusted>,
    /// Our certificate and its key.
    pub(super) own: Option<(PathBuf, PathBuf)>,
}

impl Tls {
    /// The files that it names.
    pub(super) fn files(&self) -> impl Iterator<Item = &Path> {
        let trusted = match &self.trusted {
            Some(Trusted::File(path)) => Some(path.as_path()),
            Some(Trusted::System) | None => None,
        };
        let own = self.own.iter().flat_map(|(certificate, key)| [certificate.as_path(), key.as_path()]);
        trusted.into_iter().chain(own)
    }
}

/// `sslmode`, from the most careless to the most careful.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mode {
    /// Never encrypted.
    Disable,
    /// Encrypted when the server refuses plain connections.
    Allow,
    /// Encrypted when the server can.
    Prefer,
    /// Encrypted; the certificate is not checked.
    Require,
    /// The server's certificate is of a trusted authority.
    VerifyCa,
    /// And it is for the host of the URL.
    VerifyFull,
}

/// `sslrootcert`
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Trusted {
    /// The authorities that the operating system trusts.
    System,
    /// Those in a file.
    File(PathBuf),
}

/// `target_session_attrs`: which of several servers will do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Any,
    ReadWrite,
    ReadOnly,
    Primary,
    Standby,
    PreferStandby,
}

/// Reads a connection's URL.
///
/// # Errors
/// `invalid-job`, without anything of the URL but the names of its options.
pub fn parse(connection: &Connection, name: &str) -> Result<Options> {
    let invalid = |what: &str| {
        EngineError::invalid(
            "source-connection",
            format!(
                "connection '{name}' has no usable url: {what}; expected \
                 postgres://user[:password]@host[:port]/database?option=value"
            ),
        )
    };
    let mut taken = Taken::default();
    let url = taken.take_from(connection.url.trim()).map_err(|what| invalid(&what))?;
    let mut config: Config = url.parse().map_err(|error: Error| {
        // The cause names the option, never the URL, which may hold a password.
        invalid(&std::error::Error::source(&error).map(ToString::to_string).unwrap_or_default())
    })?;
    if config.get_hosts().is_empty() && config.get_hostaddrs().is_empty() {
        return Err(EngineError::invalid("source-connection", format!("the url of connection '{name}' names no host")));
    }
    let tls = taken.tls(config.get_ssl_mode()).map_err(|what| invalid(&what))?;
    if let Some(password) = &connection.password {
        config.password(password);
    }
    if config.get_connect_timeout().is_none() {
        config.connect_timeout(CONNECT_TIMEOUT);
    }
    if config.get_keepalives_idle() > KEEPALIVE_IDLE {
        config.keepalives_idle(KEEPALIVE_IDLE);
    }
    if let Some(timeout) = taken.user_timeout {
        config.tcp_user_timeout(timeout);
    }
    if config.get_application_name().is_none() {
        config.application_name(taken.application.as_deref().unwrap_or("lake"));
    }
    let role = taken.role.unwrap_or(match config.get_target_session_attrs() {
        TargetSessionAttrs::ReadWrite => Role::ReadWrite,
        TargetSessionAttrs::ReadOnly => Role::ReadOnly,
        _ => Role::Any,
    });
    Ok(Options { config, tls, role })
}

/// Where a database is. Nothing of it is a secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    pub host: String,
    pub port: u16,
    pub database: String,
}

/// Where a connection leads, without going there.
pub fn place(config: &Config) -> Place {
    let host = match config.get_hosts().first() {
        Some(Host::Tcp(host)) => host.clone(),
        Some(Host::Unix(path)) => path.display().to_string(),
        None => config.get_hostaddrs().first().map(ToString::to_string).unwrap_or_default(),
    };
    let port = config.get_ports().first().copied().unwrap_or(5432);
    let database = config.get_dbname().or_else(|| config.get_user()).unwrap_or_default().to_owned();
    Place { host, port, database }
}

/// Options that `tokio-postgres` does not know, or reads otherwise than libpq.
#[derive(Debug, Default)]
struct Taken {
    mode: Option<Mode>,
    trusted: Option<Trusted>,
    certificate: Option<PathBuf>,
    key: Option<PathBuf>,
    role: Option<Role>,
    application: Option<String>,
    user_timeout: Option<Duration>,
}

impl Taken {
    /// Takes its options out of a URL and gives what is left.
    fn take_from(&mut self, url: &str) -> Result<String, String> {
        if !SCHEMES.iter().any(|scheme| url.starts_with(scheme)) {
            // Else the reader would show a part of it as an option that it does not know, and there may be a password.
            let key = url.split('=').next().unwrap_or_default().trim_end();
            let is_key = |letter: char| letter.is_ascii_lowercase() || letter == '_';
            let are_pairs = !key.is_empty() && key.chars().all(is_key);
            return if are_pairs { Ok(url.to_owned()) } else { Err("it does not begin with postgres://".to_owned()) };
        }
        let user_end = url.find('@').filter(|at| !has_options(url.get(..*at).unwrap_or_default()));
        // `tokio-postgres` takes the first '@' for the end of a password, wherever it stands.
        let url = if user_end.is_some() { url.to_owned() } else { url.replace('@', "%40") };
        // A password may hold a question mark: options begin after the host.
        let host = user_end.map_or(0, |at| at + 1);
        let rest = url.get(host..).unwrap_or_default();
        let (before, options) = rest.split_once('?').unwrap_or((rest, ""));
        if before.contains('@') {
            return Err(
                "it has more than one '@'; write %40 for one in a password, or use the key `password`".to_owned()
            );
        }
        let mut left = Vec::new();
        for option in options.split('&').filter(|option| !option.is_empty()) {
            // A plus sign is itself, unlike in forms.
            let plain = option.replace('+', "%2B");
            let (key, value) = form_urlencoded::parse(plain.as_bytes()).next().unwrap_or_default();
            if !self.take(&key, &value)? {
                left.push(option.replacen("keepalives_count=", "keepalives_retries=", 1));
            }
        }
        Ok(format!("{}{before}?{}", url.get(..host).unwrap_or_default(), left.join("&")))
    }

    /// Whether the option is one of these.
    fn take(&mut self, key: &str, value: &str) -> Result<bool, String> {
        match (key, value) {
            ("sslmode", _) => self.mode = Some(mode(value)?),
            // As drivers of Java write it.
            ("ssl", "true") => self.mode = self.mode.or(Some(Mode::Require)),
            ("sslrootcert", "system") => self.trusted = Some(Trusted::System),
            ("sslrootcert", _) => self.trusted = Some(Trusted::File(value.into())),
            ("sslcert", _) => self.certificate = Some(value.into()),
            ("sslkey", _) => self.key = Some(value.into()),
            ("target_session_attrs", "primary") => self.role = Some(Role::Primary),
            ("target_session_attrs", "standby") => self.role = Some(Role::Standby),
            ("target_session_attrs", "prefer-standby") => self.role = Some(Role::PreferStandby),
            ("fallback_application_name", _) => self.application = Some(value.to_owned()),
            // In milliseconds, unlike `connect_timeout`.
            ("tcp_user_timeout", _) => {
                let millis: u64 =
                    value.parse().map_err(|_| "tcp_user_timeout is no number of milliseconds".to_owned())?;
                self.user_timeout = Some(Duration::from_millis(millis));
            }
            // These hold for every connection of ours, or say nothing to it.
            ("gssencmode", "disable" | "prefer")
            | ("ssl_min_protocol_version", "TLSv1" | "TLSv1.1" | "TLSv1.2")
            | ("client_encoding" | "sslcompression" | "sslsni" | "krbsrvname" | "gsslib" | "gssdelegation", _) => {}
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn tls(&self, written: SslMode) -> Result<Tls, String> {
        let own = match (&self.certificate, &self.key) {
            (Some(certificate), Some(key)) => Some((certificate.clone(), key.clone())),
            (None, None) => None,
            _ => return Err("sslcert and sslkey go together, and only one of them is there".to_owned()),
        };
        let mode = match (self.mode, &self.trusted) {
            (None, Some(Trusted::System)) => Mode::VerifyFull,
            (Some(mode), Some(Trusted::System)) if mode < Mode::VerifyFull => {
                return Err(
                    "sslrootcert=system needs sslmode=verify-full: anybody can have a certificate of a public \
                            authority"
                        .to_owned(),
                );
            }
            // libpq checks the certificate when it has something to check it against.
            (Some(Mode::Require), Some(Trusted::File(_))) => Mode::VerifyCa,
            (Some(Mode::VerifyCa), None) => {
                return Err("sslmode=verify-ca needs sslrootcert=/path/of/the/authority.pem".to_owned());
            }
            (Some(mode), _) => mode,
            // From a list of key=value pairs, which is read by tokio-postgres alone.
            (None, _) => match written {
                SslMode::Disable => Mode::Disable,
                SslMode::Require => Mode::Require,
                _ => Mode::Prefer,
            },
        };
        Ok(Tls { mode, trusted: self.trusted.clone(), own })
    }
}

/// Whether the beginning of a URL goes as far as its options.
fn has_options(beginning: &str) -> bool {
    let address = beginning.split_once("://").map_or(beginning, |(_, address)| address);
    address.split_once('/').is_some_and(|(_, path)| path.contains('?'))
}

fn mode(value: &str) -> Result<Mode, String> {
    Ok(match value {
        "disable" => Mode::Disable,
        "allow" => Mode::Allow,
        "prefer" => Mode::Prefer,
        "require" => Mode::Require,
        "verify-ca" => Mode::VerifyCa,
        "verify-full" => Mode::VerifyFull,
        _ => return Err("sslmode is none of disable, allow, prefer, require, verify-ca, verify-full".to_owned()),
    })
}

#[cfg(test)]
mod tests {
    use lake_engine_stores::Access;
    use lake_proto::ErrorClass;

    use super::*;

    fn read(url: &str) -> Result<Options> {
        let (password, access) = (Some("s3cret".to_owned()), Access::default());
        parse(&Connection { url: url.to_owned(), password, access }, "crm")
    }

    #[test]
    fn tls_is_meant_as_libpq_means_it() {
        for (options, mode, trusted) in [
            ("", Mode::Prefer, None),
            ("?sslmode=disable", Mode::Disable, None),
            ("?sslmode=allow&connect_timeout=3", Mode::Allow, None),
            ("?ssl=true", Mode::Require, None),
            ("?sslmode=require", Mode::Require, None),
            (
                "?sslmode=require&sslrootcert=/etc/a+b%20c.pem",
                Mode::VerifyCa,
                Some(Trusted::File("/etc/a+b c.pem".into())),
            ),
            ("?sslmode=verify-full", Mode::VerifyFull, None),
            ("?sslrootcert=system", Mode::VerifyFull, Some(Trusted::System)),
        ] {
            let tls = read(&format!("postgres://u@h/d{options}")).unwrap().tls;
            assert_eq!(tls, Tls { mode, trusted, own: None }, "{options}");
        }
        let tls = read("postgres://u@h/d?sslcert=/c.pem&sslkey=/k.pem&sslrootcert=/r.pem").unwrap().tls;
        assert_eq!(tls.own, Some(("/c.pem".into(), "/k.pem".into())));
        assert_eq!(tls.files().collect::<Vec<_>>(), ["/r.pem", "/c.pem", "/k.pem"].map(Path::new));
        let pairs = read("host=h user=u dbname=d sslmode=require").unwrap();
        assert_eq!((pairs.tls.mode, place(&pairs.config).host.as_str()), (Mode::Require, "h"));
    }

    #[test]
    fn what_cannot_be_kept_is_refused_and_the_url_never_shown() {
        for (url, named) in [
            ("postgres://u:pw1234@h/d?sslmode=sometimes", "sslmode"),
            ("postgres://u:pw1234@h/d?sslmode=verify-ca", "sslrootcert"),
            ("postgres://u:pw1234@h/d?sslrootcert=system&sslmode=require", "verify-full"),
            ("postgres://u:pw1234@h/d?sslcert=/c.pem", "sslkey"),
            ("postgres://u:pw1234@h/d?sslcrl=/revoked.pem", "sslcrl"),
            ("postgres://u:pw1234@h/d?gssencmode=require", "gssencmode"),
            ("postgres://u:pw1234@h:notaport/d", "port"),
            ("postgres://u:pw@pw1234@h/d?sslmode=require", "%40"),
            ("postgres://u:p@pw1234/x@h/d", "%40"),
            ("postgres://u@h/d?tcp_user_timeout=5s", "milliseconds"),
            // Quotes that came along, and URLs of other libraries.
            ("\"postgres://u:pw1234=@h/d\"", "begin with postgres://"),
            ("postgresql+psycopg2://u:pw1234=@h/d", "begin with postgres://"),
            ("jdbc:postgresql://h/d?user=u&password=pw1234", "begin with postgres://"),
            ("postgres:///d", "no host"),
        ] {
            let error = read(url).unwrap_err();
            assert_eq!((error.class(), error.code()), (ErrorClass::InvalidJob, "source-connection"));
            assert!(error.to_string().contains(named), "'{named}' is not in: {error}");
            assert!(!error.to_string().contains("pw1234"), "{error}");
        }
    }

    #[test]
    fn the_profile_password_wins_and_the_place_has_no_secret() {
        let options = read("postgres://u:oth?er@h:1234/d?application_name=report").unwrap();
        assert_eq!(options.config.get_password(), Some(b"s3cret".as_slice()));
        assert_eq!(options.config.get_application_name(), Some("report"));
        assert_eq!(place(&options.config).port, 1234);
        let url = "postgres://u:s3cret@h/d\n".to_owned();
        let connection = Connection { url, password: None, access: Access::default() };
        let found = place(&parse(&connection, "crm").unwrap().config);
        assert_eq!(found, Place { host: "h".to_owned(), port: 5432, database: "d".to_owned() });
    }

    #[test]
    fn a_user_among_the_options_may_have_an_at_sign() {
        let config = read("postgres://h:1234/d?user=reader@corp&connect_timeout=3").unwrap().config;
        assert_eq!((config.get_user(), config.get_ports()), (Some("reader@corp"), [1234].as_slice()));
        assert_eq!(place(&config).host, "h");
        // A password may have other signs of a URL.
        let config = read("postgres://u:a/b+c=@h/d?tcp_user_timeout=30000").unwrap().config;
        assert_eq!((config.get_user(), place(&config).host.as_str()), (Some("u"), "h"));
        assert_eq!(config.get_tcp_user_timeout(), Some(&Duration::from_secs(30)));
    }

    #[test]
    fn several_hosts_and_the_role_that_is_wanted_of_them() {
        let options = read("postgres://u@h1:5433,h2/d?target_session_attrs=prefer-standby&keepalives_count=3").unwrap();
        assert_eq!((options.config.get_hosts().len(), options.config.get_ports()), (2, [5433, 5432].as_slice()));
        assert_eq!((options.role, options.config.get_keepalives_retries()), (Role::PreferStandby, Some(3)));
        assert_eq!(read("postgres://u@h/d?target_session_attrs=read-write").unwrap().role, Role::ReadWrite);
        assert_eq!(read("postgres://u@h/d").unwrap().role, Role::Any);
    }
}

//! What a connection's URL says. Options have the names that MySQL's driver for Java gives them. Pure.

use std::path::PathBuf;

use arrow::array::timezone::Tz;
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::Connection;
use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};
use url::Url;

const PORT: u16 = 3306;

/// A connection as it is meant.
pub struct Options {
    /// Where it leads.
    pub place: Place,
    pub(crate) user: String,
    pub(crate) password: String,
    pub(crate) ssl_mode: SslMode,
    /// A PEM file with the authorities to trust, in the place of those of the system.
    pub(crate) authority: Option<PathBuf>,
    /// Our certificate and its key.
    pub(crate) certificate: Option<PathBuf>,
    pub(crate) key: Option<PathBuf>,
    pub(crate) zero_dates: ZeroDates,
    pub(crate) is_tinyint1_boolean: bool,
    pub(crate) is_year_date: bool,
    /// The zone of the server's times, for programs.
    pub(crate) time_zone: Option<String>,
}

/// Where a database is. Nothing of it is a secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    /// A name or an address.
    pub host: String,
    /// Of TCP.
    pub port: u16,
    /// Empty when names of tables must have one.
    pub database: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SslMode {
    Disabled,
    /// Encrypted when the server can.
    Preferred,
    /// Encrypted; the certificate is not checked.
    Required,
    /// The certificate is of a trusted authority, and for the host.
    Verified,
}

/// What `0000-00-00` gives.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ZeroDates {
    Error,
    Null,
    /// The first day of the year 1.
    Round,
}

impl Options {
    /// # Errors
    /// `invalid-job` (code `source-connection`), without anything of the URL but the names of its options.
    pub fn parse(connection: &Connection, name: &str) -> Result<Self> {
        let invalid = |what: &str| {
            let message = format!(
                "connection '{name}' has no usable url: {what}; expected mysql://user@host[:port]/database?option=value"
            );
            EngineError::invalid("source-connection", message)
        };
        let url = Url::parse(connection.url.trim()).map_err(|error| invalid(&error.to_string()))?;
        let host = url.host_str().filter(|_| matches!(url.scheme(), "mysql" | "mariadb"));
        let host = host.ok_or_else(|| invalid("it does not begin with mysql:// and a host"))?;
        let decode = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let mut options = Self {
            place: Place {
                host: host.trim_matches(['[', ']']).to_owned(),
                port: url.port().unwrap_or(PORT),
                database: decode(url.path().trim_start_matches('/')),
            },
            user: decode(url.username()),
            password: connection.password.clone().unwrap_or_else(|| decode(url.password().unwrap_or_default())),
            ssl_mode: SslMode::Preferred,
            authority: None,
            certificate: None,
            key: None,
            zero_dates: ZeroDates::Error,
            is_tinyint1_boolean: true,
            is_year_date: true,
            time_zone: None,
        };
        for (key, value) in url.query_pairs() {
            options.set(&key, &value).map_err(|expected| invalid(&format!("option {key} {expected}")))?;
        }
        if options.certificate.is_some() != options.key.is_some() {
            return Err(invalid("sslCert and sslKey go together"));
        }
        // An authority that nothing is checked against would protect nothing.
        if options.authority.is_some() && options.ssl_mode != SslMode::Disabled {
            options.ssl_mode = SslMode::Verified;
        }
        Ok(options)
    }

    fn set(&mut self, key: &str, value: &str) -> Result<(), &'static str> {
        let word = value.to_lowercase().replace(['_', '-'], "");
        let flag = || word.parse::<bool>().map_err(|_| "takes true or false");
        match key.to_lowercase().replace(['_', '-'], "").as_str() {
            "sslmode" => {
                self.ssl_mode = match word.as_str() {
                    "disabled" | "disable" => SslMode::Disabled,
                    "preferred" => SslMode::Preferred,
                    "required" | "trust" => SslMode::Required,
                    "verifyca" | "verifyidentity" | "verifyfull" => SslMode::Verified,
                    _ => return Err("takes DISABLED, PREFERRED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY"),
                };
            }
            "sslca" => self.authority = Some(value.into()),
            "sslcert" => self.certificate = Some(value.into()),
            "sslkey" => self.key = Some(value.into()),
            "zerodatetimebehavior" => {
                self.zero_dates = match word.as_str() {
                    "exception" => ZeroDates::Error,
                    "converttonull" => ZeroDates::Null,
                    "round" => ZeroDates::Round,
                    _ => return Err("takes EXCEPTION, CONVERT_TO_NULL or ROUND"),
                };
            }
            "tinyint1isbit" => self.is_tinyint1_boolean = flag()?,
            "yearisdatetype" => self.is_year_date = flag()?,
            "connectiontimezone" | "servertimezone" if word == "local" => self.time_zone = None,
            "connectiontimezone" | "servertimezone" => {
                parse_zone(value).map_err(|_| "takes LOCAL, or a zone such as UTC or Europe/Berlin")?;
                self.time_zone = Some(value.to_owned());
            }
            _ => return Err("is not known"),
        }
        Ok(())
    }
}

/// A zone in Java's spelling.
pub(crate) fn parse_zone(name: &str) -> Result<Tz> {
    let offset = ["GMT", "UTC"].iter().find_map(|prefix| name.strip_prefix(prefix)).unwrap_or(name);
    let spelled = match offset.split_at_checked(1) {
        Some((sign @ ("+" | "-"), digits)) => {
            let (hours, minutes) = digits.split_once(':').unwrap_or((digits, ""));
            format!("{sign}{hours:0>2}{minutes}")
        }
        _ => name.to_owned(),
    };
    spelled.parse().map_err(|_| EngineError::invalid("source-connection", format!("'{name}' is no time zone")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(url: &str) -> Result<Options> {
        Options::parse(&Connection { url: url.to_owned(), password: None, access: Default::default() }, "shop")
    }

    #[test]
    fn a_url_has_the_account_the_place_and_options_in_any_spelling() {
        let found =
            parse("mariadb://a%40b:p%2B@[::1]/shop?ssl-mode=required&zeroDateTimeBehavior=convertToNull").unwrap();
        assert_eq!(found.place, Place { host: "::1".to_owned(), port: 3306, database: "shop".to_owned() });
        assert_eq!((found.user.as_str(), found.password.as_str()), ("a@b", "p+"));
        assert_eq!((found.ssl_mode, found.zero_dates), (SslMode::Required, ZeroDates::Null));
        assert_eq!(parse("mysql://u@h/d?sslCa=/ca.pem").unwrap().ssl_mode, SslMode::Verified);
    }

    #[test]
    fn a_refusal_does_not_repeat_the_password() {
        for rest in ["h/d?socket=/s", "h/d?sslMode=maybe", "h:port/d", "h/d?sslCert=/c", "h/d?serverTimezone=SERVER"] {
            let error = parse(&format!("mysql://u:secret@{rest}")).err().unwrap();
            assert!(error.code() == "source-connection" && !error.to_string().contains("secret"), "{error}");
        }
    }

    #[test]
    fn offsets_are_read_as_java_writes_them() {
        for (java, offset) in [("GMT+8", "+08:00"), ("UTC-3:30", "-03:30"), ("+05:45", "+05:45")] {
            assert_eq!(parse_zone(java).unwrap().to_string(), offset);
        }
    }
}

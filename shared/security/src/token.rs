//! Tokens: what people, schedulers and joining processes have instead of a certificate. What [`admit`] decides is pure.
//!
//! `lake1.<role>.<pin>.<id>.<secret>`. The pin lets its holder recognise the cluster before the secret is sent. The masters
//! keep a [`Record`] of each token, which has a digest in the place of the secret.

use std::fmt;
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use lake_proto::{ErrorClass, ErrorCode, Fault};

use crate::pin::Pin;
use crate::secret::{Secret, decode, encode, random};

const VERSION: &str = "lake1";
const FORM: &str = "lake1.<role>.<pin>.<id>.<secret>";

/// What the holder of a token may do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// Join as a master.
    Master,
    /// Join as a worker.
    Worker,
    /// Read states, logs, metrics and pages.
    View,
    /// Also submit, and kill what it has submitted.
    Submit,
    /// Everything.
    Admin,
}

/// A token with its secret. It is never printed, but by [`Self::reveal`].
#[derive(Debug, Clone)]
pub struct Token {
    role: Role,
    pin: Pin,
    id: String,
    secret: Secret,
}

/// What the masters keep of a token, as far as [`admit`] needs it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// By which people name it.
    pub id: String,
    /// What its holder may do.
    pub role: Role,
    /// SHA-256 of the secret.
    pub digest: String,
    /// From when on it does not count, in milliseconds since 1970; `None` = never.
    pub expires_at_ms: Option<u64>,
}

impl Role {
    /// Every role.
    pub const ALL: [Self; 5] = [Self::Master, Self::Worker, Self::View, Self::Submit, Self::Admin];

    /// Its name in tokens and commands.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Master => "master",
            Self::Worker => "worker",
            Self::View => "view",
            Self::Submit => "submit",
            Self::Admin => "admin",
        }
    }

    /// Whether it may do all that `other` may. The roles that join may do nothing else.
    pub const fn includes(self, other: Self) -> bool {
        match (self, other) {
            (Self::Admin, Self::View | Self::Submit | Self::Admin)
            | (Self::Submit, Self::View | Self::Submit)
            | (Self::View, Self::View)
            | (Self::Master, Self::Master)
            | (Self::Worker, Self::Worker) => true,
            (Self::Admin | Self::Submit | Self::View | Self::Master | Self::Worker, _) => false,
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Role {
    type Err = Fault;

    fn from_str(name: &str) -> Result<Self, Fault> {
        Self::ALL.into_iter().find(|role| role.name() == name).ok_or_else(|| {
            let names = Self::ALL.map(Self::name).join(", ");
            Fault::new(
                ErrorClass::InvalidJob,
                ErrorCode::TokenRole,
                format!("no token has the role '{name}': expected one of {names}"),
            )
        })
    }
}

impl Token {
    /// A fresh one for the cluster whose authority has this pin.
    ///
    /// # Errors
    /// `internal` when the system gives no random bytes.
    pub fn create(role: Role, pin: Pin) -> Result<Self, Fault> {
        let id: [u8; 5] = random()?;
        let id = id.iter().map(|byte| format!("{byte:02x}")).collect();
        Ok(Self { role, pin, id, secret: Secret::random()? })
    }

    /// The same token for those who are to recognise the cluster by another authority. The masters do not look at the pin.
    #[must_use]
    pub fn with_pin(self, pin: Pin) -> Self {
        Self { pin, ..self }
    }

    /// The role that it was made for. The masters go by their record.
    pub const fn role(&self) -> Role {
        self.role
    }

    /// The key of the cluster that it is for.
    pub const fn pin(&self) -> Pin {
        self.pin
    }

    /// By which people name it: no secret.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// The whole token, to be shown once or sent to the masters of its cluster.
    pub fn reveal(&self) -> String {
        format!("{VERSION}.{}.{}.{}.{}", self.role, self.pin, self.id, encode(self.secret.reveal()))
    }

    /// That in the header `Authorization` of an HTTP request: as `Bearer TOKEN`, or as the password of any user, which is all that
    /// some programs can send.
    ///
    /// # Errors
    /// `denied` for another form, and for a text that is no token.
    pub fn of_authorization(header: &str) -> Result<Self, Fault> {
        let password = |code: &str| {
            let text = String::from_utf8(STANDARD.decode(code.trim()).ok()?).ok()?;
            text.split_once(':').map(|(_, password)| password.to_owned())
        };
        let text = match header.split_once(' ') {
            Some((scheme, token)) if scheme.eq_ignore_ascii_case("bearer") => Some(token.to_owned()),
            Some((scheme, code)) if scheme.eq_ignore_ascii_case("basic") => password(code),
            _ => None,
        };
        let text = text.ok_or_else(|| {
            let message = "the header Authorization is neither 'Bearer TOKEN' nor 'Basic' with the token as password";
            Fault::new(ErrorClass::Denied, ErrorCode::TokenForm, message)
        })?;
        text.parse()
    }

    /// SHA-256 of its secret, by which the masters know it again.
    pub fn digest(&self) -> String {
        self.secret.digest()
    }
}

impl FromStr for Token {
    type Err = Fault;

    /// The message of the fault has nothing of the text, because that may be a secret with a typing error.
    fn from_str(text: &str) -> Result<Self, Fault> {
        let invalid = |what: &str| {
            let message = format!("the token is not valid: {what}; expected the whole line {FORM} as it was shown");
            Fault::new(ErrorClass::Denied, ErrorCode::TokenForm, message)
        };
        // Editors of Windows put a mark before UTF-8.
        let parts: Vec<&str> = text.trim_start_matches('\u{feff}').trim().split('.').collect();
        let &[version, role, pin, id, secret] = parts.as_slice() else {
            let found =
                if parts.len() == 1 { "it has no dots".to_owned() } else { format!("it has {} parts", parts.len()) };
            return Err(invalid(&found));
        };
        if version != VERSION {
            return Err(invalid("it begins with another word"));
        }
        if id.is_empty() || id.len() > 64 || !id.chars().all(|c| c.is_ascii_alphanumeric()) {
            return Err(invalid("its id has other characters than letters and digits"));
        }
        Ok(Self {
            role: role.parse().map_err(|_| invalid("its role is not known"))?,
            pin: pin.parse().map_err(|_| invalid("its pin is cut off or damaged"))?,
            id: id.to_owned(),
            secret: decode(secret).map(Secret::from_bytes).ok_or_else(|| invalid("its end is cut off or damaged"))?,
        })
    }
}

/// What the holder of this token may do, by the record that the masters have under its id.
///
/// # Errors
/// `denied` for a token that is not known, revoked or expired. A wrong secret and an unknown id have the same
/// message.
pub fn admit(token: &Token, record: Option<&Record>, now_ms: u64) -> Result<Role, Fault> {
    let Some(record) = record.filter(|record| record.id == token.id && token.secret.has_digest(&record.digest)) else {
        let message =
            "the token is not known to this cluster, or was revoked; create one with 'lake submit token create'";
        return Err(Fault::new(ErrorClass::Denied, ErrorCode::TokenUnknown, message));
    };
    record.role_at(now_ms)
}

impl Record {
    /// What the holder of the token may do at this time.
    ///
    /// # Errors
    /// `denied` when it has expired.
    pub fn role_at(&self, now_ms: u64) -> Result<Role, Fault> {
        if self.expires_at_ms.is_some_and(|end| end <= now_ms) {
            let message = format!("the token {} has expired; create another one", self.id);
            return Err(Fault::new(ErrorClass::Denied, ErrorCode::TokenExpired, message));
        }
        Ok(self.role)
    }
}

#[cfg(test)]
mod tests;

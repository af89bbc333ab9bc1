//! Names and passwords that clients send with the scheme `Basic`, and bearer tokens. Pure.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;

/// What a client logs in with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Credentials {
    /// Empty with a bearer token, which has the name.
    pub name: String,
    pub password: String,
}

impl Credentials {
    /// Those of a header `Authorization`; `None` when it has others, or none that can be read.
    pub fn parse(header: &str) -> Option<Self> {
        if let Some(token) = of_scheme(header, "bearer").filter(|token| is_token(token)) {
            return Some(Self { name: String::new(), password: token.to_owned() });
        }
        // Some clients leave out the padding.
        let bytes = STANDARD_NO_PAD.decode(of_scheme(header, "basic")?.trim_end_matches('=')).ok()?;
        let text = String::from_utf8(bytes).ok()?;
        let (name, password) = text.split_once(':')?;
        Some(Self { name: name.to_owned(), password: password.to_owned() })
    }
}

/// Whether a text is the token of a single sign-on or of a cluster, by its form.
pub fn is_token(text: &str) -> bool {
    lake_oidc::is_token(text) || text.parse::<lake_security::token::Token>().is_ok()
}

/// What a header has behind the name of this scheme.
pub fn of_scheme<'a>(header: &'a str, scheme: &str) -> Option<&'a str> {
    let (found, value) = header.split_once(' ')?;
    found.eq_ignore_ascii_case(scheme).then(|| value.trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_has_a_name_and_a_password_with_padding_or_without() {
        let ann = Credentials { name: "ann".to_owned(), password: "a:b".to_owned() };
        for header in ["Basic YW5uOmE6Yg==", "basic YW5uOmE6Yg"] {
            assert_eq!(Credentials::parse(header).as_ref(), Some(&ann), "{header}");
        }
        for header in ["", "Basic", "Basic YW5u", "Bearer YW5uOmE6Yg=="] {
            assert_eq!(Credentials::parse(header), None, "{header}");
        }
        assert_eq!(of_scheme("Bearer abc", "bearer"), Some("abc"));
    }
}

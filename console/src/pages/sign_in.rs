//! Where a visitor shows a token, when the cluster requires one. Pure.
//!
//! It says nothing of the cluster, because everybody may see it.

use lake_assets::{HEAD, MARK};

use crate::pages::html::{Html, element, link, text, void};
use crate::pages::link::{route, segment};

/// The field of the form that has the token.
pub const SIGN_IN_FIELD: &str = "token";
/// Its name when it has the secret of a link, as the script of the page sends it.
pub const LINK_FIELD: &str = "link";
/// The field that has the page which the visitor has asked for.
pub const BACK_FIELD: &str = "back";
const SCRIPT: &str = "<script src=\"/sign-in.js\" defer></script>";

/// The whole document. `problem` says why the visitor sees it, and `back` is the page that they have asked for, or empty.
/// `sign_on` is the path where a single sign-on begins.
pub fn sign_in(problem: &str, back: &str, sign_on: Option<&str>) -> String {
    let token = [
        ("type", "password"),
        ("id", SIGN_IN_FIELD),
        ("name", SIGN_IN_FIELD),
        ("autocomplete", "current-password"),
        ("required", ""),
    ];
    let label = element("label", &[("for", SIGN_IN_FIELD)], &[text("Token ")]);
    let button = element("button", &[("type", "submit")], &[text("Sign in")]);
    let form = [("method", "post"), ("action", route::SIGN_IN)];
    let form = element("form", &form, &[label, void("input", &token), text(" "), button, way_back(back)]);
    let hint = "If you started the master, open the link that it printed, or paste the token from security/admin.token \
                in its data directory, which for 'lake up' is .lake-up/master. A cluster that began with 'lake master init' has admin.token in that command's \
                folder: docker/secrets/lake with Compose, the secret lake-masters in Kubernetes. An administrator makes \
                tokens for others with \
                'lake submit token create --role view'.";
    let body = [
        element("h1", &[], &[text("Sign in")]),
        element("p", &[("class", "notice")], &[text(problem)]),
        sign_on_link(sign_on, back),
        element("section", &[], &[form, element("p", &[], &[text(hint)])]),
    ];
    let mut markup = Html::raw(HEAD);
    markup.push(&element("title", &[], &[text("Sign in · lake")]));
    markup.push(&Html::raw(SCRIPT));
    markup.push(&Html::raw("</head><body>"));
    markup.push(&element("header", &[], &[element("span", &[("class", "brand")], &[Html::raw(MARK), text("lake")])]));
    markup.push(&element("main", &[("id", "main"), ("data-live", "off")], &body));
    markup.push(&Html::raw("</body></html>"));
    markup.into_string()
}

/// Where a visitor goes after signing in: to `back` when that is a path of this site, and otherwise to the front page.
pub fn after_sign_in(back: &str) -> &str {
    // Browsers read a backslash as a slash, and two slashes as the beginning of another site.
    let is_plain = back.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    if is_plain && back.starts_with('/') && !back.starts_with("//") { back } else { route::OVERVIEW }
}

/// A link, because a form may not lead to another site.
pub(crate) fn sign_on_link(path: Option<&str>, back: &str) -> Html {
    let Some(path) = path else { return Html::default() };
    let target = format!("{path}?{BACK_FIELD}={}", segment(after_sign_in(back)));
    element("section", &[], &[element("p", &[], &[link(&target, "Sign in with single sign-on")])])
}

/// The part of a form that leads to the page which was asked for. A browser that comes from another site, such as a chat, keeps
/// its cookie to itself. It sends it for a link of our own.
pub(crate) fn way_back(back: &str) -> Html {
    if after_sign_in(back) != back {
        return Html::default();
    }
    let field = void("input", &[("type", "hidden"), ("name", BACK_FIELD), ("value", back)]);
    element("p", &[], &[field, text("If you are signed in already, "), link(back, "open the page"), text(".")])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_form_sends_the_token_in_its_field_and_the_reason_is_escaped() {
        let page = sign_in("<b>why</b>", "", None);
        assert!(page.contains("<form method=\"post\" action=\"/sign-in\">"), "{page}");
        assert!(page.contains("name=\"token\"") && page.contains("type=\"password\""), "{page}");
        assert!(page.contains("&lt;b&gt;why") && !page.contains("<b>why"), "{page}");
    }

    #[test]
    fn the_form_leads_back_to_a_page_of_this_site_and_to_no_other() {
        let page = sign_in("why", "/history?text=a", None);
        assert!(page.contains("name=\"back\" value=\"/history?text=a\""), "{page}");
        assert!(page.contains("href=\"/history?text=a\""), "{page}");
        assert_eq!(after_sign_in("/history?text=a"), "/history?text=a");
        for other in ["", "//other", "/\\other", "/\t/other", "http://other", "/a\nb"] {
            assert_eq!(after_sign_in(other), "/", "{other}");
            assert!(!sign_in("why", other, None).contains("name=\"back\""), "{other}");
        }
    }

    #[test]
    fn the_script_sends_the_secret_of_a_link_in_a_field_of_its_own() {
        let script = crate::pages::assets().find(|asset| asset.path == "/sign-in.js").unwrap().content;
        assert!(script.contains(&format!("field.name = \"{LINK_FIELD}\"")), "{script}");
        assert!(script.contains(&format!("getElementById(\"{SIGN_IN_FIELD}\")")), "{script}");
        assert!(script.contains(&format!("=== \"{}\"", route::SIGN_IN)), "{script}");
    }
}

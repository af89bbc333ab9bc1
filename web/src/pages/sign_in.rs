//! Where a visitor shows a token, when the cluster requires one. Pure.
//!
//! It says nothing of the cluster, because everybody may see it.

use lake_assets::{HEAD, MARK};

use crate::pages::html::{Html, element, text, void};
use crate::pages::link::route;

/// The field of the form that has the token.
pub const SIGN_IN_FIELD: &str = "token";
/// Its name when it has the secret of a link, as the script of the page sends it.
pub const LINK_FIELD: &str = "link";
const SCRIPT: &str = "<script src=\"/sign-in.js\" defer></script>";

/// The whole document. `problem` says why the visitor sees it.
pub fn sign_in(problem: &str) -> String {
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
    let form = element("form", &form, &[label, void("input", &token), text(" "), button]);
    let hint = "If you started the master, open the link that it printed, or paste the token from security/admin.token \
                in its data directory. An administrator makes tokens for others with \
                'lake submit token create --role view'.";
    let body = [
        element("h1", &[], &[text("Sign in")]),
        element("p", &[("class", "notice")], &[text(problem)]),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_form_sends_the_token_in_its_field_and_the_reason_is_escaped() {
        let page = sign_in("<b>why</b>");
        assert!(page.contains("<form method=\"post\" action=\"/sign-in\">"), "{page}");
        assert!(page.contains("name=\"token\"") && page.contains("type=\"password\""), "{page}");
        assert!(page.contains("&lt;b&gt;why") && !page.contains("<b>why"), "{page}");
    }

    #[test]
    fn the_script_sends_the_secret_of_a_link_in_a_field_of_its_own() {
        let script = crate::pages::assets().find(|asset| asset.path == "/sign-in.js").unwrap().content;
        assert!(script.contains(&format!("field.name = \"{LINK_FIELD}\"")), "{script}");
        assert!(script.contains(&format!("getElementById(\"{SIGN_IN_FIELD}\")")), "{script}");
        assert!(script.contains(&format!("=== \"{}\"", route::SIGN_IN)), "{script}");
    }
}

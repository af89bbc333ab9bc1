//! The text of job.toml without its comments, where people leave passwords that no check refuses. Pure.

use toml_parser::Source;
use toml_parser::lexer::TokenKind;

/// `text` with all else in the same line and column as before.
pub fn without_comments(text: &str) -> String {
    let kept = Source::new(text).lex().filter(|token| token.kind() != TokenKind::Comment);
    kept.filter_map(|token| text.get(token.span().start()..token.span().end())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_go_and_texts_with_their_sign_stay() {
        let text = "# password = \"old\"\r\na = \"#1\" # why\nsql = '''\n# kept\n'''\n#";
        assert_eq!(without_comments(text), "\r\na = \"#1\" \nsql = '''\n# kept\n'''\n");
    }
}

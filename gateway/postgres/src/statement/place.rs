//! Where in a client's text something stands, as psql shows it: `LINE 1: … ^`. Pure.

/// The number of the character at a line and column, the first being 1.
pub(crate) fn character(text: &str, at: (u64, u64)) -> Option<usize> {
    let (mut line, mut column) = (1, 1);
    for (number, letter) in text.chars().chain(['\0']).enumerate() {
        if (line, column) == at {
            return Some(number + 1);
        }
        (line, column) = if letter == '\n' { (line + 1, 1) } else { (line, column + 1) };
    }
    None
}

/// The parser's `expected …, found …` in PostgreSQL's words, which programs look for.
pub(crate) fn syntax_error(message: &str) -> String {
    match message.split_once(", found ") {
        Some((expected, "the end of the text")) => format!("syntax error at end of input: {expected}"),
        Some((expected, found)) => format!("syntax error at or near \"{found}\": {expected}"),
        None => format!("syntax error: {message}"),
    }
}

/// The place that a message of the engine begins with, as in `2:17: there is no column 'a'`, and the rest of it.
pub(crate) fn leading(message: &str) -> (Option<(u64, u64)>, &str) {
    lake_engine_warehouse::place(message)
        .map_or((None, message), |((line, column), rest)| (Some((line.into(), column.into())), rest))
}

/// The place of the first name that a message has between quotes and the statement has, too.
pub(crate) fn mentioned(text: &str, message: &str) -> Option<usize> {
    let quoted = message.split('\'').skip(1).step_by(2);
    let names = quoted.filter_map(|name| name.rsplit('.').next()).map(|name| name.trim_matches('"'));
    // Each search reads the whole text.
    const MAX_NAMES: usize = 4;
    let found = names.take(MAX_NAMES).find_map(|name| lake_syntax::find_name(text, name))?;
    character(text, (found.line, found.column))
}

/// The column that a message misses, when the statement has it between double quotes and without a table: it may be meant as a text.
pub(crate) fn double_quoted<'a>(text: &str, message: &'a str) -> Option<&'a str> {
    let name = message.strip_prefix("there is no column '")?.strip_suffix('\'')?;
    lake_syntax::has_quoted_name(text, name).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_place_counts_characters_over_lines() {
        let at = |line, column| character("sélect 1,\n  amuont", (line, column));
        assert_eq!((at(1, 1), at(1, 8), at(2, 3), at(2, 9), at(3, 1)), (Some(1), Some(8), Some(13), Some(19), None));
    }

    #[test]
    fn a_message_may_begin_with_its_place() {
        let (place, rest) = leading("2:17: there is no column 'a': expected b");
        assert_eq!((place, rest), (Some((2, 17)), "there is no column 'a': expected b"));
        assert_eq!(leading("there is no table a: b"), (None, "there is no table a: b"));
    }

    #[test]
    fn a_name_in_a_message_is_found_in_the_statement() {
        let text = "SELECT t.id, Amuont FROM gold.t";
        let place = |message| mentioned(text, message);
        assert_eq!(place("there is no column 'amuont'"), Some(14));
        assert_eq!(place("there is no table 'gold.t'"), Some(8));
        assert_eq!(place("it isn't there"), None);
    }
}

//! Where Delta Lake's SQL has a string or a folder in the place of a table's name: `VACUUM '/data/t'`, `table_changes('t', 1)`,
//! `table_changes_by_path('/data/t', 1)`, and CONVERT TO DELTA parquet.`/data/t`. Pure.

use std::borrow::Cow;

use super::name_or_path;
use crate::tables::by_path;
use crate::words::{Word, unquoted, words};

/// The statement with names of tables in these places.
pub(crate) fn with_table_names(text: &str) -> Cow<'_, str> {
    let words = words(text);
    let is_string = |word: &Word<'_>| word.text.starts_with(['\'', '"']);
    let mut edits = Vec::new();
    match words.as_slice() {
        [verb, path, ..] if (verb.is("optimize") || verb.is("vacuum")) && is_string(path) => {
            edits.push((path.start..path.end(), by_path(&unquoted(path.text))));
        }
        [verb, _, _, format, dot, path, ..]
            if verb.is("convert") && dot.is(".") && unquoted(format.text).eq_ignore_ascii_case("parquet") =>
        {
            edits.push((format.start..path.end(), by_path(&unquoted(path.text))));
        }
        _ => {}
    }
    for three in words.windows(3) {
        let [function, open, argument] = three else { continue };
        let table = match open.is("(") && is_string(argument) {
            true if function.is("table_changes") => name_or_path(&unquoted(argument.text)),
            true if function.is("table_changes_by_path") => by_path(&unquoted(argument.text)),
            _ => continue,
        };
        edits.push((function.start..argument.end(), format!("table_changes({table}")));
    }
    if edits.is_empty() {
        return Cow::Borrowed(text);
    }
    let (mut written, mut copied) = (String::new(), 0);
    for (place, new) in edits {
        written.push_str(text.get(copied..place.start).unwrap_or_default());
        written.push_str(&new);
        copied = place.end;
    }
    Cow::Owned(written + text.get(copied..).unwrap_or_default())
}

//! Keeps text in a CSV file from becoming a formula in a spreadsheet. Pure.

/// What begins a formula, also as East Asian keyboards write it.
const FORMULA: [char; 8] = ['=', '+', '-', '@', '\u{ff1d}', '\u{ff0b}', '\u{ff0d}', '\u{ff20}'];

/// The value with an apostrophe before each formula; `None` when it has none. A number with a sign is no formula.
///
/// A spreadsheet may split lines at another delimiter than the file's, and quotes inside of a line mean nothing then. So the
/// text behind a line end, or behind one of `other_delimiters`, is looked at like a cell.
pub fn escape_formulas(value: &str, other_delimiters: &[char]) -> Option<String> {
    let (mut escaped, mut copied, mut begins_cell) = (String::new(), 0, true);
    for (at, letter) in value.char_indices() {
        if begins_cell && FORMULA.contains(&letter) {
            escaped.push_str(value.get(copied..at)?);
            escaped.push('\'');
            copied = at;
        }
        begins_cell = match letter {
            '\n' | '\r' => true,
            ' ' | '"' => begins_cell,
            other => other_delimiters.contains(&other),
        };
    }
    if escaped.is_empty() || value.parse::<f64>().is_ok() {
        return None;
    }
    escaped.push_str(value.get(copied..)?);
    Some(escaped)
}

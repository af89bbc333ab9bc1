//! Rows as a file that spreadsheets open, where no text of a table becomes a formula. Pure.

use lake_engine_base::spreadsheet::escape_formulas;
use lake_web::pages::gateway::Column;

/// By this Excel knows the encoding.
const MARK: char = '\u{feff}';

/// The first line.
pub(super) fn head(columns: &[Column]) -> String {
    let names = columns.iter().map(|column| text(&column.name)).collect::<Vec<_>>().join(",");
    format!("{MARK}{names}\r\n")
}

/// The next lines. Nothing stands for NULL, and two quotes for an empty text.
pub(super) fn lines(columns: &[Column], rows: &[Vec<Option<String>>]) -> String {
    let mut lines = String::new();
    for row in rows {
        let values = columns.iter().zip(row).map(|(column, value)| match value {
            None => String::new(),
            Some(value) if column.is_number => value.clone(),
            Some(value) => text(value),
        });
        lines.push_str(&values.collect::<Vec<_>>().join(","));
        lines.push_str("\r\n");
    }
    lines
}

/// In quotes, with an apostrophe before what a spreadsheet would take for a formula.
fn text(value: &str) -> String {
    let escaped = escape_formulas(value, &[';', '\t']);
    format!("\"{}\"", escaped.as_deref().unwrap_or(value).replace('"', "\"\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_text_begins_a_formula_in_any_cell_that_a_spreadsheet_makes_of_it() {
        for (value, expected) in [
            ("a, \"b\"", "\"a, \"\"b\"\"\""),
            ("=1+1", "\"'=1+1\""),
            (" @SUM(A1)", "\" '@SUM(A1)\""),
            ("a;=1+1;b", "\"a;'=1+1;b\""),
            ("a\n\"-1+1", "\"a\n\"\"'-1+1\""),
            ("\u{ff1d}1", "\"'\u{ff1d}1\""),
            ("-5.2", "\"-5.2\""),
            ("a=b", "\"a=b\""),
            ("", "\"\""),
        ] {
            assert_eq!(text(value), expected, "{value}");
        }
    }

    #[test]
    fn figures_stay_figures_and_null_is_nothing() {
        let column = |name: &str, is_number| Column { name: name.to_owned(), data_type: String::new(), is_number };
        let columns = [column("=a", false), column("b", true)];
        let row = |name: Option<&str>, figure: Option<&str>| vec![name.map(str::to_owned), figure.map(str::to_owned)];
        assert_eq!(head(&columns), "\u{feff}\"'=a\",\"b\"\r\n");
        let rows = [row(None, Some("-1.50")), row(Some(""), None)];
        assert_eq!(lines(&columns, &rows), ",-1.50\r\n\"\",\r\n");
    }
}

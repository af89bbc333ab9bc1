//! Rows that add up the others, as reports have them below their tables. In a column of texts a product may have such a name,
//! too: then they are read like any row, and the output names them. Pure.

use super::text::shown;

/// What stands before a sum, in lower case.
const TOTALS: [&str; 16] = [
    "total",
    "totals",
    "grand total",
    "sum",
    "summe",
    "gesamt",
    "gesamtsumme",
    "somme",
    "total général",
    "totale",
    "totaal",
    "suma",
    "razem",
    "итого",
    "合計",
    "总计",
];

/// Whether a value stands before a sum: `Total`, `Grand total:`, `Total: all accounts`.
pub(super) fn is_total(text: &str) -> bool {
    let word = text.split(':').next().unwrap_or_default().trim().to_lowercase();
    TOTALS.contains(&word.as_str())
}

/// What the author should know of the last row of a file that has such a value.
pub(super) fn note(file: &str, total: &str) -> String {
    let total = shown(total);
    format!("the last row of '{file}' is called {total}: sums would count it again, so leave it out in the query")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sums_are_known_by_what_stands_before_them() {
        assert!(["Total", " SUMME: ", "Total: all accounts", "Total général"].into_iter().all(is_total));
        assert!(!["Total Wine & More", "Subtotal", "Summer", "", ":"].into_iter().any(is_total));
    }
}

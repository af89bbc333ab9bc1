//! Names out of names: of tables from those of files, of columns from those of headers, and how SQL writes them. Pure.

use std::collections::BTreeSet;

/// Characters of a name that is made. A check has words beside its column's, and 128 characters at most.
const LONGEST: usize = 80;

/// Words that SQL does not read as the name of a column unless they are quoted, or that readers would not.
const RESERVED: &str = "\
    all analyze and any as asc between by case cast check cluster collate column constraint create cross \
    current_catalog current_date current_time current_timestamp current_user default delete desc distinct distribute \
    drop else end except exclude exists explain false fetch for from full grant group having in inner insert \
    intersect interval into is join lateral left like limit localtime localtimestamp minus natural not null offset \
    on or order outer partition primary references returning right select session_user set some sort struct table \
    then to top trim true union unique update user using values view when where window with";

/// A name for a table, a source or a job: ASCII letters, digits and `_`. `None` when nothing of the text can be in it.
pub(super) fn table(text: &str) -> Option<String> {
    let name = joined(&words(&ascii(text)));
    let first = name.chars().next()?;
    Some(if first.is_ascii_digit() { format!("t_{name}") } else { name })
}

/// A name for a column that SQL can write without quotes where its letters allow it: `Trip ID` and `tripId` are `trip_id`.
/// Letters of all alphabets stay. `position` is for a column whose name has none.
pub(super) fn column(text: &str, position: usize) -> String {
    let name = joined(&words(text));
    match name.chars().next() {
        None => format!("column_{}", position + 1),
        Some(first) if first.is_numeric() => format!("c_{name}"),
        Some(_) => name,
    }
}

/// The name, with a number when it is taken. It is taken afterwards.
pub(super) fn free(name: &str, taken: &mut BTreeSet<String>) -> String {
    let numbered = (2_u64..).map(|number| format!("{name}_{number}"));
    let free = std::iter::once(name.to_owned()).chain(numbered).find(|name| !taken.contains(name));
    let free = free.unwrap_or_default();
    taken.insert(free.clone());
    free
}

/// The column as Spark's SQL names it: in quotes only where it would be another one, or none, without.
pub(super) fn quoted(name: &str) -> String {
    let is_plain = name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    if is_plain && !RESERVED.split(' ').any(|word| word.eq_ignore_ascii_case(name)) {
        name.to_owned()
    } else {
        format!("`{}`", name.replace('`', "``"))
    }
}

/// A text as Spark's SQL writes it.
pub(super) fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\\', "\\\\").replace('\'', "''"))
}

/// The words of a name, in lower case: `orderID`, `Order Id` and `ORDER_ID` have the same two.
pub(super) fn words(text: &str) -> Vec<String> {
    let characters: Vec<char> = text.chars().collect();
    let mut words = vec![String::new()];
    for (at, c) in characters.iter().copied().enumerate() {
        let before = at.checked_sub(1).and_then(|before| characters.get(before)).copied().unwrap_or(' ');
        let after = characters.get(at + 1).copied().unwrap_or(' ');
        let begins = c.is_uppercase() && (before.is_lowercase() || (before.is_uppercase() && after.is_lowercase()));
        if begins || !is_in_word(c) {
            words.push(String::new());
        }
        if let Some(word) = words.last_mut().filter(|_| is_in_word(c)) {
            word.extend(c.to_lowercase());
        }
    }
    words.retain(|word| !word.is_empty());
    words
}

/// Letters, digits, and marks that belong to the letter before them: `ö` may be an `o` and two dots.
pub(super) fn is_in_word(c: char) -> bool {
    c.is_alphanumeric() || is_mark(c)
}

fn is_mark(c: char) -> bool {
    matches!(c, '\u{300}'..='\u{36f}')
}

fn joined(words: &[String]) -> String {
    let name: String = words.join("_").chars().filter(|c| is_in_word(*c) || *c == '_').take(LONGEST).collect();
    name.trim_end_matches('_').to_owned()
}

/// The text with the letters of ASCII that people write for others; what has none parts words.
fn ascii(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    for c in text.chars() {
        let letters = match c.to_lowercase().next().unwrap_or(c) {
            _ if c.is_ascii() => {
                plain.push(c);
                continue;
            }
            '\u{308}' if plain.ends_with(['a', 'o', 'u', 'A', 'O', 'U']) => "e",
            mark if is_mark(mark) => "",
            'ä' | 'æ' => "ae",
            'ö' | 'œ' => "oe",
            'ü' => "ue",
            'ß' => "ss",
            'à' | 'á' | 'â' | 'ã' | 'å' | 'ă' | 'ą' => "a",
            'ç' | 'ć' | 'č' => "c",
            'è' | 'é' | 'ê' | 'ë' | 'ę' | 'ě' => "e",
            'ì' | 'í' | 'î' | 'ï' => "i",
            'ł' => "l",
            'ñ' | 'ń' | 'ň' => "n",
            'ò' | 'ó' | 'ô' | 'õ' | 'ø' | 'ő' => "o",
            'ř' => "r",
            'ś' | 'š' | 'ş' | 'ș' => "s",
            'ţ' | 'ț' | 'ť' => "t",
            'ù' | 'ú' | 'û' | 'ů' | 'ű' => "u",
            'ý' | 'ÿ' => "y",
            'ź' | 'ż' | 'ž' => "z",
            _ => " ",
        };
        plain.push_str(letters);
    }
    plain
}

#[cfg(test)]
mod tests {
    use lake_syntax::{Expr, ExprId, Plan, Query};
    use sqlparser::keywords::ALL_KEYWORDS;

    use super::*;

    #[test]
    fn tables_get_names_that_a_job_takes() {
        for (text, expected) in [
            ("orders", Some("orders")),
            ("Überweisungen März", Some("ueberweisungen_maerz")),
            ("customerOrders-v2", Some("customer_orders_v2")),
            ("2026 sales", Some("t_2026_sales")),
            ("HTTPLog", Some("http_log")),
            ("Verka\u{308}ufe a\u{300} la carte", Some("verkaeufe_a_la_carte")),
            ("価格", None),
            ("--", None),
        ] {
            assert_eq!(table(text).as_deref(), expected, "{text}");
        }
        assert_eq!(table(&"x".repeat(300)).unwrap().len(), LONGEST);
    }

    #[test]
    fn columns_keep_the_letters_of_their_language() {
        for (text, expected) in [
            ("Trip ID", "trip_id"),
            ("Größe (cm)", "größe_cm"),
            ("Gro\u{308}ße", "gro\u{308}ße"),
            ("価格", "価格"),
            ("1st", "c_1st"),
            ("%", "column_4"),
        ] {
            assert_eq!(column(text, 3), expected, "{text}");
        }
    }

    #[test]
    fn a_name_that_is_taken_gets_a_number() {
        let mut taken = BTreeSet::new();
        let names: Vec<String> = ["a", "a", "a_2", "a"].iter().map(|name| free(name, &mut taken)).collect();
        assert_eq!(names, ["a", "a_2", "a_2_2", "a_3"]);
    }

    #[test]
    fn only_what_needs_quotes_has_them() {
        for (name, expected) in [
            ("order_id", "order_id"),
            ("status", "status"),
            ("OrderID", "OrderID"),
            ("Order", "`Order`"),
            ("Größe", "`Größe`"),
            ("say `hi`", "`say ``hi```"),
            ("1a", "`1a`"),
            ("", "``"),
        ] {
            assert_eq!(quoted(name), expected);
        }
        assert_eq!(literal(r"it's C:\new"), r"'it''s C:\\new'");
    }

    /// Whether SQL reads the name as that of a column at every place at which jobs that are made have one.
    fn is_read_as_a_column(name: &str, written: &str) -> bool {
        let text = format!(
            "SELECT {written}, x AS {written}, {written} AS y, sum({written}) AS z, CAST({written} AS date) AS d,\n    \
             {written}\nFROM t WHERE {written} IS NOT NULL AND {written} >= 0 AND {written} IN ('a')"
        );
        let Ok(Query { tree, root }) = lake_job_sql::spark_query(&text) else { return false };
        let Plan::Select(select) = &tree[root] else { return false };
        let [first, alias, aliased, _, _, last] = select.items[..] else { return false };
        let is_it = |item: ExprId| matches!(&tree[item], Expr::Column { parts, .. } if *parts == [name]);
        is_it(first)
            && is_it(last)
            && matches!(tree[aliased], Expr::Alias { value, .. } if is_it(value))
            && matches!(&tree[alias], Expr::Alias { names, .. } if *names == [name])
    }

    #[test]
    fn every_word_of_sql_can_be_the_name_of_a_column() {
        let words = ALL_KEYWORDS.iter().map(|word| word.to_lowercase());
        let misread: Vec<String> = words.filter(|word| !is_read_as_a_column(word, &quoted(word))).collect();
        assert_eq!(misread, [""; 0]);
    }
}

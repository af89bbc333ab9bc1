//! Where a query names tables, for programs that give them other names. Pure.

use sqlparser::tokenizer::Location;

use super::walk::walk;
use super::{Language, Reads, query};

/// Where the name of each table begins that the one query in `text` reads, as a byte of the text, ascending. Names of common table
/// expressions are left out. Empty for a text that is no such query.
pub fn table_places(language: Language, text: &str) -> Vec<usize> {
    if language == Language::Spark {
        let Ok(lake_syntax::Query { tree, root }) = lake_syntax::parse_query(text) else { return Vec::new() };
        return tree.tables(root).into_iter().filter_map(|table| Some(tree.span(table)?.start.offset)).collect();
    }
    let Ok(query) = query(text) else { return Vec::new() };
    let mut reads = Reads::default();
    if walk(&*query, &mut reads).is_break() {
        return Vec::new();
    }
    let mut places: Vec<usize> = reads.places.into_iter().filter_map(|place| offset(text, place)).collect();
    // The walk comes twice to what was written once.
    places.sort_unstable();
    places.dedup();
    places
}

/// The byte at a line and a column, which count from 1, the latter in characters.
fn offset(text: &str, place: Location) -> Option<usize> {
    let line = usize::try_from(place.line.checked_sub(1)?).ok()?;
    let column = usize::try_from(place.column.checked_sub(1)?).ok()?;
    let start: usize = text.split_inclusive('\n').take(line).map(str::len).sum();
    let (inside, _) = text.get(start..)?.char_indices().nth(column)?;
    Some(start + inside)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_name_of_a_table_has_its_place() {
        let text = "WITH own AS (SELECT * FROM a)\nSELECT 'é', predict('m', x) AS p FROM own, `b`.`c` AS own2\n  JOIN stream(a) ON \
                    EXISTS (SELECT 1 FROM a VERSION AS OF 3), range(3)";
        let found: Vec<&str> = table_places(Language::Spark, text)
            .into_iter()
            .map(|place| text[place..].split([' ', ')', ',']).next().unwrap())
            .collect();
        assert_eq!(found, ["a", "`b`.`c`", "a", "a"]);
        for other in ["", "DROP TABLE a", "SELECT FROM WHERE"] {
            assert!(table_places(Language::Spark, other).is_empty(), "{other}");
        }
    }
}

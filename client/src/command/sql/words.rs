//! What the shell completes: keywords, tables, columns. Pure.

use std::collections::BTreeSet;

use lake_engine_warehouse::Entry;

const KEYWORDS: [&str; 61] = [
    "ALL",
    "AND",
    "AS",
    "ASC",
    "BETWEEN",
    "BY",
    "CASE",
    "CAST",
    "COMMENT ON",
    "CREATE",
    "CROSS JOIN",
    "DESC",
    "DESCRIBE",
    "DISTINCT",
    "DROP",
    "ELSE",
    "END",
    "EXCEPT",
    "EXISTS",
    "EXPLAIN",
    "FALSE",
    "FROM",
    "FULL JOIN",
    "GROUP BY",
    "HAVING",
    "IN",
    "INNER JOIN",
    "INSERT INTO",
    "INTERSECT",
    "IS NOT NULL",
    "IS NULL",
    "JOIN",
    "LEFT JOIN",
    "LIKE",
    "LIMIT",
    "NOT",
    "NULL",
    "OFFSET",
    "ON",
    "OPTIMIZE",
    "OR",
    "ORDER BY",
    "OVER",
    "PARTITION BY",
    "RESTORE",
    "RIGHT JOIN",
    "SCHEMA",
    "SELECT",
    "SHOW SCHEMAS",
    "SHOW TABLES",
    "TABLE",
    "THEN",
    "TRUE",
    "UNION ALL",
    "USE",
    "USING",
    "VACUUM",
    "VALUES",
    "VIEW",
    "WHEN",
    "WHERE",
];

/// Names of a warehouse.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Words {
    tables: BTreeSet<String>,
    columns: BTreeSet<String>,
}

impl Words {
    pub(super) fn of(entries: &[Entry]) -> Self {
        let columns = entries.iter().flat_map(|entry| entry.columns.fields().iter().map(|field| field.name().clone()));
        Self { tables: entries.iter().map(|entry| entry.name.to_string()).collect(), columns: columns.collect() }
    }

    /// Where the word that ends at `end` begins, and what it may become. Keywords come in the case that was begun.
    pub(super) fn complete(&self, line: &str, end: usize) -> (usize, Vec<String>) {
        let before = line.get(..end).unwrap_or(line);
        let is_part = |c: char| c.is_alphanumeric() || matches!(c, '_' | '.');
        let begin = before.char_indices().rev().take_while(|(_, c)| is_part(*c)).last();
        let begin = begin.map_or(before.len(), |(at, _)| at);
        let word = before.get(begin..).unwrap_or_default();
        if word.is_empty() {
            return (begin, Vec::new());
        }
        let tables: Vec<String> = starting(&self.tables, word).collect();
        if let Some((_, column)) = word.rsplit_once('.').filter(|_| tables.is_empty()) {
            // A column of the table that stands before the point.
            return (end - column.len(), starting(&self.columns, column).collect());
        }
        let is_small = word.chars().all(|c| !c.is_uppercase());
        let keywords = KEYWORDS.iter().filter(|keyword| begins_with(keyword, word));
        let keywords = keywords.map(|word| if is_small { word.to_lowercase() } else { (*word).to_owned() });
        (begin, tables.into_iter().chain(starting(&self.columns, word)).chain(keywords).collect())
    }
}

fn starting<'a>(names: &'a BTreeSet<String>, word: &'a str) -> impl Iterator<Item = String> + 'a {
    names.iter().filter(move |name| begins_with(name, word)).cloned()
}

fn begins_with(name: &str, word: &str) -> bool {
    name.get(..word.len()).is_some_and(|begin| begin.eq_ignore_ascii_case(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_become_tables_columns_and_keywords() {
        let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        let words = Words { tables: names(&["gold.sales", "silver.orders"]), columns: names(&["order_id", "Größe"]) };
        for (line, begin, expected) in [
            ("select * from go", 14, &["gold.sales"][..]),
            ("select * from gold.s", 14, &["gold.sales"]),
            ("select o.ord", 9, &["order_id"]),
            ("sel", 0, &["select"]),
            ("SEL", 0, &["SELECT"]),
            ("select ord", 7, &["order_id", "order by"]),
            ("select (grö", 8, &["Größe"]),
            ("select Grö", 7, &["Größe"]),
            ("select ", 7, &[]),
            ("é, sil", 4, &["silver.orders"]),
        ] {
            let expected: Vec<String> = expected.iter().map(|word| (*word).to_owned()).collect();
            assert_eq!(words.complete(line, line.len()), (begin, expected), "{line}");
        }
    }
}

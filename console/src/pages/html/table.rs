//! Tables: the first column names the rows, numbers stand at the right. Pure.

use super::{Html, count, element, empty, folded, scroll, text, zone};

/// A longer list is closed.
const MOST_OPEN: usize = 15;

/// A column by its title.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Column {
    /// Words.
    Text(&'static str),
    /// Figures.
    Number(&'static str),
    /// A moment.
    Instant(&'static str),
    /// Figures by which the rows can be put in order.
    Sorted {
        title: &'static str,
        /// The same page in that order.
        href: String,
        /// As the rows are now.
        order: Order,
    },
}

/// Whether the rows are in the order of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    No,
    Ascending,
    Descending,
}

impl Column {
    const fn class(&self) -> &'static str {
        match self {
            Self::Text(_) => "",
            Self::Instant(_) => "nowrap",
            Self::Number(_) | Self::Sorted { .. } => "n",
        }
    }

    fn title(&self) -> Html {
        match self {
            Self::Text(title) | Self::Number(title) => text(title),
            Self::Instant(title) => [text(title), text(" "), zone()].into_iter().collect(),
            Self::Sorted { title, href, order } => {
                let arrow = match order {
                    Order::No => "",
                    Order::Ascending => " ↑",
                    Order::Descending => " ↓",
                };
                element("a", &[("href", href)], &[text(title), text(arrow)])
            }
        }
    }

    fn head(&self) -> Html {
        let mut attributes = vec![("scope", "col")];
        if !self.class().is_empty() {
            attributes.push(("class", self.class()));
        }
        match self {
            Self::Sorted { order: Order::Ascending, .. } => attributes.push(("aria-sort", "ascending")),
            Self::Sorted { order: Order::Descending, .. } => attributes.push(("aria-sort", "descending")),
            Self::Sorted { order: Order::No, .. } | Self::Text(_) | Self::Number(_) | Self::Instant(_) => {}
        }
        element("th", &attributes, &[self.title()])
    }
}

/// A cell beside the column that it stands in. All rows of a table have the same columns.
pub(crate) type Cell = (Column, Html);

/// A table; nothing but `sentence` when it has no rows. Where it is wider than its page it scrolls, also by keys, and is
/// called `label` there.
pub(crate) fn table(label: &str, rows: Vec<Vec<Cell>>, sentence: &'static str) -> Html {
    let Some(first) = rows.first() else { return empty(sentence) };
    let head: Html = first.iter().map(|(column, _)| column.head()).collect();
    let mut body = Html::default();
    for row in rows {
        let mut cells = Html::default();
        for (index, (column, content)) in row.into_iter().enumerate() {
            cells.push(&cell(index == 0, &column, content));
        }
        body.push(&element("tr", &[], &[cells]));
    }
    let parts = [element("thead", &[], &[element("tr", &[], &[head])]), element("tbody", &[], &[body])];
    scroll(label, element("table", &[], &parts))
}

/// A table that stays short. Of many rows only the first urgent ones are shown, and the others are closed below them. Each row
/// comes with whether it is urgent.
pub(crate) fn long_table(label: &str, rows: Vec<(bool, Vec<Cell>)>, sentence: &'static str) -> Html {
    if rows.len() <= MOST_OPEN {
        return table(label, rows.into_iter().map(|(_, row)| row).collect(), sentence);
    }
    let (mut first, mut others) = (Vec::new(), Vec::new());
    for (is_urgent, row) in rows {
        if is_urgent && first.len() < MOST_OPEN {
            first.push(row);
        } else {
            others.push(row);
        }
    }
    if first.is_empty() {
        return folded(format!("Show all {}", count(others.len())), table(label, others, sentence));
    }
    let summary = format!("Show the other {}", count(others.len()));
    let others = folded(summary, table(&format!("{label}, continued"), others, sentence));
    [table(label, first, sentence), others].into_iter().collect()
}

fn cell(names_row: bool, column: &Column, content: Html) -> Html {
    let (name, mut attributes) = if names_row { ("th", vec![("scope", "row")]) } else { ("td", Vec::new()) };
    if !column.class().is_empty() {
        attributes.push(("class", column.class()));
    }
    element(name, &attributes, &[content])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_names_its_columns_and_rows_and_is_reached_by_keys() {
        let rows = vec![vec![(Column::Text("Thing"), text("a")), (Column::Number("Count"), text("1"))]];
        let page = table("Things", rows, "none").into_string();
        for expected in [
            "<div class=\"scroll\" role=\"region\" aria-label=\"Things\" tabindex=\"0\">",
            "<th scope=\"col\">Thing</th><th scope=\"col\" class=\"n\">Count</th>",
            "<th scope=\"row\">a</th><td class=\"n\">1</td>",
        ] {
            assert!(page.contains(expected), "{expected} is not in {page}");
        }
        assert_eq!(table("Things", vec![], "none").into_string(), "<p class=\"empty\">none</p>");
    }

    #[test]
    fn of_many_rows_only_urgent_ones_are_open() {
        let drawn = |rows: usize, urgent: usize| {
            let row = |number: usize| (number == urgent, vec![(Column::Text("Thing"), text(format!("row {number}")))]);
            long_table("Things", (0..rows).map(row).collect(), "none").into_string()
        };
        assert!(!drawn(MOST_OPEN, 3).contains("<details"));
        assert!(drawn(20, 99).starts_with("<details><summary>Show all 20</summary>"));
        let page = drawn(20, 17);
        let places = ["row 17<", "Show the other 19", "row 0<"].map(|words| page.find(words).unwrap());
        assert!(places.is_sorted(), "{page}");
    }

    #[test]
    fn a_column_of_moments_names_its_zone_and_a_sorted_one_its_order() {
        let sorted = Column::Sorted { title: "Rows", href: "?sort=rows&x".to_owned(), order: Order::Descending };
        let head: String =
            [Column::Instant("Ended"), sorted].iter().map(|column| column.head().into_string()).collect();
        assert!(head.contains("Ended <small class=\"zone\">UTC</small>"), "{head}");
        assert!(head.contains("aria-sort=\"descending\"><a href=\"?sort=rows&amp;x\">Rows ↓</a>"), "{head}");
    }
}

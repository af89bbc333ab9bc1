//! Views that were stored with DataFusion's names for their unnamed columns, such as `sum(t.a)` and `column1`, keep them. Pure.

use arrow::datatypes::Fields;

/// The names of the `planned` columns of such a view. Those that a star takes from a table follow that table.
pub(super) fn stored_names(stored: &Fields, planned: &Fields) -> Vec<String> {
    let mut names: Vec<String> = planned.iter().map(|field| field.name().clone()).collect();
    let (mut is_settled, mut missing) = (vec![false; names.len()], Vec::new());
    for (index, field) in stored.iter().enumerate() {
        let is_same = |at: &usize| !is_settled[*at] && names[*at].eq_ignore_ascii_case(field.name());
        // `CAST(a AS INT)` is called `a` now, too. So its own position comes first.
        match (index..names.len()).chain(0..names.len()).find(is_same) {
            Some(at) => (names[at], is_settled[at]) = (field.name().clone(), true),
            None => missing.push((index, field.name())),
        }
    }
    for (count, (index, name)) in missing.into_iter().enumerate() {
        // A star before it may have more or fewer columns by now.
        let shifted = (index + names.len()).checked_sub(stored.len()).filter(|_| index > count);
        let free = shifted.into_iter().chain([index]).filter(|at| is_settled.get(*at) == Some(&false));
        let found = free.min_by_key(|at| !is_generated(&names[*at]));
        if let Some(at) = found.filter(|at| is_generated(name) || is_generated(&names[*at])) {
            (names[at], is_settled[at]) = (name.clone(), true);
        }
    }
    names
}

pub(super) fn is_generated(name: &str) -> bool {
    name.contains(['(', '.', '[']) || name.strip_prefix("column").is_some_and(|number| number.parse::<u32>().is_ok())
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::{DataType, Field};

    use super::*;

    #[test]
    fn unnamed_columns_keep_their_names_and_those_of_a_star_follow_the_table() {
        let fields =
            |names: &str| names.split(' ').map(|name| Field::new(name, DataType::Int32, true)).collect::<Fields>();
        for (stored, planned, expected) in [
            ("Id sum(t.a)", "id sum(a)", "Id sum(t.a)"),
            ("column1 column2", "col1 col2", "column1 column2"),
            ("t.a a", "a a", "t.a a"),
            ("s t.s[f]", "s added f", "s added t.s[f]"),
            ("t.s[f] s", "f s one two", "t.s[f] s one two"),
            ("a b c", "b a renamed", "b a renamed"),
        ] {
            assert_eq!(stored_names(&fields(stored), &fields(planned)).join(" "), expected);
        }
    }
}

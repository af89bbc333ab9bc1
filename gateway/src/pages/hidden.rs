//! Values that no page of a table shows, because jobs call their columns sensitive. Pure.

use std::collections::BTreeSet;

use arrow::datatypes::Schema;
use lake_engine_warehouse::Entry;
use lake_job::{RESCUED, SENSITIVE};
use lake_web::pages::gateway::{Grid, Profile};

/// What stands in the place of a value.
const SHOWN: &str = "(hidden)";

/// Columns whose values are not shown.
pub(super) struct Hidden {
    /// In small letters.
    names: BTreeSet<String>,
    /// All columns that a table has today. Older versions may have others, whose marks are gone with them.
    known: Option<BTreeSet<String>>,
}

impl Hidden {
    /// Of a table, by its own marks.
    pub(super) fn of_table(columns: &Schema) -> Self {
        let known = columns.fields().iter().map(|field| field.name().to_lowercase()).collect();
        Self { names: sensitive(columns), known: Some(known) }
    }

    /// Of a view or a quarantine, whose values come from other tables: by the marks of all.
    pub(super) fn of_all(entries: &[Entry]) -> Self {
        Self { names: entries.iter().flat_map(|entry| sensitive(&entry.columns)).collect(), known: None }
    }

    /// Also these columns, whose names are in lower case.
    pub(super) fn with_columns(mut self, columns: impl IntoIterator<Item = String>) -> Self {
        self.names.extend(columns);
        self
    }

    fn hides(&self, column: &str) -> bool {
        let column = column.to_lowercase();
        self.names.contains(&column) || self.known.as_ref().is_some_and(|known| !known.contains(&column))
    }

    /// The rows without these values. NULL stays.
    pub(super) fn rows(&self, mut grid: Grid) -> Grid {
        let hidden: Vec<bool> = grid.columns.iter().map(|column| self.hides(&column.name)).collect();
        for row in &mut grid.rows {
            for (value, _) in row.iter_mut().zip(&hidden).filter(|(value, is_hidden)| **is_hidden && value.is_some()) {
                *value = Some(SHOWN.to_owned());
            }
        }
        grid
    }

    /// What is in a column, without its smallest and largest value.
    pub(super) fn profile(&self, column: &str, profile: Profile) -> Profile {
        if !self.hides(column) {
            return profile;
        }
        let hidden = |value: Option<String>| value.map(|_| SHOWN.to_owned());
        Profile { least: hidden(profile.least), most: hidden(profile.most), ..profile }
    }
}

fn sensitive(columns: &Schema) -> BTreeSet<String> {
    let marked = columns.fields().iter().filter(|field| field.metadata().contains_key(SENSITIVE));
    let mut names: BTreeSet<String> = marked.map(|field| field.name().to_lowercase()).collect();
    // It has whole records, with these values.
    if !names.is_empty() {
        names.insert(RESCUED.to_owned());
    }
    names
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use arrow::datatypes::{DataType, Field};
    use lake_web::pages::gateway::Column;

    use super::*;

    #[test]
    fn values_of_sensitive_columns_are_in_no_row_and_no_profile() {
        let field = |name| Field::new(name, DataType::Utf8, true);
        let mark = HashMap::from([(SENSITIVE.to_owned(), "true".to_owned())]);
        let columns = Schema::new(vec![field("id"), field("Email").with_metadata(mark)]);
        let hidden = Hidden::of_table(&columns);
        let column = |name: &str| Column { name: name.to_owned(), data_type: "text".to_owned(), is_number: false };
        let value = |text: &str| Some(text.to_owned());
        let rows = vec![vec![value("1"), value("a@b"), value("555")], vec![value("2"), None, None]];
        let grid = Grid { columns: ["id", "email", "dropped"].map(column).into(), rows, is_cut: false };
        let expected = vec![vec![value("1"), value(SHOWN), value(SHOWN)], vec![value("2"), None, None]];
        assert_eq!(hidden.rows(grid.clone()).rows, expected);
        let profile = Profile { nulls: 1, least: value("a@b"), most: None, distinct: Some(1) };
        let found = hidden.profile("EMAIL", profile.clone());
        assert_eq!((found.least, found.most, found.nulls), (value(SHOWN), None, 1));
        assert_eq!(hidden.profile("id", profile.clone()), profile);
        assert!(hidden.hides(RESCUED) && !Hidden::of_table(&Schema::new(vec![field(RESCUED)])).hides(RESCUED));
        // The only sensitive column may have been dropped.
        assert_eq!(Hidden::of_table(&Schema::new(vec![field("id")])).rows(grid).rows, expected);
    }
}

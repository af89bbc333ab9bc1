//! Long lists in parts. Pure.

/// Which part of a list is wanted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Window {
    /// How many items are before it.
    pub offset: usize,
    /// How many items it has at most.
    pub limit: usize,
}

/// A part of a list, and how long the whole list is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part<T> {
    /// What is wanted.
    pub items: Vec<T>,
    /// How many there are.
    pub total: usize,
}

impl<T> Part<T> {
    /// The part of `all` that is in the window.
    pub fn of(all: impl IntoIterator<Item = T>, window: Window) -> Self {
        let mut total = 0;
        let mut items = Vec::new();
        for item in all {
            if total >= window.offset && items.len() < window.limit {
                items.push(item);
            }
            total += 1;
        }
        Self { items, total }
    }

    /// The same part of other things.
    pub fn map<U>(self, change: impl FnMut(T) -> U) -> Part<U> {
        Part { items: self.items.into_iter().map(change).collect(), total: self.total }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_has_what_is_in_the_window_and_counts_all() {
        let part = |offset, limit| Part::of(1..=5, Window { offset, limit });
        assert_eq!(part(1, 2), Part { items: vec![2, 3], total: 5 });
        assert_eq!(part(4, 2).map(|number| 10 * number), Part { items: vec![50], total: 5 });
        assert_eq!([part(5, 2), part(0, 0)], [Part { items: vec![], total: 5 }, Part { items: vec![], total: 5 }]);
    }
}

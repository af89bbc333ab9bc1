//! Finds a name among many columns without comparing it with each. Pure.

use std::borrow::Cow;
use std::cell::{Cell, OnceCell};
use std::collections::{BTreeSet, HashMap};

use super::relation::Attribute;

/// Building the index costs about as much as so many scans.
const MAX_SCANS: usize = 16;

/// Belongs to one list of attributes, and is built when that is searched often.
#[derive(Debug, Default)]
pub(super) struct NameIndex {
    lookups: Cell<usize>,
    /// By the name in lower case.
    positions: OnceCell<HashMap<String, Vec<usize>>>,
}

impl NameIndex {
    /// At least the attributes that are named like one of `parts`, in their order.
    pub(super) fn candidates<'a>(&self, attributes: &'a [Attribute], parts: &[String]) -> Cow<'a, [Attribute]> {
        if self.lookups.replace(self.lookups.get() + 1) < MAX_SCANS {
            return Cow::Borrowed(attributes);
        }
        let positions = self.positions.get_or_init(|| {
            let mut positions: HashMap<String, Vec<usize>> = HashMap::new();
            for (position, attribute) in attributes.iter().enumerate() {
                positions.entry(attribute.name.to_lowercase()).or_default().push(position);
            }
            positions
        });
        let found: BTreeSet<&usize> =
            parts.iter().filter_map(|part| positions.get(&part.to_lowercase())).flatten().collect();
        Cow::Owned(found.into_iter().filter_map(|position| attributes.get(*position)).cloned().collect())
    }
}

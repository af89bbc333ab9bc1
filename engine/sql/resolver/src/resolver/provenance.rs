//! Where columns have come from, for references that do not go by the names in scope. Pure.

use std::collections::{HashMap, HashSet};
use std::rc::Rc;

use datafusion::common::Column;
use datafusion::logical_expr::Expr;
use lake_syntax::{ExprId, FrameId, PlanId};

use super::name_index::NameIndex;
use super::relation::{Attribute, NamedExpr};

#[derive(Debug, Default)]
pub(super) struct Provenance {
    /// Has a key for each data frame that the query refers to. A self join has several occurrences of one.
    pub(super) frames: HashMap<FrameId, Vec<FrameOccurrence>>,
    /// By the id of a column, the qualifier that a subquery without a name has taken from it.
    pub(super) former_qualifiers: HashMap<String, Rc<[String]>>,
    /// The ids of columns whose name means an earlier column of their subquery.
    pub(super) shadowed: HashSet<String>,
    /// While a SELECT list is resolved: the ids of its items whose alias an earlier one has, too.
    pub(super) repeated_aliases: HashSet<String>,
    /// The plan at hand, if it is a step of a data frame with one input.
    pub(super) frame_step: Option<PlanId>,
    /// Whether the program has given a data frame the alias that they otherwise have by default.
    pub(super) has_named_default_alias: bool,
    /// By the id of a column that an outer join fills with NULL, the qualifier that it has in that join.
    pub(super) null_extended: HashMap<String, Rc<[String]>>,
    /// The ids of keys of USING that may be NULL where the key that the join shows is not. No other column stands for them.
    pub(super) optional_keys: HashSet<String>,
    /// While the condition of a self join is resolved: the columns whose side follows from what they are compared with.
    pub(super) assigned: HashMap<ExprId, NamedExpr>,
    /// By join, the ids of its columns that come from before the last comma of FROM.
    pub(super) before_comma: HashMap<PlanId, HashSet<String>>,
    /// By the id of a group's key, its expression before its calls got a time zone of their own.
    pub(super) unzoned_keys: HashMap<String, Expr>,
    /// By the id of a column, the id of the one that has taken its place under another name or type, or with NULL replaced.
    successors: HashMap<String, String>,
    /// The ids of columns whose name the other side of their join has, too. None of them stands in for another.
    namesakes: HashSet<String>,
}

#[derive(Debug)]
pub(super) struct FrameOccurrence {
    /// The number of data frames above it.
    pub(super) depth: usize,
    pub(super) attributes: Vec<Attribute>,
    pub(super) index: NameIndex,
}

impl Provenance {
    pub(super) fn add_namesakes(&mut self, left: &[Attribute], right: &[Attribute]) {
        if self.frames.is_empty() {
            return;
        }
        for (own, other) in [(left, right), (right, left)] {
            let names: HashSet<String> = other.iter().map(|attribute| attribute.name.to_lowercase()).collect();
            let shared = own.iter().filter(|attribute| names.contains(&attribute.name.to_lowercase()));
            self.namesakes.extend(shared.map(|attribute| attribute.column.name.clone()));
        }
    }

    pub(super) fn has_namesake(&self, column: Option<&Column>) -> bool {
        column.is_some_and(|column| self.namesakes.contains(&column.name))
    }

    pub(super) fn add_successor(&mut self, old: &Column, new: &Column) {
        if old.name != new.name {
            self.successors.insert(old.name.clone(), new.name.clone());
        }
    }

    /// The id of a column, and those of its successors.
    pub(super) fn lineage<'p>(&'p self, column: &'p Column) -> impl Iterator<Item = &'p String> {
        std::iter::successors(Some(&column.name), |id| self.successors.get(*id)).take(self.successors.len() + 1)
    }
}

//! GROUP BY. Pure.

use std::collections::{BTreeMap, BTreeSet};

use crate::error::{ParseError, Result};
use crate::parser::cursor::Parser;
use crate::tree::{Expr, ExprId, Grouping, GroupingElement};

/// As in PostgreSQL.
const MAX_GROUPING_SETS: usize = 4_096;
/// Of GROUP BY DISTINCT, whose sets are expanded where nothing can cancel it.
const MAX_KEYS: usize = 100;

impl Parser<'_> {
    /// What follows GROUP BY. ALL without keys is a column of that name, as in Spark's SQL.
    pub(in crate::parser) fn postgres_grouping(&mut self) -> Result<Grouping> {
        let start = self.position();
        let is_quantified = self.begins_operand(1) && !self.ahead(1).is("QUALIFY");
        let is_distinct = is_quantified && self.choose(&[("ALL", false), ("DISTINCT", true)]) == Some(true);
        let lists = self.list(|parser| {
            Ok(match parser.grouping_analytics()? {
                Some(element) => vec![element],
                None => parser.grouping_set()?.into_iter().map(|key| GroupingElement::Keys(vec![key])).collect(),
            })
        })?;
        let mut elements = lists.concat();
        if is_distinct && !elements.iter().all(|element| matches!(element, GroupingElement::Keys(_))) {
            let message = "GROUP BY DISTINCT takes at most 4096 sets of 100 columns that are qualified alike: list the sets in GROUPING SETS";
            let sets = self
                .distinct_sets(&elements)
                .ok_or_else(|| ParseError::new(start, ParseError::UNSUPPORTED, message))?;
            elements = vec![GroupingElement::Sets(sets)];
        }
        Ok(Grouping { elements, ..Grouping::default() })
    }

    /// `None` where only the resolver could tell which keys are the same.
    fn distinct_sets(&self, elements: &[GroupingElement]) -> Option<Vec<GroupingElement>> {
        if elements.iter().map(count_keys).sum::<usize>() > MAX_KEYS {
            return None;
        }
        let (mut columns, mut distinct) = (BTreeMap::new(), BTreeSet::new());
        let factors: Vec<_> = elements.iter().map(expand).collect::<Option<_>>()?;
        for set in product(&factors)? {
            let mut keys = BTreeSet::new();
            for key in set {
                let Expr::Column { parts, .. } = &self.tree[key] else { return None };
                keys.insert(*columns.entry(parts).or_insert(key));
            }
            distinct.insert(keys);
        }
        let lengths: BTreeSet<usize> = columns.keys().map(|parts| parts.len()).collect();
        (lengths.len() <= 1)
            .then(|| distinct.into_iter().map(|keys| GroupingElement::Keys(keys.into_iter().collect())).collect())
    }
}

/// An empty set counts as one.
fn count_keys(element: &GroupingElement) -> usize {
    match element {
        GroupingElement::Keys(keys) => keys.len().max(1),
        GroupingElement::Rollup(sets) | GroupingElement::Cube(sets) => sets.iter().map(|set| set.len().max(1)).sum(),
        GroupingElement::Sets(elements) => elements.iter().map(count_keys).sum(),
    }
}

fn expand(element: &GroupingElement) -> Option<Vec<Vec<ExprId>>> {
    match element {
        GroupingElement::Keys(keys) => Some(vec![keys.clone()]),
        GroupingElement::Rollup(sets) => {
            (sets.len() < MAX_GROUPING_SETS).then(|| (0..=sets.len()).map(|count| sets[..count].concat()).collect())
        }
        GroupingElement::Cube(sets) => {
            product(&sets.iter().map(|set| vec![set.clone(), Vec::new()]).collect::<Vec<_>>())
        }
        GroupingElement::Sets(elements) => elements.iter().try_fold(Vec::new(), |mut sets, element| {
            sets.extend(expand(element)?);
            (sets.len() <= MAX_GROUPING_SETS).then_some(sets)
        }),
    }
}

/// The unions of one set of each factor.
fn product(factors: &[Vec<Vec<ExprId>>]) -> Option<Vec<Vec<ExprId>>> {
    let mut sets: Vec<Vec<ExprId>> = vec![Vec::new()];
    for factor in factors {
        if sets.len().checked_mul(factor.len())? > MAX_GROUPING_SETS {
            return None;
        }
        sets = sets
            .iter()
            .flat_map(|set| factor.iter().map(move |keys| [set.as_slice(), keys.as_slice()].concat()))
            .collect();
    }
    Some(sets)
}

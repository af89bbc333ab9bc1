//! GROUP BY: its keys by name, alias and position, `ALL`, and grouping sets. Pure.

use std::collections::{BTreeSet, HashSet};

use datafusion::common::Column;
use datafusion::error::Result;
use datafusion::logical_expr::Expr;
use lake_syntax::{self as ast, ExprId, GroupingElement, NodeId};

use super::block::Block;
use super::inspect::{contains, is_aggregate, is_unnest, is_window, references, semantic_eq};
use crate::resolver::relation::Attribute;
use crate::resolver::scope::Scope;
use crate::resolver::state::{Resolver, same_name};

const MAX_GROUPING_SETS: usize = 1 << 16;

/// Positions among the keys.
pub(super) type GroupingSet = BTreeSet<usize>;

pub(super) struct GroupBy {
    /// Different ones, in the order of the bits of `grouping_id`.
    pub(super) keys: Vec<Key>,
    /// One for a plain GROUP BY.
    pub(super) sets: Vec<GroupingSet>,
    pub(super) is_all: bool,
}

pub(super) struct Key {
    /// Over the input.
    pub(super) value: Expr,
    /// The same with lateral aliases, as items may have it.
    pub(super) spellings: Vec<Expr>,
}

impl Key {
    pub(super) fn matches(&self, expr: &Expr) -> bool {
        semantic_eq(&self.value, expr) || self.spellings.contains(expr)
    }
}

/// The keys as they are written, each node once.
pub(super) fn written_keys(grouping: &ast::Grouping) -> Vec<ExprId> {
    fn collect(element: &GroupingElement) -> Vec<ExprId> {
        match element {
            GroupingElement::Keys(keys) => keys.clone(),
            GroupingElement::Rollup(lists) | GroupingElement::Cube(lists) => lists.concat(),
            GroupingElement::Sets(elements) => elements.iter().flat_map(collect).collect(),
        }
    }
    let mut seen = HashSet::new();
    let keys = grouping.declared_keys.iter().copied().chain(grouping.elements.iter().flat_map(collect));
    keys.filter(|key| seen.insert(*key)).collect()
}

/// Of several items with one name, a clause means the first.
pub(super) fn first_of_each_name(items: &[Attribute]) -> Vec<Attribute> {
    let mut names = HashSet::new();
    items.iter().filter(|item| names.insert(item.name.to_lowercase())).cloned().collect()
}

impl Resolver<'_> {
    /// `selected` has the columns of the keys that the grouping outputs itself.
    pub(super) fn group_by(
        &mut self,
        at: NodeId,
        block: &mut Block,
        grouping: &ast::Grouping,
        selected: &[(ExprId, Vec<Attribute>)],
        (input, outputs): (&[Attribute], &[Attribute]),
        outer: &Scope,
    ) -> Result<GroupBy> {
        let (tree, written) = (self.tree, written_keys(grouping));
        if let ([GroupingElement::Keys(_)], [only]) = (grouping.elements.as_slice(), written.as_slice())
            && self.means_all(*only, input)
            && self.means_all(*only, outputs)
        {
            let is_key = |item: &Expr| !block.reaches(item, |node| is_aggregate(node) || is_window(node));
            let keys = outputs.iter().map(Attribute::expr).filter(is_key).collect();
            return Ok(GroupBy { is_all: true, ..self.group_by_values(block, keys)?.0 });
        }
        let aliases = first_of_each_name(outputs);
        let aliases = outer.with_columns(&aliases);
        let scope = aliases.with_columns(input);
        let (mut values, mut origins) = (Vec::new(), Vec::new());
        for id in written {
            let is_plain =
                |element: &GroupingElement| matches!(element, GroupingElement::Keys(keys) if keys.contains(&id));
            let mut condition = "GROUP_BY_AGGREGATE";
            let keys: Vec<Expr> = match (selected.iter().find(|(key, _)| *key == id), &tree[id]) {
                (Some((_, columns)), _) => columns.iter().map(Attribute::expr).collect(),
                (_, ast::Expr::Literal(ast::Literal::Int(position))) if !grouping.outputs_keys => {
                    condition = "GROUP_BY_POS_AGGREGATE";
                    vec![self.item_at(id, "GROUP", *position, outputs)?]
                }
                (_, ast::Expr::Row(fields)) if grouping.elements.iter().any(is_plain) => {
                    self.named_expressions(fields, &scope)?.into_iter().map(|field| field.expr).collect()
                }
                (_, ast::Expr::Star(star)) => {
                    self.star(id, star, &scope)?.into_iter().map(|field| field.expr).collect()
                }
                _ => vec![self.expression(id, &scope)?],
            };
            // To PostgreSQL the widened key of USING is an expression over the key of its side.
            let widened =
                keys.iter().filter_map(|key| self.postgres.widened_keys.get(&block.definition(key).try_as_col()?.name));
            let is_input = |column: &&Column| input.iter().any(|attribute| attribute.column == **column);
            let widened: Vec<Expr> = widened.filter(is_input).cloned().map(Expr::Column).collect();
            for key in keys.into_iter().chain(widened) {
                if block.reaches(&key, |node| matches!(node, Expr::AggregateFunction(_)) || is_window(node)) {
                    return Err(self.error(
                        id,
                        condition,
                        "aggregates and window functions are not allowed in GROUP BY",
                    ));
                }
                values.push(self.hoist_calls(block, key, is_unnest)?);
                origins.push(id);
            }
        }
        let (group_by, positions) = self.group_by_values(block, values)?;
        let set = |ids: &[ExprId]| -> GroupingSet {
            origins.iter().zip(&positions).filter(|(id, _)| ids.contains(id)).map(|(_, position)| *position).collect()
        };
        let factors: Option<Vec<_>> = grouping.elements.iter().map(|element| expand(element, &set)).collect();
        let Some(sets) = factors.and_then(product) else {
            return Err(self.unsupported(at, format!("GROUP BY has more than {MAX_GROUPING_SETS} grouping sets")));
        };
        Ok(GroupBy { sets, ..group_by })
    }

    /// A plain grouping, and the position of each value among its keys.
    pub(super) fn group_by_values(&mut self, block: &mut Block, values: Vec<Expr>) -> Result<(GroupBy, Vec<usize>)> {
        let definitions: Vec<Expr> = values.iter().map(|value| block.definition(value).clone()).collect();
        // An item that would have another value the second time is computed below the aggregation.
        for value in &values {
            if block.reaches(value, |node| node.is_volatile_node() || is_unnest(node)) {
                self.compute_columns(block, references(value))?;
            }
        }
        let (mut keys, mut positions) = (Vec::<Key>::new(), Vec::new());
        for (written, definition) in values.into_iter().zip(definitions) {
            let value = block.inline(&written)?;
            let spelling = Some(definition).filter(|spelling| *spelling != value && !is_random(spelling));
            let position = keys.iter().position(|key| key.matches(&value)).unwrap_or(keys.len());
            match keys.get_mut(position) {
                Some(key) => key.spellings.extend(spelling),
                None => keys.push(Key { value, spellings: spelling.into_iter().collect() }),
            }
            positions.push(position);
        }
        Ok((GroupBy { sets: vec![(0..keys.len()).collect()], keys, is_all: false }, positions))
    }

    /// Whether it is the word `ALL`, and none of these columns.
    pub(super) fn means_all(&self, id: ExprId, columns: &[Attribute]) -> bool {
        let ast::Expr::Column { parts, frame: None } = &self.tree[id] else { return false };
        matches!(parts.as_slice(), [name] if same_name(name, "all"))
            && columns.iter().all(|column| !same_name(&column.name, "all"))
    }

    /// The item at a position, from 1, in `GROUP` BY or `ORDER` BY.
    pub(super) fn item_at(&self, at: ExprId, clause: &str, position: i32, items: &[Attribute]) -> Result<Expr> {
        let item = usize::try_from(position).ok().and_then(|position| items.get(position.checked_sub(1)?));
        item.map(Attribute::expr).ok_or_else(|| {
            let message = format!(
                "{clause} BY {position} is not in the SELECT list: expected a position from 1 to {}",
                items.len()
            );
            self.error(at, &format!("{clause}_BY_POS_OUT_OF_RANGE"), message)
        })
    }
}

/// Whether the same text is another value each time. `input_file_name()` and functions of Python are volatile only to DataFusion.
fn is_random(value: &Expr) -> bool {
    !value.any_column_refs()
        && contains(
            value,
            |node| matches!(node, Expr::ScalarFunction(call) if call.name().contains("rand") || call.name().contains("uuid")),
        )
}

/// `None` for too many sets.
fn expand(element: &GroupingElement, set: &dyn Fn(&[ExprId]) -> GroupingSet) -> Option<Vec<GroupingSet>> {
    match element {
        GroupingElement::Keys(keys) => Some(vec![set(keys)]),
        GroupingElement::Rollup(lists) => {
            (0..=lists.len()).rev().map(|length| Some(set(&lists.get(..length)?.concat()))).collect()
        }
        GroupingElement::Cube(lists) => product(lists.iter().map(|keys| vec![set(keys), GroupingSet::new()]).collect()),
        GroupingElement::Sets(elements) => {
            elements.iter().map(|element| expand(element, set)).collect::<Option<Vec<_>>>().map(|sets| sets.concat())
        }
    }
}

/// Every union of one set of each factor.
fn product(factors: Vec<Vec<GroupingSet>>) -> Option<Vec<GroupingSet>> {
    let mut sets = vec![GroupingSet::new()];
    for factor in factors {
        match factor.as_slice() {
            [only] => sets.iter_mut().for_each(|set| set.extend(only)),
            _ if sets.len().saturating_mul(factor.len()) > MAX_GROUPING_SETS => return None,
            _ => sets = sets.iter().flat_map(|left| factor.iter().map(move |right| left | right)).collect(),
        }
    }
    Some(sets)
}

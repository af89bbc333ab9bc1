//! What the names in an expression can refer to. Pure.

use std::rc::Rc;

use super::name_index::NameIndex;
use super::relation::{Attribute, NamedExpr};

/// Layers of names. The one that was added last is searched first.
#[derive(Debug)]
pub(super) struct Scope<'s> {
    layer: Layer<'s>,
    index: Rc<NameIndex>,
    parent: Option<&'s Scope<'s>>,
    /// The scope within aggregates and window functions, where that is another one.
    aggregates: Option<&'s Scope<'s>>,
}

#[derive(Debug)]
pub(super) enum Layer<'s> {
    Columns(&'s [Attribute]),
    /// Aliases of a SELECT list, or parameters of a function.
    Values(&'s [NamedExpr]),
    /// The start of a query. Columns beyond it are outer references.
    Boundary,
}

impl<'s> Scope<'s> {
    pub(super) fn empty() -> Self {
        Self { layer: Layer::Boundary, parent: None, aggregates: None, index: Rc::default() }
    }

    pub(super) fn with_columns(&'s self, attributes: &'s [Attribute]) -> Self {
        Self { layer: Layer::Columns(attributes), parent: Some(self), aggregates: None, index: Rc::default() }
    }

    pub(super) fn with_values(&'s self, values: &'s [NamedExpr]) -> Self {
        Self { layer: Layer::Values(values), parent: Some(self), aggregates: None, index: Rc::default() }
    }

    pub(super) fn with_aggregate_scope(self, scope: &'s Self) -> Self {
        Self { aggregates: Some(scope), ..self }
    }

    /// For columns that are the last layer of many scopes.
    pub(super) fn with_index(self, index: &Rc<NameIndex>) -> Self {
        Self { index: Rc::clone(index), ..self }
    }

    pub(super) fn for_aggregate(&self) -> &Self {
        self.aggregates.unwrap_or(self)
    }

    /// The scope around a subquery that stands in this one.
    pub(super) fn for_subquery(&'s self) -> Self {
        Self { layer: Layer::Boundary, parent: Some(self), aggregates: None, index: Rc::default() }
    }

    /// The columns of the input of the innermost query.
    pub(super) fn input(&self) -> &'s [Attribute] {
        match self.layers().find(|layer| !matches!(layer, Layer::Values(_))) {
            Some(&Layer::Columns(attributes)) => attributes,
            _ => &[],
        }
    }

    pub(super) fn depth(&self) -> usize {
        self.layers().count()
    }

    /// The scope with so many layers that this one was made from.
    pub(super) fn ancestor(&self, depth: usize) -> &Self {
        std::iter::successors(Some(self), |scope| scope.parent).nth(self.depth().saturating_sub(depth)).unwrap_or(self)
    }

    pub(super) fn layers(&self) -> impl Iterator<Item = &Layer<'s>> {
        self.indexed_layers().map(|(layer, _)| layer)
    }

    pub(super) fn indexed_layers(&self) -> impl Iterator<Item = (&Layer<'s>, &NameIndex)> {
        std::iter::successors(Some(self), |scope| scope.parent).map(|scope| (&scope.layer, &*scope.index))
    }
}

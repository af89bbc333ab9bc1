//! A logical plan with the names that users have for its columns. Pure.

use std::rc::Rc;
use std::sync::Arc;

use datafusion::common::{Column, DFSchema};
use datafusion::logical_expr::{EmptyRelation, Expr, LogicalPlan};

/// A resolved plan.
///
/// The attributes are its output. The plan may have more columns, in any order, and two attributes may be the same column.
#[derive(Debug, Clone)]
pub(super) struct Relation {
    pub(super) plan: LogicalPlan,
    pub(super) attributes: Vec<Attribute>,
}

impl Relation {
    pub(super) fn new(plan: LogicalPlan, attributes: Vec<Attribute>) -> Self {
        Self { plan, attributes }
    }

    /// The input of a SELECT without FROM.
    pub(super) fn one_row() -> Self {
        let row = EmptyRelation { produce_one_row: true, schema: Arc::new(DFSchema::empty()) };
        Self::new(LogicalPlan::EmptyRelation(row), Vec::new())
    }

    /// What `*` stands for.
    pub(super) fn visible(&self) -> impl Iterator<Item = &Attribute> {
        self.attributes.iter().filter(|attribute| attribute.is_visible())
    }

    /// The first visible attribute of this name.
    pub(super) fn find(&self, name: &str) -> Option<&Attribute> {
        self.visible().find(|attribute| same_name(&attribute.name, name))
    }

    /// One for each attribute, visible or not.
    pub(super) fn items(&self) -> Vec<NamedExpr> {
        self.attributes.iter().map(NamedExpr::from).collect()
    }

    /// Whether the plan has just the attributes, in their order.
    pub(super) fn is_exact(&self) -> bool {
        let ids = self.plan.schema().fields().iter().map(|field| field.name());
        ids.eq(self.attributes.iter().map(|attribute| &attribute.column.name))
    }
}

/// A column as users name it.
#[derive(Debug, Clone)]
pub(super) struct Attribute {
    /// Its name is the id of the column. Only a column that comes straight from a scan has a relation.
    pub(super) column: Column,
    pub(super) name: Rc<str>,
    /// An alias, or catalogue, schema and table.
    pub(super) qualifier: Rc<[String]>,
    pub(super) visibility: Visibility,
    /// What a program has attached to it, as JSON.
    pub(super) metadata: Option<Rc<str>>,
}

impl Attribute {
    /// A visible one without a qualifier.
    pub(super) fn new(column: Column, name: &str) -> Self {
        Self { column, name: name.into(), qualifier: Rc::default(), visibility: Visibility::Visible, metadata: None }
    }

    pub(super) fn is_visible(&self) -> bool {
        self.visibility == Visibility::Visible
    }

    pub(super) fn expr(&self) -> Expr {
        Expr::Column(self.column.clone())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Visibility {
    Visible,
    /// Found by `t.a` and `t.*` only, as the keys of a join with USING.
    Qualified,
}

/// An expression with the name that it has as a column, a field or a parameter.
#[derive(Debug, Clone)]
pub(super) struct NamedExpr {
    pub(super) expr: Expr,
    pub(super) name: Rc<str>,
    /// That of the column which it is, or the function whose parameter it is.
    pub(super) qualifier: Rc<[String]>,
    pub(super) metadata: Option<Rc<str>>,
}

impl NamedExpr {
    pub(super) fn new(expr: Expr, name: &str) -> Self {
        Self { expr, name: name.into(), qualifier: Rc::default(), metadata: None }
    }
}

impl From<&Attribute> for NamedExpr {
    fn from(attribute: &Attribute) -> Self {
        let Attribute { name, qualifier, metadata, .. } = attribute.clone();
        Self { expr: attribute.expr(), name, qualifier, metadata }
    }
}

/// Whether two names are the same, in any case.
pub(super) fn same_name(one: &str, other: &str) -> bool {
    one.eq_ignore_ascii_case(other) || (!one.is_ascii() && one.to_lowercase() == other.to_lowercase())
}

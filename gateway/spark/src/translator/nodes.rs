//! Shorthands for new nodes of the tree. Pure.

use lake_proto::Fault;
use lake_syntax::{Call, Expr, ExprId, Literal, NodeId, Order, Plan, PlanId, Select, SortKey, Transform};

use super::Translator;
use crate::problem::syntax_error;

impl Translator<'_> {
    pub(crate) fn plan(&mut self, plan: Plan) -> PlanId {
        self.tree.add_plan(plan, self.origin.clone())
    }

    pub(super) fn transform(&mut self, input: PlanId, transform: Transform) -> PlanId {
        self.plan(Plan::Transform { input, transform: Box::new(transform) })
    }

    pub(super) fn select(&mut self, input: PlanId, items: Vec<ExprId>) -> PlanId {
        self.plan(Plan::Select(Box::new(Select::new(input, items))))
    }

    pub(super) fn sort_by(&mut self, input: PlanId, values: &[ExprId]) -> PlanId {
        self.plan(Plan::Sort { input, order: Order { keys: ascending(values), is_global: true } })
    }

    pub(super) fn expr(&mut self, expr: Expr) -> ExprId {
        self.tree.add_expr(expr, self.origin.clone())
    }

    pub(super) fn constant(&mut self, literal: Literal) -> ExprId {
        self.expr(Expr::Literal(literal))
    }

    pub(super) fn string(&mut self, value: &str) -> ExprId {
        self.constant(Literal::String(value.to_owned()))
    }

    pub(super) fn double(&mut self, value: f64) -> ExprId {
        self.constant(Literal::Double(value.to_bits()))
    }

    pub(super) fn column(&mut self, name: &str) -> ExprId {
        self.expr(Expr::Column { parts: vec![name.to_owned()], frame: None })
    }

    pub(super) fn alias(&mut self, value: ExprId, name: &str) -> ExprId {
        self.expr(Expr::Alias { value, names: vec![name.to_owned()], metadata: None })
    }

    pub(super) fn call(&mut self, name: &str, arguments: Vec<ExprId>) -> ExprId {
        self.expr(Expr::Call(Box::new(Call::new(name, arguments))))
    }

    /// An expression of ours, with `arguments` for `$1`, `$2` and so on.
    pub(super) fn formula(&mut self, sql: &'static str, arguments: &[ExprId]) -> Result<ExprId, Fault> {
        let parsed = lake_syntax::parse_expression(sql).map_err(syntax_error)?;
        let root = self.tree.graft_expr(&parsed.tree, parsed.root);
        for node in self.tree.descendants(root) {
            if let NodeId::Expr(id) = node
                && let Expr::Parameter(name) = &self.tree[id]
                && let Some((_, argument)) = (1..).zip(arguments).find(|(number, _)| *name == format!("${number}"))
            {
                self.tree[id] = self.tree[*argument].clone();
            }
        }
        Ok(root)
    }

    pub(super) fn without_alias(&self, mut id: ExprId) -> ExprId {
        while let Expr::Alias { value, .. } = &self.tree[id] {
            id = *value;
        }
        id
    }

    pub(super) fn without_frame(&self, mut id: PlanId) -> &Plan {
        while let Plan::Frame { input, .. } = &self.tree[id] {
            id = *input;
        }
        &self.tree[id]
    }

    /// Whether a plan, or one that it reads, is of some kind.
    pub(super) fn has_plan(&self, root: PlanId, is_wanted: impl Fn(&Plan) -> bool) -> bool {
        self.tree
            .descendants(root)
            .into_iter()
            .any(|node| matches!(node, NodeId::Plan(id) if is_wanted(&self.tree[id])))
    }

    pub(crate) fn is_sorted(&self, root: PlanId) -> bool {
        self.has_plan(root, |plan| match plan {
            Plan::Select(select) => select.order.is_some(),
            other => matches!(other, Plan::Sort { .. }),
        })
    }

    /// The rows in the order of these columns. Sorted rows keep their order among equal keys.
    pub(crate) fn sort_stably(&mut self, input: PlanId, columns: &[String]) -> PlanId {
        let keys: Vec<ExprId> = columns.iter().map(|name| self.column(name)).collect();
        if self.is_sorted(input) { self.sort_by_position(input, keys) } else { self.sort_by(input, &keys) }
    }

    /// Sorts by `keys`, and then by the order in which the rows come.
    pub(super) fn sort_by_position(&mut self, input: PlanId, mut keys: Vec<ExprId>) -> PlanId {
        const POSITION: &str = "_lake_position";
        let window = lake_syntax::Window { partition_by: keys.clone(), order_by: ascending(&keys), frame: None };
        let call = match keys.is_empty() {
            true => Call::new("monotonically_increasing_id", Vec::new()),
            false => Call { window: Some(window), ..Call::new("row_number", Vec::new()) },
        };
        let position = self.expr(Expr::Call(Box::new(call)));
        let position = self.alias(position, POSITION);
        let numbered = self.transform(input, Transform::WithColumns(vec![position]));
        keys.push(self.column(POSITION));
        let sorted = self.sort_by(numbered, &keys);
        self.transform(sorted, Transform::Drop { names: vec![POSITION.to_owned()], columns: Vec::new() })
    }
}

pub(super) fn ascending(values: &[ExprId]) -> Vec<SortKey> {
    values.iter().map(|value| SortKey { value: *value, is_ascending: true, nulls_first: None }).collect()
}

//! The children of nodes, and what is built on them. Pure.
//!
//! Nothing here recurses over nodes, and a node with several parents is visited once.

use std::collections::{BTreeMap, BTreeSet};

use crate::tree::{
    Call, Cte, Expr, ExprId, FrameBound, Function, FunctionBody, Grouping, GroupingElement, Join, JoinConstraint,
    NodeId, Order, Origin, Pivot, Plan, PlanId, Select, SortKey, Span, SubqueryKind, TableVersion, Transform, Tree,
    Unpivot, Window, WindowFrame,
};

impl Tree {
    /// The plans and expressions that a node refers to, the plans first.
    pub fn children(&self, node: impl Into<NodeId>) -> Vec<NodeId> {
        let mut children = Children::default();
        match node.into() {
            NodeId::Plan(id) => children.plan(&self[id]),
            NodeId::Expr(id) => children.expr(&self[id]),
        }
        let plans = children.plans.into_iter().copied().map(NodeId::Plan);
        plans.chain(children.exprs.into_iter().copied().map(NodeId::Expr)).collect()
    }

    /// A node and all below it, also in subqueries, in pre-order.
    pub fn descendants(&self, root: impl Into<NodeId>) -> Vec<NodeId> {
        let (mut found, mut seen, mut stack) = (Vec::new(), BTreeSet::new(), vec![root.into()]);
        while let Some(node) = stack.pop() {
            if seen.insert(node) {
                found.push(node);
                stack.extend(self.children(node).into_iter().rev());
            }
        }
        found
    }

    /// The part of the SQL that a node was read from. That of a table is its name.
    pub fn span(&self, node: impl Into<NodeId>) -> Option<Span> {
        match self.origin(node) {
            Origin::Sql(span) => Some(*span),
            Origin::Unknown | Origin::CallSite(_) => None,
        }
    }

    /// The [`Plan::Table`] nodes at and below `root` that name no CTE, also in the functions that are linked.
    pub fn tables(&self, root: impl Into<NodeId>) -> Vec<PlanId> {
        // A scope is the index of its innermost CTE, which has the scope around it.
        let mut scopes: Vec<(String, Option<usize>)> = Vec::new();
        let mut stack: Vec<(NodeId, Option<usize>)> = vec![(root.into(), None)];
        let (mut found, mut seen) = (BTreeSet::new(), BTreeSet::new());
        while let Some((node, mut scope)) = stack.pop() {
            if !seen.insert((node, scope)) {
                continue;
            }
            stack.extend(self.function(node).into_iter().flat_map(Function::roots).map(|root| (root, None)));
            if let NodeId::Plan(id) = node {
                match &self[id] {
                    Plan::With { ctes, is_recursive, body } => {
                        for cte in ctes {
                            let own = Some(scopes.len());
                            scopes.push((cte.name.to_lowercase(), scope));
                            stack.push((cte.plan.into(), if *is_recursive { own } else { scope }));
                            scope = own;
                        }
                        stack.push((NodeId::Plan(*body), scope));
                        continue;
                    }
                    Plan::Table { name, version, is_stream } => {
                        let (is_plain, name) = (name.len() == 1 && version.is_none(), name.concat().to_lowercase());
                        let mut visible = std::iter::successors(scope, |at| scopes[*at].1);
                        if *is_stream || !is_plain || !visible.any(|at| scopes[at].0 == name) {
                            found.insert(id);
                        }
                    }
                    _ => {}
                }
            }
            stack.extend(self.children(node).into_iter().map(|child| (child, scope)));
        }
        found.into_iter().collect()
    }

    /// Copies a plan of another tree, with all below it.
    pub fn graft_plan(&mut self, from: &Self, root: PlanId) -> PlanId {
        self.graft(from, root.into());
        PlanId(self.plans.len() - 1)
    }

    /// Copies an expression of another tree, with all below it.
    pub fn graft_expr(&mut self, from: &Self, root: ExprId) -> ExprId {
        self.graft(from, root.into());
        ExprId(self.exprs.len() - 1)
    }

    /// Makes a call mean a function of another tree. Its nodes are copied, with the call as their origin. Gives their roots.
    pub fn link_function(&mut self, call: NodeId, from: &Self, mut function: Function) -> Vec<NodeId> {
        let (plans, exprs, origin) = (self.plans.len(), self.exprs.len(), self.origin(call).clone());
        for default in function.parameters.iter_mut().flat_map(|parameter| &mut parameter.default) {
            *default = self.graft_expr(from, *default);
        }
        match &mut function.body {
            FunctionBody::Scalar { value, .. } => *value = self.graft_expr(from, *value),
            FunctionBody::Table { plan, .. } => *plan = self.graft_plan(from, *plan),
        }
        self.plans[plans..].iter_mut().for_each(|(_, own)| own.clone_from(&origin));
        self.exprs[exprs..].iter_mut().for_each(|(_, own)| own.clone_from(&origin));
        self.functions.entry(call).or_insert(function).roots()
    }

    fn graft(&mut self, from: &Self, root: NodeId) {
        let (mut plans, mut exprs) = (BTreeMap::new(), BTreeMap::new());
        for node in from.post_order(root) {
            let (mut children, origin) = (ChildrenMut::default(), from.origin(node).clone());
            match node {
                NodeId::Plan(id) => {
                    let copy = self.add_plan(from[id].clone(), origin);
                    plans.insert(id, copy);
                    children.plan(&mut self[copy]);
                }
                NodeId::Expr(id) => {
                    let copy = self.add_expr(from[id].clone(), origin);
                    exprs.insert(id, copy);
                    children.expr(&mut self[copy]);
                }
            }
            children.plans.into_iter().for_each(|child| *child = plans[&*child]);
            children.exprs.into_iter().for_each(|child| *child = exprs[&*child]);
        }
    }

    pub(crate) fn post_order(&self, root: NodeId) -> Vec<NodeId> {
        let (mut found, mut seen, mut stack) = (Vec::new(), BTreeSet::new(), vec![(root, false)]);
        while let Some((node, is_finished)) = stack.pop() {
            if is_finished {
                found.push(node);
            } else if seen.insert(node) {
                stack.push((node, true));
                stack.extend(self.children(node).into_iter().rev().map(|child| (child, false)));
            }
        }
        found
    }
}

impl Function {
    /// Its body and the defaults of its parameters.
    fn roots(&self) -> Vec<NodeId> {
        let body = match self.body {
            FunctionBody::Scalar { value, .. } => NodeId::Expr(value),
            FunctionBody::Table { plan, .. } => NodeId::Plan(plan),
        };
        self.parameters.iter().filter_map(|parameter| parameter.default).map(NodeId::Expr).chain([body]).collect()
    }
}

/// Defines a collector of the ids in a node, once for reading and once for changing them.
macro_rules! children {
    ($name:ident, $iter:ident $(, $mutable:tt)?) => {
        #[derive(Default)]
        struct $name<'a> {
            plans: Vec<&'a $($mutable)? PlanId>,
            exprs: Vec<&'a $($mutable)? ExprId>,
        }

        impl<'a> $name<'a> {
            fn add(
                &mut self,
                input: &'a $($mutable)? PlanId,
                exprs: impl IntoIterator<Item = &'a $($mutable)? ExprId>,
            ) {
                self.plans.push(input);
                self.exprs.extend(exprs);
            }

            fn plan(&mut self, plan: &'a $($mutable)? Plan) {
                match plan {
                    Plan::Table { version: Some(TableVersion::Timestamp(time)), .. } => self.exprs.push(time),
                    Plan::OneRow | Plan::Table { .. } => {}
                    Plan::TableFunction(call) => self.call(call),
                    Plan::Values(rows) => self.exprs.extend(rows.$iter().flatten()),
                    Plan::Alias { input, .. } | Plan::Frame { input, .. } => self.plans.push(input),
                    Plan::Filter { input, condition } => self.add(input, [condition]),
                    Plan::Generate { input, generator, .. } => self.add(input, [generator]),
                    Plan::Select(select) => self.select(select),
                    Plan::Sort { input, order: Order { keys, .. } } => {
                        self.plans.push(input);
                        self.sort_keys(keys);
                    }
                    Plan::Limit { input, offset, limit } => self.add(input, offset.$iter().chain(limit)),
                    Plan::Join(join) => {
                        let Join { left, right, constraint, as_of, .. } = &$($mutable)? **join;
                        self.plans.push(left);
                        self.add(right, as_of);
                        if let JoinConstraint::On(condition) = constraint {
                            self.exprs.push(condition);
                        }
                    }
                    Plan::SetOperation { left, right, .. } => self.plans.extend([left, right]),
                    Plan::With { ctes, body, .. } => {
                        self.plans.extend(ctes.$iter().map(|Cte { plan, .. }| plan).chain([body]));
                    }
                    Plan::Pivot(pivot) => {
                        let Pivot { input, keys, aggregates, column, values, .. } = &$($mutable)? **pivot;
                        self.add(input, keys.$iter().flatten().chain(aggregates).chain([column]).chain(values));
                    }
                    Plan::Unpivot(unpivot) => {
                        let Unpivot { input, ids, values, .. } = &$($mutable)? **unpivot;
                        self.add(input, ids.$iter().flatten());
                        self.exprs.extend(values.$iter().flatten().flat_map(|(columns, _)| columns));
                    }
                    Plan::Transform { input, transform } => {
                        self.plans.push(input);
                        self.transform(transform);
                    }
                }
            }

            fn select(&mut self, select: &'a $($mutable)? Select) {
                let Select { input, items, grouping, having, qualify, distinct, order } = select;
                self.add(input, items);
                if let Some(Grouping { elements, declared_keys, .. }) = grouping {
                    self.exprs.extend(declared_keys.$iter());
                    self.grouping(elements);
                }
                self.exprs.extend(distinct.$iter().flatten().chain(having).chain(qualify));
                if let Some(Order { keys, .. }) = order {
                    self.sort_keys(keys);
                }
            }

            fn grouping(&mut self, elements: &'a $($mutable)? [GroupingElement]) {
                for element in elements {
                    match element {
                        GroupingElement::Keys(keys) => self.exprs.extend(keys.$iter()),
                        GroupingElement::Rollup(sets) | GroupingElement::Cube(sets) => {
                            self.exprs.extend(sets.$iter().flatten());
                        }
                        GroupingElement::Sets(sets) => self.grouping(sets),
                    }
                }
            }

            fn transform(&mut self, transform: &'a $($mutable)? Transform) {
                match transform {
                    Transform::WithColumns(list)
                    | Transform::Drop { columns: list, .. }
                    | Transform::FillNa { values: list, .. }
                    | Transform::Repartition { keys: list, .. }
                    | Transform::Hint { parameters: list, .. }
                    | Transform::PipeExtend(list) => self.exprs.extend(list.$iter()),
                    Transform::Replace { replacements, .. } => {
                        self.exprs.extend(replacements.$iter().flat_map(|(old, new)| [old, new]));
                    }
                    Transform::Watermark { column: value, .. } | Transform::PipeSet(_, value) => self.exprs.push(value),
                    Transform::Cached(rows) => self.plans.push(rows),
                    Transform::Rename(_)
                    | Transform::ToDf(_)
                    | Transform::ToSchema(_)
                    | Transform::Deduplicate { .. }
                    | Transform::DropNa { .. }
                    | Transform::Sample { .. } | Transform::Split { .. }
                    | Transform::PipeDrop(_) => {}
                }
            }

            fn expr(&mut self, expr: &'a $($mutable)? Expr) {
                match expr {
                    Expr::Literal(_) | Expr::Column { .. } | Expr::Ordinal(_) | Expr::Parameter(_) => {}
                    Expr::Star(star) => self.exprs.extend(star.replace.$iter().map(|(_, value)| value)),
                    Expr::Alias { value, .. }
                    | Expr::Unary { value, .. }
                    | Expr::Cast { value, .. }
                    | Expr::Collate { value, .. }
                    | Expr::VariantPath { value, .. }
                    | Expr::Lambda { body: value, .. } => self.exprs.push(value),
                    Expr::Binary { left: value, right: other, .. }
                    | Expr::Like { value, pattern: other, .. }
                    | Expr::AtTimeZone { value, zone: other }
                    | Expr::Quantified { value, array: other, .. }
                    | Expr::Extract { value, key: other } => self.exprs.extend([value, other]),
                    Expr::Between { value, low, high } => self.exprs.extend([value, low, high]),
                    Expr::InList { value, list } => self.exprs.extend([value].into_iter().chain(list)),
                    Expr::Case { operand, branches, otherwise } => {
                        let branches = branches.$iter().flat_map(|(when, then)| [when, then]);
                        self.exprs.extend(operand.$iter().chain(branches).chain(otherwise));
                    }
                    Expr::UpdateField { value, replacement, .. } => {
                        self.exprs.extend([value].into_iter().chain(replacement));
                    }
                    Expr::Row(fields) => self.exprs.extend(fields.$iter()),
                    Expr::Call(call) => self.call(call),
                    Expr::Subquery { kind, plan } => match kind {
                        SubqueryKind::Scalar | SubqueryKind::Exists | SubqueryKind::Array => self.plans.push(plan),
                        SubqueryKind::In(values) => self.add(plan, values),
                        SubqueryKind::Any { value, .. } | SubqueryKind::All { value, .. } => self.add(plan, [value]),
                    },
                }
            }

            fn call(&mut self, call: &'a $($mutable)? Call) {
                let Call { arguments, named_arguments, order_by, within_group, filter, window, .. } = call;
                let named = named_arguments.$iter().map(|(_, value)| value);
                self.exprs.extend(arguments.$iter().chain(named).chain(filter));
                self.sort_keys(order_by);
                self.sort_keys(within_group);
                let Some(Window { partition_by, order_by, frame }) = window else { return };
                self.exprs.extend(partition_by.$iter());
                self.sort_keys(order_by);
                for bound in frame.$iter().flat_map(|WindowFrame { start, end, .. }| [start, end]) {
                    if let FrameBound::Preceding(offset) | FrameBound::Following(offset) = bound {
                        self.exprs.push(offset);
                    }
                }
            }

            fn sort_keys(&mut self, keys: &'a $($mutable)? [SortKey]) {
                self.exprs.extend(keys.$iter().map(|SortKey { value, .. }| value));
            }
        }
    };
}

children!(Children, iter);
children!(ChildrenMut, iter_mut, mut);

//! Functions in Python: of values and groups as functions of the session, of rows as its tables. Pure, but for names of tables.

use std::mem::take;

use bytes::Bytes;
use lake_engine_base::partitioning::RequestedPartitioning;
use lake_engine_sql::resolver::PYTHON_AGGREGATE;
use lake_proto::{ErrorClass, ErrorCode, Fault};
use lake_spark_proto::{CommonInlineUserDefinedFunction, GroupMap, MapPartitions};
use lake_syntax::{Call, ColumnMatching, Expr, ExprId, Literal, NodeId, Plan, PlanId, SetOperator, SortKey, Window};

use super::nodes::ascending;
use super::{ONE_TASK, Translator};
use crate::messages::decode;
use crate::part::Lendable;
use crate::problem::{illegal_argument, unsupported};
use crate::python::{Function, Kind, Mapped, split_argument};

/// The message of `cogroup`.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct CoGroupMap {
    #[prost(bytes = "bytes", optional, tag = "1")]
    pub(super) left: Option<Bytes>,
    #[prost(bytes = "bytes", repeated, tag = "2")]
    left_keys: Vec<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "3")]
    pub(super) right: Option<Bytes>,
    #[prost(bytes = "bytes", repeated, tag = "4")]
    right_keys: Vec<Bytes>,
    #[prost(message, optional, tag = "5")]
    function: Option<CommonInlineUserDefinedFunction>,
}

impl Translator<'_> {
    pub(super) fn python_call(&mut self, sent: &CommonInlineUserDefinedFunction) -> Result<ExprId, Fault> {
        let function = Function::parse(sent)?;
        let mut call = Call::default();
        for argument in &sent.arguments {
            match split_argument(argument)? {
                (Some(key), value) => call.named_arguments.push((key, self.value(Some(&value))?)),
                (None, value) if call.named_arguments.is_empty() => call.arguments.push(self.value(Some(&value))?),
                (None, _) => return Err(unsupported("an argument without a name after a named one", "name it, too")),
            }
        }
        let id = self.linked_call(function, Call { is_distinct: sent.is_distinct, ..call })?;
        // It may equal a registered function, but here the plan has its code.
        if let Expr::Call(call) = &self.tree[id] {
            self.registered.remove(&call.name);
        }
        Ok(id)
    }

    /// Replaces the calls of registered functions that the engine cannot make by their names.
    pub(super) fn link_functions(&mut self, root: impl Into<NodeId>) -> Result<(), Fault> {
        for node in self.tree.descendants(root) {
            if let NodeId::Expr(id) = node
                && let Expr::Call(call) = &self.tree[id]
                && let Some(function) = self.function_to_link(call)
            {
                let linked = self.link_registered(function, Call::clone(call))?;
                self.tree[id] = self.tree[linked].clone();
            }
        }
        Ok(())
    }

    /// A view or a cache links all registered functions, because their names may be given to others while it lives.
    pub(super) fn function_to_link(&self, call: &Call) -> Option<Function> {
        if self.outlives_request {
            self.client.registered_function(call, self.step.nearest_id)
        } else {
            self.client.function_to_link(call, self.step.nearest_id)
        }
    }

    pub(super) fn link_registered(&mut self, function: Function, call: Call) -> Result<ExprId, Fault> {
        let lent_before = self.lent.len();
        let linked = self.linked_call(function, call)?;
        self.registered.extend(self.lent.iter().skip(lent_before).map(|(name, _)| name.clone()));
        Ok(linked)
    }

    /// A function of groups gets all their rows as one list, whose fields have the names of the arguments.
    pub(super) fn linked_call(&mut self, mut function: Function, mut call: Call) -> Result<ExprId, Fault> {
        function.names = argument_names(&call)?;
        match function.kind {
            Kind::Values => Ok(self.call_function(function, call)),
            Kind::Total => {
                let positional = take(&mut call.arguments).into_iter().enumerate();
                let positional = positional.map(|(index, value)| (format!("_{index}"), value));
                let fields = positional.chain(take(&mut call.named_arguments));
                let fields = fields.flat_map(|(name, value)| [self.string(&name), value]).collect();
                let arguments = vec![self.call("named_struct", fields)];
                let rows = self.expr(Expr::Call(Box::new(Call { name: "collect_list".to_owned(), arguments, ..call })));
                Ok(self.call_function(function, Call::new("", vec![rows])))
            }
            Kind::Parts | Kind::Groups | Kind::Table => {
                let what = format!("the Python function {} over rows in an expression", function.name);
                Err(unsupported(&what, "call it by mapInPandas() or applyInPandas()"))
            }
        }
    }

    /// The aggregate that collects the rows, if this is the call of a function of groups.
    pub(super) fn python_aggregate(&self, id: ExprId) -> Option<ExprId> {
        let Expr::Call(call) = &self.tree[id] else { return None };
        let (_, Lendable::Function(function)) = self.lent.iter().find(|(name, _)| *name == call.name)? else {
            return None;
        };
        call.arguments.first().copied().filter(|_| function.kind == Kind::Total)
    }

    /// `df.mapInPandas(…)` and `df.mapInArrow(…)`
    pub(super) async fn map_partitions(&mut self, map: &MapPartitions, input: PlanId) -> Result<PlanId, Fault> {
        let function = function_of_kind(Kind::Parts, map.func.as_ref())?;
        let (input, partitioning) = Box::pin(self.with_partition_key(input)).await;
        let query = self.subtree(input).await?;
        Ok(self.lend(Lendable::Mapped(Box::new(Mapped { function, query, keys: 0, partitioning }))))
    }

    /// `df.groupBy(…).applyInPandas(…)` and `df.groupBy(…).applyInArrow(…)`
    pub(super) async fn map_groups(&mut self, map: &GroupMap, input: PlanId) -> Result<PlanId, Fault> {
        let function = function_of_kind(Kind::Groups, map.func.as_ref())?;
        let keys = self.values(&map.grouping_expressions)?;
        let all = self.expr(Expr::Star(Box::default()));
        let rows = self.with_keys(input, &keys, all);
        self.lend_groups(function, rows, keys.len()).await
    }

    /// `cogroup(…).applyInPandas(…)` and `applyInArrow(…)`: the groups of a union, whose rows have a struct for their side.
    pub(super) async fn map_cogroups(&mut self, bytes: &Bytes, left: PlanId, right: PlanId) -> Result<PlanId, Fault> {
        let map: CoGroupMap = decode(bytes)?;
        let function = function_of_kind(Kind::Groups, map.function.as_ref())?;
        if map.left_keys.len() != map.right_keys.len() {
            let (left, right) = (map.left_keys.len(), map.right_keys.len());
            return Err(illegal_argument(format!(
                "the sides of cogroup() have {left} and {right} keys: give both as many"
            )));
        }
        let mut side = |input: PlanId, keys: &[Bytes], name: &str| {
            let (keys, row) = (self.values(keys)?, self.formula("struct(*)", &[])?);
            let row = self.alias(row, name);
            Ok::<_, Fault>(self.with_keys(input, &keys, row))
        };
        let (left, right) = (side(left, &map.left_keys, "_lake_left")?, side(right, &map.right_keys, "_lake_right")?);
        let (op, columns) = (SetOperator::Union, ColumnMatching::ByNameAllowingMissing);
        let rows = self.plan(Plan::SetOperation { left, op, right, is_all: true, columns });
        self.lend_groups(function, rows, map.left_keys.len()).await
    }

    /// The number of a row in its group, from 1 on. Without keys it is 0, so that no row begins another group.
    pub(super) fn position_in_group(&mut self, keys: &[ExprId], order_by: Vec<SortKey>) -> ExprId {
        if keys.is_empty() {
            return self.constant(Literal::Int(0));
        }
        let order_by = if order_by.is_empty() { ascending(keys) } else { order_by };
        let window = Some(Window { partition_by: keys.to_vec(), order_by, frame: None });
        self.expr(Expr::Call(Box::new(Call { window, ..Call::new("row_number", Vec::new()) })))
    }

    fn with_keys(&mut self, input: PlanId, keys: &[ExprId], rest: ExprId) -> PlanId {
        let items =
            keys.iter().enumerate().map(|(index, key)| self.alias(*key, &key_name(index))).chain([rest]).collect();
        self.select(input, items)
    }

    /// `input` begins with so many `keys`.
    async fn lend_groups(&mut self, function: Function, input: PlanId, keys: usize) -> Result<PlanId, Fault> {
        let mut order: Vec<ExprId> = (0..keys).map(|index| self.column(&key_name(index))).collect();
        let position = self.position_in_group(&order, Vec::new());
        let items = vec![self.alias(position, "_lake_position"), self.expr(Expr::Star(Box::default()))];
        let rows = self.select(input, items);
        order.push(self.column("_lake_position"));
        let (rows, partitioning) = if keys == 0 {
            (rows, ONE_TASK)
        } else {
            (self.sort_by(rows, &order), RequestedPartitioning::SortedGroups)
        };
        let query = self.subtree(rows).await?;
        Ok(self.lend(Lendable::Mapped(Box::new(Mapped { function, query, keys, partitioning }))))
    }

    /// The name of a column has only what stands before the `#`.
    pub(super) fn call_function(&mut self, function: Function, call: Call) -> ExprId {
        let known =
            self.lent.iter().position(|(_, lent)| matches!(lent, Lendable::Function(other) if **other == function));
        let mark = if function.kind == Kind::Total { PYTHON_AGGREGATE } else { "" };
        let name = format!("{}#{}_{}{mark}", function.name, self.id, known.unwrap_or(self.lent.len()));
        if known.is_none() {
            self.lent.push((name.clone(), Lendable::Function(Box::new(function))));
        }
        self.expr(Expr::Call(Box::new(Call { name, ..call })))
    }
}

/// For each argument its name, if it has one.
pub(super) fn argument_names(call: &Call) -> Result<Vec<Option<String>>, Fault> {
    let mut names = vec![None; call.arguments.len()];
    for (name, _) in &call.named_arguments {
        if names.iter().flatten().any(|other| other == name) {
            let condition = "DUPLICATE_ROUTINE_PARAMETER_ASSIGNMENT.DOUBLE_NAMED_ARGUMENT_REFERENCE";
            let message = format!("the parameter '{name}' has two values [{condition}]");
            return Err(Fault::new(ErrorClass::InvalidJob, ErrorCode::SqlPlan, message));
        }
        names.push(Some(name.clone()));
    }
    Ok(names)
}

fn function_of_kind(kind: Kind, sent: Option<&CommonInlineUserDefinedFunction>) -> Result<Function, Fault> {
    let function = sent.map(Function::parse).transpose()?.filter(|function| function.kind == kind);
    function.ok_or_else(|| unsupported("a DataFrame of this Python function", "use mapInPandas() or applyInPandas()"))
}

fn key_name(index: usize) -> String {
    format!("_lake_key_{index}")
}

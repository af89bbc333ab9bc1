//! Functions in Python: of values and groups as functions of the session, of rows as its tables. Pure, but for names of tables.

use bytes::Bytes;
use lake_engine_base::partitioning::RequestedPartitioning;
use lake_proto::Fault;
use lake_spark_proto::{CommonInlineUserDefinedFunction, GroupMap, MapPartitions};
use lake_syntax::{Call, ColumnMatching, Expr, ExprId, Literal, Plan, PlanId, SetOperator, SortKey, Window};

use super::nodes::ascending;
use super::{ONE_TASK, Translator};
use crate::messages::decode;
use crate::part::Lendable;
use crate::problem::unsupported;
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
    /// A function of groups gets all their rows as one list.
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
        match function.kind {
            Kind::Values => Ok(self.call_function(function, call)),
            Kind::Total => {
                let Call { mut arguments, named_arguments, .. } = call;
                let show = |value: &ExprId| self.describe(*value).replace('`', "");
                let named = named_arguments.iter().map(|(key, value)| format!("{key} => {}", show(value)));
                let shown: Vec<String> = arguments.iter().map(show).chain(named).collect();
                arguments.extend(named_arguments.iter().map(|(_, value)| *value));
                let name = format!("{}({})", function.name, shown.join(", "));
                let fields = arguments
                    .into_iter()
                    .enumerate()
                    .flat_map(|(index, value)| [self.string(&format!("_{index}")), value]);
                let fields = fields.collect();
                let row = self.call("named_struct", fields);
                let rows = Call { is_distinct: sent.is_distinct, ..Call::new("collect_list", vec![row]) };
                let rows = self.expr(Expr::Call(Box::new(rows)));
                let call = self.call_function(function, Call::new("", vec![rows]));
                Ok(self.alias(call, &name))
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
            return Err(unsupported("cogroup() of groups with different numbers of keys", "give both sides as many"));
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
        let name = format!("{}#{}_{}", function.name, self.id, known.unwrap_or(self.lent.len()));
        if known.is_none() {
            self.lent.push((name.clone(), Lendable::Function(Box::new(function))));
        }
        self.expr(Expr::Call(Box::new(Call { name, ..call })))
    }
}

fn function_of_kind(kind: Kind, sent: Option<&CommonInlineUserDefinedFunction>) -> Result<Function, Fault> {
    let function = sent.map(Function::parse).transpose()?.filter(|function| function.kind == kind);
    function.ok_or_else(|| unsupported("a data frame of this Python function", "use mapInPandas() or applyInPandas()"))
}

fn key_name(index: usize) -> String {
    format!("_lake_key_{index}")
}

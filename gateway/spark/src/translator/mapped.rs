//! Functions in Python: of values and groups as functions of the session, of rows as its tables. Pure, but for names of tables.

use lake_proto::Fault;
use lake_spark_proto::{CommonInlineUserDefinedFunction, GroupMap, MapPartitions};
use lake_syntax::{Call, Expr, ExprId, PlanId};

use super::Translator;
use super::nodes::ascending;
use crate::part::Lendable;
use crate::problem::unsupported;
use crate::python::{Function, Kind, Mapped, split_argument};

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
        let (function, query) = (function_of_kind(Kind::Parts, map.func.as_ref())?, self.subtree(input).await?);
        Ok(self.lend(Lendable::Mapped(Box::new(Mapped { function, query, keys: 0 }))))
    }

    /// `df.groupBy(…).applyInPandas(…)` and `df.groupBy(…).applyInArrow(…)`
    pub(super) async fn map_groups(&mut self, map: &GroupMap, input: PlanId) -> Result<PlanId, Fault> {
        let function = function_of_kind(Kind::Groups, map.func.as_ref())?;
        let keys = self.values(&map.grouping_expressions)?;
        let group = match keys.is_empty() {
            true => self.formula("1", &[])?,
            false => self.ranking("dense_rank", ascending(&keys)),
        };
        let mut items = vec![self.alias(group, "_lake_group")];
        items.extend(keys.iter().enumerate().map(|(index, key)| self.alias(*key, &format!("_lake_key_{index}"))));
        items.push(self.expr(Expr::Star(Box::default())));
        let (rows, group) = (self.select(input, items), self.column("_lake_group"));
        let sorted = self.sort_by(rows, &[group]);
        let query = self.subtree(sorted).await?;
        Ok(self.lend(Lendable::Mapped(Box::new(Mapped { function, query, keys: keys.len() }))))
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

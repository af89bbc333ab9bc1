//! Table functions in Python: `udtf` and `arrow_udtf`. Edge: runs their `analyze` methods.
//!
//! A call is a function of rows, which are its arguments. In a lateral join it is `inline` of a function that gives arrays.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;

use arrow::array::AsArray as _;
use arrow::compute::cast;
use arrow::datatypes::DataType;
use bytes::Bytes;
use lake_engine_base::EngineError;
use lake_engine_base::partitioning::RequestedPartitioning;
use lake_proto::{ErrorCode, Fault};
use lake_spark_proto::expression::ExprType;
use lake_spark_proto::subquery_expression::SubqueryType;
use lake_spark_proto::{CommonInlineUserDefinedFunction, Expression};
use lake_syntax::{Call, Cte, Expr, ExprId, Literal, NodeId, Order, Plan, PlanId, SortKey, SubqueryKind, Window};
use serde_json::{Value, json};

use super::expressions::type_in_json;
use super::mapped::argument_names;
use super::nodes::ascending;
use super::{ONE_TASK, Streams, Translated, Translator, empty_frame};
use crate::columns::unreadable;
use crate::lending::rows_of_query;
use crate::messages::decode;
use crate::part::Lendable;
use crate::problem::unsupported;
use crate::python::{Function, Mapped, split_argument};

/// `df.asTable()`, or `TABLE(…)` in SQL.
struct TableArgument {
    /// Among the arguments.
    index: usize,
    plan: PlanId,
    columns: Vec<ExprId>,
    partition_by: Vec<ExprId>,
    order_by: Vec<SortKey>,
}

/// Tells a call from the others of its step.
#[derive(Hash)]
enum CallSite<'a> {
    Message(&'a Bytes),
    Sql { text: &'a str, position: usize },
}

impl Translator<'_> {
    /// The rows of a call, and its text. Its message has the same fields as that of other functions.
    pub(super) async fn python_table(&mut self, bytes: &Bytes) -> Result<(PlanId, String), Fault> {
        let sent: CommonInlineUserDefinedFunction = decode(bytes)?;
        let (mut arguments, mut table) = (Vec::new(), None);
        for (index, argument) in sent.arguments.iter().enumerate() {
            let (_, value) = split_argument(argument)?;
            match decode::<Expression>(&value)?.expr_type {
                Some(ExprType::SubqueryExpression(rows)) if rows.subquery_type() == SubqueryType::TableArg => {
                    let plan = *self.frames.get(&rows.plan_id).ok_or_else(empty_frame)?;
                    let (options, columns) =
                        (rows.table_arg_options.unwrap_or_default(), vec![self.expr(Expr::Star(Box::default()))]);
                    let (partition_by, order_by) =
                        (self.values(&options.partition_spec)?, self.sort_keys(&options.order_spec)?);
                    if table.replace(TableArgument { index, plan, columns, partition_by, order_by }).is_some() {
                        return Err(unsupported("a function of several tables", "join them first"));
                    }
                }
                _ => arguments.push(self.value(Some(&value))?),
            }
        }
        let plan = self.table_call(Function::parse(&sent)?, arguments, table, CallSite::Message(bytes)).await?;
        Ok((plan, format!("{}(…)", sent.function_name)))
    }

    /// Replaces the calls of what `spark.udtf.register` has named in a query of SQL.
    pub(super) async fn link_table_functions(&mut self, root: PlanId, text: &str) -> Result<(), Fault> {
        let mut position = 0;
        while let Some((id, call, mut function)) = self.innermost_call(root) {
            position += 1;
            function.names = argument_names(&call)?;
            let (mut arguments, mut table) = (Vec::new(), None);
            let values = call.arguments.iter().chain(call.named_arguments.iter().map(|(_, value)| value));
            for (index, value) in values.enumerate() {
                let Some((plan, Window { partition_by, order_by, .. })) = self.table_in_sql(*value) else {
                    arguments.push(*value);
                    continue;
                };
                let (plan, columns) = (self.with_ctes(root, id, plan), vec![self.expr(Expr::Star(Box::default()))]);
                if table.replace(TableArgument { index, plan, columns, partition_by, order_by }).is_some() {
                    return Err(unsupported("a function of several tables", "join them first"));
                }
            }
            let input = self.table_call(function, arguments, table, CallSite::Sql { text, position }).await?;
            self.tree[id] = Plan::Alias { input, name: Some(call.name), columns: Vec::new() };
            for node in self.tree.descendants(root) {
                if let NodeId::Plan(id) = node
                    && let Plan::Join(join) = &self.tree[id]
                {
                    let (left, right) = (join.left, join.right);
                    self.pass_partitions(left, right)?;
                }
            }
        }
        Ok(())
    }

    /// Gives a function on the right of a join two more arguments, if the program has fixed the partitions of the left side: the
    /// partition of the row, and the number of all rows. Each partition has its own instance of the class.
    pub(super) fn pass_partitions(&mut self, left: PlanId, right: PlanId) -> Result<(), Fault> {
        let Some(id) = self.lateral_call(right).filter(|_| self.streams == Streams::Refused) else { return Ok(()) };
        if let Some(arguments) = self.fixed_partitions(left)?
            && let Expr::Call(call) = &mut self.tree[id]
        {
            call.arguments.extend(arguments);
        }
        Ok(())
    }

    /// The call that gives the rows of this side of a lateral join, unless it has its partitions already.
    fn lateral_call(&self, mut plan: PlanId) -> Option<ExprId> {
        while let Plan::Frame { input, .. } | Plan::Alias { input, .. } = &self.tree[plan] {
            plan = *input;
        }
        let Plan::TableFunction(inline) = &self.tree[plan] else { return None };
        let id = *inline.arguments.first()?;
        let Expr::Call(call) = &self.tree[id] else { return None };
        let (_, Lendable::Function(function)) = self.lent.iter().find(|(name, _)| *name == call.name)? else {
            return None;
        };
        let is_lateral = function.options.get("mode").and_then(Value::as_str) == Some("lateral");
        (is_lateral && call.arguments.len() == function.names.len()).then_some(id)
    }

    /// The first call of a registered function that has no other in its arguments.
    fn innermost_call(&self, root: PlanId) -> Option<(PlanId, Call, Function)> {
        let functions = self.client.table_functions.lock();
        let calls = |root: PlanId| {
            self.tree.descendants(root).into_iter().filter_map(|node| {
                let NodeId::Plan(id) = node else { return None };
                let Plan::TableFunction(call) = &self.tree[id] else { return None };
                Some((id, call, functions.get(&call.name).filter(|_| call.qualifier.is_empty())?))
            })
        };
        let (id, call, function) = calls(root).find(|(id, ..)| calls(*id).count() == 1)?;
        let replaced =
            self.step.nearest_id.and_then(|step| self.client.replaced_table_functions.find(&call.name, step));
        Some((id, Call::clone(call), replaced.unwrap_or_else(|| function.clone())))
    }

    /// The rows of `TABLE(…)`, and how they are divided. The root of any other subquery is neither a table nor an alias.
    fn table_in_sql(&self, value: ExprId) -> Option<(PlanId, Window)> {
        let (value, window) = match &self.tree[value] {
            Expr::Call(call) if call.name == "table" => (*call.arguments.first()?, call.window.clone()?),
            _ => (value, Window { partition_by: Vec::new(), order_by: Vec::new(), frame: None }),
        };
        let Expr::Subquery { kind: SubqueryKind::Scalar, plan } = self.tree[value] else { return None };
        matches!(self.tree[plan], Plan::Table { .. } | Plan::Alias { .. } | Plan::TableFunction(_))
            .then_some((plan, window))
    }

    /// `body` with the CTEs that are visible at `place`, because it becomes a query of its own.
    fn with_ctes(&mut self, root: PlanId, place: PlanId, mut body: PlanId) -> PlanId {
        for node in self.tree.descendants(root).into_iter().rev() {
            let has_place = |plan: PlanId| self.tree.descendants(plan).contains(&place.into());
            if let NodeId::Plan(id) = node
                && let Plan::With { ctes, is_recursive, .. } = &self.tree[id]
                && has_place(id)
            {
                let ctes: Vec<Cte> = ctes.iter().take_while(|cte| !has_place(cte.plan)).cloned().collect();
                if !ctes.is_empty() {
                    body = self.plan(Plan::With { ctes, is_recursive: *is_recursive, body });
                }
            }
        }
        body
    }

    /// `arguments` are those besides the table.
    async fn table_call(
        &mut self,
        mut function: Function,
        mut arguments: Vec<ExprId>,
        mut table: Option<TableArgument>,
        site: CallSite<'_>,
    ) -> Result<PlanId, Fault> {
        let is_column = |node: NodeId| matches!(node, NodeId::Expr(id) if matches!(self.tree[id], Expr::Column { .. }));
        let has_columns = arguments.iter().flat_map(|value| self.tree.descendants(*value)).any(is_column);
        if has_columns && (function.returns.is_empty() || table.is_some()) {
            let what = format!("a column as an argument of {}, which has analyze() or takes a table,", function.name);
            return Err(unsupported(&what, "pass it within df.asTable()"));
        }
        function.options.insert("table".to_owned(), json!(table.as_ref().map(|table| table.index)));
        if function.returns.is_empty() {
            let result = Box::pin(self.analyze_once(&function, &arguments, table.as_ref(), site)).await?;
            function.returns = type_in_json(&result["schema"].to_string())?;
            function.options.insert("analysis".to_owned(), result["pickled"].clone());
            if let Some(table) = &mut table {
                self.follow_analysis(&result, table)?;
            }
        }
        if has_columns {
            function.options.insert("mode".to_owned(), json!("lateral"));
            function.returns = format!("ARRAY<{}>", function.returns);
            let rows = self.call_function(function, Call { arguments, ..Call::default() });
            return Ok(self.plan(Plan::TableFunction(Box::new(Call::new("inline", vec![rows])))));
        }
        let (input, partition_by, order_by) = match table {
            Some(table) => {
                arguments.insert(table.index, self.call("struct", table.columns));
                (table.plan, table.partition_by, table.order_by)
            }
            None => (self.plan(Plan::OneRow), Vec::new(), Vec::new()),
        };
        let rows = self.argument_rows(input, arguments, &partition_by, order_by);
        let partitioning = if partition_by.is_empty() { ONE_TASK } else { RequestedPartitioning::SortedGroups };
        let query = self.subtree(rows).await?;
        Ok(self.lend(Lendable::Mapped(Box::new(Mapped { function, query, keys: 0, partitioning }))))
    }

    /// Each row has its position in its partition, the arguments, and its sort keys.
    fn argument_rows(
        &mut self,
        input: PlanId,
        mut items: Vec<ExprId>,
        partition_by: &[ExprId],
        order_by: Vec<SortKey>,
    ) -> PlanId {
        items.insert(0, self.position_in_group(partition_by, order_by.clone()));
        let mut keys = Vec::new();
        for key in if partition_by.is_empty() { order_by } else { ascending(partition_by) } {
            keys.push(SortKey { value: self.expr(Expr::Ordinal(items.len())), ..key });
            items.push(key.value);
        }
        if !partition_by.is_empty() {
            keys.extend(ascending(&[self.expr(Expr::Ordinal(0))]));
        }
        let items =
            items.iter().enumerate().map(|(index, item)| self.alias(*item, &format!("_lake_{index}"))).collect();
        let input = self.select(input, items);
        if keys.is_empty() { input } else { self.plan(Plan::Sort { input, order: Order { keys, is_global: true } }) }
    }

    /// `analyze` may read a file or a clock, so all actions of a data frame share its first answer, as in classic Spark.
    async fn analyze_once(
        &mut self,
        function: &Function,
        arguments: &[ExprId],
        table: Option<&TableArgument>,
        site: CallSite<'_>,
    ) -> Result<Arc<Value>, Fault> {
        let Some(plan_id) = self.step.nearest_id else {
            return self.analyze(function.clone(), arguments.to_vec(), table).await.map(Arc::new);
        };
        let mut hasher = DefaultHasher::new();
        site.hash(&mut hasher);
        if let Some(table) = table {
            self.columns(table.plan).await?.hash(&mut hasher);
        }
        // `spark.sql` has its query checked under one number, and gives the data frame the next.
        let key = (plan_id.saturating_add(self.is_sql_command.into()), hasher.finish());
        if let Some(result) = self.client.analyze_results.get(key) {
            return Ok(result);
        }
        let result = Arc::new(self.analyze(function.clone(), arguments.to_vec(), table).await?);
        self.client.analyze_results.insert(key, Arc::clone(&result));
        Ok(result)
    }

    /// What `analyze` says to these arguments. A table is a NULL of the type of its rows.
    async fn analyze(
        &mut self,
        mut function: Function,
        mut arguments: Vec<ExprId>,
        table: Option<&TableArgument>,
    ) -> Result<Value, Fault> {
        if let Some(table) = table {
            let (row, limit) = (self.call("struct", table.columns.clone()), Some(self.constant(Literal::Int(0))));
            let input = self.select(table.plan, vec![row]);
            let plan = self.plan(Plan::Limit { input, offset: None, limit });
            arguments.insert(table.index, self.expr(Expr::Subquery { kind: SubqueryKind::Scalar, plan }));
        }
        let description = format!("CALL {}.analyze", function.name);
        function.options.insert("mode".to_owned(), json!("analyze"));
        function.returns = "STRING".to_owned();
        let (row, call) =
            (self.plan(Plan::OneRow), self.call_function(function, Call { arguments, ..Call::default() }));
        let plan = self.select(row, vec![call]);
        let query = self.finish(Translated { plan, description }).await?;
        let mut text = String::new();
        for batch in Box::pin(rows_of_query(self.client, query)).await.map_err(as_analysis_error)?.batches {
            let strings = cast(batch.column(0), &DataType::Utf8).map_err(EngineError::from)?;
            text.extend(strings.as_string::<i32>().iter().flatten());
        }
        serde_json::from_str(&text).map_err(|error| unreadable(format!("analyze() gave no result: {error}")))
    }

    fn follow_analysis(&mut self, result: &Value, table: &mut TableArgument) -> Result<(), Fault> {
        if result["divides"] == true && !(table.partition_by.is_empty() && table.order_by.is_empty()) {
            return Err(unsupported("partitionBy() or orderBy() of a table that analyze() divides", "leave it out"));
        }
        let mut columns = Vec::new();
        for list in ["partitionBy", "orderBy", "select"] {
            for item in result[list].as_array().into_iter().flatten() {
                let value = self.parse_expression(item["name"].as_str().unwrap_or_default())?;
                let (is_ascending, nulls_first) = (item["ascending"] == true, item["overrideNullsFirst"].as_bool());
                match (list, item["alias"].as_str().unwrap_or_default()) {
                    ("partitionBy", _) => table.partition_by.push(value),
                    ("orderBy", _) => table.order_by.push(SortKey { value, is_ascending, nulls_first }),
                    (_, "") => columns.push(value),
                    (_, alias) => columns.push(self.alias(value, alias)),
                }
            }
        }
        if !columns.is_empty() {
            table.columns = columns;
        }
        Ok(())
    }
}

/// In Spark, what `analyze` raises is a mistake in the query.
fn as_analysis_error(fault: Fault) -> Fault {
    if fault.kind() != ErrorCode::PythonException {
        return fault;
    }
    let message = format!("{} [TABLE_VALUED_FUNCTION_FAILED_TO_ANALYZE_IN_PYTHON]", fault.message.trim_end());
    Fault::new(fault.class, ErrorCode::SqlPlan, message)
}

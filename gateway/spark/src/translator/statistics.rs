//! `df.stat`, `describe`, `summary` and `transpose`, as aggregations. Edge: asks for the columns or the values of their input.

use arrow::array::AsArray as _;
use arrow::compute::cast;
use arrow::datatypes::{DataType, Schema};
use lake_engine_base::EngineError;
use lake_proto::Fault;
use lake_spark_proto::relation::RelType;
use lake_spark_proto::{StatApproxQuantile, StatCrosstab, StatFreqItems, Transpose};
use lake_syntax::{
    Expr, ExprId, Grouping, GroupingElement, Join, JoinConstraint, JoinKind, Literal, Plan, PlanId, Select, Transform,
};

use super::expressions::split_name;
use super::nodes::ascending;
use super::refused::refusal;
use super::{INSTEAD, Translated, Translator};
use crate::columns::plain;
use crate::lending::rows_of_query;
use crate::problem::unsupported;

/// Values that become columns.
const MAX_VALUES: u16 = 1_000;
const DESCRIBED: [&str; 5] = ["count", "mean", "stddev", "min", "max"];
const SUMMARISED: [&str; 8] = ["count", "mean", "stddev", "min", "25%", "50%", "75%", "max"];

impl Translator<'_> {
    pub(super) async fn statistic(&mut self, kind: &RelType, frame: &Translated) -> Result<PlanId, Fault> {
        let input = frame.plan;
        let schema = self.columns(input).await?;
        match kind {
            RelType::Describe(step) if step.cols.is_empty() => self.summary(input, &schema, &DESCRIBED),
            RelType::Describe(step) => {
                let items = step.cols.iter().map(|name| self.column_in(&schema, name)).collect();
                let input = self.select(input, items);
                let schema = self.columns(input).await?;
                self.summary(input, &schema, &DESCRIBED)
            }
            RelType::Summary(step) if step.statistics.is_empty() => self.summary(input, &schema, &SUMMARISED),
            RelType::Summary(step) => self.summary(input, &schema, &step.statistics),
            RelType::Cov(step) => {
                self.of_pair("coalesce(covar_samp($1, $2), 0D) AS cov", [&step.col1, &step.col2], input, &schema)
            }
            RelType::Corr(step) => self.of_pair(
                "coalesce(corr($1, $2), CAST('NaN' AS DOUBLE)) AS corr",
                [&step.col1, &step.col2],
                input,
                &schema,
            ),
            RelType::ApproxQuantile(step) => self.quantiles(step, input, &schema),
            RelType::FreqItems(step) => self.frequent_items(step, input, &schema),
            RelType::Crosstab(step) => self.crosstab(step, frame, &schema).await,
            RelType::Transpose(step) => self.transpose(step, frame).await,
            other => Err(refusal(other)),
        }
    }

    /// The different values of a column as strings, in the order of the values.
    pub(super) async fn distinct_values(
        &mut self,
        column: ExprId,
        frame: &Translated,
    ) -> Result<Vec<Option<String>>, Fault> {
        let distinct = self.group_by(frame.plan, vec![column], Vec::new());
        self.sorted_values(distinct, column, frame).await
    }

    /// The same for all rows of `step`, which has made `column` of `frame` its only one.
    async fn sorted_values(
        &mut self,
        step: PlanId,
        column: ExprId,
        frame: &Translated,
    ) -> Result<Vec<Option<String>>, Fault> {
        if self.job.is_some() {
            let instead = "name them, as in pivot(\"kind\", [\"new\", \"old\"])";
            return Err(unsupported("pivot() without values in a pipeline", instead));
        }
        let first = self.expr(Expr::Ordinal(0));
        let (sorted, limit) = (self.sort_by(step, &[first]), self.constant(Literal::Int((MAX_VALUES + 1).into())));
        let limited = self.plan(Plan::Limit { input: sorted, offset: None, limit: Some(limit) });
        let string = self.formula("CAST($1 AS STRING) AS value", &[first])?;
        let (plan, mut description) = (self.select(limited, vec![string]), frame.description.clone());
        self.describe_step(step, None, &mut description);
        let query = self.finish(Translated { plan, description }).await?;
        let mut values = Vec::new();
        for batch in Box::pin(rows_of_query(self.client, query)).await?.batches {
            let strings = cast(batch.column(0), &DataType::Utf8).map_err(EngineError::from)?;
            values.extend(strings.as_string::<i32>().iter().map(|value| value.map(str::to_owned)));
        }
        if values.len() > usize::from(MAX_VALUES) {
            let what = format!("a column for each of more than {MAX_VALUES} values of {}", self.describe(column));
            return Err(unsupported(&what, "name the values that matter, or filter the rows first"));
        }
        Ok(values)
    }

    /// A row for each statistic, and a column of strings for each column with numbers or strings.
    fn summary(&mut self, input: PlanId, schema: &Schema, statistics: &[impl AsRef<str>]) -> Result<PlanId, Fault> {
        let mut rows: Vec<Vec<ExprId>> = statistics.iter().map(|name| vec![self.string(name.as_ref())]).collect();
        let mut names = vec!["summary".to_owned()];
        for (index, field) in schema.fields().iter().enumerate() {
            let column = self.expr(Expr::Ordinal(index));
            let number = match plain(field.data_type()) {
                DataType::Utf8 => self.formula("TRY_CAST($1 AS DOUBLE)", &[column])?,
                other if other.is_numeric() => column,
                _ => continue,
            };
            names.push(field.name().clone());
            for (row, statistic) in rows.iter_mut().zip(statistics) {
                let statistic = statistic.as_ref().to_lowercase();
                let value = match (statistic.as_str(), statistic.strip_suffix('%').map(str::parse::<f64>)) {
                    (name @ ("count" | "min" | "max" | "approx_count_distinct"), _) => self.call(name, vec![column]),
                    ("count_distinct", _) => self.formula("count(DISTINCT $1)", &[column])?,
                    ("mean", _) => self.call("avg", vec![number]),
                    ("stddev", _) => self.call("stddev", vec![number]),
                    (_, Some(Ok(percent))) => {
                        let share = self.double(percent / 100.0);
                        let value = self.call("percentile_approx", vec![number, share]);
                        if field.data_type().is_decimal() {
                            self.formula("CAST($1 AS DOUBLE)", &[value])?
                        } else {
                            value
                        }
                    }
                    _ => return Err(unsupported(&format!("the statistic `{statistic}` of a DataFrame"), INSTEAD)),
                };
                row.push(self.formula("CAST($1 AS STRING)", &[value])?);
            }
        }
        Ok(self.stack(input, rows, names))
    }

    /// Unlike the functions of SQL, these count NULL as 0.
    fn of_pair(
        &mut self,
        formula: &'static str,
        names: [&String; 2],
        input: PlanId,
        schema: &Schema,
    ) -> Result<PlanId, Fault> {
        let mut values = Vec::new();
        for name in names {
            let column = self.column_in(schema, name);
            values.push(self.formula("coalesce(CAST($1 AS DOUBLE), 0D)", &[column])?);
        }
        let item = self.formula(formula, &values)?;
        Ok(self.select(input, vec![item]))
    }

    /// An array for each column, which is empty if that has only NULL and NaN.
    fn quantiles(&mut self, step: &StatApproxQuantile, input: PlanId, schema: &Schema) -> Result<PlanId, Fault> {
        let shares = step.probabilities.iter().map(|share| self.double(*share)).collect();
        let (shares, mut columns) = (self.call("array", shares), Vec::new());
        let accuracy =
            (4..10).map(|digits| 10_i32.pow(digits)).find(|rows| f64::from(*rows) * step.relative_error >= 1.0);
        let accuracy = self.constant(Literal::Int(accuracy.unwrap_or(i32::MAX)));
        for name in &step.cols {
            let column = self.column_in(schema, name);
            let number =
                self.formula("CASE WHEN NOT isnan(CAST($1 AS DOUBLE)) THEN CAST($1 AS DOUBLE) END", &[column])?;
            columns.push(self.formula(
                "coalesce(percentile_approx($1, $2, $3), CAST(array() AS ARRAY<DOUBLE>))",
                &[number, shares, accuracy],
            )?);
        }
        let all = self.call("array", columns);
        let item = self.alias(all, "approx_quantile");
        Ok(self.select(input, vec![item]))
    }

    /// An array for each column, with the values that a share of the rows has.
    fn frequent_items(&mut self, step: &StatFreqItems, input: PlanId, schema: &Schema) -> Result<PlanId, Fault> {
        let (support, first) = (self.double(step.support.unwrap_or(0.01)), self.expr(Expr::Ordinal(0)));
        let is_frequent = self.formula("count(1) >= $1 * sum(count(1)) OVER ()", &[support])?;
        let (condition, list) = (self.expr(Expr::Ordinal(1)), self.call("collect_list", vec![first]));
        let mut left = self.plan(Plan::OneRow);
        for name in &step.cols {
            let column = self.column_in(schema, name);
            let counted = self.group_by(input, vec![column], vec![is_frequent]);
            let frequent = self.plan(Plan::Filter { input: counted, condition });
            let item = self.alias(list, &format!("{name}_freqItems"));
            let (right, kind, constraint) = (self.select(frequent, vec![item]), JoinKind::Inner, JoinConstraint::None);
            left =
                self.plan(Plan::Join(Box::new(Join { left, right, kind, constraint, is_lateral: false, as_of: None })));
        }
        Ok(left)
    }

    /// How often each pair of values is there. Spark sorts the columns by their names, also where those are numbers.
    async fn crosstab(&mut self, step: &StatCrosstab, frame: &Translated, schema: &Schema) -> Result<PlanId, Fault> {
        const LABEL: &str = "coalesce(CAST($1 AS STRING), 'null')";
        let (rows, columns) = (self.column_in(schema, &step.col1), self.column_in(schema, &step.col2));
        let (rows, columns) = (self.formula(LABEL, &[rows])?, self.formula(LABEL, &[columns])?);
        let mut counts = Vec::new();
        for value in self.distinct_values(columns, frame).await?.into_iter().flatten() {
            let label = self.string(&value);
            let count = self.formula("count(CASE WHEN $1 = $2 THEN 1 END)", &[columns, label])?;
            counts.push(self.alias(count, &value));
        }
        let key = self.alias(rows, &format!("{}_{}", step.col1, step.col2));
        Ok(self.group_by(frame.plan, vec![key], counts))
    }

    /// A row for each column, and a column for each row, which is named by its first value or by another.
    async fn transpose(&mut self, step: &Transpose, frame: &Translated) -> Result<PlanId, Fault> {
        let first = self.expr(Expr::Ordinal(0));
        let index = self.optional_value(step.index_columns.first())?.unwrap_or(first);
        let condition = self.formula("$1 IS NOT NULL", &[index])?;
        let input = self.plan(Plan::Filter { input: frame.plan, condition });
        let key = self.select(input, vec![index]);
        let values: Vec<String> = self.sorted_values(key, index, frame).await?.into_iter().flatten().collect();
        let items = vec![self.expr(Expr::Star(Box::default())), self.ranking("row_number", ascending(&[index]))];
        let numbered = self.select(input, items);
        let key = self.columns(key).await?;
        let (schema, mut rows) = (self.columns(frame.plan).await?, Vec::new());
        let number = self.expr(Expr::Ordinal(schema.fields().len()));
        for (position, field) in schema.fields().iter().enumerate() {
            if key.fields().iter().any(|key| key.name().eq_ignore_ascii_case(field.name())) {
                continue;
            }
            let (column, mut row) = (self.expr(Expr::Ordinal(position)), vec![self.string(field.name())]);
            for wanted in (1..).take(values.len()) {
                let wanted = self.constant(Literal::Int(wanted));
                row.push(self.formula("max(CASE WHEN $1 = $2 THEN $3 END)", &[number, wanted, column])?);
            }
            rows.push(row);
        }
        let names: Vec<String> = std::iter::once("key".to_owned()).chain(values).collect();
        if rows.is_empty() {
            let (key, cell) = (self.string(""), self.formula("CAST(NULL AS STRING)", &[])?);
            let cells = std::iter::once(key).chain(std::iter::repeat(cell));
            let items = cells.zip(&names).map(|(cell, name)| self.alias(cell, name)).collect();
            let (input, limit) = (self.select(frame.plan, items), Some(self.constant(Literal::Int(0))));
            return Ok(self.plan(Plan::Limit { input, offset: None, limit }));
        }
        Ok(self.stack(numbered, rows, names))
    }

    /// Rows of aggregates, from one pass over the input.
    fn stack(&mut self, input: PlanId, rows: Vec<Vec<ExprId>>, names: Vec<String>) -> PlanId {
        let mut arguments = vec![self.constant(Literal::Int(rows.len().try_into().unwrap_or(i32::MAX)))];
        let cells: Vec<ExprId> = rows.into_iter().flatten().collect();
        arguments.extend((0..cells.len()).map(|index| self.expr(Expr::Ordinal(index))));
        let (totals, stack) = (self.group_by(input, Vec::new(), cells), self.call("stack", arguments));
        let stacked = self.select(totals, vec![stack]);
        self.transform(stacked, Transform::ToDf(names))
    }

    fn group_by(&mut self, input: PlanId, keys: Vec<ExprId>, items: Vec<ExprId>) -> PlanId {
        let elements = keys.into_iter().map(|key| GroupingElement::Keys(vec![key])).collect();
        let grouping = Some(Grouping { elements, declared_keys: Vec::new(), outputs_keys: true });
        self.plan(Plan::Select(Box::new(Select { grouping, ..Select::new(input, items) })))
    }

    /// A dot belongs to the name if there is such a column.
    fn column_in(&mut self, schema: &Schema, name: &str) -> ExprId {
        let is_whole = schema.fields().iter().any(|field| field.name().eq_ignore_ascii_case(name));
        self.expr(Expr::Column { parts: if is_whole { vec![name.to_owned()] } else { split_name(name) }, frame: None })
    }
}

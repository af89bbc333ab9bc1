//! The steps of data frames that have inputs. Edge: some ask for the columns of these.

use bytes::Bytes;
use lake_proto::Fault;
use lake_spark_proto::aggregate::GroupType;
use lake_spark_proto::data_type::Kind;
use lake_spark_proto::expression::ExprType;
use lake_spark_proto::join::JoinType;
use lake_spark_proto::relation::RelType;
use lake_spark_proto::set_operation::SetOpType;
use lake_spark_proto::{
    Aggregate, CollectMetrics, DataType, Expression, Relation, Sample, SetOperation, ToSchema, Unpivot, WithRelations,
};
use lake_syntax::{
    self as ast, ColumnMatching, Cte, Expr, ExprId, Grouping, GroupingElement, Join, JoinConstraint, JoinKind, Literal,
    Order, Plan, PlanId, Select, SetOperator, StructField, Transform,
};

use super::expressions::split_name;
use super::mapped::CoGroupMap;
use super::nearest_joins::Sides;
use super::partitioning::Scheme;
use super::refused::refusal;
use super::{INSTEAD, Translated, Translator, empty_frame};
use crate::messages::decode;
use crate::part::{Asked, Lendable, Observed};
use crate::problem::{illegal_argument, syntax_error, unsupported};
use crate::settings::SPELLING;
use crate::types::{packed_metadata, type_name};

/// The data frames that a step reads, each with whether it is a subquery of the others.
pub(super) fn inputs(kind: &RelType) -> Vec<(Option<Bytes>, bool)> {
    macro_rules! input_of {
        ($($variant:ident)*) => {
            match kind {
                $(RelType::$variant(step) => vec![(step.input.clone(), false)],)*
                _ => Vec::new(),
            }
        };
    }
    match kind {
        RelType::Project(project) if project.input.is_none() => Vec::new(),
        RelType::Join(join) => vec![(join.left.clone(), false), (join.right.clone(), false)],
        RelType::LateralJoin(join) => vec![(join.left.clone(), false), (join.right.clone(), true)],
        RelType::AsOfJoin(bytes) | RelType::NearestByJoin(bytes) => {
            let Sides { left, right } = decode(bytes).unwrap_or_default();
            vec![(left, false), (right, false)]
        }
        RelType::CoGroupMap(bytes) => {
            let CoGroupMap { left, right, .. } = decode(bytes).unwrap_or_default();
            vec![(left, false), (right, false)]
        }
        RelType::SetOp(both) => vec![(both.left_input.clone(), false), (both.right_input.clone(), false)],
        RelType::WithRelations(query) => {
            let are_subqueries =
                !matches!(root_of(query), Some(RelType::Sql(_) | RelType::CommonInlineUserDefinedTableFunction(_)));
            let references = query.references.iter().map(|reference| (Some(reference.clone()), are_subqueries));
            references.chain([(query.root.clone(), false)]).collect()
        }
        _ => input_of!(
            Aggregate ApproxQuantile CollectMetrics Corr Cov Crosstab Deduplicate Describe Drop DropNa FillNa Filter FreqItems
            GroupMap Hint Limit MapPartitions Offset Project Repartition RepartitionByExpression Replace Sample SampleBy Sort
            SubqueryAlias Summary ToDf ToSchema Transpose Unpivot WithColumns WithColumnsRenamed WithWatermark
        ),
    }
}

impl Translator<'_> {
    /// `inputs` are those of [`inputs`].
    pub(super) async fn add_step(&mut self, kind: &RelType, mut inputs: Vec<Translated>) -> Result<Translated, Fault> {
        let Some(mut last) = inputs.pop() else { return Box::pin(self.source(kind)).await };
        if let RelType::WithRelations(query) = kind {
            return Ok(self.with_references(query, inputs, last));
        }
        let first = inputs.pop();
        Box::pin(self.note_spelling(kind, first.as_ref().map(|first| first.plan), last.plan)).await?;
        if let Some(Translated { plan, mut description }) = first {
            let plan = match kind {
                RelType::CoGroupMap(bytes) => Box::pin(self.map_cogroups(bytes, plan, last.plan)).await?,
                _ => self.binary_step(kind, plan, last.plan)?,
            };
            self.describe_step(plan, Some(&last.description), &mut description);
            return Ok(Translated { plan, description });
        }
        let plan = Box::pin(self.unary_step(kind, &last)).await?;
        self.fill_row_ids(last.plan)?;
        if !self.partition_ids.is_empty() {
            Box::pin(self.fill_partition_ids(last.plan)).await?;
        }
        if plan != last.plan {
            self.describe_step(plan, None, &mut last.description);
        }
        Ok(Translated { plan, ..last })
    }

    async fn unary_step(&mut self, kind: &RelType, frame: &Translated) -> Result<PlanId, Fault> {
        let input = self.mark_stream(kind, frame.plan)?;
        let plan = match kind {
            RelType::Project(project) => {
                let select = self.select_list(&project.expressions, input)?;
                self.seed_columns(&select.items, input).await?;
                Plan::Select(Box::new(select))
            }
            RelType::WithColumns(step) => {
                let items = step.aliases.iter().map(|alias| self.named(alias)).collect::<Result<Vec<_>, _>>()?;
                self.seed_columns(&items, input).await?;
                return Ok(self.transform(input, Transform::WithColumns(items)));
            }
            RelType::Filter(filter) => {
                let Some(condition) = self.optional_value(filter.condition.as_ref())? else { return Ok(input) };
                self.bypass_cache(input, &[condition]).await?;
                self.seed_by_values(&[condition], input).await?;
                Plan::Filter { input, condition }
            }
            RelType::Sort(sort) => {
                let keys = self.sort_keys(&sort.order)?;
                let values: Vec<ExprId> = keys.iter().map(|key| key.value).collect();
                self.bypass_cache(input, &values).await?;
                self.seed_by_values(&values, input).await?;
                Plan::Sort { input, order: Order { keys, is_global: sort.is_global != Some(false) } }
            }
            RelType::Limit(step) => {
                self.limit_history(input, step.limit);
                Plan::Limit { input, offset: None, limit: Some(self.constant(Literal::Int(step.limit))) }
            }
            RelType::Deduplicate(step) if step.column_names.is_empty() && !step.all_columns_as_keys() => {
                Plan::Limit { input, offset: None, limit: Some(self.constant(Literal::Int(1))) }
            }
            RelType::Offset(step) => {
                Plan::Limit { input, offset: Some(self.constant(Literal::Int(step.offset))), limit: None }
            }
            RelType::SubqueryAlias(step) => Plan::Alias { input, name: Some(step.alias.clone()), columns: Vec::new() },
            RelType::Aggregate(step) => self.aggregate(step, frame).await?,
            RelType::Unpivot(step) => self.unpivot(step, input)?,
            RelType::CollectMetrics(step) => return self.observe(step, input, frame).await.map(|()| input),
            RelType::Repartition(step) if step.shuffle() => {
                return Ok(self.repartition(input, Scheme::RoundRobin, Some(step.num_partitions)));
            }
            RelType::RepartitionByExpression(step) => return self.repartition_by(step, input),
            RelType::Sample(step) if !is_fraction(step) => {
                let fraction = step.upper_bound - step.lower_bound;
                return Err(illegal_argument(format!(
                    "the fraction of a sample must be from 0 to 1, found {fraction}"
                )));
            }
            RelType::Sample(step) if self.is_unseeded(step, input) => return self.unseeded_sample(step, input),
            RelType::Sample(step) if self.samples_partitions(step, input) => {
                let share = self.double(step.upper_bound);
                return self.bernoulli_sample(share, step.seed, input).await;
            }
            RelType::SampleBy(step) => return self.sample_by(step, input).await,
            RelType::MapPartitions(step) => return self.map_partitions(step, input).await,
            RelType::GroupMap(step) => return self.map_groups(step, input).await,
            other => match self.plain_transform(other)? {
                Some(transform) => return Ok(self.transform(input, transform)),
                None => return Box::pin(self.statistic(other, frame)).await,
            },
        };
        Ok(self.plan(plan))
    }

    async fn observe(&mut self, step: &CollectMetrics, input: PlanId, frame: &Translated) -> Result<(), Fault> {
        let items = self.expressions(&step.metrics)?;
        let metrics = self.select(input, items);
        let (query, mut description) = (self.subtree(metrics).await?, frame.description.clone());
        self.describe_step(metrics, None, &mut description);
        self.observed.push(Observed { name: step.name.clone(), query, description });
        Ok(())
    }

    fn plain_transform(&mut self, kind: &RelType) -> Result<Option<Transform>, Fault> {
        let chosen = |names: &[String]| (!names.is_empty()).then(|| names.to_vec());
        Ok(Some(match kind {
            RelType::ToDf(step) => Transform::ToDf(step.column_names.clone()),
            RelType::ToSchema(step) => Transform::ToSchema(fields(step)?),
            RelType::WithColumnsRenamed(step) => {
                let pairs = step.renames.iter().map(|rename| (rename.col_name.clone(), rename.new_col_name.clone()));
                // Clients before 4.0 have them in the map.
                Transform::Rename(pairs.chain(step.rename_columns_map.clone()).collect())
            }
            RelType::Drop(step) => {
                Transform::Drop { names: step.column_names.clone(), columns: self.expressions(&step.columns)? }
            }
            RelType::Deduplicate(step) => Transform::Deduplicate {
                columns: (!step.all_columns_as_keys()).then(|| step.column_names.clone()),
                is_within_watermark: step.within_watermark(),
            },
            RelType::FillNa(step) => {
                Transform::FillNa { columns: chosen(&step.cols), values: self.literals(&step.values)? }
            }
            RelType::DropNa(step) => Transform::DropNa {
                columns: chosen(&step.cols),
                min_non_nulls: step.min_non_nulls.map(|count| usize::try_from(count).unwrap_or(0)),
            },
            RelType::Replace(step) => {
                let mut replacements = Vec::new();
                for (old, new) in
                    step.replacements.iter().filter_map(|pair| pair.old_value.as_ref().zip(pair.new_value.as_ref()))
                {
                    replacements.push((self.literal(old)?, self.literal(new)?));
                }
                Transform::Replace { columns: chosen(&step.cols), replacements }
            }
            RelType::Sample(step)
                if !step.with_replacement() && (step.deterministic_order || step.lower_bound > 0.0) =>
            {
                Transform::Split {
                    lower: step.lower_bound.to_bits(),
                    upper: step.upper_bound.to_bits(),
                    seed: step.seed(),
                }
            }
            RelType::Sample(step) => Transform::Sample {
                lower: step.lower_bound.to_bits(),
                upper: step.upper_bound.to_bits(),
                seed: self.sample_seed(step),
                with_replacement: step.with_replacement(),
            },
            RelType::Repartition(step) => Transform::Repartition {
                partitions: step.num_partitions.try_into().ok(),
                keys: Vec::new(),
                shuffles: false,
            },
            RelType::Hint(step) => {
                Transform::Hint { name: step.name.to_lowercase(), parameters: self.hint_parameters(&step.parameters)? }
            }
            RelType::WithWatermark(step) => Transform::Watermark {
                column: self.expr(Expr::Column { parts: split_name(&step.event_time), frame: None }),
                delay: step.delay_threshold.clone(),
            },
            _ => return Ok(None),
        }))
    }

    /// A string among them is a column.
    fn hint_parameters(&mut self, list: &[Bytes]) -> Result<Vec<ExprId>, Fault> {
        let mut parameters = Vec::new();
        for bytes in list {
            let id = match decode::<Expression>(bytes)?.expr_type {
                Some(ExprType::SortOrder(order)) => self.value(order.child.as_ref())?,
                _ => self.value(Some(bytes))?,
            };
            if let Expr::Literal(Literal::String(name)) = &self.tree[id] {
                self.tree[id] = Expr::Column { parts: split_name(name), frame: None };
            }
            parameters.push(id);
        }
        Ok(parameters)
    }

    fn binary_step(&mut self, kind: &RelType, left: PlanId, right: PlanId) -> Result<PlanId, Fault> {
        let (join_type, condition, using, is_lateral) = match kind {
            RelType::SetOp(step) => return Ok(self.plan(set_operation(step, left, right)?)),
            RelType::AsOfJoin(bytes) => return self.as_of_join(bytes, left, right),
            RelType::NearestByJoin(bytes) => return self.nearest_by_join(bytes, left, right),
            RelType::Join(join) => (join.join_type(), &join.join_condition, join.using_columns.clone(), false),
            RelType::LateralJoin(join) => (join.join_type(), &join.join_condition, Vec::new(), true),
            other => return Err(refusal(other)),
        };
        let kind = match join_type {
            JoinType::Unspecified | JoinType::Inner | JoinType::Cross => JoinKind::Inner,
            JoinType::FullOuter => JoinKind::Full,
            JoinType::LeftOuter => JoinKind::Left,
            JoinType::RightOuter => JoinKind::Right,
            JoinType::LeftAnti => JoinKind::LeftAnti,
            JoinType::LeftSemi => JoinKind::LeftSemi,
        };
        let constraint = match (self.optional_value(condition.as_ref())?, using.is_empty()) {
            (None, true) => JoinConstraint::None,
            (None, false) => JoinConstraint::Using(using),
            (Some(condition), true) => JoinConstraint::On(condition),
            (Some(_), false) => return Err(unsupported("a join by both names and a condition", "give one of them")),
        };
        self.pass_partitions(left, right)?;
        Ok(self.plan(Plan::Join(Box::new(Join { left, right, kind, constraint, is_lateral, as_of: None }))))
    }

    async fn aggregate(&mut self, step: &Aggregate, frame: &Translated) -> Result<Plan, Fault> {
        let input = frame.plan;
        let (keys, items) =
            (self.expressions(&step.grouping_expressions)?, self.expressions(&step.aggregate_expressions)?);
        self.note_random_aggregates(&items);
        self.seed_columns(&keys, input).await?;
        if let Some(pivot) = &step.pivot {
            let (mut column, mut values) = (self.value(pivot.col.as_ref())?, self.literals(&pivot.values)?);
            if values.is_empty() {
                for value in Box::pin(self.distinct_values(column, frame)).await? {
                    let constant = self.constant(value.clone().map_or(Literal::Null, Literal::String));
                    values.push(self.alias(constant, value.as_deref().unwrap_or("null")));
                }
                column = self.formula("CAST($1 AS STRING)", &[column])?;
            }
            return Ok(Plan::Pivot(Box::new(ast::Pivot {
                input,
                keys: Some(keys),
                aggregates: items,
                column,
                values,
            })));
        }
        let lists: Vec<Vec<ExprId>> = keys.iter().map(|key| vec![*key]).collect();
        let mut grouping = Grouping { outputs_keys: true, ..Grouping::default() };
        grouping.elements = match step.group_type() {
            _ if keys.is_empty() => Vec::new(),
            GroupType::Groupby | GroupType::Pivot => lists.into_iter().map(GroupingElement::Keys).collect(),
            GroupType::Rollup => vec![GroupingElement::Rollup(lists)],
            GroupType::Cube => vec![GroupingElement::Cube(lists)],
            GroupType::GroupingSets => {
                grouping.declared_keys = keys;
                let sets =
                    step.grouping_sets.iter().map(|set| self.values(&set.grouping_set).map(GroupingElement::Keys));
                vec![GroupingElement::Sets(sets.collect::<Result<_, _>>()?)]
            }
            GroupType::Unspecified => return Err(unsupported("this kind of groupBy()", INSTEAD)),
        };
        Ok(Plan::Select(Box::new(Select { grouping: Some(grouping), ..Select::new(input, items) })))
    }

    fn unpivot(&mut self, step: &Unpivot, input: PlanId) -> Result<Plan, Fault> {
        let values = step.values.as_ref().map(|list| self.expressions(&list.values)).transpose()?;
        Ok(Plan::Unpivot(Box::new(ast::Unpivot {
            input,
            ids: Some(self.expressions(&step.ids)?),
            values: values.map(|values| values.into_iter().map(|value| (vec![value], None)).collect()),
            name_column: step.variable_column_name.clone(),
            value_columns: vec![step.value_column_name.clone()],
            includes_nulls: true,
        })))
    }

    /// `spark.sql("… {people} …", people=people)` names data frames by their aliases. Subqueries have found theirs by number.
    fn with_references(
        &mut self,
        query: &WithRelations,
        references: Vec<Translated>,
        mut root: Translated,
    ) -> Translated {
        let mut ctes = Vec::new();
        for Translated { plan, description } in references {
            root.description.push_str(&format!("\n-- reads\n({description}\n)"));
            if let Plan::Alias { name: Some(name), .. } = self.without_frame(plan) {
                ctes.push(Cte::new(name.clone(), plan));
            }
        }
        if matches!(root_of(query), Some(RelType::Sql(_))) {
            root.plan = self.plan(Plan::With { ctes, is_recursive: false, body: root.plan });
        }
        root
    }

    /// `DeltaTable.history(n)` reads only so many entries of the log.
    fn limit_history(&mut self, input: PlanId, limit: i32) {
        let Plan::Table { name, .. } = self.without_frame(input).clone() else { return };
        if let Some((table, Lendable::Known(Asked::History { most, .. }))) = self.lent.last_mut()
            && name.last() == Some(&*table)
        {
            *most = usize::try_from(limit).ok();
        }
    }

    /// In a session where case should count, notes a name that means a column of `input` only because it does not.
    async fn note_spelling(&mut self, kind: &RelType, left: Option<PlanId>, input: PlanId) -> Result<(), Fault> {
        if self.step.is_correlated || !self.client.settings().is_case_sensitive() {
            return Ok(());
        }
        let names: Vec<String> = match kind {
            RelType::WithColumns(step) => step.aliases.iter().flat_map(|alias| alias.name.clone()).collect(),
            RelType::Drop(step) => step.column_names.clone(),
            RelType::WithColumnsRenamed(step) => step
                .renames
                .iter()
                .map(|rename| &rename.col_name)
                .chain(step.rename_columns_map.keys())
                .cloned()
                .collect(),
            RelType::SetOp(step) if step.by_name() => {
                let columns = self.columns(left.ok_or_else(empty_frame)?).await?;
                columns.fields().iter().map(|field| field.name().clone()).collect()
            }
            _ => return Ok(()),
        };
        let columns = self.columns(input).await?;
        let differs = |column: &String| names.iter().any(|name| name != column && name.eq_ignore_ascii_case(column));
        if columns.fields().iter().any(|field| differs(field.name())) {
            self.triggers.insert(SPELLING.to_owned());
        }
        Ok(())
    }
}

/// With replacement a row may be drawn more than once. The bounds of `randomSplit` are sums, which are rounded.
fn is_fraction(step: &Sample) -> bool {
    const ROUNDING: f64 = 1e-6;
    let fraction = step.upper_bound - step.lower_bound;
    fraction >= -ROUNDING && (step.with_replacement() || fraction <= 1.0 + ROUNDING)
}

fn root_of(query: &WithRelations) -> Option<RelType> {
    decode::<Relation>(query.root.as_ref()?).ok()?.rel_type
}

fn set_operation(step: &SetOperation, left: PlanId, right: PlanId) -> Result<Plan, Fault> {
    let op = match step.set_op_type() {
        SetOpType::Union => SetOperator::Union,
        SetOpType::Intersect => SetOperator::Intersect,
        SetOpType::Except => SetOperator::Except,
        SetOpType::Unspecified => return Err(unsupported("this operation of two DataFrames", INSTEAD)),
    };
    let columns = match (step.by_name(), step.allow_missing_columns()) {
        (false, _) => ColumnMatching::ByPosition,
        (true, false) => ColumnMatching::ByName,
        (true, true) => ColumnMatching::ByNameAllowingMissing,
    };
    Ok(Plan::SetOperation { left, op, right, is_all: step.is_all(), columns })
}

fn fields(step: &ToSchema) -> Result<Vec<StructField>, Fault> {
    let Some(Kind::Struct(row)) = decode::<DataType>(&step.schema.clone().unwrap_or_default())?.kind else {
        return Err(unsupported("to() without a schema", INSTEAD));
    };
    let mut fields = Vec::new();
    for field in row.fields {
        let data_type =
            ast::parse_data_type(&type_name(&field.data_type.clone().unwrap_or_default())?).map_err(syntax_error)?;
        let metadata = Some(serde_json::Value::Object(packed_metadata(&field)?).to_string());
        fields.push(StructField { name: field.name, data_type, is_nullable: field.nullable, metadata });
    }
    Ok(fields)
}

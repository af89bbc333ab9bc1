//! The rows of a query and the table that gets them, made to fit each other or refused. Pure.

use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef, Fields, Schema};
use datafusion::execution::FunctionRegistry;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, Operator, binary_expr, cast, lit, when};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::schema::constraints::{DEFAULT, GENERATED};
use lake_engine_delta::schema::definition::{CLUSTER_BY, TableDefinition};
use lake_engine_delta::schema::identity;
use lake_engine_delta::{COLUMN_METADATA, Shape, Snapshot};
use lake_engine_iceberg::partition::HIDDEN_PARTITIONING;
use lake_engine_iceberg::properties::has_metadata;
use lake_engine_session::planning;
use lake_engine_sql::rounding::rounded;
use lake_engine_sql::spark_sql;
use lake_engine_tables::nested_casts::{FieldOrder, cast_nested, with_stored_names};
use lake_engine_tables::schema_merge::{MergedSchema, Mismatch, Widening, find, new_column};
use lake_job::Language;

use super::Writing;
use super::partition_columns::{move_last, record_order};
use crate::commands::buckets;
use crate::commands::char_types::{fit_lengths, forget_lengths, replace_collations};
use crate::commands::ddl::alter_table::{set_clustering, set_properties};
use crate::commands::ddl::create_table::reset_properties;
use crate::commands::dml::row_changes::placed;
use crate::commands::identity::{check_outside_transaction, with_identity};
use crate::commands::strict_assignment::check_assignment;
use crate::planner::column_metadata::annotated;
use crate::planner::view::with_columns;
use crate::statement::write::{Creation, Matching, SaveMode, TableWrite};

/// The rows that are written.
#[derive(Clone)]
pub(super) struct Input {
    pub(super) plan: LogicalPlan,
    /// Those of the plan, with their final types and their metadata.
    pub(super) columns: Fields,
}

impl Writing<'_> {
    /// The rows of `plan`. A column of untyped NULLs is left out unless the table has it, as in Delta Lake.
    pub(super) fn input(&self, plan: LogicalPlan, write: &TableWrite, table: Option<&Snapshot>) -> Result<Input> {
        let columns = annotated(planning::columns(self.context, &plan)?.as_ref(), &plan, &[]);
        let (plan, columns) = if self.has_partitions_last(write) {
            move_last::<FieldRef>(plan, columns.fields(), &write.partition_by)?
        } else {
            (plan, columns.fields().to_vec())
        };
        let columns = Schema::new(columns);
        let is_void = |field: &FieldRef| {
            field.data_type().is_null()
                && table.is_none_or(|table| find(table.schema().fields(), field.name()).is_none())
        };
        let void = columns.fields().iter().find(|field| is_void(field));
        let Some(void) = void.filter(|_| !matches!(write.matching, Matching::ByPosition(_))) else {
            return Ok(Input { plan, columns: columns.fields().clone() });
        };
        *self.session.warning.lock() =
            Some(format!("column '{}' has no type, and is not written: cast it to keep it", void.name()));
        let pairs = values(&plan).into_iter().zip(columns.fields().iter().cloned());
        let (kept, columns): (Vec<Expr>, Vec<FieldRef>) = pairs.filter(|(_, field)| !is_void(field)).unzip();
        Ok(Input { plan: LogicalPlanBuilder::from(plan).project(kept)?.build()?, columns: columns.into() })
    }

    /// Whether Spark would write a partitioned table of plain files.
    pub(super) fn has_partitions_last(&self, write: &TableWrite) -> bool {
        let is_like_parquet = write.matching == Matching::LikeParquet && write.creation == Creation::InCatalog;
        is_like_parquet && !write.partition_by.is_empty() && self.session.warehouse.policy().follows_spark
    }

    pub(super) fn evolves(&self, write: &TableWrite) -> bool {
        write.merge_schema.unwrap_or_else(|| self.session.merges_schemas())
    }

    /// What Delta Lake has against these columns for the table. The first one is the gravest.
    pub(super) fn objections(&self, table: &Snapshot, input: &Input, write: &TableWrite) -> Result<Vec<EngineError>> {
        let merged = self.merge_by_name(table, input, write)?;
        let or_replace = if write.mode == SaveMode::Overwrite { ", or set the option overwriteSchema" } else { "" };
        let mut found = Vec::new();
        if !merged.added_paths().is_empty() && !self.evolves(write) {
            let (name, added) = (self.name, merged.added_paths().join(", "));
            let message = format!(
                "a schema mismatch was detected: table {name} lacks {added}; set the option mergeSchema to add that{or_replace}"
            );
            found.push(EngineError::invalid("write-columns", message));
        }
        let stored = table.partition_columns();
        if !write.partition_by.is_empty() && spelled(&write.partition_by, table.schema().fields()) != stored {
            let (wanted, stored) = (write.partition_by.join(", "), stored.join(", "));
            let message = format!(
                "the partition columns [{wanted}] do not match those of the table, [{stored}]: leave out partitionBy{or_replace}"
            );
            found.push(EngineError::invalid(ErrorCode::PartitionMismatch, message));
        }
        let clustering = spelled(&write.cluster_by, table.schema().fields()).join(",");
        let is_clustered_so =
            table.properties().get(CLUSTER_BY).is_some_and(|stored| stored.eq_ignore_ascii_case(&clustering));
        if !clustering.is_empty() && !is_clustered_so {
            let message = format!("the table is not clustered by [{clustering}]: leave out clusterBy{or_replace}");
            found.push(EngineError::invalid(ErrorCode::PartitionMismatch, message));
        }
        let is_missing =
            |name: &&String| find(&input.columns, name).is_none() && table.generation_expression(name).is_none();
        if let Some(name) = stored.iter().find(is_missing) {
            let message = format!("the rows lack the partition column '{name}': select it{or_replace}");
            found.push(EngineError::invalid(ErrorCode::PartitionMismatch, message));
        }
        if let Some(Mismatch { path, stored, given }) = merged.mismatches.first().filter(|_| !write.casts_values) {
            let (stored, given) = (sql_type(stored), sql_type(given));
            let message = format!(
                "failed to merge fields: '{path}' is {stored} in the table and {given} in the rows; cast it{or_replace}"
            );
            found.push(EngineError::invalid(ErrorCode::WriteTypes, message));
        }
        Ok(found)
    }

    /// The table with the new columns of the rows, and the rows in its columns.
    pub(super) fn match_by_name(&self, table: Snapshot, input: Input, write: &TableWrite) -> Result<(Snapshot, Input)> {
        for objection in self.objections(&table, &input, write)? {
            match objection.kind() {
                ErrorCode::WriteTypes
                    if write.is_streaming
                        || write.matching == Matching::LikeParquet
                        || has_metadata(table.properties()) => {}
                ErrorCode::WriteTypes => {
                    self.session.tolerate(objection, "casts the values unless that changes one")?
                }
                ErrorCode::PartitionMismatch => self.session.tolerate(objection, "the table keeps its partitioning")?,
                _ => return Err(objection),
            }
        }
        let merged = self.merge_by_name(&table, &input, write)?;
        let table = merged.apply(table)?;
        // Otherwise Delta Lake merges schemas, whatever the policy is.
        if write.casts_values || write.matching == Matching::LikeParquet || has_metadata(table.properties()) {
            for given in &input.columns {
                let Some(column) = find(table.schema().fields(), given.name()) else { continue };
                check_assignment(self.session, given.data_type(), column, FieldOrder::Name)?;
            }
        }
        let names = input.columns.iter().map(|field| field.name().clone()).collect();
        if !write.casts_values || merged.mismatches.is_empty() {
            let input = self.in_columns_of(&table, self.guard_casts(input, &merged.mismatches)?, names, &[])?;
            return Ok((table, input));
        }
        let mut input = self.in_columns_of(&table, input.plan, names, &[])?;
        input.plan = cast_nested(self.context, input.plan, &input.columns, FieldOrder::Name)?;
        Ok((table, input))
    }

    /// The same for values in the order of `names`, or in that of the table without its `fixed` columns.
    pub(super) fn match_by_position(
        &self,
        mut table: Snapshot,
        input: Input,
        write: &TableWrite,
        names: &[String],
        fixed: &[(String, Expr)],
    ) -> Result<(Snapshot, Input)> {
        let order = if names.is_empty() {
            FieldOrder::for_insert(&input.columns, table.schema().fields())
        } else {
            FieldOrder::Name
        };
        let mut names = names.to_vec();
        if self.evolves(write) {
            if names.is_empty() {
                names.extend(table.schema().fields().iter().map(|field| field.name().clone()));
                names.retain(|name| !fixed.iter().any(|(column, _)| column == name));
                let further = input.columns.iter().skip(names.len());
                names.extend(further.map(|field| field.name().clone()));
            }
            let pairs = input.columns.iter().zip(&names);
            let given: Vec<FieldRef> =
                pairs.map(|(field, name)| Arc::new(field.as_ref().clone().with_name(name))).collect();
            let given = with_stored_names(&given, table.schema().fields(), order);
            let widening = Widening { small_integers: false, by_feature: Some(self.session.type_widening()) };
            let merged = MergedSchema::new(&table, &given, widening)?;
            table = merged.apply(table)?;
        }
        let free = table.schema().fields().iter().filter(|field| fixed.iter().all(|(name, _)| name != field.name()));
        let columns: Vec<Option<&FieldRef>> = match names.as_slice() {
            [] => free.map(Some).collect(),
            names => names.iter().map(|name| find(table.schema().fields(), name)).collect(),
        };
        for (given, column) in input.columns.iter().zip(columns) {
            column.map_or(Ok(()), |column| check_assignment(self.session, given.data_type(), column, order))?;
        }
        let mut input = self.in_columns_of(&table, input.plan, names, fixed)?;
        if self.session.language == Language::Spark {
            input.plan = cast_nested(self.context, input.plan, &input.columns, order)?;
        }
        Ok((table, input))
    }

    /// The table as `write` defines it anew.
    pub(super) fn redefine(&self, table: Snapshot, input: &Input, write: &TableWrite) -> Result<Snapshot> {
        let (old, new) = (table.schema().fields(), &input.columns);
        let keeps_identity = write.mode != SaveMode::Replace
            && old.len() == new.len()
            && old.iter().zip(new).all(|(old, new)| old.name() == new.name() && old.data_type() == new.data_type());
        if let Some(column) = table.identity_columns().find(|column| keeps_identity && !column.allows_explicit) {
            return Err(column.explicit_value_error());
        }
        let mut unpartitioned = table.definition()?;
        let loses_transforms =
            write.mode == SaveMode::Replace && unpartitioned.properties.remove(HIDDEN_PARTITIONING).is_some();
        let table =
            replace_schema(if loses_transforms { table.redefined(unpartitioned)? } else { table }, input, write)?;
        let before = table.definition()?;
        let mut definition = before.clone();
        forget_lengths(&mut definition)?;
        replace_collations(&mut definition, &input.columns)?;
        for column in table.computed_columns() {
            for key in [GENERATED, DEFAULT].into_iter().chain(identity::KEYS.into_iter().filter(|_| !keeps_identity)) {
                definition.set_column_metadata(&[column.to_owned()], key, None)?;
            }
        }
        if write.mode == SaveMode::Replace && self.session.warehouse.policy().follows_spark {
            reset_properties(self.session, &mut definition)?;
        }
        declare(&mut definition, write)?;
        record_order(&mut definition, self.has_partitions_last(write));
        buckets::record_in_definition(&mut definition, &write.bucket_by)?;
        if definition == before { Ok(table) } else { table.redefined(definition) }
    }

    fn merge_by_name(&self, table: &Snapshot, input: &Input, write: &TableWrite) -> Result<MergedSchema> {
        let evolves = self.evolves(write);
        let by_feature = evolves.then(|| self.session.type_widening());
        MergedSchema::new(
            table,
            &input.columns,
            Widening { small_integers: evolves && !write.casts_values, by_feature },
        )
    }

    /// Rows whose values belong to the columns `names`, with all columns of the table. Generated ones are computed.
    fn in_columns_of(
        &self,
        table: &Snapshot,
        mut plan: LogicalPlan,
        mut names: Vec<String>,
        fixed: &[(String, Expr)],
    ) -> Result<Input> {
        let (state, language) = (self.context.state(), self.session.language);
        let is_given = |names: &[String], column: &str| {
            names.is_empty()
                || names.iter().any(|name| name.eq_ignore_ascii_case(column))
                || fixed.iter().any(|(name, _)| name == column)
        };
        for column in table.identity_columns() {
            if !is_given(&names, &column.name) {
                check_outside_transaction(self.session, table)?;
                plan = with_identity(with_columns(plan, &names)?, &column)?;
                names.push(column.name);
            } else if !column.allows_explicit {
                return Err(column.explicit_value_error());
            }
        }
        for column in table.computed_columns().filter(|_| language == Language::Spark) {
            let formula = table.generation_expression(column).or_else(|| table.default_expression(column));
            let Some(formula) = formula.filter(|_| !is_given(&names, column)) else { continue };
            plan = with_columns(plan, &names)?;
            let mut all = values(&plan);
            all.push(spark_sql::expression(&state, formula, plan.schema())?.alias(column));
            plan = LogicalPlanBuilder::from(plan).project(all)?.build()?;
            names.push(column.to_owned());
        }
        let plan = fit_lengths(rounded(placed(plan, table, &names, fixed, &state)?, &state)?, table)?;
        Ok(Input { plan, columns: table.schema().fields().clone() })
    }

    /// The rows, which fail at a value that a cast to the table's type would round or cut.
    fn guard_casts(&self, input: Input, mismatches: &[Mismatch]) -> Result<LogicalPlan> {
        if mismatches.is_empty() {
            return Ok(input.plan);
        }
        let mut guarded = values(&input.plan);
        for (value, field) in guarded.iter_mut().zip(input.columns.iter()) {
            let found = mismatches.iter().find(|mismatch| mismatch.path == *field.name());
            let Some(Mismatch { path, stored, given }) = found else { continue };
            let is_exact = stored.is_integer() || stored.is_decimal() || *stored == DataType::Boolean;
            let kind = match given {
                DataType::Timestamp(..) if *stored == DataType::Date32 => given.clone(),
                DataType::Utf8 if stored.is_integer() || stored.is_decimal() => DataType::Float64,
                _ if given.is_numeric() && is_exact => given.clone(),
                _ => continue,
            };
            let restored = cast(cast(value.clone(), stored.clone()), kind.clone());
            let is_changed = binary_expr(restored, Operator::IsDistinctFrom, cast(value.clone(), kind));
            let message = format!("{LOSSY_CAST} '{path}' into {}: cast or round it in the query", sql_type(stored));
            let failure = self.context.udf("raise_error")?.call(vec![lit(message)]);
            *value = when(is_changed, failure).otherwise(value.clone())?.alias(field.name());
        }
        Ok(LogicalPlanBuilder::from(input.plan).project(guarded)?.build()?)
    }
}

/// How the message begins for a value that its column cannot hold.
pub(super) const LOSSY_CAST: &str = "a value would change on its way from column";

/// The table with the columns of the rows in place of its own.
fn replace_schema(table: Snapshot, input: &Input, write: &TableWrite) -> Result<Snapshot> {
    let stored = table.schema().fields();
    let mut is_same = stored.len() == input.columns.len();
    let mut columns = Vec::with_capacity(input.columns.len());
    for (index, given) in input.columns.iter().enumerate() {
        if input.columns.iter().take(index).any(|other| other.name().eq_ignore_ascii_case(given.name())) {
            let message = format!("the rows have column '{}' twice: rename one of them", given.name());
            return Err(EngineError::invalid("write-columns", message));
        }
        // NULL has no type of its own.
        let typed = find(stored, given.name()).filter(|_| given.data_type().is_null()).unwrap_or(given);
        let mut column = Arc::unwrap_or_clone(new_column(typed)?);
        let metadata = column.metadata_mut().remove(COLUMN_METADATA);
        is_same &= stored.get(index).is_some_and(|stored| **stored == column);
        is_same &= metadata == table.column_metadata(column.name());
        column.metadata_mut().insert(COLUMN_METADATA.to_owned(), metadata.unwrap_or_else(|| "{}".to_owned()));
        columns.push(column);
    }
    let schema = Arc::new(Schema::new(columns));
    let partition_by = spelled(&write.partition_by, schema.fields());
    if is_same && partition_by == table.partition_columns() {
        return Ok(table);
    }
    table.reshaped(&Shape { schema, partition_by, properties: Vec::new() })
}

/// Gives a new or replaced table the properties, comment and clustering of `write`.
pub(super) fn declare(definition: &mut TableDefinition, write: &TableWrite) -> Result<()> {
    set_properties(definition, &write.properties)?;
    set_clustering(definition, &write.cluster_by)
}

/// The names as `fields` spell them.
pub(crate) fn spelled(names: &[String], fields: &Fields) -> Vec<String> {
    names.iter().map(|name| find(fields, name).map_or(name, |field| field.name()).clone()).collect()
}

fn values(plan: &LogicalPlan) -> Vec<Expr> {
    plan.schema().columns().into_iter().map(Expr::Column).collect()
}

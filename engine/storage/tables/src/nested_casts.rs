//! Values inside structs, arrays and maps, cast to the types of their column as Spark's SQL stores them. Pure.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, Fields};
use datafusion::common::ScalarValue;
use datafusion::execution::FunctionRegistry;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, lit};
use datafusion::prelude::SessionContext;
use lake_engine_base::Result;
use lake_engine_base::batches::plain;
use lake_engine_base::sql_type::sql_type;
use lake_engine_session::planning;

use crate::schema_merge::find;

/// How the fields of a struct find those of its column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FieldOrder {
    /// By name. A struct that shares no name with its column, such as `struct(1, 2)`, goes by position.
    Name,
    /// By position, unless the struct has another number of fields.
    Position,
}

impl FieldOrder {
    /// That of an insert without a list of columns. Delta Lake casts nothing if the names and the types are the table's, and then its
    /// writer finds the fields by name.
    pub fn for_insert(given: &[FieldRef], stored: &Fields) -> Self {
        let is_same = |(given, stored): (&FieldRef, &FieldRef)| {
            given.name() == stored.name() && is_same_by_name(given.data_type(), stored.data_type())
        };
        if given.len() == stored.len() && given.iter().zip(stored).all(is_same) { Self::Name } else { Self::Position }
    }
}

/// The plan whose first columns are cast to `stored`, as far as both are nested. Fields are neither added nor dropped.
pub fn cast_nested(
    context: &SessionContext,
    plan: LogicalPlan,
    stored: &Fields,
    order: FieldOrder,
) -> Result<LogicalPlan> {
    if !stored.iter().any(|field| field.data_type().is_nested()) {
        return Ok(plan);
    }
    let given = planning::columns(context, &plan)?;
    let mut values: Vec<Expr> = plan.schema().columns().into_iter().map(Expr::Column).collect();
    for ((value, given), stored) in values.iter_mut().zip(given.fields()).zip(stored) {
        let kind = plain(given.data_type());
        let wanted = retyped(&kind, stored.data_type(), order);
        if kind.is_nested() && wanted != kind {
            // Unlike a cast, this function takes fields by position.
            let arguments = vec![value.clone(), lit(ScalarValue::try_from(&wanted)?)];
            *value = context.udf("converted")?.call(arguments).alias(given.name());
        }
    }
    Ok(LogicalPlanBuilder::from(plan).project(values)?.build()?)
}

/// The columns with the fields that [`cast_nested`] will give them, so that schema evolution adds no field twice.
pub fn with_stored_names(given: &[FieldRef], stored: &Fields, order: FieldOrder) -> Vec<FieldRef> {
    let renamed = |field: &FieldRef| match find(stored, field.name()).filter(|_| field.data_type().is_nested()) {
        Some(stored) => Arc::new(field.as_ref().clone().with_data_type(retyped(
            &plain(field.data_type()),
            stored.data_type(),
            order,
        ))),
        None => field.clone(),
    };
    given.iter().map(renamed).collect()
}

/// The first field inside the columns `stored` that their values lack, by its path.
pub fn missing_field(stored: &Fields, given: &Fields) -> Option<String> {
    stored.iter().find_map(|field| {
        let Some(value) = find(given, field.name()) else { return Some(field.name().clone()) };
        let (DataType::Struct(stored), DataType::Struct(given)) = (field.data_type(), value.data_type()) else {
            return None;
        };
        Some(format!("{}.{}", field.name(), missing_field(stored, given)?))
    })
}

fn is_same_by_name(given: &DataType, stored: &DataType) -> bool {
    match (given, stored) {
        (DataType::Struct(given), DataType::Struct(stored)) => {
            let is_given = |field: &FieldRef| {
                find(given, field.name()).is_some_and(|given| is_same_by_name(given.data_type(), field.data_type()))
            };
            given.len() == stored.len() && stored.iter().all(is_given)
        }
        (DataType::List(given), DataType::List(stored)) => is_same_by_name(given.data_type(), stored.data_type()),
        (DataType::Map(given, _), DataType::Map(stored, _)) => {
            let (DataType::Struct(given), DataType::Struct(stored)) = (given.data_type(), stored.data_type()) else {
                return false;
            };
            given.iter().zip(stored).all(|(given, stored)| is_same_by_name(given.data_type(), stored.data_type()))
        }
        _ => sql_type(given) == sql_type(stored),
    }
}

/// The shape of `given` with the names and simple types of `stored`.
fn retyped(given: &DataType, stored: &DataType, order: FieldOrder) -> DataType {
    let child = |given: &FieldRef, stored: &FieldRef| -> Field {
        given.as_ref().clone().with_data_type(retyped(given.data_type(), stored.data_type(), order))
    };
    match (given, stored) {
        (DataType::Struct(given), DataType::Struct(stored)) => {
            let has_names = given.iter().any(|field| find(stored, field.name()).is_some());
            let is_by_position = given.len() == stored.len() && (order == FieldOrder::Position || !has_names);
            let fields = given.iter().enumerate().map(|(index, field)| {
                let partner = if is_by_position { stored.get(index) } else { find(stored, field.name()) };
                partner
                    .map_or_else(|| field.clone(), |partner| Arc::new(child(field, partner).with_name(partner.name())))
            });
            DataType::Struct(fields.collect())
        }
        (DataType::List(given), DataType::List(stored)) => DataType::List(Arc::new(child(given, stored))),
        (DataType::Map(entries, is_sorted), DataType::Map(stored, _)) => {
            let (DataType::Struct(sides), DataType::Struct(stored)) = (entries.data_type(), stored.data_type()) else {
                return given.clone();
            };
            let sides: Fields = sides.iter().zip(stored).map(|(given, stored)| child(given, stored)).collect();
            DataType::Map(Arc::new(entries.as_ref().clone().with_data_type(DataType::Struct(sides))), *is_sorted)
        }
        (DataType::Null, _) => plain(stored),
        // The writer fits these itself, or refuses them.
        (DataType::Timestamp(_, Some(_)), DataType::Timestamp(_, Some(_))) => given.clone(),
        _ if given.is_nested() || stored.is_nested() => given.clone(),
        _ => stored.clone(),
    }
}

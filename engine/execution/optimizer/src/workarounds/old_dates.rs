//! Dates and times of Parquet files that Spark wrote by the Julian calendar. Pure.
//!
//! Spark 2, and later ones with the rebase mode `LEGACY`, count days before 1582-10-15 by it. Read as it is, their `0001-01-01`
//! would be `0000-12-30`. So such columns pass through a call, in filters too, where it keeps statistics from being used.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, make_array};
use arrow::datatypes::{DataType, Date32Type, SchemaRef, TimeUnit, TimestampMicrosecondType};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::{
    ColumnarValue, Operator, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use datafusion::physical_expr::expressions::{BinaryExpr, Column, InListExpr, IsNotNullExpr, IsNullExpr, Literal};
use datafusion::physical_expr::{PhysicalExpr, ScalarFunctionExpr};
use datafusion::physical_expr_adapter::{PhysicalExprAdapter, PhysicalExprAdapterFactory};
use parquet::file::metadata::ParquetMetaData;
use parquet::file::statistics::Statistics;

const NAME: &str = "lake_from_julian";
/// 1582-10-15, from which on both calendars are the same.
const FIRST_DAY: i64 = -141_427;
const DAY_MICROS: i64 = 86_400_000_000;

type Expression = Arc<dyn PhysicalExpr>;

/// What a file counts by the Julian calendar.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum Julian {
    #[default]
    Nothing,
    /// Its times may be of either calendar, because Spark has one setting for each of their two forms.
    Dates,
    DatesAndTimes,
}

impl Julian {
    pub fn of_footer(footer: &ParquetMetaData) -> Self {
        let pairs = footer.file_metadata().key_value_metadata();
        Self::of(|key| pairs?.iter().find(|pair| pair.key == key)?.value.clone())
    }

    /// `value` gives those of the file's header. Avro has one form of times.
    pub fn from_avro_header(value: impl Fn(&str) -> Option<String>) -> Self {
        if Self::of(value) == Self::Nothing { Self::Nothing } else { Self::DatesAndTimes }
    }

    fn of(value: impl Fn(&str) -> Option<String>) -> Self {
        let Some(version) = value("org.apache.spark.version") else { return Self::Nothing };
        let is_marked = value("org.apache.spark.legacyDateTime").is_some();
        let has_old_int96 = version.starts_with("3.0.") || value("org.apache.spark.legacyINT96").is_some();
        if version.starts_with("2.") || (is_marked && has_old_int96) {
            Self::DatesAndTimes
        } else if is_marked {
            Self::Dates
        } else {
            Self::Nothing
        }
    }

    fn changes(self, kind: &DataType) -> bool {
        match kind {
            DataType::Date32 => self != Self::Nothing,
            DataType::Timestamp(TimeUnit::Microsecond, Some(_)) => self == Self::DatesAndTimes,
            DataType::List(item) | DataType::Map(item, _) => self.changes(item.data_type()),
            DataType::Struct(fields) => fields.iter().any(|field| self.changes(field.data_type())),
            _ => false,
        }
    }

    /// The values as today's calendar counts them.
    ///
    /// # Errors
    /// Never for valid arrays.
    pub fn converted(self, values: ArrayRef) -> Result<ArrayRef> {
        if !self.changes(values.data_type()) {
            return Ok(values);
        }
        if let Some(days) = values.as_primitive_opt::<Date32Type>() {
            let moved = |day: i32| day.saturating_add(i32::try_from(days_to_add(i64::from(day))).unwrap_or(0));
            return Ok(Arc::new(days.unary::<_, Date32Type>(moved)));
        }
        if let Some(times) = values.as_primitive_opt::<TimestampMicrosecondType>() {
            let moved = |time: i64| time.saturating_add(days_to_add(time.div_euclid(DAY_MICROS)) * DAY_MICROS);
            let times = times.unary::<_, TimestampMicrosecondType>(moved);
            return Ok(Arc::new(times.with_data_type(values.data_type().clone())));
        }
        let data = values.to_data();
        let mut parts = Vec::new();
        for part in data.child_data() {
            parts.push(self.converted(make_array(part.clone()))?.to_data());
        }
        Ok(make_array(data.into_builder().child_data(parts).build()?))
    }
}

/// From a day to the one that has its Julian name in today's calendar. They differ by the leap days of centuries.
fn days_to_add(day: i64) -> i64 {
    if day >= FIRST_DAY {
        return 0;
    }
    // Years begin with March here, so that a leap day is their last.
    let since_year_0 = day + 719_470;
    let year = (4 * since_year_0 + 3).div_euclid(1461);
    2 - year.div_euclid(100) + year.div_euclid(400)
}

/// Whether the statistics of a file may have bounds that are not those of its values as they are read.
pub fn has_old_bounds(footer: &ParquetMetaData) -> bool {
    let is_old = |bounds: &Statistics| match bounds {
        Statistics::Int32(days) => days.min_opt().is_some_and(|day| i64::from(*day) < FIRST_DAY),
        // Milliseconds or microseconds.
        Statistics::Int64(times) => times.min_opt().is_some_and(|time| *time < FIRST_DAY * (DAY_MICROS / 1000)),
        _ => false,
    };
    let mut chunks = footer.row_groups().iter().flat_map(|group| group.columns());
    Julian::of_footer(footer) != Julian::Nothing && chunks.any(|chunk| chunk.statistics().is_some_and(is_old))
}

/// Makes the adapters of `inner`, which also convert the columns of such files.
#[derive(Debug)]
pub struct OldDates {
    pub inner: Arc<dyn PhysicalExprAdapterFactory>,
    /// For scans that number their rows, because DataFusion then hides the keys of a footer.
    pub known: Option<Julian>,
}

impl PhysicalExprAdapterFactory for OldDates {
    fn create(&self, table: SchemaRef, file: SchemaRef) -> Result<Arc<dyn PhysicalExprAdapter>> {
        let julian = self.known.unwrap_or_else(|| Julian::of(|key| file.metadata().get(key).cloned()));
        let inner = self.inner.create(Arc::clone(&table), file)?;
        if julian == Julian::Nothing {
            return Ok(inner);
        }
        Ok(Arc::new(Adapter { inner, table, julian }))
    }
}

#[derive(Debug)]
struct Adapter {
    inner: Arc<dyn PhysicalExprAdapter>,
    table: SchemaRef,
    julian: Julian,
}

impl PhysicalExprAdapter for Adapter {
    fn rewrite(&self, expression: Expression) -> Result<Expression> {
        let converted = expression.transform_down(|node| {
            if is_same_in_both(&node) {
                return Ok(Transformed::new(node, false, TreeNodeRecursion::Jump));
            }
            let found = node.downcast_ref::<Column>().and_then(|column| self.table.fields().find(column.name()));
            let Some((_, field)) = found.filter(|(_, field)| self.julian.changes(field.data_type())) else {
                return Ok(Transformed::no(node));
            };
            let signature = Signature::any(1, Volatility::Immutable);
            let function = Arc::new(ScalarUDF::from(FromJulian { julian: self.julian, signature }));
            let config = Arc::new(ConfigOptions::default());
            let call: Expression =
                Arc::new(ScalarFunctionExpr::new(NAME, function, vec![node], Arc::clone(field), config));
            Ok(Transformed::new(call, true, TreeNodeRecursion::Jump))
        })?;
        self.inner.rewrite(converted.data)
    }
}

/// Whether a condition has the same answer by both calendars. It stays as it is, so that row groups are still left out by it.
fn is_same_in_both(node: &Expression) -> bool {
    let compares = node.downcast_ref::<BinaryExpr>().is_some_and(|both| {
        use Operator::{Eq, Gt, GtEq, Lt, LtEq, NotEq};
        matches!(both.op(), Eq | NotEq | Lt | LtEq | Gt | GtEq)
    });
    if !(compares || node.is::<InListExpr>() || node.is::<IsNullExpr>() || node.is::<IsNotNullExpr>()) {
        return false;
    }
    let is_new = |other: &&Expression| match other.downcast_ref::<Literal>().map(Literal::value) {
        Some(ScalarValue::Date32(Some(day))) => i64::from(*day) >= FIRST_DAY,
        Some(ScalarValue::TimestampMicrosecond(Some(time), _)) => *time >= FIRST_DAY * DAY_MICROS,
        _ => false,
    };
    node.children().split_first().is_some_and(|(first, others)| first.is::<Column>() && others.iter().all(is_new))
}

/// Made where a file is read, so it never travels.
#[derive(Debug, PartialEq, Eq, Hash)]
struct FromJulian {
    julian: Julian,
    signature: Signature,
}

impl ScalarUDFImpl for FromJulian {
    fn name(&self) -> &str {
        NAME
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        Ok(types.first().cloned().unwrap_or(DataType::Null))
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let [values] = arguments.args.as_slice() else { return internal_err!("{NAME} takes 1 value") };
        Ok(ColumnarValue::Array(self.julian.converted(values.to_array(arguments.number_rows)?)?))
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::ListArray;

    use super::*;

    #[test]
    fn dates_inside_a_list_are_converted() {
        let list = |days: [i32; 3]| -> ArrayRef {
            Arc::new(ListArray::from_iter_primitive::<Date32Type, _, _>([Some(days.map(Some)), None]))
        };
        let converted = Julian::Dates.converted(list([-719_164, -141_428, -141_427])).unwrap();
        assert_eq!(converted.to_data(), list([-719_162, -141_438, -141_427]).to_data());
    }
}

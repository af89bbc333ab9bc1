//! What the log says of a new data file. `summary` computes it from the file's footer; here what would be wrong is taken
//! out, and what the table does not want. Pure.
//!
//! A bound that is left out costs time; one that is wrong costs other engines rows.

use std::collections::{BTreeMap, BTreeSet};

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, Fields, Schema};
use lake_engine_base::variant::encoded_type;
use lake_engine_base::{EngineError, Result};
use lake_kernels::nans::has_nan;
use serde_json::value::{RawValue, to_raw_value};

use crate::log::stats::EXACT_DIGITS;

/// Values are kept as text: numbers of 17 digits do not survive being read and written.
type Object = BTreeMap<String, Box<RawValue>>;

/// The columns of one writer that hold NaN, by position. Parquet leaves NaN out of its statistics, and it is the largest
/// number for Spark, so that such a column has no maximum that others could go by.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct NaNs(BTreeSet<usize>);

impl NaNs {
    /// Looks at rows that go into a file.
    pub(super) fn look(&mut self, rows: &RecordBatch) {
        for (index, column) in rows.columns().iter().enumerate() {
            if !self.0.contains(&index) && has_nan(column.as_ref()) {
                self.0.insert(index);
            }
        }
    }
}

/// The statistics in `text` of a file with these columns, without bounds that are wrong. `wanted` are the only columns
/// that the table wants statistics of, as paths of names in files; a path stands for all fields below it.
///
/// # Errors
/// `internal` when `text` is no such summary.
pub(super) fn trimmed(text: &str, columns: &Schema, nans: &NaNs, wanted: Option<&[Vec<String>]>) -> Result<String> {
    let wrong = |error: serde_json::Error| EngineError::internal(format!("statistics of a data file: {error}"));
    let mut statistics: Object = serde_json::from_str(text).map_err(wrong)?;
    for (key, side) in [("minValues", Side::Min), ("maxValues", Side::Max), ("nullCount", Side::Nulls)] {
        let Some(values) = statistics.get_mut(key) else { continue };
        let mut kept: Object = serde_json::from_str(values.get()).map_err(wrong)?;
        for (index, field) in columns.fields().iter().enumerate() {
            let keep = Keep { side, has_nan: nans.0.contains(&index), wanted };
            let only = Fields::from(vec![field.clone()]);
            keep.fields(&mut kept, &only, &mut Vec::new()).map_err(wrong)?;
        }
        *values = to_raw_value(&kept).map_err(wrong)?;
    }
    serde_json::to_string(&statistics).map_err(wrong)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Side {
    Min,
    Max,
    Nulls,
}

/// What stays of one side of a column's statistics.
struct Keep<'a> {
    side: Side,
    has_nan: bool,
    wanted: Option<&'a [Vec<String>]>,
}

impl Keep<'_> {
    fn fields(&self, values: &mut Object, fields: &Fields, path: &mut Vec<String>) -> serde_json::Result<()> {
        for field in fields {
            let Some(value) = values.get_mut(field.name()) else { continue };
            path.push(field.name().clone());
            let stays = if *field.data_type() == encoded_type() {
                false
            } else if let DataType::Struct(children) = field.data_type() {
                let mut inner: Object = serde_json::from_str(value.get())?;
                self.fields(&mut inner, children, path)?;
                *value = to_raw_value(&inner)?;
                !inner.is_empty()
            } else {
                self.is_right(field.data_type(), value.get()) && self.is_wanted(path)
            };
            path.pop();
            if !stays {
                values.remove(field.name());
            }
        }
        Ok(())
    }

    fn is_right(&self, kind: &DataType, bound: &str) -> bool {
        match (self.side, kind) {
            (Side::Nulls, _) => true,
            // JSON has no infinity.
            _ if bound == "null" => false,
            // Computed as a floating point number.
            (_, DataType::Decimal128(precision, _)) => *precision <= EXACT_DIGITS,
            (Side::Max, DataType::Float32 | DataType::Float64) => !self.has_nan,
            (_, DataType::Date32 | DataType::Timestamp(..)) => has_usual_year(bound),
            _ => true,
        }
    }

    fn is_wanted(&self, path: &[String]) -> bool {
        self.wanted.is_none_or(|wanted| wanted.iter().any(|wanted| path.starts_with(wanted)))
    }
}

/// Whether the year of a bound is from 1 to 9999. One mistyped year of five digits makes a table unreadable for Python's `deltalake`.
fn has_usual_year(bound: &str) -> bool {
    let year = bound.trim_start_matches('"').split('-').next().unwrap_or_default();
    year.len() == 4 && year != "0000"
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::array::{ArrayRef, Float64Array, StructArray};
    use arrow::datatypes::{Field, TimeUnit};

    use super::*;

    fn columns() -> Schema {
        let inner = Fields::from(vec![
            Field::new("x", DataType::Float64, true),
            Field::new("big", DataType::Decimal128(38, 18), true),
        ]);
        Schema::new(vec![
            Field::new("f", DataType::Float64, true),
            Field::new("d", DataType::Decimal128(15, 2), true),
            Field::new("big", DataType::Decimal128(16, 2), true),
            Field::new("s", DataType::Struct(inner), true),
        ])
    }

    const TEXT: &str = concat!(
        r#"{"numRecords":3,"minValues":{"f":0.30000000000000004,"d":1.5,"big":1.5,"s":{"x":1.0,"big":2}},"#,
        r#""maxValues":{"f":2.25,"d":2.5,"big":2.5,"s":{"x":1.0,"big":2}},"#,
        r#""nullCount":{"f":0,"d":0,"big":1,"s":{"x":0,"big":0}}}"#
    );

    #[test]
    fn bounds_that_are_rounded_are_left_out() {
        let expected = concat!(
            r#"{"maxValues":{"d":2.5,"f":2.25,"s":{"x":1.0}},"minValues":{"d":1.5,"f":0.30000000000000004,"s":{"x":1.0}},"#,
            r#""nullCount":{"big":1,"d":0,"f":0,"s":{"big":0,"x":0}},"numRecords":3}"#
        );
        assert_eq!(trimmed(TEXT, &columns(), &NaNs::default(), None).unwrap(), expected);
    }

    #[test]
    fn years_that_other_readers_do_not_parse_are_no_bounds() {
        let time = DataType::Timestamp(TimeUnit::Microsecond, None);
        let columns = Schema::new(vec![Field::new("d", DataType::Date32, true), Field::new("t", time, true)]);
        let text = concat!(
            r#"{"minValues":{"d":"0001-01-01","t":"-0043-03-15 00:00:00"},"#,
            r#""maxValues":{"d":"+20260-01-01","t":"9999-12-31 23:59:59.999"}}"#
        );
        let expected = r#"{"maxValues":{"t":"9999-12-31 23:59:59.999"},"minValues":{"d":"0001-01-01"}}"#;
        assert_eq!(trimmed(text, &columns, &NaNs::default(), None).unwrap(), expected);
    }

    #[test]
    fn columns_with_nan_have_no_maximum() {
        let floats = |values: Vec<f64>| -> ArrayRef { Arc::new(Float64Array::from(values)) };
        let inner = Arc::new(Field::new("x", DataType::Float64, true));
        let of_struct = |values| -> ArrayRef { Arc::new(StructArray::from(vec![(inner.clone(), floats(values))])) };
        let mut nans = NaNs::default();
        let rows = |f, s| RecordBatch::try_from_iter([("f", floats(f)), ("s", of_struct(s))]).unwrap();
        nans.look(&rows(vec![1.0], vec![2.0]));
        assert!(nans.0.is_empty());
        nans.look(&rows(vec![1.0], vec![f64::NAN]));
        nans.look(&rows(vec![f64::NAN], vec![1.0]));
        assert_eq!(nans.0, [0, 1].into());
        let kept = trimmed(TEXT, &columns(), &NaNs([0].into()), None).unwrap();
        assert!(kept.contains(r#""maxValues":{"d":2.5,"s":{"x":1.0}}"#), "{kept}");
        assert!(kept.contains(r#""minValues":{"d":1.5,"f":"#), "{kept}");
    }

    #[test]
    fn only_the_columns_that_are_wanted_have_statistics() {
        let path = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        for (wanted, nulls) in [
            (path(&["f"]), r#""nullCount":{"f":0}"#),
            (path(&["s", "x"]), r#""nullCount":{"s":{"x":0}}"#),
            (path(&["s"]), r#""nullCount":{"s":{"big":0,"x":0}}"#),
            (path(&["x"]), r#""nullCount":{}"#),
        ] {
            let kept = trimmed(TEXT, &columns(), &NaNs::default(), Some(&[wanted])).unwrap();
            assert!(kept.contains(nulls), "{kept}");
        }
    }
}

//! Window functions, and windows with their keys and frames. Pure.

use arrow::datatypes::{DECIMAL128_MAX_PRECISION, DataType, IntervalUnit};
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::expr::{NullTreatment, WindowFunction};
use datafusion::logical_expr::{
    Expr, SortExpr, WindowFrame, WindowFrameBound, WindowFrameUnits, WindowFunctionDefinition, WindowUDF, cast, lit,
};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::zone::MICROS_PER_DAY;
use lake_syntax::{self as ast, ExprId, FrameBound, FrameUnits, NodeId};

use crate::resolver::scope::Scope;
use crate::resolver::state::{Naming, Resolver};

const UNBOUNDED: ScalarValue = ScalarValue::UInt64(None);

#[derive(Clone, Copy)]
enum Rounding {
    Down,
    Up,
}

#[derive(Clone)]
pub(in crate::resolver) struct WindowSpec {
    partition_by: Vec<Expr>,
    pub(super) order_by: Vec<SortExpr>,
    frame: WindowFrame,
}

impl WindowSpec {
    /// `OVER ()`.
    pub(super) fn all_rows() -> Self {
        Self { partition_by: Vec::new(), order_by: Vec::new(), frame: WindowFrame::new(None) }
    }

    /// `OVER (ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING)`.
    pub(super) fn later_rows() -> Self {
        let mut window = Self::all_rows();
        window.frame.start_bound = WindowFrameBound::CurrentRow;
        window
    }

    /// With a frame that starts at the current row, the key of a random function is the number of the row's partition in Spark.
    pub(super) fn take_partition_id(&mut self) -> Option<Expr> {
        let is_id = self.frame.start_bound == WindowFrameBound::CurrentRow && self.order_by.is_empty();
        self.partition_by.pop_if(|_| is_id)
    }

    /// Whether rows also leave its frame.
    pub(super) fn is_sliding(&self) -> bool {
        !self.frame.start_bound.is_unbounded()
    }

    pub(super) fn is_whole_partition(&self) -> bool {
        self.frame.start_bound.is_unbounded() && self.frame.end_bound.is_unbounded()
    }

    pub(super) fn call(
        self,
        function: WindowFunctionDefinition,
        arguments: Vec<Expr>,
        nulls: Option<NullTreatment>,
    ) -> WindowFunction {
        let mut call = WindowFunction::new(function, arguments);
        call.params.partition_by = self.partition_by;
        call.params.order_by = self.order_by;
        call.params.window_frame = self.frame;
        call.params.null_treatment = nulls;
        call
    }
}

pub(super) fn null_treatment(ignores_nulls: Option<bool>) -> Option<NullTreatment> {
    (ignores_nulls == Some(true)).then_some(NullTreatment::IgnoreNulls)
}

impl Resolver<'_> {
    pub(in crate::resolver) fn sort_keys(&mut self, keys: &[ast::SortKey], scope: &Scope) -> Result<Vec<SortExpr>> {
        let mut resolved = Vec::with_capacity(keys.len());
        for key in keys {
            let value = self.expression(key.value, scope)?;
            let nulls_first = key.nulls_first.unwrap_or(key.is_ascending);
            resolved.push(self.comparison_key(value)?.sort(key.is_ascending, nulls_first));
        }
        if let Some((_, leading)) = resolved.split_last_mut() {
            self.normalize_zeros(leading)?;
        }
        Ok(resolved)
    }

    pub(super) fn window_function(
        &mut self,
        at: NodeId,
        name: &str,
        mut arguments: Vec<Expr>,
        window: WindowSpec,
        ignores_nulls: Option<bool>,
    ) -> Result<Expr> {
        if let ("lag" | "lead" | "nth_value", [value, offset, ..]) = (name, arguments.as_slice())
            && self.is_postgres()
            && let Some(offset) = self.evaluate(offset)?
        {
            if offset.is_null() {
                return self.case(at, vec![(lit(false), value.clone())], None);
            }
            if name == "nth_value" && matches!(offset.cast_to(&DataType::Int64), Ok(ScalarValue::Int64(Some(..=0)))) {
                return Err(self.error(at, "22016", "argument of nth_value must be greater than zero"));
            }
        }
        if let ("lag" | "lead", [value, offset, default]) = (name, arguments.as_mut_slice()) {
            let value_type = self.data_type(value)?;
            if let Some(constant) = self.evaluate(default)? {
                *default = if value_type.is_null() {
                    lit(constant)
                } else {
                    self.cast(at, std::mem::take(default), &value_type)?
                };
            } else {
                // The tables of jobs have the common type of both.
                let is_plain = |own: &DataType| own.is_numeric() || own.is_string();
                if self.dialect.naming != Naming::Job && is_plain(&value_type) && is_plain(&self.data_type(default)?) {
                    *default = self.cast(at, std::mem::take(default), &value_type)?;
                }
                // DataFusion takes only a constant for the rows that have no such neighbour.
                let marker = if ignores_nulls == Some(true) { value.clone() } else { lit(true) };
                let neighbour =
                    self.window_udf_call(at, name, vec![marker, offset.clone()], window.clone(), ignores_nulls)?;
                let found =
                    self.window_udf_call(at, name, vec![value.clone(), offset.clone()], window, ignores_nulls)?;
                return self.case(at, vec![(neighbour.is_null(), default.clone())], Some(found));
            }
        }
        let call = self.window_udf_call(at, name, arguments, window, ignores_nulls)?;
        // DataFusion's have no sign. They stay its own, because the optimizer knows the first rows of each key by them.
        Ok(if matches!(name, "dense_rank" | "ntile" | "rank" | "row_number") {
            cast(call, DataType::Int32)
        } else {
            call
        })
    }

    pub(super) fn window_udf_call(
        &mut self,
        at: NodeId,
        name: &str,
        arguments: Vec<Expr>,
        window: WindowSpec,
        ignores_nulls: Option<bool>,
    ) -> Result<Expr> {
        let function =
            self.session.window_functions().get(name).cloned().ok_or_else(|| self.unknown_function(at, name))?;
        let arguments = self.coerce_arguments::<WindowUDF>(at, name, &function, arguments)?;
        self.checked_call(at, Expr::from(window.call(function.into(), arguments, null_treatment(ignores_nulls))))
    }

    pub(in crate::resolver) fn window_spec(
        &mut self,
        at: NodeId,
        window: &ast::Window,
        scope: &Scope,
    ) -> Result<WindowSpec> {
        let mut partition_by = Vec::with_capacity(window.partition_by.len());
        for id in &window.partition_by {
            let key = self.expression(*id, scope)?;
            if key.as_literal().is_none() {
                partition_by.push(self.comparison_key(key)?);
            }
        }
        let mut order_by = self.sort_keys(&window.order_by, scope)?;
        // The ties of the last key are peers.
        if let Some(last) = order_by.last_mut() {
            self.normalize_zeros(std::slice::from_mut(last))?;
        }
        let Some(frame) = window.frame else {
            let frame = WindowFrame::new((!order_by.is_empty()).then_some(false));
            return Ok(WindowSpec { partition_by, order_by, frame });
        };
        if frame.start == FrameBound::UnboundedFollowing || frame.end == FrameBound::UnboundedPreceding {
            let message = "a frame cannot start at UNBOUNDED FOLLOWING or end at UNBOUNDED PRECEDING";
            return Err(self.error(at, "DATATYPE_MISMATCH.SPECIFIED_WINDOW_FRAME_INVALID_BOUND", message));
        }
        let units = match frame.units {
            FrameUnits::Rows => WindowFrameUnits::Rows,
            FrameUnits::Range => WindowFrameUnits::Range,
            FrameUnits::Groups => WindowFrameUnits::Groups,
        };
        let has_offset = |bound| matches!(bound, FrameBound::Preceding(_) | FrameBound::Following(_));
        let key_type = match order_by.as_mut_slice() {
            _ if units != WindowFrameUnits::Range || !(has_offset(frame.start) || has_offset(frame.end)) => None,
            [key] => {
                let key_type = self.data_type(&key.expr)?;
                match key_type {
                    // An offset may be larger than any key.
                    DataType::Int8 | DataType::Int16 | DataType::Int32 => {
                        key.expr = cast(std::mem::take(&mut key.expr), DataType::Int64)
                    }
                    // Days and months are those of the session's zone.
                    DataType::Timestamp(unit, Some(_)) if self.is_postgres() => {
                        let zoned = DataType::Timestamp(unit, Some(self.dialect.time_zone.clone()));
                        key.expr = cast(std::mem::take(&mut key.expr), zoned);
                    }
                    DataType::Duration(_) | DataType::Interval(IntervalUnit::YearMonth) => {
                        key.expr = self.scalar_call(at, "to_ticks", vec![std::mem::take(&mut key.expr)])?;
                    }
                    _ => {}
                }
                Some(if key_type.is_signed_integer() { DataType::Int64 } else { key_type })
            }
            keys => {
                let reason = if keys.is_empty() { "WITHOUT_ORDER" } else { "MULTI_ORDER" };
                let message = "RANGE with an offset requires exactly one ORDER BY column";
                return Err(self.error(at, &format!("DATATYPE_MISMATCH.RANGE_FRAME_{reason}"), message));
            }
        };
        // An offset between two values of the key is rounded into the frame.
        let (start_rounding, end_rounding) = (
            if matches!(frame.start, FrameBound::Preceding(_)) { Rounding::Down } else { Rounding::Up },
            if matches!(frame.end, FrameBound::Following(_)) { Rounding::Down } else { Rounding::Up },
        );
        let start = self.frame_bound(frame.start, start_rounding, key_type.as_ref(), scope)?;
        let end = self.frame_bound(frame.end, end_rounding, key_type.as_ref(), scope)?;
        if let (Some(DataType::Timestamp(_, Some(_))), [key]) = (key_type, order_by.as_mut_slice())
            && !self.is_postgres()
            && &*self.dialect.time_zone != "UTC"
            && [&start, &end].into_iter().any(has_days)
        {
            // Days and months are those of the session's zone.
            key.expr = self.scalar_call(at, "monotonic_local_time", vec![std::mem::take(&mut key.expr)])?;
        }
        let frame = WindowFrame::new_bounds(units, start, end);
        frame.regularize_order_bys(&mut order_by)?;
        Ok(WindowSpec { partition_by, order_by, frame })
    }

    /// Without the type of a key, an offset counts rows or groups.
    fn frame_bound(
        &mut self,
        bound: FrameBound,
        rounding: Rounding,
        key_type: Option<&DataType>,
        scope: &Scope,
    ) -> Result<WindowFrameBound> {
        let (id, is_preceding) = match bound {
            FrameBound::UnboundedPreceding => return Ok(WindowFrameBound::Preceding(UNBOUNDED)),
            FrameBound::UnboundedFollowing => return Ok(WindowFrameBound::Following(UNBOUNDED)),
            FrameBound::CurrentRow => return Ok(WindowFrameBound::CurrentRow),
            FrameBound::Preceding(id) => (id, true),
            FrameBound::Following(id) => (id, false),
        };
        let offset = self.expression(id, scope)?;
        let offset = self.constant_argument(id.into(), "the offset of a frame", &offset)?;
        // Spark casts the offset to the type of the key.
        let offset = rescaled(&offset, key_type, rounding).filter(|_| self.is_postgres()).unwrap_or(offset);
        let mut offset = self.frame_offset(id, &offset, key_type)?;
        let is_negative = offset < ScalarValue::new_zero(&offset.data_type())?;
        if is_negative && self.is_postgres() {
            return Err(self.error(id, "22013", "the offset of a frame must not be negative"));
        } else if is_negative {
            offset = offset.arithmetic_negate()?;
        }
        if key_type.is_none() {
            offset = offset.cast_to(&DataType::UInt64)?;
        }
        Ok(if is_preceding == is_negative {
            WindowFrameBound::Following(offset)
        } else {
            WindowFrameBound::Preceding(offset)
        })
    }

    /// The offset with the type that DataFusion adds to keys.
    fn frame_offset(&self, at: ExprId, offset: &ScalarValue, key_type: Option<&DataType>) -> Result<ScalarValue> {
        let refusal = |message: String| self.error(at, "DATATYPE_MISMATCH.RANGE_FRAME_INVALID_TYPE", message);
        let given = offset.data_type();
        let converted = match (key_type, offset) {
            _ if offset.is_null() => None,
            (None, _) if !given.is_integer() && !given.is_string() => None,
            (None, _) => offset.cast_to(&DataType::Int64).ok(),
            (Some(key), _) if key.is_numeric() && !given.is_temporal() => offset.cast_to(key).ok(),
            (Some(key), ScalarValue::DurationMicrosecond(micros)) if *key == given => Some(ScalarValue::Int64(*micros)),
            (Some(key), ScalarValue::IntervalYearMonth(months)) if *key == given => {
                Some(ScalarValue::Int64(months.map(i64::from)))
            }
            (Some(DataType::Date32), _) if given.is_numeric() => match offset.cast_to(&DataType::Int32) {
                Ok(ScalarValue::Int32(Some(days))) => Some(ScalarValue::new_interval_mdn(0, days, 0)),
                _ => None,
            },
            (Some(DataType::Timestamp(..)), _) if given.is_numeric() => {
                return Err(refusal(format!("a RANGE of times has a unit: write INTERVAL {offset} SECONDS")));
            }
            (Some(DataType::Date32 | DataType::Timestamp(..)), ScalarValue::DurationMicrosecond(Some(micros))) => {
                let days = i32::try_from(micros / MICROS_PER_DAY).ok();
                days.map(|days| ScalarValue::new_interval_mdn(0, days, micros % MICROS_PER_DAY * 1000))
            }
            (Some(DataType::Date32 | DataType::Timestamp(..)), _) => {
                offset.cast_to(&DataType::Interval(IntervalUnit::MonthDayNano)).ok()
            }
            _ => None,
        };
        converted.ok_or_else(|| {
            refusal(match key_type {
                Some(key) => format!(
                    "{offset} is no distance between values of the type {}: order by a number, or write ROWS",
                    sql_type(key)
                ),
                None => format!("{offset} is no number of rows"),
            })
        })
    }
}

fn has_days(bound: &WindowFrameBound) -> bool {
    let (WindowFrameBound::Preceding(offset) | WindowFrameBound::Following(offset)) = bound else { return false };
    matches!(offset, ScalarValue::IntervalMonthDayNano(Some(interval)) if interval.days != 0 || interval.months != 0)
}

/// A decimal offset with the scale of a decimal key that has fewer places.
fn rescaled(offset: &ScalarValue, key_type: Option<&DataType>, rounding: Rounding) -> Option<ScalarValue> {
    let (ScalarValue::Decimal128(Some(value), _, scale), DataType::Decimal128(_, key_scale)) = (offset, key_type?)
    else {
        return None;
    };
    let unit = 10_i128.checked_pow(u32::try_from(scale.checked_sub(*key_scale)?).ok()?)?;
    let is_up = matches!(rounding, Rounding::Up) && *value > 0 && value % unit != 0;
    Some(ScalarValue::Decimal128(
        Some(value.div_euclid(unit) + i128::from(is_up)),
        DECIMAL128_MAX_PRECISION,
        *key_scale,
    ))
}

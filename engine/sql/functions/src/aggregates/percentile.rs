//! Percentiles: exact ones between the values, and approximate ones that are values. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef};
use arrow::datatypes::DataType;
use datafusion::common::cast::{as_float64_array, as_int64_array, as_list_array};
use datafusion::common::{ScalarValue, exec_err, internal_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF};

use self::groups::{ApproximateGroups, ExactGroups};
use super::aggregate::{self, Aggregate, list};
use super::summary::{Sample, Summary};
use crate::arguments::{Kind, cast_type, takes};
use crate::converted::cast_number;

mod groups;

/// How exact Spark is where nothing says it.
const ACCURACY: i64 = 10_000;

/// `percentile(value, part)` with one part or an array of them. DataFusion's `percentile_cont` gives 8.99999 for 9. A third
/// argument says how many times the value of its row counts.
pub(super) fn exact() -> Arc<AggregateUDF> {
    let takes = |types: &[DataType]| match types {
        [value, parts] => Ok(vec![cast_type(value, Kind::Double)?, parts_type(parts)]),
        [value, parts, times] => {
            Ok(vec![cast_type(value, Kind::Double)?, parts_type(parts), cast_type(times, Kind::Long)?])
        }
        _ => plan_err!("number of arguments: expected 2 to 3, found {}", types.len()),
    };
    let gives = |types: &[DataType]| Ok(types.get(1).cloned().unwrap_or(DataType::Float64));
    let state = |types: &[DataType]| {
        if types.len() > 2 { vec![list_of_doubles(), list_of_longs()] } else { vec![list_of_doubles()] }
    };
    let start = |arguments: AccumulatorArgs<'_>| -> Result<Box<dyn Accumulator>> {
        let parts = Parts::of(&arguments)?;
        if arguments.exprs.len() > 2 {
            return Ok(Box::new(Weighted { values: Vec::new(), parts }));
        }
        Ok(Box::new(Exact { values: Vec::new(), parts, find: between }))
    };
    Aggregate::new("percentile percentile_cont", takes, gives, state, start)
        .with_groups(|arguments| {
            let parts = Parts::of(&arguments)?;
            Ok((arguments.exprs.len() == 2).then(|| ExactGroups::boxed(parts, between)))
        })
        .build()
}

/// The same from the greatest value on: `percentile_cont(part) WITHIN GROUP (ORDER BY value DESC)`.
pub(super) fn exact_from_above() -> Arc<AggregateUDF> {
    by_part("percentile_cont_from_above", |values, part| between(values, 1.0 - part))
}

/// The first value that has such a part of all values up to it: `percentile_disc(value, part)`.
pub(super) fn discrete() -> Arc<AggregateUDF> {
    by_part("percentile_disc", |values, part| values.get(reach(values, part) - 1).copied())
}

/// The same from the greatest value on: `percentile_disc(part) WITHIN GROUP (ORDER BY value DESC)`.
pub(super) fn discrete_from_above() -> Arc<AggregateUDF> {
    by_part("percentile_disc_from_above", |values, part| {
        values.get(values.len().checked_sub(reach(values, part))?).copied()
    })
}

fn by_part(names: &str, find: Find) -> Arc<AggregateUDF> {
    let takes = |types: &[DataType]| match types {
        [value, parts] => Ok(vec![cast_type(value, Kind::Double)?, parts_type(parts)]),
        _ => plan_err!("number of arguments: expected 2, found {}", types.len()),
    };
    let gives = |types: &[DataType]| Ok(types.get(1).cloned().unwrap_or(DataType::Float64));
    Aggregate::new(
        names,
        takes,
        gives,
        |_| vec![list_of_doubles()],
        move |arguments| {
            let parts = Parts::of(&arguments)?;
            Ok(Box::new(Exact { values: Vec::new(), parts, find }))
        },
    )
    .with_groups(move |arguments| Ok(Some(ExactGroups::boxed(Parts::of(&arguments)?, find))))
    .build()
}

pub(super) fn median() -> Arc<AggregateUDF> {
    let gives = |_: &[DataType]| Ok(DataType::Float64);
    let half = || Parts { parts: vec![0.5], is_array: false };
    Aggregate::new(
        "median",
        takes(1, &[Kind::Double]),
        gives,
        |_| vec![list_of_doubles()],
        move |_| Ok(Box::new(Exact { values: Vec::new(), parts: half(), find: between })),
    )
    .with_groups(move |_| Ok(Some(ExactGroups::boxed(half(), between))))
    .build()
}

/// `percentile_approx(value, part, accuracy)`, of the type of the values.
pub(super) fn approximate(names: &str) -> Arc<AggregateUDF> {
    let takes = |types: &[DataType]| match types {
        [value, parts] => Ok(vec![cast_type(value, Kind::Number)?, parts_type(parts)]),
        [value, parts, _] => Ok(vec![cast_type(value, Kind::Number)?, parts_type(parts), DataType::Int64]),
        _ => plan_err!("number of arguments: expected 2 to 3, found {}", types.len()),
    };
    let gives = |types: &[DataType]| match types {
        [value, DataType::List(_), ..] => Ok(DataType::new_list(value.clone(), true)),
        [value, ..] => Ok(value.clone()),
        [] => plan_err!("it takes a number"),
    };
    let state = |_: &[DataType]| vec![list_of_doubles(), list_of_longs(), list_of_longs()];
    Aggregate::new(names, takes, gives, state, |arguments| Ok(Box::new(Approximate::new(&arguments)?)))
        .with_groups(|arguments| Ok(Some(ApproximateGroups::boxed(Approximate::new(&arguments)?))))
        .build()
}

fn list_of_doubles() -> DataType {
    DataType::new_list(DataType::Float64, true)
}

fn list_of_longs() -> DataType {
    DataType::new_list(DataType::Int64, true)
}

fn parts_type(parts: &DataType) -> DataType {
    if matches!(parts, DataType::List(_)) { list_of_doubles() } else { DataType::Float64 }
}

/// What finds the value for a part of the way through sorted ones.
type Find = fn(&[f64], f64) -> Option<f64>;

/// The parts between 0 and 1 that are wanted.
#[derive(Debug)]
struct Parts {
    parts: Vec<f64>,
    is_array: bool,
}

impl Parts {
    fn of(arguments: &AccumulatorArgs<'_>) -> Result<Self> {
        let (parts, is_array) = match constant(arguments, 1)? {
            ScalarValue::Float64(Some(part)) => (vec![part], false),
            ScalarValue::List(list) if list.len() == 1 && list.is_valid(0) => {
                (as_float64_array(&list.value(0))?.iter().flatten().collect(), true)
            }
            other => return plan_err!("a percentile is a number from 0 to 1, or an array of them, not {other}"),
        };
        match parts.iter().find(|part| !(0.0..=1.0).contains(*part)) {
            Some(part) => plan_err!("a percentile is from 0 to 1, not {part}"),
            None => Ok(Self { parts, is_array }),
        }
    }

    /// One number, or an array of all; NULL without values. `kind` is the type that was promised.
    fn answer(&self, kind: &DataType, mut find: impl FnMut(f64) -> Option<f64>) -> Result<ScalarValue> {
        let Some(found) = self.parts.iter().map(|part| find(*part)).collect::<Option<Vec<f64>>>() else {
            return ScalarValue::try_new_null(kind);
        };
        let doubles = match found.as_slice() {
            [] => return ScalarValue::try_new_null(kind),
            [one] if !self.is_array => ScalarValue::from(*one),
            _ => list(found.iter().copied(), &DataType::Float64),
        };
        ScalarValue::try_from_array(&cast_number(&doubles.to_array()?, kind)?, 0)
    }
}

fn constant(arguments: &AccumulatorArgs<'_>, at: usize) -> Result<ScalarValue> {
    match aggregate::constant(arguments, at) {
        Some(value) => Ok(value.clone()),
        None => plan_err!("the percentile and its accuracy must be constants"),
    }
}

#[derive(Debug)]
struct Exact {
    values: Vec<f64>,
    parts: Parts,
    find: Find,
}

impl Accumulator for Exact {
    fn update_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        let Some(values) = columns.first() else { return internal_err!("it takes a number") };
        self.values.extend(as_float64_array(values)?.iter().flatten());
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![list(std::mem::take(&mut self.values), &DataType::Float64)])
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let [lists] = states else { return internal_err!("its state is one array") };
        for values in as_list_array(lists)?.iter().flatten() {
            self.values.extend(as_float64_array(&values)?.iter().flatten());
        }
        Ok(())
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        self.values.sort_by(f64::total_cmp);
        let kind = if self.parts.is_array { list_of_doubles() } else { DataType::Float64 };
        self.parts.answer(&kind, |part| (self.find)(&self.values, part))
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.values.capacity() * size_of::<f64>()
    }
}

/// What lies at a part of the way through sorted values.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a place among values")]
fn between(values: &[f64], part: f64) -> Option<f64> {
    let place = values.len().checked_sub(1)? as f64 * part;
    let (lower, upper) = (values.get(place.floor() as usize)?, values.get(place.ceil() as usize)?);
    if lower == upper { Some(*lower) } else { Some(lower * (place.ceil() - place) + upper * (place - place.floor())) }
}

/// How many values are such a part of all, one at least.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a place among values")]
fn reach(values: &[f64], part: f64) -> usize {
    ((values.len() as f64 * part).ceil() as usize).max(1)
}

/// Values with how many times each counts.
#[derive(Debug)]
struct Weighted {
    values: Vec<(f64, i64)>,
    parts: Parts,
}

impl Weighted {
    fn add(&mut self, values: &ArrayRef, times: &ArrayRef) -> Result<()> {
        for pair in as_float64_array(values)?.iter().zip(as_int64_array(times)?.iter()) {
            match pair {
                (Some(_), Some(times)) if times < 0 => {
                    return exec_err!("the frequency of a value is 0 or more, not {times}");
                }
                (Some(value), Some(times)) if times > 0 => self.values.push((value, times)),
                _ => {}
            }
        }
        Ok(())
    }

    /// As [`between`], of values that are sorted.
    fn find(&self, part: f64) -> Option<f64> {
        let count: f64 = self.values.iter().map(|(_, times)| *times as f64).sum();
        let place = (count - 1.0) * part;
        let at = |place: f64| {
            let mut passed = 0.0;
            let found = self.values.iter().find(|(_, times)| {
                passed += *times as f64;
                passed > place
            });
            found.or(self.values.last()).map(|(value, _)| *value)
        };
        let (lower, upper) = (at(place.floor())?, at(place.ceil())?);
        Some(if lower == upper { lower } else { lower * (place.ceil() - place) + upper * (place - place.floor()) })
    }
}

impl Accumulator for Weighted {
    fn update_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        let [values, _, times] = columns else { return internal_err!("it takes three arguments") };
        self.add(values, times)
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        let (values, times): (Vec<f64>, Vec<i64>) = std::mem::take(&mut self.values).into_iter().unzip();
        Ok(vec![list(values, &DataType::Float64), list(times, &DataType::Int64)])
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let [values, times] = states else { return internal_err!("its state is two arrays") };
        for (values, times) in as_list_array(values)?.iter().flatten().zip(as_list_array(times)?.iter().flatten()) {
            self.add(&values, &times)?;
        }
        Ok(())
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        self.values.sort_by(|one, other| one.0.total_cmp(&other.0));
        let kind = if self.parts.is_array { list_of_doubles() } else { DataType::Float64 };
        self.parts.answer(&kind, |part| self.find(part))
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.values.capacity() * size_of::<(f64, i64)>()
    }
}

#[derive(Debug)]
struct Approximate {
    summary: Summary,
    parts: Parts,
    kind: DataType,
}

impl Approximate {
    fn new(arguments: &AccumulatorArgs<'_>) -> Result<Self> {
        let accuracy = match arguments.exprs.get(2) {
            Some(_) => constant(arguments, 2)?,
            None => ScalarValue::Int64(Some(ACCURACY)),
        };
        let ScalarValue::Int64(Some(accuracy)) = accuracy else { return plan_err!("the accuracy must be a number") };
        let (parts, kind) = (Parts::of(arguments)?, arguments.return_type().clone());
        Ok(Self { summary: Summary::new(accuracy), parts, kind })
    }
}

impl Accumulator for Approximate {
    fn update_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        let Some(values) = columns.first() else { return internal_err!("it takes a number") };
        let values = cast_number(values, &DataType::Float64)?;
        as_float64_array(&values)?.iter().flatten().for_each(|value| self.summary.add(value));
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        let samples = self.summary.samples();
        Ok(vec![
            list(samples.iter().map(|sample| sample.value), &DataType::Float64),
            list(samples.iter().map(|sample| sample.weight), &DataType::Int64),
            list(samples.iter().map(|sample| sample.slack), &DataType::Int64),
        ])
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let [values, weights, slacks] = states else { return internal_err!("its state is three arrays") };
        let (values, weights, slacks) = (as_list_array(values)?, as_list_array(weights)?, as_list_array(slacks)?);
        for row in (0..values.len()).filter(|row| values.is_valid(*row)) {
            let (values, weights, slacks) = (values.value(row), weights.value(row), slacks.value(row));
            let (values, weights, slacks) =
                (as_float64_array(&values)?, as_int64_array(&weights)?, as_int64_array(&slacks)?);
            let sample = |at| Sample { value: values.value(at), weight: weights.value(at), slack: slacks.value(at) };
            self.summary.merge((0..values.len()).map(sample));
        }
        Ok(())
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let Self { summary, parts, kind } = self;
        parts.answer(kind, |part| summary.quantile(part))
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.summary.size()
    }
}

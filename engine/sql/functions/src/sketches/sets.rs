//! `theta_…` and `tuple_…`: sketches of sets, which have unions, intersections and differences. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, Float64Array};
use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::common::cast::as_float64_array;
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use datasketches::common::ResizeFactor;
use datasketches::hash::value::raw_bytes::from_slice;
use datasketches::tuple::{
    TupleANotB, TupleIntersection, TupleSketch, TupleSketchBuilder, TupleUnion, TupleUnionBuilder,
};

use super::inputs::{Mode, each_key};
use super::summaries::{DOUBLE, INTEGER, Stored, Summary, THETA, combined, from_theta, read, written};
use super::{Compute, Form, Input, Settings, Sketch, Start, join, joined, refused, rounded, second_sketch};
use crate::arguments::Kind;

/// Spark's smallest sketch has half the keys of the smallest one that the library makes.
const LEAST_SIZE: u8 = 5;

type Create<S> = Box<dyn Fn() -> S + Send + Sync>;
type Update<S> = Box<dyn Fn(&mut S, f64) + Send + Sync>;
type Combine<S> = Box<dyn Fn(&mut S, &S) + Send + Sync>;

pub(super) fn scalar() -> Vec<Arc<ScalarUDF>> {
    [scalar_of::<THETA>(), scalar_of::<INTEGER>(), scalar_of::<DOUBLE>()].into_iter().flatten().collect()
}

pub(super) fn aggregates() -> Vec<(Form, Start)> {
    [aggregates_of::<THETA>(), aggregates_of::<INTEGER>(), aggregates_of::<DOUBLE>()].into_iter().flatten().collect()
}

fn scalar_of<const BYTES: usize>() -> Vec<Arc<ScalarUDF>> {
    let (one, two) = ([Input::Sketch], [Input::Sketch, Input::Sketch]);
    let (of_union, of_intersection) = settings(BYTES);
    let joins: [(&str, &'static [Kind], Start); 3] = [
        ("union", of_union, union::<BYTES>),
        ("intersection", of_intersection, intersection::<BYTES>),
        ("difference", &[], difference::<BYTES>),
    ];
    let mut functions = Vec::new();
    for (work, settings, start) in joins {
        functions.push(form(BYTES, work, &two, settings).scalar(DataType::Binary, joined(start)));
        if BYTES != THETA {
            let mixed = form(BYTES, &format!("{work}_theta"), &two, settings);
            functions.push(mixed.scalar(DataType::Binary, joined_with_theta::<BYTES>(start)));
        }
    }
    let count = if BYTES == THETA { DataType::Int64 } else { DataType::Float64 };
    functions.push(form(BYTES, "sketch_estimate", &one, &[]).scalar(count, Box::new(estimate::<BYTES>)));
    if BYTES != THETA {
        let total = if BYTES == INTEGER { DataType::Int64 } else { DataType::Float64 };
        functions.push(form(BYTES, "sketch_summary", &one, &[Kind::Text]).scalar(total, Box::new(summary::<BYTES>)));
        functions.push(form(BYTES, "sketch_theta", &one, &[]).scalar(DataType::Float64, Box::new(share::<BYTES>)));
    }
    functions
}

fn aggregates_of<const BYTES: usize>() -> [(Form, Start); 3] {
    let (of_union, of_intersection) = settings(BYTES);
    let values = match BYTES {
        THETA => vec![Input::Key],
        INTEGER => vec![Input::Key, Input::Number(DataType::Int32)],
        _ => vec![Input::Key, Input::Number(DataType::Float64)],
    };
    let unite: Start = union::<BYTES>;
    let intersect: Start = intersection::<BYTES>;
    [
        (form(BYTES, "sketch_agg", &values, of_union), unite),
        (form(BYTES, "union_agg", &[Input::Sketch], of_union), unite),
        (form(BYTES, "intersection_agg", &[Input::Sketch], of_intersection), intersect),
    ]
}

fn form(bytes: usize, work: &str, inputs: &[Input], settings: &'static [Kind]) -> Form {
    let name = match bytes {
        THETA => format!("theta_{work}"),
        INTEGER => format!("tuple_{work}_integer"),
        _ => format!("tuple_{work}_double"),
    };
    Form::new(name, inputs, settings)
}

/// Those of a union, and those of an intersection.
fn settings(bytes: usize) -> (&'static [Kind], &'static [Kind]) {
    if bytes == THETA {
        return (&[Kind::Int], &[]);
    }
    (&[Kind::Int, Kind::Text], &[Kind::Text])
}

fn joined_with_theta<const BYTES: usize>(start: Start) -> Compute {
    Box::new(move |first: &[u8], others: &[ScalarValue]| {
        let (second, settings) = second_sketch(others)?;
        join(start(settings)?, first, &from_theta::<BYTES>(second, settings.mode)?)
    })
}

fn estimate<const BYTES: usize>(bytes: &[u8], _: &[ScalarValue]) -> Result<ScalarValue> {
    let estimate = read::<BYTES>(bytes)?.estimate();
    if BYTES == THETA { rounded(estimate) } else { Ok(ScalarValue::from(estimate)) }
}

/// Which share of all keys the sketch keeps.
fn share<const BYTES: usize>(bytes: &[u8], _: &[ScalarValue]) -> Result<ScalarValue> {
    Ok(ScalarValue::from(read::<BYTES>(bytes)?.theta()))
}

/// Of the keys that the sketch keeps; 0 without any.
fn summary<const BYTES: usize>(bytes: &[u8], settings: &[ScalarValue]) -> Result<ScalarValue> {
    let sketch = read::<BYTES>(bytes)?;
    let values = sketch.iter().map(|entry| entry.summary().value);
    let total = match Settings::of(settings)?.mode {
        Mode::AlwaysOne => sketch.num_retained() as f64,
        mode => values.reduce(|one, other| combined(mode, one, other)).unwrap_or_default(),
    };
    if BYTES == INTEGER { rounded(total) } else { Ok(ScalarValue::from(total)) }
}

fn union<const BYTES: usize>(settings: Settings) -> Result<Box<dyn Sketch>> {
    let size = settings.size::<u8>(4..=26, 12)?.max(LEAST_SIZE);
    let mode = settings.mode;
    let create: Create<Summary<BYTES>> = Box::new(move || Summary::new(mode));
    let update: Update<Summary<BYTES>> = Box::new(move |summary, value| summary.update(mode, value));
    // Each group has both tables, so they begin small.
    let added = TupleSketchBuilder::default().lg_k(size).resize_factor(ResizeFactor::X2).build_with(create, update);
    let merged = TupleUnionBuilder::default().lg_k(size).resize_factor(ResizeFactor::X2).build_with(combine(mode));
    Ok(Box::new(Union::<BYTES> { added: added.map_err(refused)?, merged: merged.map_err(refused)? }))
}

fn combine<const BYTES: usize>(mode: Mode) -> Combine<Summary<BYTES>> {
    Box::new(move |summary, other| summary.update(mode, other.value))
}

fn intersection<const BYTES: usize>(settings: Settings) -> Result<Box<dyn Sketch>> {
    Ok(Box::new(Intersection::<BYTES>(TupleIntersection::new(combine(settings.mode)))))
}

fn difference<const BYTES: usize>(_: Settings) -> Result<Box<dyn Sketch>> {
    Ok(Box::new(Difference::<BYTES>(None)))
}

#[derive(Debug)]
struct Union<const BYTES: usize> {
    /// The values that are not in `merged` yet.
    added: TupleSketch<Summary<BYTES>, Create<Summary<BYTES>>, Update<Summary<BYTES>>>,
    merged: TupleUnion<Summary<BYTES>, Combine<Summary<BYTES>>>,
}

impl<const BYTES: usize> Sketch for Union<BYTES> {
    fn add(&mut self, keys: &ArrayRef, others: &[ArrayRef]) -> Result<()> {
        let values = match others.first() {
            Some(values) if BYTES != THETA => cast(values, &DataType::Float64)?,
            _ => Arc::new(Float64Array::from_value(0.0, keys.len())) as ArrayRef,
        };
        let values = as_float64_array(&values)?;
        each_key(keys, &mut |row, key| {
            if values.is_valid(row) {
                self.added.update(from_slice(key), values.value(row));
            }
        })
    }

    fn merge(&mut self, bytes: &[u8]) -> Result<()> {
        let other = read::<BYTES>(bytes)?;
        self.merged.update(other.as_view()).map_err(refused)
    }

    fn bytes(&mut self) -> Result<Option<Vec<u8>>> {
        self.merged.update(self.added.as_view()).map_err(refused)?;
        self.added.reset();
        Ok(Some(written::<BYTES>(self.merged.serialize(true))))
    }

    fn size(&self) -> usize {
        self.added.estimated_size() + self.merged.estimated_size()
    }
}

/// Of no sketch it would have all keys: that is NULL.
#[derive(Debug)]
struct Intersection<const BYTES: usize>(TupleIntersection<Summary<BYTES>, Combine<Summary<BYTES>>>);

impl<const BYTES: usize> Sketch for Intersection<BYTES> {
    fn merge(&mut self, bytes: &[u8]) -> Result<()> {
        let other = read::<BYTES>(bytes)?;
        self.0.update(other.as_view()).map_err(refused)
    }

    fn bytes(&mut self) -> Result<Option<Vec<u8>>> {
        Ok(self.0.to_sketch(true).map(|sketch| written::<BYTES>(sketch.serialize())))
    }

    fn size(&self) -> usize {
        self.0.estimated_size()
    }
}

/// The first sketch without the keys of the others.
#[derive(Debug)]
struct Difference<const BYTES: usize>(Option<Stored<BYTES>>);

impl<const BYTES: usize> Sketch for Difference<BYTES> {
    fn merge(&mut self, bytes: &[u8]) -> Result<()> {
        let other = read::<BYTES>(bytes)?;
        self.0 = Some(match self.0.take() {
            Some(first) => TupleANotB::default()
                .compute::<Summary<BYTES>, Summary<BYTES>>(first.as_view(), other.as_view(), true)
                .map_err(refused)?,
            None => other,
        });
        Ok(())
    }

    fn bytes(&mut self) -> Result<Option<Vec<u8>>> {
        Ok(self.0.as_ref().map(|sketch| written::<BYTES>(sketch.serialize())))
    }

    fn size(&self) -> usize {
        self.0.as_ref().map_or(0, Stored::<BYTES>::estimated_size)
    }
}

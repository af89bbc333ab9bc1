//! `hll_…`: HyperLogLog sketches, which count different values. Pure.

use std::sync::Arc;

use arrow::array::ArrayRef;
use arrow::datatypes::DataType;
use datafusion::common::{ScalarValue, exec_err};
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use datasketches::hash::value::raw_bytes::from_slice;
use datasketches::hll::{HllSketch, HllType, HllUnion};

use super::inputs::each_key;
use super::{Form, Input, Settings, Sketch, Start, joined, refused, rounded, unreadable};
use crate::arguments::Kind;

pub(super) fn scalar() -> Vec<Arc<ScalarUDF>> {
    vec![
        Form::new("hll_sketch_estimate", &[Input::Sketch], &[]).scalar(DataType::Int64, Box::new(estimate)),
        Form::new("hll_union", &[Input::Sketch, Input::Sketch], &[Kind::Flag]).scalar(DataType::Binary, joined(start)),
    ]
}

pub(super) fn aggregates() -> Vec<(Form, Start)> {
    let start: Start = start;
    vec![
        (Form::new("hll_sketch_agg", &[Input::Key], &[Kind::Int]), start),
        (Form::new("hll_union_agg", &[Input::Sketch], &[Kind::Flag]), start),
    ]
}

fn estimate(bytes: &[u8], _: &[ScalarValue]) -> Result<ScalarValue> {
    rounded(HllSketch::deserialize(bytes).map_err(unreadable)?.estimate())
}

fn start(settings: Settings) -> Result<Box<dyn Sketch>> {
    let union = HllUnion::new(settings.size(4..=21, 12)?).map_err(refused)?;
    Ok(Box::new(Hll { union, has_size: settings.has_size(), mixes_sizes: settings.mixes_sizes }))
}

#[derive(Debug)]
struct Hll {
    union: HllUnion,
    /// Until then it takes the size of the next sketch.
    has_size: bool,
    mixes_sizes: bool,
}

impl Sketch for Hll {
    fn add(&mut self, keys: &ArrayRef, _: &[ArrayRef]) -> Result<()> {
        self.has_size = true;
        each_key(keys, &mut |_, key| self.union.update_value(from_slice(key)))
    }

    fn merge(&mut self, bytes: &[u8]) -> Result<()> {
        let other = HllSketch::deserialize(bytes).map_err(unreadable)?;
        let (size, other_size) = (self.union.lg_config_k(), other.lg_config_k());
        if self.has_size && size != other_size && !self.mixes_sizes {
            return exec_err!("the sketches have the sizes {size} and {other_size}: write true as the last argument");
        }
        if !self.has_size || other_size < size {
            let before = self.union.to_sketch(HllType::Hll8);
            self.union = HllUnion::new(other_size).map_err(refused)?;
            self.union.update(&before);
        }
        self.has_size = true;
        self.union.update(&other);
        Ok(())
    }

    fn bytes(&mut self) -> Result<Option<Vec<u8>>> {
        Ok(Some(self.union.serialize(HllType::Hll8)))
    }

    fn size(&self) -> usize {
        self.union.estimated_size()
    }
}

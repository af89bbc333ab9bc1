//! `histogram_numeric(x, 5)`: where numbers lie, by a few bins that are as wide as the numbers need (Ben-Haim and Yom-Tov
//! 2010). Ties are broken as in Spark. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, Float64Array, StructArray};
use arrow::datatypes::{DataType, Field, Fields};
use datafusion::common::cast::{as_float64_array, as_list_array};
use datafusion::common::utils::SingleRowListArrayBuilder;
use datafusion::common::{ScalarValue, internal_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF};

use super::aggregate::{Aggregate, constant};
use crate::arguments::{Kind, takes};
use crate::converted::cast_number;
use crate::java_random::Random;

const SEED: i64 = 31_183;

pub(super) fn histogram() -> Arc<AggregateUDF> {
    let takes = takes(2, &[Kind::Number, Kind::Int]);
    let gives = |types: &[DataType]| Ok(DataType::new_list(bin(types.first().unwrap_or(&DataType::Null)), true));
    let start = |arguments: AccumulatorArgs<'_>| -> Result<Box<dyn Accumulator>> {
        let most = match constant(&arguments, 1) {
            Some(ScalarValue::Int32(Some(count))) => usize::try_from(*count).ok().filter(|count| *count > 1),
            _ => None,
        };
        let Some(most) = most else { return plan_err!("how many bins a histogram has is a constant from 2 on") };
        let kind = arguments.return_type().clone();
        Ok(Box::new(Histogram { bins: Vec::new(), most, random: Random::new(SEED), kind }))
    };
    let doubles = || DataType::new_list(DataType::Float64, true);
    Aggregate::new("histogram_numeric", takes, gives, move |_| vec![doubles(), doubles()], start).build()
}

/// A bin has the type of the numbers.
fn bin(kind: &DataType) -> DataType {
    let fields = vec![Field::new("x", kind.clone(), true), Field::new("y", DataType::Float64, true)];
    DataType::Struct(Fields::from(fields))
}

#[derive(Debug, Clone, Copy, PartialEq)]
struct Bin {
    center: f64,
    height: f64,
}

#[derive(Debug)]
struct Histogram {
    /// In order.
    bins: Vec<Bin>,
    most: usize,
    random: Random,
    kind: DataType,
}

impl Histogram {
    fn add(&mut self, value: f64) {
        let place = self.bins.partition_point(|bin| bin.center < value);
        match self.bins.get_mut(place) {
            Some(bin) if bin.center == value => bin.height += 1.0,
            _ => {
                self.bins.insert(place, Bin { center: value, height: 1.0 });
                self.trim();
            }
        }
    }

    /// Makes one of the two bins that are closest to each other, until there are not too many.
    fn trim(&mut self) {
        while self.bins.len() > self.most {
            let (mut closest, mut least, mut ties) = (0, f64::INFINITY, 1_u32);
            for (at, (left, right)) in self.bins.iter().zip(self.bins.iter().skip(1)).enumerate() {
                let distance = right.center - left.center;
                if at == 0 || distance < least {
                    (closest, least, ties) = (at, distance, 1);
                } else if distance == least {
                    ties += 1;
                    if self.random.double() <= 1.0 / f64::from(ties) {
                        closest = at;
                    }
                }
            }
            let next = self.bins.remove(closest + 1);
            if let Some(bin) = self.bins.get_mut(closest) {
                let height = bin.height + next.height;
                bin.center = bin.center * (bin.height / height) + next.center / height * next.height;
                bin.height = height;
            }
        }
    }

    fn centers(&self) -> Float64Array {
        self.bins.iter().map(|bin| Some(bin.center)).collect()
    }

    fn heights(&self) -> Float64Array {
        self.bins.iter().map(|bin| Some(bin.height)).collect()
    }
}

impl Accumulator for Histogram {
    fn update_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        let Some(values) = columns.first() else { return internal_err!("it takes a number") };
        let values = cast_number(values, &DataType::Float64)?;
        as_float64_array(&values)?.iter().flatten().filter(|value| !value.is_nan()).for_each(|value| self.add(value));
        Ok(())
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let [centers, heights] = states else { return internal_err!("its state is two arrays") };
        for (centers, heights) in as_list_array(centers)?.iter().zip(as_list_array(heights)?.iter()) {
            let (Some(centers), Some(heights)) = (centers, heights) else { continue };
            let pairs = as_float64_array(&centers)?.iter().flatten().zip(as_float64_array(&heights)?.iter().flatten());
            self.bins.extend(pairs.map(|(center, height)| Bin { center, height }));
            self.bins.sort_by(|left, right| left.center.total_cmp(&right.center));
            self.trim();
        }
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        let list = |values: Float64Array| SingleRowListArrayBuilder::new(Arc::new(values)).build_list_scalar();
        Ok(vec![list(self.centers()), list(self.heights())])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let DataType::List(item) = &self.kind else { return internal_err!("a histogram is an array") };
        let DataType::Struct(fields) = item.data_type() else { return internal_err!("a bin is a struct") };
        let Some(value) = fields.first().filter(|_| !self.bins.is_empty()) else {
            return ScalarValue::try_new_null(&self.kind);
        };
        let centers: ArrayRef = Arc::new(self.centers());
        let columns: Vec<ArrayRef> = vec![cast_number(&centers, value.data_type())?, Arc::new(self.heights())];
        let bins = StructArray::try_new(fields.clone(), columns, None)?;
        Ok(SingleRowListArrayBuilder::new(Arc::new(bins)).build_list_scalar())
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.bins.capacity() * size_of::<Bin>()
    }
}

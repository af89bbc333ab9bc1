//! `rand(seed)` and its like: what Spark gives the rows of one partition, one after the other. Pure, but for chance.
//!
//! A function of one row knows nothing of the rows before it. So those with a seed are window functions, which the
//! resolver calls by names that no one writes.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, ListArray, UInt64Array};
use arrow::buffer::OffsetBuffer;
use arrow::compute::take;
use arrow::datatypes::{DataType, Field, FieldRef, Float64Type, Int32Type, Int64Type};
use datafusion::common::{ScalarValue, exec_err, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::{PartitionEvaluatorArgs, WindowUDFFieldArgs};
use datafusion::logical_expr::{
    LimitEffect, PartitionEvaluator, ScalarUDF, Signature, Volatility, WindowUDF, WindowUDFImpl,
};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::Literal;

use super::arguments::{Kind, takes};
use super::call::Call;
use super::function::{Names, by_chance, gives};
use super::poisson::Poisson;
use super::shuffle::{Twister, chance};
use super::xor_shift::XorShift;

/// Ends the names of the window functions with a seed.
pub const BY_SEED: &str = "_by_seed";

/// Those with a seed, which is their last argument. The rows that have the same one share a sequence.
pub(super) fn windows() -> Vec<Arc<WindowUDF>> {
    vec![
        seeded("rand_by_seed", Made::Number),
        seeded("randn_by_seed", Made::Normal),
        seeded("randstr_by_seed", Made::Text),
        seeded("uuid_by_seed", Made::Uuid),
        seeded("shuffle_by_seed", Made::Shuffled),
        seeded("poisson_by_seed", Made::Poisson),
    ]
}

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![by_chance("randstr", takes(1, &[Kind::Int]), gives(DataType::Utf8), |call: &Call<'_>| {
        let lengths = call.numbers::<Int32Type>(0)?;
        let mut random = XorShift::new(chance()?.cast_signed());
        call.write_texts(|row, text| match lengths.get(row) {
            Some(length) => {
                text.push_str(&random.text(checked(i64::from(length))?));
                Ok(Some(()))
            }
            None => Ok(None),
        })
    })]
}

fn checked(length: i64) -> Result<usize> {
    match i32::try_from(length).ok().and_then(|length| usize::try_from(length).ok()) {
        Some(length) => Ok(length),
        None => exec_err!("randstr cannot give {length} letters"),
    }
}

fn seeded(name: &str, made: Made) -> Arc<WindowUDF> {
    let signature = Signature::user_defined(Volatility::Immutable);
    Arc::new(WindowUDF::from(Seeded { names: Names::new(name), made, signature }))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Made {
    Number,
    Normal,
    Text,
    Uuid,
    Shuffled,
    Poisson,
}

impl Made {
    /// What the function takes, with the seed at the end.
    fn takes(self) -> &'static [Kind] {
        match self {
            Self::Number | Self::Normal | Self::Uuid => &[Kind::Long],
            Self::Text => &[Kind::Long, Kind::Long],
            Self::Shuffled => &[Kind::List, Kind::Long],
            Self::Poisson => &[Kind::Double, Kind::Long],
        }
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Seeded {
    names: Names,
    made: Made,
    signature: Signature,
}

impl WindowUDFImpl for Seeded {
    fn name(&self) -> &str {
        self.names.plan()
    }

    fn aliases(&self) -> &[String] {
        self.names.sql()
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn coerce_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        let kinds = self.made.takes();
        takes(kinds.len(), kinds)(types)
    }

    fn field(&self, arguments: WindowUDFFieldArgs<'_>) -> Result<FieldRef> {
        let kind = match self.made {
            Made::Number | Made::Normal => DataType::Float64,
            Made::Text | Made::Uuid => DataType::Utf8,
            Made::Poisson => DataType::Int32,
            Made::Shuffled => match arguments.get_input_field(0) {
                Some(items) => items.data_type().clone(),
                None => return internal_err!("{} has no array", self.name()),
            },
        };
        Ok(Arc::new(Field::new(arguments.name(), kind, true)))
    }

    fn limit_effect(&self, _: &[Arc<dyn PhysicalExpr>]) -> LimitEffect {
        LimitEffect::None
    }

    fn partition_evaluator(&self, arguments: PartitionEvaluatorArgs<'_>) -> Result<Box<dyn PartitionEvaluator>> {
        let length = if self.made == Made::Text { checked(constant(&arguments, 0)?)? } else { 0 };
        Ok(Box::new(Sequences { made: self.made, length, by_seed: BTreeMap::new() }))
    }
}

fn constant(arguments: &PartitionEvaluatorArgs<'_>, at: usize) -> Result<i64> {
    let literal = arguments.input_exprs().get(at).and_then(|value| value.downcast_ref::<Literal>());
    match literal.map(Literal::value) {
        Some(ScalarValue::Int64(value)) => Ok(value.unwrap_or(0)),
        _ => exec_err!("the length of a random text is a number that is the same for all rows"),
    }
}

/// What the rows that come next get.
#[derive(Debug)]
enum Rows {
    Numbers(XorShift),
    Normals(XorShift),
    Texts(XorShift),
    Uuids(Twister),
    Shuffled(Twister),
    Counts(Poisson),
}

#[derive(Debug)]
struct Sequences {
    made: Made,
    /// Of strings.
    length: usize,
    by_seed: BTreeMap<i64, Rows>,
}

impl PartitionEvaluator for Sequences {
    fn is_causal(&self) -> bool {
        true
    }

    fn supports_bounded_execution(&self) -> bool {
        true
    }

    fn evaluate(&mut self, values: &[ArrayRef], range: &Range<usize>) -> Result<ScalarValue> {
        let Some((first, seeds)) = values.first().zip(values.last()) else { return internal_err!("there is no seed") };
        let (made, seed) = (self.made, seeds.as_primitive::<Int64Type>().value(range.start));
        let rows = self.by_seed.entry(seed).or_insert_with(|| match made {
            Made::Number => Rows::Numbers(XorShift::new(seed)),
            Made::Normal => Rows::Normals(XorShift::new(seed)),
            Made::Text => Rows::Texts(XorShift::new(seed)),
            Made::Uuid => Rows::Uuids(Twister::new(seed.cast_unsigned())),
            Made::Shuffled => Rows::Shuffled(Twister::new(seed.cast_unsigned())),
            Made::Poisson => Rows::Counts(Poisson::new(seed)),
        });
        Ok(match rows {
            Rows::Numbers(random) => ScalarValue::Float64(Some(random.double())),
            Rows::Normals(random) => ScalarValue::Float64(Some(random.normal())),
            Rows::Texts(random) => {
                lake_engine_base::memory::ensure_room(self.length, "the result of randstr")?;
                ScalarValue::Utf8(Some(random.text(self.length)))
            }
            Rows::Uuids(twister) => ScalarValue::Utf8(Some(twister.uuid())),
            Rows::Shuffled(twister) => shuffled(first.as_list::<i32>(), range.start, twister)?,
            Rows::Counts(poisson) => {
                ScalarValue::Int32(Some(poisson.draw(first.as_primitive::<Float64Type>().value(range.start))))
            }
        })
    }
}

fn shuffled(lists: &ListArray, row: usize, twister: &mut Twister) -> Result<ScalarValue> {
    let DataType::List(item) = lists.data_type() else { return internal_err!("{} is no array", lists.data_type()) };
    if lists.is_null(row) {
        return Ok(ScalarValue::List(Arc::new(ListArray::new_null(item.clone(), 1))));
    }
    let items = lists.value(row);
    let mut places: Vec<usize> = Vec::with_capacity(items.len());
    twister.shuffle(0..items.len(), &mut places);
    let places: UInt64Array = places.into_iter().map(|place| place as u64).collect();
    let items = take(&items, &places, None)?;
    let list = ListArray::try_new(item.clone(), OffsetBuffer::from_lengths([items.len()]), items, None)?;
    Ok(ScalarValue::List(Arc::new(list)))
}

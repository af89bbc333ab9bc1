//! `kll_…`: sketches that give quantiles and ranks. One that is full keeps every other item, and chance says which.

use std::fmt::{Debug, Display};
use std::sync::Arc;

use arrow::array::{ArrayRef, ArrowPrimitiveType, PrimitiveArray};
use arrow::datatypes::{DataType, Float32Type, Float64Type, Int64Type};
use datafusion::common::cast::as_primitive_array;
use datafusion::common::utils::SingleRowListArrayBuilder;
use datafusion::common::{ScalarValue, exec_err, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use datasketches::codec::Value;
use datasketches::common::{NonNanFloat, SearchCriteria};
use datasketches::kll::KllSketch;

use super::{Form, Input, Settings, Sketch, Start, joined, refused, unreadable};
use crate::arguments::Kind;

/// What a sketch is of.
trait Item: Value + Clone + Ord + Debug + Display + Send + Sync + 'static {
    type Column: ArrowPrimitiveType;
    /// How the names of its functions end.
    const NAME: &'static str;

    /// Nothing for NaN, which has no rank.
    fn of(number: <Self::Column as ArrowPrimitiveType>::Native) -> Option<Self>;

    fn number(self) -> <Self::Column as ArrowPrimitiveType>::Native;
}

impl Item for i64 {
    type Column = Int64Type;
    const NAME: &'static str = "bigint";

    fn of(number: i64) -> Option<Self> {
        Some(number)
    }

    fn number(self) -> i64 {
        self
    }
}

macro_rules! float_item {
    ($number:ty, $column:ty, $name:literal) => {
        impl Item for NonNanFloat<$number> {
            type Column = $column;
            const NAME: &'static str = $name;

            fn of(number: $number) -> Option<Self> {
                Self::new(number).ok()
            }

            fn number(self) -> $number {
                self.into_inner()
            }
        }
    };
}
float_item!(f32, Float32Type, "float");
float_item!(f64, Float64Type, "double");

pub(super) fn scalar() -> Vec<Arc<ScalarUDF>> {
    [scalar_of::<i64>(), scalar_of::<NonNanFloat<f32>>(), scalar_of::<NonNanFloat<f64>>()]
        .into_iter()
        .flatten()
        .collect()
}

pub(super) fn aggregates() -> Vec<(Form, Start)> {
    let all = [aggregates_of::<i64>(), aggregates_of::<NonNanFloat<f32>>(), aggregates_of::<NonNanFloat<f64>>()];
    all.into_iter().flatten().collect()
}

fn scalar_of<T: Item>() -> [Arc<ScalarUDF>; 5] {
    let form = |work: &str, inputs: &[Input]| Form::new(format!("kll_sketch_{work}_{}", T::NAME), inputs, &[]);
    let (items, ranks) = (Input::Numbers(item_type::<T>()), Input::Numbers(DataType::Float64));
    [
        form("get_n", &[Input::Sketch]).scalar(DataType::Int64, Box::new(count::<T>)),
        form("get_quantile", &[Input::Sketch, ranks]).scalar(item_type::<T>(), Box::new(quantile::<T>)),
        form("get_rank", &[Input::Sketch, items]).scalar(DataType::Float64, Box::new(rank::<T>)),
        form("merge", &[Input::Sketch, Input::Sketch]).by_chance().scalar(DataType::Binary, joined(start::<T>)),
        form("to_string", &[Input::Sketch]).scalar(DataType::Utf8, Box::new(describe::<T>)),
    ]
}

fn aggregates_of<T: Item>() -> [(Form, Start); 2] {
    let form = |work: &str, input: Input| Form::new(format!("kll_{work}_agg_{}", T::NAME), &[input], &[Kind::Int]);
    let start: Start = start::<T>;
    let (of_items, of_sketches) = (form("sketch", Input::Number(item_type::<T>())), form("merge", Input::Sketch));
    [(of_items.by_chance(), start), (of_sketches.by_chance(), start)]
}

fn item_type<T: Item>() -> DataType {
    <T::Column as ArrowPrimitiveType>::DATA_TYPE
}

fn read<T: Item>(bytes: &[u8]) -> Result<KllSketch<T>> {
    KllSketch::<T>::deserialize(bytes).map_err(unreadable)
}

fn count<T: Item>(bytes: &[u8], _: &[ScalarValue]) -> Result<ScalarValue> {
    ScalarValue::from(read::<T>(bytes)?.total_weight()).cast_to(&DataType::Int64)
}

fn quantile<T: Item>(bytes: &[u8], ranks: &[ScalarValue]) -> Result<ScalarValue> {
    let sorted = read::<T>(bytes)?.sorted_view();
    answers::<Float64Type, T::Column>(ranks, |rank| {
        Ok(sorted.quantile(rank, SearchCriteria::Inclusive).map_err(refused)?.map(T::number))
    })
}

fn rank<T: Item>(bytes: &[u8], items: &[ScalarValue]) -> Result<ScalarValue> {
    let sorted = read::<T>(bytes)?.sorted_view();
    answers::<T::Column, Float64Type>(items, |number| {
        Ok(T::of(number).and_then(|item| sorted.rank(&item, SearchCriteria::Inclusive)))
    })
}

fn describe<T: Item>(bytes: &[u8], _: &[ScalarValue]) -> Result<ScalarValue> {
    let sketch = read::<T>(bytes)?;
    let (size, count, kept) = (sketch.k(), sketch.total_weight(), sketch.num_retained());
    let range = sketch.min_item().zip(sketch.max_item()).map(|(least, most)| format!(", from {least} to {most}"));
    let text = format!("KLL sketch of {}: k {size}, {count} items, {kept} kept{}", T::NAME, range.unwrap_or_default());
    Ok(ScalarValue::Utf8(Some(text)))
}

/// The answer for the one argument, or an array of those for its items.
fn answers<A: ArrowPrimitiveType, R: ArrowPrimitiveType>(
    arguments: &[ScalarValue],
    answer: impl Fn(A::Native) -> Result<Option<R::Native>>,
) -> Result<ScalarValue> {
    let all = |asked: ArrayRef| -> Result<ArrayRef> {
        let asked = as_primitive_array::<A>(&asked)?;
        let found =
            asked.iter().map(|number| number.map_or(Ok(None), &answer)).collect::<Result<PrimitiveArray<R>>>()?;
        Ok(Arc::new(found))
    };
    match arguments {
        [ScalarValue::List(list)] => Ok(SingleRowListArrayBuilder::new(all(list.value(0))?).build_list_scalar()),
        [one] => ScalarValue::try_from_array(&all(one.to_array()?)?, 0),
        _ => internal_err!("a sketch is asked with one argument"),
    }
}

fn start<T: Item>(settings: Settings) -> Result<Box<dyn Sketch>> {
    let sketch = KllSketch::<T>::new(settings.size(8..=65_535, 200)?).map_err(refused)?;
    Ok(Box::new(Kll { sketch, has_size: settings.has_size() }))
}

#[derive(Debug)]
struct Kll<T> {
    sketch: KllSketch<T>,
    /// Until then it takes the size of the next sketch.
    has_size: bool,
}

impl<T: Item> Sketch for Kll<T> {
    fn add(&mut self, numbers: &ArrayRef, _: &[ArrayRef]) -> Result<()> {
        self.has_size = true;
        for item in as_primitive_array::<T::Column>(numbers)?.iter().flatten().filter_map(T::of) {
            self.sketch.update(item);
        }
        Ok(())
    }

    fn merge(&mut self, bytes: &[u8]) -> Result<()> {
        let other = read::<T>(bytes)?;
        if self.sketch.total_weight().checked_add(other.total_weight()).is_none() {
            return exec_err!("the sketches have more items than one sketch can count");
        }
        if self.has_size {
            self.sketch.merge(&other);
        } else {
            self.sketch = other;
        }
        self.has_size = true;
        Ok(())
    }

    fn bytes(&mut self) -> Result<Option<Vec<u8>>> {
        Ok(Some(self.sketch.serialize()))
    }

    fn size(&self) -> usize {
        self.sketch.estimated_size()
    }
}

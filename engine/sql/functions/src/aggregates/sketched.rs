//! The aggregates that make sketches. What the parts of a group send each other is the stored sketch.

use std::sync::Arc;

use arrow::array::ArrayRef;
use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::common::cast::as_binary_view_array;
use datafusion::common::{ScalarValue, internal_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF};

use super::aggregate::{Aggregate, constant, gives};
use crate::sketches::{Form, Input, Settings, Sketch, Start, aggregates, guarded, takes};

pub(super) fn all() -> Vec<Arc<AggregateUDF>> {
    aggregates().into_iter().map(|(form, start)| aggregate(form, start)).collect()
}

fn aggregate(form: Form, start: Start) -> Arc<AggregateUDF> {
    let (inputs, is_of_sketches) = (form.inputs.len(), form.inputs.contains(&Input::Sketch));
    let group = move |arguments: AccumulatorArgs<'_>| -> Result<Box<dyn Accumulator>> {
        let settings: Option<Vec<ScalarValue>> =
            (inputs..arguments.exprs.len()).map(|at| constant(&arguments, at).cloned()).collect();
        let Some(settings) = settings else { return plan_err!("the settings of a sketch are constants") };
        let sketch = start(Settings::of(&settings)?)?;
        Ok(Box::new(Group { sketch, is_of_sketches, has_rows: false }))
    };
    let takes = takes(form.inputs, form.settings);
    Aggregate::new(&form.name, takes, gives(DataType::Binary), |_| vec![DataType::Binary], group)
        .with_volatility(form.volatility)
        .with_empty(move |_| start(Settings::default())?.bytes().map(ScalarValue::Binary))
        .build()
}

#[derive(Debug)]
struct Group {
    sketch: Box<dyn Sketch>,
    is_of_sketches: bool,
    /// A part without any sends NULL, because it does not know the size of the sketches of the others.
    has_rows: bool,
}

impl Accumulator for Group {
    fn update_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        if self.is_of_sketches {
            return self.merge_batch(columns);
        }
        let [values, others @ ..] = columns else { return internal_err!("a sketch is made of values") };
        self.has_rows = true;
        self.sketch.add(values, others)
    }

    fn merge_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        let Some(sketches) = columns.first() else { return internal_err!("there is no column of sketches") };
        let sketches = cast(sketches, &DataType::BinaryView)?;
        for bytes in as_binary_view_array(&sketches)?.iter().flatten() {
            self.has_rows = true;
            guarded(|| self.sketch.merge(bytes))?;
        }
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![if self.has_rows { self.evaluate()? } else { ScalarValue::Binary(None) }])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        guarded(|| self.sketch.bytes()).map(ScalarValue::Binary)
    }

    fn size(&self) -> usize {
        size_of_val(self) + size_of_val(self.sketch.as_ref()) + self.sketch.size()
    }
}

//! One call of a function: its arguments as Spark reads them, and how results are put together. Pure.

use std::ops::Range;
use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, ArrowPrimitiveType, BinaryArray, BooleanArray, Date32Array, ListArray, PrimitiveArray,
    StringBuilder, StringViewArray, TimestampMicrosecondArray,
};
use arrow::buffer::NullBuffer;
use arrow::compute::cast;
use arrow::datatypes::{DataType, Date32Type, TimeUnit, TimestampMicrosecondType};
use datafusion::common::cast::{
    as_boolean_array, as_date32_array, as_list_array, as_primitive_array, as_string_view_array,
    as_timestamp_microsecond_array,
};
use datafusion::common::config::ConfigOptions;
use datafusion::common::{ScalarValue, exec_err, internal_datafusion_err};
use datafusion::error::Result;
use datafusion::logical_expr::{ColumnarValue, ScalarFunctionArgs, ScalarUDF};
use lake_engine_base::zone::{MICROS_PER_DAY, Zone, day_of};

use super::last::Last;
use super::written;

/// What is done with a value that a function has no answer for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum OnError {
    Fail,
    Null,
}

pub(super) struct Call<'a> {
    arguments: &'a ScalarFunctionArgs,
    /// How many values the result has.
    pub(super) rows: usize,
}

/// An argument: a value for each row, or one for all of them.
pub(super) struct Column<A> {
    values: A,
    is_constant: bool,
}

impl<'a> Call<'a> {
    pub(super) fn new(arguments: &'a ScalarFunctionArgs, rows: usize) -> Self {
        Self { arguments, rows }
    }

    /// How many arguments there are.
    pub(super) fn len(&self) -> usize {
        self.arguments.args.len()
    }

    /// Whether an argument is a text.
    pub(super) fn is_text(&self, at: usize) -> Result<bool> {
        Ok(self.argument(at)?.data_type().is_string())
    }

    /// The type that was promised.
    pub(super) fn gives(&self) -> &DataType {
        self.arguments.return_type()
    }

    pub(super) fn options(&self) -> &ConfigOptions {
        &self.arguments.config_options
    }

    /// The time zone of the session.
    pub(super) fn zone(&self) -> Result<Zone> {
        Zone::of(self.options())
    }

    /// An argument with a value for each row.
    pub(super) fn array(&self, at: usize) -> Result<ArrayRef> {
        self.argument(at)?.to_array(self.rows)
    }

    /// What an argument has in one row. A constant is not repeated for all rows first.
    pub(super) fn value(&self, at: usize, row: usize) -> Result<ScalarValue> {
        match self.argument(at)? {
            ColumnarValue::Array(values) => ScalarValue::try_from_array(values, row),
            ColumnarValue::Scalar(value) => Ok(value.clone()),
        }
    }

    pub(super) fn texts(&self, at: usize) -> Result<Column<StringViewArray>> {
        let (values, is_constant) = self.values(at)?;
        let values = as_string_view_array(&cast(&values, &DataType::Utf8View)?)?.clone();
        Ok(Column { values, is_constant })
    }

    /// An argument that was cast to this type of number.
    pub(super) fn numbers<T: ArrowPrimitiveType>(&self, at: usize) -> Result<Column<PrimitiveArray<T>>> {
        let (values, is_constant) = self.values(at)?;
        Ok(Column { values: as_primitive_array::<T>(&values)?.clone(), is_constant })
    }

    /// Texts of an argument that may be missing; then each row has `default`.
    pub(super) fn texts_or(&self, at: usize, default: &str) -> Result<Column<StringViewArray>> {
        if at < self.len() {
            return self.texts(at);
        }
        Ok(Column { values: StringViewArray::from(vec![default]), is_constant: true })
    }

    /// Numbers of an argument that may be missing; then each row has `default`.
    pub(super) fn numbers_or<T: ArrowPrimitiveType>(
        &self,
        at: usize,
        default: T::Native,
    ) -> Result<Column<PrimitiveArray<T>>> {
        if at < self.len() {
            return self.numbers(at);
        }
        Ok(Column { values: PrimitiveArray::from_value(default, 1), is_constant: true })
    }

    /// The time zones that an argument names; that of the session where it is missing.
    ///
    /// # Errors
    /// When there is no such zone, each time that its row is asked for.
    pub(super) fn zones(&self, at: usize) -> Result<impl FnMut(usize) -> Result<Option<Zone>>> {
        let names = self.texts_or(at, &self.zone()?.to_string())?;
        let mut last = Last::new();
        Ok(move |row: usize| names.get(row).map(|name| last.get(name, Zone::named).copied()).transpose())
    }

    /// What a function of DataFusion gives, which takes a constant for a column of 1 row: it gets columns of all rows.
    pub(super) fn passed_to(&self, function: &ScalarUDF) -> Result<ArrayRef> {
        self.passed_as(function, Ok)
    }

    /// The same with what `prepare` makes of each column.
    pub(super) fn passed_as(
        &self,
        function: &ScalarUDF,
        prepare: fn(ArrayRef) -> Result<ArrayRef>,
    ) -> Result<ArrayRef> {
        let mut arguments = self.arguments.clone();
        arguments.number_rows = self.rows;
        for value in &mut arguments.args {
            *value = ColumnarValue::Array(prepare(value.to_array(self.rows)?)?);
        }
        function.invoke_with_args(arguments)?.into_array(self.rows)
    }

    /// The result of a computation that gives NULL for a failure. Fails with `problem` at a NULL that no argument explains.
    pub(super) fn fail_at_new_nulls(&self, result: ArrayRef, problem: &str) -> Result<ArrayRef> {
        let mut given = None;
        for at in 0..self.len() {
            given = NullBuffer::union(given.as_ref(), self.array(at)?.logical_nulls().as_ref());
        }
        if result.null_count() > given.map_or(0, |nulls| nulls.null_count()) {
            return exec_err!("{problem}");
        }
        Ok(result)
    }

    pub(super) fn flags(&self, at: usize) -> Result<Column<BooleanArray>> {
        let (values, is_constant) = self.values(at)?;
        Ok(Column { values: as_boolean_array(&values)?.clone(), is_constant })
    }

    pub(super) fn lists(&self, at: usize) -> Result<Column<ListArray>> {
        let (values, is_constant) = self.values(at)?;
        Ok(Column { values: as_list_array(&values)?.clone(), is_constant })
    }

    /// Days; times and texts are taken as `CAST(… AS DATE)` takes them.
    ///
    /// # Errors
    /// For a text that is no date.
    pub(super) fn dates(&self, at: usize) -> Result<Column<Date32Array>> {
        let (values, is_constant) = self.values(at)?;
        let values = match values.data_type() {
            DataType::Date32 => as_date32_array(&values)?.clone(),
            DataType::Timestamp(..) => {
                let zone = self.zone()?;
                let (times, is_instant) = micros(&values)?;
                times.unary::<_, Date32Type>(|time| day_of(if is_instant { zone.local(time) } else { time }))
            }
            _ => read(&values, "date", written::date)?,
        };
        Ok(Column { values, is_constant })
    }

    /// Moments in microseconds since 1970; what has no zone is in that of the session.
    ///
    /// # Errors
    /// For a text that is no time.
    pub(super) fn instants(&self, at: usize) -> Result<Column<TimestampMicrosecondArray>> {
        let (values, is_constant) = self.values(at)?;
        let zone = self.zone()?;
        let (times, is_instant) = self.times(&values, &zone)?;
        let values = if is_instant || zone.is_utc() {
            times
        } else {
            times.unary::<_, TimestampMicrosecondType>(|time| zone.instant(time))
        };
        Ok(Column { values, is_constant })
    }

    /// What clocks of the session show, in microseconds since 1970 began there.
    ///
    /// # Errors
    /// For a text that is no time.
    pub(super) fn locals(&self, at: usize) -> Result<Column<TimestampMicrosecondArray>> {
        let (values, is_constant) = self.values(at)?;
        let zone = self.zone()?;
        let (times, is_instant) = self.times(&values, &zone)?;
        let values = if is_instant && !zone.is_utc() {
            times.unary::<_, TimestampMicrosecondType>(|time| zone.local(time))
        } else {
            times
        };
        Ok(Column { values, is_constant })
    }

    /// The same, but a text says what it shows whatever zone it names, as in a cast to `timestamp_ntz`.
    ///
    /// # Errors
    /// For a text that is no time.
    pub(super) fn wall_clocks(&self, at: usize) -> Result<Column<TimestampMicrosecondArray>> {
        if !self.is_text(at)? {
            return self.locals(at);
        }
        let (values, is_constant) = self.values(at)?;
        Ok(Column { values: read(&values, "timestamp", written::wall_clock)?, is_constant })
    }

    /// Whether these are moments, or what clocks show.
    fn times(&self, values: &ArrayRef, zone: &Zone) -> Result<(TimestampMicrosecondArray, bool)> {
        match values.data_type() {
            DataType::Timestamp(..) => micros(values),
            DataType::Date32 => {
                let days = as_date32_array(values)?;
                let times =
                    days.unary::<_, TimestampMicrosecondType>(|day| i64::from(day).saturating_mul(MICROS_PER_DAY));
                Ok((times, false))
            }
            _ => Ok((read(values, "timestamp", |text| written::instant(text, zone))?, true)),
        }
    }

    fn argument(&self, at: usize) -> Result<&ColumnarValue> {
        self.arguments.args.get(at).ok_or_else(|| internal_datafusion_err!("a call has no argument {at}"))
    }

    /// The values, and whether there is one for all rows.
    fn values(&self, at: usize) -> Result<(ArrayRef, bool)> {
        Ok(match self.argument(at)? {
            ColumnarValue::Array(values) => (values.clone(), false),
            ColumnarValue::Scalar(value) => (value.to_array()?, true),
        })
    }

    /// A text for each row, written by `write` into an empty one. `None` is NULL.
    ///
    /// # Errors
    /// The first one of `write`.
    pub(super) fn write_texts(
        &self,
        mut write: impl FnMut(usize, &mut String) -> Result<Option<()>>,
    ) -> Result<ArrayRef> {
        let mut texts = StringBuilder::with_capacity(self.rows, self.rows.saturating_mul(16));
        let mut text = String::new();
        for row in 0..self.rows {
            text.clear();
            match write(row, &mut text)? {
                Some(()) => texts.append_value(&text),
                None => texts.append_null(),
            }
        }
        Ok(Arc::new(texts.finish()))
    }

    /// A binary value for each row.
    ///
    /// # Errors
    /// The first one of `compute`.
    pub(super) fn write_bytes(&self, compute: impl FnMut(usize) -> Result<Option<Vec<u8>>>) -> Result<ArrayRef> {
        Ok(Arc::new((0..self.rows).map(compute).collect::<Result<BinaryArray>>()?))
    }

    /// A text for each row that is part of what `read` holds.
    pub(super) fn cut_texts<'t>(&self, read: impl Fn(usize) -> Option<&'t str>) -> ArrayRef {
        let mut texts = StringBuilder::with_capacity(self.rows, self.rows.saturating_mul(16));
        (0..self.rows).for_each(|row| texts.append_option(read(row)));
        Arc::new(texts.finish())
    }

    /// A number for each row.
    pub(super) fn find<T: ArrowPrimitiveType>(&self, find: impl FnMut(usize) -> Option<T::Native>) -> ArrayRef {
        Arc::new((0..self.rows).map(find).collect::<PrimitiveArray<T>>())
    }

    /// The same where it may fail.
    ///
    /// # Errors
    /// The first one of `compute`.
    pub(super) fn compute<T: ArrowPrimitiveType>(
        &self,
        compute: impl FnMut(usize) -> Result<Option<T::Native>>,
    ) -> Result<ArrayRef> {
        Ok(Arc::new(self.primitives::<T>(compute)?))
    }

    /// The same as an array that gets another type.
    ///
    /// # Errors
    /// The first one of `compute`.
    pub(super) fn primitives<T: ArrowPrimitiveType>(
        &self,
        compute: impl FnMut(usize) -> Result<Option<T::Native>>,
    ) -> Result<PrimitiveArray<T>> {
        (0..self.rows).map(compute).collect::<Result<PrimitiveArray<T>>>()
    }

    /// The numbers of an argument, one for each row.
    pub(super) fn each<T: ArrowPrimitiveType>(&self, column: Column<PrimitiveArray<T>>) -> PrimitiveArray<T> {
        if column.values.len() == self.rows {
            return column.values;
        }
        (0..self.rows).map(|row| column.get(row)).collect()
    }

    /// True, false or NULL for each row.
    pub(super) fn check(&self, check: impl FnMut(usize) -> Option<bool>) -> ArrayRef {
        Arc::new((0..self.rows).map(check).collect::<BooleanArray>())
    }
}

/// The days or times that texts say.
fn read<T: ArrowPrimitiveType>(
    texts: &ArrayRef,
    kind: &str,
    find: impl Fn(&str) -> Option<T::Native>,
) -> Result<PrimitiveArray<T>> {
    let texts = cast(texts, &DataType::Utf8View)?;
    let texts = as_string_view_array(&texts)?;
    let mut values = vec![T::default_value(); texts.len()];
    for (row, value) in values.iter_mut().enumerate() {
        if texts.is_null(row) {
            continue;
        }
        let text = texts.value(row);
        match find(text) {
            Some(found) => *value = found,
            None => return exec_err!("cannot read '{text}' as a {kind}; try_to_{kind} gives NULL for it"),
        }
    }
    Ok(PrimitiveArray::new(values.into(), texts.nulls().cloned()))
}

/// Microseconds, and whether they are moments: with a zone.
fn micros(values: &ArrayRef) -> Result<(TimestampMicrosecondArray, bool)> {
    let is_instant = matches!(values.data_type(), DataType::Timestamp(_, Some(_)));
    let zone: Option<Arc<str>> = is_instant.then(|| Arc::from("UTC"));
    let values = cast(values, &DataType::Timestamp(TimeUnit::Microsecond, zone))?;
    // The kernels that read them would apply the zone again.
    Ok((as_timestamp_microsecond_array(&values)?.clone().with_timezone_opt(None::<Arc<str>>), is_instant))
}

/// The places of what a row holds, by the offsets of its column.
pub(super) fn range(offsets: &[i32], place: usize) -> Option<Range<usize>> {
    let start = usize::try_from(*offsets.get(place)?).ok()?;
    Some(start..usize::try_from(*offsets.get(place + 1)?).ok()?)
}

impl<A: Array> Column<A> {
    /// Where the value of a row is, if it has one.
    pub(super) fn place(&self, row: usize) -> Option<usize> {
        let place = if self.is_constant { 0 } else { row };
        self.values.is_valid(place).then_some(place)
    }

    pub(super) fn values(&self) -> &A {
        &self.values
    }
}

impl Column<StringViewArray> {
    pub(super) fn get(&self, row: usize) -> Option<&str> {
        self.place(row).map(|place| self.values.value(place))
    }

    /// What `find` finds in the texts, and NULL where that is nothing.
    pub(super) fn read<T: ArrowPrimitiveType>(
        &self,
        find: impl Fn(&str) -> Option<T::Native>,
    ) -> Column<PrimitiveArray<T>> {
        let values = self.values.iter().map(|text| text.and_then(&find)).collect();
        Column { values, is_constant: self.is_constant }
    }
}

impl Column<BooleanArray> {
    pub(super) fn get(&self, row: usize) -> Option<bool> {
        self.place(row).map(|place| self.values.value(place))
    }
}

impl Column<ListArray> {
    /// The items of all rows.
    pub(super) fn items(&self) -> &ArrayRef {
        self.values.values()
    }

    /// Which items are those of a row.
    pub(super) fn range(&self, row: usize) -> Option<Range<usize>> {
        range(self.values.value_offsets(), self.place(row)?)
    }
}

impl<T: ArrowPrimitiveType> Column<PrimitiveArray<T>> {
    pub(super) fn get(&self, row: usize) -> Option<T::Native> {
        self.place(row).map(|place| self.values.value(place))
    }
}

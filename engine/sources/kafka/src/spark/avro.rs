//! `from_avro` and `to_avro`: a value in Avro's binary encoding, with no header before it. Pure.

mod schema;

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray as _, BinaryArray, RecordBatch, StructArray, new_null_array};
use arrow::compute::{CastOptions, cast, filter, interleave, is_not_null};
use arrow::datatypes::{DataType, Field, FieldRef, Schema};
use arrow_avro::schema::SCHEMA_METADATA_KEY;
use arrow_avro::writer::WriterBuilder;
use arrow_avro::writer::format::AvroBinaryFormat;
use datafusion::common::nested_struct::cast_column;
use datafusion::common::{exec_datafusion_err, exec_err, internal_err, plan_datafusion_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::{
    ColumnarValue, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use datafusion::scalar::ScalarValue;
use lake_engine_base::batches::plain;
use lake_engine_base::error::words;

use crate::values::avro::{decode, decoder};

/// The decoder wants the header of a registry, here with the id 0.
const HEADER: [u8; 5] = [0; 5];

/// Both functions.
pub fn functions() -> [ScalarUDF; 2] {
    [Direction::Decode, Direction::Encode]
        .map(|direction| ScalarUDF::from(Avro { direction, signature: Signature::variadic_any(Volatility::Immutable) }))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Direction {
    Decode,
    Encode,
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Avro {
    direction: Direction,
    signature: Signature,
}

impl ScalarUDFImpl for Avro {
    fn name(&self) -> &str {
        if self.direction == Direction::Decode { "from_avro" } else { "to_avro" }
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        internal_err!("the type of {} follows from its schema", self.name())
    }

    fn return_field_from_args(&self, arguments: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        let text = arguments.scalar_arguments.get(1).copied().flatten().and_then(|text| text.try_as_str().flatten());
        let kind = match (self.direction, arguments.arg_fields, text) {
            (Direction::Decode, [data, _] | [data, _, _], Some(text))
                if plain(data.data_type()) == DataType::Binary =>
            {
                schema::spark_type(read_field(&schema::wrap(schema::parse(text)?))?.data_type())?
            }
            (Direction::Decode, ..) => {
                return plan_err!("from_avro takes bytes, a constant schema in JSON, and a map of options");
            }
            (Direction::Encode, [_, _], Some(text)) => {
                read_field(&schema::wrap(schema::parse(text)?)).map(|_| DataType::Binary)?
            }
            // Spark derives one, whose unions follow which values it knows not to be NULL. Other ones would give other bytes.
            (Direction::Encode, ..) => {
                return plan_err!("to_avro takes a value and its Avro schema: pass that as constant JSON");
            }
        };
        Ok(Arc::new(Field::new(self.name(), kind, true)))
    }

    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let (Some(data), 1..) = (call.args.first(), call.number_rows) else {
            return Ok(ColumnarValue::Array(new_null_array(call.return_type(), 0)));
        };
        let constant =
            |at: usize| call.args.get(at).map(|value| ScalarValue::try_from_array(&value.to_array(1)?, 0)).transpose();
        let schema = schema::parse(constant(1)?.as_ref().and_then(|text| text.try_as_str()?).unwrap_or_default())?;
        let (data, json) = (data.to_array(call.number_rows)?, schema::wrap(schema));
        Ok(ColumnarValue::Array(match self.direction {
            Direction::Decode => {
                from_avro(&data, &json, call.return_type(), stand_in(constant(2)?, call.return_type())?)?
            }
            Direction::Encode => to_avro(&data, json)?,
        }))
    }
}

/// The field of a wrapped schema, as arrow-avro has it.
fn read_field(json: &str) -> Result<FieldRef> {
    let decoder = decoder(0, json, 1)
        .map_err(|error| plan_datafusion_err!("the Avro schema is wrong: {}", words::of_arrow(&error)))?;
    decoder.schema().fields().first().cloned().ok_or_else(|| plan_datafusion_err!("the Avro schema is empty"))
}

/// What a malformed value becomes by these options; `None` where it is an error.
fn stand_in(options: Option<ScalarValue>, kind: &DataType) -> Result<Option<ArrayRef>> {
    let Some(ScalarValue::Map(options)) = options else { return Ok(None) };
    let (names, values) = (cast(options.keys(), &DataType::Utf8)?, cast(options.values(), &DataType::Utf8)?);
    let mut is_permissive = false;
    for (name, value) in names.as_string::<i32>().iter().zip(values.as_string::<i32>()) {
        let [name, value] = [name, value].map(Option::unwrap_or_default);
        match (name.to_lowercase().as_str(), value.to_lowercase().as_str()) {
            ("mode", "permissive") => is_permissive = true,
            ("mode", "failfast") | ("datetimerebasemode", "corrected") => {}
            _ => {
                return exec_err!(
                    "from_avro does not take the option {name} with this value: it has the mode FAILFAST or PERMISSIVE"
                );
            }
        }
    }
    Ok(is_permissive.then(|| match kind {
        DataType::Struct(fields) if !fields.is_empty() => {
            let nulls = fields.iter().map(|field| new_null_array(field.data_type(), 1)).collect();
            Arc::new(StructArray::new(fields.clone(), nulls, None)) as ArrayRef
        }
        other => new_null_array(other, 1),
    }))
}

fn from_avro(data: &ArrayRef, json: &str, kind: &DataType, stand_in: Option<ArrayRef>) -> Result<ArrayRef> {
    let data = cast(data, &DataType::Binary)?;
    let framed: Vec<Vec<u8>> =
        data.as_binary::<i32>().iter().flatten().map(|value| [&HEADER, value].concat()).collect();
    let read = |values: &[Vec<u8>]| -> Result<ArrayRef> {
        let rows = decode(0, json, &values.iter().map(Vec::as_slice).collect::<Vec<_>>()).map_err(|error| {
            let remedy = "cut off the 5 bytes of a registry with substring(value, 6), or set the mode PERMISSIVE";
            exec_datafusion_err!("a value does not fit its Avro schema ({}): {remedy}", words::of_arrow(&error))
        })?;
        cast_column(rows.column(0), kind, &strict())
    };
    // The first array is NULL. One bad value spoils the decoder for all, so then each is read alone.
    let mut arrays = vec![new_null_array(kind, 1)];
    let mut places: Vec<(usize, usize)> = (0..framed.len()).map(|row| (1, row)).collect();
    match (read(&framed), stand_in) {
        (Ok(all), _) => arrays.push(all),
        (Err(error), None) if !framed.is_empty() => return Err(error),
        (Err(_), stand_in) => {
            arrays.extend(framed.chunks(1).filter_map(|value| read(value).ok().or_else(|| stand_in.clone())));
            places = (1..arrays.len()).map(|array| (array, 0)).collect();
        }
    }
    let mut places = places.into_iter();
    let places: Vec<_> =
        (0..data.len()).map(|row| data.is_valid(row).then(|| places.next()).flatten().unwrap_or((0, 0))).collect();
    Ok(interleave(&arrays.iter().map(AsRef::as_ref).collect::<Vec<_>>(), &places)?)
}

fn to_avro(data: &ArrayRef, json: String) -> Result<ArrayRef> {
    let failed = |error: &dyn std::fmt::Display| exec_datafusion_err!("a value does not fit its Avro schema: {error}");
    let (field, valid) = (read_field(&json)?, is_not_null(data)?);
    let values = schema::conform(&filter(data, &valid)?, field.data_type())?;
    let columns = Schema::new_with_metadata(vec![field], [(SCHEMA_METADATA_KEY.to_owned(), json)].into());
    let mut encoder =
        WriterBuilder::new(columns.clone()).build_encoder::<AvroBinaryFormat>().map_err(|error| failed(&error))?;
    encoder.encode(&RecordBatch::try_new(Arc::new(columns), vec![values])?).map_err(|error| failed(&error))?;
    let encoded = encoder.flush();
    let mut encoded = encoded.iter();
    Ok(Arc::new(
        valid.values().iter().map(|is_valid| is_valid.then(|| encoded.next()).flatten()).collect::<BinaryArray>(),
    ))
}

fn strict() -> CastOptions<'static> {
    CastOptions { safe: false, ..CastOptions::default() }
}

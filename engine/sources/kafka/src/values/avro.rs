//! Values in Avro, which begin with the id of their schema in a registry. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, ListArray, RecordBatch, StringArray, StructArray, new_null_array};
use arrow::compute::{cast, interleave_record_batch};
use arrow::datatypes::{
    DECIMAL128_MAX_PRECISION, DECIMAL128_MAX_SCALE, DataType, Field, FieldRef, Fields, Schema, SchemaRef,
};
use arrow::error::ArrowError;
use arrow::json::WriterBuilder;
use arrow::json::writer::LineDelimited;
use arrow_avro::reader::Decoder;
use arrow_avro::schema::{AvroSchema, Fingerprint, FingerprintAlgorithm, SchemaStore};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use lake_engine_base::error::words;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_files::avro as files;
use lake_engine_files::text::{Fault, TextPlan};

use super::{Valued, Values};

/// The id of the schema that a value was written with. JSON has none: it does not begin with a zero.
pub(super) fn schema_id(value: &[u8]) -> Option<i32> {
    match value {
        [0, a, b, c, d, ..] => Some(i32::from_be_bytes([*a, *b, *c, *d])),
        _ => None,
    }
}

/// The columns of values with this schema.
///
/// # Errors
/// `invalid-job` (code `source-schema`) when there are none that can be read.
pub(super) fn columns(id: i32, json: &str) -> Result<Schema> {
    let decoder = decoder(id, json, 1).map_err(|error| {
        let message = format!("schema {id} has no columns that can be read: {}", words::of_arrow(&error));
        EngineError::invalid(ErrorCode::SourceSchema, message)
    })?;
    let readable = files::readable(&decoder.schema(), Some(json.as_bytes()));
    let fields = readable.fields().iter().map(|field| match field.data_type() {
        // Writers that do not know how many digits there are say 64.
        DataType::Decimal256(_, scale) if (0..=DECIMAL128_MAX_SCALE).contains(scale) => {
            Arc::new(Field::new(field.name(), DataType::Decimal128(DECIMAL128_MAX_PRECISION, *scale), true))
        }
        _ => field.clone(),
    });
    Ok(Schema::new(fields.collect::<Vec<FieldRef>>()))
}

/// One row for each record.
///
/// # Errors
/// As [`Values::read`].
pub(super) fn read(values: &Values, plan: &TextPlan, records: &[Valued<'_>]) -> Result<RecordBatch> {
    let output: SchemaRef = Arc::new(values.columns.clone());
    let shape =
        |json: &str, batch: &RecordBatch| files::shaped("its", batch, &files::uuids(Some(json.as_bytes())), &output);
    let (batch, mut faults) = rows(values, records, &output, shape)?;
    faults.extend(unplanned(values, records));
    let decoded: Vec<Option<ArrayRef>> = batch.columns().iter().cloned().map(Some).collect();
    let value = |fault: &Fault| {
        records.get(fault.row).map(|record| (fault.row, values.rescued(record, &STANDARD.encode(record.value))))
    };
    let raws: BTreeMap<usize, String> = faults.iter().filter_map(value).collect();
    let raw = |row: usize| raws.get(&row).map(String::as_str).unwrap_or_default();
    plan.assemble(records.len(), &decoded, &faults, raw, |row| values.place(records.get(row)))
}

/// Records whose schema has columns that the step does not read: without a fault they would disappear.
fn unplanned(values: &Values, records: &[Valued<'_>]) -> Vec<Fault> {
    let mut faults = Vec::new();
    if values.is_declared() {
        return faults;
    }
    let mut names: BTreeMap<i32, Option<String>> = BTreeMap::new();
    for (row, record) in records.iter().enumerate() {
        let Some(id) = schema_id(record.value) else { continue };
        let name = names.entry(id).or_insert_with(|| {
            // Without any that can be read, each record is a fault already.
            let found = columns(id, values.schema_of(id)?).ok()?;
            let name = found.fields().iter().find(|field| values.columns.index_of(field.name()).is_err());
            name.map(|field| field.name().clone())
        });
        if let Some(name) = name {
            faults.push(Fault { row, column: None, found: super::unplanned(name) });
        }
    }
    faults
}

/// One row for each record, NULL throughout where it cannot be read. `shape` gets the schema as JSON and its rows, and gives
/// them the columns of `output`.
///
/// # Errors
/// `internal` when a schema was not learnt.
pub(super) fn rows(
    values: &Values,
    records: &[Valued<'_>],
    output: &SchemaRef,
    shape: impl Fn(&str, &RecordBatch) -> Result<RecordBatch>,
) -> Result<(RecordBatch, Vec<Fault>)> {
    let mut faults = Vec::new();
    let mut groups: BTreeMap<i32, Vec<usize>> = BTreeMap::new();
    for (row, record) in records.iter().enumerate() {
        match schema_id(record.value) {
            Some(id) => groups.entry(id).or_default().push(row),
            None => {
                let found = "expected Avro behind the id of its schema, found something else".to_owned();
                faults.push(Fault { row, column: None, found });
            }
        }
    }
    let nulls = output.fields().iter().map(|field| new_null_array(field.data_type(), 1)).collect();
    // Rows that cannot be read stay in the first place.
    let mut batches = vec![RecordBatch::try_new(output.clone(), nulls)?];
    let mut places = vec![(0_usize, 0_usize); records.len()];
    for (id, group) in groups {
        if !values.schemas.contains_key(&id) {
            return Err(EngineError::internal(format!("schema {id} was not asked for")));
        }
        let Some(json) = values.schema_of(id) else {
            let found =
                format!("expected Avro behind the id of its schema, found {id}, which the registry does not have");
            faults.extend(group.into_iter().map(|row| Fault { row, column: None, found: found.clone() }));
            continue;
        };
        let read = |values: &[&[u8]]| -> Result<RecordBatch> { shape(json, &decode(id, json, values)?) };
        let bytes: Vec<&[u8]> = group.iter().filter_map(|row| records.get(*row).map(|record| record.value)).collect();
        if let Ok(batch) = read(&bytes) {
            put(&mut places, &group, batches.len());
            batches.push(batch);
            continue;
        }
        for (row, value) in group.iter().zip(&bytes) {
            match read(std::slice::from_ref(value)) {
                Ok(batch) => {
                    put(&mut places, std::slice::from_ref(row), batches.len());
                    batches.push(batch);
                }
                Err(error) => faults.push(Fault { row: *row, column: None, found: error.0.message }),
            }
        }
    }
    if let [_, all] = batches.as_slice()
        && all.num_rows() == records.len()
    {
        return Ok((all.clone(), faults));
    }
    let batches: Vec<&RecordBatch> = batches.iter().collect();
    Ok((interleave_record_batch(&batches, &places)?, faults))
}

/// Notes that a batch has these rows, in their order.
fn put(places: &mut [(usize, usize)], rows: &[usize], batch: usize) {
    for (at, row) in rows.iter().enumerate() {
        if let Some(place) = places.get_mut(*row) {
            *place = (batch, at);
        }
    }
}

pub(crate) fn decoder(id: i32, json: &str, most_rows: usize) -> Result<Decoder, ArrowError> {
    let mut store = SchemaStore::new_with_type(FingerprintAlgorithm::Id);
    store.set(Fingerprint::Id(id.cast_unsigned()), AvroSchema::new(json.to_owned()))?;
    files::builder().with_batch_size(most_rows).with_writer_schema_store(store).build_decoder()
}

/// The rows of values that have one schema. The decoder is made anew each time: arrow-avro 59 goes on counting the values of
/// unions after a batch, and after an error it is in the middle of a record.
pub(crate) fn decode(id: i32, json: &str, values: &[&[u8]]) -> Result<RecordBatch, ArrowError> {
    let wrong = || ArrowError::ParseError("the value does not end where its schema says".to_owned());
    let mut decoder = decoder(id, json, values.len() + 1)?;
    for (at, value) in values.iter().enumerate() {
        let consumed = decoder.decode(value)?;
        if consumed != value.len() || decoder.capacity() + at + 1 != decoder.batch_size() {
            return Err(wrong());
        }
    }
    decoder.flush()?.ok_or_else(wrong)
}

/// The rows as JSON objects, in one column of text: with all members, exact numbers, and bytes in Base64.
///
/// # Errors
/// For types without a text.
pub(super) fn as_json(batch: &RecordBatch, output: &SchemaRef) -> Result<RecordBatch> {
    let rows: ArrayRef = Arc::new(StructArray::from(batch.clone()));
    let rows = RecordBatch::from(plain(&rows)?.as_struct());
    let mut writer = WriterBuilder::new().with_explicit_nulls(true).build::<_, LineDelimited>(Vec::new());
    writer.write(&rows)?;
    writer.finish()?;
    let text = String::from_utf8(writer.into_inner()).map_err(|error| EngineError::internal(error.to_string()))?;
    let lines: StringArray = text.lines().map(Some).collect();
    Ok(RecordBatch::try_new(output.clone(), vec![Arc::new(lines)])?)
}

/// The values with a text for all that JSON has no exact form for.
fn plain(array: &ArrayRef) -> Result<ArrayRef, ArrowError> {
    let field = |name: &str, values: &ArrayRef| Arc::new(Field::new(name, values.data_type().clone(), true));
    let plain: ArrayRef = match array.data_type() {
        DataType::Struct(members) => {
            let rows = array.as_struct();
            let columns = rows.columns().iter().map(plain).collect::<Result<Vec<ArrayRef>, _>>()?;
            let members: Fields =
                members.iter().zip(&columns).map(|(member, values)| field(member.name(), values)).collect();
            Arc::new(StructArray::try_new_with_length(members, columns, rows.nulls().cloned(), rows.len())?)
        }
        DataType::List(item) => {
            let lists = array.as_list::<i32>();
            let items = plain(lists.values())?;
            let item = field(item.name(), &items);
            Arc::new(ListArray::try_new(item, lists.offsets().clone(), items, lists.nulls().cloned())?)
        }
        DataType::Binary => {
            let texts = array.as_binary::<i32>().iter().map(|bytes| bytes.map(|bytes| STANDARD.encode(bytes)));
            Arc::new(texts.collect::<StringArray>())
        }
        DataType::Null | DataType::Boolean | DataType::Utf8 | DataType::Map(..) => array.clone(),
        number if number.is_integer() => array.clone(),
        _ => cast(array, &DataType::Utf8)?,
    };
    Ok(plain)
}

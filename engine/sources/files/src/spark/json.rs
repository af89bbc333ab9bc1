//! Records of JSON as rows: an object is one, and an array of objects is several. Pure.

pub(super) mod infer;
pub(super) mod records;

use std::borrow::Cow;

use arrow::array::{Array, AsArray, RecordBatch, UInt64Array};
use arrow::compute::take_arrays;
use arrow::datatypes::{ArrowNativeType, DataType};
use lake_engine_base::Result;
use lake_engine_functions::records::{DecodedJson, JsonDecoder, JsonOrigin};

use super::Options;
use super::rows::RowPlan;

/// Turns records into rows.
pub(super) struct JsonRowDecoder {
    decoder: JsonDecoder,
    plan: RowPlan,
    /// An array of structs with the fields that are parsed.
    record_type: DataType,
}

impl JsonRowDecoder {
    pub(super) fn new(plan: RowPlan, options: &Options) -> Result<Self> {
        let parsed = plan.fields.iter().zip(&plan.is_parsed).filter(|(_, is_parsed)| **is_parsed);
        let row = DataType::Struct(parsed.map(|(field, _)| field.as_ref().clone().with_nullable(true)).collect());
        Ok(Self {
            decoder: JsonDecoder::new(options, JsonOrigin::File)?,
            plan,
            record_type: DataType::new_list(row, true),
        })
    }

    pub(super) fn decode(&self, batch: &RecordBatch, file: &str) -> Result<RecordBatch> {
        let (records, to_parse): (Vec<_>, Vec<_>) = records::records_in(batch)?
            .filter(|(record, _)| !self.decoder.syntax.is_blank(record))
            .map(|(record, is_parsed)| (record, is_parsed.then_some(record)))
            .unzip();
        let DecodedJson { values, mut malformed } = self.decoder.decode(&to_parse, &self.record_type)?;
        let arrays = values.as_list::<i32>();
        let objects = arrays.values().as_struct();
        let mut object_of_row = Vec::with_capacity(objects.len());
        let mut record_of_row = Vec::with_capacity(objects.len());
        for (record, (first, count)) in arrays.offsets().iter().zip(arrays.offsets().lengths()).enumerate() {
            let own = first.as_usize()..first.as_usize() + count;
            if arrays.is_valid(record) && own.clone().all(|object| objects.is_valid(object)) {
                object_of_row.extend(own.map(|object| Some(object as u64)));
            } else {
                object_of_row.push(None);
                malformed.push(record);
            }
            record_of_row.resize(object_of_row.len(), record);
        }
        let mut parsed = match object_of_row.contains(&None) {
            true => take_arrays(objects.columns(), &UInt64Array::from(object_of_row), None)?,
            false => objects.columns().to_vec(),
        }
        .into_iter();
        let columns: Vec<_> =
            self.plan.is_parsed.iter().map(|is_parsed| is_parsed.then(|| parsed.next()).flatten()).collect();
        // All rows of an array share its fate.
        malformed.sort_unstable();
        let malformed = record_of_row.iter().enumerate().filter(|(_, record)| malformed.binary_search(record).is_ok());
        self.plan.assemble(record_of_row.len(), &columns, malformed.map(|(row, _)| row).collect(), file, |row| {
            Cow::Borrowed(record_of_row.get(row).and_then(|record| records.get(*record).copied()).unwrap_or_default())
        })
    }
}

//! Our decoder over files that the crate `parquet` has written.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, BooleanArray, Int64Array, RecordBatch, StringViewArray, StructArray};
use arrow::compute::{cast, concat_batches, filter_record_batch};
use arrow::datatypes::{Field, Schema, TimeUnit};
use datafusion::datasource::physical_plan::parquet::RowGroupAccess;
use parquet::arrow::ArrowWriter;
use parquet::basic::{Compression, Encoding};
use parquet::data_type::{Int96, Int96Type};
use parquet::file::metadata::{PageIndexPolicy, ParquetMetaDataReader};
use parquet::file::properties::{WriterProperties, WriterPropertiesBuilder, WriterVersion};
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::parser::parse_message_type;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};

use super::*;
use crate::pruning::selected_rows;
use crate::selection::RowSelector;

/// Columns without NULL are required.
fn every_type(values: &[Option<i64>]) -> RecordBatch {
    use DataType as T;
    let numbers: ArrayRef = Arc::new(Int64Array::from(values.to_vec()));
    let string = |number: i64| "ä".repeat(usize::try_from(number.abs()).unwrap()) + if number < 0 { "-" } else { "" };
    let strings: ArrayRef = Arc::new(values.iter().map(|value| value.map(string)).collect::<StringViewArray>());
    let types = [T::Boolean, T::Int8, T::Int16, T::Int32, T::Int64, T::Date32, T::Float32, T::Float64];
    let decimals = [(9, 2), (18, 12), (20, 15), (38, 33)].map(|(precision, scale)| T::Decimal128(precision, scale));
    let timestamps = [None, Some("UTC".into())].map(|zone| T::Timestamp(TimeUnit::Microsecond, zone));
    let columns = types.iter().chain(&decimals).chain(&timestamps).map(|to| cast(&numbers, to).unwrap());
    let columns = columns.chain([cast(&strings, &T::BinaryView).unwrap(), strings]);
    let mut columns: Vec<ArrayRef> = columns.collect();
    let inner = structs(vec![cast(&columns[15], &T::Utf8).unwrap(), columns[7].clone()], values, 3);
    columns.push(structs(vec![inner, columns[0].clone(), cast(&columns[15], &T::Binary).unwrap()], values, 5));
    RecordBatch::try_from_iter(columns.into_iter().enumerate().map(|(at, column)| (format!("c{at}"), column))).unwrap()
}

/// They are NULL where the value is a multiple of `null_at`.
fn structs(columns: Vec<ArrayRef>, values: &[Option<i64>], null_at: i64) -> ArrayRef {
    let fields =
        columns.iter().enumerate().map(|(at, own)| Field::new(format!("f{at}"), own.data_type().clone(), true));
    let valid = values.iter().map(|value| value.is_none_or(|value| value % null_at != 0));
    Arc::new(StructArray::new(fields.collect(), columns, Some(valid.collect())))
}

fn write(rows: &RecordBatch, properties: WriterPropertiesBuilder) -> Bytes {
    let mut writer = ArrowWriter::try_new(Vec::new(), rows.schema(), Some(properties.build())).unwrap();
    writer.write(rows).unwrap();
    writer.into_inner().unwrap().into()
}

fn footer(file: &Bytes, index: PageIndexPolicy) -> ParquetMetaData {
    ParquetMetaDataReader::new().with_page_index_policy(index).parse_and_finish(file).unwrap()
}

/// The wanted rows of the only row group.
fn read(
    file: &Bytes,
    footer: &ParquetMetaData,
    schema: SchemaRef,
    wanted: &BooleanArray,
    block: usize,
) -> Result<RecordBatch> {
    let selection = RowSelection::from_filters(std::slice::from_ref(wanted));
    let columns = FileColumns::find(footer, schema.clone()).unwrap();
    let request = columns.request(footer, 0, Some(&selection))?;
    let at = |offset: u64| usize::try_from(offset).unwrap();
    let parts = request.ranges().iter().map(|range| file.slice(at(range.start)..at(range.end))).collect();
    let live = selected_rows(&RowGroupAccess::Selection(selection), wanted.len());
    let mut selector = RowSelector::new(Box::new(request.into_decoder(parts)?), Arc::new([]), live);
    let (all, mut batches) = (Vec::from_iter(0..schema.fields().len()), Vec::new());
    for start in (0..wanted.len()).step_by(block) {
        let selected = selector.select(start..wanted.len().min(start + block), &all)?;
        if selected.count > 0 {
            batches.push(RecordBatch::try_new(schema.clone(), selected.arrays)?);
        }
    }
    selector.finish()?;
    Ok(concat_batches(&schema, &batches)?)
}

/// Runs of equal values, and single ones.
fn runs<T: Clone + std::fmt::Debug>(value: impl Strategy<Value = T>) -> impl Strategy<Value = Vec<T>> {
    let runs = prop::collection::vec((value, prop_oneof![9 => 1..3_usize, 1 => 8..90_usize]), 1..90);
    runs.prop_map(|runs| runs.into_iter().flat_map(|(value, length)| vec![value; length]).collect())
}

fn values() -> impl Strategy<Value = Vec<Option<i64>>> {
    prop_oneof![4 => runs(prop::option::of(-99..99_i64)), 3 => runs((-99..99_i64).prop_map(Some)), 1 => runs(Just(None))]
}

/// Both versions of pages, without a dictionary, with one, and with one that is given up.
fn properties() -> impl Strategy<Value = WriterPropertiesBuilder> {
    let dictionary_bytes = prop::sample::select(vec![0_usize, 60, 1 << 20]);
    (any::<[bool; 3]>(), dictionary_bytes, 5..400_usize).prop_map(
        |([is_new, is_compressed, has_runs], bytes, page_rows)| {
            WriterProperties::builder()
                .set_writer_version(if is_new { WriterVersion::PARQUET_2_0 } else { WriterVersion::PARQUET_1_0 })
                .set_compression(if is_compressed { Compression::SNAPPY } else { Compression::UNCOMPRESSED })
                .set_encoding(Encoding::PLAIN)
                .set_column_encoding("c0".into(), if has_runs { Encoding::RLE } else { Encoding::PLAIN })
                .set_dictionary_enabled(bytes > 0)
                .set_dictionary_page_size_limit(bytes.max(1))
                .set_write_batch_size(page_rows)
                .set_data_page_row_count_limit(page_rows)
        },
    )
}

proptest! {
    #![proptest_config(Config { cases: 96, rng_seed: RngSeed::Fixed(108), failure_persistence: None, ..Config::default() })]

    #[test]
    fn wanted_rows_are_those_that_were_written(
        values in values(), wanted in runs(any::<bool>()), properties in properties(), block in 20..300_usize,
    ) {
        let rows = every_type(&values);
        let file = write(&rows, properties);
        let wanted = BooleanArray::from(wanted.into_iter().cycle().take(values.len()).collect::<Vec<bool>>());
        for index in [PageIndexPolicy::Skip, PageIndexPolicy::Optional] {
            let found = read(&file, &footer(&file, index), rows.schema(), &wanted, block).unwrap();
            prop_assert_eq!(found, filter_record_batch(&rows, &wanted).unwrap());
        }
    }

    #[test]
    fn a_damaged_page_gives_valid_arrays_or_an_error_of_parquet(
        values in values(), properties in properties(), column in 0..17_usize, changes in any::<[(usize, u8); 24]>(),
        wanted in prop_oneof![Just(vec![true]), runs(any::<bool>())],
        index in prop::sample::select(vec![PageIndexPolicy::Skip, PageIndexPolicy::Optional]),
    ) {
        let rows = every_type(&values).project(&[column]).unwrap();
        let file = write(&rows, properties);
        let footer = footer(&file, index);
        let wanted = BooleanArray::from(wanted.into_iter().cycle().take(values.len()).collect::<Vec<bool>>());
        for (position, byte) in changes {
            let mut bytes = file.to_vec();
            bytes[4 + position % usize::try_from(footer.row_group(0).compressed_size()).unwrap()] = byte;
            match read(&bytes.into(), &footer, rows.schema(), &wanted, 100) {
                Ok(found) => found.column(0).to_data().validate_full().unwrap(),
                Err(error) => prop_assert!(lake_engine_base::error::damage(&error).is_some(), "{error}"),
            }
        }
    }
}

#[test]
fn timestamps_of_96_bits_are_microseconds_and_a_missing_column_is_null() {
    let message = Arc::new(parse_message_type("message m { required int96 at; }").unwrap());
    let mut writer = SerializedFileWriter::new(Vec::new(), message, Arc::default()).unwrap();
    let written =
        [[1_999, 0, 2_440_588], [5, 20_000, 1_721_426], [0, 1, 5_373_484]].map(|parts| Int96::from(parts.to_vec()));
    let mut group = writer.next_row_group().unwrap();
    let mut column = group.next_column().unwrap().unwrap();
    column.typed::<Int96Type>().write_batch(&written, None, None).unwrap();
    column.close().unwrap();
    group.close().unwrap();
    let file = Bytes::from(writer.into_inner().unwrap());
    let instant = DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into()));
    let schema = Arc::new(Schema::new(["at", "added"].map(|name| Field::new(name, instant.clone(), true)).to_vec()));
    let found = read(&file, &footer(&file, PageIndexPolicy::Skip), schema, &vec![true; 3].into(), 2).unwrap();
    let expected = Int64Array::from_iter_values(written.iter().map(Int96::to_micros));
    assert_eq!(found.columns(), [cast(&expected, &instant).unwrap(), new_null_array(&instant, 3)]);
}

#[test]
fn structs_have_the_wanted_fields_whatever_the_file_has() {
    let numbers = |values: Vec<Option<i64>>| Arc::new(Int64Array::from(values)) as ArrayRef;
    let field = |name: &str, is_nullable| Field::new(name, DataType::Int64, is_nullable);
    let valid = || Some(vec![true, false, true].into());
    let columns = vec![numbers(vec![None, None, Some(1)]), numbers(vec![Some(2), None, Some(3)])];
    let written = StructArray::new(vec![field("unread", true), field("required", false)].into(), columns, valid());
    let file = write(
        &RecordBatch::try_from_iter([("s", Arc::new(written) as ArrayRef)]).unwrap(),
        WriterProperties::builder(),
    );
    let footer = footer(&file, PageIndexPolicy::Skip);
    let schema = |names: &[&str]| {
        let fields: Fields = names.iter().map(|name| field(name, true)).collect();
        Arc::new(Schema::new(vec![Field::new_struct("s", fields, true)]))
    };
    let found = read(&file, &footer, schema(&["added", "required"]), &vec![true; 3].into(), 2).unwrap();
    let found = found.column(0).as_struct();
    assert_eq!(found.columns(), [numbers(vec![None; 3]), numbers(vec![Some(2), None, Some(3)])]);
    assert_eq!(found.nulls().cloned(), valid());
    for names in [&["added"][..], &["required", "UNREAD"]] {
        assert!(FileColumns::find(&footer, schema(names)).is_none(), "{names:?}");
    }
}

#[test]
fn casts_and_other_encodings_are_left_to_the_reader_of_parquet() {
    let rows = every_type(&[Some(1)]).project(&[3]).unwrap();
    let finds = |encoding: Encoding, wanted: DataType| {
        let file = write(&rows, WriterProperties::builder().set_dictionary_enabled(false).set_encoding(encoding));
        let schema = Arc::new(Schema::new(vec![Field::new("c3", wanted, true)]));
        FileColumns::find(&footer(&file, PageIndexPolicy::Skip), schema).is_some()
    };
    assert!(finds(Encoding::PLAIN, DataType::Int32));
    assert!(!finds(Encoding::PLAIN, DataType::Int64));
    assert!(!finds(Encoding::DELTA_BINARY_PACKED, DataType::Int32));
}

#[test]
fn a_header_of_another_type_of_page_is_an_error() {
    let rows = every_type(&[Some(1)]).project(&[3]).unwrap();
    let file = write(&rows, WriterProperties::builder());
    let mut bytes = file.to_vec();
    bytes[5] = 0;
    let footer = footer(&file, PageIndexPolicy::Skip);
    let error = read(&bytes.into(), &footer, rows.schema(), &vec![true].into(), 1).unwrap_err();
    assert!(error.to_string().contains("header cannot be read"), "{error}");
}

#[test]
fn a_wrong_count_in_a_skipped_page_is_an_error() {
    let rows = every_type(&Vec::from_iter((0..30).map(Some))).project(&[3]).unwrap();
    let properties = WriterProperties::builder().set_dictionary_enabled(false);
    let file = write(&rows, properties.set_write_batch_size(10).set_data_page_row_count_limit(10));
    let wanted = BooleanArray::from(Vec::from_iter((0..30).map(|row| row == 15)));
    // Thrift writes the number doubled, after the headers of its struct and its field.
    let position = file.windows(3).position(|bytes| bytes == [0x2c, 0x15, 20]).unwrap() + 2;
    for (count, problem) in [(9, "fewer rows"), (11, "more rows")] {
        let mut bytes = file.to_vec();
        bytes[position] = 2 * count;
        let error = read(&bytes.into(), &footer(&file, PageIndexPolicy::Skip), rows.schema(), &wanted, 20).unwrap_err();
        assert!(error.to_string().contains(problem), "{error}");
    }
}

//! Files of our writer, as Parquet's reader sees them and beside those of delta-rs.

use arrow::array::{
    Array, ArrayRef, AsArray, BinaryArray, BooleanArray, Date32Array, Decimal128Array, Float32Array, Int16Array,
    Int32Array, Int64Array, ListArray, StringArray, StructArray, TimestampMicrosecondArray,
};
use arrow::buffer::OffsetBuffer;
use arrow::compute::{cast, concat_batches, max_string, min_string};
use arrow::datatypes::{DataType, Field};
use bytes::Bytes;
use delta_kernel::table_properties::DataSkippingNumIndexedCols;
use deltalake_core::datafile::writer::{PartitionWriter, PartitionWriterConfig};
use object_store::ObjectStoreExt;
use object_store::memory::InMemory;
use parquet::arrow::arrow_reader::{ArrowReaderOptions, ParquetRecordBatchReaderBuilder, RowSelection, RowSelector};
use parquet::basic::Compression;
use parquet::file::metadata::PageIndexPolicy;
use parquet::file::page_index::column_index::ColumnIndexMetaData;
use parquet::file::properties::WriterPropertiesBuilder;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::Value;

use super::*;
use crate::write::statistics::{NaNs, trimmed};

fn snappy() -> WriterPropertiesBuilder {
    WriterProperties::builder().set_compression(Compression::SNAPPY)
}

fn batch(columns: Vec<(&str, ArrayRef)>) -> RecordBatch {
    RecordBatch::try_from_iter(columns).unwrap()
}

/// A column of each type, made of these numbers. Those without NULL are not nullable.
fn every_type(numbers: &[Option<i16>]) -> RecordBatch {
    let each = || numbers.iter().map(|number| number.map(i64::from));
    let decimals = |precision: u8, scale: i8| -> ArrayRef {
        let values: Decimal128Array = each().map(|number| number.map(i128::from)).collect();
        Arc::new(values.with_precision_and_scale(precision, scale).unwrap())
    };
    let texts = |spell: fn(i64) -> String| -> ArrayRef {
        Arc::new(each().map(|number| number.map(spell)).collect::<StringArray>())
    };
    let narrow: Vec<Option<i32>> = numbers.iter().map(|number| number.map(i32::from)).collect();
    let times: TimestampMicrosecondArray = each().map(|number| number.map(|number| number * 250_000)).collect();
    let bytes: BinaryArray = each().map(|number| number.map(i64::to_le_bytes)).collect();
    let truths: BooleanArray = each().map(|number| number.map(|number| number > 0)).collect();
    let floats: Float32Array = numbers.iter().map(|number| number.map(|number| f32::from(number) / 10.0)).collect();
    batch(vec![
        ("short", texts(|number| if number == 0 { String::new() } else { number.to_string() })),
        ("long", texts(|number| format!("the same beginning, {number}, {}", "äö".repeat(20)))),
        ("i16", Arc::new(Int16Array::from(numbers.to_vec()))),
        ("i32", Arc::new(Int32Array::from(narrow.clone()))),
        ("i64", Arc::new(each().map(|number| number.map(|number| number << 40)).collect::<Int64Array>())),
        ("day", Arc::new(Date32Array::from(narrow))),
        ("wall", Arc::new(times.clone())),
        ("instant", Arc::new(times.with_timezone("UTC"))),
        ("d9", decimals(9, 0)),
        ("d15", decimals(15, 2)),
        ("d30", decimals(30, 4)),
        ("bytes", Arc::new(bytes)),
        ("truth", Arc::new(truths)),
        ("f64", cast(&floats, &DataType::Float64).unwrap()),
        ("f32", Arc::new(floats)),
    ])
}

/// The same, also as fields of structs that are NULL at two levels, before and behind a list.
fn every_shape(numbers: &[Option<i16>]) -> RecordBatch {
    let flat = every_type(numbers);
    let structs = |rows: RecordBatch, null_at: i16| -> ArrayRef {
        let (fields, columns, _) = StructArray::from(rows).into_parts();
        let valid = numbers.iter().map(|number| number.is_none_or(|number| number % null_at != 0));
        Arc::new(StructArray::new(fields, columns, Some(valid.collect())))
    };
    let items = structs(flat.project(&[0, 4]).unwrap(), 7);
    let item = Arc::new(Field::new("element", items.data_type().clone(), true));
    let lists: ArrayRef =
        Arc::new(ListArray::new(item, OffsetBuffer::from_lengths(vec![1; numbers.len()]), items, None));
    let outer = batch(vec![("lists", lists), ("inner", structs(flat.clone(), 3)), ("last", flat.column(3).clone())]);
    let names = flat.schema_ref().fields().iter().map(|field| field.name().as_str());
    batch([("outer", structs(outer, 5))].into_iter().chain(names.zip(flat.columns().to_vec())).collect())
}

/// The file of the rows, which arrive in slices. Every other slice has its texts as views.
fn file_of(rows: &RecordBatch, slice_rows: usize, properties: WriterPropertiesBuilder) -> Bytes {
    let mut encoder = FileEncoder::new(rows.schema(), properties.build()).unwrap();
    let viewed = rows.schema_ref().fields().iter().zip(rows.columns()).map(|(field, column)| {
        let is_text = *column.data_type() == DataType::Utf8;
        (field.name().as_str(), if is_text { cast(column, &DataType::Utf8View).unwrap() } else { column.clone() })
    });
    let (viewed, mut file) = (batch(viewed.collect()), Vec::<u8>::new());
    for (turn, start) in (0..rows.num_rows()).step_by(slice_rows).enumerate() {
        let from = if turn.is_multiple_of(2) { &viewed } else { rows };
        let slice = from.slice(start, slice_rows.min(rows.num_rows() - start));
        futures::executor::block_on(encode_in_parallel(&mut encoder, slice, 1)).unwrap();
        file.extend_from_slice(&encoder.take().concat());
    }
    encoder.finish().unwrap();
    file.extend_from_slice(&encoder.take().concat());
    assert_eq!(file.len(), encoder.bytes());
    Bytes::from(file)
}

fn reader(file: Bytes) -> ParquetRecordBatchReaderBuilder<Bytes> {
    let options = ArrowReaderOptions::new().with_page_index_policy(PageIndexPolicy::Required);
    ParquetRecordBatchReaderBuilder::try_new_with_options(file, options).unwrap()
}

fn read(reader: ParquetRecordBatchReaderBuilder<Bytes>) -> RecordBatch {
    let schema = reader.schema().clone();
    let batches: Vec<RecordBatch> = reader.build().unwrap().map(|batch| batch.unwrap()).collect();
    concat_batches(&schema, &batches).unwrap()
}

fn writer(store: &Arc<InMemory>, rows: &RecordBatch, file_bytes: u64) -> DataFileWriter {
    DataFileWriter::new(Series {
        store: store.clone(),
        folder: Path::from("ours"),
        partition_values: HashMap::new(),
        schema: rows.schema(),
        properties: snappy().build(),
        extension: ".snappy.parquet",
        file_bytes,
        indexed_columns: usize::MAX,
        threads: 3,
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(60), cases: 48, ..ProptestConfig::default() })]

    #[test]
    fn rows_of_every_type_come_back(
        runs in prop::collection::vec(
            (prop::option::weighted(0.9, -300_i16..300), prop_oneof![Just(1_usize), 1_usize..70]),
            1..40,
        ),
        slice_rows in 1_usize..400,
        group_rows in 100_usize..900,
        has_dictionaries in any::<bool>(),
        codec in prop_oneof![4 => Just(Compression::SNAPPY), 1 => Just(Compression::LZ4_RAW)],
    ) {
        let numbers: Vec<Option<i16>> = runs.into_iter().flat_map(|(number, length)| vec![number; length]).collect();
        let rows = every_shape(&numbers);
        let properties = snappy().set_compression(codec).set_max_row_group_row_count(Some(group_rows)).set_dictionary_enabled(has_dictionaries);
        let file = reader(file_of(&rows, slice_rows, properties));
        prop_assert_eq!(file.metadata().num_row_groups(), numbers.len().div_ceil(group_rows));
        let found = read(file);
        prop_assert_eq!(found.columns(), rows.columns());
    }
}

#[test]
fn a_full_dictionary_is_followed_by_plain_pages_that_can_be_skipped() {
    let text = |row: u64| (row % 1000 != 7).then(|| format!("{:x} is a text of some length", row * 7919 % 65_521));
    let texts: StringArray = (0..50_000).map(text).collect();
    let numbers = Int64Array::from_iter_values((0..50_000).map(|row: i64| row % 30_000));
    let rows = batch(vec![("text", Arc::new(texts.clone())), ("n", Arc::new(numbers))]);
    let file = file_of(&rows, 8192, snappy());
    assert_eq!(read(reader(file.clone())).columns(), rows.columns());
    let some = RowSelection::from(vec![RowSelector::skip(45_000), RowSelector::select(5000)]);
    assert_eq!(read(reader(file.clone()).with_row_selection(some)).columns(), rows.slice(45_000, 5000).columns());

    let footer = reader(file).metadata().clone();
    let pages = footer.offset_index().unwrap()[0][0].page_locations();
    assert!(pages.len() > 4, "{} pages", pages.len());
    let ColumnIndexMetaData::BYTE_ARRAY(index) = &footer.column_index().unwrap()[0][0] else { panic!("no index") };
    let starts: Vec<usize> = pages.iter().map(|page| usize::try_from(page.first_row_index).unwrap()).collect();
    for (page, start) in starts.iter().enumerate() {
        let values = texts.slice(*start, starts.get(page + 1).unwrap_or(&50_000) - start);
        assert_eq!(index.min_value(page), min_string(&values).map(str::as_bytes));
        assert_eq!(index.max_value(page), max_string(&values).map(str::as_bytes));
    }
}

#[test]
fn doubles_have_the_bounds_of_parquets_own_writer_and_none_beside_nan() {
    let bounds = |file: Bytes| {
        let footer = reader(file).metadata().clone();
        let known = footer.row_group(0).column(0).statistics().unwrap();
        [known.min_bytes_opt(), known.max_bytes_opt()].map(|bound| bound.map(<[u8]>::to_vec))
    };
    let column = |values: &[f64]| batch(vec![("x", Arc::new(arrow::array::Float64Array::from(values.to_vec())))]);
    for values in [&[0.0, 2.5][..], &[-0.0, -2.5, -1.0], &[0.0], &[f64::INFINITY, f64::NEG_INFINITY], &[5e-324, 1.0]] {
        let rows = column(values);
        let mut theirs = parquet::arrow::ArrowWriter::try_new(Vec::new(), rows.schema(), None).unwrap();
        theirs.write(&rows).unwrap();
        assert_eq!(bounds(file_of(&rows, 2, snappy())), bounds(theirs.into_inner().unwrap().into()), "{values:?}");
    }
    let page_of_nan = [vec![f64::NAN; 30_000], vec![1.0]].concat();
    for values in [&[1.0, -f64::NAN][..], &[f64::NAN], &page_of_nan] {
        let file = file_of(&column(values), 8192, snappy());
        assert_eq!(bounds(file.clone()), [None, None]);
        assert_eq!(read(reader(file)).columns(), column(values).columns());
    }
}

#[test]
fn long_texts_end_pages_and_row_groups_early() {
    let texts = StringArray::from_iter_values((0..60).map(|row| format!("{row} {}", "x".repeat(100_000))));
    let rows = batch(vec![("text", Arc::new(texts))]);
    let file = reader(file_of(&rows, 20, snappy().set_max_row_group_bytes(Some(1 << 20))));
    assert!(file.metadata().num_row_groups() > 1);
    assert!(file.metadata().offset_index().unwrap()[0][0].page_locations().len() > 2);
    assert_eq!(read(file).column(0).as_string::<i32>(), rows.column(0).as_string::<i32>());
}

#[tokio::test]
async fn the_log_gets_the_statistics_of_delta_rs() {
    let store = Arc::new(InMemory::new());
    for numbers in [vec![Some(-3), None, Some(0), Some(20_000), Some(17)], vec![Some(4)], vec![None, None]] {
        let rows = every_shape(&numbers);
        let mut ours = writer(&store, &rows, 1 << 20);
        ours.write(&rows).await.unwrap();
        let (values, properties) = (indexmap::IndexMap::new(), Some(snappy().build()));
        let config = PartitionWriterConfig::try_new(rows.schema(), values, properties, None, None, None, None).unwrap();
        let all = DataSkippingNumIndexedCols::AllColumns;
        let mut theirs = PartitionWriter::try_with_config(store.clone(), config, all, None).unwrap();
        theirs.write(&rows).await.unwrap();
        let logged = |adds: Vec<Add>| -> Value {
            let text = trimmed(adds[0].stats.as_ref().unwrap(), rows.schema_ref(), &NaNs::default(), None).unwrap();
            serde_json::from_str(&text).unwrap()
        };
        assert_eq!(logged(ours.close().await.unwrap()), logged(theirs.close().await.unwrap()));
    }
}

#[tokio::test]
async fn files_end_at_their_size_and_all_are_stored() {
    let store = Arc::new(InMemory::new());
    let rows = batch(vec![("n", Arc::new(Int64Array::from_iter_values(0..20_000)))]);
    let mut ours = writer(&store, &rows, 1000);
    ours.write(&rows).await.unwrap();
    let mut parts = Vec::new();
    for add in ours.close().await.unwrap() {
        let file = store.get(&Path::from(add.path)).await.unwrap().bytes().await.unwrap();
        assert_eq!(i64::try_from(file.len()).unwrap(), add.size);
        parts.push(read(reader(file)));
    }
    assert_eq!(parts.len(), 3);
    assert_eq!(concat_batches(rows.schema_ref(), &parts).unwrap().columns(), rows.columns());
}

#[tokio::test(flavor = "multi_thread")]
async fn several_threads_write_the_bytes_of_one() {
    let rows = every_shape(&Vec::from_iter((-2_500..2_500).map(|number| (number % 11 != 0).then_some(number))));
    let mut files = Vec::new();
    for threads in [1, 3] {
        let properties = snappy().set_max_row_group_row_count(Some(3_000)).build();
        let mut encoder = FileEncoder::new(rows.schema(), properties).unwrap();
        encode_in_parallel(&mut encoder, rows.clone(), threads).await.unwrap();
        encoder.finish().unwrap();
        files.push(encoder.take().concat());
    }
    assert!(files[0] == files[1]);
}

#[tokio::test]
async fn rows_that_cannot_be_encoded_are_not_called_a_bad_file() {
    let store = Arc::new(InMemory::new());
    let mut ours = writer(&store, &every_type(&[Some(1)]), 1000);
    let error = ours.write(&every_type(&[None])).await.unwrap_err();
    assert_eq!(error.class(), lake_proto::ErrorClass::Internal, "{error}");
}

//! Functions that hash. `md5` is DataFusion's. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, BinaryArray, Int64Array, ListArray, StructArray};
use arrow::compute::{cast, is_null, nullif};
use arrow::datatypes::{DataType, Field, Int32Type, TimeUnit};
use datafusion::common::cast::{
    as_binary_view_array, as_decimal128_array, as_float32_array, as_float64_array, as_int32_array, as_int64_array,
    as_list_array, as_string_view_array, as_struct_array,
};
use datafusion::common::not_impl_err;
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use datafusion_spark::function::hash;
use lake_engine_base::sql_type::sql_type;

use super::arguments::{Kind, takes};
use super::function::{function, gives};
use super::renamed::renamed_with;

/// What a hash begins with.
const SEED: u32 = 42;
/// Decimals of so many digits are hashed as a `bigint`.
const DIGITS_OF_A_LONG: u8 = 18;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![
        renamed_with("crc32", takes(1, &[Kind::Binary]), &hash::crc32()),
        renamed_with("sha1 sha", takes(1, &[Kind::Binary]), &hash::sha1()),
        renamed_with("sha2", takes(2, &[Kind::Binary, Kind::Int]), &hash::sha2()),
        function("xxhash64", takes_hashed, gives(DataType::Int64), |call| {
            call.passed_as(&hash::xxhash64(), with_plain_decimals)
        }),
        function("hash", takes_hashed, gives(DataType::Int32), |call| {
            let columns: Vec<ArrayRef> = (0..call.len()).map(|at| call.array(at)).collect::<Result<_>>()?;
            let hashers: Vec<Hasher> = columns.iter().map(|column| hasher(column)).collect::<Result<_>>()?;
            let hash = |row| hashers.iter().fold(SEED, |hash, hasher| hasher(row, hash));
            Ok(call.find::<Int32Type>(|row| Some(hash(row).cast_signed())))
        }),
    ]
}

/// Times count in microseconds, decimals have one width.
fn takes_hashed(types: &[DataType]) -> Result<Vec<DataType>> {
    let taken = |kind: &DataType| match kind {
        DataType::Timestamp(_, zone) => DataType::Timestamp(TimeUnit::Microsecond, zone.clone()),
        DataType::Decimal32(precision, scale) | DataType::Decimal64(precision, scale) => {
            DataType::Decimal128(*precision, *scale)
        }
        other => other.clone(),
    };
    Ok(types.iter().map(taken).collect())
}

/// Decimals as the numbers or bytes that Spark hashes for them, also within other values.
fn with_plain_decimals(values: ArrayRef) -> Result<ArrayRef> {
    let retyped = |field: &Field, values: &ArrayRef| Arc::new(field.clone().with_data_type(values.data_type().clone()));
    Ok(match values.data_type() {
        DataType::Decimal128(precision, _) if *precision <= DIGITS_OF_A_LONG => Arc::new(
            as_decimal128_array(&values)?.iter().map(|value| i64::try_from(value?).ok()).collect::<Int64Array>(),
        ),
        DataType::Decimal128(..) => {
            let bytes = |value: Option<i128>| Some(shortest(&value?.to_be_bytes()).to_vec());
            Arc::new(as_decimal128_array(&values)?.iter().map(bytes).collect::<BinaryArray>())
        }
        DataType::List(_) => {
            let (item, offsets, items, nulls) = as_list_array(&values)?.clone().into_parts();
            let items = with_plain_decimals(items)?;
            Arc::new(ListArray::try_new(retyped(&item, &items), offsets, items, nulls)?)
        }
        DataType::Struct(fields) => {
            let structs = as_struct_array(&values)?;
            // The fields of a NULL may have any values, and the kernel hashes them.
            let are_null = is_null(structs)?;
            let plain = |column: &ArrayRef| match column.data_type() {
                DataType::Null => Ok(column.clone()),
                _ => with_plain_decimals(nullif(column, &are_null)?),
            };
            let columns = structs.columns().iter().map(plain).collect::<Result<Vec<_>>>()?;
            let fields = fields
                .iter()
                .zip(&columns)
                .map(|(field, column)| retyped(&field.as_ref().clone().with_nullable(true), column));
            Arc::new(StructArray::try_new_with_length(
                fields.collect(),
                columns,
                structs.nulls().cloned(),
                structs.len(),
            )?)
        }
        _ => values,
    })
}

/// The hash of the value in a row, given that of what comes before it. NULL changes nothing.
type Hasher = Box<dyn Fn(usize, u32) -> u32>;

fn hasher(array: &dyn Array) -> Result<Hasher> {
    Ok(match array.data_type() {
        DataType::Null => Box::new(|_, seed| seed),
        DataType::Boolean | DataType::Int8 | DataType::Int16 | DataType::Int32 | DataType::Date32 => {
            let values = as_int32_array(&cast(array, &DataType::Int32)?)?.clone();
            of_values(values, |values, row, seed| of_int(values.value(row), seed))
        }
        DataType::Int64 | DataType::Timestamp(..) | DataType::Duration(_) | DataType::Time64(_) => {
            let values = as_int64_array(&cast(array, &DataType::Int64)?)?.clone();
            of_values(values, |values, row, seed| of_long(values.value(row), seed))
        }
        // 0 and -0 are one number: their sum with 0 is 0. So are all NaN.
        DataType::Float32 => of_values(as_float32_array(array)?.clone(), |values, row, seed| {
            let value = if values.value(row).is_nan() { f32::NAN } else { values.value(row) + 0.0 };
            of_int(value.to_bits().cast_signed(), seed)
        }),
        DataType::Float64 => of_values(as_float64_array(array)?.clone(), |values, row, seed| {
            let value = if values.value(row).is_nan() { f64::NAN } else { values.value(row) + 0.0 };
            of_long(value.to_bits().cast_signed(), seed)
        }),
        DataType::Decimal128(precision, _) => {
            let is_short = *precision <= DIGITS_OF_A_LONG;
            of_values(as_decimal128_array(array)?.clone(), move |values, row, seed| {
                match i64::try_from(values.value(row)) {
                    Ok(value) if is_short => of_long(value, seed),
                    _ => of_bytes(shortest(&values.value(row).to_be_bytes()), seed),
                }
            })
        }
        DataType::Utf8 | DataType::LargeUtf8 | DataType::Utf8View => {
            let values = as_string_view_array(&cast(array, &DataType::Utf8View)?)?.clone();
            of_values(values, |values, row, seed| of_bytes(values.value(row).as_bytes(), seed))
        }
        DataType::Binary | DataType::LargeBinary | DataType::BinaryView => {
            let values = as_binary_view_array(&cast(array, &DataType::BinaryView)?)?.clone();
            of_values(values, |values, row, seed| of_bytes(values.value(row), seed))
        }
        DataType::List(_) => {
            let lists = as_list_array(array)?.clone();
            let items = hasher(lists.values())?;
            of_values(lists, move |lists, row, seed| {
                let range = lists.value_offsets().get(row).zip(lists.value_offsets().get(row + 1));
                let range = range.map_or(0..0, |(start, end)| *start..*end);
                range.filter_map(|item| usize::try_from(item).ok()).fold(seed, |seed, item| items(item, seed))
            })
        }
        DataType::Struct(_) => {
            let structs = as_struct_array(array)?.clone();
            let fields = structs.columns().iter().map(|field| hasher(field)).collect::<Result<Vec<_>>>()?;
            of_values(structs, move |_, row, seed| fields.iter().fold(seed, |seed, field| field(row, seed)))
        }
        other => return not_impl_err!("the hash of {}", sql_type(other)),
    })
}

fn of_values<A: Array + 'static>(values: A, hash: impl Fn(&A, usize, u32) -> u32 + 'static) -> Hasher {
    Box::new(move |row, seed| if values.is_valid(row) { hash(&values, row, seed) } else { seed })
}

/// As few bytes as have the same value.
fn shortest(mut bytes: &[u8]) -> &[u8] {
    while let [first, second, ..] = bytes
        && (*first == 0 && *second < 128 || *first == 255 && *second >= 128)
    {
        bytes = bytes.get(1..).unwrap_or_default();
    }
    bytes
}

fn of_int(value: i32, seed: u32) -> u32 {
    finish(mix(seed, value.cast_unsigned()), 4)
}

fn of_long(value: i64, seed: u32) -> u32 {
    let [a, b, c, d, e, f, g, h] = value.to_le_bytes();
    finish(mix(mix(seed, u32::from_le_bytes([a, b, c, d])), u32::from_le_bytes([e, f, g, h])), 8)
}

/// Bytes that are left after words are words themselves, with their sign.
pub(super) fn of_bytes(bytes: &[u8], seed: u32) -> u32 {
    let (words, rest) = bytes.as_chunks::<4>();
    let hash = words.iter().fold(seed, |hash, word| mix(hash, u32::from_le_bytes(*word)));
    let hash = rest.iter().fold(hash, |hash, byte| mix(hash, i32::from(byte.cast_signed()).cast_unsigned()));
    finish(hash, u32::try_from(bytes.len()).unwrap_or(u32::MAX))
}

/// A step of MurmurHash 3 for 32 bits.
fn mix(hash: u32, word: u32) -> u32 {
    let word = word.wrapping_mul(0xcc9e_2d51).rotate_left(15).wrapping_mul(0x1b87_3593);
    (hash ^ word).rotate_left(13).wrapping_mul(5).wrapping_add(0xe654_6b64)
}

fn finish(hash: u32, length: u32) -> u32 {
    let hash = hash ^ length;
    let hash = (hash ^ (hash >> 16)).wrapping_mul(0x85eb_ca6b);
    let hash = (hash ^ (hash >> 13)).wrapping_mul(0xc2b2_ae35);
    hash ^ (hash >> 16)
}

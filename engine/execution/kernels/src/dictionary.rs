//! Strings that repeat, as codes. Pure.

use arrow::array::{Array, ArrayRef, AsArray, BinaryViewArray, UInt32Array};
use arrow::datatypes::DataType;
use hashbrown::HashMap;

/// Views get a dictionary when each entry stands for so many rows on average.
const ROWS_PER_ENTRY: usize = 4;
/// A column that begins with so many different strings is taken to have too many.
const MAX_LEADING_ENTRIES: usize = 256;
/// Codes are cached by their views, so that most strings are neither read nor hashed.
const CACHE_BITS: u32 = 10;
/// No valid view has these lengths.
const NULL_VIEW: u128 = u128::MAX;
const NO_VIEW: u128 = u128::MAX - 1;

/// The first row of each distinct string, and the position of every row's string among these. `None` when there are too many,
/// and for other types than views.
pub fn encode(column: &ArrayRef) -> Option<(UInt32Array, Vec<i16>)> {
    let strings: BinaryViewArray = match column.data_type() {
        _ if column.len() < ROWS_PER_ENTRY => return None,
        DataType::Utf8View => column.as_string_view().clone().to_binary_view(),
        DataType::BinaryView => column.as_binary_view().clone(),
        _ => return None,
    };
    let nulls = strings.nulls();
    let mut cache = vec![(NO_VIEW, 0_i16); 1 << CACHE_BITS];
    let mut known: HashMap<Option<&[u8]>, i16> = HashMap::with_capacity(MAX_LEADING_ENTRIES);
    let mut first_rows: Vec<u32> = Vec::new();
    let mut codes = vec![0_i16; strings.len()];
    for (row, (view, code)) in strings.views().iter().zip(&mut codes).enumerate() {
        let view = if nulls.is_some_and(|nulls| nulls.is_null(row)) { NULL_VIEW } else { *view };
        let cached = &mut cache[slot(view)];
        if cached.0 != view {
            let entries = first_rows.len();
            let next = i16::try_from(entries).ok()?;
            *cached = (view, *known.entry((view != NULL_VIEW).then(|| strings.value(row))).or_insert(next));
            if cached.1 == next {
                if entries >= strings.len() / ROWS_PER_ENTRY || (entries == row && row >= MAX_LEADING_ENTRIES) {
                    return None;
                }
                first_rows.push(u32::try_from(row).ok()?);
            }
        }
        *code = cached.1;
    }
    Some((UInt32Array::from(first_rows), codes))
}

#[expect(clippy::cast_possible_truncation, reason = "a hash")]
fn slot(view: u128) -> usize {
    let folded = (view as u64).rotate_left(32) ^ ((view >> 64) as u64).rotate_left(7);
    (folded.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (u64::BITS - CACHE_BITS)) as usize
}

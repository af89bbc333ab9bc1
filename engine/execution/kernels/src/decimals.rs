//! Sums and products of decimals that fit into 64 bits. Nothing can overflow, so nothing is checked for a row. Pure.

/// One side of an operator.
#[derive(Debug, Clone, Copy)]
pub enum Side<'a> {
    /// A value for each row.
    Many(&'a [i128]),
    /// One value for all rows.
    One(i128),
}

/// `left * left_factor + right * right_factor`. `None` when a value does not fit into 64 bits, or no side has rows.
/// A factor must not be `i64::MIN`.
pub fn sums(left: Side<'_>, left_factor: i64, right: Side<'_>, right_factor: i64) -> Option<Vec<i128>> {
    each(left, right, |left, right| wide(left, left_factor) + wide(right, right_factor))
}

/// `left * right`. `None` when a value does not fit into 64 bits, or no side has rows.
pub fn products(left: Side<'_>, right: Side<'_>) -> Option<Vec<i128>> {
    each(left, right, wide)
}

/// The product, which always fits.
fn wide(left: i64, right: i64) -> i128 {
    i128::from(left) * i128::from(right)
}

#[expect(clippy::cast_possible_truncation, reason = "what is cut off is collected and checked")]
fn each(left: Side<'_>, right: Side<'_>, compute: impl Fn(i64, i64) -> i128) -> Option<Vec<i128>> {
    let mut lost = 0_i64;
    let mut narrow = |value: i128| {
        let low = value as i64;
        lost |= ((value >> 64) as i64) ^ (low >> 63);
        low
    };
    let values: Vec<i128> = match (left, right) {
        (Side::Many(left), Side::Many(right)) => {
            left.iter().zip(right).map(|(left, right)| compute(narrow(*left), narrow(*right))).collect()
        }
        (Side::Many(left), Side::One(right)) => {
            let right = narrow(right);
            left.iter().map(|left| compute(narrow(*left), right)).collect()
        }
        (Side::One(left), Side::Many(right)) => {
            let left = narrow(left);
            right.iter().map(|right| compute(left, narrow(*right))).collect()
        }
        (Side::One(_), Side::One(_)) => return None,
    };
    (lost == 0).then_some(values)
}

//! Small whole numbers in as few bytes as they need, and the loops over them. Pure.

use arrow::buffer::ScalarBuffer;
use arrow::datatypes::ArrowNativeType;

use super::Rows;
use crate::simd::vectorize;

/// A type of whole numbers. Loops compute in 128 bits, of which the compiler keeps those that the result has.
pub(super) trait Whole: ArrowNativeType + Ord {
    fn wide(self) -> i128;

    /// The lowest bits of `wide`.
    fn cut(wide: i128) -> Self;
}

macro_rules! whole {
    ($($kind:ty),*) => {$(
        impl Whole for $kind {
            #[inline]
            fn wide(self) -> i128 {
                i128::from(self)
            }

            #[inline]
            #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it is asked to cut")]
            fn cut(wide: i128) -> Self {
                wide as Self
            }
        }
    )*};
}

whole!(u8, u16, u32, u64, i8, i16, i32, i64);

impl Whole for i128 {
    #[inline]
    fn wide(self) -> i128 {
        self
    }

    #[inline]
    fn cut(wide: i128) -> Self {
        wide
    }
}

/// One code for each row.
#[derive(Debug)]
pub(super) enum Codes {
    U8(ScalarBuffer<u8>),
    U16(ScalarBuffer<u16>),
    U32(ScalarBuffer<u32>),
    U64(ScalarBuffer<u64>),
}

/// `$body` with `$name` as the buffer of codes, whatever their width is.
macro_rules! with_codes {
    ($codes:expr, $name:ident => $body:expr) => {
        match $codes {
            Codes::U8($name) => $body,
            Codes::U16($name) => $body,
            Codes::U32($name) => $body,
            Codes::U64($name) => $body,
        }
    };
}

impl Codes {
    /// The distances of `values` from `least`, none of which is above `span`.
    pub(super) fn new<T: Whole>(values: &[T], least: i128, span: u64) -> Self {
        match span {
            0..=0xff => Self::U8(narrowed(values, least)),
            0x100..=0xffff => Self::U16(narrowed(values, least)),
            0x1_0000..=0xffff_ffff => Self::U32(narrowed(values, least)),
            _ => Self::U64(narrowed(values, least)),
        }
    }

    pub(super) fn bytes(&self) -> usize {
        with_codes!(self, codes => codes.inner().capacity())
    }

    /// Appends `least` plus the code of each of `rows` to `values`.
    pub(super) fn widen<T: Whole>(&self, least: i128, rows: &Rows, values: &mut Vec<T>) {
        with_codes!(self, codes => widen(&codes[..], least, rows, values));
    }

    /// Clears the marks of rows whose code is not from `from` to `to`. Both fit the width of the codes.
    pub(super) fn keep_between(&self, from: i128, to: i128, marks: &mut [u8]) {
        with_codes!(self, codes => keep_between(&codes[..], from, to, marks));
    }

    /// Clears the marks of rows whose code is the place of a 0 in `wanted`.
    pub(super) fn keep_wanted(&self, wanted: &[u8], marks: &mut [u8]) {
        with_codes!(self, codes => keep_wanted(&codes[..], wanted, marks));
    }
}

fn narrowed<T: Whole, C: Whole>(values: &[T], least: i128) -> ScalarBuffer<C> {
    vectorize!(values.iter().map(|value| C::cut(value.wide().wrapping_sub(least))).collect::<Vec<C>>()).into()
}

fn widen<C: Whole, T: Whole>(codes: &[C], least: i128, rows: &Rows, values: &mut Vec<T>) {
    let value = move |code: C| T::cut(least.wrapping_add(code.wide()));
    match rows {
        Rows::All(_) => vectorize!(values.extend(codes.iter().map(|code| value(*code)))),
        Rows::These(places) => {
            values.extend(places.iter().map(|place| value(codes.get(*place as usize).copied().unwrap_or_default())));
        }
        Rows::Runs(runs) => vectorize!(for run in runs {
            values.extend(codes.get(run.clone()).unwrap_or_default().iter().map(|code| value(*code)));
        }),
    }
}

fn keep_between<C: Whole>(codes: &[C], from: i128, to: i128, marks: &mut [u8]) {
    let (from, to) = (C::cut(from), C::cut(to));
    vectorize!(for (mark, code) in marks.iter_mut().zip(codes) {
        *mark &= u8::from(*code >= from) & u8::from(*code <= to);
    });
}

fn keep_wanted<C: Whole>(codes: &[C], wanted: &[u8], marks: &mut [u8]) {
    for (mark, code) in marks.iter_mut().zip(codes) {
        *mark &= wanted.get(code.as_usize()).copied().unwrap_or(1);
    }
}

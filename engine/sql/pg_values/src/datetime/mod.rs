//! Dates, times, timestamps, intervals and time zones, with `DateStyle` ISO, MDY and `IntervalStyle` postgres. Pure.

mod arithmetic;
mod casts;
mod constructors;
mod extract;
mod input;
mod output;
mod patterns;
#[cfg(test)]
mod tests;
mod truncate;
mod units;

pub(crate) use self::casts::{convert, fit};
pub(crate) use self::input::{parse, parse_interval};
pub(crate) use self::output::{write, write_iso};
use crate::function::Function;

pub(crate) fn functions() -> Vec<Function> {
    let families = [
        arithmetic::operators(),
        arithmetic::functions(),
        constructors::functions(),
        extract::functions(),
        patterns::functions(),
        truncate::functions(),
    ];
    families.into_iter().flatten().collect()
}

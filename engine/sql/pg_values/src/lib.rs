//! PostgreSQL 15's types with their text and binary forms, casts, operators and functions, over single values. Pure.
//!
//! A [`Function`] has a signature as in PostgreSQL's catalogue, and [`choose`] finds the one that a call means.
//!
//! Never here: Arrow, plans, SQL's grammar, the catalogue of a warehouse.

mod arrays;
pub mod binary;
mod calendar;
#[cfg(test)]
mod cases;
mod cast;
mod datetime;
mod digits;
mod error;
mod format;
mod function;
mod interval;
mod json;
mod numbers;
mod numeric;
mod overloads;
mod registry;
mod signature;
mod sort_key;
mod sql_forms;
mod strings;
mod types;
mod value;
mod zone;
mod zone_names;

pub use self::cast::{Coercion, cast, coercion};
pub use self::error::{Error, Result};
pub use self::function::{Call, Function, Settings};
pub use self::interval::Interval;
pub use self::numeric::Numeric;
pub use self::overloads::{Choice, choose, common_type};
pub use self::registry::{all_functions, functions_named};
pub use self::signature::{Parameter, Signature};
pub use self::types::{Modifier, ObjectKind, Type};
pub use self::value::Value;
pub use self::zone::Zone;
pub use self::zone_names::{ZoneOffset, zone_name, zone_offsets};

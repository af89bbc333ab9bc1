//! PostgreSQL's values in Arrow, and its functions and casts as functions of DataFusion. Pure, but for the memory limit.
//!
//! Never here: what a function computes (`lake-pg-values`), which function a call means (the resolver).

mod build;
mod conversion;
mod error;
mod kernels;
mod read;
mod types;
mod vectorized;

pub use self::build::{build_array, to_scalar};
pub use self::conversion::{Conversion, column_modifier};
pub use self::error::{engine_error, sql_state};
pub use self::kernels::{call, cast, cast_modifier, functions, mark_zone, may_fail};
pub use self::read::{read_scalar, read_value};
pub use self::types::{MULTIDIMENSIONAL, PG_MODIFIER, PG_TYPE, UNCONSTRAINED_NUMERIC, arrow_type, is_wrapped, pg_type};

//! A parsed statement becomes a bound one: names get their schemas, and changes of rows become queries. Pure.

pub(crate) mod assignment;
pub(crate) mod bind;
pub(crate) mod bound;
pub(crate) mod changes;
pub(crate) mod column_types;
pub(crate) mod delta;
pub(crate) mod diagnostics;
pub(crate) mod inserts;
pub(crate) mod maintenance;
pub(crate) mod parameters;
pub(crate) mod query;
pub(crate) mod schemas;
pub(crate) mod write;

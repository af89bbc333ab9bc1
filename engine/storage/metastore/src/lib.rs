//! A client of the Hive metastore from version 2.3 on, over plain Thrift.
//!
//! Rooms: `client` (edge); `thrift`, `objects` (pure). Never here: what a table means to a query.

mod client;
mod objects;
mod thrift;

pub use self::client::{Client, parse_uris};
pub use self::objects::{Column, Database, Partition, Properties, Received, Storage, Table};

//! Databases, tables and partitions, by the numbers that their fields have in `hive_metastore.thrift`. Pure.

use std::collections::BTreeMap;

use crate::thrift::{STRING, STRUCT, Struct, Value};

/// Of a database, a table, or its serializer.
pub type Properties = BTreeMap<String, String>;

/// An object as the server has sent it, with the fields that a change must keep.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Received(Struct);

/// What Spark calls a database or a schema.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Database {
    /// In lower case.
    pub name: String,
    /// Empty without one.
    pub comment: String,
    /// The folder of its managed tables, as Hadoop prints a path.
    pub location: String,
    /// Those of `DBPROPERTIES`.
    pub properties: Properties,
    /// Empty in a new one.
    pub raw: Received,
}

/// A table or a view.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Table {
    /// In lower case.
    pub database: String,
    /// In lower case.
    pub name: String,
    /// `MANAGED_TABLE`, `EXTERNAL_TABLE`, `VIRTUAL_VIEW` or `MATERIALIZED_VIEW`.
    pub kind: String,
    /// Where its files are, and its other columns.
    pub storage: Storage,
    /// The columns that name folders.
    pub partition_by: Vec<Column>,
    /// Spark keeps its provider and its own schema here.
    pub properties: Properties,
    /// Empty in a new one.
    pub raw: Received,
}

/// Hive's storage descriptor.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Storage {
    /// Without those of partitions.
    pub columns: Vec<Column>,
    /// As Hadoop prints a path.
    pub location: String,
    /// A class of Java, as are the next two.
    pub input_format: String,
    /// What writes its files.
    pub output_format: String,
    /// What reads its records.
    pub serde: String,
    /// Those of the serializer. Spark keeps `path` and the options of its data source here.
    pub options: Properties,
    /// Empty without buckets.
    pub bucket_by: Vec<String>,
}

/// A column of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Column {
    /// In lower case.
    pub name: String,
    /// Such as `array<int>`.
    pub data_type: String,
}

/// One combination of the values of a table's partition columns.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Partition {
    /// Not escaped.
    pub values: Vec<String>,
    /// As Hadoop prints a path.
    pub location: String,
}

impl Database {
    pub(crate) fn decode(raw: &Struct) -> Self {
        Self {
            name: raw.string(1),
            comment: raw.string(2),
            location: raw.string(3),
            properties: raw.map(4),
            raw: Received(raw.clone()),
        }
    }

    pub(crate) fn encode(&self) -> Struct {
        self.raw
            .0
            .clone()
            .with(1, &*self.name)
            .with(2, &*self.comment)
            .with(3, &*self.location)
            .with(4, &self.properties)
    }
}

impl Table {
    pub(crate) fn decode(raw: &Struct) -> Self {
        let (storage, serde) = (raw.child(7), raw.child(7).child(7));
        let storage = Storage {
            columns: columns(storage, 1),
            location: storage.string(2),
            input_format: storage.string(3),
            output_format: storage.string(4),
            serde: serde.string(2),
            options: serde.map(3),
            bucket_by: storage.strings(8),
        };
        let (name, database, kind) = (raw.string(1), raw.string(2), raw.string(12));
        Self {
            database,
            name,
            kind,
            storage,
            partition_by: columns(raw, 8),
            properties: raw.map(9),
            raw: Received(raw.clone()),
        }
    }

    /// Of a table that was read, only names, location, options and properties can change.
    pub(crate) fn encode(&self, owner: &str) -> Struct {
        let raw = if self.raw.0.0.is_empty() { self.encode_new(owner) } else { self.raw.0.clone() };
        let serde = raw.child(7).child(7).clone().with(3, &self.storage.options);
        let storage = raw.child(7).clone().with(2, &*self.storage.location).with(7, serde);
        raw.with(1, &*self.name).with(2, &*self.database).with(7, storage).with(9, &self.properties)
    }

    pub(crate) fn encode_partition(&self, partition: &Partition) -> Struct {
        let storage = self.raw.0.child(7).clone().with(2, &*partition.location);
        let named = Struct::default().with(1, strings(&partition.values)).with(2, &*self.database).with(3, &*self.name);
        named.with(4, 0_i32).with(5, 0_i32).with(6, storage).with(7, &Properties::new())
    }

    fn encode_new(&self, owner: &str) -> Struct {
        let encode = |columns: &[Column]| {
            Value::list(
                STRUCT,
                columns.iter().map(|column| Struct::default().with(1, &*column.name).with(2, &*column.data_type)),
            )
        };
        let Storage { columns, input_format, output_format, serde, bucket_by, .. } = &self.storage;
        let storage = Struct::default()
            .with(1, encode(columns))
            .with(3, &**input_format)
            .with(4, &**output_format)
            .with(5, false)
            .with(6, -1_i32)
            .with(7, Struct::default().with(2, &**serde))
            .with(8, strings(bucket_by))
            .with(9, encode(&[]))
            .with(10, &Properties::new());
        let times = Struct::default().with(3, owner).with(4, 0_i32).with(5, 0_i32).with(6, 0_i32);
        times.with(7, storage).with(8, encode(&self.partition_by)).with(12, &*self.kind)
    }
}

impl Partition {
    pub(crate) fn decode(raw: &Struct) -> Self {
        Self { values: raw.strings(1), location: raw.child(6).string(2) }
    }
}

pub(crate) fn strings(texts: &[String]) -> Value {
    Value::list(STRING, texts.iter().map(String::as_str))
}

fn columns(raw: &Struct, id: i16) -> Vec<Column> {
    raw.structs(id).map(|column| Column { name: column.string(1), data_type: column.string(2) }).collect()
}

//! Types and literals. Pure.
#![expect(missing_docs, reason = "most nodes are named as in the grammar")]

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum DataType {
    Void,
    Boolean,
    TinyInt,
    SmallInt,
    Int,
    BigInt,
    /// `INT UNSIGNED` and its like, which Spark does not have.
    Unsigned {
        bits: u8,
    },
    Float,
    Double,
    Decimal {
        precision: u8,
        scale: i8,
    },
    String {
        collation: Option<String>,
    },
    Char(u32),
    Varchar(u32),
    Binary,
    Date,
    Time {
        precision: u8,
    },
    Timestamp,
    TimestampNtz,
    /// Without fields it is Spark's calendar interval.
    Interval(Option<IntervalFields>),
    Variant,
    /// With the SRID; `None` is `ANY`.
    Geometry(Option<i32>),
    Geography(Option<i32>),
    Array(Box<DataType>),
    Map(Box<DataType>, Box<DataType>),
    Struct(Vec<StructField>),
    /// A type in PostgreSQL's SQL.
    Named(Box<NamedType>),
}

/// `numeric(10, 2)`, `interval day to second(3)`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct NamedType {
    /// As in PostgreSQL's catalogue: `int4`, `bpchar`, `timestamptz`. An unknown name is as it is written.
    pub name: String,
    pub modifiers: Vec<i32>,
    pub fields: Option<IntervalFields>,
}

impl NamedType {
    /// One without modifiers.
    pub fn new(name: &str) -> Self {
        Self { name: name.to_owned(), modifiers: Vec::new(), fields: None }
    }
}

impl From<NamedType> for DataType {
    fn from(named: NamedType) -> Self {
        Self::Named(Box::new(named))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StructField {
    pub name: String,
    pub data_type: DataType,
    pub is_nullable: bool,
    /// As JSON. A comment is in it.
    pub metadata: Option<String>,
}

/// `DAY TO SECOND`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct IntervalFields {
    pub start: IntervalField,
    pub end: IntervalField,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum IntervalField {
    Year,
    Month,
    Day,
    Hour,
    Minute,
    Second,
}

/// A minus before a number is a part of it, as in Spark's grammar.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Literal {
    Null,
    Boolean(bool),
    TinyInt(i8),
    SmallInt(i16),
    Int(i32),
    BigInt(i64),
    /// [`f32::to_bits`], so that trees can be compared and NaN can be stored.
    Float(u32),
    /// [`f64::to_bits`].
    Double(u64),
    /// `unscaled` has a sign and digits: 1.50 is `150` with the scale 2.
    Decimal {
        unscaled: String,
        precision: u8,
        scale: i8,
    },
    String(String),
    Binary(Vec<u8>),
    /// `DATE '2026-01-31'`, whose value may depend on the session's time zone.
    Typed {
        data_type: DataType,
        value: String,
    },
    /// Days since 1970.
    Date(i32),
    /// Microseconds since 1970.
    Timestamp(i64),
    TimestampNtz(i64),
    Time {
        nanos: i64,
        precision: u8,
    },
    /// Without fields it mixes months with shorter units.
    Interval {
        months: i32,
        days: i32,
        micros: i64,
        fields: Option<IntervalFields>,
    },
}

//! How values are written, by the schema that a record brings with it or has in a registry, else by what the job says. Pure.
//!
//! The types of columns are those that a followed table of PostgreSQL has.

use std::collections::BTreeMap;

use arrow::datatypes::{DECIMAL128_MAX_PRECISION, DataType, Field, TimeUnit};
use lake_job::{BinariesIn, DecimalsIn, KafkaSource, TimesIn, change};
use serde::Deserialize;
use serde_json::Value;

/// Digits after the point where the source does not limit them, as in a followed table.
const DEFAULT_SCALE: i8 = 18;

/// The text of a schema, by who wrote it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Origin<'a> {
    /// Kafka Connect's converter to JSON.
    Connect(&'a str),
    /// Its converter to Avro.
    Avro(&'a str),
}

/// How the values of a column are written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Form {
    /// As they are: numbers, words and texts.
    Plain,
    /// A number; a text is no value.
    Number,
    /// Bytes in Base64.
    Bytes,
    /// Bytes in hexadecimal digits.
    Hex,
    /// Bytes that may be either, and so are no value.
    HexOrBase64,
    /// The bytes of a whole number in Base64, with so many digits after the point.
    Decimal { scale: i32 },
    /// The same with its own scale each.
    OwnScale,
    /// Days since 1970, or a date.
    Days,
    /// Time since 1970, or a timestamp. A number without a unit is no value.
    Moment(Option<Unit>),
    /// Time since midnight, or a time of day.
    Time(Unit),
    /// A span of time.
    Duration(Unit),
    /// The same in years, months, days and less.
    Interval,
    /// So many bits in Base64, the last one first.
    Bits { length: usize },
    /// A list of such values.
    List(Box<Self>),
}

/// What a number of a time counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Unit {
    Millis,
    Micros,
    Nanos,
}

impl Form {
    /// What values without a schema are that go into a column of this type.
    pub(super) fn declared(data_type: &DataType, source: &KafkaSource) -> Self {
        match data_type {
            DataType::Decimal128(_, scale) => match source.decimals {
                Some(DecimalsIn::String) => Self::Plain,
                Some(DecimalsIn::Base64) => Self::Decimal { scale: i32::from(*scale) },
                None => Self::Number,
            },
            DataType::Timestamp(..) => Self::Moment(source.times.map(|times| match times {
                TimesIn::Millis => Unit::Millis,
                TimesIn::Micros => Unit::Micros,
                TimesIn::Nanos => Unit::Nanos,
            })),
            DataType::Date32 => Self::Days,
            DataType::Binary | DataType::BinaryView => match source.binaries {
                Some(BinariesIn::Base64) => Self::Bytes,
                Some(BinariesIn::Hex) => Self::Hex,
                None => Self::HexOrBase64,
            },
            _ => Self::Plain,
        }
    }
}

/// A column of a table that is followed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Column {
    pub(super) field: Field,
    pub(super) form: Form,
}

/// A schema of Kafka Connect.
#[derive(Debug, Clone, Default, Deserialize)]
struct Described {
    #[serde(rename = "type")]
    kind: String,
    /// Says what the values mean.
    name: Option<String>,
    /// Where it is a member: how that is called.
    field: Option<String>,
    parameters: Option<BTreeMap<String, String>>,
    #[serde(default)]
    fields: Vec<Self>,
    items: Option<Box<Self>>,
    /// The value was decoded, and is a text now.
    #[serde(skip)]
    is_decoded: bool,
}

/// Whether a member of a row is no column of its table.
pub(super) fn is_reserved(name: &str) -> bool {
    name.starts_with("__") || change::COLUMNS.contains(&name)
}

/// The columns that a schema has, be it that of a row or that of its change. None when it is neither.
pub(super) fn columns(origin: Origin<'_>) -> Vec<Column> {
    let described: Option<Described> = match origin {
        Origin::Connect(json) => serde_json::from_str(json).ok(),
        Origin::Avro(json) => {
            let avro: Option<Value> = serde_json::from_str(json).ok();
            avro.map(|avro| of_avro(&avro, &mut BTreeMap::new()))
        }
    };
    let described = described.unwrap_or_default();
    let column = |member: &Described| {
        let name = member.field.as_ref().filter(|name| !is_reserved(name))?;
        let (form, data_type) = form(member);
        Some(Column { field: Field::new(name, data_type, true), form })
    };
    row(&described).iter().filter_map(column).collect()
}

/// The members of a row, also where the schema is that of its change.
fn row(described: &Described) -> &[Described] {
    if member(described, "op").is_some() {
        for name in ["after", "before"] {
            if let Some(row) = member(described, name).filter(|row| !row.fields.is_empty()) {
                return &row.fields;
            }
        }
    }
    &described.fields
}

fn member<'a>(described: &'a Described, name: &str) -> Option<&'a Described> {
    described.fields.iter().find(|member| member.field.as_deref() == Some(name))
}

fn form(described: &Described) -> (Form, DataType) {
    let wall_clock = DataType::Timestamp(TimeUnit::Microsecond, None);
    let parameter = |name: &str| described.parameters.as_ref()?.get(name)?.parse::<i32>().ok();
    match described.name.as_deref().unwrap_or_default() {
        "org.apache.kafka.connect.data.Decimal" => {
            let scale = parameter("scale").unwrap_or_default();
            let form = if described.is_decoded { Form::Plain } else { Form::Decimal { scale } };
            (form, decimal(parameter("connect.decimal.precision"), scale).unwrap_or(DataType::Utf8))
        }
        "io.debezium.data.VariableScaleDecimal" => {
            (Form::OwnScale, DataType::Decimal128(DECIMAL128_MAX_PRECISION, DEFAULT_SCALE))
        }
        "io.debezium.time.Date" | "io.debezium.time.IsoDate" | "org.apache.kafka.connect.data.Date" => {
            (Form::Days, DataType::Date32)
        }
        "io.debezium.time.Timestamp" | "org.apache.kafka.connect.data.Timestamp" => {
            (Form::Moment(Some(Unit::Millis)), wall_clock)
        }
        "io.debezium.time.MicroTimestamp" | "io.debezium.time.IsoTimestamp" => {
            (Form::Moment(Some(Unit::Micros)), wall_clock)
        }
        "io.debezium.time.NanoTimestamp" => (Form::Moment(Some(Unit::Nanos)), wall_clock),
        "io.debezium.time.ZonedTimestamp" => {
            (Form::Plain, DataType::Timestamp(TimeUnit::Microsecond, Some(super::UTC.into())))
        }
        "io.debezium.time.Time" | "org.apache.kafka.connect.data.Time" => (Form::Time(Unit::Millis), DataType::Utf8),
        "io.debezium.time.MicroTime" | "io.debezium.time.IsoTime" => (Form::Time(Unit::Micros), DataType::Utf8),
        "io.debezium.time.NanoTime" => (Form::Time(Unit::Nanos), DataType::Utf8),
        "io.debezium.time.MicroDuration" => (Form::Duration(Unit::Micros), DataType::Utf8),
        "io.debezium.time.NanoDuration" => (Form::Duration(Unit::Nanos), DataType::Utf8),
        "io.debezium.time.Interval" => (Form::Interval, DataType::Utf8),
        "io.debezium.data.Bits" => {
            let length = parameter("length").and_then(|length| usize::try_from(length).ok()).unwrap_or_default();
            (Form::Bits { length }, DataType::Utf8)
        }
        // These names go on with a precision and a column.
        name if name.starts_with("io.debezium.time.StructuredDate") => (Form::Plain, DataType::Date32),
        name if name.starts_with("io.debezium.time.StructuredTimestamp") => (Form::Plain, wall_clock),
        name if name.starts_with("io.debezium.time.StructuredZonedTimestamp") => {
            (Form::Plain, DataType::Timestamp(TimeUnit::Microsecond, Some(super::UTC.into())))
        }
        _ => of_kind(described),
    }
}

fn of_kind(described: &Described) -> (Form, DataType) {
    let data_type = match described.kind.as_str() {
        "boolean" => DataType::Boolean,
        "int8" => DataType::Int8,
        "int16" => DataType::Int16,
        "int32" => DataType::Int32,
        "int64" => DataType::Int64,
        "float" => DataType::Float32,
        "double" => DataType::Float64,
        "bytes" => return (Form::Bytes, DataType::Binary),
        "array" => {
            let (item, data_type) = described.items.as_deref().map_or((Form::Plain, DataType::Utf8), form);
            let field = Field::new_list_field(data_type, true);
            return (Form::List(Box::new(item)), DataType::List(field.into()));
        }
        // Points and maps have no counterpart, and are kept as their JSON.
        _ => DataType::Utf8,
    };
    (Form::Plain, data_type)
}

/// The type of `numeric(precision, scale)`; `None` with more digits after the point than a Delta decimal has.
fn decimal(precision: Option<i32>, scale: i32) -> Option<DataType> {
    let most = i32::from(DECIMAL128_MAX_PRECISION);
    let precision = precision.unwrap_or(most);
    let (precision, scale) = if scale < 0 { (precision - scale, 0) } else { (precision.max(scale), scale) };
    let precision = u8::try_from(precision.clamp(1, most)).ok()?;
    Some(DataType::Decimal128(precision, i8::try_from(scale).ok().filter(|scale| i32::from(*scale) <= most)?))
}

/// The schema that Connect's converter made this one of. `named` has the records so far, which later ones call by name.
fn of_avro(avro: &Value, named: &mut BTreeMap<String, Described>) -> Described {
    let kind = match avro {
        Value::String(kind) => kind.as_str(),
        // What may be NULL is a union with it.
        Value::Array(members) => {
            let member = members.iter().find(|member| member.as_str() != Some("null"));
            return member.map(|member| of_avro(member, named)).unwrap_or_default();
        }
        Value::Object(members) => match members.get("type") {
            Some(Value::String(kind)) => kind.as_str(),
            Some(inner) => return of_avro(inner, named),
            None => return Described::default(),
        },
        _ => return Described::default(),
    };
    if let Some(known) = named.get(kind) {
        return known.clone();
    }
    let text = |name: &str| avro.get(name).and_then(Value::as_str);
    let parameters = avro.get("connect.parameters").and_then(Value::as_object);
    let mut described = Described {
        kind: text("connect.type").unwrap_or(of_primitive(kind)).to_owned(),
        name: text("connect.name").map(str::to_owned),
        parameters: parameters.map(|parameters| {
            let parameter = |(name, value): (&String, &Value)| Some((name.clone(), value.as_str()?.to_owned()));
            parameters.iter().filter_map(parameter).collect()
        }),
        items: avro.get("items").map(|items| Box::new(of_avro(items, named))),
        is_decoded: text("logicalType").is_some(),
        ..Described::default()
    };
    for member in avro.get("fields").and_then(Value::as_array).into_iter().flatten() {
        let found = member.get("type").map(|kind| of_avro(kind, named)).unwrap_or_default();
        let field = member.get("name").and_then(Value::as_str).map(str::to_owned);
        described.fields.push(Described { field, ..found });
    }
    if let Some(name) = text("name") {
        named.insert(name.to_owned(), described.clone());
        if let Some(space) = text("namespace") {
            named.insert(format!("{space}.{name}"), described.clone());
        }
    }
    described
}

fn of_primitive(kind: &str) -> &str {
    match kind {
        "int" => "int32",
        "long" => "int64",
        "record" => "struct",
        "enum" => "string",
        "fixed" => "bytes",
        other => other,
    }
}

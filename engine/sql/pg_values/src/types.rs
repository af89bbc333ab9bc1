//! The types of values, and their names. Pure.

use std::fmt;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Type {
    /// NULL, a string constant or a parameter, before its place gives it a type.
    Unknown,
    Bool,
    Int2,
    /// Also `oid`.
    Int4,
    Int8,
    Float4,
    Float8,
    Numeric,
    /// Also `varchar` and `name`.
    Text,
    /// `character`, whose blanks at the end do not count.
    Char,
    Bytea,
    Date,
    Time,
    Timestamp,
    TimestampTz,
    Interval,
    Json,
    Jsonb,
    Uuid,
    /// The id of an object of the catalogue, which is shown by its name.
    Object(ObjectKind),
    /// An array of two dimensions is an array of arrays.
    Array(Box<Type>),
    Record(Vec<(String, Type)>),
    /// Only in signatures: a value of any type, as it is.
    Any,
    /// Only in signatures: the common type of all arguments that have it.
    AnyElement,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ObjectKind {
    Class,
    Namespace,
    Proc,
    Role,
    Type,
}

/// What stands in brackets after the name of a type.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Modifier {
    /// Of `varchar` and `character`.
    Length(usize),
    Numeric {
        precision: i32,
        scale: i32,
    },
    /// Of a column that declares no scale and is stored with this one. It refuses what it would have to round.
    MaxScale(u32),
    /// The digits of a second's fraction.
    Precision(u8),
    /// The last field of an interval, from 0 for YEAR to 5 for SECOND, and the first.
    Fields {
        first: u8,
        last: u8,
        precision: Option<u8>,
    },
}

/// The name in the catalogue, the name in SQL, and the type.
const NAMES: [(&str, &str, Type); 25] = [
    ("unknown", "unknown", Type::Unknown),
    ("bool", "boolean", Type::Bool),
    ("int2", "smallint", Type::Int2),
    ("int4", "integer", Type::Int4),
    ("int8", "bigint", Type::Int8),
    ("float4", "real", Type::Float4),
    ("float8", "double precision", Type::Float8),
    ("numeric", "numeric", Type::Numeric),
    ("text", "text", Type::Text),
    ("bpchar", "character", Type::Char),
    ("bytea", "bytea", Type::Bytea),
    ("date", "date", Type::Date),
    ("time", "time without time zone", Type::Time),
    ("timestamp", "timestamp without time zone", Type::Timestamp),
    ("timestamptz", "timestamp with time zone", Type::TimestampTz),
    ("interval", "interval", Type::Interval),
    ("json", "json", Type::Json),
    ("jsonb", "jsonb", Type::Jsonb),
    ("uuid", "uuid", Type::Uuid),
    ("regclass", "regclass", Type::Object(ObjectKind::Class)),
    ("regnamespace", "regnamespace", Type::Object(ObjectKind::Namespace)),
    ("regproc", "regproc", Type::Object(ObjectKind::Proc)),
    ("regrole", "regrole", Type::Object(ObjectKind::Role)),
    ("regtype", "regtype", Type::Object(ObjectKind::Type)),
    ("anyelement", "anyelement", Type::AnyElement),
];

/// As in PostgreSQL. It also bounds the nesting of arrays.
const MAX_NAME_BYTES: usize = 63;

impl Type {
    /// By its name in the catalogue, such as `int4`. Types that have no values of their own here give the one that holds them.
    pub fn from_name(name: &str) -> Option<Self> {
        if name.len() > MAX_NAME_BYTES {
            return None;
        }
        if let Some(element) = name.strip_suffix("[]").or_else(|| name.strip_prefix('_')) {
            return Self::from_name(element).map(Self::array);
        }
        match name {
            "varchar" | "name" | "char" => Some(Self::Text),
            "oid" => Some(Self::Int4),
            _ => NAMES.into_iter().find(|(known, ..)| *known == name).map(|(.., found)| found),
        }
    }

    /// Its name in the catalogue. That of an array is the one of its elements.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Array(element) => element.name(),
            Self::Record(_) => "record",
            _ => NAMES.iter().find(|(.., known)| known == self).map_or("any", |(name, ..)| name),
        }
    }

    /// How deeply its arrays are nested; 0 for any other type.
    pub fn dimensions(&self) -> usize {
        std::iter::successors(self.element(), |own| own.element()).count()
    }

    #[must_use]
    pub fn array(self) -> Self {
        Self::Array(Box::new(self))
    }

    pub fn element(&self) -> Option<&Self> {
        if let Self::Array(element) = self { Some(element) } else { None }
    }

    /// The type of the elements in the last dimension; the type itself if it is no array.
    pub fn innermost(&self) -> &Self {
        self.element().map_or(self, Self::innermost)
    }

    pub fn is_integer(&self) -> bool {
        matches!(self, Self::Int2 | Self::Int4 | Self::Int8)
    }

    pub fn is_number(&self) -> bool {
        self.is_integer() || matches!(self, Self::Float4 | Self::Float8 | Self::Numeric)
    }

    pub fn is_string(&self) -> bool {
        matches!(self, Self::Text | Self::Char)
    }
}

impl fmt::Display for Type {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Array(_) => write!(formatter, "{}[]", self.innermost()),
            _ => {
                formatter.write_str(NAMES.iter().find(|(.., known)| known == self).map_or(self.name(), |found| found.1))
            }
        }
    }
}

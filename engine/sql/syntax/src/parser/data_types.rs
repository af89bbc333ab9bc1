//! Types. Pure.

use super::cursor::Parser;
use crate::error::{ParseError, Result};
use crate::intervals;
use crate::lexer::Kind;
use crate::literals::MAX_PRECISION;
use crate::tree::{DataType, IntervalField, IntervalFields, StructField};

impl Parser<'_> {
    /// `INT`, `MAP<STRING, ARRAY<DATE>>`.
    pub fn data_type(&mut self) -> Result<DataType> {
        self.nested(|parser| {
            if parser.is_postgres() {
                return parser.postgres_type();
            }
            let element = parser.element_type()?;
            parser.array_suffixes(element)
        })
    }

    pub(super) fn element_type(&mut self) -> Result<DataType> {
        if self.accept("ARRAY <") {
            let element = Box::new(self.data_type()?);
            return self.expect(">").map(|()| DataType::Array(element));
        }
        if self.accept("MAP <") {
            let key = Box::new(self.data_type()?);
            self.expect(",")?;
            let value = Box::new(self.data_type()?);
            return self.expect(">").map(|()| DataType::Map(key, value));
        }
        if self.accept("STRUCT") {
            return self.struct_fields().map(DataType::Struct);
        }
        let found = self.primitive_type()?;
        found.ok_or_else(|| ParseError { condition: "UNSUPPORTED_DATATYPE", ..self.expected("a type") })
    }

    /// `INT[]`.
    fn array_suffixes(&mut self, element: DataType) -> Result<DataType> {
        if !self.accept("[ ]") {
            return Ok(element);
        }
        self.nested(|parser| parser.array_suffixes(DataType::Array(Box::new(element))))
    }

    /// `<a: INT, b STRING>`.
    pub(super) fn struct_fields(&mut self) -> Result<Vec<StructField>> {
        if self.accept("<>") || self.accept("< >") {
            return Ok(Vec::new());
        }
        self.expect("<")?;
        let mut fields = Vec::new();
        while fields.is_empty() || self.accept(",") {
            let is_unnamed = self.ahead(1).is_any(&[",", ">", "<"]);
            let field = if is_unnamed { self.field_type(format!("c{}", fields.len())) } else { self.struct_field() };
            fields.push(field?);
        }
        self.expect(">").map(|()| fields)
    }

    pub(super) fn struct_field(&mut self) -> Result<StructField> {
        // In stored schemas, names such as `2024` and `7d` have no backticks.
        let name = if self.ahead(0).kind == Kind::Number { self.advance().to_owned() } else { self.identifier()? };
        self.accept(":");
        self.field_type(name)
    }

    fn field_type(&mut self, name: String) -> Result<StructField> {
        let (data_type, is_nullable) = (self.data_type()?, self.accept("NULL") || !self.accept("NOT NULL"));
        let comment = self.clause("COMMENT", Self::string)?;
        let metadata = comment.map(|comment| serde_json::json!({ "comment": comment }).to_string());
        Ok(StructField { name, data_type, is_nullable, metadata })
    }

    /// The type without other types in it that is next, if one is.
    pub(super) fn primitive_type(&mut self) -> Result<Option<DataType>> {
        let mark = self.mark();
        Ok(Some(match self.advance().to_ascii_uppercase().as_str() {
            "VOID" => DataType::Void,
            "BOOLEAN" | "BOOL" => DataType::Boolean,
            "TINYINT" | "BYTE" => self.integer_type(DataType::TinyInt, 8)?,
            "SMALLINT" | "SHORT" | "INT2" => self.integer_type(DataType::SmallInt, 16)?,
            "INT" | "INTEGER" | "INT4" => self.integer_type(DataType::Int, 32)?,
            "BIGINT" | "LONG" | "INT8" => self.integer_type(DataType::BigInt, 64)?,
            "FLOAT" | "REAL" | "FLOAT4" => self.length().map(|_| DataType::Float)?,
            "DOUBLE" | "FLOAT8" => {
                self.accept("PRECISION");
                DataType::Double
            }
            "DECIMAL" | "DEC" | "NUMERIC" => self.decimal_type()?,
            "STRING" | "TEXT" => self.string_type(|_| DataType::String { collation: None })?,
            "CHAR" | "CHARACTER" => self.string_type(DataType::Char)?,
            "VARCHAR" => self.string_type(DataType::Varchar)?,
            "BINARY" | "BYTEA" => DataType::Binary,
            "DATE" => DataType::Date,
            "TIME" => self.time_type()?,
            "TIMESTAMP" => self.timestamp_type()?,
            "TIMESTAMP_LTZ" | "TIMESTAMPTZ" => DataType::Timestamp,
            "TIMESTAMP_NTZ" => DataType::TimestampNtz,
            "INTERVAL" => DataType::Interval(self.interval_fields()?),
            "VARIANT" => DataType::Variant,
            "GEOMETRY" => DataType::Geometry(self.srid()?),
            "GEOGRAPHY" => DataType::Geography(self.srid()?),
            _ => {
                self.reset(mark);
                return Ok(None);
            }
        }))
    }

    /// `DAY` or `DAY TO SECOND`, if that is next.
    pub(super) fn interval_fields(&mut self) -> Result<Option<IntervalFields>> {
        let Some(start) = intervals::field(self.ahead(0).text) else { return Ok(None) };
        self.advance();
        if !self.accept("TO") {
            return Ok(Some(IntervalFields { start, end: start }));
        }
        let fits = |end: &IntervalField| start <= *end && (start < IntervalField::Day) == (*end < IntervalField::Day);
        let end = intervals::field(self.ahead(0).text).filter(fits);
        let end = end.ok_or_else(|| self.expected("a smaller unit within YEAR TO MONTH or DAY TO SECOND"))?;
        self.advance();
        Ok(Some(IntervalFields { start, end }))
    }

    /// The name after COLLATE.
    pub(super) fn collation(&mut self) -> Result<String> {
        self.accept("SYSTEM . BUILTIN .");
        self.identifier()
    }

    fn integer_type(&mut self, signed: DataType, bits: u8) -> Result<DataType> {
        self.length()?;
        Ok(if self.accept("UNSIGNED") { DataType::Unsigned { bits } } else { signed })
    }

    fn decimal_type(&mut self) -> Result<DataType> {
        let start = self.position();
        if !self.accept("(") {
            return Ok(DataType::Decimal { precision: 10, scale: 0 });
        }
        let precision: u8 = self.integer()?;
        let scale: i8 = self.clause(",", Self::integer)?.unwrap_or(0);
        self.expect(")")?;
        if !(1..=MAX_PRECISION).contains(&precision) || scale.unsigned_abs() > precision {
            let message =
                format!("expected a precision from 1 to 38 and no larger scale, found ({precision}, {scale})");
            return Err(ParseError::new(start, "DECIMAL_PRECISION_EXCEEDS_MAX_PRECISION", message));
        }
        Ok(DataType::Decimal { precision, scale })
    }

    fn string_type(&mut self, with_length: fn(u32) -> DataType) -> Result<DataType> {
        self.accept("( MAX )");
        Ok(match self.length()? {
            Some(length) => with_length(length),
            None => DataType::String { collation: self.clause("COLLATE", Self::collation)? },
        })
    }

    fn timestamp_type(&mut self) -> Result<DataType> {
        let (start, precision) = (self.position(), self.length()?);
        if !matches!(precision, None | Some(0 | 3 | 6 | 9)) {
            return Err(ParseError::new(start, "UNSUPPORTED_DATATYPE", "expected TIMESTAMP without a precision"));
        }
        let zones = [("WITH TIME ZONE", true), ("WITH LOCAL TIME ZONE", true), ("WITHOUT TIME ZONE", false)];
        // In stored queries `TIMESTAMP(3)` has no zone.
        Ok(if self.choose(&zones).unwrap_or(precision.is_none()) {
            DataType::Timestamp
        } else {
            DataType::TimestampNtz
        })
    }

    fn time_type(&mut self) -> Result<DataType> {
        let start = self.position();
        let Ok(precision @ 0..=6) = u8::try_from(self.length()?.unwrap_or(6)) else {
            return Err(ParseError::new(start, "UNSUPPORTED_TIME_PRECISION", "expected a precision from 0 to 6"));
        };
        self.accept("WITHOUT TIME ZONE");
        Ok(DataType::Time { precision })
    }

    fn length(&mut self) -> Result<Option<u32>> {
        if self.is_at("(") { self.parenthesized(Self::integer).map(Some) } else { Ok(None) }
    }

    fn srid(&mut self) -> Result<Option<i32>> {
        if self.accept("( ANY )") { Ok(None) } else { self.parenthesized(Self::integer).map(Some) }
    }
}

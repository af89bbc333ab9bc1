//! The types that a query names, with their modifiers. Pure.

use datafusion::error::Result;
use lake_pg_values::{Modifier, Type};
use lake_syntax::{self as ast, NodeId};

use crate::resolver::state::Resolver;

const MAX_LENGTH: i32 = 10 << 20;
const MAX_NUMERIC_DIGITS: i32 = 1000;
const MAX_FRACTION_DIGITS: i32 = 6;

impl Resolver<'_> {
    /// `None` for a type that only DataFusion has.
    pub(super) fn written_type(&self, at: NodeId, written: &ast::DataType) -> Result<Option<(Type, Option<Modifier>)>> {
        let named = match written {
            ast::DataType::Named(named) => named,
            ast::DataType::Array(element) => {
                return Ok(self.written_type(at, element)?.map(|(own, modifier)| (own.array(), modifier)));
            }
            _ => return Ok(None),
        };
        let name = named.name.as_str();
        let found = match name {
            "oidvector" => Some(Type::Int4.array()),
            "int2vector" => Some(Type::Int2.array()),
            "sql_identifier" | "character_data" | "yes_or_no" => Some(Type::Text),
            "cardinal_number" => Some(Type::Int4),
            "regprocedure" => Type::from_name("regproc"),
            _ => Type::from_name(name).filter(|own| *own != Type::AnyElement),
        };
        let Some(found) = found else {
            let message =
                format!("type \"{name}\" is not supported: expected one such as text, numeric or timestamptz");
            return Err(self.unsupported(at, message));
        };
        let modifier =
            modifier(&found, named).map_err(|problem| self.error(at, "22023", format!("{found} {problem}")))?;
        Ok(Some((found, modifier)))
    }
}

fn modifier(of: &Type, written: &ast::NamedType) -> Result<Option<Modifier>, String> {
    let precision = |digits: &i32| {
        u8::try_from((*digits).min(MAX_FRACTION_DIGITS)).map_err(|_| "takes a precision from 0 to 6".to_owned())
    };
    if let Some(fields) = written.fields {
        let precision = written.modifiers.first().map(precision).transpose()?;
        return Ok(Some(Modifier::Fields { first: fields.start as u8, last: fields.end as u8, precision }));
    }
    Ok(Some(match (of, written.modifiers.as_slice()) {
        (Type::Text, []) if written.name == "char" => Modifier::Length(1),
        (_, []) => return Ok(None),
        (Type::Text | Type::Char, [length @ 1..=MAX_LENGTH]) => Modifier::Length(length.unsigned_abs() as usize),
        (Type::Text | Type::Char, _) => return Err(format!("takes a length from 1 to {MAX_LENGTH}")),
        (Type::Numeric, [precision @ 1..=MAX_NUMERIC_DIGITS]) => Modifier::Numeric { precision: *precision, scale: 0 },
        (Type::Numeric, [precision @ 1..=MAX_NUMERIC_DIGITS, scale])
            if scale.saturating_abs() <= MAX_NUMERIC_DIGITS =>
        {
            Modifier::Numeric { precision: *precision, scale: *scale }
        }
        (Type::Numeric, _) => return Err(format!("takes a precision from 1 to {MAX_NUMERIC_DIGITS}, and a scale")),
        (Type::Time | Type::Timestamp | Type::TimestampTz | Type::Interval, [digits]) => {
            Modifier::Precision(precision(digits)?)
        }
        _ => return Err("takes no such modifier".to_owned()),
    }))
}

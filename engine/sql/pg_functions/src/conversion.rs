//! The modifiers of casts and columns, and their form as strings. Pure.

use arrow::datatypes::Field;
use lake_pg_values::Modifier;

use crate::types::PG_MODIFIER;

/// What a cast does besides changing the type.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Conversion {
    pub modifier: Option<Modifier>,
    /// A value without a result becomes NULL.
    pub is_try: bool,
}

/// What a column of a table does to the values that are stored in it.
pub fn column_modifier(column: &Field) -> Option<Modifier> {
    Conversion::decode(column.metadata().get(PG_MODIFIER)?)?.modifier
}

impl From<Option<Modifier>> for Conversion {
    fn from(modifier: Option<Modifier>) -> Self {
        Self { modifier, is_try: false }
    }
}

impl Conversion {
    /// Plans and the logs of tables have this string.
    pub fn encode(self) -> String {
        let modifier = match self.modifier {
            None => String::new(),
            Some(Modifier::Length(length)) => format!("length {length}"),
            Some(Modifier::Numeric { precision, scale }) => format!("numeric {precision} {scale}"),
            Some(Modifier::MaxScale(scale)) => format!("scale {scale}"),
            Some(Modifier::Precision(digits)) => format!("precision {digits}"),
            Some(Modifier::Fields { first, last, precision: None }) => format!("fields {first} {last}"),
            Some(Modifier::Fields { first, last, precision: Some(digits) }) => {
                format!("fields {first} {last} {digits}")
            }
        };
        if self.is_try { format!("try {modifier}") } else { modifier }
    }

    pub(crate) fn decode(text: &str) -> Option<Self> {
        let words: Vec<&str> = text.trim_start_matches("try").split_whitespace().collect();
        let modifier = match words.as_slice() {
            ["length", length] => Some(Modifier::Length(length.parse().ok()?)),
            ["numeric", precision, scale] => {
                Some(Modifier::Numeric { precision: precision.parse().ok()?, scale: scale.parse().ok()? })
            }
            ["scale", scale] => Some(Modifier::MaxScale(scale.parse().ok()?)),
            ["precision", digits] => Some(Modifier::Precision(digits.parse().ok()?)),
            ["fields", first, last, rest @ ..] => {
                let precision = rest.first().and_then(|digits| digits.parse().ok());
                Some(Modifier::Fields { first: first.parse().ok()?, last: last.parse().ok()?, precision })
            }
            _ => None,
        };
        Some(Self { modifier, is_try: text.starts_with("try") })
    }
}

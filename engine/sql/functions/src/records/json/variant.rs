//! The JSON that a variant is kept as: compact, with sorted keys, and with each digit of a decimal. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use arrow::datatypes::DECIMAL128_MAX_PRECISION;
use lake_engine_base::variant::{TypedScalar, write_double};

use super::tape::{JsonSyntax, Kind, Value};

type Typing = fn(Value<'_>) -> Option<TypedScalar>;

/// `None` for what is no JSON, is nested too deeply, or has a number beyond doubles. Of equal keys the last one counts.
pub(crate) fn canonical(json: &str) -> Option<String> {
    rewrite(json, |_| None)
}

/// The same for JSON of our own, whose blanks mark types.
pub(crate) fn canonical_with_types(json: &str) -> Option<String> {
    rewrite(json, |value| value.typed_scalar())
}

fn rewrite(json: &str, typed: Typing) -> Option<String> {
    let mut text = String::with_capacity(json.len());
    write(JsonSyntax::WITHOUT_OPTIONS.parse(json, &mut Vec::new())?, typed, &mut text)?;
    Some(text)
}

/// Whether some object of it has a key twice.
pub(crate) fn has_duplicate_keys(json: &str) -> bool {
    fn has(value: Value<'_>) -> bool {
        let mut keys = BTreeSet::new();
        value.children().any(|child| (value.token.kind == Kind::Object && !keys.insert(child.name())) || has(child))
    }
    JsonSyntax::WITHOUT_OPTIONS.parse(json, &mut Vec::new()).is_some_and(has)
}

/// The digits before and after the point, without zeros at either end; `None` for a number that a variant keeps as a double.
pub(crate) fn decimal_digits(number: &str) -> Option<(&str, &str)> {
    let unsigned = number.trim_start_matches('-');
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    let (whole, fraction) = (whole.trim_start_matches('0'), fraction.trim_end_matches('0'));
    let fits = whole.len() + fraction.len() <= DECIMAL128_MAX_PRECISION.into();
    (fits && !number.contains(['e', 'E'])).then_some((whole, fraction))
}

fn write(value: Value<'_>, typed: Typing, text: &mut String) -> Option<()> {
    match value.token.kind {
        _ if let Some(scalar) = typed(value) => scalar.write(text)?,
        Kind::Null | Kind::Boolean => text.push_str(value.text()),
        Kind::String => write!(text, "{}", serde_json::Value::from(value.text())).ok()?,
        Kind::Integer | Kind::Float => match decimal_digits(value.text()) {
            Some((whole, fraction)) => {
                let is_negative = value.text().starts_with('-') && whole.len() + fraction.len() > 0;
                text.extend([if is_negative { "-" } else { "" }, if whole.is_empty() { "0" } else { whole }]);
                // The point keeps 1.0 a decimal.
                if value.token.kind == Kind::Float {
                    text.extend([".", if fraction.is_empty() { "0" } else { fraction }]);
                }
            }
            None => write_double(value.text().parse::<f64>().ok().filter(|number| number.is_finite())?, text),
        },
        Kind::Array => {
            text.push('[');
            for (index, element) in value.children().enumerate() {
                text.extend((index > 0).then_some(','));
                write(element, typed, text)?;
            }
            text.push(']');
        }
        Kind::Object => {
            let members: BTreeMap<&str, Value<'_>> = value.children().map(|member| (member.name(), member)).collect();
            text.push('{');
            for (index, (name, member)) in members.into_iter().enumerate() {
                text.extend((index > 0).then_some(','));
                write!(text, "{}:", serde_json::Value::from(name)).ok()?;
                write(member, typed, text)?;
            }
            text.push('}');
        }
    }
    Some(())
}

/// The JSON of a part of a variant.
pub(crate) fn json(value: Value<'_>) -> String {
    let text = match value.token.kind {
        Kind::String => serde_json::Value::from(value.text()).to_string(),
        _ => value.text().to_owned(),
    };
    text + &" ".repeat(value.token.blanks.into())
}

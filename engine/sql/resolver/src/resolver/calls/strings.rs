//! Functions of strings that stand for other ones, and their forms for binary values. Pure.

use arrow::datatypes::DataType;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, lit, when};
use lake_engine_base::dialect::EvalMode;
use lake_syntax::NodeId;

use super::arguments::string_literal;
use crate::resolver::state::Resolver;

/// In this charset each byte is one character, so a function of strings does the same for bytes.
const LATIN_1: &str = "ISO-8859-1";

impl Resolver<'_> {
    pub(super) fn string_call(&mut self, at: NodeId, name: &str, arguments: &[Expr]) -> Result<Option<Expr>> {
        let result = match (name, arguments) {
            ("contains" | "endswith" | "startswith", values) | ("elt", [_, values @ ..])
                if self.are_binary(values)? =>
            {
                self.bytewise_call(at, name, arguments)
            }
            ("left" | "overlay", [value, ..]) if self.data_type(value)?.is_binary() => {
                self.bytewise_call(at, name, arguments)
            }
            ("octet_length", [value]) if self.data_type(value)?.is_binary() => {
                self.scalar_call(at, "length", arguments.to_vec())
            }
            ("bit_length", [value]) if self.data_type(value)?.is_binary() => {
                Ok(self.scalar_call(at, "length", arguments.to_vec())? * lit(8_i32))
            }
            ("trim" | "ltrim" | "rtrim", [characters, value]) => {
                self.scalar_call(at, name, vec![value.clone(), characters.clone()])
            }
            ("parse_url", [_, _, ..]) if self.dialect.is_lenient && self.dialect.mode == EvalMode::Ansi => {
                self.scalar_call(at, "parse_url_leniently", arguments.to_vec())
            }
            ("substring" | "substr", [value]) => self.scalar_call(at, name, vec![value.clone(), lit(1_i64)]),
            // A single character stands for itself, also a `|`.
            ("str_to_map", [_, delimiters @ ..])
                if delimiters.iter().any(|delimiter| string_literal(delimiter).is_none_or(|plain| plain.len() > 1)) =>
            {
                let entries = self.scalar_call(at, "split_entries", arguments.to_vec())?;
                self.scalar_call(at, "map_from_entries", vec![entries])
            }
            ("array_join", [_, _, replacement]) if string_literal(replacement).is_none() => {
                when(replacement.clone().is_not_null(), self.scalar_call(at, name, arguments.to_vec())?).end()
            }
            ("java_method" | "reflect" | "try_reflect", [class, method, others @ ..]) => {
                let method =
                    format!("{}.{}", string_literal(class).unwrap_or("?"), string_literal(method).unwrap_or("?"));
                self.java_method(at, name, &method, others)
            }
            ("overlay", [value, other, start]) => self.overlay(at, [value, other, start, &lit(-1_i64)]),
            ("overlay", [value, other, start, length]) => self.overlay(at, [value, other, start, length]),
            ("decode", [value, charset])
                if string_literal(charset).is_some_and(|name| name.eq_ignore_ascii_case(LATIN_1))
                    && let Some(string) = self.string_behind(value)? =>
            {
                self.scalar_call(at, "decode_latin1", vec![string.clone()])
            }
            ("encode" | "decode", [_, format])
                if !matches!(string_literal(format), Some("base64" | "base64pad" | "hex")) =>
            {
                let suffix = if self.dialect.flags.replaces_malformed { "_lossy" } else { "" };
                self.scalar_call(at, &format!("{name}_charset{suffix}"), arguments.to_vec())
            }
            ("to_char" | "to_varchar", [value, format]) if self.data_type(value)?.is_binary() => {
                match self.constant_argument(at, "the format", format)?.to_string().to_lowercase().as_str() {
                    name @ ("base64" | "hex") => self.scalar_call(at, name, vec![value.clone()]),
                    "utf-8" => self.cast(at, value.clone(), &DataType::Utf8),
                    other => {
                        let message =
                            format!("'{other}' is no format of binary values: write 'base64', 'hex' or 'utf-8'");
                        Err(self.error(at, "INVALID_PARAMETER_VALUE.BINARY_FORMAT", message))
                    }
                }
            }
            _ => return Ok(None),
        };
        result.map(Some)
    }

    /// The methods that queries from Hive call, where it had no function for them.
    fn java_method(&mut self, at: NodeId, function: &str, method: &str, arguments: &[Expr]) -> Result<Expr> {
        let is_try = function == "try_reflect";
        let is_utf8 = |charset: &Expr| string_literal(charset).is_some_and(|name| name.eq_ignore_ascii_case("UTF-8"));
        match (method, arguments) {
            ("java.util.UUID.randomUUID", []) => self.function(at, "uuid", Vec::new()),
            ("java.util.UUID.fromString", [value]) => {
                let lower = self.function(at, "lower", vec![value.clone()])?;
                let is_valid = self.function(
                    at,
                    "rlike",
                    vec![lower.clone(), lit("^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$")],
                )?;
                let failure =
                    self.function(at, "raise_error", vec![lit("UUID.fromString takes 32 digits in 5 groups")])?;
                self.case(at, vec![(is_valid, lower)], (!is_try).then_some(failure))
            }
            ("java.net.URLDecoder.decode", [value, charset @ ..]) if charset.iter().all(is_utf8) => {
                self.function(at, if is_try { "try_url_decode" } else { "url_decode" }, vec![value.clone()])
            }
            ("java.net.URLEncoder.encode", [value, charset @ ..]) if charset.iter().all(is_utf8) => {
                self.function(at, "url_encode", vec![value.clone()])
            }
            _ => Err(self.unsupported(
                at,
                format!("{function} of {method} is not supported, because there is no JVM: write a function of SQL"),
            )),
        }
    }

    /// The value if it is a string, or the string that it casts to bytes.
    fn string_behind<'e>(&self, value: &'e Expr) -> Result<Option<&'e Expr>> {
        let inner = match value {
            Expr::Cast(cast) if cast.field.data_type().is_binary() => &cast.expr,
            _ => value,
        };
        Ok(self.data_type(inner)?.is_string().then_some(inner))
    }

    fn are_binary(&self, values: &[Expr]) -> Result<bool> {
        Ok(!values.is_empty() && self.argument_types(values)?.iter().all(DataType::is_binary))
    }

    fn bytewise_call(&mut self, at: NodeId, name: &str, arguments: &[Expr]) -> Result<Expr> {
        let mut strings = arguments.to_vec();
        for argument in &mut strings {
            if self.data_type(argument)?.is_binary() {
                *argument = self.scalar_call(at, "decode_charset", vec![std::mem::take(argument), lit(LATIN_1)])?;
            }
        }
        let result = self.function(at, name, strings)?;
        if self.data_type(&result)?.is_string() {
            self.scalar_call(at, "encode_charset", vec![result, lit(LATIN_1)])
        } else {
            Ok(result)
        }
    }

    /// With a negative length, as much is replaced as is put in.
    fn overlay(&mut self, at: NodeId, arguments: [&Expr; 4]) -> Result<Expr> {
        let [value, other, start, length] = arguments.map(Expr::clone);
        let inserted = self.scalar_call(at, "length", vec![other.clone()])?;
        let [start, length, inserted] = [start, length, inserted].map(|number| self.cast(at, number, &DataType::Int64));
        let (start, length) = (start?, length?);
        let replaced = when(length.clone().lt(lit(0_i64)), inserted?).otherwise(length)?;
        let before = self.scalar_call(at, "left", vec![value.clone(), start.clone() - lit(1_i64)])?;
        let after = self.scalar_call(at, "substring", vec![value, start + replaced])?;
        self.scalar_call(at, "concat", vec![before, other, after])
    }
}

//! `format_string`, with numbers as Java prints them. Pure.
//!
//! The formatter of `datafusion-spark` rounds the binary value of a number, to even. Java rounds the digits that it is written
//! with, away from zero. So numbers are rounded before that formatter gets them.

use std::sync::Arc;

use arrow::array::ArrayRef;
use arrow::datatypes::{DataType, Decimal128Type, DecimalType};
use datafusion::common::{ScalarValue, exec_err};
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use datafusion_spark::function::string::format_string::{
    ConversionSpecifier, ConversionType, FormatElement, Formatter, NumericParam,
};
use lake_kernels::java_numbers::{double_digits, scientific_decimal, write_number};

use super::arguments::{Kind, takes_many};
use super::call::Call;
use super::function::{function, gives};
use super::rounding::{Middle, round_double};

/// Places of a number whose format names none.
const DEFAULT_PLACES: i32 = 6;
/// So many digits of a double are the same in its shortest form and in its binary value.
const EXACT_DIGITS: i32 = 15;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![function("format_string printf", takes_many(&[Kind::Text], Kind::Any), gives(DataType::Utf8), print)]
}

fn print(call: &Call<'_>) -> Result<ArrayRef> {
    let formats = call.texts(0)?;
    let columns = (1..call.len()).map(|at| call.array(at)).collect::<Result<Vec<ArrayRef>>>()?;
    let kinds: Vec<DataType> = columns.iter().map(|column| column.data_type().clone()).collect();
    let (mut known, mut formatter) = ("", Formatter::new(Vec::new()));
    call.write_texts(|row, text| {
        let Some(format) = formats.get(row) else { return Ok(None) };
        if format != known {
            (known, formatter) = (format, Formatter::parse(format, &kinds)?);
        }
        for element in &formatter.elements {
            match element {
                FormatElement::Verbatim(part) => text.push_str(part),
                FormatElement::Format(how) => {
                    let Some(column) = how.argument_index.checked_sub(1).and_then(|at| columns.get(at)) else {
                        return exec_err!("the format '{format}' has more places than there are values");
                    };
                    write(*how, &ScalarValue::try_from_array(column, row)?, text)?;
                }
            }
        }
        Ok(Some(()))
    })
}

fn write(how: ConversionSpecifier, value: &ScalarValue, text: &mut String) -> Result<()> {
    let is_text = matches!(how.conversion_type, ConversionType::StringLower | ConversionType::StringUpper);
    let is_flag = matches!(how.conversion_type, ConversionType::BooleanLower | ConversionType::BooleanUpper);
    if let NumericParam::Literal(width) = how.width {
        lake_engine_base::memory::ensure_room(2 * usize::try_from(width).unwrap_or(0), "the result of format_string")?;
    }
    let mut written = String::new();
    match value {
        _ if value.is_null() => {
            let conversion_type = if is_text { how.conversion_type } else { ConversionType::StringLower };
            write_string(ConversionSpecifier { conversion_type, ..how }, if is_flag { "false" } else { "null" }, text);
            return Ok(());
        }
        _ if is_text && let Some(string) = value.try_as_str().flatten() => written.push_str(string),
        ScalarValue::Float32(Some(number)) if is_text => write_number(*number, &mut written)?,
        ScalarValue::Float64(Some(number)) if is_text => write_number(*number, &mut written)?,
        ScalarValue::Float32(Some(number)) => return write_rounded(how, f64::from(*number), text),
        ScalarValue::Float64(Some(number)) => return write_rounded(how, *number, text),
        ScalarValue::Decimal128(Some(digits), precision, scale) if is_text => {
            let scientific = u8::try_from(*scale).ok().and_then(|scale| scientific_decimal(*digits, scale));
            written = scientific.unwrap_or_else(|| Decimal128Type::format_decimal(*digits, *precision, *scale));
        }
        _ => return how.format(text, value),
    }
    write_string(how, &written, text);
    Ok(())
}

/// Java counts width and precision in units of UTF-16, where the formatter counts bytes.
fn write_string(how: ConversionSpecifier, string: &str, text: &mut String) {
    let number = |parameter| if let NumericParam::Literal(own) = parameter { usize::try_from(own).ok() } else { None };
    let units: Vec<u16> = string.encode_utf16().take(number(how.precision).unwrap_or(usize::MAX)).collect();
    // Half of a surrogate pair.
    let mut string: String = char::decode_utf16(units).map(|character| character.unwrap_or('?')).collect();
    if how.conversion_type == ConversionType::StringUpper {
        string = string.to_uppercase();
    }
    let blanks = " ".repeat(number(how.width).unwrap_or(0).saturating_sub(string.encode_utf16().count()));
    text.extend(if how.left_adj { [string, blanks] } else { [blanks, string] });
}

fn write_rounded(mut how: ConversionSpecifier, number: f64, text: &mut String) -> Result<()> {
    if number.is_subnormal() && how.conversion_type != ConversionType::DecFloatLower {
        return write_subnormal(how, number, text);
    }
    let precision = if let NumericParam::Literal(precision) = how.precision { precision } else { DEFAULT_PLACES };
    // `copysign`, because what is rounded to zero keeps its sign.
    let rounded = |places: i32| round_double(number, places, Middle::AwayFromZero).copysign(number);
    let number = match how.conversion_type {
        ConversionType::DecFloatLower => rounded(precision),
        ConversionType::SciFloatLower | ConversionType::SciFloatUpper => rounded(precision - magnitude(number)),
        // So many digits in all, with the zeros at their end.
        ConversionType::CompactFloatLower | ConversionType::CompactFloatUpper => {
            let precision = precision.max(1);
            let number = rounded(precision - 1 - magnitude(number));
            let (conversion_type, places) = match (magnitude(number), how.conversion_type) {
                (first, _) if (-4..precision).contains(&first) => {
                    (ConversionType::DecFloatLower, precision - 1 - first)
                }
                (_, ConversionType::CompactFloatLower) => (ConversionType::SciFloatLower, precision - 1),
                _ => (ConversionType::SciFloatUpper, precision - 1),
            };
            (how.conversion_type, how.precision) = (conversion_type, NumericParam::Literal(places));
            number
        }
        _ => number,
    };
    let precision = if let NumericParam::Literal(precision) = how.precision { precision } else { DEFAULT_PLACES };
    if let Some((shortest, _)) = double_digits(number.abs()).filter(|_| number.is_normal())
        && significant_digits(how.conversion_type, precision, number) > EXACT_DIGITS
    {
        return write_padded(how, number, &shortest.to_string(), text);
    }
    if number != 0.0 || !matches!(how.conversion_type, ConversionType::SciFloatLower | ConversionType::SciFloatUpper) {
        return how.format(text, &ScalarValue::from(number));
    }
    // The formatter finds no exponent for 0, which has that of 1.
    let mut one = String::new();
    how.format(&mut one, &ScalarValue::from(1_f64.copysign(number)))?;
    text.push_str(&one.replace('1', "0"));
    Ok(())
}

/// The formatter's power of ten overflows, so it gets the same digits with an exponent that is larger by 100.
fn write_subnormal(how: ConversionSpecifier, number: f64, text: &mut String) -> Result<()> {
    if matches!(how.conversion_type, ConversionType::HexFloatLower | ConversionType::HexFloatUpper) {
        return how.format(text, &ScalarValue::from(number));
    }
    let (mut shortest, mut larger) = (String::new(), String::new());
    write_number(number, &mut shortest)?;
    write_rounded(how, shortest.replace("E-3", "E-2").parse().unwrap_or_default(), &mut larger)?;
    text.push_str(&larger.replace("e-2", "e-3").replace("E-2", "E-3"));
    Ok(())
}

fn significant_digits(conversion: ConversionType, precision: i32, number: f64) -> i32 {
    match conversion {
        ConversionType::DecFloatLower => precision.saturating_add(magnitude(number) + 1),
        ConversionType::SciFloatLower | ConversionType::SciFloatUpper => precision.saturating_add(1),
        _ => 0,
    }
}

/// Java has zeros behind the `shortest` digits of a number, where the formatter goes on with those of its binary value.
fn write_padded(how: ConversionSpecifier, number: f64, shortest: &str, text: &mut String) -> Result<()> {
    // The binary value of a power of ten may be less than it, and have a digit fewer.
    let laid_out = if shortest == "1" { number.abs().next_up().copysign(number) } else { number };
    let mut layout = String::new();
    how.format(&mut layout, &ScalarValue::from(laid_out))?;
    let start = layout.find(|digit| matches!(digit, '1'..='9')).unwrap_or_default();
    let significant = start..layout.find(['e', 'E']).unwrap_or(layout.len());
    let mut digits = shortest.chars();
    for (offset, character) in layout.char_indices() {
        let is_replaced = significant.contains(&offset) && character.is_ascii_digit();
        text.push(if is_replaced { digits.next().unwrap_or('0') } else { character });
    }
    Ok(())
}

/// The power of ten of a number's first digit.
fn magnitude(number: f64) -> i32 {
    let found = double_digits(number)
        .and_then(|(digits, last)| Some(i32::try_from(digits.abs().checked_ilog10()?).ok()? + last));
    found.unwrap_or(0)
}

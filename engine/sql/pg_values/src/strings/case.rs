//! Upper and lower case as in the locale C.UTF-8, where one character always becomes one. Pure.

use crate::function::Function;
use crate::value::Value;

pub(super) fn functions() -> Vec<Function> {
    vec![
        Function::new("lower(text) -> text", |call| Ok(Value::Text(call.text(0)?.chars().map(lower).collect()))),
        Function::new("upper(text) -> text", |call| Ok(Value::Text(call.text(0)?.chars().map(upper).collect()))),
        Function::new("initcap(text) -> text", |call| Ok(capitalize(call.text(0)?).into())),
    ]
}

pub(super) fn lower(character: char) -> char {
    character.to_lowercase().next().unwrap_or(character)
}

pub(super) fn upper(character: char) -> char {
    let (mut full, code) = (character.to_uppercase(), u32::from(character));
    let single = match code {
        // Greek letters with an iota below have a capital of one character, too.
        0x1f80..=0x1faf => char::from_u32(code | 8),
        0x1fb3 | 0x1fc3 | 0x1ff3 => char::from_u32(code + 9),
        _ => full.next().filter(|_| full.len() == 0),
    };
    single.unwrap_or(character)
}

fn capitalize(text: &str) -> String {
    let mut is_in_word = false;
    let convert = |character: char| {
        let converted = if is_in_word { lower(character) } else { upper(character) };
        is_in_word = character.is_alphabetic() || is_digit(character);
        converted
    };
    text.chars().map(convert).collect()
}

/// Of any script. Fractions, and raised, lowered and circled numbers, are none.
fn is_digit(character: char) -> bool {
    character.is_numeric() && !matches!(character, '\u{80}'..='\u{ff}' | '\u{2000}'..='\u{33ff}')
}

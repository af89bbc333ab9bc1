//! Character classes and escaped characters of Java's patterns. Pure.

use super::{TERMINATORS, Translator};

/// Classes that have only ASCII in Java, and what they have with `(?U)`. The crates know the names in lower case.
const POSIX_CLASSES: [(&str, &str); 13] = [
    ("ASCII", "[:ascii:]"),
    ("Alnum", r"\p{Alphabetic}\d"),
    ("Alpha", r"\p{Alphabetic}"),
    ("Blank", r"\t\p{Zs}"),
    ("Cntrl", r"\p{Cc}"),
    ("Digit", r"\d"),
    ("Graph", r"[^\s\p{Cc}\p{Cn}]"),
    ("Lower", r"\p{Lowercase}"),
    ("Print", r"[^\p{Zl}\p{Zp}\p{Cc}\p{Cn}]"),
    ("Punct", r"\p{P}"),
    ("Space", r"\s"),
    ("Upper", r"\p{Uppercase}"),
    ("XDigit", r"\d\p{Hex_Digit}"),
];

/// The blocks of Unicode that patterns usually name. The crates know none.
const BLOCKS: [(&str, u32, u32); 24] = [
    ("BasicLatin", 0x0, 0x7F),
    ("Latin1Supplement", 0x80, 0xFF),
    ("LatinExtendedA", 0x100, 0x17F),
    ("LatinExtendedB", 0x180, 0x24F),
    ("CombiningDiacriticalMarks", 0x300, 0x36F),
    ("Greek", 0x370, 0x3FF),
    ("Cyrillic", 0x400, 0x4FF),
    ("Hebrew", 0x590, 0x5FF),
    ("Arabic", 0x600, 0x6FF),
    ("Devanagari", 0x900, 0x97F),
    ("Thai", 0xE00, 0xE7F),
    ("LatinExtendedAdditional", 0x1E00, 0x1EFF),
    ("GeneralPunctuation", 0x2000, 0x206F),
    ("CurrencySymbols", 0x20A0, 0x20CF),
    ("MiscellaneousSymbols", 0x2600, 0x26FF),
    ("Dingbats", 0x2700, 0x27BF),
    ("CJKSymbolsAndPunctuation", 0x3000, 0x303F),
    ("Hiragana", 0x3040, 0x309F),
    ("Katakana", 0x30A0, 0x30FF),
    ("CJKUnifiedIdeographs", 0x4E00, 0x9FFF),
    ("HangulSyllables", 0xAC00, 0xD7AF),
    ("HalfwidthAndFullwidthForms", 0xFF00, 0xFFEF),
    ("MiscellaneousSymbolsAndPictographs", 0x1_F300, 0x1_F5FF),
    ("Emoticons", 0x1_F600, 0x1_F64F),
];

impl Translator<'_> {
    /// The class whose `[` was read.
    pub(super) fn class(&mut self) -> String {
        let (mut class, mut depth, mut is_first) = (self.open_class().to_owned(), 1_usize, true);
        while depth > 0
            && let Some(character) = self.next_token()
        {
            let was_first = std::mem::replace(&mut is_first, character == '[');
            match character {
                '[' => {
                    class.push_str(self.open_class());
                    depth += 1;
                }
                ']' if !was_first => {
                    class.push(']');
                    depth -= 1;
                }
                '&' if self.take("&") => class.push_str("&&"),
                '\\' if self.take("Q") => self.quoted().chars().for_each(|one| self.write_range(one, one, &mut class)),
                '\\' => match self.escaped_character() {
                    Some(first) => self.range_from(first, &mut class),
                    // The crates refuse an escape that is neither.
                    None => class.push_str(&self.predefined_class().unwrap_or_else(|| r"\i".to_owned())),
                },
                first => self.range_from(first, &mut class),
            }
        }
        class
    }

    fn open_class(&mut self) -> &'static str {
        if self.take("^") { "[^" } else { "[" }
    }

    /// A `-` that no character follows is one itself.
    fn range_from(&mut self, first: char, class: &mut String) {
        let before = self.rest;
        let last = match self.take("-").then(|| self.next()).flatten() {
            Some('\\') => self.escaped_character(),
            Some('[' | ']') | None => None,
            last => last,
        };
        if last.is_none() {
            self.rest = before;
        }
        self.write_range(first, last.unwrap_or(first), class);
    }

    /// The character that an escape stands for, whose backslash was read. With `None` nothing more is read.
    pub(super) fn escaped_character(&mut self) -> Option<char> {
        let before = self.rest;
        let code = match self.next()? {
            'a' => Some(7),
            'e' => Some(27),
            'f' => Some(12),
            'n' => Some(10),
            'r' => Some(13),
            't' => Some(9),
            'c' => self.next().map(|letter| u32::from(letter) ^ 64),
            '0' => {
                let most = if self.rest.starts_with(['0', '1', '2', '3']) { 3 } else { 2 };
                let count = self.rest.chars().take(most).take_while(|digit| digit.is_digit(8)).count();
                self.number(count, 8)
            }
            'x' | 'u' | 'U' if self.take("{") => {
                self.until('}').and_then(|digits| u32::from_str_radix(&digits, 16).ok())
            }
            'x' => self.number(2, 16),
            'u' => self.utf16(),
            'U' => self.number(8, 16),
            other => (!other.is_ascii_alphanumeric()).then_some(other.into()),
        };
        let character = code.and_then(char::from_u32);
        if character.is_none() {
            self.rest = before;
        }
        character
    }

    /// Items of a class for an escape such as `\d`, whose backslash was read. With `None` nothing more is read.
    pub(super) fn predefined_class(&mut self) -> Option<String> {
        let (before, letter) = (self.rest, self.next()?);
        let negation = if letter.is_ascii_uppercase() { "^" } else { "" };
        let items = match letter.to_ascii_lowercase() {
            'd' | 's' | 'w' if self.flags.has('U') => return Some(format!(r"\{letter}")),
            'd' => "0-9".to_owned(),
            's' => r"\x20\t-\r".to_owned(),
            'w' => "0-9A-Za-z_".to_owned(),
            'h' => r"\t\x{180E}\p{Zs}".to_owned(),
            'v' => format!(r"\x0B\x0C{TERMINATORS}"),
            'p' => {
                let name = if self.take("{") { self.until('}') } else { self.next().map(String::from) };
                let name = name.unwrap_or_default();
                match POSIX_CLASSES.into_iter().find(|(known, _)| *known == name) {
                    Some((_, unicode)) if self.flags.has('U') => unicode.to_owned(),
                    Some(_) => format!("[:{}:]", name.to_lowercase()),
                    None if let Some((first, last)) = block(&name) => format!(r"\x{{{first:X}}}-\x{{{last:X}}}"),
                    None => return Some(format!(r"\{letter}{{{name}}}")),
                }
            }
            _ => {
                self.rest = before;
                return None;
            }
        };
        Some(format!("[{negation}{items}]"))
    }

    /// A pair of surrogates is one character.
    fn utf16(&mut self) -> Option<u32> {
        let high = self.number(4, 16)?;
        if !(0xD800..0xDC00).contains(&high) || !self.take(r"\u") {
            return Some(high);
        }
        let low = self.number(4, 16).filter(|low| (0xDC00..0xE000).contains(low))?;
        Some(0x1_0000 + ((high - 0xD800) << 10) + (low - 0xDC00))
    }

    fn number(&mut self, digits: usize, radix: u32) -> Option<u32> {
        let (number, after) = self.rest.split_at_checked(digits)?;
        self.rest = after;
        u32::from_str_radix(number, radix).ok()
    }
}

/// The first and last character of `InBasicLatin` or `block=BASIC_LATIN`.
fn block(property: &str) -> Option<(u32, u32)> {
    let name = ["In", "block=", "blk="].into_iter().find_map(|prefix| property.strip_prefix(prefix))?;
    let name = name.replace([' ', '_', '-'], "");
    BLOCKS.into_iter().find(|(known, ..)| known.eq_ignore_ascii_case(&name)).map(|(_, first, last)| (first, last))
}

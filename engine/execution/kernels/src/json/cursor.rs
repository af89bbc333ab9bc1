//! The syntax of JSON: steps over tokens and values, and the meaning of escapes. Pure.
//!
//! A step gives `None` where the text is no JSON. The cursor is then anywhere.

use memchr::memchr;

/// Readers that build trees commonly stop at 128 levels.
const MAX_USUAL_DEPTH: usize = 100;
/// A number without an exponent needs more than 308 digits to overflow a double.
const MAX_USUAL_DIGITS: usize = 300;
/// The bytes of `\u00e4`.
const UNICODE_ESCAPE_BYTES: usize = 6;

#[derive(Debug, Default)]
pub(super) struct Cursor<'a> {
    text: &'a str,
    /// The offset of the next byte.
    pub(super) at: usize,
    /// Whether it has passed a surrogate, a number that may overflow a double, or a deep value.
    pub(super) is_unusual: bool,
    /// The brackets that [`Self::skip_value`] still waits for.
    closers: Vec<u8>,
}

impl<'a> Cursor<'a> {
    pub(super) fn start(&mut self, text: &'a str) {
        (self.text, self.at, self.is_unusual) = (text, 0, false);
    }

    /// The text from an earlier offset up to here.
    #[inline]
    pub(super) fn since(&self, start: usize) -> Option<&'a str> {
        self.text.get(start..self.at)
    }

    /// Skips whitespace, and gives the byte after it.
    #[inline]
    pub(super) fn peek(&mut self) -> Option<u8> {
        loop {
            match self.byte()? {
                b' ' | b'\t' | b'\n' | b'\r' => self.at += 1,
                byte => return Some(byte),
            }
        }
    }

    /// Skips this token if it is the next one.
    #[inline]
    pub(super) fn eat(&mut self, token: u8) -> bool {
        let is_next = self.peek() == Some(token);
        self.at += usize::from(is_next);
        is_next
    }

    /// Skips what follows an item or a member. True for a comma, false for `closer`.
    #[inline]
    pub(super) fn has_more(&mut self, closer: u8) -> Option<bool> {
        let token = self.peek()?;
        self.at += 1;
        (token == b',' || token == closer).then_some(token == b',')
    }

    /// Skips a key and its colon. Gives the key with its quotes, and whether it has escapes.
    #[inline]
    pub(super) fn key(&mut self) -> Option<(&'a str, bool)> {
        self.peek().filter(|byte| *byte == b'"')?;
        let start = self.at;
        let has_escapes = self.skip_string()?;
        let key = self.since(start)?;
        self.eat(b':').then_some((key, has_escapes))
    }

    /// Skips a whole value, without recursion.
    pub(super) fn skip_value(&mut self) -> Option<()> {
        self.closers.clear();
        loop {
            match self.peek()? {
                b'"' => _ = self.skip_string()?,
                b't' => self.skip_word(b"true")?,
                b'f' => self.skip_word(b"false")?,
                b'n' => self.skip_word(b"null")?,
                opener @ (b'{' | b'[') => {
                    let closer = if opener == b'{' { b'}' } else { b']' };
                    self.at += 1;
                    if !self.eat(closer) {
                        self.closers.push(closer);
                        self.is_unusual |= self.closers.len() > MAX_USUAL_DEPTH;
                        if closer == b'}' {
                            self.key()?;
                        }
                        continue;
                    }
                }
                _ => self.skip_number()?,
            }
            loop {
                let Some(&closer) = self.closers.last() else { return Some(()) };
                if self.has_more(closer)? {
                    if closer == b'}' {
                        self.key()?;
                    }
                    break;
                }
                self.closers.pop();
            }
        }
    }

    /// Skips the string whose quote is the next byte, and says whether it has escapes.
    #[inline]
    pub(super) fn skip_string(&mut self) -> Option<bool> {
        let mut has_escapes = false;
        self.at += 1;
        loop {
            self.at += plain_length(self.rest()?);
            match self.byte()? {
                b'"' => {
                    self.at += 1;
                    return Some(has_escapes);
                }
                b'\\' => self.skip_escape()?,
                _ => return None,
            }
            has_escapes = true;
        }
    }

    #[inline]
    pub(super) fn skip_number(&mut self) -> Option<()> {
        self.at += usize::from(self.byte()? == b'-');
        if self.byte()? == b'0' {
            self.at += 1;
        } else if self.skip_digits()? > MAX_USUAL_DIGITS {
            self.is_unusual = true;
        }
        if self.byte() == Some(b'.') {
            self.at += 1;
            self.skip_digits()?;
        }
        if matches!(self.byte(), Some(b'e' | b'E')) {
            self.at += 1;
            let sign = self.byte()?;
            self.is_unusual |= sign != b'-';
            self.at += usize::from(matches!(sign, b'+' | b'-'));
            self.skip_digits()?;
        }
        Some(())
    }

    /// Skips one digit or more, and counts them.
    #[inline]
    fn skip_digits(&mut self) -> Option<usize> {
        let count = self.rest()?.iter().take_while(|byte| byte.is_ascii_digit()).count();
        self.at += count;
        (count > 0).then_some(count)
    }

    fn skip_escape(&mut self) -> Option<()> {
        match self.rest()? {
            [_, b'"' | b'\\' | b'/' | b'b' | b'f' | b'n' | b'r' | b't', ..] => self.at += 2,
            escape => {
                self.is_unusual |= char::from_u32(code_unit(escape)?).is_none();
                self.at += UNICODE_ESCAPE_BYTES;
            }
        }
        Some(())
    }

    #[inline]
    fn skip_word(&mut self, word: &[u8]) -> Option<()> {
        let is_next = self.rest()?.starts_with(word);
        self.at += word.len();
        is_next.then_some(())
    }

    #[inline]
    fn byte(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    #[inline]
    fn rest(&self) -> Option<&'a [u8]> {
        self.text.as_bytes().get(self.at..)
    }
}

/// What a checked value says if it is a string. `None` also for one with half of a surrogate pair, which UTF-8 cannot hold.
#[inline]
pub(super) fn string<'a>(json: &'a str, buffer: &'a mut String) -> Option<&'a str> {
    let inside = json.strip_prefix('"')?.strip_suffix('"')?;
    if !inside.as_bytes().contains(&b'\\') {
        return Some(inside);
    }
    buffer.clear();
    write_unescaped(inside, buffer)?;
    Some(buffer.as_str())
}

fn write_unescaped(mut rest: &str, text: &mut String) -> Option<()> {
    while let Some(at) = memchr(b'\\', rest.as_bytes()) {
        let (plain, escape) = rest.split_at_checked(at)?;
        let (character, length) = match *escape.as_bytes().get(1)? {
            b'b' => ('\u{8}', 2),
            b'f' => ('\u{c}', 2),
            b'n' => ('\n', 2),
            b'r' => ('\r', 2),
            b't' => ('\t', 2),
            b'u' => code_point(escape.as_bytes())?,
            itself => (char::from(itself), 2),
        };
        text.push_str(plain);
        text.push(character);
        rest = escape.get(length..)?;
    }
    text.push_str(rest);
    Some(())
}

/// The character of a `\u` escape or of a pair of them, and how many bytes that is.
fn code_point(escapes: &[u8]) -> Option<(char, usize)> {
    let high = code_unit(escapes)?;
    if !(0xD800..0xDC00).contains(&high) {
        return Some((char::from_u32(high)?, UNICODE_ESCAPE_BYTES));
    }
    let low = code_unit(escapes.get(UNICODE_ESCAPE_BYTES..)?).filter(|low| (0xDC00..0xE000).contains(low))?;
    Some((char::from_u32(0x1_0000 + ((high - 0xD800) << 10) + (low - 0xDC00))?, 2 * UNICODE_ESCAPE_BYTES))
}

fn code_unit(escape: &[u8]) -> Option<u32> {
    let digits = escape.strip_prefix(b"\\u")?.get(..4)?;
    digits.iter().try_fold(0, |unit, digit| Some(unit * 16 + char::from(*digit).to_digit(16)?))
}

/// How many bytes come before a quote, a backslash or a control character. It looks at eight at once.
#[inline]
fn plain_length(bytes: &[u8]) -> usize {
    let each = |byte: u8| u64::from_le_bytes([byte; 8]);
    // A borrow can also mark bytes after the first one that is below the limit, but never one before it.
    let below = |word: u64, limit: u8| word.wrapping_sub(each(limit)) & !word & each(0x80);
    let mut rest = bytes;
    while let Some((word, after)) = rest.split_first_chunk::<8>() {
        let word = u64::from_le_bytes(*word);
        let marks = below(word, b' ') | below(word ^ each(b'"'), 1) | below(word ^ each(b'\\'), 1);
        if marks != 0 {
            return bytes.len() - rest.len() + marks.trailing_zeros() as usize / 8;
        }
        rest = after;
    }
    bytes.len() - rest.len() + rest.iter().take_while(|byte| !matches!(**byte, b'"' | b'\\' | ..b' ')).count()
}

//! The options of a regular expression, from flags or from its own start. Pure.

use super::tree::invalid;
use crate::error::{Error, Result};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Options {
    pub(super) ignores_case: bool,
    /// `.` and `[^…]` match no newline.
    pub(super) stops_at_newline: bool,
    /// `^` and `$` match at each line.
    pub(super) anchors_lines: bool,
    /// White space and comments are skipped.
    pub(super) is_expanded: bool,
    pub(super) is_literal: bool,
}

impl Options {
    /// The flag `g` is the caller's matter.
    pub(super) fn from_flags(flags: &str) -> Result<Self> {
        let unknown = |flag| Error::invalid_parameter(format!("invalid regular expression option: \"{flag}\""));
        let options = Self::default().with(flags.chars().filter(|flag| *flag != 'g'), unknown)?;
        if options.is_literal && (options.is_expanded || options.stops_at_newline || options.anchors_lines) {
            return Err(invalid("the option q can only be combined with i"));
        }
        Ok(options)
    }

    /// Applies a leading `***=`, `***:` or `(?letters)`, and gives what follows.
    pub(super) fn read_prefix(self, pattern: &str) -> Result<(Self, &str)> {
        if self.is_literal {
            return Ok((self, pattern));
        }
        if let Some(rest) = pattern.strip_prefix("***=") {
            return Ok((Self { is_literal: true, ..self }, rest));
        }
        let pattern = pattern.strip_prefix("***:").unwrap_or(pattern);
        let Some(embedded) = pattern.strip_prefix("(?").filter(|rest| rest.starts_with(char::is_alphabetic)) else {
            return Ok((self, pattern));
        };
        let unknown = || invalid("invalid embedded option");
        let (flags, rest) = embedded.split_once(')').ok_or_else(unknown)?;
        Ok((self.with(flags.chars(), |_| unknown())?, rest))
    }

    fn with(mut self, flags: impl Iterator<Item = char>, unknown: impl Fn(char) -> Error) -> Result<Self> {
        for flag in flags {
            match flag {
                'c' | 'i' => self.ignores_case = flag == 'i',
                't' | 'x' => self.is_expanded = flag == 'x',
                'm' | 'n' | 'p' | 's' | 'w' => {
                    self.stops_at_newline = matches!(flag, 'm' | 'n' | 'p');
                    self.anchors_lines = matches!(flag, 'm' | 'n' | 'w');
                }
                'q' => self.is_literal = true,
                'b' | 'e' => {
                    return Err(Error::unsupported(format!(
                        "the option {flag} of regular expressions is not supported: write an advanced expression"
                    )));
                }
                _ => return Err(unknown(flag)),
            }
        }
        Ok(self)
    }
}

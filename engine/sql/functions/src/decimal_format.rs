//! The patterns of `format_number`, which are those of Java's `DecimalFormat`: `#,##0.00`. Pure.

use datafusion::common::exec_err;
use datafusion::error::Result;

pub(super) struct DecimalFormat {
    /// What stands before and after a number from 0 on.
    positive: (String, String),
    negative: (String, String),
    min_integer_digits: usize,
    /// Digits between two commas; 0 for none.
    group: usize,
    min_scale: usize,
    max_scale: usize,
    /// By how many places the point moves for a percentage.
    shift: usize,
}

impl DecimalFormat {
    pub(super) fn parse(pattern: &str) -> Result<Self> {
        let pattern = if pattern.is_empty() { "#,##0" } else { pattern };
        let (positive, negative) = pattern.split_once(';').unwrap_or((pattern, ""));
        let (prefix, digits, suffix) = parts(positive);
        let (integer, fraction) = digits.split_once('.').unwrap_or((digits, ""));
        let is_misplaced = fraction.contains(['.', ',']) || suffix.contains(['#', '0']) || digits.ends_with('.');
        if digits.is_empty() || is_misplaced || pattern.contains(['\'', '¤', '‰']) {
            return exec_err!("the pattern '{pattern}' is not supported: write one such as '#,##0.00'");
        }
        let implied = format!("-{positive}");
        let (minus_prefix, _, minus_suffix) = parts(if negative.is_empty() { &implied } else { negative });
        // `#.##` is read as `0.##`, and `.##` as `.0#`.
        let lacks_zero = !digits.contains('0') && !fraction.is_empty();
        Ok(Self {
            positive: (prefix.to_owned(), suffix.to_owned()),
            negative: (minus_prefix.to_owned(), minus_suffix.to_owned()),
            min_integer_digits: integer.matches('0').count().max(usize::from(lacks_zero && !integer.is_empty())),
            group: integer.rsplit_once(',').map_or(0, |(_, last)| last.len()),
            min_scale: fraction.matches('0').count().max(usize::from(lacks_zero && integer.is_empty())),
            max_scale: fraction.len(),
            shift: if positive.contains('%') { 2 } else { 0 },
        })
    }

    /// `#,##0.00` with so many zeros after the point.
    pub(super) fn with_scale(scale: usize) -> Self {
        let (positive, negative) = (Default::default(), ("-".to_owned(), String::new()));
        Self { positive, negative, min_integer_digits: 1, group: 3, min_scale: scale, max_scale: scale, shift: 0 }
    }

    /// How many digits after the point [`Self::write`] needs.
    pub(super) fn scale(&self) -> usize {
        self.max_scale + self.shift
    }

    /// `plain` is a number as in `-1234.50`.
    pub(super) fn write(&self, plain: &str, result: &mut String) {
        let (prefix, suffix) = if plain.starts_with('-') { &self.negative } else { &self.positive };
        let digits: String = plain.chars().filter(char::is_ascii_digit).collect();
        if digits.is_empty() {
            return result.extend(if plain.ends_with("inf") {
                [prefix.as_str(), "∞", suffix]
            } else {
                ["", plain, ""]
            });
        }
        let (integer, fraction) = digits.split_at(digits.len().saturating_sub(self.max_scale));
        let fraction = format!("{:0<1$}", fraction.trim_end_matches('0'), self.min_scale);
        let width = self.min_integer_digits.max(usize::from(fraction.is_empty()));
        let integer = format!("{:0>width$}", integer.trim_start_matches('0'));
        result.push_str(prefix);
        for (index, digit) in integer.char_indices() {
            result.extend((index > 0 && (integer.len() - index).is_multiple_of(self.group)).then_some(','));
            result.push(digit);
        }
        result.extend([if fraction.is_empty() { "" } else { "." }, fraction.as_str(), suffix.as_str()]);
    }
}

/// The prefix, the digits and the suffix.
fn parts(pattern: &str) -> (&str, &str, &str) {
    const DIGITS: [char; 4] = ['#', '0', ',', '.'];
    let (prefix, rest) = pattern.split_at(pattern.find(DIGITS).unwrap_or(pattern.len()));
    let (digits, suffix) = rest.split_at(rest.len() - rest.trim_start_matches(DIGITS).len());
    (prefix, digits, suffix)
}

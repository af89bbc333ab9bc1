//! Lines that say who has changed what. Each has the digest of the line before it, so a line cannot be changed or removed
//! without changing all that follow. Pure.

use ring::digest;
use serde::{Deserialize, Serialize};

use crate::secret::encode;

/// One change, or the refusal of one.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Entry {
    /// When it was answered, in UTC.
    pub time: String,
    /// The token or process that called.
    pub actor: String,
    /// Where the call came from.
    pub origin: String,
    /// The call, as in [`crate::calls::TABLE`].
    pub action: String,
    /// Id of what it is about; empty when it names nothing.
    pub object: String,
    /// `ok`, or the code of the error.
    pub outcome: String,
    /// Digest of the line before; empty in the first one.
    pub previous: String,
}

/// What the next line has as [`Entry::previous`].
pub fn digest_of(line: &str) -> String {
    encode(digest::digest(&digest::SHA256, line.as_bytes()).as_ref())
}

/// The number of the first line that does not follow from the one before. `previous` has the digest of the last line of the
/// earlier file, and gets that of this one; `None` where there is no earlier file.
pub fn first_changed(text: &str, previous: &mut Option<String>) -> Option<usize> {
    for (line, number) in text.lines().zip(1..) {
        let entry = serde_json::from_str::<Entry>(line).ok();
        let follows = entry.is_some_and(|entry| previous.as_ref().is_none_or(|previous| *previous == entry.previous));
        if !follows {
            return Some(number);
        }
        *previous = Some(digest_of(line));
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(count: usize) -> Vec<String> {
        let (mut lines, mut previous) = (Vec::new(), String::new());
        for number in 0..count {
            let entry = Entry { object: format!("app-{number}"), previous, ..Entry::default() };
            let line = serde_json::to_string(&entry).unwrap();
            previous = digest_of(&line);
            lines.push(line);
        }
        lines
    }

    #[test]
    fn a_line_that_was_changed_or_removed_breaks_the_one_after_it() {
        let whole = lines(4);
        assert_eq!(first_changed(&whole.join("\n"), &mut None), None);
        let (mut changed, mut shorter, mut damaged) = (whole.clone(), whole.clone(), whole.clone());
        changed[1] = changed[1].replace("app-1", "app-9");
        shorter.remove(1);
        damaged[3].truncate(9);
        for (lines, expected) in [(changed, 3), (shorter, 2), (damaged, 4)] {
            assert_eq!(first_changed(&lines.join("\n"), &mut None), Some(expected));
        }
    }

    #[test]
    fn a_file_follows_the_one_before_it() {
        let whole = lines(4);
        let mut previous = None;
        assert_eq!(first_changed(&whole[..2].join("\n"), &mut previous), None);
        assert_eq!(first_changed(&whole[3..].join("\n"), &mut previous.clone()), Some(1));
        assert_eq!(first_changed(&whole[2..].join("\n"), &mut previous), None);
    }
}

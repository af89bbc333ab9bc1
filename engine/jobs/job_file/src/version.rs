//! The version of a job where its file has it: that is changed, and nothing else of the file. Pure.

use std::ops::Range;

use toml_edit::{Document, Item};

/// The text of job.toml with this version in `[job]`; `None` when it names no job.
pub fn with_version(text: &str, version: u32) -> Option<String> {
    let toml = text.trim_start_matches('\u{feff}');
    let begin = text.len() - toml.len();
    let document = Document::parse(toml).ok()?;
    let job = document.as_table().get("job")?;
    let (place, words) = match job.get("version").and_then(Item::span) {
        Some(place) => (place, version.to_string()),
        None => added(toml, job, version)?,
    };
    let mut changed = text.to_owned();
    changed.replace_range(begin + place.start..begin + place.end, &words);
    Some(changed)
}

/// The place behind the job's name, and a version as it is written there.
fn added(toml: &str, job: &Item, version: u32) -> Option<(Range<usize>, String)> {
    let (key, name) = job.as_table_like()?.get_key_value("name")?;
    let (key, name) = (key.span()?, name.span()?);
    if job.is_inline_table() {
        return Some((name.end..name.end, format!(", version = {version}")));
    }
    // Blanks, or `job.`.
    let before_key = toml.get(..key.start)?.rsplit('\n').next().unwrap_or_default();
    let rest_of_line = toml.get(name.end..)?.split_inclusive('\n').next().unwrap_or_default();
    let place = name.end + rest_of_line.len();
    let line = format!("{before_key}version = {version}");
    let words = match rest_of_line {
        rest if rest.ends_with("\r\n") => format!("{line}\r\n"),
        rest if rest.ends_with('\n') => format!("{line}\n"),
        _ => format!("\n{line}"),
    };
    Some((place..place, words))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_is_written_and_all_else_stays_as_it_is() {
        for (text, expected) in [
            ("# a job\n[job]\nversion=1 # old\nname = 'a'\n", "# a job\n[job]\nversion=2 # old\nname = 'a'\n"),
            ("[job]\nversion = \"${v}\"\nname = 'a'\n", "[job]\nversion = 2\nname = 'a'\n"),
            ("[ job ]\n  name = 'ä' # mine\n\n[x]\n", "[ job ]\n  name = 'ä' # mine\n  version = 2\n\n[x]\n"),
            ("\u{feff}[job]\r\nname = 'a'\r\n[x]\r\n", "\u{feff}[job]\r\nname = 'a'\r\nversion = 2\r\n[x]\r\n"),
            ("[x]\na = 1\n[job]\nname = 'a'", "[x]\na = 1\n[job]\nname = 'a'\nversion = 2"),
            ("job.name = 'a'\njob.timeout = '1h'\n", "job.name = 'a'\njob.version = 2\njob.timeout = '1h'\n"),
            ("job = { name = 'a', timeout = '1h' }\n", "job = { name = 'a', version = 2, timeout = '1h' }\n"),
        ] {
            assert_eq!(with_version(text, 2).as_deref(), Some(expected), "{text}");
        }
        for text in ["", "[job]\ntimeout = '1h'\n", "[job"] {
            assert_eq!(with_version(text, 2), None, "{text}");
        }
    }
}

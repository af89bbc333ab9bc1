//! What a reader may have meant by words that are no topic: a page with a similar name, or a section with these words. Pure.

use std::cmp::Reverse;

use lake_client::closest;

use super::markdown;
use super::topics::{Manual, Page};

const MAX_SUGGESTIONS: usize = 6;

/// Topics with their titles, the most probable first: similar names, headings with the words, then sections by how often
/// they have them.
pub(super) fn suggest(manual: &Manual, words: &str) -> Vec<(String, &'static str)> {
    let words = words.trim().to_lowercase();
    let name = words.split('#').next().and_then(|path| path.rsplit('/').next()).unwrap_or_default();
    let name = name.trim_end_matches(".md").replace(' ', "-");
    // Design pages explain the code, and would crowd out the pages for users.
    let pages: Vec<&Page> = manual.pages().iter().filter(|page| !page.path.starts_with("docs/design/")).collect();

    let mut found = Vec::new();
    let mut mentions = Vec::new();
    for page in pages {
        let topic = manual.topic(page);
        if is_near(&name, topic.trim_end_matches(".md")) {
            found.push((topic, markdown::title(page.text)));
            continue;
        }
        // The first page only repeats the words of the others.
        for section in markdown::sections(page.text).into_iter().filter(|_| topic != "index") {
            let count = count_words(section.own_text, &words);
            if count > 0 {
                let rank = (count_words(section.title, &words) > 0, count);
                let target = if section.level == 1 { topic.clone() } else { format!("{topic}#{}", section.anchor) };
                mentions.push((Reverse(rank), target, section.title));
            }
        }
    }
    mentions.sort_by_key(|(rank, _, _)| *rank);
    found.extend(mentions.into_iter().map(|(_, target, title)| (target, title)));
    found.truncate(MAX_SUGGESTIONS);
    found
}

/// Whether `typed` is a part of `name`, or a misspelling of it.
pub(super) fn is_near(typed: &str, name: &str) -> bool {
    let is_part = typed.len() >= 3 && name.contains(typed);
    is_part || closest(typed, [name]).is_some()
}

/// How often `words`, in lower case, begin at the start of a word of `text`. A line break counts as a space.
fn count_words(text: &str, words: &str) -> usize {
    let text = text.to_lowercase().replace('\n', " ");
    text.match_indices(words).filter(|(start, _)| !text[..*start].ends_with(char::is_alphanumeric)).count()
}

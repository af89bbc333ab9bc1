//! The headings, sections and links of a page. Pure.

use std::ops::Range;

/// A heading and what stands below it.
pub(super) struct Section<'a> {
    /// 1 for `#`, 2 for `##`.
    pub(super) level: usize,
    pub(super) title: &'a str,
    /// The name by which links find it.
    pub(super) anchor: String,
    /// From the heading to the next one of the same or a higher rank.
    pub(super) text: &'a str,
    /// From the heading to the next one of any rank.
    pub(super) own_text: &'a str,
}

struct Line<'a> {
    /// Of its first byte in the page.
    offset: usize,
    /// With its line break.
    text: &'a str,
    /// Whether it belongs to a fenced block, where `#` begins a comment.
    is_code: bool,
}

/// The sections of a page, in its order.
pub(super) fn sections(page: &str) -> Vec<Section<'_>> {
    let prose = lines(page).into_iter().filter(|line| !line.is_code);
    let headings: Vec<(usize, usize, &str)> =
        prose.filter_map(|line| heading(line.text).map(|(level, title)| (line.offset, level, title))).collect();
    let mut sections: Vec<Section<'_>> = Vec::new();
    for (index, &(start, level, title)) in headings.iter().enumerate() {
        let until = |rank: usize| {
            let next = headings.iter().skip(index + 1).find(|(_, level, _)| *level <= rank);
            &page[start..next.map_or(page.len(), |(offset, _, _)| *offset)]
        };
        let plain = anchor(title);
        let (mut anchor, mut repeats) = (plain.clone(), 0);
        while sections.iter().any(|section| section.anchor == anchor) {
            repeats += 1;
            anchor = format!("{plain}-{repeats}");
        }
        sections.push(Section { level, title, anchor, text: until(level), own_text: until(usize::MAX) });
    }
    sections
}

/// The first heading of a page.
pub(super) fn title(page: &str) -> &str {
    page.lines().find_map(heading).map_or("", |(_, title)| title)
}

/// The name that GitHub and the site give a heading.
pub(super) fn anchor(title: &str) -> String {
    let is_kept = |letter: &char| letter.is_alphanumeric() || matches!(letter, ' ' | '-' | '_');
    title.trim().to_lowercase().chars().filter(is_kept).collect::<String>().replace(' ', "-")
}

/// The targets of the links in `text`.
pub(super) fn links(text: &str) -> Vec<&str> {
    let prose = lines(text).into_iter().filter(|line| !line.is_code).map(|line| line.text);
    prose.flat_map(|line| link_targets(line).into_iter().map(move |target| &line[target])).collect()
}

/// `text` without the comments that tools read, and with the targets of links that `replace` gives.
pub(super) fn render(text: &str, replace: impl Fn(&str) -> Option<String>) -> String {
    let mut rendered = String::with_capacity(text.len());
    for Line { text: line, is_code, .. } in lines(text) {
        if is_code {
            rendered.push_str(line);
        } else if !(line.trim().starts_with("<!--") && line.trim().ends_with("-->")) {
            let mut copied = 0;
            for target in link_targets(line) {
                if let Some(replacement) = replace(&line[target.clone()]) {
                    rendered.push_str(&line[copied..target.start]);
                    rendered.push_str(&replacement);
                    copied = target.end;
                }
            }
            rendered.push_str(&line[copied..]);
        }
    }
    format!("{}\n", rendered.trim_end())
}

fn lines(page: &str) -> Vec<Line<'_>> {
    let (mut lines, mut offset, mut is_open) = (Vec::new(), 0, false);
    for text in page.split_inclusive('\n') {
        let is_fence = text.trim_start().starts_with("```");
        lines.push(Line { offset, text, is_code: is_open || is_fence });
        is_open ^= is_fence;
        offset += text.len();
    }
    lines
}

/// The level and the title of a line that is a heading.
fn heading(line: &str) -> Option<(usize, &str)> {
    let title = line.trim_start_matches('#');
    let level = line.len() - title.len();
    (level > 0 && title.starts_with(' ')).then_some((level, title.trim()))
}

/// Where the `target` of each `[text](target)` stands in a line.
fn link_targets(line: &str) -> Vec<Range<usize>> {
    let mut targets: Vec<Range<usize>> = Vec::new();
    for (bracket, opening) in line.match_indices("](") {
        let start = bracket + opening.len();
        let is_apart = targets.last().is_none_or(|last| last.end <= bracket);
        if let Some(length) = line[start..].find(')').filter(|length| is_apart && *length > 0) {
            targets.push(start..start + length);
        }
    }
    targets
}

//! `lake help TOPIC`: prints a page of the manual, which the program embeds. Edge: `topics` finds the page, `markdown` takes
//! it apart, and `suggestions` has what to try for a topic that does not exist.

mod former;
mod markdown;
mod suggestions;
#[cfg(test)]
mod tests;
mod topics;

use std::fmt::Write as _;
use std::process::ExitCode;

use topics::{Manual, Page};

use crate::output;

/// Path in the repository and text of each page, as `build.rs` lists them.
const PAGES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/manual.rs"));

/// The word that asks for the list of topics.
const TOPICS: &str = "topics";

const USAGE: &str = "\
'lake help TOPIC' prints a page of the manual, and 'lake help TOPIC#HEADING' one section of it.
For other words, it names the sections that have them.
";

/// Prints what `words` ask for: the list of topics, a page, or a section.
pub(crate) fn print(words: &str) -> ExitCode {
    match answer(&Manual::new(PAGES), words) {
        Ok(text) => output::print(text.as_bytes()),
        Err(problem) => {
            eprintln!("error[invalid-job/usage]: {problem}");
            ExitCode::from(2)
        }
    }
}

/// The text to print, or the problem and its hints.
fn answer(manual: &Manual, words: &str) -> Result<String, String> {
    if words == TOPICS {
        return Ok(list_topics(manual));
    }
    let (topic, anchor) = words.split_once('#').unwrap_or((words, ""));
    let Some(page) = manual.find(topic) else { return Err(unknown_topic(manual, words)) };
    if anchor.is_empty() {
        return Ok(render(manual, page, page.text));
    }
    let anchor = markdown::anchor(anchor);
    match markdown::sections(page.text).iter().find(|section| section.anchor == anchor) {
        Some(section) => Ok(render(manual, page, section.text)),
        None => Err(unknown_section(manual, page, &anchor)),
    }
}

/// `text` of `page` for a terminal: a link to another page becomes the command that prints it.
fn render(manual: &Manual, page: &Page, text: &str) -> String {
    let command = |link: &str| {
        let (path, anchor) = link.split_at(link.find('#').unwrap_or(link.len()));
        manual.follow(page, path).map(|target| format!("lake help {}{anchor}", manual.topic(target)))
    };
    markdown::render(text, command)
}

/// The topics under the headings that the first page of the manual gives them.
fn list_topics(manual: &Manual) -> String {
    let mut list = USAGE.to_owned();
    let Some(index) = manual.find("index") else { return list };
    let mut listed = Vec::new();
    for section in markdown::sections(index.text).iter().filter(|section| section.level > 1) {
        let _ = match section.level {
            2 => writeln!(list, "\n{}", section.title.to_uppercase()),
            _ => writeln!(list, "\n {}", section.title),
        };
        for page in markdown::links(section.own_text).into_iter().filter_map(|link| manual.follow(index, link)) {
            if !listed.contains(&page.path) {
                listed.push(page.path);
                let _ = writeln!(list, "  {:<22} {}", manual.topic(page), markdown::title(page.text));
            }
        }
    }
    list
}

fn unknown_topic(manual: &Manual, words: &str) -> String {
    let mut problem = format!("lake has no command or topic '{words}'");
    for (topic, title) in suggestions::suggest(manual, words) {
        let _ = write!(problem, "\n  see: 'lake help {topic}' ({title})");
    }
    problem + "\n  next: 'lake help' shows the commands, and 'lake help topics' the pages of the manual"
}

fn unknown_section(manual: &Manual, page: &Page, anchor: &str) -> String {
    let topic = manual.topic(page);
    let sections = markdown::sections(page.text);
    let mut problem = format!("the page '{topic}' has no section '{anchor}'");
    for section in sections.iter().filter(|section| suggestions::is_near(anchor, &section.anchor)) {
        let _ = write!(problem, "\n  see: 'lake help {topic}#{}' ({})", section.anchor, section.title);
    }
    format!("{problem}\n  next: 'lake help {topic}' prints the whole page")
}

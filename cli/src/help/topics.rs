//! The names by which `lake help` finds the pages of the manual. Pure.

use super::former;
use crate::called::is_command;

/// One file of Markdown.
pub(super) struct Page {
    /// From the root of the repository: `docs/guides/merge.md`.
    pub(super) path: &'static str,
    pub(super) text: &'static str,
    /// The path as `normalize` writes it: `guides/merge`.
    name: String,
}

/// All pages. Where two have the same file name, the earlier one has the shorter topic.
pub(super) struct Manual {
    pages: Vec<Page>,
}

impl Manual {
    /// Takes the path and the text of each page.
    pub(super) fn new(files: &[(&'static str, &'static str)]) -> Self {
        let mut pages: Vec<Page> =
            files.iter().map(|&(path, text)| Page { path, text, name: normalize(path) }).collect();
        pages.sort_by_key(|page| (page.name.matches('/').count(), page.path));
        Self { pages }
    }

    pub(super) fn pages(&self) -> &[Page] {
        &self.pages
    }

    /// The page whose path ends in `topic`: `merge`, `merge.md`, `guides/merge` and `docs/guides/merge.md` are the same.
    /// A topic of an earlier release gives the page that has replaced it.
    pub(super) fn find(&self, topic: &str) -> Option<&Page> {
        let name = normalize(topic);
        self.ending_in(&name).or_else(|| self.ending_in(former::successor(&name)?))
    }

    fn ending_in(&self, name: &str) -> Option<&Page> {
        let ends_in_name = |page: &&Page| {
            page.name.strip_suffix(name).is_some_and(|folders| folders.is_empty() || folders.ends_with('/'))
        };
        self.pages.iter().find(ends_in_name)
    }

    /// The shortest word that prints `page`. A page with the name of a command keeps its `.md`, because the command wins.
    pub(super) fn topic(&self, page: &Page) -> String {
        let endings = page.name.rmatch_indices('/').map(|(slash, _)| &page.name[slash + 1..]);
        // The pages of a folder within a part keep that folder: `functions/array` says more than `array`.
        let mut endings = endings.skip(usize::from(page.name.matches('/').count() > 1));
        let finds_page = |ending: &&str| self.find(ending).is_some_and(|found| found.path == page.path);
        let topic = endings.find(finds_page).unwrap_or(page.name.as_str());
        if is_command(topic) { format!("{topic}.md") } else { topic.to_owned() }
    }

    /// The page to which the path of a link on the page `from` leads. An empty path is that page itself.
    pub(super) fn follow(&self, from: &Page, link: &str) -> Option<&Page> {
        let mut parts: Vec<&str> = from.path.split('/').collect();
        if !link.is_empty() {
            parts.pop();
        }
        for part in link.split('/') {
            match part {
                "" | "." => {}
                ".." => drop(parts.pop()),
                _ => parts.push(part),
            }
        }
        let path = parts.join("/");
        self.pages.iter().find(|page| page.path == path)
    }
}

/// A path or a topic without the parts that all pages share. The first page of a folder has the folder's name.
fn normalize(topic: &str) -> String {
    let topic = topic.trim().to_lowercase().replace([' ', '_'], "-");
    let topic = topic.strip_suffix(".md").or(topic.strip_suffix(".html")).unwrap_or(topic.as_str());
    let mut parts: Vec<&str> = topic.split('/').filter(|part| !matches!(*part, "" | "." | "..")).collect();
    if let Some(docs) = parts.iter().position(|part| *part == "docs") {
        parts.drain(..=docs);
    }
    if parts.last().is_some_and(|last| matches!(*last, "index" | "readme" | "manual")) {
        parts.pop();
    }
    if parts.is_empty() { "index".to_owned() } else { parts.join("/") }
}

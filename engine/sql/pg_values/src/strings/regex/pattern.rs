//! A compiled regular expression, and its matches. Pure: each thread keeps its last patterns, which changes no result.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use super::extent::{Groups, refine};
use super::options::Options;
use super::parser::parse;
use super::tree::{Fragment, Node, Preference, too_complex};
use crate::error::Result;

const MAX_CACHED_PATTERNS: usize = 32;

thread_local! {
    /// The one that was used last is the last.
    static CACHE: RefCell<Vec<Rc<Pattern>>> = const { RefCell::new(Vec::new()) };
}

pub(super) struct Pattern {
    source: String,
    options: Options,
    translated: Fragment,
    groups: usize,
    /// Kept where the first way to match may not be the one that PostgreSQL takes.
    tree: Option<Node>,
}

impl Pattern {
    pub(super) fn compile(source: &str, options: Options) -> Result<Rc<Self>> {
        CACHE.with_borrow_mut(|cache| {
            let pattern = match cache.iter().rposition(|known| known.source == source && known.options == options) {
                Some(at) => cache.remove(at),
                None => Rc::new(Self::new(source, options)?),
            };
            cache.drain(..cache.len().saturating_sub(MAX_CACHED_PATTERNS - 1));
            cache.push(Rc::clone(&pattern));
            Ok(pattern)
        })
    }

    pub(super) fn is_match(&self, text: &str) -> Result<bool> {
        self.translated.regex()?.is_match(text).map_err(too_complex)
    }

    /// The matches from a byte on. An empty one may follow right after another.
    pub(super) fn matches(&self, text: &str, start: usize) -> impl Iterator<Item = Result<Groups>> {
        let (mut from, steps) = (Some(start), Cell::new(0));
        std::iter::from_fn(move || {
            let found = self.find(text, from.take()?, &steps).transpose()?;
            if let Ok([Some(whole), ..]) = found.as_deref() {
                let next = || text.get(whole.end..)?.chars().next().map(|next| whole.end + next.len_utf8());
                from = if whole.is_empty() { next() } else { Some(whole.end) };
            }
            Some(found)
        })
    }

    fn new(source: &str, options: Options) -> Result<Self> {
        let (tree, groups) = parse(source, options)?;
        let translated = Fragment::new(tree.translate());
        let is_refined = tree.contains(&has_choice) && !tree.contains(&|node| matches!(node, Node::BackReference(_)));
        Ok(Self { source: source.to_owned(), options, translated, groups, tree: is_refined.then_some(tree) })
    }

    fn find(&self, text: &str, from: usize, steps: &Cell<usize>) -> Result<Option<Groups>> {
        let regex = self.translated.regex()?;
        if self.groups > 0 && self.tree.is_none() {
            let found = regex.captures_from_pos(text, from).map_err(too_complex)?;
            return Ok(
                found.map(|found| (0..=self.groups).map(|at| found.get(at).map(|group| group.range())).collect())
            );
        }
        let first = regex.find_from_pos(text, from).map_err(too_complex)?.map(|first| first.range());
        match (&self.tree, first) {
            (Some(tree), Some(first)) => refine(tree, self.groups, text, first, steps).map(Some),
            (_, first) => Ok(first.map(|first| vec![Some(first)])),
        }
    }
}

/// Without any of these, the expression is a row of greedily repeated characters, whose first match is the longest.
fn has_choice(node: &Node) -> bool {
    match node {
        Node::Alternatives(_) => true,
        Node::Repeat(inner, quantifier) => {
            quantifier.preference == Some(Preference::Shortest) || !matches!(**inner, Node::Literal(_) | Node::Class(_))
        }
        _ => false,
    }
}

//! Where a match ends and what its groups hold, by PostgreSQL's rules. Pure.
//!
//! `fancy-regex` takes the first way in which an expression matches. PostgreSQL takes the longest or the shortest match as a
//! whole, and then divides it among the parts from left to right. Both find the same start. This module follows all ways at
//! once, as sets of offsets.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::ops::Range;

use fancy_regex::RegexInput;

use super::tree::{Fragment, Node, Preference, Quantifier, too_complex};
use crate::error::Result;

/// For all matches in one string.
const MAX_STEPS: usize = 50_000_000;

/// The bytes of the whole match, and then those of each group that took part.
pub(super) type Groups = Vec<Option<Range<usize>>>;

/// In ascending order.
type Offsets = Vec<usize>;

#[derive(Clone, Copy)]
enum Direction {
    /// Up to an offset.
    Forward(usize),
    /// Down to an offset.
    Backward(usize),
}

/// `first` is any match at the leftmost start. The tree has no back reference.
pub(super) fn refine(
    tree: &Node,
    groups: usize,
    text: &str,
    first: Range<usize>,
    steps: &Cell<usize>,
) -> Result<Groups> {
    let walker = Walker { text, steps };
    let preference = tree.preference();
    let limit = if preference == Some(Preference::Longest) { text.len() } else { first.end };
    let ends = walker.walk(tree, vec![first.start], Direction::Forward(limit))?;
    let span = first.start..choose(ends.into_iter(), preference).unwrap_or(first.end);
    let mut found = vec![Some(span.clone())];
    found.resize(groups + 1, None);
    walker.divide(tree, span, &mut found).map(|()| found)
}

struct Walker<'a> {
    text: &'a str,
    steps: &'a Cell<usize>,
}

impl Walker<'_> {
    /// Finds the groups of a node that matches exactly these bytes.
    fn divide(&self, node: &Node, span: Range<usize>, found: &mut Groups) -> Result<()> {
        match node {
            _ if !node.has_group() => Ok(()),
            Node::Group(number, inner) => {
                if let Some(group) = found.get_mut(*number) {
                    *group = Some(span.clone());
                }
                self.divide(inner, span, found)
            }
            Node::Sequence(nodes) => self.divide_sequence(nodes, span, found),
            Node::Alternatives(branches) => {
                for branch in branches {
                    if self.spans(branch, &span)? {
                        return self.divide(branch, span, found);
                    }
                }
                Ok(())
            }
            Node::Repeat(inner, quantifier) => match self.last_round(inner, *quantifier, span)? {
                Some(last) => self.divide(inner, last, found),
                None => Ok(()),
            },
            _ => Ok(()),
        }
    }

    fn divide_sequence(&self, nodes: &[Node], span: Range<usize>, found: &mut Groups) -> Result<()> {
        let (mut start, mut rest) = (span.start, nodes);
        while rest.iter().any(Node::has_group) {
            let (part, after) = rest.split_at(plain_length(rest).max(1));
            let ends = self.walk_all(part, vec![start], Direction::Forward(span.end))?;
            let starts = self.walk_all(after, vec![span.end], Direction::Backward(start))?;
            let end = meet(ends, &starts, part.iter().find_map(Node::preference)).unwrap_or(span.end);
            if let [only] = part {
                self.divide(only, start..end, found)?;
            }
            (start, rest) = (end, after);
        }
        Ok(())
    }

    /// The bytes of the last repetition, which is the one that groups report.
    fn last_round(&self, inner: &Node, quantifier: Quantifier, span: Range<usize>) -> Result<Option<Range<usize>>> {
        let (forward, backward) = (Direction::Forward(span.end), Direction::Backward(span.start));
        let after = |rounds: usize| Quantifier {
            least: quantifier.least.saturating_sub(rounds),
            most: quantifier.most.map(|most| most.saturating_sub(rounds)),
            ..quantifier
        };
        if quantifier.least > 0 {
            let ends = self.repeat(inner, after(1), vec![span.start], forward)?;
            let starts = self.walk(inner, vec![span.end], backward)?;
            return Ok(meet(ends, &starts, quantifier.preference.or(inner.preference())).map(|start| start..span.end));
        }
        if span.is_empty() {
            let takes_part = quantifier.most != Some(0) && inner.preference() != Some(Preference::Shortest);
            return Ok((takes_part && self.spans(inner, &span)?).then_some(span));
        }
        let (mut start, mut starts) = (span.start, Vec::new());
        for round in 1.. {
            if round == 1 || quantifier.most.is_some() {
                starts = self.repeat(inner, after(round), vec![span.end], backward)?;
            }
            let mut ends = self.walk(inner, vec![start], forward)?;
            ends.retain(|end| *end > start);
            match meet(ends, &starts, inner.preference()) {
                Some(end) if end < span.end => start = end,
                _ => break,
            }
        }
        Ok(Some(start..span.end))
    }

    fn spans(&self, node: &Node, span: &Range<usize>) -> Result<bool> {
        Ok(self.walk(node, vec![span.start], Direction::Forward(span.end))?.contains(&span.end))
    }

    /// Where matches of a node lead to from these offsets.
    fn walk(&self, node: &Node, from: Offsets, direction: Direction) -> Result<Offsets> {
        if from.is_empty() {
            return Ok(from);
        }
        self.steps.set(self.steps.get() + from.len());
        if self.steps.get() > MAX_STEPS {
            return Err(too_complex("a match takes too many steps"));
        }
        let mut to = Vec::new();
        match node {
            Node::Literal(both) => {
                let steps = from.into_iter().filter_map(|at| self.step(at, direction));
                to.extend(steps.filter(|(own, _)| both.contains(own)).map(|(_, next)| next));
            }
            Node::Class(class) => {
                for (own, next) in from.into_iter().filter_map(|at| self.step(at, direction)) {
                    to.extend(holds(class, own.encode_utf8(&mut [0; 4]), 0)?.then_some(next));
                }
            }
            Node::Constraint(constraint) => {
                for at in from {
                    to.extend(holds(constraint, self.text, at)?.then_some(at));
                }
            }
            Node::Alternatives(branches) => {
                for branch in branches {
                    to.extend(self.walk(branch, from.clone(), direction)?);
                    to.sort();
                    to.dedup();
                }
            }
            Node::Repeat(inner, quantifier) => return self.repeat(inner, *quantifier, from, direction),
            Node::Group(..) | Node::Sequence(_) | Node::BackReference(_) => {
                return self.walk_all(node.children(), from, direction);
            }
        }
        Ok(to)
    }

    fn walk_all(&self, nodes: &[Node], from: Offsets, direction: Direction) -> Result<Offsets> {
        let walk = |from, node| self.walk(node, from, direction);
        match direction {
            Direction::Forward(_) => nodes.iter().try_fold(from, walk),
            Direction::Backward(_) => nodes.iter().rev().try_fold(from, walk),
        }
    }

    fn repeat(&self, inner: &Node, quantifier: Quantifier, from: Offsets, direction: Direction) -> Result<Offsets> {
        let mut newest = (0..quantifier.least).try_fold(from, |from, _| self.walk(inner, from, direction))?;
        let mut reached: BTreeSet<usize> = newest.iter().copied().collect();
        for _ in quantifier.least..quantifier.most.unwrap_or(usize::MAX) {
            newest = self.walk(inner, newest, direction)?;
            newest.retain(|at| reached.insert(*at));
            if newest.is_empty() {
                break;
            }
        }
        Ok(reached.into_iter().collect())
    }

    /// The next character, and the offset beyond it.
    fn step(&self, at: usize, direction: Direction) -> Option<(char, usize)> {
        match direction {
            Direction::Forward(limit) => self.text.get(at..limit)?.chars().next().map(|own| (own, at + own.len_utf8())),
            Direction::Backward(limit) => {
                self.text.get(limit..at)?.chars().next_back().map(|own| (own, at - own.len_utf8()))
            }
        }
    }
}

/// `is_match_input` would ignore the anchor.
fn holds(fragment: &Fragment, text: &str, at: usize) -> Result<bool> {
    let found = fragment.regex()?.find_input(RegexInput::new(text).from_pos(at).anchored(true)).map_err(too_complex)?;
    Ok(found.is_some())
}

/// How many nodes at the start have no group and agree in their preference. They take their share as one.
fn plain_length(nodes: &[Node]) -> usize {
    let mut shared = None;
    let agrees = |node: &&Node| {
        shared = shared.or(node.preference());
        !node.has_group() && !node.contains(&|part| part.preference().is_some_and(|own| Some(own) != shared))
    };
    nodes.iter().take_while(agrees).count()
}

/// The preferred one of the offsets at which one part can end and the next can start.
fn meet(ends: Offsets, starts: &[usize], preference: Option<Preference>) -> Option<usize> {
    choose(ends.into_iter().filter(|end| starts.binary_search(end).is_ok()), preference)
}

fn choose(ends: impl Iterator<Item = usize>, preference: Option<Preference>) -> Option<usize> {
    if preference == Some(Preference::Shortest) { ends.min() } else { ends.max() }
}

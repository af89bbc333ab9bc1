//! Regular expressions of Java, and their matches as Java finds them. Pure, but for a cache in each thread.
//!
//! The crate `regex` takes linear time, and matches whatever it can. `fancy-regex` backtracks, up to a limit of steps.

mod syntax;

use std::cell::{OnceCell, RefCell};
use std::ops::Range;
use std::rc::Rc;

use datafusion::common::exec_datafusion_err;
use datafusion::error::{DataFusionError, Result};
use regex::{CaptureLocations, Regex, RegexBuilder};

use self::syntax::{Approximation, Backtracking, Translation, translate};

/// Expressions that a thread keeps.
const MAX_CACHED: usize = 32;
/// A larger automaton is not kept, because no query accounts for that memory.
const MAX_CACHED_BYTES: usize = 256 << 10;
/// The states that a kept automaton may add while it searches.
const MAX_STATE_BYTES: usize = 512 << 10;
/// Of one search. No cancel ends it, and each place of a string where no match begins takes a few.
const MAX_BACKTRACKS: usize = 10_000_000;
const TERMINATORS: [char; 5] = ['\n', '\r', '\u{85}', '\u{2028}', '\u{2029}'];

thread_local! {
    /// The one that was used last is at the end. Without it each batch would compile its expression, and build the states of its
    /// automaton again.
    static CACHE: RefCell<Vec<Rc<JavaRegex>>> = const { RefCell::new(Vec::new()) };
}

/// A compiled expression.
pub(super) struct JavaRegex {
    pattern: String,
    translation: Translation,
    /// With room for the groups of one match. `None` when each string needs backtracking.
    linear: Option<(Regex, RefCell<CaptureLocations>)>,
    approximate: OnceCell<Option<Regex>>,
    exact: OnceCell<fancy_regex::Regex>,
}

/// What searches one string.
#[derive(Clone, Copy)]
enum Engine<'a> {
    Linear(&'a Regex, &'a RefCell<CaptureLocations>),
    Approximate,
    Exact,
}

/// Those of a match, and then of each group.
type Ranges = Vec<Option<Range<usize>>>;

/// Where the groups of a match are.
pub(super) enum Groups<'a> {
    Linear(&'a CaptureLocations),
    Exact(Ranges),
}

impl JavaRegex {
    /// # Errors
    /// For a pattern that is wrong.
    pub(super) fn compile(pattern: &str) -> Result<Rc<Self>> {
        CACHE.with_borrow_mut(|cache| {
            let regex = match cache.iter().rposition(|known| known.pattern == pattern) {
                Some(at) => cache.remove(at),
                None => match Self::new(pattern, |syntax| {
                    RegexBuilder::new(syntax).size_limit(MAX_CACHED_BYTES).dfa_size_limit(MAX_STATE_BYTES).build()
                }) {
                    Ok(regex) => regex,
                    Err(_) => return Self::new(pattern, Regex::new),
                },
            };
            if cache.len() == MAX_CACHED {
                cache.remove(0);
            }
            cache.push(Rc::clone(&regex));
            Ok(regex)
        })
    }

    fn new(pattern: &str, build: impl Fn(&str) -> Result<Regex, regex::Error>) -> Result<Rc<Self>> {
        let translation = translate(pattern);
        let linear = (translation.backtracking != Backtracking::Always).then(|| build(&translation.linear));
        let linear = linear.transpose().map_err(|error| invalid(pattern, &error.to_string()))?;
        let linear = linear.map(|regex| {
            let groups = RefCell::new(regex.capture_locations());
            (regex, groups)
        });
        let regex = Self {
            pattern: pattern.to_owned(),
            translation,
            linear,
            approximate: OnceCell::new(),
            exact: OnceCell::new(),
        };
        if regex.linear.is_none() {
            regex.exact()?;
        }
        Ok(Rc::new(regex))
    }

    /// As it was written.
    pub(super) fn pattern(&self) -> &str {
        &self.pattern
    }

    /// The number of the last group.
    pub(super) fn group_count(&self) -> usize {
        self.translation.names.len()
    }

    /// Whether strings without a match are searched in linear time, so that none reaches the limit of steps.
    pub(super) fn is_linear(&self) -> bool {
        self.translation.backtracking == Backtracking::Never
            || matches!(self.translation.approximation, Some((Approximation::TerminatorGroup, _)))
    }

    pub(super) fn group_named(&self, name: &str) -> Option<usize> {
        self.translation.names.iter().position(|known| known.as_deref() == Some(name)).map(|at| at + 1)
    }

    pub(super) fn is_match(&self, string: &str) -> Result<bool> {
        match self.engine(string) {
            Engine::Linear(regex, _) => Ok(regex.is_match(string)),
            engine => Ok(!self.search(engine, string, 0)?.is_empty()),
        }
    }

    /// The first match.
    pub(super) fn find(&self, string: &str) -> Result<Option<Range<usize>>> {
        self.matches(string).next().transpose()
    }

    /// All matches. Unlike the crates, Java also finds an empty one where another one has ended.
    pub(super) fn matches<'a>(&'a self, string: &'a str) -> impl Iterator<Item = Result<Range<usize>>> + 'a {
        let (engine, mut start) = (self.engine(string), Some(0));
        std::iter::from_fn(move || {
            let at = start.take()?;
            let found = match engine {
                Engine::Linear(regex, _) => Ok(regex.find_at(string, at)?.range()),
                _ => self.search(engine, string, at).map(|groups| groups.into_iter().next().flatten()).transpose()?,
            };
            start = found.as_ref().ok().and_then(|found| after(found, string));
            Some(found)
        })
    }

    /// A group of the first match. Empty where there is no match, or the group has no part in it.
    pub(super) fn extract<'t>(&self, string: &'t str, group: usize) -> Result<&'t str> {
        // Where groups are takes much longer to find than where a match is.
        if group == 0 {
            return Ok(self.find(string)?.and_then(|found| string.get(found)).unwrap_or(""));
        }
        Ok(self.first_groups(string, |groups| groups.get(group, string))?.unwrap_or(""))
    }

    /// What `read` makes of the groups of the first match. It must not look for groups with this expression.
    pub(super) fn first_groups<T>(&self, string: &str, read: impl FnOnce(&Groups<'_>) -> T) -> Result<Option<T>> {
        self.with_groups(self.engine(string), string, 0, |_, groups| read(groups))
    }

    /// Visits all [`Self::matches`] with their groups. `visit` must not look for groups with this expression.
    pub(super) fn for_each_match(&self, string: &str, mut visit: impl FnMut(Range<usize>, &Groups<'_>)) -> Result<()> {
        let (engine, mut start) = (self.engine(string), Some(0));
        while let Some(at) = start {
            let next = self.with_groups(engine, string, at, |found, groups| {
                visit(found.clone(), groups);
                after(&found, string)
            });
            start = next?.flatten();
        }
        Ok(())
    }

    fn with_groups<T>(
        &self,
        engine: Engine<'_>,
        string: &str,
        start: usize,
        read: impl FnOnce(Range<usize>, &Groups<'_>) -> T,
    ) -> Result<Option<T>> {
        if let Engine::Linear(regex, groups) = engine {
            let mut groups = groups.borrow_mut();
            let found = regex.captures_read_at(&mut groups, string, start);
            return Ok(found.map(|found| read(found.range(), &Groups::Linear(&groups))));
        }
        let groups = self.search(engine, string, start)?;
        Ok(groups.first().cloned().flatten().map(|whole| read(whole, &Groups::Exact(groups))))
    }

    /// The next match in a string for which the linear form is not enough; empty without one.
    fn search(&self, engine: Engine<'_>, string: &str, start: usize) -> Result<Ranges> {
        if matches!(engine, Engine::Approximate)
            && let Some(groups) = self.search_linearly(string, start)
        {
            return Ok(groups);
        }
        let found = self.exact()?.captures_from_pos(string, start).map_err(|_| self.too_long())?;
        let ranges = |found: fancy_regex::Captures<'_, str>| {
            (0..=self.group_count()).map(|group| found.get(group).map(|own| own.range())).collect()
        };
        Ok(found.map(ranges).unwrap_or_default())
    }

    /// As [`Self::search`], unless the approximation may have found what the pattern does not match.
    fn search_linearly(&self, string: &str, start: usize) -> Option<Ranges> {
        let (kind, syntax) = self.translation.approximation.as_ref()?;
        let regex = self.approximate.get_or_init(|| Regex::new(syntax).ok()).as_ref()?;
        let found = regex.captures_at(string, start);
        let mut groups: Ranges = found.iter().flat_map(|found| found.iter()).map(|own| Some(own?.range())).collect();
        let is_doubtful = match kind {
            Approximation::TerminatorGroup => match (groups.pop().flatten(), groups.first_mut()) {
                (Some(terminator), Some(Some(whole))) => {
                    whole.end = terminator.start;
                    terminator.len() == 1 && string.ends_with("\r\n")
                }
                _ => false,
            },
            Approximation::Lines => {
                let end = groups.first().cloned().flatten().map(|whole| whole.end);
                end == Some(string.len()) && (string.is_empty() || string.ends_with(TERMINATORS))
            }
        };
        (!is_doubtful).then_some(groups)
    }

    /// It may read the whole string, so it is asked once for all matches.
    fn engine(&self, string: &str) -> Engine<'_> {
        let is_linear = match self.translation.backtracking {
            Backtracking::Never => true,
            Backtracking::FinalTerminator => !string.ends_with(TERMINATORS),
            Backtracking::SeveralLines => !string.is_empty() && !string.contains(TERMINATORS),
            Backtracking::Always => false,
        };
        match (&self.linear, &self.translation.approximation) {
            (Some((regex, groups)), _) if is_linear => Engine::Linear(regex, groups),
            (_, Some((Approximation::Lines, _))) if string.contains(['\u{85}', '\u{2028}', '\u{2029}']) => {
                Engine::Exact
            }
            (_, Some(_)) => Engine::Approximate,
            (_, None) => Engine::Exact,
        }
    }

    fn exact(&self) -> Result<&fancy_regex::Regex> {
        if let Some(regex) = self.exact.get() {
            return Ok(regex);
        }
        let built = fancy_regex::RegexBuilder::new(&self.translation.exact).backtrack_limit(MAX_BACKTRACKS).build();
        let regex = built.map_err(|error| invalid(&self.pattern, &error.to_string()))?;
        Ok(self.exact.get_or_init(|| regex))
    }

    fn too_long(&self) -> DataFusionError {
        exec_datafusion_err!(
            "the pattern '{}' needs too many steps for a string: avoid a repetition within another one, or shorten the string",
            self.pattern
        )
    }
}

impl Groups<'_> {
    /// What a group has matched in `string`. Empty where it has no part in the match.
    pub(super) fn get<'t>(&self, group: usize, string: &'t str) -> &'t str {
        let range = match self {
            Self::Linear(groups) => groups.get(group).map(|(start, end)| start..end),
            Self::Exact(groups) => groups.get(group).cloned().flatten(),
        };
        range.and_then(|range| string.get(range)).unwrap_or("")
    }
}

/// The crates quote the translated pattern, and have the reason in their last line.
fn invalid(pattern: &str, message: &str) -> DataFusionError {
    let reason = message.rsplit(['\n', ':']).next().unwrap_or_default().trim();
    exec_datafusion_err!("the pattern '{pattern}' is not understood: {reason}")
}

/// Where the search goes on; `None` at the end of the string.
fn after(found: &Range<usize>, string: &str) -> Option<usize> {
    let skipped = if found.is_empty() { string.get(found.end..)?.chars().next()?.len_utf8() } else { 0 };
    Some(found.end + skipped)
}

#[cfg(test)]
mod tests;

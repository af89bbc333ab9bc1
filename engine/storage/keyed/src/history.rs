//! The versions of a key as a function of what happened to it. Pure.
//!
//! A table has these versions whatever the order in which events arrive, and wherever a run ends.

/// Something that happened to a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Event<T, R, V> {
    /// The time from which it holds.
    pub(crate) at: T,
    /// Of the events of one time the one with the highest rank counts, and of equal ones the deletion.
    pub(crate) rank: R,
    /// The values whose change makes a new version; `None` = the key is deleted.
    pub(crate) tracked: Option<V>,
}

/// A time in which the tracked values of a key stay the same, by positions of events.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Version {
    /// The event that it begins with.
    pub(crate) from: usize,
    /// The event that it ends with; `None` = it is the current one.
    pub(crate) to: Option<usize>,
    /// The last event in its time, which has its other values.
    pub(crate) values: usize,
}

/// The versions that `events`, in any order, leave of their key, the oldest first.
///
/// Two events of one time and rank must be equal, unless one of them is a deletion.
pub(crate) fn history<T: Ord, R: Ord, V: PartialEq>(events: &[Event<T, R, V>]) -> Vec<Version> {
    let mut ordered: Vec<(usize, &Event<T, R, V>)> = events.iter().enumerate().collect();
    ordered.sort_by(|(_, one), (_, other)| {
        (&one.at, &one.rank, one.tracked.is_none()).cmp(&(&other.at, &other.rank, other.tracked.is_none()))
    });
    let mut versions = Vec::new();
    let mut open: Option<(Version, &V)> = None;
    let mut ordered = ordered.into_iter().peekable();
    while let Some((position, event)) = ordered.next() {
        let is_outdone = ordered.peek().is_some_and(|(_, next)| next.at == event.at);
        if is_outdone {
            continue;
        }
        if let (Some((version, held)), Some(tracked)) = (&mut open, &event.tracked)
            && *held == tracked
        {
            version.values = position;
            continue;
        }
        versions.extend(open.take().map(|(version, _)| Version { to: Some(position), ..version }));
        let begin = |tracked| (Version { from: position, to: None, values: position }, tracked);
        open = event.tracked.as_ref().map(begin);
    }
    versions.extend(open.map(|(version, _)| version));
    versions
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Versions of events such as `A@1`, `A/Graz@1` with a value that is not tracked, and `-@3` for a deletion.
    fn versions(events: &str) -> String {
        let parsed = events.split(", ").map(|event| {
            let (values, at) = event.split_once('@').unwrap();
            let (tracked, other) = values.split_once('/').unwrap_or((values, ""));
            (Event { at: at.parse::<i64>().unwrap(), rank: 0, tracked: (tracked != "-").then_some(tracked) }, other)
        });
        let (events, others): (Vec<_>, Vec<_>) = parsed.unzip();
        let shown = |version: Version| {
            let to = version.to.map_or("∞".to_owned(), |to| events[to].at.to_string());
            let values = format!("{} {}", events[version.values].tracked.unwrap(), others[version.values]);
            format!("[{},{to}) {}", events[version.from].at, values.trim())
        };
        history(&events).into_iter().map(shown).collect::<Vec<_>>().join(" · ")
    }

    #[test]
    fn versions_are_those_of_the_events_in_order_of_time() {
        for (events, expected) in [
            ("A@1, A@5, B@3", "[1,3) A · [3,5) B · [5,∞) A"),
            ("A@1, B@4, A@2", "[1,4) A · [4,∞) B"),
            ("A@1, -@3, A@6", "[1,3) A · [6,∞) A"),
            ("-@5, A@3", "[3,5) A"),
            ("A@1, -@3, -@7, B@5", "[1,3) A · [5,7) B"),
            ("A@1, -@1", ""),
            ("A@1, A@1", "[1,∞) A"),
            ("A/X@1, A/Y@2", "[1,∞) A Y"),
        ] {
            assert_eq!(versions(events), expected, "{events}");
        }
    }

    #[test]
    fn of_one_time_the_highest_rank_counts() {
        let event = |rank, tracked| Event { at: 4, rank, tracked };
        let before = Event { at: 1, rank: 9, tracked: Some("A") };
        let one = |events: [Event<i64, i64, &str>; 3]| history(&events);
        let first = Version { from: 0, to: None, values: 0 };
        assert_eq!(one([before, event(2, Some("A")), event(1, Some("B"))]), [Version { values: 1, ..first }]);
        let second = Version { from: 2, to: None, values: 2 };
        assert_eq!(one([before, event(1, None), event(2, Some("B"))]), [Version { to: Some(2), ..first }, second]);
        assert_eq!(one([before, event(2, None), event(1, Some("B"))]), [Version { to: Some(1), ..first }]);
    }
}

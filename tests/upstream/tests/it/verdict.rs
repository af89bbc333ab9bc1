//! Decides from the answers of its probes whether a workaround is still needed. Pure.

use serde::Deserialize;

#[derive(Debug, Deserialize)]
#[serde(untagged)]
pub(crate) enum Answer {
    Rows(String),
    Error { error: String },
}

impl Answer {
    /// Rows must be equal. An error must contain the expected words.
    pub(crate) fn matches(&self, expected: &Self) -> bool {
        match (self, expected) {
            (Self::Rows(found), Self::Rows(rows)) => found == rows,
            (Self::Error { error }, Self::Error { error: words }) => !words.is_empty() && error.contains(words),
            _ => false,
        }
    }
}

impl From<anyhow::Result<String>> for Answer {
    fn from(result: anyhow::Result<String>) -> Self {
        result.map_or_else(|error| Self::Error { error: error.to_string() }, Self::Rows)
    }
}

#[derive(Debug, PartialEq)]
pub(crate) enum Verdict {
    Faulty,
    Fixed,
    /// The probe proves nothing, for this reason.
    Unclear(String),
}

impl Verdict {
    pub(crate) fn new(found: &Answer, fault: &Answer, right: &Answer) -> Self {
        match (found.matches(fault), found.matches(right)) {
            (true, false) => Self::Faulty,
            (false, true) => Self::Fixed,
            (true, true) => Self::Unclear("`fault` and `right` are the same answer".to_owned()),
            (false, false) => Self::Unclear(format!("expected {fault:?} or {right:?}, found {found:?}")),
        }
    }
}

/// Says what has changed for a workaround. The list is empty while each probe finds its fault.
pub(crate) fn findings(name: &str, verdicts: &[Verdict]) -> Vec<String> {
    if verdicts.iter().all(|verdict| *verdict == Verdict::Fixed) {
        return vec![format!("the workaround {name} can go")];
    }
    let findings = verdicts.iter().zip(1..).filter_map(|(verdict, number)| match verdict {
        Verdict::Faulty => None,
        Verdict::Fixed => Some(format!("a part of the workaround {name} can go: probe {number} has the right answer")),
        Verdict::Unclear(reason) => Some(format!("probe {number} of {name} is unclear: {reason}")),
    });
    findings.collect()
}

#[test]
fn only_the_stated_fault_counts_as_the_fault() {
    let rows = |rows: &str| Answer::Rows(rows.to_owned());
    let error = |words: &str| Answer::Error { error: words.to_owned() };
    let right = rows("1");
    assert_eq!(Verdict::new(&rows("2"), &rows("2"), &right), Verdict::Faulty);
    assert_eq!(Verdict::new(&error("Arrow: cannot cast"), &error("cannot cast"), &right), Verdict::Faulty);
    assert_eq!(Verdict::new(&rows("1"), &error("cannot cast"), &right), Verdict::Fixed);
    for (found, fault) in [
        (rows("2, 3"), rows("2")),
        (rows("1"), rows("1")),
        (error("no such table"), rows("")),
        (error("no such table"), error("cannot cast")),
        (error("no such table"), error("")),
    ] {
        assert!(matches!(Verdict::new(&found, &fault, &right), Verdict::Unclear(_)), "{found:?}, {fault:?}");
    }
}

#[test]
fn a_workaround_can_go_when_all_of_its_faults_are_fixed() {
    assert!(findings("x", &[Verdict::Faulty, Verdict::Faulty]).is_empty());
    assert_eq!(findings("x", &[Verdict::Fixed, Verdict::Fixed]), ["the workaround x can go"]);
    assert_eq!(
        findings("x", &[Verdict::Faulty, Verdict::Fixed]),
        ["a part of the workaround x can go: probe 2 has the right answer"]
    );
}

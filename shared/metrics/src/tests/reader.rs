//! Reads a page as far as tests here need it. Whether Prometheus is content is for `promtool` to say, on pages of real daemons
//! (tests/integration/metrics.rs).

use std::collections::BTreeMap;

/// What is on a page.
#[derive(Debug, Default)]
pub(super) struct Checked {
    /// Kinds by name of metric.
    pub(super) kinds: BTreeMap<String, String>,
    /// Values by series: the name with its labels as they are written.
    pub(super) samples: BTreeMap<String, f64>,
}

/// Reads a page.
///
/// # Errors
/// The first line that is neither HELP nor TYPE nor a sample, or that repeats one.
pub(super) fn check(text: &str) -> Result<Checked, String> {
    let mut page = Checked::default();
    for line in text.lines().filter(|line| !line.starts_with("# HELP ")) {
        let (name, last) = line.rsplit_once(' ').ok_or(line)?;
        let is_new = match name.strip_prefix("# TYPE ") {
            Some(metric) => page.kinds.insert(metric.to_owned(), last.to_owned()).is_none(),
            None => {
                let value = last.parse::<f64>().map_err(|_| line)?;
                is_series(name) && page.samples.insert(name.to_owned(), value).is_none()
            }
        };
        if !is_new {
            return Err(line.to_owned());
        }
    }
    Ok(page)
}

/// Whether all that a label's value may hold stands between quotes.
fn is_series(text: &str) -> bool {
    let plain = text.replace("\\\\", "").replace("\\\"", "");
    let is_outside = |part: &str| part.chars().all(|c| c.is_ascii_alphanumeric() || "_{}=,".contains(c));
    plain.matches('"').count().is_multiple_of(2) && plain.split('"').step_by(2).all(is_outside)
}

#[test]
fn a_value_that_ends_its_label_is_noticed() {
    assert_eq!(check("# HELP a b\n# TYPE a gauge\na{x=\"\\\"} 1\\\\\"} 2\n").unwrap().samples.len(), 1);
    for text in ["a{x=\"\"b\"} 1\n", "a{x=\"\" b\"\"} 1\n", "a{x=\"b} 1\n", "a x\n", "a\n", "a 1\na 1\n"] {
        assert!(check(text).is_err(), "{text}");
    }
}

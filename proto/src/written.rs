//! A job as its author wrote it, before parameters were filled in. With it, masters run the job again with other values.
//! Pure.
//!
//! It travels in the JSON of a submitted pipeline, under the key `written`, which readers of pipelines pass over.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The JSON of a larger one is not sent.
const MOST_BYTES: usize = 1 << 20;

/// All that is needed to read a job again, but for its parameters. No page and no answer of the API shows it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Written {
    /// The path of job.toml as the user named it.
    pub file: String,
    /// Absolute: what that path is relative to. Nothing is read there.
    pub directory: String,
    /// The text of job.toml, without comments.
    pub text: String,
    /// The texts of its SQL files and scripts, by absolute path.
    pub files: BTreeMap<String, String>,
    /// `--conf`, in order.
    pub overrides: Vec<(String, String)>,
    /// `--default-warehouse`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub default_warehouse: Option<String>,
    /// `--only`.
    pub only: Vec<String>,
    /// `--from`.
    pub from: Option<String>,
    /// `--full-refresh`.
    pub full_refresh: bool,
}

/// The JSON object of a pipeline with `written` in it; as it was where that is too large.
pub fn attach(pipeline: &[u8], written: Option<&Written>) -> Vec<u8> {
    // Schedules replace marks such as `${today}` in the whole JSON, and the job may have a parameter of that name.
    let written =
        written.and_then(|written| serde_json::to_string(written).ok()).map(|json| json.replace('$', "\\u0024"));
    match (pipeline.strip_suffix(b"}"), written.filter(|json| json.len() <= MOST_BYTES)) {
        (Some(open), Some(json)) => [open, b",\"written\":".as_slice(), json.as_bytes(), b"}".as_slice()].concat(),
        _ => pipeline.to_vec(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::on_day;

    #[test]
    fn it_is_one_more_key_of_the_pipeline_unless_it_is_too_large() {
        let with = |text: String| attach(b"{\"a\":1}", Some(&Written { text, ..Written::default() }));
        let scheduled = on_day(&String::from_utf8(with("\\${today}".to_owned())).unwrap(), "2026-01-02", "2026-01-01");
        let json: serde_json::Value = serde_json::from_str(&scheduled).unwrap();
        assert_eq!((&json["a"], &json["written"]["text"]), (&1.into(), &"\\${today}".into()));
        assert_eq!(with(" ".repeat(MOST_BYTES + 1)), b"{\"a\":1}");
    }
}

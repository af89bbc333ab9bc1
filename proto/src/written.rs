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

/// The JSON object of a pipeline with the JSON of a [`Written`] in it; as it was where that is too large.
pub fn attached(pipeline: &[u8], written: &[u8]) -> Vec<u8> {
    match pipeline.strip_suffix(b"}").filter(|_| written.len() <= MOST_BYTES) {
        Some(open) => [open, b",\"written\":".as_slice(), written, b"}".as_slice()].concat(),
        None => pipeline.to_vec(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_one_more_key_of_the_pipeline_unless_it_is_too_large() {
        assert_eq!(attached(b"{\"a\":1}", b"{}"), b"{\"a\":1,\"written\":{}}");
        assert_eq!(attached(b"{\"a\":1}", &vec![b' '; MOST_BYTES + 1]), b"{\"a\":1}");
    }
}

//! Which files of a source were read, as little text as that takes: 100 000 names that begin alike are some megabytes. Pure.

use std::collections::BTreeMap;

use lake_engine_files::SourceFile;
use serde::{Deserialize, Serialize};
use url::Url;

/// Files by their URL, each with what tells it from the same file after it was written again.
pub(super) type Files = BTreeMap<String, Mark>;

/// What changes when a file is written again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Mark {
    /// In bytes.
    pub(super) size: u64,
    /// The store's name for this version of the file, or when it was written.
    pub(super) version: String,
    /// Of its bytes, where they were hashed.
    pub(super) digest: Option<String>,
}

impl Mark {
    /// Of a file as it was listed. Copies keep the time of a local file, and not what a store would call its version.
    pub(super) fn new(base: &Url, file: &SourceFile) -> Self {
        let version = match &file.etag {
            Some(etag) if base.scheme() != "file" => etag.clone(),
            _ => file.modified_ms.to_string(),
        };
        Self { size: file.size, version, digest: None }
    }

    pub(super) fn is_same_version(&self, other: &Self) -> bool {
        self.size == other.size && self.version == other.version
    }
}

/// Files in the order of their names, column by column.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Packed {
    /// Bytes that each name has in common with the one before it.
    shared: Vec<usize>,
    /// The rest of each name.
    names: Vec<String>,
    sizes: Vec<u64>,
    versions: Vec<String>,
    /// Empty when no file has one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    digests: Vec<Option<String>>,
}

impl Packed {
    pub(super) fn of(files: &Files) -> Self {
        let mut packed = Self::default();
        let mut before = "";
        for (name, mark) in files {
            let shared = shared(before, name);
            packed.shared.push(shared);
            packed.names.push(name.get(shared..).unwrap_or_default().to_owned());
            packed.sizes.push(mark.size);
            packed.versions.push(mark.version.clone());
            before = name;
        }
        if files.values().any(|mark| mark.digest.is_some()) {
            packed.digests = files.values().map(|mark| mark.digest.clone()).collect();
        }
        packed
    }

    /// Adds the files to others; `false` when the columns do not go together.
    pub(super) fn add_to(self, files: &mut Files) -> bool {
        let count = self.names.len();
        if [self.shared.len(), self.sizes.len(), self.versions.len()] != [count; 3]
            || ![0, count].contains(&self.digests.len())
        {
            return false;
        }
        let mut name = String::new();
        let mut digests = self.digests.into_iter();
        let marks = self.sizes.into_iter().zip(self.versions).map(|(size, version)| Mark {
            size,
            version,
            digest: digests.next().flatten(),
        });
        for ((shared, rest), mark) in self.shared.into_iter().zip(self.names).zip(marks) {
            if !name.is_char_boundary(shared) {
                return false;
            }
            name.truncate(shared);
            name.push_str(&rest);
            files.insert(name.clone(), mark);
        }
        true
    }
}

/// Bytes of the characters that both begin with.
fn shared(one: &str, other: &str) -> usize {
    let equal = one.chars().zip(other.chars()).take_while(|(one, other)| one == other);
    equal.map(|(character, _)| character.len_utf8()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn files(names: &[&str]) -> Files {
        let file = |(name, size): (&&str, u64)| {
            let mark = Mark { size, version: format!("\"{size}\""), digest: None };
            ((*name).to_owned(), mark)
        };
        names.iter().zip(1..).map(file).collect()
    }

    #[test]
    fn packed_files_are_the_same_again_whatever_their_names_are() {
        for names in [&[][..], &["file:///a"], &["s3://b/ä1", "s3://b/ö1", "s3://b/ö1\n\"x", "s3://b/ö2", "", "z"]]
        {
            let files = files(names);
            let text = serde_json::to_string(&Packed::of(&files)).unwrap();
            let mut found = Files::new();
            assert!(serde_json::from_str::<Packed>(&text).unwrap().add_to(&mut found));
            assert_eq!(found, files);
        }
    }

    #[test]
    fn names_that_begin_alike_take_the_room_of_what_differs() {
        let names: Vec<String> = (0..1000).map(|n| format!("s3://landing/orders/2026/01/02/part-{n:05}.csv")).collect();
        let packed = Packed::of(&files(&names.iter().map(String::as_str).collect::<Vec<_>>()));
        let text = serde_json::to_string(&packed).unwrap();
        assert!(text.len() < 30 * names.len(), "{} bytes", text.len());
    }

    #[test]
    fn columns_that_do_not_go_together_are_noticed() {
        let damaged = |change: &dyn Fn(&mut Packed)| {
            let mut packed = Packed::of(&files(&["ä", "äb"]));
            change(&mut packed);
            packed.add_to(&mut Files::new())
        };
        assert!(damaged(&|_| {}));
        assert!(!damaged(&|packed| packed.sizes.truncate(1)));
        assert!(!damaged(&|packed| packed.shared[1] = 1));
        assert!(!damaged(&|packed| packed.shared[1] = 9));
    }
}

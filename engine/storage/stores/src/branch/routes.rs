//! What becomes of each path of a store on a branch. Pure.

use object_store::path::{Path, PathPart};
use uuid::Uuid;

use crate::forked_log::{LOG_FOLDER, last_version};

/// Where the requests for a path go.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Route {
    /// The log of the table at this root, or something in it.
    Log(Path, Redirect),
    /// The branch has a folder of its own in the place of production's.
    Private(Redirect),
    /// Production and branch see the same object.
    Shared,
}

/// A path in a folder of production, for which the branch has a counterpart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Redirect {
    production: Path,
    branch: Path,
    /// Empty for the folder itself.
    pub(super) below: Path,
}

impl Redirect {
    pub(super) fn on_branch(&self) -> Path {
        self.branch.parts().chain(self.below.parts()).collect()
    }

    /// The path under which an object in the branch's folder is shown.
    pub(super) fn shown(&self, path: &Path) -> Path {
        self.production.parts().chain(path.prefix_match(&self.branch).into_iter().flatten()).collect()
    }
}

pub(super) fn route(path: &Path, branch: Uuid) -> Route {
    let parts: Vec<PathPart<'_>> = path.parts().collect();
    let redirect = |root: usize, end: usize, folder: &str| {
        let root: Path = parts.iter().take(root).cloned().collect();
        let (production, below) =
            (parts.iter().take(end).cloned().collect(), parts.iter().skip(end).cloned().collect());
        let redirect = Redirect { production, branch: fork_folder(&root, branch).join(folder), below };
        (root, redirect)
    };
    if let Some(index) = parts.iter().rposition(|part| part.as_ref() == LOG_FOLDER) {
        let (root, redirect) = redirect(index, index + 1, "log");
        return if is_unforked(&root) { Route::Shared } else { Route::Log(root, redirect) };
    }
    // Each side finishes and removes the notes that it finds.
    position(path, ["_lake", "pending"])
        .map_or(Route::Shared, |index| Route::Private(redirect(index, index + 2, "pending").1))
}

/// Whether the table at this root is the same on every branch. Rights in the catalogue are always those of today.
pub(super) fn is_unforked(root: &Path) -> bool {
    is_temporary(root) || position(root, [".lake", "catalog"]).is_some_and(|index| index + 2 == root.parts().count())
}

/// Whether a branch may write a [`Route::Shared`] path. Data files and remembered states mean nothing until an entry names them.
pub(super) fn may_write(path: &Path) -> bool {
    let name = path.filename().unwrap_or_default();
    let is_data = name.ends_with(".parquet") || (name.starts_with("deletion_vector_") && name.ends_with(".bin"));
    let is_state = path.parts().rev().nth(2).is_some_and(|folder| folder.as_ref() == "_lake");
    may_delete(path) || ((is_data || is_state) && position(path, [".lake", "catalog"]).is_none())
}

/// Whether a branch may delete a [`Route::Shared`] path: only what has a name that its writer alone knows.
pub(super) fn may_delete(path: &Path) -> bool {
    is_temporary(path)
        || ["staged", "publications"].into_iter().any(|folder| position(path, ["_lake", folder]).is_some())
}

/// Where a table keeps what it has of a branch.
pub(super) fn fork_folder(root: &Path, branch: Uuid) -> Path {
    forks_folder(root).join(branch.to_string())
}

pub(super) fn forks_folder(root: &Path) -> Path {
    root.clone().join("_lake").join("branches")
}

/// The first version that was written after `timestamp_ms`, from the names and times of the files of a log. `None` when the log
/// does not reach back so far.
pub(super) fn first_version_after<'a>(files: impl Iterator<Item = (&'a str, i64)>, timestamp_ms: i64) -> Option<i64> {
    let is_entry = |name: &str| name.split_once('.').is_some_and(|(_, ending)| ending == "json");
    let entries = files.filter(|(name, _)| is_entry(name));
    let mut entries: Vec<(i64, i64)> = entries.filter_map(|(name, at_ms)| Some((last_version(name)?, at_ms))).collect();
    entries.sort_unstable();
    match entries.iter().take_while(|(_, at_ms)| *at_ms <= timestamp_ms).last() {
        Some((version, _)) => Some(version + 1),
        None => entries.first().is_none_or(|(version, _)| *version == 0).then_some(0),
    }
}

fn is_temporary(path: &Path) -> bool {
    position(path, [".lake", "temporary"]).is_some()
}

fn position(path: &Path, [outer, inner]: [&str; 2]) -> Option<usize> {
    path.parts().zip(path.parts().skip(1)).position(|(one, next)| one.as_ref() == outer && next.as_ref() == inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_and_notes_lead_into_the_folder_of_the_branch() {
        let folder = format!("_lake/branches/{}", Uuid::nil());
        for (path, expected) in [
            ("w/t/_delta_log/1.json", format!("w/t/{folder}/log/1.json")),
            ("_delta_log", format!("{folder}/log")),
            ("home/.lake/w/a%25b/_delta_log/_sidecars/x", format!("home/.lake/w/a%25b/{folder}/log/_sidecars/x")),
            ("w/t/_lake/pending/7.json", format!("w/t/{folder}/pending/7.json")),
        ] {
            let path = Path::parse(path).unwrap();
            let (Route::Log(_, redirect) | Route::Private(redirect)) = route(&path, Uuid::nil()) else {
                panic!("{path}")
            };
            assert_eq!(redirect.on_branch().as_ref(), expected);
            assert_eq!(redirect.shown(&redirect.on_branch()), path);
        }
    }

    #[test]
    fn of_what_is_shared_a_branch_changes_nothing_that_production_reads() {
        for (path, allowed) in [
            ("w/t/day=1/part-0.parquet", (true, false)),
            ("w/t/deletion_vector_0f.bin", (true, false)),
            ("w/t/_lake/files.landing/7.json", (true, false)),
            ("w/t/_lake/staged/a.json", (true, true)),
            ("w/.lake/temporary/0f/_delta_log/0.json", (true, true)),
            ("w/.lake/catalog/_delta_log/0.json", (false, false)),
            ("w/.lake/catalog/part-0.parquet", (false, false)),
            ("w/t/_lake/pins/0f/close.json", (false, false)),
            ("w/t/_symlink_format_manifest/manifest", (false, false)),
            ("home/.lake/checkpoint/offsets/0", (false, false)),
        ] {
            let path = Path::from(path);
            assert_eq!(route(&path, Uuid::nil()), Route::Shared, "{path}");
            assert_eq!((may_write(&path), may_delete(&path)), allowed, "{path}");
        }
    }

    #[test]
    fn a_log_is_cut_at_the_first_entry_that_is_later() {
        let cut = |entries: &[(i64, i64)], timestamp_ms| {
            let mut files = Vec::from_iter(entries.iter().map(|(version, at)| (format!("{version:020}.json"), *at)));
            files.push((format!("{:020}.checkpoint.parquet", 99), 0));
            first_version_after(files.iter().map(|(name, at)| (name.as_str(), *at)), timestamp_ms)
        };
        let log = [(2, 15), (0, 10), (1, 20)];
        assert_eq!([9, 10, 19, 20].map(|at| cut(&log, at)), [Some(0), Some(1), Some(1), Some(3)]);
        assert_eq!((cut(&[], 5), cut(&[(7, 10)], 5)), (Some(0), None));
    }
}

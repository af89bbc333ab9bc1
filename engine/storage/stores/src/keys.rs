//! Keys of objects that are no paths to the client: a part of them is empty, `.` or `..`. Pure.
//!
//! S3 takes any key, and `a/` put before `/b` is a common slip. The client refuses the whole list that has such a key, so
//! that one object would make its folder unreadable. Here the part gets a mark, with which it is a path like any other.
//! It is refused when it is asked for: only then somebody means it.

use lake_engine_base::EngineError;

/// Before such a part; an empty one is the mark alone.
const MARK: &str = "\u{2205}";
/// The mark in the path of a request.
const ENCODED_MARK: &str = "%E2%88%85";
/// Elements of a list that hold keys, or what keys begin with.
const ELEMENTS: [&str; 3] = ["<Key>", "<Prefix>", "<Name>"];

/// A list of objects in which every key is a path; `None` when it is one already.
pub(super) fn with_marks(list: &str) -> Option<String> {
    let mut marked = String::new();
    let mut rest = list;
    while let Some((before, key, after)) = next_key(rest) {
        marked.push_str(before);
        marked.push_str(&marked_key(key));
        rest = after;
    }
    marked.push_str(rest);
    (marked != list).then_some(marked)
}

/// A list without the objects that only mark folders, such as Hadoop's `t/day=1/`; `None` when it has none. The client would cut
/// the slash off, and take them for files.
pub(super) fn without_folder_markers(list: &str) -> Option<String> {
    const MARKER_END: &str = "/</Key>";
    let objects = list.contains(MARKER_END).then(|| list.split_inclusive("</Contents>"))?;
    let kept = objects.map(|part| match part.split_once("<Contents>") {
        Some((before, object)) if object.contains(MARKER_END) => before,
        _ => part,
    });
    Some(kept.collect())
}

/// `invalid-job` for a request whose path has a mark.
pub(super) fn refusal(path: &str) -> Option<EngineError> {
    if !path.contains(ENCODED_MARK) {
        return None;
    }
    // Google's client also encodes slashes and dots.
    let path = path.replace("%2F", "/").replace("%2E", ".");
    let is_marked = |part: &str| part.strip_prefix(ENCODED_MARK).is_some_and(is_no_part);
    if !path.split('/').any(is_marked) {
        return None;
    }
    let key = path.replace(ENCODED_MARK, "");
    let why = format!(
        "object '{key}' cannot be read, because a part of its path is empty or made of dots; rename it, or choose the files \
         by a pattern that leaves it out"
    );
    Some(EngineError::invalid("object-path", why))
}

/// The text up to the next key, the key, and the rest.
fn next_key(text: &str) -> Option<(&str, &str, &str)> {
    let begin = text.match_indices('<').find_map(|(at, _)| {
        let rest = text.get(at..)?;
        ELEMENTS.iter().find(|tag| rest.starts_with(**tag)).map(|tag| at + tag.len())
    })?;
    let (before, rest) = text.split_at_checked(begin)?;
    let (key, after) = rest.split_at_checked(rest.find("</")?)?;
    Some((before, key, after))
}

fn marked_key(key: &str) -> String {
    // What marks a folder ends in a slash.
    let (parts, end) = key.strip_suffix('/').map_or((key, ""), |parts| (parts, "/"));
    if key.is_empty() || !parts.split('/').any(is_no_part) {
        return key.to_owned();
    }
    let marked = |part: &str| if is_no_part(part) { format!("{MARK}{part}") } else { part.to_owned() };
    parts.split('/').map(marked).collect::<Vec<_>>().join("/") + end
}

fn is_no_part(part: &str) -> bool {
    matches!(part, "" | "." | "..")
}

#[cfg(test)]
mod tests {
    use lake_proto::ErrorClass;

    use super::*;

    #[test]
    fn markers_of_folders_leave_a_list_and_its_folders_stay() {
        let object = |key: &str| format!("<Contents><Key>{key}</Key><Size>0</Size></Contents>");
        let list = |objects: &[&str]| {
            let objects: String = objects.iter().map(|key| object(key)).collect();
            format!("<L><Prefix>t/</Prefix>{objects}<CommonPrefixes><Prefix>t/b/</Prefix></CommonPrefixes></L>")
        };
        assert_eq!(without_folder_markers(&list(&["t/", "t/a", "t/c/"])), Some(list(&["t/a"])));
        assert_eq!(without_folder_markers(&list(&["t/a"])), None);
    }

    #[test]
    fn keys_that_are_no_paths_are_marked_and_others_stay() {
        for (key, expected) in [
            ("in//b.csv", "in/∅/b.csv"),
            ("/b.csv", "∅/b.csv"),
            ("in/./b&amp;c", "in/∅./b&amp;c"),
            ("in//", "in/∅/"),
            ("in/b.csv", "in/b.csv"),
            ("in/", "in/"),
            ("", ""),
        ] {
            assert_eq!(marked_key(key), expected);
        }
        let list = |key: &str| {
            format!(
                "<ListBucketResult xmlns=\"http://s3.test/\"><Prefix></Prefix><Contents><Key>a.csv</Key></Contents>\
                 <Contents><Key>{key}</Key><Size>3</Size></Contents><CommonPrefixes><Prefix>{key}/</Prefix>\
                 </CommonPrefixes></ListBucketResult>"
            )
        };
        assert_eq!(with_marks(&list("in//b")), Some(list("in/∅/b")));
        assert_eq!(with_marks(&list("in/b")), None);
    }

    #[test]
    fn only_an_object_with_a_mark_is_refused_and_by_its_own_name() {
        let refused = refusal("/lakehouse/in/%E2%88%85/b.csv").unwrap();
        assert_eq!((refused.class(), refused.code()), (ErrorClass::InvalidJob, "object-path"));
        assert!(refused.to_string().contains("'/lakehouse/in//b.csv'"), "{refused}");
        assert!(refusal("/lakehouse/in/%E2%88%85..").is_some());
        assert!(refusal("/lakehouse/in/%E2%88%85b/c.csv").is_none() && refusal("/lakehouse/in/b.csv").is_none());
    }
}

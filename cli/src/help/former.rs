//! The pages to which the topics of earlier releases lead. Pure.

/// The file name of a page that was renamed or merged, and the page that has its content.
const MOVED: &[(&str, &str)] = &[("adr", "design")];

/// Each design page, with the numbers of the decision records of release 0.2.0 that it replaces.
const RECORDS: &[(&str, &[u8])] = &[
    ("design/access-control", &[20, 104, 105]),
    ("design/code-layout", &[8, 11, 13, 14, 37, 52, 54, 65, 101, 109]),
    ("design/commit-protocol", &[2, 5, 15, 17, 102, 103]),
    ("design/external-systems", &[26, 38, 42, 46, 73, 74, 76, 85]),
    ("design/fault-tolerance", &[3, 4, 78, 79, 80]),
    ("design/incremental-state", &[16, 18, 21, 29, 34, 36, 75, 77]),
    ("design/pyspark-runtime", &[32, 49, 66, 67, 69, 70, 72, 84, 98, 110]),
    ("design/python-and-models", &[30, 31, 33, 39, 43, 71]),
    ("design/query-operators", &[51, 57, 64, 88, 89, 90, 91, 99, 100]),
    ("design/query-planning", &[55, 61, 86, 87, 92, 95]),
    ("design/records-and-console", &[6, 7, 9, 10, 12, 25, 107]),
    ("design/shared-gateway", &[19, 22, 23, 24, 28, 40, 94, 96, 97]),
    ("design/table-storage", &[1, 35, 41, 53, 56, 60, 106, 108]),
    ("design/task-scheduling", &[27, 44, 59, 81, 82, 83, 93]),
];

/// The name of the page that replaces the page `name`, such as `adr/0005-fencing`.
pub(super) fn successor(name: &str) -> Option<&'static str> {
    let file = name.rsplit('/').next()?;
    if let Some((_, page)) = MOVED.iter().find(|(former, _)| *former == file) {
        return Some(*page);
    }
    let (digits, _) = file.split_once('-').filter(|(digits, _)| digits.len() == 4)?;
    let number: u8 = digits.parse().ok()?;
    RECORDS.iter().find(|(_, numbers)| numbers.contains(&number)).map(|(page, _)| *page)
}

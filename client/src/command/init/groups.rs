//! Which files are one table, what it is called, and which path means them and no others. Pure.

use std::collections::BTreeMap;

use super::names;

/// Columns that files must have in common to be one table whatever they are called.
const TELLING_COLUMNS: usize = 4;
/// Letters with which the names of files of one table begin alike.
const TELLING_LETTERS: usize = 3;
/// Names of files and folders that say nothing of what is in them.
const VAGUE: [&str; 13] = [
    "csv",
    "data",
    "download",
    "downloads",
    "files",
    "in",
    "input",
    "json",
    "landing",
    "parquet",
    "part",
    "raw",
    "tmp",
];
/// Endings of compressed files.
const PACKED: [&str; 8] = ["gz", "gzip", "bz2", "zst", "zstd", "xz", "zip", "deflate"];
/// What file managers put behind the name of a copy.
const COPIES: [&str; 4] = [" - Copy", " - Kopie", " copy", " Kopie"];

/// Files that are read alike.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Group {
    /// As in job.toml: csv, json, parquet, avro or xlsx.
    pub(super) format: &'static str,
    /// Of csv files.
    pub(super) delimiter: Option<char>,
    /// Names of the columns, in lower case and in order.
    pub(super) columns: Vec<String>,
    /// Absolute paths or URLs, in order.
    pub(super) files: Vec<String>,
}

/// The format of a file, by its first bytes where they show it, else by the ending of its name. `None` when it is none
/// that a job reads.
pub(super) fn format(path: &str, start: &[u8]) -> Option<&'static str> {
    if start.starts_with(b"PAR1") {
        return Some("parquet");
    }
    if start.starts_with(b"Obj\x01") {
        return Some("avro");
    }
    let name = file_name(path).to_lowercase();
    match ending(unpacked(&name)) {
        "" if name.ends_with(".zip") => of_archive(start),
        "" | "txt" | "dat" | "tab" => of_text(start),
        ending => of_ending(ending),
    }
}

/// Files whose names differ only in numbers, dates for example, in the order of the first of each.
pub(super) fn families(files: Vec<(String, &'static str)>) -> Vec<(&'static str, Vec<String>)> {
    let mut families: Vec<(&'static str, Vec<String>)> = Vec::new();
    let mut known: BTreeMap<(&'static str, String), usize> = BTreeMap::new();
    for (path, format) in files {
        let at = *known.entry((format, without_numbers(&path))).or_insert(families.len());
        match families.get_mut(at) {
            Some((_, paths)) => paths.push(path),
            None => families.push((format, vec![path])),
        }
    }
    families
}

/// Joins what is one table: files with the same columns, when these are many or the names begin alike.
pub(super) fn joined(groups: Vec<Group>) -> Vec<Group> {
    let mut tables: Vec<Group> = Vec::new();
    for group in groups {
        let is_same = |table: &&mut Group| {
            (table.format, table.delimiter, &table.columns) == (group.format, group.delimiter, &group.columns)
                && (group.columns.len() >= TELLING_COLUMNS || begin_alike(&table.files, &group.files))
        };
        match tables.iter_mut().find(is_same) {
            Some(table) => table.files.extend(group.files),
            None => tables.push(group),
        }
    }
    for table in &mut tables {
        table.files.sort();
    }
    tables
}

/// Whether files with these columns can be one table: later ones may have a few more.
pub(super) fn are_alike(one: &[String], other: &[String]) -> bool {
    let shared = one.iter().filter(|name| other.contains(name)).count();
    shared * 2 >= one.len().max(other.len())
}

/// The file that this one is a copy of, if its name is right: `orders (1).csv` is one of `orders.csv`.
pub(super) fn original(path: &str) -> Option<String> {
    let (name, stem) = (file_name(path), stem(path));
    let numbered = || {
        let (plain, number) = stem.strip_suffix(')')?.rsplit_once(" (")?;
        (!number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit())).then_some(plain)
    };
    let plain = COPIES.iter().find_map(|copy| stem.strip_suffix(*copy)).or_else(numbered)?;
    Some(format!("{}{plain}{}", folder(path), name.strip_prefix(stem)?))
}

/// Paths that may mean all of these files, best first: what the user has named (`asked`, as absolute paths), patterns that
/// files of the same table will have in future too, and at the end the list of the files. Whether a pattern means other
/// files too, who can list them finds out.
pub(super) fn paths(files: &[String], asked: &[String]) -> Vec<String> {
    let [first, others @ ..] = files else { return Vec::new() };
    if others.is_empty() {
        return paths_of_one(first, asked);
    }
    let folder = common(files.iter().map(|path| folder(path)), |a, b| common_folder(a, b));
    let names = || files.iter().map(|path| file_name(path));
    let ending = common(names(), |a, b| common_end(a, b));
    let ending = ending.find('.').and_then(|at| ending.get(at..)).unwrap_or_default();
    let start = common(names(), |a, b| common_start(a, b));
    let start = start.split(|c: char| c.is_ascii_digit()).next().unwrap_or_default();
    let mut shapes = Vec::new();
    if start.chars().filter(|c| c.is_alphabetic()).count() >= TELLING_LETTERS {
        shapes.push(format!("{}*{}", as_pattern(start), as_pattern(ending)));
    }
    let first_shape = without_numbers(file_name(first));
    if names().all(|name| without_numbers(name) == first_shape) {
        shapes.push(as_pattern(&first_shape).replace('0', "*"));
    }
    shapes.push(format!("*{}", as_pattern(ending)));
    let mut paths: Vec<String> = asked.iter().filter(|path| path.contains('*')).cloned().collect();
    for shape in shapes {
        paths.push(format!("{}{shape}", as_pattern(folder)));
        paths.push(format!("{}**/{shape}", as_pattern(folder)));
    }
    let below = |path: &String| path.strip_prefix(folder).unwrap_or(path).replace(['*', '{', '}', ','], "?");
    let listed: Vec<String> = files.iter().map(below).collect();
    paths.push(format!("{}{{{}}}", as_pattern(folder), listed.join(",")));
    paths
}

/// As [`paths`], for a table of one file. Where the user has named a folder or a pattern, more files will come.
fn paths_of_one(file: &str, asked: &[String]) -> Vec<String> {
    let mut paths: Vec<String> = asked.iter().filter(|path| path.contains('*')).cloned().collect();
    let own = as_pattern(file);
    if asked.iter().any(|path| path.ends_with('/') && own.starts_with(path.as_str())) {
        let (folder, name) = (folder(&own), file_name(&own));
        // Without an ending the pattern would mean a job.toml in this folder, too.
        let ending = name.strip_prefix(stem(name)).filter(|ending| !ending.is_empty());
        paths.extend(ending.map(|ending| format!("{folder}*{ending}")));
        // Beside other tables, only the numbers in its name may differ.
        paths.push(format!("{folder}{}", without_numbers(name).replace('0', "*")));
    }
    paths.push(own);
    paths
}

/// What a table of these files is called: what their names have in common, else their folder's name.
pub(super) fn name(files: &[String]) -> String {
    let plain: Vec<String> = files.iter().map(|path| without_dates(stem(path))).collect();
    let folders = files.first().map(|path| folder(path)).unwrap_or_default();
    // A folder `ds=2026-01-01` names a part of a table.
    let folder = folders.rsplit('/').find(|folder| !folder.is_empty() && !folder.contains('='));
    let telling = std::iter::once(common_words(&plain).to_owned()).chain(folder.map(without_dates)).find_map(|text| {
        names::table(&text).filter(|name| name.len() >= TELLING_LETTERS && !VAGUE.contains(&name.as_str()))
    });
    let first = || plain.first().and_then(|text| names::table(text));
    let dated = || files.first().map(|path| stem(path)).filter(|stem| !is_part(stem)).and_then(names::table);
    telling.or_else(first).or_else(dated).unwrap_or_else(|| "files".to_owned())
}

/// The last part of a path.
pub(super) fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// The path as a pattern that means it: a wildcard in a name stands for any one character.
pub(super) fn as_pattern(path: &str) -> String {
    path.replace(['*', '{'], "?")
}

fn of_ending(ending: &str) -> Option<&'static str> {
    match ending {
        "csv" | "tsv" => Some("csv"),
        "json" | "jsonl" | "ndjson" => Some("json"),
        "parquet" | "parq" | "pq" => Some("parquet"),
        "avro" => Some("avro"),
        "xlsx" | "xlsm" => Some("xlsx"),
        _ => None,
    }
}

/// By the name of the first file in a ZIP archive, which stands behind its length.
fn of_archive(start: &[u8]) -> Option<&'static str> {
    let &[low, high] = start.get(26..28)? else { return None };
    let name = start.get(30..30 + usize::from(u16::from_le_bytes([low, high])))?;
    // Other formats are not read from archives.
    of_ending(ending(&String::from_utf8_lossy(name).to_lowercase())).filter(|format| *format == "csv")
}

/// Objects, or lines with as many separators each; prose has no ending of its own either.
fn of_text(start: &[u8]) -> Option<&'static str> {
    let start = start.strip_prefix(b"\xef\xbb\xbf").unwrap_or(start).trim_ascii_start();
    if start.contains(&0) {
        return None;
    }
    if matches!(start.first(), Some(b'{' | b'[')) {
        return Some("json");
    }
    let mut lines = start.split(|byte| *byte == b'\n');
    let (first, second) = (lines.next().unwrap_or_default(), lines.next().unwrap_or_default());
    let number = |line: &[u8], separator: u8| line.iter().filter(|byte| **byte == separator).count();
    let parts =
        |separator: &u8| number(first, *separator) > 0 && number(first, *separator) == number(second, *separator);
    b",;\t|".iter().any(parts).then_some("csv")
}

fn ending(name: &str) -> &str {
    name.rsplit_once('.').map(|(_, ending)| ending).unwrap_or_default()
}

/// The name without the ending of a compressed file.
fn unpacked(name: &str) -> &str {
    match name.rsplit_once('.') {
        Some((plain, ending)) if PACKED.contains(&ending.to_lowercase().as_str()) => plain,
        _ => name,
    }
}

/// The name of a file without its endings.
fn stem(path: &str) -> &str {
    let name = unpacked(file_name(path));
    name.rsplit_once('.').map_or(name, |(stem, _)| stem)
}

/// The folder of a path, with its last slash.
fn folder(path: &str) -> &str {
    path.rfind('/').and_then(|slash| path.get(..=slash)).unwrap_or_default()
}

fn without_numbers(path: &str) -> String {
    let mut plain = String::with_capacity(path.len());
    for c in path.chars() {
        if !c.is_ascii_digit() {
            plain.push(c);
        } else if !plain.ends_with('0') {
            plain.push('0');
        }
    }
    plain
}

/// The words of a name that are no numbers, as years are; none of a part's, whose name has an identifier too.
fn without_dates(name: &str) -> String {
    if is_part(name) {
        return String::new();
    }
    let words = name.split(|c: char| !names::is_in_word(c));
    words.filter(|word| !word.chars().all(|c| c.is_ascii_digit())).collect::<Vec<_>>().join(" ")
}

/// `part-00000-7e2f…`, as Spark and Hadoop call the files of a table.
fn is_part(name: &str) -> bool {
    name.strip_prefix("part-").is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
}

/// The words with which all texts begin: `orders` of `orders march` and `orders may`.
fn common_words(texts: &[String]) -> &str {
    let shared = common(texts.iter().map(String::as_str), |a, b| common_start(a, b));
    let is_whole = |end: &usize| !texts.iter().any(|text| has_word_over(text, *end));
    let mut ends = shared.char_indices().map(|(at, c)| at + c.len_utf8()).rev();
    ends.find(is_whole).and_then(|end| shared.get(..end)).unwrap_or_default()
}

/// Whether a word goes on beyond this byte.
fn has_word_over(text: &str, at: usize) -> bool {
    let Some((before, after)) = text.split_at_checked(at) else { return false };
    match (before.chars().next_back(), after.chars().next()) {
        (Some(last), Some(next)) => {
            last.is_alphabetic() && next.is_alphabetic() && !(last.is_lowercase() && next.is_uppercase())
        }
        _ => false,
    }
}

fn begin_alike(one: &[String], other: &[String]) -> bool {
    let (Some(one), Some(other)) = (one.first(), other.first()) else { return false };
    let shared = common_start(file_name(one), file_name(other));
    shared.chars().take_while(|c| c.is_alphabetic()).count() >= TELLING_LETTERS
}

fn common<'a>(texts: impl Iterator<Item = &'a str>, shared: impl Fn(&'a str, &'a str) -> &'a str) -> &'a str {
    texts.reduce(shared).unwrap_or_default()
}

fn common_start<'a>(one: &'a str, other: &str) -> &'a str {
    let end = one.char_indices().zip(other.chars()).find(|((_, a), b)| a != b).map(|((at, _), _)| at);
    one.get(..end.unwrap_or(one.len().min(other.len()))).unwrap_or(one)
}

fn common_end<'a>(one: &'a str, other: &str) -> &'a str {
    let pairs = one.char_indices().rev().zip(other.chars().rev());
    let start = pairs.take_while(|((_, a), b)| a == b).last().map_or(one.len(), |((at, _), _)| at);
    one.get(start..).unwrap_or_default()
}

fn common_folder<'a>(one: &'a str, other: &str) -> &'a str {
    folder(common_start(one, other))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(texts: &[&str]) -> Vec<String> {
        texts.iter().map(|text| (*text).to_owned()).collect()
    }

    #[test]
    fn a_format_is_recognised_by_its_content_or_else_by_the_ending() {
        for (path, start, expected) in [
            ("/a/x.csv", "a,b", Some("csv")),
            ("/a/x.csv.gz", "\u{1f}", Some("csv")),
            ("/a/part-0", "PAR1\u{0}", Some("parquet")),
            ("/a/events.JSONL", "", Some("json")),
            ("/a/export.txt", "id;name\n1;x", Some("csv")),
            ("/a/README.txt", "Read me, please\nnow", None),
            ("/a/log", " {\"a\": 1}", Some("json")),
            ("/a/x.xlsx", "PK", Some("xlsx")),
            ("/a/x.docx", "PK", None),
            ("/a/x.csv.zip", "PK", Some("csv")),
            ("/a/x.zip", "PK\u{3}\u{4}0123456789012345678901\u{5}\u{0}01a.csvPK", Some("csv")),
            ("/a/x.zip", "PK\u{3}\u{4}0123456789012345678901\u{5}\u{0}01a.pdfPK", None),
            ("/a/x", "a,\u{0}", None),
        ] {
            assert_eq!(format(path, start.as_bytes()), expected, "{path}");
        }
    }

    #[test]
    fn files_that_differ_in_numbers_are_a_family() {
        let files = ["/d/ds=2026-01-01/a1.csv", "/d/x.csv", "/d/ds=2026-01-02/a22.csv"];
        let found = families(files.iter().map(|path| ((*path).to_owned(), "csv")).collect());
        assert_eq!(found, [("csv", texts(&[files[0], files[2]])), ("csv", texts(&[files[1]]))]);
    }

    #[test]
    fn files_with_the_same_columns_are_one_table_when_there_is_more_that_says_so() {
        let group = |columns: &[&str], file: &str| Group {
            format: "csv",
            delimiter: None,
            columns: texts(columns),
            files: texts(&[file]),
        };
        let many = ["id", "at", "store", "amount"];
        let few = ["id", "name"];
        let tables = joined(vec![
            group(&many, "/d/south.csv"),
            group(&few, "/d/products.csv"),
            group(&many, "/d/north.csv"),
            group(&few, "/d/stores.csv"),
            group(&few, "/d/stores-new.csv"),
        ]);
        let files: Vec<Vec<String>> = tables.into_iter().map(|table| table.files).collect();
        let expected = [
            texts(&["/d/north.csv", "/d/south.csv"]),
            texts(&["/d/products.csv"]),
            texts(&["/d/stores-new.csv", "/d/stores.csv"]),
        ];
        assert_eq!(files, expected);
    }

    #[test]
    fn files_are_named_by_what_they_have_in_common_and_in_the_end_one_by_one() {
        let files = texts(&["/d/in/orders-2026-01.csv.gz", "/d/in/orders-2026-02.csv.gz"]);
        let expected = [
            "/d/in/orders-*.csv.gz",
            "/d/in/**/orders-*.csv.gz",
            "/d/in/orders-*-*.csv.gz",
            "/d/in/**/orders-*-*.csv.gz",
            "/d/in/*.csv.gz",
            "/d/in/**/*.csv.gz",
            "/d/in/{orders-2026-01.csv.gz,orders-2026-02.csv.gz}",
        ];
        assert_eq!(paths(&files, &texts(&["/d/in/"])), expected);
        assert_eq!(paths(&files, &texts(&["/d/*/o*.gz"]))[0], "/d/*/o*.gz");
        assert_eq!(paths(&texts(&["/d/a{1}*.csv"]), &[]), ["/d/a?1}?.csv"]);
        let parts = texts(&["/d/ds=1/é,1.csv", "/d/ds=2/è2.csv"]);
        assert_eq!(paths(&parts, &[]), ["/d/*.csv", "/d/**/*.csv", "/d/{ds=1/é?1.csv,ds=2/è2.csv}"]);
        let dated = texts(&["/d/2026-01 x.csv", "/d/2026-02 x.csv"]);
        assert_eq!(paths(&dated, &[])[0], "/d/*-* x.csv");
    }

    #[test]
    fn a_copy_is_known_by_its_name() {
        for (path, expected) in [
            ("/d/orders (1).csv", Some("/d/orders.csv")),
            ("/d/orders - Kopie.csv.gz", Some("/d/orders.csv.gz")),
            ("/d/orders copy.csv", Some("/d/orders.csv")),
            ("/d/orders (new).csv", None),
            ("/d/orders.csv", None),
        ] {
            assert_eq!(original(path).as_deref(), expected, "{path}");
        }
    }

    #[test]
    fn files_of_one_table_share_most_columns() {
        let columns = |names: &str| names.split(' ').map(str::to_owned).collect::<Vec<_>>();
        assert!(are_alike(&columns("id at amount"), &columns("id at amount country")));
        assert!(!are_alike(&columns("id at amount"), &columns("id name city")));
    }

    #[test]
    fn tables_are_called_as_their_files_or_as_the_folder() {
        for (files, expected) in [
            (&["/data/Bestellungen 2026.csv"][..], "bestellungen"),
            (&["/data/orders-2026-01.csv", "/data/orders-2026-02.csv"], "orders"),
            (&["/data/orders/2026-09-a.csv", "/data/orders/2026-09-b.csv"], "orders"),
            (&["/data/orders/ds=2026-01-01/part-0.parquet"], "orders"),
            (&["/data/north.csv", "/data/south.csv"], "north"),
            (&["/data/2026-01-orders.csv", "/data/2026-02-orders.csv"], "orders"),
            (&["/data/orders_march.csv", "/data/orders_may.csv"], "orders"),
            (&["/data/SalesJanuary.csv", "/data/SalesJune.csv"], "sales"),
            (&["/sales/part-00000-7e2f3c1a-c000.snappy.parquet"], "sales"),
            (&["/data/part-00000-7e2f3c1a-c000.snappy.parquet"], "files"),
            (&["/data/Verka\u{308}ufe.csv"], "verkaeufe"),
            (&["/data/2026.01.orders.csv.gz"], "orders"),
            (&["/data/2026-01.csv"], "t_2026_01"),
            (&["/data/価格.csv"], "files"),
        ] {
            assert_eq!(name(&texts(files)), expected);
        }
    }
}

use std::fs;
use std::path::{Path, PathBuf};

use super::*;
use crate::called::is_command;

const MERGE: &str = "\
# Merge changes

An upsert by [keys](../job-toml.md#keys), as [below](#deletes) and in [the tests](../../tests/README.md).

<!-- run: no -->
```sh
# no heading, and [no](../sql.md) link
```

## Deletes

Rows go.

### Late rows

They stay.

## Deletes

Again, with time
travel.
";

const SMALL: &[(&str, &str)] = &[
    ("CHANGELOG.md", "# Changelog\n"),
    (
        "docs/index.md",
        "# Manual\n## Guides\n### Load\n[a](guides/merge.md)\n## Reference\n[b](sql.md) [c](../CHANGELOG.md)\n",
    ),
    ("docs/guides/merge.md", MERGE),
    ("docs/guides/pyspark.md", "# Run PySpark programs\n\n## Time travel\n"),
    ("docs/job-toml.md", "# job.toml\n\n## Keys\n"),
    ("docs/reference/functions/array.md", "# Arrays\n"),
    ("docs/reference/functions/index.md", "# Functions\n"),
    ("docs/reference/pyspark.md", "# PySpark calls\n"),
    ("docs/sql.md", "# SQL\n"),
];

/// Folders with what users read: messages, help texts and pages.
const SOURCES: [&str; 13] = [
    "cli", "client", "console", "docker", "docs", "engine", "examples", "gateway", "master", "proto", "python",
    "shared", "worker",
];

/// The pages of release 0.2.0, without its decision records.
const PAGES_OF_0_2_0: &str = "\
    changelog adr/README api benchmarks cli compatibility concepts console deploy errors execution guides/airflow \
    guides/alerts guides/assets guides/audit guides/branches guides/clients guides/cloud-storage guides/columns \
    guides/dbt guides/endpoints guides/exports guides/files guides/flight-sql guides/from-spark \
    guides/gateway-limits guides/history guides/http guides/iceberg guides/kafka guides/keep-running \
    guides/load-by-day guides/merge guides/models guides/new-rows guides/older-versions guides/other-programs \
    guides/pipelines guides/postgres guides/publish guides/pyspark-cluster guides/pyspark-delta guides/pyspark-files \
    guides/pyspark-ml guides/pyspark-settings guides/pyspark-streams guides/pyspark guides/quality \
    guides/row-level-security guides/schedule guides/scripts guides/single-sign-on guides/sizing \
    guides/spark-connect guides/sql-scripts guides/sql-shell guides/tables guides/tests guides/troubleshooting \
    guides/users index install job-toml memory metrics operations platforms pools postgres-sql reference/functions \
    reference/postgres-functions reference/pyspark-calls reference/pyspark-options reference/pyspark-settings \
    reference/statements reference/types scans security sql start tutorials/move-from-spark workarounds";

fn ask(words: &str) -> Result<String, String> {
    answer(&Manual::new(SMALL), words)
}

#[test]
fn a_page_is_found_by_its_name_and_by_its_path() {
    for words in ["merge", "Merge", "merge.md", "guides/merge", "docs/guides/merge.md", "../guides/merge.html"] {
        assert!(ask(words).unwrap().starts_with("# Merge changes\n"), "{words}");
    }
    assert!(ask("job.toml").unwrap_err().contains("'lake help job-toml'"));
    assert!(ask("job toml").unwrap().starts_with("# job.toml"));
    assert!(ask("manual").unwrap().starts_with("# Manual"));
    assert!(ask("erge").is_err() && ask("reference/merge").is_err());
}

#[test]
fn a_topic_is_the_shortest_word_that_means_its_page() {
    let manual = Manual::new(SMALL);
    let mut topics: Vec<String> = manual.pages().iter().map(|page| manual.topic(page)).collect();
    topics.sort();
    assert_eq!(
        topics.join(" "),
        "changelog functions functions/array index job-toml merge pyspark reference/pyspark sql.md"
    );
}

#[test]
fn links_become_commands_and_examples_stay_as_they_are() {
    let page = ask("merge").unwrap();
    let links = "[keys](lake help job-toml#keys), as [below](lake help merge#deletes) and in [the tests](../../tests/README.md)";
    assert!(page.contains(links), "{page}");
    assert!(page.contains("\n# no heading, and [no](../sql.md) link\n") && !page.contains("<!--"), "{page}");
}

#[test]
fn an_anchor_prints_its_section_with_those_below_it() {
    assert_eq!(ask("docs/guides/merge.md#deletes").unwrap(), "## Deletes\n\nRows go.\n\n### Late rows\n\nThey stay.\n");
    assert_eq!(ask("merge#Late rows").unwrap(), "### Late rows\n\nThey stay.\n");
    assert!(ask("merge#deletes-1").unwrap().contains("Again"));
    let problem = ask("merge#late-rwos").unwrap_err();
    assert!(problem.contains("no section 'late-rwos'") && problem.contains("'lake help merge#late-rows'"), "{problem}");
}

#[test]
fn an_unknown_topic_names_similar_pages_and_sections_with_its_words() {
    let suggested = |words: &str| -> Vec<String> {
        suggestions::suggest(&Manual::new(SMALL), words).into_iter().map(|(topic, _)| topic).collect()
    };
    assert_eq!(suggested("mrege"), ["merge"]);
    assert_eq!(suggested("docs/guides/marge.md#deletes"), ["merge"]);
    assert_eq!(suggested("UPSERT"), ["merge"]);
    assert_eq!(suggested("time travel"), ["pyspark#time-travel", "merge#deletes-1"]);
    assert!(suggested("psert").is_empty() && suggested(&"ü".repeat(50_000)).is_empty());
    assert!(ask("nothing").unwrap_err().starts_with("lake has no command or topic 'nothing'\n  next: "));
}

#[test]
fn the_list_has_the_order_of_the_first_page() {
    let list = ask("topics").unwrap();
    let words: Vec<&str> = list.strip_prefix(USAGE).unwrap().split_whitespace().collect();
    assert_eq!(words.join(" "), "GUIDES Load merge Merge changes REFERENCE sql.md SQL changelog Changelog");
}

#[test]
fn every_page_of_the_manual_has_a_topic_of_its_own() {
    let manual = Manual::new(PAGES);
    assert!(manual.pages().len() > 80);
    for page in manual.pages() {
        let topic = manual.topic(page);
        assert!(!is_command(&topic) && topic != TOPICS, "{topic}");
        assert_eq!(manual.find(&topic).map(|found| found.path), Some(page.path));
    }
    assert!(list_topics(&manual).lines().count() > 60);
}

#[test]
fn every_topic_of_release_0_2_0_leads_to_a_page() {
    let manual = Manual::new(PAGES);
    let path = |topic: &str| manual.find(topic).map(|page| page.path);
    for page in PAGES_OF_0_2_0.split_whitespace() {
        assert!(path(page).is_some(), "{page}: give it a row in former.rs");
    }
    let unused = [45, 47, 48, 50, 58, 62, 63, 68];
    for number in 1..=109 {
        assert_eq!(path(&format!("{number:04}-title")).is_none(), unused.contains(&number), "{number}");
    }
    for topic in ["0005-fencing", "adr/0005-fencing", "docs/adr/0005-fencing.md"] {
        assert_eq!(path(topic), Some("docs/design/commit-protocol.md"));
    }
    assert_eq!(path("adr"), Some("docs/design/README.md"));
    assert_eq!(path("5-fencing"), None);
}

#[test]
fn every_topic_that_a_message_or_a_page_names_exists() {
    let manual = Manual::new(PAGES);
    let is_part = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit() || "-_/.#".contains(letter);
    let mut named = 0;
    for (path, text) in sources(&["rs", "py", "md", "html", "js", "toml"]) {
        for rest in text.split("lake help ").skip(1) {
            let word = rest.split(|letter| !is_part(letter)).next().unwrap().trim_end_matches('.');
            if !(word.is_empty() || word.starts_with('-') || is_command(word)) {
                named += 1;
                answer(&manual, word).unwrap_or_else(|problem| panic!("{}: {problem}", path.display()));
            }
        }
    }
    assert!(named > 5, "the scan finds only {named} topics");
}

#[test]
fn no_message_names_a_file_of_the_manual() {
    let names_a_page = |line: &&str| {
        let mut paths = line.split("docs/").skip(1).filter_map(|rest| rest.split_whitespace().next());
        !line.trim_start().starts_with(['/', '#']) && paths.any(|path| path.contains(".md"))
    };
    for (path, text) in sources(&["rs", "py"]) {
        assert_eq!(text.lines().find(names_a_page), None, "{}: write 'lake help TOPIC'", path.display());
    }
}

/// The files with these extensions, without their tests.
fn sources(extensions: &[&str]) -> Vec<(PathBuf, String)> {
    let project = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut pending: Vec<PathBuf> = SOURCES.iter().map(|folder| project.join(folder)).collect();
    let mut sources = Vec::new();
    while let Some(path) = pending.pop() {
        if path.ends_with("cli/src/manual.rs")
            || ["tests", "tests.rs", "target"].iter().any(|name| path.ends_with(name))
        {
            continue;
        }
        if path.is_dir() {
            pending.extend(fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path()));
        } else if path.extension().is_some_and(|found| extensions.iter().any(|extension| found == *extension)) {
            let text = fs::read_to_string(&path).unwrap();
            let production = text.split("#[cfg(test)]\nmod tests {").next().unwrap().to_owned();
            sources.push((path, production));
        }
    }
    sources
}

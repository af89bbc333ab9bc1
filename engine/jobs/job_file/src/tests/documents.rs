//! The documentation and the examples agree with the reader.

use std::fs;

use super::*;

fn project() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..")
}

fn reference() -> String {
    fs::read_to_string(project().join("docs/job-toml.md")).unwrap()
}

#[test]
fn the_example_of_the_reference_is_valid() {
    let reference = reference();
    let example = reference.split("```toml\n").nth(1).and_then(|rest| rest.split("```").next()).unwrap();
    let pipeline = read(example).unwrap();
    assert_eq!(pipeline.tables.len(), 3);
}

#[test]
fn every_complete_job_of_the_reference_and_the_guides_is_valid() {
    let pages = pages(&["docs", "docs/guides"]);
    let texts: Vec<String> = pages.iter().map(|page| fs::read_to_string(page).unwrap()).collect();
    let examples = texts.iter().flat_map(|text| text.split("```toml\n").skip(1));
    let examples = examples.filter_map(|rest| rest.split("```").next());
    let jobs: Vec<&str> =
        examples.filter(|example| example.contains("[[table]]") && example.contains("[job]")).collect();
    assert!(jobs.len() > 3, "{jobs:?}");
    for job in jobs {
        read(job).unwrap_or_else(|errors| panic!("{errors}\n{job}"));
    }
}

#[test]
fn every_link_between_pages_leads_to_a_file_and_a_heading() {
    let mut broken = Vec::new();
    for page in pages(&[".", "docs", "docs/guides", "docs/design", "examples", "tests"]) {
        let text = prose(&page);
        let links = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for link in links.filter(|link| !link.contains("://")) {
            let (path, heading) = link.split_once('#').unwrap_or((link, ""));
            let target = if path.is_empty() { page.clone() } else { page.parent().unwrap().join(path) };
            let is_there =
                target.exists() && (heading.is_empty() || anchors(&target).iter().any(|anchor| anchor == heading));
            if !is_there {
                broken.push(format!("{}: {link}", page.display()));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

/// The pages in these folders of the project.
fn pages(folders: &[&str]) -> Vec<PathBuf> {
    let entries = folders.iter().flat_map(|folder| fs::read_dir(project().join(folder)).unwrap());
    let paths = entries.map(|entry| entry.unwrap().path());
    paths.filter(|path| path.extension().is_some_and(|ending| ending == "md")).collect()
}

/// What a page says outside its examples.
fn prose(page: &Path) -> String {
    fs::read_to_string(page).unwrap().split("```").step_by(2).collect()
}

/// The names by which links find the headings of a page.
fn anchors(page: &Path) -> Vec<String> {
    let kept = |letter: &char| letter.is_alphanumeric() || matches!(letter, ' ' | '-' | '_');
    let anchor = |line: &str| {
        let heading = line.trim_start_matches('#').trim().to_lowercase();
        heading.chars().filter(kept).collect::<String>().replace(' ', "-")
    };
    prose(page).lines().filter(|line| line.starts_with('#')).map(anchor).collect()
}

#[test]
fn the_example_of_the_readme_is_valid_and_all_that_it_names_is_there() {
    let readme = fs::read_to_string(project().join("README.md")).unwrap();
    let example = readme.split("```toml\n").nth(1).and_then(|rest| rest.split("```").next()).unwrap();
    assert_eq!(read(example).unwrap().tables.len(), 3);
    // Without the heading that a link leads to.
    let links = readme.split("](").skip(1).filter_map(|rest| rest.split([')', '#']).next());
    let words = readme.split(|c: char| c.is_whitespace() || "`(),;".contains(c));
    let scripts = words.filter(|word| word.starts_with("scripts/") || word.starts_with("examples/retail/job"));
    let named: Vec<&str> = links.chain(scripts).collect();
    assert!(named.len() > 10, "{named:?}");
    for path in named {
        assert!(project().join(path).exists(), "README.md names {path}");
    }
}

#[test]
fn the_reference_has_every_key_every_choice_and_every_code() {
    fn names(schema: &serde_json::Value, found: &mut Vec<String>) {
        for (key, value) in schema.as_object().into_iter().flatten() {
            if key == "properties" {
                found.extend(value.as_object().unwrap().keys().cloned());
            }
            found.extend((key == "const").then(|| value.as_str().unwrap().to_owned()));
            names(value, found);
        }
        schema.as_array().into_iter().flatten().for_each(|value| names(value, found));
    }
    let reference = reference();
    let mut found: Vec<String> = Code::ALL.iter().map(|code| format!("`{}`", code.name())).collect();
    let mut keys = Vec::new();
    names(schema::of_file(), &mut keys);
    keys.retain(|key| {
        ![
            "job",
            "params",
            "warehouse",
            "maintain",
            "alert",
            "storage",
            "connection",
            "source",
            "table",
            "model",
            "export",
            "endpoint",
            "test",
            "env",
            "additionalProperties",
            "file",
        ]
        .contains(&key.as_str())
    });
    assert!(keys.len() > 60);
    found.extend(keys.into_iter().map(|key| format!("`{key}`")));
    let missing: Vec<String> = found.into_iter().filter(|name| !reference.contains(name)).collect();
    assert!(missing.is_empty(), "docs/job-toml.md says nothing about {missing:?}");
}

#[test]
fn the_examples_of_the_project_are_valid() {
    for entry in fs::read_dir(project().join("examples")).unwrap() {
        let path = entry.unwrap().path().join("job.toml");
        if path.exists() {
            let options = LoadOptions::new(options().today, project().canonicalize().unwrap());
            let pipeline = load(&path, &options).unwrap_or_else(|errors| panic!("{errors}"));
            assert!(!pipeline.tables.is_empty() || pipeline.program.is_some());
        }
    }
}

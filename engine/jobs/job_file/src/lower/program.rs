//! `[program]`: a PySpark program or a notebook in the place of steps. Pure: no file is looked at.

mod secrets;

use std::collections::BTreeMap;

use lake_job::{BranchName, Code, ExpectationAction, Program, ProgramTable, Publish, Setting, Start, TableName, names};
use lake_proto::pyspark::{ARCHIVES_SETTING, REQUIREMENTS_SETTING, is_below_folder, is_in_store};

use super::Lowering;
use super::profiles::{Literal, setting};
use super::tables::expectations::expectations;
use super::tables::promises::freshness;
use crate::document::{Node, Place};
use crate::spec;

const SECTION: &str = "program";
/// Sections and keys of `[job]` that only steps honour.
const SECTIONS_OF_STEPS: [&str; 8] =
    ["source", "table", "model", "export", "test", "maintain", "storage", "connection"];
const KEYS_OF_STEPS: [&str; 5] = ["trigger", "task_timeout", "speculation", "join_filters", "engine"];
/// Settings that the job or its submission decides, with what stands for each.
const RESERVED_SETTINGS: [(&str, &str); 14] = [
    ("spark.sql.warehouse.dir", "warehouse.root"),
    ("spark.master", "--master"),
    ("spark.submit.deployMode", "--deploy-mode"),
    ("spark.driver.memory", "--driver-memory"),
    ("spark.driver.supervise", "job.max_attempts"),
    ("spark.cores.max", "--total-executor-cores"),
    ("spark.files", "program.files"),
    (ARCHIVES_SETTING, "program.archives"),
    (REQUIREMENTS_SETTING, "program.requirements"),
    ("spark.submit.pyFiles", "program.py_files"),
    ("spark.lake.publish", "job.publish"),
    ("spark.lake.allowWrites", "program.allow_writes"),
    ("spark.remote", "--master"),
    (BranchName::SPARK_SETTING, "--branch"),
];

/// The program of a job; `None` when it has none.
pub(crate) fn program(file: &spec::File, root: &Node, lowering: &mut Lowering<'_>) -> Option<Box<Program>> {
    let (written, node) = (file.program.as_ref()?, root.get(SECTION)?);
    refuse_steps(file, root, lowering);
    check_publication(file, written, node, lowering);
    let is_notebook = [".ipynb", ".sql"].into_iter().any(|extension| written.main.ends_with(extension));
    let arguments = written.args.clone().or_else(|| is_notebook.then(|| lowering.params.assignments()));
    secrets::check_arguments(written.args.as_deref().unwrap_or_default(), node.place_of("args"), lowering);
    let table_nodes = node.get("table").map_or(&[][..], Node::items);
    let mut program = Program {
        main: main_file(&written.main, node, lowering),
        folder: lowering.folder.display().to_string(),
        files: paths(&written.files, "files", node, lowering),
        py_files: Vec::new(),
        arguments: arguments.unwrap_or_default(),
        settings: settings(&file.job, written, node, lowering),
        variables: values(&written.env, "env", node, lowering),
        reads: written.reads.iter().filter_map(|name| table_name(name, node, "reads", lowering)).collect(),
        fresh_within: freshness(written.fresh_within.as_ref(), node, SECTION, lowering),
        tables: written.table.iter().zip(table_nodes).filter_map(|(one, node)| table(one, node, lowering)).collect(),
        allowed_writes: written.allow_writes.iter().filter_map(|name| allowed_write(name, node, lowering)).collect(),
        is_repeatable: written.repeatable.unwrap_or(false),
        code: None,
        backfill: None,
    };
    add_packages(&mut program, written, node, lowering);
    if program.fresh_within.as_ref().is_some_and(|limit| limit.column.is_some() || program.reads.is_empty()) {
        let message =
            "'fresh_within' of a program goes by the last change of the tables in 'reads', and takes no column";
        lowering.refuse("fresh_within", node, SECTION, message);
    }
    Some(Box::new(program))
}

/// Local files travel. The settings of `spark-submit` say what the program is to do with them.
fn add_packages(program: &mut Program, written: &spec::Program, node: &Node, lowering: &mut Lowering<'_>) {
    let (stored, local): (Vec<String>, Vec<String>) =
        written.py_files.iter().cloned().partition(|file| is_in_store(file));
    program.py_files = paths(&local, "py_files", node, lowering);
    let archives = written.archives.iter().filter_map(|entry| entry.split('#').next());
    let archives: Vec<String> = archives.filter(|file| !is_in_store(file)).map(str::to_owned).collect();
    program.files.extend(paths(&archives, "archives", node, lowering));
    let requirements = paths(written.requirements.as_slice(), "requirements", node, lowering);
    program.files.extend(requirements.iter().cloned());
    let archives = written.archives.iter().map(|entry| entry.trim_start_matches("./").to_owned()).collect();
    for (key, list) in
        [("spark.submit.pyFiles", stored), (ARCHIVES_SETTING, archives), (REQUIREMENTS_SETTING, requirements)]
    {
        program.settings.extend((!list.is_empty()).then(|| (key.to_owned(), Setting::Literal(list.join(",")))));
    }
}

fn refuse_steps(file: &spec::File, root: &Node, lowering: &mut Lowering<'_>) {
    for section in SECTIONS_OF_STEPS.into_iter().filter(|section| root.entry(section).is_some()) {
        let remedy = match section {
            "storage" | "connection" => "give the program its keys in program.conf or program.env",
            "table" => {
                "write [[program.table]] for a table of the program, or put steps into a job that runs after this one"
            }
            _ => "put it into a job of its own",
        };
        let message = format!("'{section}' does not go with [program]: {remedy}");
        lowering.error(root.key_place(section), Code::KeyCombination, section, message);
    }
    let Some(job) = root.get("job") else { return };
    for key in KEYS_OF_STEPS {
        lowering.refuse(key, job, "job", format!("'{key}' is for steps, and does not go with [program]"));
    }
    if file.job.version == Some(1) {
        lowering.refuse("version", job, "job", "a program has Spark's SQL: leave out 'version'");
    }
    let options = lowering.options;
    for (flag, is_given) in [
        ("--only", !options.only.is_empty()),
        ("--from", options.from.is_some()),
        ("--replay", options.replay.is_some()),
        ("--full-refresh", options.full_refresh),
        ("--continue", options.continues),
        ("--start-at", options.start_at != Start::Last),
    ] {
        if is_given {
            let message = format!("{flag} is for steps, and a program runs as a whole: give it a parameter instead");
            lowering.error(&Place::flag(flag), Code::Selection, "", message);
        }
    }
}

fn check_publication(file: &spec::File, written: &spec::Program, node: &Node, lowering: &mut Lowering<'_>) {
    if file.job.publish == Some(Publish::Together) {
        let message = "with publish = \"together\" a program can always start again: leave out 'repeatable'";
        return lowering.refuse("repeatable", node, SECTION, message);
    }
    let message = "'allow_writes' goes with publish = \"together\" in [job]; without it a program writes anywhere";
    lowering.refuse("allow_writes", node, SECTION, message);
    if written.table.iter().any(|table| !table.expect.is_empty()) {
        let message =
            "expectations check the tables of a program before they are published: set publish = \"together\" in [job]";
        lowering.refuse("table", node, SECTION, message);
    }
}

fn main_file(written: &str, node: &Node, lowering: &mut Lowering<'_>) -> String {
    if !Program::is_runnable(written) {
        let message = format!("expected a file that ends with {}, found '{written}'", Program::EXTENSIONS.join(", "));
        lowering.error(node.place_of("main"), Code::InvalidValue, "program.main", message);
    }
    match written.strip_prefix("local://").filter(|path| path.starts_with('/')) {
        Some(path) => path.to_owned(),
        None => paths(&[written.to_owned()], "main", node, lowering).concat(),
    }
}

fn paths(written: &[String], key: &str, node: &Node, lowering: &mut Lowering<'_>) -> Vec<String> {
    let mut paths = Vec::new();
    for path in written {
        let relative = path.trim_start_matches("./").trim_end_matches('/');
        // Spark's lists of files have commas between them, and `#` before another name.
        if !is_below_folder(relative) || relative.contains([',', '#']) {
            let message = format!("expected a path below the folder of job.toml, without ',' and '#'; found '{path}'");
            lowering.error(node.place_of(key), Code::InvalidValue, &format!("{SECTION}.{key}"), message);
        }
        paths.push(relative.to_owned());
    }
    paths
}

fn settings(
    job: &spec::Job,
    written: &spec::Program,
    node: &Node,
    lowering: &mut Lowering<'_>,
) -> BTreeMap<String, Setting> {
    let mut settings = values(&written.conf, "conf", node, lowering);
    for (key, instead) in RESERVED_SETTINGS {
        if let Some(conf) = node.get("conf") {
            lowering.refuse(key, conf, "program.conf", format!("a job decides {key} itself: use {instead}"));
        }
    }
    let ansi = job.ansi.map(|ansi| ansi.to_string());
    for (key, value) in [("spark.sql.session.timeZone", job.time_zone.clone()), ("spark.sql.ansi.enabled", ansi)] {
        if let Some(value) = value {
            settings.entry(key.to_owned()).or_insert(Setting::Literal(value));
        }
    }
    settings
}

fn values(
    written: &BTreeMap<String, spec::ProgramValue>,
    key: &str,
    node: &Node,
    lowering: &mut Lowering<'_>,
) -> BTreeMap<String, Setting> {
    let (mut values, section) = (BTreeMap::new(), format!("{SECTION}.{key}"));
    let Some(node) = node.get(key) else { return values };
    for (name, value) in written {
        let value = match value {
            spec::ProgramValue::Literal(value) => spec::Value::Text(value.to_string()),
            spec::ProgramValue::Env(reference) => spec::Value::Env(reference.clone()),
            spec::ProgramValue::File(reference) => spec::Value::File(reference.clone()),
        };
        if name.is_empty() || name.contains(['=', '\0']) {
            lowering.error(node.key_place(name), Code::InvalidName, &section, "expected a name without '='");
        }
        if matches!(&value, spec::Value::Text(text) if secrets::is_secret(name, text)) {
            let message = format!("a secret must not be written in job.toml: use \"{name}\" = {{ env = \"NAME\" }}");
            lowering.error(node.place_of(name), Code::LiteralSecret, &section, message);
        }
        values.extend(setting(&value, Literal::Plain, node, &section, name, lowering).map(|one| (name.clone(), one)));
    }
    values
}

fn table(written: &spec::ProgramTable, node: &Node, lowering: &mut Lowering<'_>) -> Option<ProgramTable> {
    let expectations = expectations(&written.expect, node, lowering);
    if expectations.iter().any(|one| !matches!(one.action, ExpectationAction::Warn | ExpectationAction::Fail)) {
        let message = "the rows of a program are written when they are checked: expected the action warn or fail";
        lowering.refuse("expect", node, "program.table", message);
    }
    let location =
        written.path.as_ref().and_then(|path| lowering.location(path, node.place_of("path"), "program.table.path"));
    Some(ProgramTable { name: table_name(&written.name, node, "name", lowering)?, location, expectations })
}

fn table_name(written: &str, node: &Node, key: &str, lowering: &mut Lowering<'_>) -> Option<TableName> {
    let name = names::table_name(written);
    if name.is_none() {
        let message = format!("'{written}' is not a table name: expected schema.table or table, each {}", names::RULE);
        lowering.error(node.place_of(key), Code::InvalidName, &format!("{SECTION}.{key}"), message);
    }
    name
}

fn allowed_write(written: &str, node: &Node, lowering: &mut Lowering<'_>) -> Option<String> {
    if !written.contains('/') {
        return Some(written.to_owned());
    }
    lowering.location(written, node.place_of("allow_writes"), "program.allow_writes")
}

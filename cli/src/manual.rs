//! `docs/cli.md` has every command with its options, in the words of its own help. Tests only.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use clap::builder::PossibleValue;
use clap::{Arg, Command};

use crate::completions::command;

const BEGIN: &str = "<!-- generated: commands -->\n";
const END: &str = "<!-- end -->\n";
/// Every command has these, so the page names them once.
const EVERYWHERE: [&str; 2] = ["help", "version"];

/// Run with `LAKE_WRITE_CLI=1` to rewrite the page.
#[test]
fn the_page_has_every_command_and_option() {
    let mut lake = command("lake");
    // Fills in what options leave open, such as how many values they take.
    lake.build();
    let mut commands = String::new();
    describe("lake", &lake, &mut commands);

    let path = Path::new(".").join("../docs/cli.md");
    let page = fs::read_to_string(&path).unwrap();
    let (head, rest) = page.split_once(BEGIN).expect("docs/cli.md has no place for the commands");
    let (_, tail) = rest.split_once(END).expect("docs/cli.md has no end of the commands");
    let expected = format!("{head}{BEGIN}{commands}\n{END}{tail}");
    if std::env::var_os("LAKE_WRITE_CLI").is_some() {
        fs::write(&path, &expected).unwrap();
    } else {
        assert!(page == expected, "docs/cli.md is out of date: LAKE_WRITE_CLI=1 rewrites it");
    }
}

/// A section for each command below `parent`, and for those below it.
fn describe(parent_name: &str, parent: &Command, text: &mut String) {
    for command in parent.get_subcommands().filter(|command| !EVERYWHERE.contains(&command.get_name())) {
        let name = format!("{parent_name} {}", command.get_name());
        let _ = writeln!(text, "\n## {name}");
        if let Some(about) = command.get_long_about().or(command.get_about()) {
            let _ = writeln!(text, "\n{about}");
        }
        // What a command has in common with those below it stands there only.
        let is_above = |argument: &Arg| parent.get_arguments().any(|above| above.get_id() == argument.get_id());
        let is_own = |argument: &&Arg| {
            !(EVERYWHERE.contains(&argument.get_id().as_str()) || argument.is_global_set() && is_above(argument))
        };
        let rows: Vec<String> = command.get_arguments().filter(is_own).map(row).collect();
        if !rows.is_empty() {
            let _ = writeln!(text, "\n| option | environment | meaning |\n|---|---|---|\n{}", rows.join("\n"));
        }
        if let Some(examples) = command.get_after_help() {
            let _ = writeln!(text, "\n```text\n{examples}\n```");
        }
        describe(&name, command, text);
    }
}

fn row(argument: &Arg) -> String {
    let short = argument.get_short().map(|short| format!("`-{short}` ")).unwrap_or_default();
    let environment = argument.get_env().map(|name| format!("`{}`", name.to_string_lossy())).unwrap_or_default();
    let mut meaning = argument.get_help().map(ToString::to_string).unwrap_or_default();
    let defaults: Vec<_> = argument.get_default_values().iter().map(|value| value.to_string_lossy()).collect();
    // A switch has the default `false`, which help does not show either.
    if argument.get_action().takes_values() && !defaults.is_empty() {
        let _ = write!(meaning, " [default: {}]", defaults.join(" "));
    }
    let values = argument.get_possible_values();
    if !values.is_empty() {
        let names: Vec<&str> = values.iter().map(PossibleValue::get_name).collect();
        let _ = write!(meaning, " [possible values: {}]", names.join(", "));
    }
    let cell = |text: &str| text.replace('|', "\\|");
    format!("| {short}`{}` | {environment} | {} |", cell(&argument.to_string()), cell(&meaning))
}

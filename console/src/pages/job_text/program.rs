//! `[program]` as text. Pure.

use std::fmt::Write as _;

use lake_job::Program;

use super::{list, pair, quoted, setting};

pub(super) fn render(text: &mut String, program: &Program) {
    let _ = writeln!(text, "\n[program]");
    pair(text, "main", &quoted(&program.main));
    let reads: Vec<String> = program.reads.iter().map(ToString::to_string).collect();
    for (key, values) in [
        ("args", &program.arguments),
        ("files", &program.files),
        ("py_files", &program.py_files),
        ("reads", &reads),
        ("allow_writes", &program.allowed_writes),
    ] {
        if !values.is_empty() {
            pair(text, key, &list(values));
        }
    }
    if program.is_repeatable {
        pair(text, "repeatable", "true");
    }
    for (section, values) in [("conf", &program.settings), ("env", &program.variables)] {
        if !values.is_empty() {
            let _ = writeln!(text, "\n[program.{section}]");
            values.iter().for_each(|(key, value)| pair(text, key, &setting(key, value)));
        }
    }
    for table in &program.tables {
        let _ = writeln!(text, "\n[[program.table]]");
        pair(text, "name", &quoted(&table.name.to_string()));
        for expectation in &table.expectations {
            let _ = writeln!(text, "\n[[program.table.expect]]");
            pair(text, "name", &quoted(&expectation.name));
            pair(text, "check", &quoted(&expectation.check));
            pair(text, "action", &quoted(expectation.action.name()));
        }
    }
}

//! The spelling of a daemon's name in its help, by the name that it was started with. Pure.

use clap::Command;

/// `command`, whose help is written for `lake worker`, with `lake-worker` in its usage and examples when it was `called` so.
/// An example must not switch between the two, because they differ in [`Protection`](crate::Protection).
pub fn spelled_as_called(mut command: Command, called: &str) -> Command {
    if called.starts_with("lake ") {
        return command;
    }
    let program = command.get_name().split(' ').next().unwrap_or_default().to_owned();
    let spaced = program.replacen('-', " ", 1);
    let respell = |text: &str| text.replace(&spaced, &program);
    if let Some(name) = command.get_bin_name().map(ToString::to_string) {
        command = command.bin_name(respell(&name));
    }
    if let Some(usage) = command.get_overridden_usage().map(ToString::to_string) {
        command = command.override_usage(respell(&usage));
    }
    if let Some(examples) = command.get_after_help().map(ToString::to_string) {
        command = command.after_help(respell(&examples));
    }
    command
}

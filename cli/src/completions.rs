//! `lake completions`: what shells need to complete the command lines of all programs. Edge.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{Command, CommandFactory, Parser};
use clap_complete::{Shell, generate};
use lake_client::options::Options;
use lake_client::{
    BranchOptions, CheckOptions, ControllerOptions, InitOptions, LoginOptions, SqlOptions, TableOptions, UpOptions,
};
use lake_worker::drain_command;

use crate::output;

const NAMES: [&str; 5] = ["lake", "lake-submit", "lake-master", "lake-worker", "lake-gateway"];

/// Prints completions for the command lines of lake, lake-submit, lake-master, lake-worker and lake-gateway.
#[derive(Debug, Parser)]
#[command(name = "lake completions", max_term_width = 100, after_help = EXAMPLES)]
struct Completions {
    /// For which shell
    #[arg(value_parser = ["bash", "zsh", "fish"])]
    shell: String,
    /// Only of this program, for a file of its own
    #[arg(value_parser = NAMES)]
    program: Option<String>,
}

const EXAMPLES: &str = "\
Examples:
  source <(lake completions bash)              in ~/.bashrc
  source <(lake completions zsh)               in ~/.zshrc, after compinit
  lake completions fish | source               in ~/.config/fish/config.fish";

/// Runs the command with its command line, the first word of which is its name.
pub(crate) fn print(arguments: Vec<OsString>) -> ExitCode {
    let Completions { shell, program } = Completions::parse_from(arguments);
    output::print(&scripts(&shell, program.as_deref()))
}

fn scripts(shell: &str, program: Option<&str>) -> Vec<u8> {
    let shell = match shell {
        "zsh" => Shell::Zsh,
        "fish" => Shell::Fish,
        _ => Shell::Bash,
    };
    let mut scripts = Vec::new();
    for name in NAMES.into_iter().filter(|name| program.is_none_or(|program| program == *name)) {
        generate(shell, &mut command(name), name, &mut scripts);
        scripts.push(b'\n');
    }
    scripts
}

/// The definition of a program's command line.
pub(crate) fn command(name: &str) -> Command {
    match name {
        "lake-submit" => Options::command(),
        "lake-master" => lake_master::config::command(),
        "lake-worker" => {
            let drain = named("drain", &drain_command::Command::command());
            lake_worker::config::command().disable_help_subcommand(true).subcommand(drain)
        }
        "lake-gateway" => {
            let user = named("user", &lake_gateway::user_command::Command::command());
            lake_gateway_base::config::command().disable_help_subcommand(true).subcommand(user)
        }
        _ => Command::new("lake").subcommands([
            InitOptions::command().name("init"),
            command("lake-submit").name("submit"),
            CheckOptions::command().name("check"),
            SqlOptions::command().name("sql"),
            TableOptions::command().name("table"),
            BranchOptions::command().name("branch"),
            UpOptions::command().name("up"),
            command("lake-master").name("master"),
            command("lake-worker").name("worker"),
            command("lake-gateway").name("gateway"),
            LoginOptions::command().name("login"),
            ControllerOptions::command().name("controller"),
            Completions::command().name("completions"),
        ]),
    }
}

/// A command below a daemon. Made anew: it has the name under which it is shown in its help, which completions cannot have.
fn named(name: &'static str, command: &Command) -> Command {
    let about = command.get_about().cloned().unwrap_or_default();
    Command::new(name).about(about).args(command.get_arguments().cloned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_shell_gets_the_options_of_every_program() {
        for shell in ["bash", "zsh", "fish"] {
            let text = String::from_utf8(scripts(shell, None)).unwrap();
            for expected in ["deploy-mode", "history-dir", "advertise-host", "completions", "drain", "max-connections"]
            {
                assert!(text.contains(expected), "{shell} lacks {expected}");
            }
        }
        let one = String::from_utf8(scripts("bash", Some("lake-master"))).unwrap();
        assert!(one.contains("history-dir") && !one.contains("deploy-mode"), "{one}");
    }
}

//! `lake gateway user …`: the line of the users' file for a name and a password. Edge: a terminal or standard input.

use std::io::{self, BufRead as _, IsTerminal as _};
use std::process;

use clap::{CommandFactory as _, FromArgMatches as _, Parser};
use lake_gateway_base::users;
use lake_proto::{ErrorClass, Fault};
use lake_settings::spelled_as_called;
use tokio::signal::ctrl_c;
use tokio::task::spawn_blocking;

/// What is asked for.
#[derive(Debug, Clone, PartialEq, Eq, Parser)]
#[command(
    name = "lake-gateway user",
    bin_name = "lake gateway user",
    about = "Prints a line for the file of users: a name, and what its password is checked with",
    after_help = "It asks for the password, or takes the first line of standard input.\n\nExample:\n  \
                  lake gateway user ann >> users"
)]
pub struct Command {
    /// What the client logs in as
    name: String,
    /// May do everything, and grant rights to others
    #[arg(long)]
    admin: bool,
}

/// Reads the command line (with the program's name first). Prints usage and ends the process when it is not valid.
pub fn read(arguments: Vec<String>) -> Command {
    let command = spelled_as_called(Command::command(), arguments.first().map_or("", String::as_str));
    Command::from_arg_matches(&command.get_matches_from(arguments)).unwrap_or_else(|error| error.exit())
}

/// The line, after the password was read. At a terminal it is not shown, and asked for twice.
///
/// # Errors
/// `invalid-job` for a name or password that cannot be, `resource` when no password can be read.
pub async fn run(command: &Command) -> Result<String, Fault> {
    let line = line(&command.name).await?;
    Ok(if command.admin { users::of_administrator(&line) } else { line })
}

async fn line(name: &str) -> Result<String, Fault> {
    if !io::stdin().is_terminal() {
        return users::line(name, &first_line()?);
    }
    let hidden = Hidden::begin()?;
    let password = tokio::select! {
        read = spawn_blocking(ask_twice) => read.map_err(|error| unread(&error.to_string()))?,
        // Otherwise the terminal would stay as it is now.
        _ = ctrl_c() => Err(unread("interrupted")),
    };
    drop(hidden);
    eprintln!();
    users::line(name, &password?)
}

fn ask_twice() -> Result<String, Fault> {
    eprint!("Password: ");
    let password = first_line()?;
    eprint!("\nThe same again: ");
    if first_line()? != password {
        return Err(Fault::new(ErrorClass::InvalidJob, "user", "the two passwords are not the same"));
    }
    Ok(password)
}

fn first_line() -> Result<String, Fault> {
    let mut line = String::new();
    io::stdin().lock().read_line(&mut line).map_err(|error| unread(&error.to_string()))?;
    let line = line.strip_suffix('\n').unwrap_or(&line);
    Ok(line.strip_suffix('\r').unwrap_or(line).to_owned())
}

/// While it lives the terminal does not show what is typed.
struct Hidden;

impl Hidden {
    fn begin() -> Result<Self, Fault> {
        if set_terminal("-echo") {
            return Ok(Self);
        }
        Err(unread("the terminal would show it; give it on standard input"))
    }
}

impl Drop for Hidden {
    fn drop(&mut self) {
        set_terminal("echo");
    }
}

/// Whether it could be set. It is the terminal that `stty` has as its standard input.
fn set_terminal(setting: &str) -> bool {
    process::Command::new("stty").arg(setting).status().is_ok_and(|status| status.success())
}

fn unread(why: &str) -> Fault {
    Fault::new(ErrorClass::Resource, "password", format!("the password cannot be read: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_has_one_name() {
        // As main calls it: without the word 'user'.
        let parse = |words: &[&str]| Command::try_parse_from(["lake-gateway"].iter().chain(words));
        assert_eq!(parse(&["ann"]).unwrap(), Command { name: "ann".to_owned(), admin: false });
        assert!(parse(&["--admin", "ann"]).unwrap().admin);
        assert!(parse(&[]).is_err() && parse(&["ann", "bob"]).is_err());
        assert!(parse(&["--help"]).unwrap_err().to_string().contains("Usage: lake gateway user [OPTIONS] <NAME>\n"));
    }
}

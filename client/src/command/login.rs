//! `lake login`: a single sign-on for the command line. Edge.

use clap::Parser;
use lake_proto::visible::one_line;
use lake_proto::{ErrorClass, ErrorCode, Fault};
use lake_security::token::Token;
use lake_security::{private, source};

use super::{print, report_failure, say};
use crate::options::Output;

/// Signs on with a browser of this host.
///
/// From a master it gets a token for 12 hours, which `lake submit` then finds. From a gateway it gets a token that is the password
/// for clients of SQL, and prints it.
#[derive(Debug, Clone, Parser)]
#[command(name = "lake login", max_term_width = 100, after_help = EXAMPLES)]
pub struct LoginOptions {
    /// The pages of a master or a gateway that has --oidc-file.
    url: String,
}

const EXAMPLES: &str = "\
Examples:
  lake login https://master.example.org:8080
  export PGPASSWORD=$(lake login https://gateway.example.org:8082)";

/// Does it and returns the exit code.
pub(crate) async fn run(options: &LoginOptions) -> u8 {
    match Box::pin(carry_out(options)).await {
        Ok(()) => 0,
        Err(fault) => report_failure(fault, Output::Text),
    }
}

async fn carry_out(options: &LoginOptions) -> Result<(), Fault> {
    let show = |link: &str| say(format_args!("open this link in a browser on this host:\n{link}"));
    let login = lake_oidc::login::log_in(&options.url, show).await?;
    let name = one_line(&login.name);
    let Some(file) = source::left_by_login().filter(|_| login.token.parse::<Token>().is_ok()) else {
        say(format_args!("signed in as {name}"));
        return print(&login.token);
    };
    private::write(&file, login.token.as_bytes()).map_err(|error| {
        Fault::new(ErrorClass::Resource, ErrorCode::TokenFile, format!("cannot write {}: {error}", file.display()))
    })?;
    say(format_args!("signed in as {name}; the token is in {}", file.display()));
    Ok(())
}

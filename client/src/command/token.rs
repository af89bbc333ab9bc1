//! `lake submit token …`: what lets people, schedulers and workers call a protected cluster. Edge.
//!
//! The secret is on standard output once, and alone there, so that it can go into a file.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Parser, Subcommand};
use lake_proto::masters::Masters;
use lake_proto::quantity::parse_duration;
use lake_proto::v1::security_client::SecurityClient;
use lake_proto::v1::{
    CreateTokenRequest, GrantRequest, JoinGrantsRequest, ListTokensRequest, RevokeTokenRequest, RotateAuthorityRequest,
    TokenInfo, TokenList, TransferJobRequest,
};
use lake_proto::visible::one_line;
use lake_proto::{ErrorClass, Fault};
use lake_security::source;
use lake_security::token::Token;
use tokio::time::sleep;
use tonic::transport::Channel;

use super::{print, report_failure, say};
use crate::options::Output;
use crate::report::time;

/// How long a leader is looked for.
const TIME_LIMIT: Duration = Duration::from_secs(30);
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Creates, lists and revokes the tokens of a cluster.
#[derive(Debug, Clone, Parser)]
#[command(name = "lake-submit token", max_term_width = 100, after_help = EXAMPLES)]
pub(crate) struct TokenOptions {
    #[command(subcommand)]
    verb: Verb,

    /// The masters: `lake://host:port`.
    #[arg(long, value_name = "URL", default_value = "lake://127.0.0.1:7077", env = "LAKE_MASTER", global = true)]
    master: String,

    /// File with the token of an administrator.
    #[arg(long, value_name = "FILE", env = "LAKE_TOKEN_FILE", value_parser = str::parse::<PathBuf>, global = true)]
    token_file: Option<PathBuf>,
}

#[derive(Debug, Clone, Subcommand)]
enum Verb {
    /// Print a new token. It is shown this once only.
    Create {
        /// What its holder may do: join as a worker or master, read, also submit, or everything.
        #[arg(long, value_parser = ["worker", "master", "view", "submit", "admin"])]
        role: String,
        /// What it is for, as `token list` shows it.
        #[arg(long, default_value = "")]
        name: String,
        /// How long it counts: 12h, 90d [default: until it is revoked; of a master 1h, and for one master].
        #[arg(long, value_name = "TIME", value_parser = parse_duration)]
        expires: Option<Duration>,
    },
    /// List the tokens, without their secrets.
    List,
    /// Refuse a token from now on, and the workers that have joined with it.
    Revoke {
        /// Its id, as `token list` shows it, or the token itself.
        id: String,
    },
    /// Let the jobs of tokens use a place.
    ///
    /// With the first grant, all other places are closed to all tokens but those of administrators. Of several places that a
    /// file is in, the innermost decides.
    Grant {
        /// What they may do there; write includes read.
        #[arg(value_parser = ["read", "write"])]
        right: String,
        /// A folder with all that is below: s3://lakehouse/silver.
        place: String,
        /// The name of the tokens.
        #[arg(long, value_name = "NAME")]
        to: String,
    },
    /// Take a grant back.
    Withdraw {
        /// The place, as `token list` shows it.
        place: String,
        /// The name of the tokens.
        #[arg(long, value_name = "NAME")]
        from: String,
    },
    /// Give runs the rights that GRANT has given to the names of their tokens. Without --apply it only prints what would change.
    JoinGrants {
        /// The --warehouse of the gateway, as a URL: s3://lakehouse/warehouse, or file:///srv/lake.
        #[arg(required_unless_present = "undo")]
        warehouse: Option<String>,
        /// Let runs ignore GRANT again.
        #[arg(long, conflicts_with = "warehouse")]
        undo: bool,
        /// Make the change.
        #[arg(long)]
        apply: bool,
    },
    /// Give the name of a job another owner.
    TransferJob {
        /// The name of the job.
        job: String,
        /// The name of the tokens.
        #[arg(long, value_name = "NAME")]
        to: String,
    },
    /// Replace the authority that signs the cluster's certificates, while everything goes on.
    ///
    /// Masters and workers get other certificates. The former authority counts until the runs that began before have ended;
    /// the command waits for that, and the masters finish without it. Tokens go on until the next time.
    RotateAuthority,
}

const EXAMPLES: &str = "\
Examples:
  lake submit token create --role worker > worker.token
  lake submit token create --role submit --name airflow --expires 90d
  lake submit token revoke 5f0c9a31e7
  lake submit token grant write s3://lakehouse/silver --to airflow
  lake submit token withdraw s3://lakehouse/silver --from airflow
  lake submit token join-grants s3://lakehouse/warehouse
  lake submit token rotate-authority";

/// Does it and returns the exit code.
pub(crate) async fn run(options: &TokenOptions) -> u8 {
    match carry_out(options).await {
        Ok(()) => 0,
        Err(fault) => report_failure(fault, Output::Text),
    }
}

async fn carry_out(options: &TokenOptions) -> Result<(), Fault> {
    let way = source::way(options.token_file.as_deref(), &options.master)?;
    let masters = Masters::new(&options.master, TIME_LIMIT)?.by(way);
    let list = |channel: Channel| async move { SecurityClient::new(channel).list_tokens(ListTokensRequest {}).await };
    match &options.verb {
        Verb::Create { role, name, expires } => {
            let lifetime = expires.map_or(0, |time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX));
            if *expires == Some(Duration::ZERO) {
                let message = "--expires is 0: a token that never counts is of no use";
                return Err(Fault::new(ErrorClass::InvalidJob, "config", message));
            }
            let request =
                CreateTokenRequest { role: role.clone(), name: name.clone(), lifetime_ms: lifetime, is_login: false };
            // Once, because a repeat would be another token. The list finds the leader first.
            masters.call(list).await?;
            let (channel, _) = masters.reach().await?;
            let created = SecurityClient::new(channel).create_token(request).await?;
            print(&created.into_inner().token)
        }
        Verb::List => {
            let TokenList { tokens, grants, warehouse, .. } = masters.call(list).await?;
            let joined =
                if warehouse.is_empty() { warehouse } else { format!("\n\nruns obey the grants of {warehouse}") };
            print(&(text(&tokens) + &text_of_grants(&grants) + &joined))
        }
        Verb::JoinGrants { warehouse, apply, .. } => {
            join_grants(&masters, warehouse.as_deref().map(place_url).unwrap_or_default(), *apply).await
        }
        Verb::TransferJob { job, to } => transfer_job(&masters, job, to).await,
        Verb::Grant { right, place, to } => {
            let place = &place_url(place);
            change(&masters, GrantRequest { name: to.clone(), place: place.clone(), right: right.clone() }).await?;
            print(&format!("jobs of {} may {right} {}", one_line(to), one_line(place)))
        }
        Verb::Withdraw { place, from } => {
            let place = &place_url(place);
            change(&masters, GrantRequest { name: from.clone(), place: place.clone(), right: String::new() }).await?;
            print(&format!("jobs of {} have no grant on {} any more", one_line(from), one_line(place)))
        }
        Verb::Revoke { id } => {
            // A whole token would be in messages and in the audit log, and stay valid.
            let id = &id.parse::<Token>().map_or_else(|_| id.clone(), |token| token.id().to_owned());
            let revoke = |channel: Channel| async move {
                SecurityClient::new(channel).revoke_token(RevokeTokenRequest { id: id.clone() }).await
            };
            masters.call(revoke).await?;
            print(&format!("{id} is revoked"))
        }
        Verb::RotateAuthority => {
            // Once, as above.
            masters.call(list).await?;
            let (channel, _) = masters.reach().await?;
            SecurityClient::new(channel).rotate_authority(RotateAuthorityRequest {}).await?;
            let mut shown: Vec<String> = Vec::new();
            loop {
                let TokenList { tokens, is_rotating, outdated, .. } = masters.call(list).await?;
                if !is_rotating {
                    return print(&rotated(&tokens));
                }
                if outdated != shown && !outdated.is_empty() {
                    say(format_args!("waiting for {}", one_line(&outdated.join(", "))));
                    shown = outdated;
                }
                sleep(LOOK_EVERY).await;
            }
        }
    }
}

/// A path as the URL that the masters expect. A relative one must be a folder here, or a mistyped URL would become a grant.
fn place_url(place: &str) -> String {
    let path = Path::new(place);
    // In a URL these would name another folder.
    let is_plain = |absolute: &Path| {
        !absolute.to_string_lossy().contains(['#', '?', '%', '\\']) && !absolute.iter().any(|part| part == "..")
    };
    match std::path::absolute(path) {
        Ok(absolute) if (path.is_absolute() || path.is_dir()) && is_plain(&absolute) => {
            format!("file://{}", absolute.display())
        }
        _ => place.to_owned(),
    }
}

async fn transfer_job(masters: &Masters, job: &str, owner: &str) -> Result<(), Fault> {
    let request = &TransferJobRequest { job: job.to_owned(), owner: owner.to_owned() };
    masters
        .call(|channel: Channel| async move { SecurityClient::new(channel).transfer_job(request.clone()).await })
        .await?;
    print(&format!("job {} belongs to {}", one_line(job), one_line(owner)))
}

async fn join_grants(masters: &Masters, warehouse: String, apply: bool) -> Result<(), Fault> {
    let request = &JoinGrantsRequest { warehouse, apply };
    let join = |channel: Channel| async move { SecurityClient::new(channel).join_grants(request.clone()).await };
    let mut lines: Vec<String> =
        masters.call(join).await?.changes.iter().map(|line| one_line(line).to_string()).collect();
    lines.push(match (apply, request.warehouse.as_str()) {
        (false, _) => "nothing was changed: repeat the command with --apply".to_owned(),
        (true, "") => "runs obey the grants of no warehouse".to_owned(),
        (true, warehouse) => format!("runs obey the grants of {}", one_line(warehouse)),
    });
    print(&lines.join("\n"))
}

async fn change(masters: &Masters, request: GrantRequest) -> Result<(), Fault> {
    let grant = |channel: Channel| {
        let request = request.clone();
        async move { SecurityClient::new(channel).grant(request).await }
    };
    masters.call(grant).await.map(|_| ())
}

/// Nothing before the first grant.
fn text_of_grants(grants: &[GrantRequest]) -> String {
    let line =
        |grant: &GrantRequest| format!("\n{:<12} {:<8} {}", one_line(&grant.name), grant.right, one_line(&grant.place));
    let lines: String = grants.iter().map(line).collect();
    if lines.is_empty() { lines } else { format!("\n\n{:<12} {:<8} PLACE{lines}", "GRANTED TO", "RIGHT") }
}

fn rotated(tokens: &[TokenInfo]) -> String {
    let older = tokens.iter().filter(|token| token.has_former_pin).map(|token| token.id.as_str());
    match older.collect::<Vec<_>>().as_slice() {
        [] => "the cluster has another authority".to_owned(),
        older => format!(
            "the cluster has another authority; tokens from before count until the next one, so replace them: {}",
            older.join(", ")
        ),
    }
}

fn text(tokens: &[TokenInfo]) -> String {
    let mut text = format!("{:<12} {:<8} {:<20} {:<20} NAME", "ID", "ROLE", "CREATED", "EXPIRES");
    for token in tokens {
        let (created, expires) = (time(token.created_at_ms), time(token.expires_at_ms));
        text.push_str(&format!(
            "\n{:<12} {:<8} {created:<20} {expires:<20} {}",
            token.id,
            token.role,
            one_line(&token.name)
        ));
    }
    text
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn every_example_is_accepted() {
        TokenOptions::command().debug_assert();
        for example in EXAMPLES.lines().skip(1) {
            let words = example.split(" > ").next().unwrap().split_whitespace().skip(3);
            let parsed = TokenOptions::try_parse_from(std::iter::once("lake-submit token").chain(words));
            assert!(parsed.is_ok(), "{example}: {parsed:?}");
        }
        assert!(TokenOptions::try_parse_from(["token", "create", "--role", "root"]).is_err());
    }

    #[test]
    fn a_list_has_no_secret_and_no_name_that_steers_the_terminal() {
        let token = TokenInfo {
            id: "t1".to_owned(),
            role: "submit".to_owned(),
            name: "air\u{1b}[2Jflow".to_owned(),
            created_at_ms: 1_795_253_412_000,
            expires_at_ms: 0,
            has_former_pin: true,
        };
        assert!(rotated(std::slice::from_ref(&token)).ends_with("replace them: t1"));
        let text = text(&[token]);
        let line = text.lines().nth(1).unwrap();
        assert!(line.starts_with("t1           submit   20") && line.ends_with("air\\u{1b}[2Jflow"), "{text}");
        assert!(line.contains(" -  "), "{text}");
    }
}

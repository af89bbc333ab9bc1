//! Each call of each port of a protected master, made with nothing and with a token of each role: the master decides as the
//! table of all calls says.

use std::future::poll_fn;

use anyhow::Result;
use lake_security::access::{Call, Caller, State, allowed};
use lake_security::calls::{TABLE, rule};
use lake_security::credentials::Credentials;
use lake_security::dial::Dialer;
use lake_security::identity::Kind;
use lake_security::pin::Pin;
use lake_security::token::Token;
use lake_security::trust::Trust;
use lake_tests::fixture::Workspace;
use lake_tests::http::request;
use lake_tests::process::Process;
use tonic::body::Body;
use tonic::client::GrpcService;
use tonic::transport::Channel;
use tonic::{Code, Status};

use crate::security::{create_token, master_command};

const ROLES: [&str; 5] = ["worker", "master", "view", "submit", "admin"];

/// Who calls: the holder of a token, or somebody without one.
fn caller(token: Option<&Token>) -> Caller {
    token.map_or(Caller::Unknown, |token| Caller::Token { id: token.id().to_owned(), role: token.role() })
}

/// Whether the table lets this caller make a call that is about nothing of its own.
fn may(token: Option<&Token>, name: &str) -> bool {
    allowed(&caller(token), Call { name, speaker: None }, State::default()).is_ok()
}

/// A channel to the master at this address.
async fn channel(token: Option<&Token>, pin: Pin, address: &str) -> Result<Channel> {
    let dialer = match token {
        Some(token) => Dialer::with_token(token.clone())?,
        None => Dialer::new(&Credentials::none(), &Trust::pinned(pin), Kind::Master)?,
    };
    Ok(dialer.way().connect(address).await?)
}

/// The answer to a call without a message, for which no service does anything.
async fn called(channel: &mut Channel, path: &str) -> Result<Code> {
    let request = http::Request::post(path).header("content-type", "application/grpc").header("te", "trailers");
    let request = request.body(Body::empty())?;
    poll_fn(|context| <Channel as GrpcService<Body>>::poll_ready(channel, context)).await?;
    let response = <Channel as GrpcService<Body>>::call(channel, request).await?;
    Ok(Status::from_header_map(response.headers()).map_or(Code::Ok, |status| status.code()))
}

#[test]
fn a_protected_master_takes_each_call_from_those_whom_the_table_names() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    let mut command = master_command(folder, "data")?;
    command.args(["--rest-port", "0"]);
    let mut master = Process::start("master", command, folder)?;
    let (grpc, pages, rest) = (master.listening("grpc")?, master.listening("http")?, master.listening("rest")?);
    let url = format!("lake://{grpc}");
    let mut tokens = Vec::new();
    for role in ROLES {
        tokens.push(create_token(folder, &url, &["--role", role])?.parse::<Token>()?);
    }
    let pin = tokens[0].pin();
    let callers = || std::iter::once(None).chain(tokens.iter().map(Some));

    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    for token in callers() {
        let mut channel = runtime.block_on(channel(token, pin, &grpc))?;
        for (name, _) in TABLE.iter().filter(|(name, _)| name.starts_with('/')) {
            // These depend on the message too, which is not there.
            if token.is_some() && rule(name).is_some_and(|rule| rule.needs_message()) {
                continue;
            }
            let is_taken = runtime.block_on(called(&mut channel, name))? != Code::PermissionDenied;
            assert_eq!(is_taken, may(token, name), "{name} by {:?}", caller(token));
        }
    }

    for token in callers() {
        let bearer = token.map(|token| format!("Bearer {}", token.reveal()));
        let mut headers = vec![("X-Lake-Csrf", "1")];
        headers.extend(bearer.iter().map(|bearer| ("Authorization", bearer.as_str())));
        for (name, _) in TABLE.iter().filter(|(name, _)| !name.starts_with('/')) {
            let is_allowed = may(token, name);
            // Nothing is to change here, and a stream of events has no end.
            if is_allowed && (name.starts_with("POST") || *name == "GET /events") {
                continue;
            }
            let parts = name.split('/').map(|part| if part.starts_with('{') { "x" } else { part });
            let address = if name.contains(" /v1/") { &rest } else { &pages };
            let status = request(address, &parts.collect::<Vec<_>>().join("/"), &headers, "")?.status;
            let refused = if token.is_some() { 403 } else { 401 };
            assert_eq!(status != refused, is_allowed, "{name} by {:?}: {status}", caller(token));
        }
    }
    Ok(())
}

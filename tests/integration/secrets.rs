//! Secrets of a cluster are nowhere but in the files that are made for them.

use std::path::Path;

use anyhow::{Context, Result};
use lake_tests::fixture::{Workspace, files_below};
use lake_tests::http::request;
use lake_tests::postgres::Postgres;
use lake_tests::process::Process;

use crate::grants::OF_CLUSTER;
use crate::security::{create_token, master_command, start_worker, submit};

/// Whether a file is there to have a secret: keys and tokens of the master, tokens for programs of its user, and what this test
/// has written.
fn is_for_secrets(file: &Path) -> bool {
    let has = |part: &str| file.components().any(|component| component.as_os_str() == part);
    has("security") || has("operator") || has("given")
}

fn has(content: &[u8], secret: &str) -> bool {
    content.windows(secret.len()).any(|part| part == secret.as_bytes())
}

#[test]
fn no_secret_is_in_a_log_a_page_the_replicated_log_the_history_or_an_argument() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    let server = Postgres::start()?;
    let secret = workspace.file("given/url", server.url())?;
    let text = format!("[connection.sales]\nkind = \"postgres\"\nurl = {{ file = \"{}\" }}\n", secret.display());
    let profiles = workspace.file("given/profiles.toml", text)?;
    let mut command = master_command(folder, "data")?;
    command.arg("--profiles-file").arg(profiles);
    let mut master = Process::start("master", command, folder)?;
    let (url, pages) = (format!("lake://{}", master.listening("grpc")?), master.listening("http")?);
    let worker_token = create_token(folder, &url, &["--role", "worker"])?;
    let joining = workspace.file("given/worker.token", &worker_token)?;
    let worker = start_worker(folder, "worker", &url, &joining)?;
    let token = create_token(folder, &url, &["--role", "submit", "--name", "airflow"])?;
    let job = workspace.job("canary", OF_CLUSTER)?;
    submit(folder, "guest").env("LAKE_TOKEN", &token).args(["--master", &url]).arg(&job).run()?.succeeded()?;

    let of = |token: &str| token.rsplit('.').next().map(str::to_owned).context("a token has a secret");
    let key = std::fs::read_to_string(folder.join("data/security/cluster.key"))?;
    let login = server.url().split('@').next().context("a URL has a login")?.replace("postgres://", "");
    let secrets = [login, of(&token)?, of(&worker_token)?, key.trim().to_owned()];
    let bearer = format!("Bearer {token}");
    let mut places = Vec::new();
    for path in [
        "/",
        "/jobs",
        "/cluster",
        "/search?text=a",
        "/environment",
        "/history",
        "/metrics",
        "/api/v1/applications",
        "/api/v1/records",
        "/api/v1/workers",
    ] {
        let answer = request(&pages, &format!("GET {path}"), &[("Authorization", bearer.as_str())], "")?;
        places.push((path.to_owned(), answer.text()?.as_bytes().to_vec()));
    }
    for pid in [master.pid(), worker.pid()] {
        places.push((format!("arguments of {pid}"), std::fs::read(format!("/proc/{pid}/cmdline"))?));
    }
    // The last snapshot is written when the master stops.
    master.terminate()?;
    for file in files_below(folder, "") {
        if !is_for_secrets(file.strip_prefix(folder)?) {
            // The worker goes on, and removes what it does not need.
            places.push((file.display().to_string(), std::fs::read(&file).unwrap_or_default()));
        }
    }
    assert!(places.iter().any(|(place, _)| place.ends_with("raft.redb")), "the replicated log was not searched");
    for (place, content) in places {
        let found = secrets.iter().position(|secret| has(&content, secret));
        assert_eq!(found, None, "{place} has the secret with this number");
    }
    Ok(())
}

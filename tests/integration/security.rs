//! Masters that require a token or certificate, alone and as a group, with workers that joined and clients that have the
//! right, a wrong or no token.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use lake_tests::browser::Browser;
use lake_tests::fixture::{NUMBERS, Workspace, numbers_csv};
use lake_tests::http::{request, request_over_tls};
use lake_tests::masters::{Masters, Settings};
use lake_tests::process::{Process, binary};
use lake_tests::submit::Submit;
use lake_tests::{DEADLINE, wait_for};

/// Where programs look for the configuration of their user.
const CONFIGURATION: &str = "XDG_CONFIG_HOME";

pub(crate) fn start_master(folder: &Path) -> Result<(Process, String)> {
    let mut master = Process::start("master", master_command(folder, "data")?, folder)?;
    let url = format!("lake://{}", master.listening("grpc")?);
    Ok((master, url))
}

pub(crate) fn master_command(folder: &Path, data: &str) -> Result<Command> {
    let mut command = Command::new(binary("lake-master")?);
    command.env(CONFIGURATION, folder.join("operator"));
    command.args(["--security", "required", "--port", "0", "--webui-port", "0", "--data-dir"]).arg(folder.join(data));
    Ok(command)
}

pub(crate) fn start_worker(folder: &Path, name: &str, url: &str, token: &Path) -> Result<Process> {
    let mut command = worker_command(folder, name)?;
    command.arg("--token-file").arg(token).arg(url);
    Process::start(name, command, folder)
}

/// A worker without a token.
pub(crate) fn start_open_worker(folder: &Path, name: &str, url: &str) -> Result<Process> {
    let mut command = worker_command(folder, name)?;
    command.env_remove("LAKE_TOKEN").env_remove("LAKE_TOKEN_FILE").arg(url);
    Process::start(name, command, folder)
}

fn worker_command(folder: &Path, name: &str) -> Result<Command> {
    let mut command = Command::new(binary("lake-worker")?);
    command.args(["--host", "127.0.0.1", "--port", "0", "--flight-port", "0", "--webui-port", "0", "--cores", "1"]);
    command.args(["--memory", "2g", "--work-dir"]).arg(folder.join(format!("work of {name}")));
    Ok(command)
}

/// `lake-submit` of a user on this host.
pub(crate) fn submit(folder: &Path, user: &str) -> Submit {
    Submit::new().env(CONFIGURATION, &folder.join(user).display().to_string())
}

pub(crate) fn create_token(folder: &Path, url: &str, options: &[&str]) -> Result<String> {
    let run = submit(folder, "operator").args(["token", "create", "--master", url]).args(options).run()?;
    anyhow::ensure!(run.code == 0, "a token was not created: {run}");
    Ok(run.stdout.trim().to_owned())
}

#[test]
fn a_protected_cluster_runs_jobs_of_those_who_may_submit_and_refuses_the_others_with_a_reason() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    let (master, url) = start_master(folder)?;
    let list = |token: &str| submit(folder, "guest").env("LAKE_TOKEN", token).args(["--master", &url, "--list"]);

    // The user who started the master types nothing; another one is refused before anything is sent to wait for.
    submit(folder, "operator").args(["--master", &url, "--list"]).run()?.succeeded()?;
    list("").run()?.failed("denied", "plain-call", &["--token-file"])?;

    let file = workspace.file("worker.token", create_token(folder, &url, &["--role", "worker"])?)?;
    let worker = start_worker(folder, "worker", &url, &file)?;
    let submitting = create_token(folder, &url, &["--role", "submit", "--name", "airflow"])?;
    wait_for("the worker to join", DEADLINE, || list(&submitting).run().ok()?.stdout.contains("ALIVE").then_some(()))?;

    workspace.file("numbers.csv", numbers_csv(10))?;
    let job = workspace.job("protected", NUMBERS)?;
    let run = |token: &str| submit(folder, "guest").env("LAKE_TOKEN", token).args(["--master", &url]).arg(&job);
    run(&submitting).run()?.succeeded()?;
    run(&submitting).args(["--deploy-mode", "client"]).run()?.succeeded()?;

    let viewing = create_token(folder, &url, &["--role", "view"])?;
    list(&viewing).env("LAKE_TOKEN_FILE", "").run()?.succeeded()?;
    run(&viewing).run()?.failed("denied", "role", &["submit", "view"])?;
    list(&submitting[..submitting.len() - 1]).run()?.failed("denied", "token-form", &["cut off"])?;
    let pin = viewing.split('.').nth(2).context("a token has a pin")?;
    let of_another_cluster = viewing.replace(pin, &"A".repeat(pin.len()));
    list(&of_another_cluster).run()?.failed("denied", "wrong-cluster", &["use a token of the cluster"])?;

    let short = create_token(folder, &url, &["--role", "view", "--expires", "1s"])?;
    wait_for("the token to expire", DEADLINE, || {
        list(&short).run().ok()?.stderr.contains("denied/token-expired").then_some(())
    })?;
    let id = viewing.split('.').nth(3).context("a token has an id")?;
    submit(folder, "operator").args(["token", "revoke", "--master", &url, id]).run()?.succeeded()?;
    list(&viewing).run()?.failed("denied", "token-unknown", &["token create"])?;
    let joined = std::fs::read_to_string(&file)?;
    let id = joined.split('.').nth(3).context("a token has an id")?;
    submit(folder, "operator").args(["token", "revoke", "--master", &url, id]).run()?.succeeded()?;
    wait_for("the worker to be shut out", DEADLINE, || {
        worker.stderr().contains("does not belong to the cluster any more").then_some(())
    })?;

    let audited = std::fs::read_dir(folder.join("data/audit"))?.next().context("no audit log")??.path();
    let lines = std::fs::read_to_string(&audited)?;
    let submitter = submitting.split('.').nth(3).context("a token has an id")?;
    let submitted =
        format!("\"actor\":\"token {submitter}\",\"origin\":\"127.0.0.1\",\"action\":\"/lake.v1.Submissions/Submit\"");
    assert!(lines.contains(&submitted) && lines.contains("\"outcome\":\"role\""), "{lines}");
    let checked = Command::new(binary("lake-master")?).arg("audit").arg(folder.join("data/audit")).output()?;
    assert!(checked.status.success(), "{}", String::from_utf8_lossy(&checked.stderr));

    let secret = submitting.rsplit('.').next().context("a token has a secret")?;
    for log in [master.stderr(), worker.stderr(), lines] {
        assert!(!log.contains(secret), "the secret of a token is in a log");
    }
    Ok(())
}

/// A master that joins the group of the first one, which is at `first`. Answers with its address, too.
fn join(folder: &Path, first: &str, id: u64) -> Result<(Process, String)> {
    let (url, name) = (format!("lake://{first}"), format!("master-{id}"));
    let token = folder.join(format!("{name}.token"));
    std::fs::write(&token, create_token(folder, &url, &["--role", "master"])?)?;
    let mut command = master_command(folder, &name)?;
    command.args(["--join", "--id", &id.to_string(), "--peers", &format!("1@{first}"), "--token-file"]).arg(&token);
    let mut master = Process::start(&name, command, folder)?;
    let address = master.listening("grpc")?;
    let mut adding = Command::new(binary("lake-master")?);
    adding.env(CONFIGURATION, folder.join("operator")).args(["members", "add", &format!("{id}@{address}")]);
    let added = adding.args(["--master", &url]).output()?;
    anyhow::ensure!(added.status.success(), "master {id} was not added: {}", String::from_utf8_lossy(&added.stderr));
    Ok((master, address))
}

/// Enough rows for several files, in groups that both workers have a part of.
const GROUPED: &str = r#"
[[source]]
name = "numbers"
kind = "files"
format = "csv"
path = "numbers*.csv"

[[table]]
name = "gold.numbers"
mode = "overwrite"
sql = "SELECT bucket, count(*) AS numbers FROM numbers GROUP BY bucket"
"#;

#[test]
fn a_protected_group_outlives_its_leader_and_its_workers_answer_no_stranger() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    let (mut first, url) = start_master(folder)?;
    let first_address = first.listening("grpc")?;
    let workers_token = workspace.file("worker.token", create_token(folder, &url, &["--role", "worker"])?)?;
    let submitting = create_token(folder, &url, &["--role", "submit"])?;
    let ((_second, second), (_third, third)) = (join(folder, &first_address, 2)?, join(folder, &first_address, 3)?);
    let used = std::fs::read_to_string(folder.join("master-2.token"))?;

    let all = format!("lake://{first_address},{second},{third}");
    let submit = |token: &str| submit(folder, "guest").env("LAKE_TOKEN", token).args(["--master", &all]);
    submit(&used).arg("--list").run()?.failed("denied", "token-unknown", &["token create"])?;
    let mut one = start_worker(folder, "worker-1", &all, &workers_token)?;
    let _other = start_worker(folder, "worker-2", &all, &workers_token)?;
    wait_for("both workers to join", DEADLINE, || {
        let list = submit(&submitting).arg("--list").run().ok()?;
        (list.stdout.matches("ALIVE").count() == 2).then_some(())
    })?;

    for number in 0..4 {
        workspace.file(&format!("numbers{number}.csv"), numbers_csv(1_000))?;
    }
    let job = workspace.job("grouped", GROUPED)?;
    submit(&submitting).arg(&job).run()?.succeeded()?;
    first.kill()?;
    workspace.file("numbers4.csv", numbers_csv(1_000))?;
    submit(&submitting).arg(&job).run()?.succeeded()?;

    // Pages of workers are for holders of a token, which the masters that are left know.
    let pages = one.listening("http")?;
    let bearer = format!("Bearer {submitting}");
    assert_eq!(request(&pages, "GET /metrics", &[], "")?.status, 401);
    let metrics = request(&pages, "GET /metrics", &[("Authorization", bearer.as_str())], "")?;
    assert_eq!(metrics.status, 200);
    assert!(metrics.text()?.contains("\nlake_certificate_expiry_seconds 1"), "the end of its certificate is missing");
    assert_eq!(request(&pages, "GET /healthz", &[], "")?.status, 200);
    Ok(())
}

#[test]
fn pages_and_apis_of_a_protected_master_are_for_holders_of_a_token() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    let (mut master, url) = start_master(folder)?;
    let (pages, token) = (master.listening("http")?, create_token(folder, &url, &["--role", "view"])?);
    let bearer = format!("Bearer {token}");
    for path in ["GET /", "GET /api/v1/workers", "GET /metrics", "GET /no-such-page"] {
        let refused = request(&pages, path, &[], "")?;
        assert_eq!(refused.status, 401, "{path}: {}", refused.head);
        let answered = request(&pages, path, &[("Authorization", bearer.as_str())], "")?;
        assert_eq!(answered.status, if path.ends_with("page") { 404 } else { 200 }, "{path}: {}", answered.head);
    }

    let form = request(&pages, "GET /", &[("Accept", "text/html")], "")?;
    assert!(form.status == 401 && form.text()?.contains("action=\"/sign-in\""), "{}", form.head);
    let origin = format!("http://{pages}");
    let from_page = [("Origin", origin.as_str()), ("Content-Type", "application/x-www-form-urlencoded")];
    assert_eq!(request(&pages, "POST /sign-in", &from_page, "token=wrong")?.status, 401);
    let signed_in = request(&pages, "POST /sign-in", &from_page, &format!("token={token}"))?;
    let cookie = signed_in.header("set-cookie").context("no session")?;
    assert!(signed_in.status == 303 && cookie.contains("HttpOnly; SameSite=Strict"), "{}", signed_in.head);
    let session = cookie.split(';').next().unwrap_or_default().to_owned();
    assert_eq!(request(&pages, "GET /", &[("Cookie", session.as_str())], "")?.status, 200);
    // Each port has a cookie of its own. The session of another master counts, and that of another cluster does not hide it.
    let (name, value) = session.split_once('=').context("a cookie has a name")?;
    assert_eq!(name.strip_prefix("lake-session-"), pages.rsplit(':').next());
    let several = format!("{name}=t1.9.x; lake-session-1={value}");
    assert_eq!(request(&pages, "GET /", &[("Cookie", several.as_str())], "")?.status, 200);

    // A link, as alerts have it, leads to its page after the sign-in.
    let form = request(&pages, "GET /history?text=a", &[("Accept", "text/html")], "")?;
    assert!(form.text()?.contains("name=\"back\" value=\"/history?text=a\""), "{}", form.text()?);
    let back = request(&pages, "POST /sign-in", &from_page, &format!("token={token}&back=%2Fhistory%3Ftext%3Da"))?;
    assert_eq!(back.header("location"), Some("/history?text=a"));

    // Below a path of a proxy, every link of a page leads there.
    let prefix = ("X-Forwarded-Prefix", "/lake");
    let below = request(&pages, "POST /sign-in", &[from_page[0], from_page[1], prefix], &format!("token={token}"))?;
    assert_eq!(below.header("location"), Some("/lake/"));
    assert!(below.header("set-cookie").is_some_and(|cookie| cookie.contains("; Path=/lake;")), "{}", below.head);
    let page = request(&pages, "GET /history", &[("Cookie", session.as_str()), prefix], "")?;
    let page = page.text()?;
    assert!(page.contains("href=\"/lake/style.css\""), "{page}");
    assert_eq!(page.matches("=\"/").count(), page.matches("=\"/lake/").count(), "{page}");

    // The token stands for its id.
    submit(folder, "operator").args(["token", "revoke", "--master", &url, &token]).run()?.succeeded()?;
    assert_eq!(request(&pages, "GET /", &[("Cookie", session.as_str())], "")?.status, 401);
    Ok(())
}

#[test]
fn pages_with_a_certificate_take_tokens_over_tls_and_answer_nothing_in_clear() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    let issued = rcgen::generate_simple_self_signed(["localhost".to_owned()])?;
    let certificate = workspace.file("pages.pem", issued.cert.pem())?;
    let key = workspace.file("pages.key", issued.signing_key.serialize_pem())?;
    let mut command = master_command(folder, "data")?;
    command.args(["--rest-port", "0", "--webui-cert"]).arg(certificate).arg("--webui-key").arg(key);
    let mut master = Process::start("master", command, folder)?;
    let url = format!("lake://{}", master.listening("grpc")?);
    let (pages, rest) = (master.listening("http")?, master.listening("rest")?);
    let token = create_token(folder, &url, &["--role", "view"])?;

    let bearer = format!("Bearer {token}");
    for (port, path) in [(&pages, "GET /"), (&pages, "GET /metrics"), (&rest, "GET /v1/submissions/readyz")] {
        let refused = request(port, path, &[("Authorization", bearer.as_str())], "")?;
        assert!(refused.status == 400 && refused.text()?.contains("https://"), "{path}: {}", refused.head);
        let answered = request_over_tls(port, issued.cert.der(), path, &[("Authorization", bearer.as_str())], "")?;
        assert_eq!(answered.status, 200, "{path}: {}", answered.head);
    }
    let origin = format!("https://{pages}");
    let from_page = [("Origin", origin.as_str()), ("Content-Type", "application/x-www-form-urlencoded")];
    let form = format!("token={token}");
    let signed_in = request_over_tls(&pages, issued.cert.der(), "POST /sign-in", &from_page, &form)?;
    let cookie = signed_in.header("set-cookie").context("no session")?;
    assert!(signed_in.status == 303 && cookie.ends_with("; Secure"), "{}", signed_in.head);
    Ok(())
}

/// The link that a master has printed for one browser.
fn sign_in_link(master: &Process) -> Result<String> {
    wait_for("the link to sign in", DEADLINE, || {
        let text = master.stdout();
        let lines = text.split_inclusive('\n').filter(|line| line.ends_with('\n') && line.contains("/sign-in#"));
        lines.filter_map(|line| line.split_whitespace().next_back()).next().map(str::to_owned)
    })
}

#[test]
fn the_link_that_a_protected_master_prints_signs_in_one_browser() -> Result<()> {
    let workspace = Workspace::new()?;
    let (mut master, _) = start_master(workspace.path())?;
    let (pages, link) = (master.listening("http")?, sign_in_link(&master)?);
    let (page, secret) = link.split_once('#').context("no secret")?;
    assert_eq!(page, format!("http://{pages}/sign-in"));
    let origin = format!("http://{pages}");
    let from_page = [("Origin", origin.as_str()), ("Content-Type", "application/x-www-form-urlencoded")];
    // A token is no secret of a link, and a wrong secret does not use up the right one.
    assert_eq!(request(&pages, "POST /sign-in", &from_page, "link=wrong")?.status, 401);
    let signed_in = request(&pages, "POST /sign-in", &from_page, &format!("link={secret}"))?;
    let session = signed_in.header("set-cookie").and_then(|cookie| cookie.split(';').next()).context("no session")?;
    assert_eq!(request(&pages, "GET /", &[("Cookie", session)], "")?.status, 200);
    let again = request(&pages, "POST /sign-in", &from_page, &format!("link={secret}"))?;
    assert!(again.status == 401 && again.text()?.contains("counts once"), "{}", again.head);
    assert!(!master.stderr().contains(secret), "the secret is in the log");
    Ok(())
}

#[test]
fn a_browser_that_opens_the_link_of_a_protected_master_is_at_its_front_page() -> Result<()> {
    let workspace = Workspace::new()?;
    let (master, _) = start_master(workspace.path())?;
    Browser::run("invited", &serde_json::json!({ "link": sign_in_link(&master)? }))
}

/// `lake` with these arguments, as the user who operates the cluster starts it in `folder`.
fn lake(folder: &Path, arguments: &[&str]) -> Result<Command> {
    let mut command = Command::new(binary("lake")?);
    command.env(CONFIGURATION, folder.join("operator")).current_dir(folder).args(arguments);
    Ok(command)
}

#[test]
fn who_starts_master_and_worker_as_commands_of_lake_copies_no_token_and_other_users_are_refused() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    let mut master = Process::start("master", lake(folder, &["master", "--port", "0", "--webui-port", "0"])?, folder)?;
    let address = master.listening("grpc")?;
    let url = format!("lake://{address}");
    let worker = ["worker", "--host", "127.0.0.1", "--port", "0", "--flight-port", "0", "--webui-port", "0"];
    let size = ["--cores", "1", "--memory", "2g", url.as_str()];
    let _worker = Process::start("worker", lake(folder, &[&worker[..], &size].concat())?, folder)?;

    workspace.file("numbers.csv", numbers_csv(10))?;
    let job = workspace.job("untyped", NUMBERS)?;
    submit(folder, "operator").args(["--master", &url]).arg(&job).run()?.succeeded()?;
    submit(folder, "guest").args(["--master", &url, "--list"]).run()?.failed(
        "denied",
        "plain-call",
        &["--token-file"],
    )?;
    let port = address.rsplit(':').next().unwrap_or_default();
    let token = folder.join(format!("operator/lake/local/{port}.worker.token"));
    assert_eq!(std::fs::metadata(&token)?.permissions().mode() & 0o777, 0o600);
    master.terminate()?;
    assert!(!token.exists(), "the next master at this port may be of another cluster");
    Ok(())
}

#[test]
fn a_worker_with_the_token_of_another_cluster_ends_with_the_exit_code_of_denied() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    let (_master, url) = start_master(folder)?;
    let token = create_token(folder, &url, &["--role", "worker"])?;
    let pin = token.split('.').nth(2).context("a token has a pin")?;
    let file = folder.join("other.token");
    std::fs::write(&file, token.replace(pin, &"A".repeat(pin.len())))?;
    std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o600))?;
    let mut worker = start_worker(folder, "refused", &url, &file)?;
    assert_eq!(worker.wait(DEADLINE)?.code(), Some(9), "{}", worker.stderr());
    assert!(worker.stderr().contains("denied/wrong-cluster"), "{}", worker.stderr());
    Ok(())
}

#[test]
fn a_worker_without_a_token_says_where_to_get_one_before_it_starts_anything() -> Result<()> {
    let workspace = Workspace::new()?;
    // Of a group no master leaves a token, so nothing is waited for, and nothing is called.
    let arguments = ["worker", "--host", "127.0.0.1", "lake://127.0.0.1:1,127.0.0.1:2"];
    let refused =
        lake(workspace.path(), &arguments)?.env_remove("LAKE_TOKEN").env_remove("LAKE_TOKEN_FILE").output()?;
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(said.contains("denied/token-missing") && said.contains("token create --role worker"), "{said}");
    assert!(!workspace.path().join("work").exists(), "it has begun");
    Ok(())
}

#[test]
fn a_cluster_that_was_founded_without_tokens_is_left_as_it_is_by_lake_master() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    let options = ["--port", "0", "--webui-port", "0", "--no-rest", "--data-dir", "data"];
    let mut founding = Command::new(binary("lake-master")?);
    founding.env(CONFIGURATION, folder.join("operator")).current_dir(folder).args(options);
    let mut master = Process::start("founder", founding, folder)?;
    master.listening("grpc")?;
    master.terminate()?;

    let refused = lake(folder, &[&["master"][..], &options].concat())?.output()?;
    let said = String::from_utf8_lossy(&refused.stderr);
    assert_eq!(refused.status.code(), Some(2), "{said}");
    assert!(said.contains("founded without tokens") && said.contains("--security permissive"), "{said}");
    assert!(!folder.join("data/security").exists(), "the refused start has changed the cluster");
    for protection in ["permissive", "required"] {
        let arguments = [&["master", "--security", protection][..], &options].concat();
        let mut master = Process::start(protection, lake(folder, &arguments)?, folder)?;
        master.listening("grpc")?;
        master.terminate()?;
    }
    // From now on it has tokens.
    let mut master = Process::start("protected", lake(folder, &[&["master"][..], &options].concat())?, folder)?;
    master.listening("grpc")?;
    Ok(())
}

#[test]
fn a_group_begins_with_the_tokens_that_were_made_before_its_first_start() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    let made = Command::new(binary("lake-master")?).arg("init").arg(folder.join("secrets")).output()?;
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    let secret = |name: &str| folder.join("secrets").join(name).display().to_string();
    let mut arguments = ["--security", "required", "--secrets-file"].map(str::to_owned).to_vec();
    arguments.push(secret("master.json"));
    let mut masters = Masters::start(3, Settings { arguments, ..Settings::default() }, folder)?;
    let url = masters.url();
    let with = |token: &str| submit(folder, "guest").env("LAKE_TOKEN_FILE", &secret(token));

    let _worker = start_worker(folder, "worker", &url, Path::new(&secret("worker.token")))?;
    workspace.file("numbers.csv", numbers_csv(10))?;
    let job = workspace.job("begun", NUMBERS)?;
    with("submit.token").args(["--master", &url]).arg(&job).run()?.succeeded()?;

    // A later leader does not bring back what was revoked.
    let viewing = std::fs::read_to_string(secret("view.token"))?;
    let id = viewing.split('.').nth(3).context("a token has an id")?;
    with("admin.token").args(["token", "revoke", "--master", &url, id]).run()?.succeeded()?;
    let leader = masters.leader()?;
    masters.kill(leader)?;
    masters.leader_but(leader)?;
    with("view.token").args(["--master", &url, "--list"]).run()?.failed(
        "denied",
        "token-unknown",
        &["token create"],
    )?;
    with("submit.token").args(["--master", &url, "--list"]).run()?.succeeded()?;
    Ok(())
}

#[test]
fn a_group_that_was_founded_without_tokens_goes_on_with_those_that_were_made_for_it() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    let mut founders = Masters::start(3, Settings::default(), folder)?;
    for at in 0..3 {
        founders.kill(at)?;
    }

    let made = Command::new(binary("lake-master")?).arg("init").arg(folder.join("secrets")).output()?;
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    let secret = |name: &str| folder.join("secrets").join(name).display().to_string();
    let mut arguments = ["--security", "required", "--secrets-file"].map(str::to_owned).to_vec();
    arguments.push(secret("master.json"));
    let masters = Masters::start(3, Settings { arguments, ..Settings::default() }, folder)?;
    let list = || submit(folder, "guest").args(["--master", &masters.url(), "--list"]);
    list().env("LAKE_TOKEN_FILE", &secret("view.token")).run()?.succeeded()?;
    list().run()?.failed("denied", "plain-call", &["--token-file"])?;
    Ok(())
}

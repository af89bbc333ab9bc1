//! Messages that chats get of jobs: one for each problem and one for its end, whatever master leads.

use anyhow::Result;
use lake_tests::cluster::Cluster;
use lake_tests::collector::Collector;
use lake_tests::fixture::{NUMBERS, Workspace};
use lake_tests::http::get;
use lake_tests::{DEADLINE, wait_for};

/// A job that fails where a line of `words.csv` has no word.
const WORDS: &str = "[[source]]\nname = \"words\"\nformat = \"csv\"\npath = \"words.csv\"\n\n\
     [[table]]\nname = \"bronze.words\"\nfrom = \"words\"\nmode = \"overwrite\"\n\n  \
     [[table.expect]]\n  name = \"has_word\"\n  check = \"word IS NOT NULL\"\n  action = \"fail\"\n";

/// The texts that a chat has got, waited for until there are so many.
fn texts(server: &Collector, chat: &str, count: usize) -> Result<Vec<String>> {
    wait_for(&format!("{count} messages to {chat}"), DEADLINE, || {
        let posted = server.posted(chat);
        let texts = posted.iter().filter_map(|posted| posted.document.get("text")?.as_str().map(str::to_owned));
        Some(texts.collect::<Vec<_>>()).filter(|texts| texts.len() >= count)
    })
}

#[test]
fn a_chat_hears_once_of_a_failure_and_once_of_its_end_also_from_the_next_leader() -> Result<()> {
    let (server, workspace) = (Collector::start()?, Workspace::with_numbers(1_000)?);
    let address = workspace.file("address", format!("{}/all\n", server.url()))?;
    let mut cluster = Cluster::builder()
        .masters(3)
        .master_argument("--alert-url-file")
        .master_argument(&address.display().to_string())
        .env("ALERT_TEAM", &format!("{}/team", server.url()))
        .start(1)?;
    workspace.file("words.csv", "id,word\n1,a\n2,\n")?;
    let job = workspace.job("words", WORDS)?;
    cluster.submit().arg(&job).run()?.failed("data-quality", "expectation", &["has_word"])?;
    let leader = cluster.masters.leader()?;
    wait_for("the page to show the alert", DEADLINE, || {
        let page = get(cluster.masters.http_address(leader).ok()?, "/").ok()?;
        page.contains("Job words has failed: ").then_some(())
    })?;
    cluster.masters.kill(leader)?;
    cluster.masters.leader_but(leader)?;
    workspace.file("words.csv", "id,word\n1,a\n2,b\n")?;
    cluster.submit().arg(&job).run()?.succeeded()?;
    let all = texts(&server, "/all", 2)?;
    assert!(all[0].starts_with("Job words has failed: ") && all[0].contains("/jobs/words"), "{all:?}");
    assert!(all[1].starts_with("Job words has succeeded again."), "{all:?}");

    let own = format!("[alert]\nurl = {{ env = \"ALERT_TEAM\" }}\n{NUMBERS}");
    cluster.submit().arg(workspace.job("numbers", &own)?).run()?.succeeded()?;
    let team = texts(&server, "/team", 1)?;
    assert!(team[0].starts_with("Job numbers has bad data. bronze.numbers: small (100 rows)."), "{team:?}");
    assert_eq!(texts(&server, "/all", 2)?.len(), 2, "a problem was reported twice, or to another chat");
    Ok(())
}

//! Clients that do not log in, and timeouts that meet a commit.

use std::io::Read as _;
use std::net::TcpStream;

use super::*;

/// A connection that has sent PostgreSQL's first message, and got the first byte of its answer.
fn begin_login(address: &str) -> Result<TcpStream> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(DEADLINE))?;
    stream.write_all(b"\0\0\0\x12\0\x03\0\0user\0ann\0\0")?;
    let mut kind = [0];
    stream.read_exact(&mut kind)?;
    assert_eq!(&kind, b"R");
    Ok(stream)
}

#[test]
fn only_clients_that_have_logged_in_take_places() -> Result<()> {
    let workspace = Workspace::new()?;
    fs::create_dir_all(workspace.path().join("warehouse"))?;
    let users = workspace.file("users", user(&["ann"])?)?.display().to_string();
    let mut gateway = Gateway::over(workspace, &["--users", &users, "--max-connections", "1"])?;
    let (postgres, columns) = (gateway.process.listening("postgres")?, gateway.process.listening("flight")?);
    let mut idle = Vec::new();
    for _ in 0..40 {
        idle.extend([TcpStream::connect(&postgres)?, TcpStream::connect(&columns)?, begin_login(&postgres)?]);
    }
    Runtime::new()?.block_on(async {
        let (mut stranger, mut client) = (flight(&mut gateway).await?, flight(&mut gateway).await?);
        assert!(stranger.handshake("ann", "wrong").await.is_err());
        client.handshake("ann", "right").await?;
        let (_, message) = gateway.psql_as("ann", "right", &["select 1"])?;
        assert!(message.contains("too many clients"), "{message}");
        anyhow::Ok(())
    })?;
    wait_for("a free place", DEADLINE, || {
        gateway.psql_as("ann", "right", &["select 1"]).ok().filter(|(rows, _)| rows == "1\n")
    })?;
    Ok(())
}

#[test]
fn a_commit_that_has_timed_out_commits_nothing() -> Result<()> {
    let workspace = Workspace::with_numbers(10)?;
    Submit::local().arg(workspace.job("numbers", NUMBERS)?).run()?.succeeded()?;
    let fired = workspace.path().join("fired");
    fs::create_dir(&fired)?;
    let variables = BTreeMap::from([
        ("LAKE_FAULT_POINTS".to_owned(), "commit-before-put=sleep-3600000".to_owned()),
        ("LAKE_FAULT_DIR".to_owned(), fired.display().to_string()),
    ]);
    let gateway = Gateway::with_variables(workspace, &[], &variables)?;
    let (rows, message) = gateway.psql(&[
        "begin; delete from bronze.numbers",
        "set local statement_timeout = '500ms'; commit",
        "rollback; select count(*) from bronze.numbers",
    ])?;
    assert!(message.contains("statement timeout") && !message.contains("begun to commit"), "{message}");
    assert_eq!(rows, "10\n");
    Ok(())
}

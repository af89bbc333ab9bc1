//! Isolation levels, and statements that are sent together.

use tokio_postgres::SimpleQueryMessage;

use super::*;

const TABLES: [&str; 3] =
    ["create schema s", "create table s.a as select 1 as id, 10 as n", "create table s.b as select 1 as id, 10 as n"];

/// The values of all rows with blanks between them, or the SQLSTATE.
pub(super) async fn say(client: &Client, text: &str) -> String {
    let messages = match client.simple_query(text).await {
        Ok(messages) => messages,
        Err(error) => return error.code().map_or_else(|| error.to_string(), |state| state.code().to_owned()),
    };
    let mut values = Vec::new();
    for message in &messages {
        if let SimpleQueryMessage::Row(row) = message {
            values.extend((0..row.len()).map(|at| row.get(at).unwrap_or("NULL")));
        }
    }
    values.join(" ")
}

pub(super) fn empty_gateway(options: &[&str]) -> Result<Gateway> {
    let workspace = Workspace::new()?;
    fs::create_dir_all(workspace.path().join("warehouse"))?;
    Gateway::over(workspace, options)
}

/// Runs steps of a client's number, its text and its answer, over two tables of one row.
fn play(steps: &[(usize, &str, &str)]) -> Result<()> {
    let gateway = empty_gateway(&[])?;
    gateway.psql(&TABLES)?;
    Runtime::new()?.block_on(async {
        let mut tasks = JoinSet::new();
        let clients = [gateway.connect(&mut tasks).await?, gateway.connect(&mut tasks).await?];
        for (number, (client, text, expected)) in steps.iter().enumerate() {
            assert_eq!(say(&clients[*client], text).await, *expected, "step {number}: {text}");
        }
        Ok(())
    })
}

#[test]
fn repeatable_read_sees_all_tables_as_they_were_at_its_first_query() -> Result<()> {
    play(&[
        (0, "begin isolation level repeatable read", ""),
        (1, "update s.a set n = 11", ""),
        (0, "select n from s.a", "11"),
        (1, "delete from s.a", ""),
        (1, "update s.b set n = 12", ""),
        (0, "select a.n, b.n from s.a, s.b", "11 10"),
        (0, "insert into s.b values (2, 20)", ""),
        (0, "commit", ""),
        (0, "select n from s.b order by id", "12 20"),
        (0, "begin isolation level repeatable read; select 1", "1"),
        (1, "update s.b set n = n + 1", ""),
        (0, "update s.b set n = n + 100", ""),
        (0, "commit", "40001"),
        (0, "select n from s.b order by id", "13 21"),
    ])
}

#[test]
fn serializable_refuses_write_skew_and_lets_readers_commit() -> Result<()> {
    play(&[
        (0, "set default_transaction_isolation = 'serializable'", ""),
        (1, "set session characteristics as transaction isolation level serializable", ""),
        (0, "begin; show transaction_isolation; select n from s.a", "serializable 10"),
        (1, "begin; select n from s.b", "10"),
        (0, "insert into s.b values (2, 20)", ""),
        (1, "insert into s.a values (2, 20)", ""),
        (0, "commit", ""),
        (1, "commit", "40001"),
        (0, "begin; select count(*) from s.a", "1"),
        (1, "delete from s.a", ""),
        (0, "select count(*) from s.a; commit", "1"),
    ])
}

#[test]
fn for_update_fails_the_commit_when_its_table_has_changed() -> Result<()> {
    play(&[
        (0, "begin; select n from s.a for update", "10"),
        (1, "update s.a set n = n + 5", ""),
        (0, "update s.a set n = 11", ""),
        (0, "commit", "40001"),
        (0, "begin; select n from s.a for share; select n from s.b", "15 10"),
        (1, "update s.b set n = 0", ""),
        (0, "update s.a set n = 16; commit; select n from s.a", "16"),
    ])
}

#[test]
fn the_level_is_set_before_the_first_query_and_ends_with_its_transaction() -> Result<()> {
    play(&[
        (0, "begin; set transaction isolation level repeatable read; select 1", "1"),
        (0, "reset all; show transaction_isolation", "repeatable read"),
        (0, "set transaction isolation level serializable", "25001"),
        (0, "rollback; show transaction_isolation", "read committed"),
    ])
}

#[test]
fn statements_of_one_text_are_one_transaction() -> Result<()> {
    play(&[
        (0, "set timezone = 'Asia/Tokyo'; delete from s.a; insert into s.a select 1 / 0, 1", "22012"),
        (0, "select n from s.a; show timezone", "10 UTC"),
        (0, "create table s.c as select 1 as id; select 1 / 0", "22012"),
        (0, "select * from s.c", "42P01"),
        (0, "insert into s.a values (2, 20); commit; delete from s.a; select 1 / 0", "22012"),
        (0, "delete from s.a; begin; delete from s.a; rollback; select count(*) from s.a", "2"),
        (0, "create temp table m as select 1 as id; begin; insert into m values (2); commit", ""),
        (0, "insert into m values (3); select 1 / 0", "22012"),
        (0, "insert into m values (4); select 1", "1"),
        (0, "select id from m order by id", "1 2 4"),
        (0, "create table s.c as select now() as at; select at = now() from s.c", "t"),
    ])
}

#[test]
fn a_text_that_cannot_be_one_transaction_commits_each_statement_with_a_notice() -> Result<()> {
    let gateway = empty_gateway(&[])?;
    gateway.psql(&TABLES)?;
    for (text, expected) in [
        ("update s.a set n = 1; optimize s.a; update s.b set n = 1; select 1 / 0", "1|1\n"),
        ("update s.a set n = 2; optimize s.a", "2|1\n"),
        ("update s.a set n = 3; begin isolation level serializable; update s.b set n = 3; commit", "3|3\n"),
    ] {
        let (rows, messages) = gateway.psql(&[text, "select a.n, b.n from s.a, s.b"])?;
        assert_eq!((rows.as_str(), messages.matches("not one transaction").count()), (expected, 1), "{messages}");
    }
    Ok(())
}

#[test]
fn a_transaction_changes_several_tables_or_none() -> Result<()> {
    let both = "select a.n, b.n from s.a, s.b";
    play(&[
        (0, "begin; update s.a set n = 9; update s.b set n = 11", ""),
        (0, both, "9 11"),
        (1, both, "10 10"),
        (0, "savepoint one; delete from s.a; delete from s.b; rollback to one; commit", ""),
        (1, both, "9 11"),
        (0, "begin; update s.a set n = 0; update s.b set n = 0; rollback", ""),
        (0, "update s.a set n = 0; update s.b set n = 0; select 1 / 0", "22012"),
        (0, "begin; update s.a set n = 0; update s.b set n = 0", ""),
        (1, "update s.b set n = 12", ""),
        (0, "commit", "40001"),
        (0, both, "9 12"),
        (0, "begin; insert into s.a values (2, 1); insert into s.b values (2, 1)", ""),
        (1, "insert into s.b values (3, 1); insert into s.a values (3, 1)", ""),
        (0, "commit", ""),
        (1, "select (select sum(n) from s.a), (select sum(n) from s.b)", "11 14"),
    ])
}

#[test]
fn a_transaction_conflicts_with_a_drop_of_its_table_and_its_drop_with_new_rows() -> Result<()> {
    play(&[
        (0, "begin; update s.a set n = 0; update s.b set n = 20", ""),
        (1, "drop table s.b", ""),
        (1, "create table s.b as select 1 as id, 5 as n", ""),
        (0, "commit", "40001"),
        (0, "begin; insert into s.a select * from s.b; drop table s.b", ""),
        (1, "insert into s.b values (2, 7)", ""),
        (0, "commit", "40001"),
        (0, "select (select sum(n) from s.a), (select sum(n) from s.b)", "10 12"),
    ])
}

#[test]
fn no_query_sees_a_transfer_in_part_while_two_clients_move_money() -> Result<()> {
    const TRANSFERS: usize = 15;
    let gateway = empty_gateway(&[])?;
    gateway.psql(&TABLES)?;
    Runtime::new()?.block_on(async {
        let mut tasks = JoinSet::new();
        let (one, other) = (gateway.connect(&mut tasks).await?, gateway.connect(&mut tasks).await?);
        let (reader, busy) = (gateway.connect(&mut tasks).await?, std::cell::Cell::new(2));
        let transfer = async |client: &Client, text: &str| {
            for _ in 0..TRANSFERS {
                assert_eq!(say(client, text).await, "");
            }
            busy.set(busy.get() - 1);
        };
        let read = async {
            while busy.get() > 0 {
                assert_eq!(say(&reader, "select a.n + b.n from s.a, s.b").await, "20");
                let apart = "begin isolation level repeatable read; select n from s.b; select 20 - n from s.a; commit";
                let answer = say(&reader, apart).await;
                assert!(answer.split_once(' ').is_some_and(|(one, other)| one == other), "{answer}");
            }
        };
        tokio::join!(
            transfer(&one, "update s.a set n = n - 1; update s.b set n = n + 1"),
            transfer(&other, "update s.b set n = n + 2; update s.a set n = n - 2"),
            read
        );
        assert_eq!(say(&reader, "select n from s.b").await, (10 + 3 * TRANSFERS).to_string());
        Ok(())
    })
}

#[test]
fn texts_that_race_for_one_table_all_succeed() -> Result<()> {
    let gateway = empty_gateway(&[])?;
    gateway.psql(&TABLES)?;
    Runtime::new()?.block_on(async {
        let mut tasks = JoinSet::new();
        let (one, other) = (gateway.connect(&mut tasks).await?, gateway.connect(&mut tasks).await?);
        let text = "update s.a set n = n + 1; update s.a set n = n + 1";
        for _ in 0..3 {
            assert_eq!(tokio::join!(say(&one, text), say(&other, text)), (String::new(), String::new()));
        }
        assert_eq!(say(&one, "select n from s.a").await, "22");
        Ok(())
    })
}

/// A message of the protocol.
pub(super) fn message(kind: u8, body: &[u8]) -> Result<Vec<u8>> {
    Ok([&[kind][..], &u32::try_from(body.len() + 4)?.to_be_bytes(), body].concat())
}

/// Logs in, sends the messages, and gives the kinds of the answers up to the first of the kind `last`.
pub(super) fn exchange(gateway: &Gateway, messages: &[u8], last: u8) -> Result<String> {
    let mut stream = std::net::TcpStream::connect(format!("127.0.0.1:{}", gateway.port))?;
    stream.set_read_timeout(Some(DEADLINE))?;
    let mut kinds = Vec::new();
    for (bytes, last) in [(&b"\0\0\0\x12\0\x03\0\0user\0ann\0\0"[..], b'Z'), (messages, last)] {
        stream.write_all(bytes)?;
        kinds.clear();
        while kinds.last() != Some(&last) {
            let mut head = [0; 5];
            std::io::Read::read_exact(&mut stream, &mut head)?;
            let [kind, length @ ..] = head;
            std::io::Read::read_exact(&mut stream, &mut vec![0; usize::try_from(u32::from_be_bytes(length))? - 4])?;
            kinds.push(kind);
        }
    }
    Ok(String::from_utf8(kinds)?)
}

#[test]
fn statements_before_a_sync_are_one_transaction() -> Result<()> {
    let gateway = empty_gateway(&[])?;
    gateway.psql(&TABLES)?;
    for (second, answers, count) in [
        ("insert into s.a select 1 / (n - n), 1 from s.b", "12C12EZ", "1\n"),
        ("insert into s.a values (3, 30)", "12C12CZ", "3\n"),
    ] {
        let mut messages = Vec::new();
        for text in ["insert into s.a values (2, 20)", second] {
            messages.extend(message(b'P', format!("\0{text}\0\0\0").as_bytes())?);
            messages.extend(message(b'B', &[0; 8])?);
            messages.extend(message(b'E', &[0; 5])?);
        }
        messages.extend(message(b'S', &[])?);
        assert_eq!(exchange(&gateway, &messages, b'Z')?, answers);
        assert_eq!(gateway.psql(&["select count(*) from s.a"])?.0, count);
    }
    Ok(())
}

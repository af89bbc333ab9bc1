//! `COPY … FROM STDIN`.

use std::pin::pin;

use futures::SinkExt as _;
use tokio_postgres::binary_copy::BinaryCopyInWriter;

use super::transactions::{empty_gateway, exchange, message, say};
use super::*;

const TABLE: [&str; 2] = ["create schema s", "create table s.t (id integer not null, note text, amount numeric(5, 2))"];

/// The number of rows; or SQLSTATE and place of the error.
async fn copy(client: &Client, statement: &str, rows: impl Into<Bytes>) -> String {
    let copying = async {
        let mut sink = pin!(client.copy_in(statement).await?);
        sink.send(rows.into()).await?;
        sink.finish().await
    };
    match copying.await {
        Ok(count) => count.to_string(),
        Err(error) => error.as_db_error().map_or_else(
            || error.to_string(),
            |error| format!("{} {}", error.code().code(), error.where_().unwrap_or_default()),
        ),
    }
}

#[test]
fn text_csv_and_binary_rows_are_loaded() -> Result<()> {
    let gateway = empty_gateway(&[])?;
    gateway.psql(&TABLE)?;
    Runtime::new()?.block_on(async {
        let mut tasks = JoinSet::new();
        let client = gateway.connect(&mut tasks).await?;
        assert_eq!(copy(&client, "copy s.t from stdin", "1\ta\\tb\t1.005\n2\t\\N\t\\N\n\\.\n").await, "2");
        let csv = "copy s.t (note, id) from stdin (format csv, header match, force_null (note))";
        assert_eq!(copy(&client, csv, "note,id\r\n\"x,\"\"y\"\"\",3\r\n\"\",4").await, "2");
        let sink = client.copy_in("copy s.t (id, note) from stdin binary").await?;
        let mut writer = pin!(BinaryCopyInWriter::new(sink, &[Type::INT4, Type::TEXT]));
        writer.as_mut().write(&[&5_i32, &"é"]).await?;
        assert_eq!(writer.finish().await?, 1);
        let expected = "1 a\tb 1.01 2 NULL NULL 3 x,\"y\" NULL 4 NULL NULL 5 é NULL";
        assert_eq!(say(&client, "select * from s.t order by id").await, expected);

        let many: String = (0..50_000).map(|id| format!("{id}\n")).collect();
        assert_eq!(copy(&client, "copy s.t (id) from stdin", many).await, "50000");
        assert_eq!(say(&client, "select count(*) from s.t version as of 4").await, "50005");
        Ok(())
    })
}

#[test]
fn a_copy_that_fails_or_is_given_up_leaves_no_row() -> Result<()> {
    let gateway = empty_gateway(&[])?;
    gateway.psql(&TABLE)?;
    let begun =
        [message(b'Q', b"copy s.t (id) from stdin\0")?, message(b'd', "1\n".repeat(50_000).as_bytes())?].concat();
    assert_eq!(exchange(&gateway, &[begun.clone(), message(b'f', b"no more\0")?].concat(), b'Z')?, "GEZ");
    assert_eq!(exchange(&gateway, &begun, b'G')?, "G");
    Runtime::new()?.block_on(async {
        let mut tasks = JoinSet::new();
        let client = gateway.connect(&mut tasks).await?;
        for (rows, expected) in [
            ("1,a,1\nx,b,2\n", "22P02 COPY t, line 2, column id"),
            ("1,a,1000\n", "22003 COPY t, line 1, column amount"),
            ("1,a,1\n,b,2\n", "23502 COPY t, line 2, column id"),
            ("1,a\n", "22P04 COPY t, line 1"),
            ("1,a,1,\n", "22P04 COPY t, line 1"),
        ] {
            assert_eq!(copy(&client, "copy s.t from stdin csv", rows).await, expected, "{rows}");
        }
        say(&client, "create table s.days (day date)").await;
        assert_eq!(copy(&client, "copy s.days from stdin", "infinity\n").await, "22008 COPY days, line 1, column day");
        say(&client, "begin").await;
        assert_eq!(copy(&client, "copy s.t (id) from stdin", "1\n").await, "1");
        assert_eq!(say(&client, "select count(*) from s.t; rollback; select count(*) from s.t").await, "1 0");
        Ok(())
    })
}

#[test]
fn a_text_goes_on_after_its_copy() -> Result<()> {
    let gateway = empty_gateway(&[])?;
    gateway.psql(&TABLE)?;
    let rows = [message(b'd', b"1\n")?, message(b'c', &[])?].concat();
    let text = message(b'Q', b"copy s.t (id) from stdin; copy s.t (id) from stdin; delete from s.t where id = 2\0")?;
    assert_eq!(exchange(&gateway, &[text, rows.clone(), rows].concat(), b'Z')?, "GCGCCZ");
    assert_eq!(gateway.psql(&["select count(*) from s.t"])?.0, "2\n");
    Ok(())
}

#[test]
fn a_copy_needs_the_right_to_insert_and_no_other() -> Result<()> {
    let workspace = Workspace::new()?;
    fs::create_dir_all(workspace.path().join("warehouse"))?;
    let users = workspace.file("users", [user(&["ann", "--admin"])?, user(&["bob"])?].concat())?.display().to_string();
    let rows = workspace.file("rows", "1\n")?;
    let gateway = Gateway::over(workspace, &["--users", &users])?;
    let (admin, load) =
        (|texts: &[&str]| gateway.psql_as("ann", "right", texts), format!("\\copy s.t (id) from '{}'", rows.display()));
    admin(&TABLE)?;
    admin(&["grant select on s.t to bob"])?;
    let (_, refusal) = gateway.psql_as("bob", "right", &["\\set VERBOSITY sqlstate", &load])?;
    assert!(refusal.contains("42501"), "{refusal}");
    admin(&["revoke select on s.t from bob", "grant insert on s.t to bob"])?;
    assert_eq!(gateway.psql_as("bob", "right", &[&load])?.1, "");
    assert_eq!(admin(&["select id from s.t"])?.0, "1\n");
    Ok(())
}

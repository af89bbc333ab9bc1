use lake_syntax::{ConnectionCommand, CursorStatement, Fetch, StatementKind};

use super::*;

fn read(text: &str) -> Result<Option<ConnectionCommand>, Problem> {
    Ok(if let StatementKind::Connection(command) = parse(text)?.kind { Some(command) } else { None })
}

fn set(name: &str, values: &[&str], is_local: bool) -> ConnectionCommand {
    let values = values.iter().map(|value| (*value).to_owned()).collect();
    ConnectionCommand::Set { variables: vec![(name.to_owned(), values)], is_local }
}

#[test]
fn clients_set_variables_in_many_ways() {
    for (text, expected) in [
        ("SET extra_float_digits = 3", set("extra_float_digits", &["3"], false)),
        ("set local statement_timeout to '5s'", set("statement_timeout", &["5s"], true)),
        ("SET SESSION search_path TO Gold, \"Öl\"", set("search_path", &["gold", "Öl"], false)),
        ("SET TIME ZONE 'UTC'", set("timezone", &["UTC"], false)),
        ("SET time zone -5", set("timezone", &["-5"], false)),
        ("set names 'utf8'", set("client_encoding", &["utf8"], false)),
        ("SET SCHEMA 'gold'", set("search_path", &["gold"], false)),
        ("SET LOCAL ROLE TO 'staff'", set("role", &["staff"], true)),
        ("SET ROLE NONE", set("role", &["none"], false)),
        ("SET SESSION ROLE = 'none'", set("role", &["none"], false)),
        ("SET SESSION AUTHORIZATION DEFAULT", ConnectionCommand::Reset(Some("session_authorization".to_owned()))),
        ("SET timezone TO DEFAULT", ConnectionCommand::Reset(Some("timezone".to_owned()))),
        ("SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY", set("default_transaction_read_only", &["on"], false)),
        ("SHOW TRANSACTION ISOLATION LEVEL", ConnectionCommand::Show(Some("transaction_isolation".to_owned()))),
        ("show all", ConnectionCommand::Show(None)),
    ] {
        assert_eq!(read(text), Ok(Some(expected)), "{text}");
    }
}

#[test]
fn transactions_begin_and_end_with_all_their_words() {
    let serializable = vec![
        ("transaction_isolation".to_owned(), vec!["serializable".to_owned()]),
        ("transaction_read_only".to_owned(), vec!["on".to_owned()]),
    ];
    for (text, expected) in [
        ("BEGIN", ConnectionCommand::Begin(Vec::new())),
        ("begin transaction isolation level serializable, read only", ConnectionCommand::Begin(serializable)),
        ("START TRANSACTION", ConnectionCommand::Begin(Vec::new())),
        ("END", ConnectionCommand::Commit),
        ("ROLLBACK WORK", ConnectionCommand::Rollback),
        ("ROLLBACK TO SAVEPOINT a", ConnectionCommand::RollbackTo("a".to_owned())),
        ("RELEASE \"_pg3_1\"", ConnectionCommand::Release("_pg3_1".to_owned())),
        ("DEALLOCATE ALL", ConnectionCommand::Deallocate(None)),
        ("DISCARD ALL", ConnectionCommand::Discard("ALL")),
        ("UNLISTEN *", ConnectionCommand::Unlisten),
    ] {
        assert_eq!(read(text), Ok(Some(expected)), "{text}");
    }
}

#[test]
fn an_index_is_accepted_unless_it_promises_unique_values() {
    assert_eq!(read("CREATE INDEX ix_sales_index ON gold.sales (index)"), Ok(Some(ConnectionCommand::CreateIndex)));
    assert_eq!(read("create unique index on gold.sales (id)").unwrap_err().state, "0A000");
    assert_eq!(read("CREATE TABLE index (id int)"), Ok(None));
}

#[test]
fn queries_are_no_commands_and_half_commands_are_refused_at_their_place() {
    assert_eq!(read("select 1"), Ok(None));
    for text in ["SHOW TABLES IN gold", "SHOW VIEWS", "SHOW CREATE TABLE gold.sales"] {
        assert_eq!(read(text), Ok(None), "{text}");
    }
    let problem = read("SET a 1").unwrap_err();
    assert_eq!((problem.state, problem.place), ("42601", Some(7)));
    assert_eq!(read("COMMIT now").unwrap_err().place, Some(8));
    for text in ["LISTEN a", "SET SESSION AUTHORIZATION ann"] {
        assert_eq!(read(text).unwrap_err().state, "0A000", "{text}");
    }
}

fn fetched(text: &str) -> Result<Option<Fetch>, Problem> {
    Ok(if let StatementKind::Cursor(CursorStatement::Fetch(fetch)) = parse(text)?.kind { Some(fetch) } else { None })
}

#[test]
fn a_cursor_has_its_query() {
    let text = "DECLARE \"c-1\" NO SCROLL CURSOR WITH HOLD FOR SELECT 1;";
    let StatementKind::Cursor(CursorStatement::Declare { name, is_held, query }) = parse(text).unwrap().kind else {
        panic!("no cursor")
    };
    assert!(name == "c-1" && is_held && matches!(*query, StatementKind::Query(_)));
    let text = "declare c scroll cursor for select 1";
    assert_eq!(parse(text).unwrap_err().state, "0A000");
}

#[test]
fn rows_are_read_forward_only() {
    let rows = |rows| Ok(Some(Fetch { cursor: "c".to_owned(), rows }));
    for (text, expected) in [
        ("FETCH c", rows(Some(1))),
        ("fetch next from c", rows(Some(1))),
        ("FETCH 100 IN c", rows(Some(100))),
        ("FETCH FORWARD 7 FROM \"c\"", rows(Some(7))),
        ("FETCH FORWARD ALL FROM c", rows(None)),
    ] {
        assert_eq!(fetched(text), expected, "{text}");
    }
    for text in ["FETCH PRIOR FROM c", "FETCH BACKWARD 1 FROM c", "FETCH -1 FROM c"] {
        assert_eq!(fetched(text).unwrap_err().state, "55000", "{text}");
    }
}

#[test]
fn a_problem_of_the_engine_has_its_place_in_the_clients_text() {
    let text = "SELECT\n  amuont FROM gold.sales";
    let with_place = located(text, Problem::new("42703", "2:3: there is no column 'amuont'"));
    assert_eq!((with_place.place, with_place.message.as_str()), (Some(10), "there is no column 'amuont'"));
    let without = located(text, Problem::new("42703", "there is no column 'amuont'"));
    assert_eq!(without.place, Some(10));
}

#[test]
fn a_missing_column_between_double_quotes_may_be_meant_as_a_text() {
    let hint = |value: &str, hint: &str| {
        let problem = Problem::new("42703", "there is no column 'Bonn'").with_hint(hint);
        located(&format!("SELECT * FROM t WHERE city = {value}"), problem).hint.unwrap()
    };
    let expected = "expected city; double quotes name a column, and a text takes single quotes: 'Bonn'";
    assert_eq!(hint("\"Bonn\"", "expected city"), expected);
    assert_eq!(hint("Bonn", "expected city"), "expected city");
    assert_eq!(hint("t.\"Bonn\"", "expected city"), "expected city");
    assert_eq!(hint("\"Bonn\"", "did you mean 'bonn'?"), "did you mean 'bonn'?");
}

//! Statements that concern the connection alone. Pure.

use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan};
use lake_gateway_base::problem::Problem;

use super::copy::{CopyFrom, copy_from};
use super::words::Words;

/// A variable with the value that a statement gives it.
pub(crate) type Assignment = (String, Vec<String>);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Command {
    /// Until the end of the transaction where it is local.
    Set {
        variables: Vec<Assignment>,
        is_local: bool,
    },
    /// All variables, or one.
    Reset(Option<String>),
    /// All variables, or one.
    Show(Option<String>),
    Begin(Vec<Assignment>),
    Commit,
    Rollback,
    Savepoint(String),
    Release(String),
    RollbackTo(String),
    /// All prepared statements, or one.
    Deallocate(Option<String>),
    /// What is to be forgotten: `ALL`, `PLANS`, `TEMP` or `SEQUENCES`.
    Discard(&'static str),
    /// All cursors, or one.
    Close(Option<String>),
    /// Nothing is ever notified here.
    Unlisten,
    /// An index changes no answer, and tables have none. pandas asks for one with each new table.
    CreateIndex,
    /// Its rows follow in messages of their own.
    CopyFrom(Box<CopyFrom>),
}

/// Names of PostgreSQL for kinds of isolation.
const ISOLATION: [&[&str]; 4] =
    [&["serializable"], &["repeatable", "read"], &["read", "committed"], &["read", "uncommitted"]];

/// What looks like a command for a variable, and lists what the warehouse has.
const OF_ENGINE: [&[&str]; 6] = [
    &["show", "tables"],
    &["show", "views"],
    &["show", "create"],
    &["show", "schemas"],
    &["show", "databases"],
    &["show", "columns"],
];

/// The command that a statement is, if it is one.
///
/// # Errors
/// When it begins as one and goes on otherwise, and for commands that need more than this gateway has.
pub(crate) fn command(text: &str, tokens: &[TokenWithSpan]) -> Result<Option<Command>, Problem> {
    let mut words = Words::of(text, tokens);
    if OF_ENGINE.iter().any(|phrase| words.clone().take_all(phrase)) {
        return Ok(None);
    }
    if let Some(copy) = copy_from(text, tokens)? {
        return Ok(Some(Command::CopyFrom(Box::new(copy))));
    }
    if words.take_all(&["create", "index"]) {
        return Ok(Some(Command::CreateIndex));
    }
    if words.take_all(&["create", "unique", "index"]) {
        let hint = "tables have no keys: write with MERGE to keep one row for each value";
        return Err(Problem::unsupported("a unique index is not supported").with_hint(hint));
    }
    let command = if words.take("set") {
        set(&mut words)?
    } else if words.take("reset") {
        Command::Reset(if words.take("all") { None } else { Some(variable(&mut words)?) })
    } else if words.take("show") {
        Command::Show(if words.take("all") { None } else { Some(variable(&mut words)?) })
    } else if words.take_all(&["start", "transaction"]) {
        Command::Begin(modes(&mut words, "transaction")?)
    } else if words.take("begin") {
        words.take_any(&["work", "transaction"]);
        Command::Begin(modes(&mut words, "transaction")?)
    } else if words.take_any(&["commit", "end"]) {
        ending(&mut words)?;
        Command::Commit
    } else if words.take_any(&["rollback", "abort"]) {
        ending(&mut words)?;
        if words.take("to") {
            words.take("savepoint");
            Command::RollbackTo(words.name()?)
        } else {
            Command::Rollback
        }
    } else if words.take("savepoint") {
        Command::Savepoint(words.name()?)
    } else if words.take("release") {
        words.take("savepoint");
        Command::Release(words.name()?)
    } else if words.take("deallocate") {
        words.take("prepare");
        Command::Deallocate(if words.take("all") { None } else { Some(words.name()?) })
    } else if words.take("discard") {
        discard(&mut words)?
    } else if words.take("close") {
        Command::Close(if words.take("all") { None } else { Some(words.name()?) })
    } else if words.take("unlisten") {
        if !words.take_mark(&Token::Mul) {
            words.name()?;
        }
        Command::Unlisten
    } else {
        return match ["listen", "notify", "lock", "execute", "prepare"].iter().find(|word| words.is_next(word)) {
            Some(word) => Err(Problem::unsupported(format!("{} is not supported", word.to_uppercase()))),
            None => Ok(None),
        };
    };
    words.end()?;
    Ok(Some(command))
}

fn set(words: &mut Words<'_>) -> Result<Command, Problem> {
    if words.take_all(&["session", "characteristics", "as", "transaction"]) {
        return Ok(Command::Set { variables: modes(words, "default_transaction")?, is_local: false });
    }
    if words.take("transaction") {
        return Ok(Command::Set { variables: modes(words, "transaction")?, is_local: true });
    }
    let is_local = words.take("local");
    if words.take_all(&["session", "authorization"]) {
        return other_user(words, "SESSION AUTHORIZATION", "session_authorization");
    }
    if !is_local {
        words.take("session");
    }
    if words.take("role") {
        return other_user(words, "ROLE", "role");
    }
    let name = if words.take_all(&["time", "zone"]) {
        "timezone".to_owned()
    } else if words.take("names") {
        "client_encoding".to_owned()
    } else if words.take("schema") {
        "search_path".to_owned()
    } else {
        let name = variable(words)?;
        if !words.take("to") && !words.take_mark(&Token::Eq) {
            return Err(words.unexpected("= or TO"));
        }
        name
    };
    if words.take("default") || (name == "timezone" && words.take("local")) {
        return Ok(Command::Reset(Some(name)));
    }
    if name == "timezone" && words.take("interval") {
        let text = words.value()?;
        let is_in_hours = words.take("hour") && !words.take_all(&["to", "minute"]) && !text.contains(':');
        let value = format!("INTERVAL '{text}{}'", if is_in_hours { " hours" } else { "" });
        return Ok(Command::Set { variables: vec![(name, vec![value])], is_local });
    }
    let mut values = vec![words.value()?];
    while words.take_mark(&Token::Comma) {
        values.push(words.value()?);
    }
    Ok(Command::Set { variables: vec![(name, values)], is_local })
}

/// Pools and tools go back to the user who has logged in, and a connection never has another one.
fn other_user(words: &mut Words<'_>, what: &str, name: &str) -> Result<Command, Problem> {
    if !words.take("to") {
        words.take_mark(&Token::Eq);
    }
    if words.take("default") || words.value()? == "none" {
        return Ok(Command::Reset(Some(name.to_owned())));
    }
    let hint = "a user has the rights of all their roles at once; to be another user, log in again";
    Err(Problem::unsupported(format!("SET {what} is not supported")).with_hint(hint))
}

/// The name of a variable, or one of the phrases that stand for one.
fn variable(words: &mut Words<'_>) -> Result<String, Problem> {
    if words.take_all(&["transaction", "isolation", "level"]) {
        return Ok("transaction_isolation".to_owned());
    }
    if words.take_all(&["time", "zone"]) {
        return Ok("timezone".to_owned());
    }
    if words.take_all(&["session", "authorization"]) {
        return Ok("session_authorization".to_owned());
    }
    let mut name = words.name()?;
    while words.take_mark(&Token::Period) {
        name = format!("{name}.{}", words.name()?);
    }
    Ok(name)
}

/// `ISOLATION LEVEL SERIALIZABLE, READ ONLY, DEFERRABLE` as variables.
fn modes(words: &mut Words<'_>, prefix: &str) -> Result<Vec<Assignment>, Problem> {
    let mut modes = Vec::new();
    let mut set = |what: &str, value: &str| modes.push((format!("{prefix}_{what}"), vec![value.to_owned()]));
    loop {
        if words.take_all(&["isolation", "level"]) {
            let level = ISOLATION.iter().find(|level| words.take_all(level));
            set("isolation", &level.ok_or_else(|| words.unexpected("an isolation level"))?.join(" "));
        } else if words.take_all(&["read", "only"]) {
            set("read_only", "on");
        } else if words.take_all(&["read", "write"]) {
            set("read_only", "off");
        } else if words.take_all(&["not", "deferrable"]) {
            set("deferrable", "off");
        } else if words.take("deferrable") {
            set("deferrable", "on");
        } else {
            return Ok(modes);
        }
        words.take_mark(&Token::Comma);
    }
}

fn ending(words: &mut Words<'_>) -> Result<(), Problem> {
    words.take_any(&["work", "transaction"]);
    if words.take_all(&["and", "no", "chain"]) || !words.is_next("and") {
        return Ok(());
    }
    Err(Problem::unsupported("AND CHAIN is not supported").with_hint("send BEGIN after it"))
}

fn discard(words: &mut Words<'_>) -> Result<Command, Problem> {
    let kinds =
        [("all", "ALL"), ("plans", "PLANS"), ("temporary", "TEMP"), ("temp", "TEMP"), ("sequences", "SEQUENCES")];
    let kind = kinds.iter().find(|(word, _)| words.take(word));
    kind.map(|(_, kind)| Command::Discard(kind)).ok_or_else(|| words.unexpected("ALL, PLANS, TEMP or SEQUENCES"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::statement::tokens;

    fn read(text: &str) -> Result<Option<Command>, Problem> {
        command(text, &tokens(text).unwrap())
    }

    fn set(name: &str, values: &[&str], is_local: bool) -> Command {
        let values = values.iter().map(|value| (*value).to_owned()).collect();
        Command::Set { variables: vec![(name.to_owned(), values)], is_local }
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
            ("SET ROLE NONE", Command::Reset(Some("role".to_owned()))),
            ("SET SESSION ROLE = 'none'", Command::Reset(Some("role".to_owned()))),
            ("SET SESSION AUTHORIZATION DEFAULT", Command::Reset(Some("session_authorization".to_owned()))),
            ("SET timezone TO DEFAULT", Command::Reset(Some("timezone".to_owned()))),
            (
                "SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY",
                set("default_transaction_read_only", &["on"], false),
            ),
            ("SHOW TRANSACTION ISOLATION LEVEL", Command::Show(Some("transaction_isolation".to_owned()))),
            ("show all", Command::Show(None)),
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
            ("BEGIN", Command::Begin(Vec::new())),
            ("begin transaction isolation level serializable, read only", Command::Begin(serializable)),
            ("START TRANSACTION", Command::Begin(Vec::new())),
            ("END", Command::Commit),
            ("ROLLBACK WORK", Command::Rollback),
            ("ROLLBACK TO SAVEPOINT a", Command::RollbackTo("a".to_owned())),
            ("RELEASE \"_pg3_1\"", Command::Release("_pg3_1".to_owned())),
            ("DEALLOCATE ALL", Command::Deallocate(None)),
            ("DISCARD ALL", Command::Discard("ALL")),
            ("UNLISTEN *", Command::Unlisten),
        ] {
            assert_eq!(read(text), Ok(Some(expected)), "{text}");
        }
    }

    #[test]
    fn an_index_is_accepted_unless_it_promises_unique_values() {
        assert_eq!(read("CREATE INDEX ix_sales_index ON gold.sales (index)"), Ok(Some(Command::CreateIndex)));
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
        for text in ["LISTEN a", "SET ROLE staff", "SET LOCAL ROLE TO 'staff'", "SET SESSION AUTHORIZATION ann"] {
            assert_eq!(read(text).unwrap_err().state, "0A000", "{text}");
        }
    }
}

//! PostgreSQL's statements about variables, transactions and cursors. Pure.

use super::Parser;
use crate::error::{ParseError, Result};
use crate::lexer::Kind;
use crate::{Assignment, ConnectionCommand, CursorStatement, Fetch, StatementKind};

const ISOLATION_LEVELS: [&str; 4] = ["serializable", "repeatable read", "read committed", "read uncommitted"];
/// SHOW lists these, and takes any other word for a variable.
const LISTS: [&str; 8] = ["CATALOGS", "COLUMNS", "CREATE", "DATABASES", "GRANTS", "SCHEMAS", "TABLES", "VIEWS"];
const DISCARDED: [(&str, &str); 5] =
    [("ALL", "ALL"), ("PLANS", "PLANS"), ("TEMPORARY", "TEMP"), ("TEMP", "TEMP"), ("SEQUENCES", "SEQUENCES")];

impl Parser<'_> {
    /// `None`, with nothing read, for any other statement.
    pub(super) fn connection_statement(&mut self) -> Result<Option<StatementKind>> {
        let start = self.mark();
        let kind = match self.advance().to_ascii_uppercase().as_str() {
            "COPY" => Some(StatementKind::Copy(Box::new(self.copy()?))),
            "DECLARE" => Some(StatementKind::Cursor(self.declare_cursor()?)),
            "FETCH" => Some(StatementKind::Cursor(CursorStatement::Fetch(self.fetch_rows()?))),
            "MOVE" => return Err(self.refusal("MOVE is not supported: FETCH the rows and leave them out")),
            verb => self.connection_command(verb)?.map(StatementKind::Connection),
        };
        if kind.is_none() {
            self.reset(start);
        }
        Ok(kind)
    }

    fn connection_command(&mut self, verb: &str) -> Result<Option<ConnectionCommand>> {
        Ok(Some(match verb {
            "SET" => self.set_variable()?,
            "RESET" => ConnectionCommand::Reset(self.all_or(Self::variable)?),
            "SHOW" if !self.is_at_any(&LISTS) || self.ahead(1).is(".") => {
                ConnectionCommand::Show(self.all_or(Self::variable)?)
            }
            "START" if self.accept("TRANSACTION") => ConnectionCommand::Begin(self.transaction_modes("transaction")?),
            "BEGIN" => {
                self.accept_any(&["WORK", "TRANSACTION"]);
                ConnectionCommand::Begin(self.transaction_modes("transaction")?)
            }
            "COMMIT" | "END" => self.transaction_end().map(|()| ConnectionCommand::Commit)?,
            "ROLLBACK" | "ABORT" => {
                self.transaction_end()?;
                self.clause("TO", Self::savepoint)?.map_or(ConnectionCommand::Rollback, ConnectionCommand::RollbackTo)
            }
            "SAVEPOINT" => ConnectionCommand::Savepoint(self.identifier()?),
            "RELEASE" => ConnectionCommand::Release(self.savepoint()?),
            "DEALLOCATE" => {
                self.accept("PREPARE");
                ConnectionCommand::Deallocate(self.all_or(Self::identifier)?)
            }
            "DISCARD" => ConnectionCommand::Discard(
                self.choose(&DISCARDED).ok_or_else(|| self.expected("ALL, PLANS, TEMP or SEQUENCES"))?,
            ),
            "CLOSE" => ConnectionCommand::Close(self.all_or(Self::identifier)?),
            "UNLISTEN" if self.accept("*") => ConnectionCommand::Unlisten,
            "UNLISTEN" => self.identifier().map(|_| ConnectionCommand::Unlisten)?,
            "CREATE" if self.accept("INDEX") => {
                self.skip_until(&[]);
                ConnectionCommand::CreateIndex
            }
            "CREATE" if self.accept("UNIQUE INDEX") => {
                return Err(self.refusal(
                    "a unique index is not supported: expected UNIQUE in CREATE TABLE, or writes with MERGE",
                ));
            }
            _ => return Ok(None),
        }))
    }

    fn set_variable(&mut self) -> Result<ConnectionCommand> {
        if self.accept("SESSION CHARACTERISTICS AS TRANSACTION") {
            return Ok(ConnectionCommand::Set {
                variables: self.transaction_modes("default_transaction")?,
                is_local: false,
            });
        }
        if self.accept("TRANSACTION") {
            return Ok(ConnectionCommand::Set { variables: self.transaction_modes("transaction")?, is_local: true });
        }
        let is_local = self.accept("LOCAL");
        if self.accept("SESSION AUTHORIZATION") {
            self.accept_any(&["TO", "="]);
            // Pools and tools go back to the user who has logged in.
            if self.accept("DEFAULT") || self.setting_value()? == "none" {
                return Ok(ConnectionCommand::Reset(Some("session_authorization".to_owned())));
            }
            return Err(self.refusal("SET SESSION AUTHORIZATION is not supported: expected SET ROLE, or a new login"));
        }
        self.accept("SESSION");
        let phrases = [("TIME ZONE", "timezone"), ("NAMES", "client_encoding"), ("SCHEMA", "search_path")];
        let phrase = self.choose(&phrases);
        let name = phrase.map_or_else(|| self.variable(), |name| Ok(name.to_owned()))?;
        if phrase.is_none() && !self.accept_any(&["TO", "="]) && name != "role" {
            return Err(self.expected("= or TO"));
        }
        let values = if name == "role" && self.accept("DEFAULT") {
            vec!["none".to_owned()]
        } else if self.accept("DEFAULT") || (name == "timezone" && self.accept("LOCAL")) {
            return Ok(ConnectionCommand::Reset(Some(name)));
        } else if name == "timezone" && self.accept("INTERVAL") {
            let offset = self.setting_value()?;
            let is_in_hours = self.accept("HOUR") && !self.accept("TO MINUTE") && !offset.contains(':');
            vec![format!("INTERVAL '{offset}{}'", if is_in_hours { " hours" } else { "" })]
        } else {
            self.list(Self::setting_value)?
        };
        Ok(ConnectionCommand::Set { variables: vec![(name, values)], is_local })
    }

    /// The name of a variable, or one of the phrases that stand for one.
    fn variable(&mut self) -> Result<String> {
        let phrases = [
            ("TRANSACTION ISOLATION LEVEL", "transaction_isolation"),
            ("TIME ZONE", "timezone"),
            ("SESSION AUTHORIZATION", "session_authorization"),
        ];
        match self.choose(&phrases) {
            Some(name) => Ok(name.to_owned()),
            None => Ok(self.name()?.join(".")),
        }
    }

    /// A string, a number or a word.
    pub(super) fn setting_value(&mut self) -> Result<String> {
        let sign = if self.ahead(1).kind == Kind::Number && self.accept("-") { "-" } else { "" };
        match self.ahead(0).kind {
            Kind::Number => Ok(format!("{sign}{}", self.advance())),
            Kind::Word => self.identifier(),
            Kind::String | Kind::QuotedName => self.postgres_quoted(),
            _ => Err(self.expected("a value")),
        }
    }

    /// `ISOLATION LEVEL SERIALIZABLE, READ ONLY, DEFERRABLE` as variables.
    fn transaction_modes(&mut self, prefix: &str) -> Result<Vec<Assignment>> {
        let switches = [
            ("READ ONLY", ("read_only", "on")),
            ("READ WRITE", ("read_only", "off")),
            ("NOT DEFERRABLE", ("deferrable", "off")),
            ("DEFERRABLE", ("deferrable", "on")),
        ];
        let mut modes = Vec::new();
        loop {
            let (name, value) = if self.accept("ISOLATION LEVEL") {
                let level = ISOLATION_LEVELS.into_iter().find(|level| self.accept(level));
                ("isolation", level.ok_or_else(|| self.expected("an isolation level"))?)
            } else if let Some(switch) = self.choose(&switches) {
                switch
            } else {
                return Ok(modes);
            };
            modes.push((format!("{prefix}_{name}"), vec![value.to_owned()]));
            self.accept(",");
        }
    }

    fn transaction_end(&mut self) -> Result<()> {
        self.accept_any(&["WORK", "TRANSACTION"]);
        if !self.accept("AND NO CHAIN") && self.is_at("AND") {
            return Err(self.refusal("AND CHAIN is not supported: expected a BEGIN of its own"));
        }
        Ok(())
    }

    fn savepoint(&mut self) -> Result<String> {
        self.accept("SAVEPOINT");
        self.identifier()
    }

    fn all_or<T>(&mut self, rule: impl FnOnce(&mut Self) -> Result<T>) -> Result<Option<T>> {
        if self.accept("ALL") { Ok(None) } else { rule(self).map(Some) }
    }

    fn declare_cursor(&mut self) -> Result<CursorStatement> {
        let name = self.identifier()?;
        while self.accept_any(&["INSENSITIVE", "ASENSITIVE", "NO SCROLL"]) {}
        if self.is_at("BINARY") {
            return Err(self.refusal("binary cursors are not supported: expected a FETCH that asks for binary rows"));
        }
        if self.is_at("SCROLL") {
            return Err(self.refusal("cursors that scroll are not supported: they only read forward"));
        }
        self.expect("CURSOR")?;
        let is_held = !self.accept("WITHOUT HOLD") && self.accept("WITH HOLD");
        self.expect("FOR")?;
        Ok(CursorStatement::Declare { name, is_held, query: Box::new(self.row_statement()?) })
    }

    fn fetch_rows(&mut self) -> Result<Fetch> {
        if self.is_at_any(&["PRIOR", "FIRST", "LAST", "ABSOLUTE", "RELATIVE", "BACKWARD", "-", "FORWARD -"]) {
            return Err(ParseError::new(self.position(), ParseError::BACKWARD_FETCH, "cursor can only scan forward"));
        }
        let is_one = !self.accept("FORWARD") && self.accept("NEXT");
        let rows = self
            .all_or(|parser| if !is_one && parser.ahead(0).kind == Kind::Number { parser.integer() } else { Ok(1) })?;
        self.accept_any(&["FROM", "IN"]);
        Ok(Fetch { cursor: self.identifier()?, rows })
    }
}

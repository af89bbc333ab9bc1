//! SET outside of PostgreSQL's SQL, and the statements that only Spark has: RESET, CACHE and CALL. Pure.

use super::Parser;
use crate::error::Result;
use crate::{AccessStatement, CacheCommand, ProcedureCall, SettingCommand, StatementKind, literals};

/// Who sets one of these means more than a setting of Spark, which nothing would read.
const RESERVED_KEYS: [&str; 4] = ["timezone", "time_zone", "search_path", "schema"];

impl Parser<'_> {
    /// `None`, with nothing read, for any other statement.
    pub(super) fn spark_statement(&mut self) -> Result<Option<StatementKind>> {
        let start = self.mark();
        let kind = match self.advance().to_ascii_uppercase().as_str() {
            "CACHE" => self.cache()?.map(StatementKind::Cache),
            "CALL" => self.procedure_call()?.map(StatementKind::Call),
            "CLEAR" if self.accept("CACHE") => Some(StatementKind::Cache(CacheCommand::Clear)),
            "CONVERT" => Some(self.convert()?),
            "GENERATE" => Some(self.generate()?),
            "RESET" if self.ahead(1).is_any(&["", ";"]) && self.accept("ROLE") => {
                Some(StatementKind::Access(AccessStatement::SetRole(None)))
            }
            "RESET" => match self.rest_as_written() {
                "" => Some(StatementKind::Setting(SettingCommand::Reset(None))),
                key => parse_key(key).map(|key| StatementKind::Setting(SettingCommand::Reset(Some(key)))),
            },
            "SET" => parse_setting(self.rest_as_written()).map(StatementKind::Setting),
            "UNCACHE" if self.accept("TABLE") => Some(StatementKind::Cache(CacheCommand::Uncache {
                if_exists: self.accept("IF EXISTS"),
                table: self.name()?,
            })),
            verb => self.function_statement(verb)?.map(StatementKind::Function),
        };
        if kind.is_none() {
            self.reset(start);
        }
        Ok(kind)
    }

    /// What follows SET; `None` for what cannot be set.
    pub(super) fn set(&mut self) -> Result<Option<StatementKind>> {
        if self.is_spark() && self.accept("ROLE") {
            let role = if self.accept_any(&["NONE", "ALL", "DEFAULT"]) { None } else { Some(self.role_name()?) };
            return Ok(Some(StatementKind::Access(AccessStatement::SetRole(role))));
        }
        if let Some(catalog) = self.clause("CATALOG", Self::identifier)? {
            return Ok(Some(StatementKind::UseCatalog(catalog)));
        }
        self.accept_any(&["SESSION", "LOCAL"]);
        if !self.accept_any(&["TIME ZONE", "TIMEZONE"]) {
            return Ok(None);
        }
        let zone = self.with_usage("SET TIME ZONE takes a name such as 'Europe/Berlin'", Self::token_value)?;
        Ok(Some(StatementKind::SetTimeZone(zone)))
    }

    /// Keys and values of settings are no SQL.
    fn rest_as_written(&mut self) -> &str {
        let start = self.position();
        let end = self.tokens.iter().rposition(|token| !token.is_any(&["", ";"])).map_or(0, |last| last + 1);
        self.reset(end);
        self.text_since(start)
    }

    fn cache(&mut self) -> Result<Option<CacheCommand>> {
        let is_lazy = self.accept("LAZY");
        if !self.accept("TABLE") {
            return Ok(None);
        }
        let name_start = self.offset_bytes();
        let table = self.name()?;
        let name = name_start..self.offset_bytes();
        // The only option is the storage level.
        self.clause("OPTIONS", Self::options)?;
        let query = if self.is_at_statement_end() { None } else { Some(self.embedded_query(name)?) };
        Ok(Some(CacheCommand::Cache { table, is_lazy, query }))
    }

    /// `None` for a procedure outside of the namespace `system`.
    fn procedure_call(&mut self) -> Result<Option<ProcedureCall>> {
        let mut name = self.name()?;
        let procedure = name.pop().unwrap_or_default();
        if !name.pop().is_some_and(|namespace| namespace.eq_ignore_ascii_case("system")) || !self.is_at("(") {
            return Ok(None);
        }
        let arguments = self.items(|parser| {
            let parameter = parser.ahead(1).is("=>").then(|| parser.identifier()).transpose()?;
            parser.accept("=>");
            Ok((parameter.map(|parameter| parameter.to_lowercase()), parser.expression()?))
        })?;
        Ok(Some(ProcedureCall { catalog: name.pop(), procedure, arguments }))
    }
}

fn parse_setting(written: &str) -> Option<SettingCommand> {
    let Some((key, value)) = written.split_once('=') else {
        return if matches!(written, "" | "-v") {
            Some(SettingCommand::ShowAll)
        } else {
            parse_key(written).map(SettingCommand::Show)
        };
    };
    let key = parse_key(key.trim())?;
    let value = value.trim();
    let enclosed = |quote: char| value.strip_prefix(quote)?.strip_suffix(quote);
    // As in Spark, the quotes of a variable are a part of it: `SET day = '2026-01-05'`, and then `WHERE day = ${day}`.
    let is_of_spark = key.starts_with("spark.sql.") || key.starts_with("spark.databricks.");
    let is_string = is_of_spark && enclosed('\'').or(enclosed('"')).is_some();
    let value = if is_string { literals::string(value) } else { enclosed('`').unwrap_or(value).to_owned() };
    Some(SettingCommand::Set(key, value))
}

fn parse_key(written: &str) -> Option<String> {
    let is_plain = written.chars().all(|letter| letter.is_alphanumeric() || "._:-`".contains(letter));
    let is_reserved = RESERVED_KEYS.iter().any(|key| key.eq_ignore_ascii_case(written));
    (is_plain && !written.is_empty() && !is_reserved).then(|| written.replace('`', ""))
}

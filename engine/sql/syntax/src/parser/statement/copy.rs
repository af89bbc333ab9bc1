//! `COPY … TO STDOUT` and `COPY table FROM STDIN`. Pure.

use super::Parser;
use crate::error::{ParseError, Result};
use crate::lexer::{Kind, Token};
use crate::{CopyDirection, CopyOptions, CopyStatement, Expr, Plan, Select, StatementKind};

impl Parser<'_> {
    pub(super) fn copy(&mut self) -> Result<CopyStatement> {
        let is_binary = self.ahead(1).is_name() && !self.ahead(1).is_any(&["FROM", "TO"]) && self.accept("BINARY");
        let direction = self.copy_direction()?;
        let delimiter =
            self.accept_any(&["USING DELIMITERS", "DELIMITERS"]).then(|| self.setting_value()).transpose()?;
        self.accept("WITH");
        let mut options = CopyOptions::default();
        if self.is_at("(") {
            self.tuple(|parser| parser.named_option(&mut options))?;
        } else {
            while self.keyword_option(&mut options)? {}
        }
        if self.is_at("WHERE") {
            return Err(self.refusal("COPY FROM with WHERE is not supported: expected a COPY into a table of its own, and an INSERT from that"));
        }
        if (is_binary && options.format.replace("binary".to_owned()).is_some())
            || (delimiter.is_some() && options.delimiter.is_some())
        {
            return Err(ParseError::new(self.position(), ParseError::SYNTAX, "conflicting or redundant options"));
        }
        options.delimiter = options.delimiter.or(delimiter);
        Ok(CopyStatement { direction, options })
    }

    fn copy_direction(&mut self) -> Result<CopyDirection> {
        let start = self.mark();
        self.skip_until(&["FROM", "TO"]);
        let is_from = self.is_at("FROM");
        self.reset(start);
        if is_from {
            let table = self.name()?;
            let columns = if self.is_at("(") { self.identifier_list()? } else { Vec::new() };
            self.expect("FROM")?;
            if !self.accept("STDIN") {
                return Err(self.refusal("COPY reads from STDIN only: expected psql's \\copy for a file"));
            }
            return Ok(CopyDirection::From { table, columns });
        }
        let query = if self.is_at("(") { self.enclosed_statement()? } else { self.table_columns()? };
        if !self.accept("TO") {
            return Err(self.expected("TO STDOUT"));
        }
        if !self.accept("STDOUT") {
            return Err(self.refusal("COPY writes to STDOUT only: expected psql's \\copy for a file"));
        }
        Ok(CopyDirection::To(query))
    }

    /// Rules of statements read to the end of the text, so the closing parenthesis stands for that meanwhile.
    fn enclosed_statement(&mut self) -> Result<StatementKind> {
        let width = self.ahead(0).width;
        if width == 1 {
            self.defer(());
            return Err(self.expected(")"));
        }
        let end = Token { kind: Kind::End, text: "", ..*self.ahead(width - 1) };
        let rest = self.tokens.split_off(self.next + width - 1);
        self.tokens.push(end);
        self.advance();
        let statement = self.row_statement()?;
        self.expect_end()?;
        self.tokens.pop();
        self.tokens.extend(rest);
        self.expect(")").map(|()| statement)
    }

    /// `schema.table (column, …)` as a query.
    fn table_columns(&mut self) -> Result<StatementKind> {
        let input = self.postgres_table()?;
        let items = if self.is_at("(") {
            self.tuple(Self::named_expression)?
        } else {
            vec![self.tree.new_expr(Expr::Star(Box::default()))]
        };
        Ok(StatementKind::Query(self.tree.new_plan(Plan::Select(Box::new(Select::new(input, items))))))
    }

    /// One of `(FORMAT csv, HEADER true)`.
    fn named_option(&mut self, options: &mut CopyOptions) -> Result<()> {
        let unknown = self.expected("an option of COPY");
        match self.identifier()?.as_str() {
            "format" => options.format = Some(self.setting_value()?.to_lowercase()),
            "force_quote" if self.accept("*") => options.quotes_all = true,
            "force_null" => options.force_null.extend(self.identifier_list()?),
            "force_not_null" => options.force_not_null.extend(self.identifier_list()?),
            // It spares PostgreSQL a later VACUUM, and tables here need none for new rows.
            "freeze" => drop(self.setting_value()),
            "header" => match self.setting_value().ok().map(|value| value.to_lowercase()).as_deref() {
                None | Some("true" | "on" | "1") => options.has_header = true,
                Some("false" | "off" | "0") => options.has_header = false,
                Some("match") => (options.has_header, options.matches_header) = (true, true),
                Some(_) => {
                    return Err(ParseError {
                        message: "header requires a Boolean value or \"match\"".to_owned(),
                        ..unknown
                    });
                }
            },
            name => {
                let option = string_option(options, name).ok_or(unknown)?;
                *option = Some(self.setting_value()?);
            }
        }
        Ok(())
    }

    /// One of `CSV HEADER DELIMITER ';'`, as they were written before PostgreSQL 9; whether one was next.
    fn keyword_option(&mut self, options: &mut CopyOptions) -> Result<bool> {
        if let Some(format) = ["csv", "binary"].into_iter().find(|format| self.accept(format)) {
            options.format = Some(format.to_owned());
        } else if self.accept("HEADER") {
            options.has_header = true;
        } else if self.accept("FORCE QUOTE") {
            self.expect("*")?;
            options.quotes_all = true;
        } else if self.accept("FORCE NULL") {
            options.force_null.extend(self.list(Self::identifier)?);
        } else if self.accept("FORCE NOT NULL") {
            options.force_not_null.extend(self.list(Self::identifier)?);
        } else if let Some(option) = string_option(options, &self.ahead(0).text.to_ascii_lowercase()) {
            self.advance();
            self.accept("AS");
            *option = Some(self.setting_value()?);
        } else {
            return Ok(false);
        }
        Ok(true)
    }
}

fn string_option<'a>(options: &'a mut CopyOptions, name: &str) -> Option<&'a mut Option<String>> {
    match name {
        "delimiter" => Some(&mut options.delimiter),
        "null" => Some(&mut options.null),
        "quote" => Some(&mut options.quote),
        "escape" => Some(&mut options.escape),
        "encoding" => Some(&mut options.encoding),
        _ => None,
    }
}

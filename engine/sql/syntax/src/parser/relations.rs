//! One item of FROM: a table, a function, VALUES or a subquery, with its version, sample and alias. Pure.

use super::cursor::Parser;
use super::operators::Precedence;
use crate::error::{ParseError, Result};
use crate::lexer::Kind;
use crate::literals;
use crate::tree::{Call, Expr, ExprId, Plan, PlanId, Position, TableVersion, Transform};

impl Parser<'_> {
    /// One table, function or subquery with its alias.
    pub fn relation_primary(&mut self) -> Result<PlanId> {
        self.node(|parser| {
            if parser.is_postgres() {
                return parser.postgres_relation_primary();
            }
            let start = parser.position();
            if parser.is_at("VALUES") && (parser.is_operand_ahead(1) || parser.ahead(1).is("-")) {
                return parser.values();
            }
            let is_subquery = parser.is_at("(") && parser.is_query_ahead(1);
            let source = if is_subquery { parser.parenthesized(Self::query)? } else { parser.source()? };
            let input = parser.sampled(source)?;
            let mut plan = parser.aliased(input)?;
            if is_subquery && plan == input {
                plan = parser.add_plan(start, Plan::Alias { input, name: None, columns: Vec::new() });
            }
            parser.accept("WITH ( NOLOCK )");
            parser.sampled(plan)
        })
    }

    fn source(&mut self) -> Result<PlanId> {
        let (start, mark) = (self.position(), self.mark());
        if self.is_at("(") {
            return self.parenthesized(Self::relation);
        }
        // `stream s` is a table with an alias.
        let is_bare_stream = self.is_pipeline && self.accept("STREAM") && self.is_at_table_alias() && !self.is_at("AS");
        self.reset(mark);
        if is_bare_stream
            || self.is_at("STREAM (")
            || (self.is_at("STREAM") && self.ahead(1).is_name() && self.ahead(2).is("."))
        {
            return self.stream();
        }
        if self.ahead(0).is_any(&["SELECT", "WHERE"]) && !self.ahead(1).is(".") {
            return Err(self.expected("a table"));
        }
        let name = self.name()?;
        if !self.is_at("(") {
            self.reset(mark);
            return self.table();
        }
        let call = self.call(name)?;
        if call.is_distinct || call.ignores_nulls.is_some() || !call.order_by.is_empty() {
            let message = "expected a table function without DISTINCT, ORDER BY or IGNORE NULLS";
            return Err(ParseError::new(start, ParseError::SYNTAX, message));
        }
        Ok(self.add_plan(start, Plan::TableFunction(call)))
    }

    /// The name of a table, with its version.
    pub fn table(&mut self) -> Result<PlanId> {
        let (start, name) = (self.position(), self.name()?);
        let origin = self.origin_since(start);
        // In a catalogue of Iceberg the id of a snapshot may be negative, and a tag may have any name.
        let is_snapshot = name.len() > 2 || name.iter().any(|part| part.contains('/'));
        let version = self
            .table_version()
            .or_else(|error| self.snapshot_reference().filter(|_| is_snapshot).map(Some).ok_or(error))?;
        if self.is_at("WITH (") && !self.ahead(2).is("NOLOCK") {
            return Err(ParseError::new(
                self.position(),
                "UNSUPPORTED_FEATURE",
                "options of a table are not supported: leave them out",
            ));
        }
        let end = version.is_some().then(|| self.span_since(start).end.offset);
        let table = self.tree.add_plan(Plan::Table { name, version, is_stream: false }, origin);
        self.version_ends.extend(end.map(|end| (table, end)));
        Ok(table)
    }

    fn stream(&mut self) -> Result<PlanId> {
        let start = self.position();
        self.expect("STREAM")?;
        let has_brackets = self.accept("(");
        if self.ahead(0).is_name() {
            let table = self.table()?;
            if (!has_brackets || self.accept(")"))
                && let Plan::Table { is_stream, .. } = &mut self.tree[table]
            {
                *is_stream = true;
                return Ok(table);
            }
        }
        Err(ParseError::new(start, ParseError::MISPLACED, "expected stream(table) with the name of a table or source"))
    }

    fn table_version(&mut self) -> Result<Option<TableVersion>> {
        let mark = self.mark();
        if self.accept("@") {
            return self.short_version().map(Some);
        }
        self.accept("FOR");
        if self.accept("TIMESTAMP AS OF") || self.accept("SYSTEM_TIME AS OF") {
            return Ok(Some(TableVersion::Timestamp(self.operand(Precedence::Predicate)?)));
        }
        if !self.accept("VERSION AS OF") && !self.accept("SYSTEM_VERSION AS OF") {
            self.reset(mark);
            return Ok(None);
        }
        let token = self.ahead(0);
        let is_string = token.kind == Kind::String;
        let written = if is_string { literals::string(token.text) } else { token.text.to_owned() };
        let version = match written.parse() {
            Ok(number) => TableVersion::Version(number),
            Err(_) if !is_string => return Err(self.expected("the number of a version after AS OF")),
            Err(_) if written.starts_with(|first: char| first.is_alphabetic() || first == '_') => {
                TableVersion::Pin(written)
            }
            Err(_) => return Err(self.expected("the number of a version or the name of a pin after AS OF")),
        };
        self.advance();
        Ok(Some(version))
    }

    /// What follows VERSION AS OF, and is no version of a Delta table.
    fn snapshot_reference(&mut self) -> Option<TableVersion> {
        self.tokens.get(self.next.checked_sub(3)?).filter(|word| word.is_any(&["VERSION", "SYSTEM_VERSION"]))?;
        self.string().or_else(|_| self.integer::<i64>().map(|id| id.to_string())).ok().map(TableVersion::Pin)
    }

    /// What follows `@`: `v12`, `pin_close`, or a time as `yyyyMMddHHmmssSSS`.
    fn short_version(&mut self) -> Result<TableVersion> {
        let (start, error) = (self.position(), self.expected("a version such as v12 after @"));
        let mut written = self.advance().to_ascii_lowercase();
        if let Some(pin) = written.strip_prefix("pin_") {
            return Ok(TableVersion::Pin(pin.to_owned()));
        }
        if written.len() == 17 && written.bytes().all(|digit| digit.is_ascii_digit()) {
            for (at, separator) in [(14, '.'), (12, ':'), (10, ':'), (8, ' '), (6, '-'), (4, '-')] {
                written.insert(at, separator);
            }
            return Ok(TableVersion::Timestamp(self.add_string(start, written)));
        }
        written.strip_prefix('v').and_then(|digits| digits.parse().ok()).map(TableVersion::Version).ok_or(error)
    }

    /// `VALUES (1, 'a'), (2, 'b') AS t(id, name)`.
    pub(super) fn values(&mut self) -> Result<PlanId> {
        if self.is_postgres() {
            return self.postgres_values();
        }
        let start = self.position();
        self.expect("VALUES")?;
        let is_bare = !self.is_at("(");
        let mut rows = vec![self.values_row()?];
        while !self.is_at(", LATERAL") && !self.is_at(", VALUES") && self.accept(",") {
            rows.push(self.values_row()?);
        }
        let (origin, alias) = (self.origin_since(start), self.table_alias()?);
        // A struct is a row. Stored queries have `VALUES (struct(…))` for one column.
        let has_names = alias.as_ref().is_some_and(|(_, columns)| columns.len() > 1);
        let fields = |row: ExprId| match &self.tree[row] {
            Expr::Row(fields) => fields.clone(),
            Expr::Call(call) if (has_names || is_bare) && **call == Call::new("struct", call.arguments.clone()) => {
                call.arguments.clone()
            }
            _ => vec![row],
        };
        let rows = rows.into_iter().map(fields).collect();
        let input = self.tree.add_plan(Plan::Values(rows), origin);
        Ok(self.add_alias(start, input, alias))
    }

    fn values_row(&mut self) -> Result<ExprId> {
        if self.is_at("ROW (") {
            self.advance();
        }
        self.expression()
    }

    /// Reads an alias, if one is next.
    pub(super) fn aliased(&mut self, input: PlanId) -> Result<PlanId> {
        let (start, alias) = (self.position(), self.table_alias()?);
        Ok(self.add_alias(start, input, alias))
    }

    fn add_alias(&mut self, start: Position, input: PlanId, alias: Option<(String, Vec<String>)>) -> PlanId {
        alias.map_or(input, |(name, columns)| self.add_plan(start, Plan::Alias { input, name: Some(name), columns }))
    }

    /// Reads TABLESAMPLE, if that is next.
    pub(super) fn sampled(&mut self, input: PlanId) -> Result<PlanId> {
        let start = self.position();
        if !self.accept("TABLESAMPLE (") {
            return Ok(input);
        }
        let fraction = if self.accept("BUCKET") {
            let buckets: u32 = self.integer()?;
            self.expect("OUT OF")?;
            f64::from(buckets) / f64::from(self.integer::<u32>()?)
        } else if self.ahead(1 + usize::from(self.is_at("-"))).is("PERCENT") {
            let percent: f64 = self.integer()?;
            self.advance();
            percent / 100.0
        } else {
            let limit = Some(self.expression()?);
            if !self.accept("ROWS") {
                return Err(self.expected("PERCENT or ROWS"));
            }
            return self.sample_end().map(|_| self.add_plan(start, Plan::Limit { input, offset: None, limit }));
        };
        if !(0.0..=1.0).contains(&fraction) {
            return Err(ParseError::new(start, ParseError::SYNTAX, "expected a sample of 0 to 100 percent"));
        }
        let (lower, upper, seed) = (0_f64.to_bits(), f64::to_bits(fraction), self.sample_end()?);
        Ok(self.add_transform(start, input, Transform::Sample { lower, upper, seed, with_replacement: false }))
    }

    /// The closing bracket, and the seed after it.
    pub(super) fn sample_end(&mut self) -> Result<Option<i64>> {
        self.expect(")")?;
        self.clause("REPEATABLE", |parser| parser.parenthesized(Self::integer))
    }
}

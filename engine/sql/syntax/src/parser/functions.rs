//! CREATE FUNCTION, and the other statements about functions. Pure.

use std::collections::BTreeSet;

use super::cursor::Parser;
use crate::error::{ParseError, Result};
use crate::lexer::Kind;
use crate::statement::{CreateFunction, FunctionStatement};
use crate::tree::{Expr, ExprId, Function, FunctionBody, FunctionParameter, Plan, Position, Select, SubqueryKind};

/// These say what the body shows anyway.
const CHARACTERISTICS: [&str; 7] = [
    "LANGUAGE SQL",
    "DETERMINISTIC",
    "NOT DETERMINISTIC",
    "CONTAINS SQL",
    "READS SQL DATA",
    "CALLED ON NULL INPUT",
    "SQL SECURITY INVOKER",
];

impl Parser<'_> {
    /// What follows `verb` in a statement about functions; `None` for any other statement.
    pub(super) fn function_statement(&mut self, verb: &str) -> Result<Option<FunctionStatement>> {
        let replaces = verb == "CREATE" && self.accept("OR REPLACE");
        let is_temporary = self.accept("TEMPORARY") || self.accept("TEMP");
        let kinds = [
            ("FUNCTIONS", (true, true)),
            ("ALL FUNCTIONS", (true, true)),
            ("SYSTEM FUNCTIONS", (true, false)),
            ("USER FUNCTIONS", (false, true)),
        ];
        let has_name = self.ahead(1).is_name() && self.accept("FUNCTION");
        let statement = match verb {
            "CREATE" if has_name => {
                let (if_not_exists, name) = (!replaces && self.accept("IF NOT EXISTS"), self.name()?);
                let function = self.function_definition()?;
                FunctionStatement::Create(Box::new(CreateFunction {
                    name,
                    is_temporary,
                    replaces,
                    if_not_exists,
                    function,
                }))
            }
            "DROP" if has_name => {
                FunctionStatement::Drop { is_temporary, if_exists: self.accept("IF EXISTS"), name: self.name()? }
            }
            "DESC" | "DESCRIBE" if has_name => {
                self.accept("EXTENDED");
                FunctionStatement::Describe(self.name()?)
            }
            "SHOW" => {
                let Some((has_builtin, has_user)) = self.choose(&kinds) else { return Ok(None) };
                let schema = if self.accept("IN") || self.accept("FROM") { self.name()?.pop() } else { None };
                let pattern = if self.accept("LIKE") || !self.is_at_end() { Some(self.identifier()?) } else { None };
                FunctionStatement::Show { has_builtin, has_user, schema, pattern }
            }
            _ => return Ok(None),
        };
        Ok(Some(statement))
    }

    /// From the parameters through the body.
    fn function_definition(&mut self) -> Result<Function> {
        let start = self.position();
        if self.is_at("AS") && self.ahead(1).kind == Kind::String {
            let message =
                "a function in Java is not supported: write its body in SQL after RETURN, or register one in Python";
            return Err(ParseError::new(start, "UNSUPPORTED_FEATURE", message));
        }
        let parameters = if self.accept("( )") { Vec::new() } else { self.tuple(Self::function_parameter)? };
        check_unique(start, parameters.iter().map(|parameter| &parameter.name), "DUPLICATE_ROUTINE_PARAMETER_NAMES")?;
        if !parameters.is_sorted_by_key(|parameter| parameter.default.is_some()) {
            let message = "expected a default for each parameter after the first that has one";
            return Err(ParseError::new(
                start,
                "USER_DEFINED_FUNCTIONS.NOT_A_VALID_DEFAULT_PARAMETER_POSITION",
                message,
            ));
        }
        let body = if self.accept("RETURNS TABLE") {
            let columns = if self.is_at("(") { self.tuple(Self::struct_field)? } else { Vec::new() };
            check_unique(start, columns.iter().map(|column| &column.name), "DUPLICATE_ROUTINE_RETURNS_COLUMNS")?;
            if columns.iter().any(|column| !column.is_nullable) {
                let condition = "USER_DEFINED_FUNCTIONS.NOT_NULL_ON_FUNCTION_PARAMETERS";
                return Err(ParseError::new(start, condition, "expected the columns of a function without NOT NULL"));
            }
            self.characteristics()?;
            FunctionBody::Table { plan: self.query()?, columns }
        } else {
            let data_type = self.clause("RETURNS", Self::data_type)?;
            self.characteristics()?;
            FunctionBody::Scalar { value: self.returned_value()?, data_type }
        };
        Ok(Function { parameters, body, is_ansi: true })
    }

    fn function_parameter(&mut self) -> Result<FunctionParameter> {
        let (name, data_type) = (self.identifier()?, self.data_type()?);
        self.clause("COMMENT", Self::string)?;
        let default = self.clause("DEFAULT", Self::expression)?;
        self.clause("COMMENT", Self::string)?;
        Ok(FunctionParameter { name, data_type, default })
    }

    /// Reads through RETURN.
    fn characteristics(&mut self) -> Result<()> {
        while CHARACTERISTICS.iter().any(|words| self.accept(words)) || self.clause("COMMENT", Self::string)?.is_some()
        {
        }
        self.expect("RETURN")
    }

    /// `RETURN SELECT a + 1` needs no subquery.
    fn returned_value(&mut self) -> Result<ExprId> {
        if !self.is_query_ahead(0) {
            return self.expression();
        }
        let (start, plan) = (self.position(), self.query()?);
        if let Plan::Select(select) = &self.tree[plan]
            && let [value] = select.items[..]
            && self.tree[select.input] == Plan::OneRow
            && **select == Select::new(select.input, vec![value])
        {
            return Ok(value);
        }
        Ok(self.add_expr(start, Expr::Subquery { kind: SubqueryKind::Scalar, plan }))
    }
}

fn check_unique<'a>(at: Position, mut names: impl Iterator<Item = &'a String>, condition: &'static str) -> Result<()> {
    let mut seen = BTreeSet::new();
    match names.find(|name| !seen.insert(name.to_lowercase())) {
        Some(name) => Err(ParseError::new(at, condition, format!("the function has the name '{name}' twice"))),
        None => Ok(()),
    }
}

//! DECLARE, SET VAR, DROP VARIABLE and EXECUTE IMMEDIATE. Edge.

use std::sync::Arc;

use datafusion::common::ScalarValue;
use lake_engine_functions::write_type;
use lake_engine_sql::resolver::Variable;
use lake_proto::Fault;
use lake_syntax::{Parser, VariableStatement, parse_query, quote_name};

use super::interpreter::{Frame, Interpreter, Result, without_place};
use crate::planner::routines::{Declaration, invalid, is_session_qualifier, syntax};

impl Interpreter<'_> {
    /// Runs a statement that has no others in it.
    pub(super) async fn statement(&mut self, text: &str) -> Result<()> {
        let text = self.session.expand_with(text, &self.locals())?;
        match self.parse(&text)? {
            Some(VariableStatement::ExecuteImmediate { sql, targets, arguments }) => {
                self.execute_immediate(sql, &targets, &arguments).await.map_err(without_place)
            }
            statement => self.run_parsed(&text, statement).await,
        }
    }

    /// `None` for a statement that the door runs.
    fn parse<'t>(&self, text: &'t str) -> Result<Option<VariableStatement<'t>>> {
        let head = Parser::head(text);
        let is_assignment = self.is_in_script() && head.is_at("SET") && !head.is_at("SET TIME ZONE");
        if is_assignment || head.is_at_variable_statement() {
            let mut parser = Parser::new(text);
            let statement = parser.variable_statement().map_err(syntax)?;
            parser.expect_end().map_err(syntax)?;
            return Ok(Some(statement));
        }
        if self.session.is_set_without_var(text) {
            return fail(
                "UNSUPPORTED_FEATURE.SET_VARIABLE_USING_SET",
                "SET changes settings: write SET VAR for a variable",
            );
        }
        if head.is_at_script() {
            return fail("SQL_SCRIPT_IN_EXECUTE_IMMEDIATE", "EXECUTE IMMEDIATE takes one statement, and no script");
        }
        Ok(None)
    }

    fn is_in_script(&self) -> bool {
        self.frames.last().is_some_and(|frame| frame.label.as_deref() != Some(ARGUMENTS))
    }

    async fn run_parsed(&mut self, text: &str, statement: Option<VariableStatement<'_>>) -> Result<()> {
        match statement {
            None => {
                let rows = self.submit(text, Vec::new()).await?;
                self.result = rows.or(self.result.take());
                Ok(())
            }
            Some(VariableStatement::Declare { names, data_type, default, replaces }) => {
                let value = default.unwrap_or("NULL");
                let value =
                    data_type.map_or_else(|| value.to_owned(), |data_type| format!("CAST({value} AS {data_type})"));
                let variable = self.evaluate(&value, Vec::new()).await?;
                let (data_type, default) = (data_type.map(str::to_owned), default.map(str::to_owned));
                self.declare(&names, &Declaration { variable, data_type, default }, replaces)
            }
            Some(VariableStatement::Set(assignments)) => {
                let (names, expressions): (Vec<_>, Vec<_>) = assignments.into_iter().unzip();
                let (targets, mut values) = (self.targets(&names)?, Vec::new());
                for (target, expression) in targets.iter().zip(expressions) {
                    let is_default = expression.eq_ignore_ascii_case("DEFAULT");
                    values.push(
                        self.evaluate(if is_default { default_of(target) } else { expression }, Vec::new()).await?,
                    );
                }
                self.assign(targets, values).await
            }
            Some(VariableStatement::SetFromQuery { targets, query }) => {
                let (targets, mut extra) = (self.targets(&targets)?, Vec::new());
                if let [only] = targets.as_slice()
                    && query.to_lowercase().contains("default")
                {
                    extra.push(named("default", self.evaluate(default_of(only), Vec::new()).await?));
                }
                let values = self.single_row(query, extra).await?;
                self.assign(targets, values).await
            }
            Some(VariableStatement::Drop { name, if_exists }) => self.drop_variable(&name, if_exists),
            Some(VariableStatement::ExecuteImmediate { .. }) => {
                fail("NESTED_EXECUTE_IMMEDIATE", "EXECUTE IMMEDIATE cannot run another EXECUTE IMMEDIATE")
            }
        }
    }

    /// Makes all of the variables or none, in the innermost block or in the session.
    fn declare(&mut self, names: &[Vec<String>], model: &Declaration, replaces: bool) -> Result<()> {
        let (is_local, session) = (self.is_in_script(), self.session);
        let mut routines = session.routines.lock();
        let (prefix, declared): (Vec<String>, _) = match self.frames.last_mut() {
            Some(frame) if is_local => (frame.label.iter().cloned().collect(), &mut frame.variables),
            _ => (vec!["system".to_owned(), "session".to_owned()], &mut Arc::make_mut(&mut routines).variables),
        };
        let mut added: Vec<Declaration> = Vec::new();
        for name in names {
            let ((qualifier, own), shown) = (name.split_at(name.len().saturating_sub(1)), name.join("."));
            let has_name = |other: &Declaration| other.variable.is_named(own);
            if !is_session_qualifier(qualifier) || (is_local && !qualifier.is_empty()) {
                return fail(
                    "UNRESOLVED_VARIABLE",
                    format!("expected the name of a variable without a schema, found {shown}"),
                );
            }
            if added.iter().any(has_name) || (!replaces && declared.iter().any(has_name)) {
                return fail("VARIABLE_ALREADY_EXISTS", format!("there is a variable {shown} already"));
            }
            let variable = Variable { name: [prefix.as_slice(), own].concat(), ..model.variable.clone() };
            added.push(Declaration { variable, ..model.clone() });
        }
        declared.retain(|older| !added.iter().any(|newer| older.variable.is_named(&newer.variable.name)));
        declared.extend(added);
        Ok(())
    }

    fn drop_variable(&self, name: &[String], if_exists: bool) -> Result<()> {
        let mut routines = self.session.routines.lock();
        if !if_exists && !routines.variables.iter().any(|declared| declared.variable.is_named(name)) {
            return fail("VARIABLE_NOT_FOUND", format!("the session has no variable {}", name.join(".")));
        }
        Arc::make_mut(&mut routines).variables.retain(|declared| !declared.variable.is_named(name));
        Ok(())
    }

    /// The variables that these names mean.
    fn targets(&self, names: &[Vec<String>]) -> Result<Vec<Declaration>> {
        let (routines, mut targets) = (self.session.routines.lock(), Vec::<Declaration>::new());
        for name in names {
            let mut all = routines.variables.iter().chain(self.frames.iter().flat_map(|frame| &frame.variables));
            let Some(found) = all.rfind(|declared| declared.variable.is_named(name)) else {
                return fail(
                    "UNRESOLVED_VARIABLE",
                    format!("there is no variable {}: DECLARE it first", name.join(".")),
                );
            };
            if targets.iter().any(|target| target.variable.name == found.variable.name) {
                return fail("DUPLICATE_ASSIGNMENTS", format!("the variable {} gets two values", name.join(".")));
            }
            targets.push(found.clone());
        }
        Ok(targets)
    }

    /// Casts the values, and then changes all of the variables.
    async fn assign(&mut self, mut targets: Vec<Declaration>, values: Vec<Variable>) -> Result<()> {
        if targets.len() != values.len() {
            let message = format!("there are {} variables for {} columns", targets.len(), values.len());
            return fail("ASSIGNMENT_ARITY_MISMATCH", message);
        }
        for (target, mut new) in targets.iter_mut().zip(values) {
            let old_type = target.variable.value.data_type();
            if new.value.data_type() != old_type || new.metadata != target.variable.metadata {
                let data_type = match &target.data_type {
                    Some(data_type) => data_type.clone(),
                    // `typeof` does not quote the names of fields.
                    None if old_type.is_nested() => write_type(&old_type),
                    None => self
                        .evaluate("typeof(old)", vec![named("old", target.variable.clone())])
                        .await?
                        .value
                        .to_string(),
                };
                new = self.evaluate(&format!("CAST(new AS {data_type})"), vec![named("new", new)]).await?;
            }
            target.variable.value = new.value;
        }
        self.store(targets);
        Ok(())
    }

    fn store(&mut self, targets: Vec<Declaration>) {
        let mut routines = self.session.routines.lock();
        for target in targets {
            let locals = self.frames.iter_mut().flat_map(|frame| &mut frame.variables);
            let mut all = Arc::make_mut(&mut routines).variables.iter_mut().chain(locals);
            if let Some(declared) = all.rfind(|declared| declared.variable.name == target.variable.name) {
                *declared = target;
            }
        }
    }

    /// The statement sees its arguments and the session's variables, and not those of the script.
    async fn execute_immediate(
        &mut self,
        sql: &str,
        targets: &[Vec<String>],
        arguments: &[(Option<String>, &str)],
    ) -> Result<()> {
        let (targets, sql) = (self.targets(targets)?, self.evaluate(sql, Vec::new()).await?);
        let Some(sql) = sql.value.try_as_str().flatten() else {
            return fail(
                "INVALID_EXPR_TYPE_FOR_QUERY_EXECUTE_IMMEDIATE",
                "EXECUTE IMMEDIATE takes a string that is not NULL",
            );
        };
        let (mut variables, mut values) = (Vec::new(), Vec::new());
        for (name, expression) in arguments {
            let own_name = format!("argument {}", values.len() + 1);
            let variable = named(&own_name, self.evaluate(expression, Vec::new()).await?);
            values.push((name.as_deref(), literal(&variable).unwrap_or_else(|| quote_name(&own_name))));
            variables.push(Declaration::from(variable));
        }
        let text = bind_markers(sql, &values)?;
        let frames = std::mem::replace(&mut self.frames, vec![Frame { label: Some(ARGUMENTS.to_owned()), variables }]);
        let row = self.run_dynamic(&text, &targets).await;
        self.frames = frames;
        self.assign(targets, row?).await
    }

    /// Gives the values for the targets.
    async fn run_dynamic(&mut self, text: &str, targets: &[Declaration]) -> Result<Vec<Variable>> {
        let text = self.session.expand_with(text, &self.locals())?;
        if targets.is_empty() {
            let statement = self.parse(&text)?;
            return self.run_parsed(&text, statement).await.map(|()| Vec::new());
        }
        parse_query(&text).map_err(syntax)?;
        self.single_row(&text, Vec::new()).await
    }
}

/// The label of the frame that has the arguments of EXECUTE IMMEDIATE. Those of scripts are in lower case.
const ARGUMENTS: &str = "USING";

pub(super) fn named(name: &str, variable: Variable) -> Variable {
    Variable { name: vec![name.to_owned()], ..variable }
}

pub(super) fn fail<T>(condition: &str, message: impl std::fmt::Display) -> Result<T> {
    Err(Fault::from(invalid(condition, message)))
}

fn default_of(declared: &Declaration) -> &str {
    declared.default.as_deref().unwrap_or("NULL")
}

/// The text with the SQL of values in the place of `?` or `:name`.
fn bind_markers(sql: &str, values: &[(Option<&str>, String)]) -> Result<String> {
    let markers = Parser::new(sql).parameter_markers();
    if markers.iter().any(|(_, name)| name.is_some()) && markers.iter().any(|(_, name)| name.is_none()) {
        return fail("INVALID_QUERY_MIXED_QUERY_PARAMETERS", "expected either ? or :name in a statement, found both");
    }
    let mut unused = values.iter();
    lake_syntax::substitute_parameters(sql, |name| {
        let marker = name.map_or_else(|| "?".to_owned(), |name| format!(":{name}"));
        let found: Vec<_> = if name.is_some() {
            values.iter().filter(|(alias, _)| *alias == name).collect()
        } else {
            unused.next().into_iter().collect()
        };
        match found[..] {
            [(_, value)] => Ok(Some(value.clone())),
            [] => fail("UNBOUND_SQL_PARAMETER", format!("USING has no value for {marker}")),
            _ => fail("EXEC_IMMEDIATE_DUPLICATE_ARGUMENT_ALIASES", format!("USING has several values for {marker}")),
        }
    })
}

/// A value as SQL, so that it can also stand where no expression can, and outlives the statement in a view or a default.
fn literal(Variable { value, metadata, .. }: &Variable) -> Option<String> {
    Some(match value {
        ScalarValue::Null => "NULL".to_owned(),
        _ if value.is_null() || metadata.is_some() => return None,
        ScalarValue::Boolean(_) | ScalarValue::Int32(_) => value.to_string(),
        ScalarValue::Int64(_) => format!("{value}L"),
        ScalarValue::Float64(Some(number)) if number.is_finite() => format!("{number:?}D"),
        ScalarValue::Decimal128(Some(digits), precision, scale) => {
            format!("CAST({digits}E{}BD AS DECIMAL({precision}, {scale}))", -i16::from(*scale))
        }
        ScalarValue::Date32(Some(days)) => {
            format!("DATE '{}'", chrono::DateTime::from_timestamp(i64::from(*days) * 86_400, 0)?.date_naive())
        }
        _ => format!("'{}'", value.try_as_str()??.replace('\\', "\\\\").replace('\'', "\\'")),
    })
}

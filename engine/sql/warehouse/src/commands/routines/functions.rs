//! CREATE, DROP, DESCRIBE and SHOW of functions written in SQL. Edge.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch, StringArray};
use chrono::Utc;
use datafusion::prelude::SessionContext;
use lake_engine_activity::identity;
use lake_engine_base::dialect::EvalMode;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_sql::resolver::{builtin_functions, is_internal_function};
use lake_engine_tables::catalog::{Edit, FunctionEdit, SqlFunction, function_exists, no_function};
use lake_job::{Language, TableName};
use lake_syntax::{CreateFunction, FunctionBody, FunctionStatement, parse_query, quote_name};

use super::interpreter::without_place;
use crate::Answer;
use crate::commands::ddl::{creator, edit_catalog, has_schema};
use crate::commands::show::output::matches_pattern;
use crate::commands::{done, stream};
use crate::planner::names::{Names, Own};
use crate::planner::routines::{LocalVariables, invalid, is_session_qualifier, syntax};
use crate::planner::sql_functions::{parse_definition, stored_name};
use crate::planner::transaction::Sight;
use crate::planner::view;
use crate::session::Session;
use crate::statement::bound::PUBLIC;
use crate::statement::query::Query;

impl Session {
    /// The built-in functions that users may call.
    pub fn system_functions(&self) -> BTreeSet<String> {
        let (mut names, added) = (self.reserved_functions(), self.functions.lock());
        names.retain(|name| !is_internal_function(name) && !added.contains_key(name));
        names
    }

    /// The session's own functions, and the full names of those in the schema of `qualifier`, or else in the current one.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn user_functions(&self, qualifier: &[String]) -> Result<BTreeSet<String>> {
        let (sight, schema) = (self.sight().await?, stored_name(qualifier, "", &self.schema()).schema);
        let mut names: BTreeSet<String> = self.routines.lock().functions.keys().cloned().collect();
        names.extend(sight.objects.functions.keys().filter(|name| name.schema == schema).map(full_name));
        names.extend(
            self.functions.lock().keys().filter(|name| !is_internal_function(name)).map(|name| name.to_lowercase()),
        );
        Ok(names)
    }

    /// The names that mean another function than one in SQL. Only the context of a query has those of [`identity`].
    fn reserved_functions(&self) -> BTreeSet<String> {
        let identities = identity::functions().map(|function| function.name().to_owned());
        builtin_functions(&self.context.state()).into_iter().chain(identities).collect()
    }

    pub(crate) async fn run_function_statement(&self, statement: &FunctionStatement, text: &str) -> Result<Answer> {
        match statement {
            FunctionStatement::Create(create) => Box::pin(self.create_function(create, text)).await,
            FunctionStatement::Drop { name, is_temporary: true, if_exists } => {
                let name = temporary_name(name)?;
                let was_there = Arc::make_mut(&mut self.routines.lock()).functions.remove(&name).is_some();
                if was_there || *if_exists { Ok(done("DROP FUNCTION")) } else { Err(no_function(&name)) }
            }
            FunctionStatement::Drop { name, if_exists, .. } => {
                Box::pin(edit_catalog(self, &self.drop_function(self.function_name(name), *if_exists), "DROP FUNCTION"))
                    .await
            }
            FunctionStatement::Describe(name) => {
                strings("function_desc", Box::pin(self.describe_function(name)).await?)
            }
            FunctionStatement::Show { has_builtin, has_user, schema, pattern } => {
                let mut names = if *has_builtin { self.system_functions() } else { BTreeSet::new() };
                if *has_user {
                    names.extend(Box::pin(self.user_functions(schema.as_slice())).await?);
                }
                names.retain(|name| matches_pattern(name.rsplit('.').next().unwrap_or_default(), pattern.as_deref()));
                strings("function", names.into_iter().collect())
            }
        }
    }

    pub(crate) fn drop_function(&self, name: TableName, is_optional: bool) -> Edit {
        Edit::Function(FunctionEdit { name, function: None, replaces: false, is_optional, user: self.user() })
    }

    /// Refuses the query of a stored view that needs a variable or a temporary function.
    pub(crate) async fn check_stored_query(&self, query: &Query) -> Result<()> {
        if self.temporary_routines().is_empty() && LocalVariables::current().0.is_empty() {
            return Ok(());
        }
        let own = Own { routines: Arc::default(), locals: LocalVariables::default(), ..self.own() };
        let names = Names::new(self.warehouse.clone(), self.sight().await?, self.caller(), own, Utc::now());
        let planned = Box::pin(view::plan(self.query_context(), &names, query)).await;
        planned.map(drop).map_err(|error| match error.kind() {
            ErrorCode::SqlPlan => {
                invalid("INVALID_TEMP_OBJ_REFERENCE", "a stored view cannot use variables or temporary functions")
            }
            _ => error,
        })
    }

    async fn create_function(&self, create: &CreateFunction, text: &str) -> Result<Answer> {
        let (mut sight, name) = (self.sight().await?, self.function_name(&create.name));
        let is_ansi = EvalMode::from_config(&self.context.copied_config()) == EvalMode::Ansi;
        let function =
            SqlFunction { definition: text.to_owned(), schema: self.schema(), is_ansi, owner: creator(self, &sight) };
        if self.reserved_functions().contains(&name.table) && (create.is_temporary || create.name.len() == 1) {
            let message = format!("there is a built-in or Python function {}: choose another name", name.table);
            return Err(invalid("ROUTINE_ALREADY_EXISTS", message));
        }
        if create.is_temporary {
            return Box::pin(self.create_temporary_function(create, function, sight)).await;
        }
        if !name.schema.is_empty() && !Box::pin(has_schema(&self.warehouse, &sight, &name.schema)).await? {
            return Err(EngineError::not_found(ErrorCode::Schema, format!("there is no schema {}", name.schema)));
        }
        let (replaces, is_optional) = (create.replaces, create.if_not_exists);
        if is_optional && sight.objects.functions.contains_key(&name) {
            return Ok(done("CREATE FUNCTION"));
        }
        let schema = if name.schema.is_empty() { PUBLIC } else { name.schema.as_str() };
        let called = format!("{}.{}", quote_name(schema), quote_name(&name.table));
        let edit =
            Edit::Function(FunctionEdit { name, function: Some(function), replaces, is_optional, user: self.user() });
        sight.objects = Arc::new(sight.objects.after(edit.clone())?);
        let context = self.warehouse.context(Language::Spark, None, EvalMode::from_ansi(is_ansi))?;
        Box::pin(self.check_function(create, &called, context, sight, Own::nothing())).await?;
        Box::pin(edit_catalog(self, &edit, "CREATE FUNCTION")).await
    }

    async fn create_temporary_function(
        &self,
        create: &CreateFunction,
        function: SqlFunction,
        sight: Sight,
    ) -> Result<Answer> {
        let (name, mut own) = (temporary_name(&create.name)?, self.own());
        if Arc::make_mut(&mut own.routines).functions.insert(name.clone(), function.clone()).is_some()
            && !create.replaces
        {
            return if create.if_not_exists { Ok(done("CREATE FUNCTION")) } else { Err(function_exists(&name)) };
        }
        own.locals = LocalVariables::default();
        let context = self.query_context();
        Box::pin(self.check_function(create, &quote_name(&name), context, sight, own)).await?;
        Arc::make_mut(&mut self.routines.lock()).functions.insert(name, function);
        Ok(done("CREATE FUNCTION"))
    }

    /// Plans a call of a new function, which takes all of its defaults.
    async fn check_function(
        &self,
        create: &CreateFunction,
        name: &str,
        context: SessionContext,
        sight: Sight,
        own: Own,
    ) -> Result<()> {
        let required = create.function.parameters.iter().filter(|parameter| parameter.default.is_none()).count();
        let query = match create.function.body {
            FunctionBody::Scalar { .. } => {
                format!("SELECT {name}({}) FROM VALUES NULL AS t (a)", vec!["a"; required].join(", "))
            }
            FunctionBody::Table { .. } => format!("SELECT * FROM {name}({})", vec!["NULL"; required].join(", ")),
        };
        let query = Query::from(parse_query(&query).map_err(syntax)?);
        let names = Names::new(self.warehouse.clone(), sight, self.caller(), own, Utc::now());
        Box::pin(view::plan(context, &names, &query))
            .await
            .map(drop)
            .map_err(|error| EngineError(without_place(error.into())))
    }

    async fn describe_function(&self, parts: &[String]) -> Result<Vec<String>> {
        let (sight, name) = (self.sight().await?, self.function_name(parts));
        let is_reserved = self.reserved_functions().iter().any(|known| known.to_lowercase() == name.table);
        if parts.len() == 1 && is_reserved && !is_internal_function(&name.table) {
            return Ok(vec![format!("Function: {}", name.table)]);
        }
        let temporary = temporary_name(parts).ok().and_then(|name| self.routines.lock().functions.get(&name).cloned());
        let shown = if temporary.is_some() { name.table.clone() } else { full_name(&name) };
        let function = temporary.as_ref().or(sight.objects.functions.get(&name)).ok_or_else(|| no_function(&name))?;
        let is_scalar = matches!(parse_definition(function)?.1.body, FunctionBody::Scalar { .. });
        let kind = if is_scalar { "SCALAR" } else { "TABLE" };
        Ok(vec![
            format!("Function: {shown}"),
            format!("Type:     {kind}"),
            format!("Definition: {}", function.definition.trim()),
        ])
    }

    fn function_name(&self, parts: &[String]) -> TableName {
        let (qualifier, name) = parts.split_at(parts.len().saturating_sub(1));
        stored_name(qualifier, &name.concat(), &self.schema())
    }
}

fn temporary_name(parts: &[String]) -> Result<String> {
    match parts.split_last() {
        Some((name, qualifier)) if is_session_qualifier(qualifier) => Ok(name.to_lowercase()),
        _ => Err(invalid(
            "INVALID_SQL_SYNTAX.MULTI_PART_NAME",
            "expected the name of a temporary function without a schema",
        )),
    }
}

fn full_name(name: &TableName) -> String {
    format!("spark_catalog.{}.{}", if name.schema.is_empty() { "default" } else { name.schema.as_str() }, name.table)
}

fn strings(column: &str, values: Vec<String>) -> Result<Answer> {
    let values: ArrayRef = Arc::new(StringArray::from(values));
    stream(RecordBatch::try_from_iter([(column, values)])?)
}

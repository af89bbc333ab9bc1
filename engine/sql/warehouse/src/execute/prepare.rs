//! Parses, binds and plans a statement. Edge.

use std::sync::Arc;

use arrow::datatypes::{DataType, Schema, SchemaRef};
use datafusion::logical_expr::LogicalPlan;
use lake_engine_base::Result;
use lake_engine_base::memory::Account;
use lake_engine_base::zone::Zone;
use lake_engine_session::planning;
use lake_job::{AsOf, Language};
use lake_pg_values::Type;
use lake_syntax as ast;
use lake_syntax::{Statement, StatementKind, Tree};

use super::parameters;
use crate::commands::ddl::views::find_altered_view;
use crate::commands::dml::plan_change;
use crate::commands::show::output;
use crate::planner::column_metadata::annotated;
use crate::planner::nullability::with_spark_nullability;
use crate::planner::result_key::fingerprint;
use crate::planner::view::Planned;
use crate::session::Session;
use crate::statement::bind::{self, Binder};
use crate::statement::bound::{BoundStatement, SparkNames};
use crate::statement::maintenance::Work;
use crate::{Prepared, Upkeep, execute};

impl Session {
    /// Exactly one statement, planned over the tables as they are now.
    ///
    /// # Errors
    /// What is wrong with it; the message begins with the place where that is known, see [`crate::place`].
    pub async fn prepare(&self, text: &str) -> Result<Prepared> {
        self.prepare_statement(self.parse(text)?).await
    }

    /// Reads exactly one statement. `IDENTIFIER(…)` gets its value first.
    ///
    /// # Errors
    /// As [`bind::parse`].
    pub fn parse(&self, text: &str) -> Result<Statement> {
        let text = self.expand_identifiers(text)?;
        if self.is_interpreted(&text) {
            return Ok(Statement::new(StatementKind::Script, Tree::default(), &text));
        }
        bind::parse(self.language, &text)
    }

    /// As [`Self::prepare`].
    ///
    /// # Errors
    /// What is wrong with it.
    pub async fn prepare_statement(&self, statement: Statement) -> Result<Prepared> {
        if self.language == Language::Postgres {
            return Box::pin(self.prepare_postgres(statement, &[], &[])).await;
        }
        let text = statement.text.clone();
        let mut statement = self.bind(statement)?;
        find_altered_view(self, &mut statement);
        self.name_as_written(&mut statement, &text);
        self.prepare_bound(statement, &text).await
    }

    /// The same for SHOW or DESCRIBE with the columns of Spark. It counts as a command, whose [`Prepared::columns`] are none.
    ///
    /// # Errors
    /// What is wrong with it.
    pub async fn prepare_show(&self, statement: Statement, names: SparkNames) -> Result<Prepared> {
        let text = statement.text.clone();
        let mut statement = self.bind(statement)?;
        if let BoundStatement::Show(_, spark) = &mut statement {
            *spark = Some(Box::new(names));
        }
        self.prepare_bound(statement, &text).await
    }

    /// Binds a statement in the schema and the time zone of the session.
    pub(crate) fn bind(&self, statement: Statement) -> Result<BoundStatement> {
        let mut statement = Binder { language: self.language, schema: &self.schema() }.bind(statement)?;
        if let BoundStatement::Maintenance(Upkeep { work: Work::Restore { then, .. }, .. }) = &mut statement
            && let AsOf::Time(local) = *then
        {
            *then = AsOf::Instant(Zone::of(self.context.state_ref().read().config_options())?.instant(local));
        }
        Ok(statement)
    }

    pub(crate) async fn plan_bound(&self, statement: Arc<BoundStatement>, text: &str) -> Result<Prepared> {
        let planned = match (&*statement, statement.query()) {
            (BoundStatement::ChangeRows(change), _) => {
                Some(Account::current().scope(Box::pin(plan_change(self, change))).await?.planned)
            }
            (_, Some(query)) => Some(Account::current().scope(Box::pin(self.plan_statement(&statement, query))).await?),
            (_, None) => None,
        };
        let parameters = match &planned {
            Some(planned) if self.language == Language::Postgres => execute::parameters::inferred(&planned.plan)?,
            Some(planned) => Box::pin(self.parameter_types(&statement, &planned.plan)).await?,
            None => Vec::new(),
        };
        let columns = match (&*statement, &planned) {
            (BoundStatement::Query(_), Some(planned)) if self.language == Language::Spark => {
                annotated(columns(planned, &parameters)?.as_ref(), &planned.plan, &[])
            }
            (BoundStatement::Query(_), Some(planned)) => columns(planned, &parameters)?,
            (BoundStatement::Explain { .. }, _) => LogicalPlan::explain_schema(),
            (BoundStatement::Show(show, None), _) => output::schema(show),
            (BoundStatement::DescribeQuery(_), _) if !self.answers_as_delta() => output::texts(output::COLUMNS),
            (BoundStatement::Maintenance(Upkeep { is_dry_run: true, .. }), _) if !self.answers_as_delta() => {
                output::texts(output::TRIAL)
            }
            _ => Arc::new(Schema::empty()),
        };
        let is_checked = matches!(*statement, BoundStatement::Query(_));
        let fingerprint = planned.as_ref().filter(|_| is_checked).map(fingerprint);
        let for_spark = planned.as_ref().filter(|_| is_checked && self.answers_as_delta());
        let spark_columns = for_spark.map(|planned| with_spark_nullability(&columns, &planned.plan, self.eval_mode()));
        let for_postgres = planned.as_ref().filter(|_| is_checked && self.language == Language::Postgres);
        let origins = for_postgres.map(crate::planner::origins::origins).unwrap_or_default().into();
        Ok(Prepared {
            statement,
            text: text.into(),
            columns,
            spark_columns,
            origins,
            parameters,
            fingerprint,
            part: None,
        })
    }

    /// As [`Self::prepare`]. `declared` has the types that the client has given to parameters. A name without a schema is looked for
    /// among temporary tables, in `pg_catalog`, and then in the schemas of `search_path`, among which is that of the session.
    ///
    /// # Errors
    /// As [`Self::prepare`].
    pub async fn prepare_postgres(
        &self,
        statement: ast::Statement,
        declared: &[Option<Type>],
        search_path: &[String],
    ) -> Result<Prepared> {
        let text = statement.text.clone();
        let mut statement = Box::pin(self.bind_in_path(statement, search_path)).await?;
        let written = parameters::declare(&mut statement, declared)?;
        let mut prepared = Box::pin(self.prepare_bound(statement, &text)).await?;
        prepared.parameters = parameters::with_declared(&prepared.parameters, &written, declared);
        Ok(prepared)
    }
}

/// The columns that a plan gives. Until parameters have values, types that depend on them are not known.
pub(crate) fn columns(planned: &Planned, parameters: &[Option<DataType>]) -> Result<SchemaRef> {
    let Planned { context, plan, .. } = planned;
    match planning::columns(context, plan) {
        Err(_) if !parameters.is_empty() => Ok(Arc::new(plan.schema().as_arrow().clone())),
        columns => columns,
    }
}

//! Scans of tables and of table functions. Pure.

use std::rc::Rc;
use std::sync::Arc;

use arrow::datatypes::{DataType, IntervalUnit, TimeUnit};
use datafusion::catalog::TableFunctionArgs;
use datafusion::common::{Column, DFSchema, ExprSchema, ScalarValue, TableReference, internal_err, not_impl_err};
use datafusion::datasource::provider_as_source;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, Projection, lit};
use lake_engine_base::dialect::{COLLATION, COLUMN_METADATA};
use lake_engine_base::{new_rows, older_versions};
use lake_job::AsOf;
use lake_syntax::{self as ast, ExprId, PlanId};

use crate::resolver::collations::Strength;
use crate::resolver::relation::{Attribute, Relation};
use crate::resolver::scope::Scope;
use crate::resolver::state::Resolver;

impl Resolver<'_> {
    /// The name under which the session has the table, the version or the new rows that a node reads.
    pub(in crate::resolver) fn table_reference(&mut self, at: PlanId) -> Result<TableReference> {
        let tree = self.tree;
        let ast::Plan::Table { name, version, is_stream } = &tree[at] else { return internal_err!("expected a table") };
        match version {
            Some(_) if *is_stream => Err(self.unsupported(at, "a stream has no older version: read one or the other")),
            Some(version) => Ok(older_versions::written(&format!("{}@{}", name.join("."), self.as_of(at, version)?))),
            None if *is_stream => Ok(new_rows::written(&name.join("."))),
            None => self.plain_reference(at, name),
        }
    }

    pub(super) fn table(&mut self, at: PlanId, name: &[String], outer: &Scope) -> Result<Relation> {
        match self.find_cte(name) {
            Some(cte) if matches!(self.tree[at], ast::Plan::Table { version: None, is_stream: false, .. }) => {
                self.cte(at, &cte, outer)
            }
            _ => self.scan_table(at, name),
        }
    }

    pub(super) fn table_function(&mut self, at: PlanId, call: &ast::Call, outer: &Scope) -> Result<Relation> {
        if self.is_postgres() {
            return self
                .function_in_from(at, call, outer)?
                .map_or_else(|| self.session_table_function(at, call, outer), Ok);
        }
        if self.is_generator(call) {
            return self.generate(at.into(), Relation::one_row(), call, false, outer);
        }
        if let Some(rows) = self.sql_table_function(at, call, outer)? {
            return Ok(rows);
        }
        self.session_table_function(at, call, outer)
    }

    pub(in crate::resolver) fn session_table_function(
        &mut self,
        at: PlanId,
        call: &ast::Call,
        outer: &Scope,
    ) -> Result<Relation> {
        let (session, name) = (self.session, call.name.as_str());
        let is_builtin = call.qualifier.is_empty() || (self.is_postgres() && call.qualifier == ["pg_catalog"]);
        let Some(function) = session.table_functions().get(name).filter(|_| is_builtin) else {
            let message = format!("there is no table function '{name}': expected one such as range or explode");
            return Err(self.error(at, "UNRESOLVABLE_TABLE_VALUED_FUNCTION", message));
        };
        if !call.named_arguments.is_empty() {
            return Err(self.error(at, "NAMED_PARAMETERS_NOT_SUPPORTED", format!("{name} takes no named arguments")));
        }
        let arguments = call.arguments.iter().map(|id| self.table_argument(name, *id, outer));
        let mut arguments = arguments.collect::<Result<Vec<_>>>()?;
        // The fourth is a number of partitions.
        if name == "range" && arguments.len() == 4 {
            arguments.pop();
        }
        let table = function.create_table_provider_with_args(TableFunctionArgs::new(&arguments, session))?;
        let scan =
            LogicalPlanBuilder::scan(TableReference::bare(format!("{name}()")), provider_as_source(table), None)?;
        let names: Vec<Rc<str>> = if name == "range" && !self.is_postgres() { vec!["id".into()] } else { Vec::new() };
        self.scanned_relation(scan.build()?, &names, &Rc::from([name.to_owned()]))
    }

    /// Gives ids to the columns of a plan that the resolver has not made. Without `names` they keep theirs.
    pub(super) fn scanned_relation(
        &mut self,
        scan: LogicalPlan,
        names: &[Rc<str>],
        qualifier: &Rc<[String]>,
    ) -> Result<Relation> {
        let schema = scan.schema().clone();
        let (mut attributes, mut items, mut fields) = (Vec::new(), Vec::new(), Vec::new());
        for (position, (table, field)) in schema.iter().enumerate() {
            let name: &str = names.get(position).map_or(field.name().as_str(), |name| name);
            let (mut column, own) = (self.columns.add(name, field), Column::from((table, field)));
            if field.metadata().contains_key(COLLATION) {
                if self.is_postgres() {
                    return not_impl_err!("the column '{name}' has a collation: read its table in Spark's SQL");
                }
                let collation = (self.columns.collation(&column.name), Strength::Implicit);
                items.push(self.marked(Expr::Column(own), collation)?.alias(&column.name));
            } else if column.name == own.name {
                column = own.clone();
                items.push(Expr::Column(own));
            } else {
                items.push(Expr::Column(own).alias(&column.name));
            }
            fields.push((column.relation.clone(), self.columns.field_from_column(&column)?.clone()));
            let metadata = field.metadata().get(COLUMN_METADATA).map(|json| json.as_str().into());
            attributes.push(Attribute { qualifier: qualifier.clone(), metadata, ..Attribute::new(column, name) });
        }
        if items.iter().all(|item| matches!(item, Expr::Column(_))) {
            return Ok(Relation::new(scan, attributes));
        }
        let renamed = Arc::new(DFSchema::new_with_metadata(fields, schema.as_arrow().metadata.clone())?);
        let projection = Projection::try_new_with_schema(items, Arc::new(scan), renamed)?;
        Ok(Relation::new(LogicalPlan::Projection(projection), attributes))
    }

    fn scan_table(&mut self, at: PlanId, name: &[String]) -> Result<Relation> {
        let reference = self.table_reference(at)?;
        let Some(source) = self.tables.get(&reference).cloned() else {
            return Err(self.error(at, "TABLE_OR_VIEW_NOT_FOUND", format!("there is no table '{}'", name.join("."))));
        };
        let defaults = &self.session.config_options().catalog;
        let full = self.plain_reference(at, name)?.resolve(&defaults.default_catalog, &defaults.default_schema);
        let qualifier = Rc::from([full.catalog, full.schema, full.table].map(|part| part.to_string()));
        let rows =
            self.scanned_relation(LogicalPlanBuilder::scan(reference, source, None)?.build()?, &[], &qualifier)?;
        if self.is_postgres() { self.with_declared_types(at, rows) } else { Ok(rows) }
    }

    /// Spark's sessions have their tables in lower case.
    fn plain_reference(&self, at: PlanId, name: &[String]) -> Result<TableReference> {
        let fold = |part: &String| if self.is_postgres() { part.clone() } else { part.to_lowercase() };
        match name {
            [table] => Ok(TableReference::bare(fold(table))),
            [schema, table] => Ok(TableReference::partial(fold(schema), fold(table))),
            [catalog, schema, table] => Ok(TableReference::full(fold(catalog), fold(schema), fold(table))),
            _ => {
                let message = format!("the name '{}' has too many parts: expected schema.table", name.join("."));
                Err(self.error(at, "REQUIRES_SINGLE_PART_NAMESPACE", message))
            }
        }
    }

    fn as_of(&mut self, at: PlanId, version: &ast::TableVersion) -> Result<AsOf> {
        if let Some(as_of) = lake_job_sql::as_of(self.tree, version) {
            return Ok(as_of);
        }
        if let ast::TableVersion::Timestamp(id) = version {
            let time = self.expression(*id, &Scope::empty())?;
            let instant = DataType::Timestamp(TimeUnit::Microsecond, Some(self.dialect.time_zone.clone()));
            let time = self.cast(at.into(), time, &instant)?;
            if let Some(ScalarValue::TimestampMicrosecond(Some(micros), _)) = self.evaluate(&time)? {
                return Ok(AsOf::Instant(micros));
            }
        }
        let message = "AS OF takes a version or a constant time: write one such as '2026-01-31 08:00'";
        Err(self.error(at, "INVALID_TIME_TRAVEL_TIMESTAMP_EXPR.INPUT", message))
    }

    /// A constant, of a type that DataFusion's series take.
    fn table_argument(&mut self, function: &str, id: ExprId, outer: &Scope) -> Result<Expr> {
        let value = self.expression(id, outer)?;
        let wanted = match self.data_type(&value)? {
            own if own.is_integer() || (function == "range" && (own.is_numeric() || own.is_string())) => {
                DataType::Int64
            }
            DataType::Interval(_) | DataType::Duration(_) => DataType::Interval(IntervalUnit::MonthDayNano),
            own => own,
        };
        let value = self.cast(id.into(), value, &wanted)?;
        let message = format!("the arguments of {function} must be constants: write explode(sequence(…))");
        self.evaluate(&value)?.map(lit).ok_or_else(|| self.error(id, "NON_FOLDABLE_ARGUMENT", message))
    }
}

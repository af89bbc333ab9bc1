//! `spark.sql(…)`: its variables and parameters, and the files and tables of Iceberg that it reads. Edge: looks for those tables.

use std::collections::BTreeMap;

use lake_gateway_base::schemas::PUBLIC;
use lake_proto::{ErrorClass, Fault};
use lake_spark_proto::Sql;
use lake_spark_proto::read::DataSource;
use lake_syntax::{
    ColumnType, CreateMode, CreateView, Name, Plan, Show, Statement, StatementKind, TableBinding, ViewBody, quote_name,
    quote_parts,
};

use super::{Streams, Translator};
use crate::iceberg_reads::IcebergRead;
use crate::options::FILE_FORMATS;
use crate::part::{Lendable, SqlRequest};
use crate::problem::unsupported;
use crate::settings::Variables;
use crate::tables::name_parts;

impl Translator<'_> {
    /// The query with the values of `${…}`.
    pub(crate) fn substitute(&self, query: &Sql) -> Result<Sql, Fault> {
        let variables = if self.job.is_some() { Variables::default() } else { self.client.variables() };
        Ok(Sql { query: variables.substitute(&query.query)?, ..query.clone() })
    }

    /// The statement with the values of `:name` or `?`.
    ///
    /// # Errors
    /// `invalid-job`: code `parameters` for a parameter without a value; what is wrong with the text.
    pub(crate) fn parse(&mut self, query: &Sql) -> Result<Statement, Fault> {
        let mut named = BTreeMap::new();
        for (name, value) in &query.args {
            named.insert(name.as_str(), self.literal(value)?);
        }
        for (name, value) in &query.named_arguments {
            named.insert(name.as_str(), self.value(Some(value))?);
        }
        let placed = [self.literals(&query.pos_args)?, self.values(&query.pos_arguments)?].concat();
        let named = named.into_iter().map(|(name, value)| (name, self.describe_operand(value))).collect();
        let text =
            fill_in(&query.query, &named, placed.into_iter().map(|value| self.describe_operand(value)).collect())?;
        if self.job.is_some() { self.client.parse_in_pipeline(&text) } else { self.client.parse(&text) }
    }

    /// The statement over tables that are lent to it: FROM csv.`path` and CREATE TEMPORARY VIEW … USING are read as by `spark.read`.
    ///
    /// # Errors
    /// As for `spark.read`; `invalid-job` (code `spark-unsupported`) for a stored view, which would outlive these tables.
    pub(crate) async fn lend_sources(&mut self, mut statement: Statement) -> Result<Box<SqlRequest>, Fault> {
        if let StatementKind::CreateView(view) = &statement.kind
            && let Some(over_source) = self.view_of_source(view)?
        {
            statement = over_source;
        }
        if let StatementKind::Show(Show::DescribeTable { table, .. }) = &statement.kind {
            // The warehouse does not know the tables of other catalogues.
            let of_query = self.client.parse(&format!("DESCRIBE QUERY SELECT * FROM {}", quote_parts(table)))?;
            if !Box::pin(IcebergRead::find_all(self.client, &of_query)).await?.is_empty() {
                statement = of_query;
            }
        }
        let mut bindings = Vec::new();
        for id in statement.tree.plan_ids() {
            if let Plan::Table { name, .. } = &statement.tree[id]
                && let Some(source) = file_source(name)
            {
                refuse_stored(&statement, "files")?;
                let name = name_parts(&self.data_source(&source, Streams::AllRows)?);
                bindings.push((id, TableBinding { name, ..TableBinding::default() }));
            }
        }
        if self.job.is_none() {
            for (id, read) in Box::pin(IcebergRead::find_all(self.client, &statement)).await? {
                refuse_stored(&statement, "a metadata table or another program's table")?;
                bindings
                    .push((id, TableBinding { name: self.lend_iceberg(read), version: Some(None), keeps_alias: true }));
            }
        }
        statement.bind_tables(bindings);
        self.client.check_triggers(&self.triggers)?;
        Ok(Box::new(SqlRequest { statement, lent: self.lent.clone() }))
    }

    pub(super) fn lend_iceberg(&mut self, read: IcebergRead) -> Name {
        vec![PUBLIC.to_owned(), self.register(Lendable::Iceberg(Box::new(read)))]
    }

    /// The same view with a query. It gets a text of its own, because the audit and the record of the session must not have the
    /// options, among which may be a password.
    fn view_of_source(&mut self, view: &CreateView) -> Result<Option<Statement>, Fault> {
        let ViewBody::Source { columns, format, options: Some(options) } = &view.body else { return Ok(None) };
        let columns = columns.iter().map(|column| {
            let (ColumnType::Tree(_, data_type) | ColumnType::Version1(data_type)) = &column.data_type;
            format!("{} {data_type}", quote_name(&column.name))
        });
        let schema = columns.reduce(|list, column| format!("{list}, {column}"));
        let options = options.clone().into_iter().collect();
        let source = DataSource { format: Some(format.clone()), schema, options, ..DataSource::default() };
        let verb = match view.mode {
            CreateMode::Create => "CREATE TEMPORARY VIEW",
            CreateMode::IfNotExists => "CREATE TEMPORARY VIEW IF NOT EXISTS",
            CreateMode::OrReplace | CreateMode::Replace => "CREATE OR REPLACE TEMPORARY VIEW",
        };
        let rows = self.data_source(&source, Streams::AllRows)?;
        self.client.parse(&format!("{verb} {} AS SELECT * FROM {rows}", quote_parts(&view.name))).map(Some)
    }
}

/// Without a character of a path, the name is that of a table in a schema that is called like a format.
fn file_source(name: &[String]) -> Option<DataSource> {
    let [format, path] = name else { return None };
    let is_source =
        FILE_FORMATS.iter().any(|known| format.eq_ignore_ascii_case(known)) && path.contains(['/', '.', '*']);
    is_source.then(|| DataSource { format: Some(format.clone()), paths: vec![path.clone()], ..DataSource::default() })
}

fn refuse_stored(statement: &Statement, source: &str) -> Result<(), Fault> {
    match &statement.kind {
        StatementKind::CreateView(view) if view.is_temporary => Ok(()),
        StatementKind::CreateView(_) | StatementKind::Cache(_) => {
            Err(unsupported(&format!("a stored view or CACHE TABLE over {source}"), "write CREATE TEMPORARY VIEW"))
        }
        _ => Ok(()),
    }
}

fn fill_in(sql: &str, named: &BTreeMap<&str, String>, placed: Vec<String>) -> Result<String, Fault> {
    if named.is_empty() && placed.is_empty() {
        return Ok(sql.to_owned());
    }
    let missing =
        |what: &str| Fault::new(ErrorClass::InvalidJob, "parameters", format!("the parameter {what} has no value"));
    let mut placed = placed.into_iter();
    lake_syntax::substitute_parameters(sql, |name| match name {
        None if named.is_empty() => placed.next().map(Some).ok_or_else(|| missing("?")),
        Some(name) if !named.is_empty() => named.get(name).cloned().map(Some).ok_or_else(|| missing(name)),
        _ => Ok(None),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_get_their_values_and_nothing_else_does() {
        let query = "select ':x', a::int, :x, '?' -- :x\n where b = 1-:x";
        let found = fill_in(query, &[("x", "-7".to_owned())].into(), Vec::new());
        assert_eq!(found.unwrap(), "select ':x', a::int, -7, '?' -- :x\n where b = 1- -7");
        let placed = |values| fill_in("select ?, ?", &BTreeMap::new(), values);
        assert_eq!(placed(vec!["1".to_owned(), "2".to_owned()]).unwrap(), "select 1, 2");
        assert_eq!(placed(vec!["1".to_owned()]).unwrap_err().code, "parameters");
    }
}

//! Lends queries the tables of other programs' catalogues, metadata tables, and what Iceberg's options choose. Edge.

use std::collections::HashMap;
use std::sync::Arc;

use datafusion::catalog::TableProvider;
use lake_engine_connectors::source::iceberg::{IcebergTable, MetadataTable, Selection};
use lake_engine_delta::Wanted as WantedVersion;
use lake_engine_iceberg::properties::has_metadata;
use lake_engine_warehouse::table_url;
use lake_gateway_base::apart::{self, apart};
use lake_job::TableName;
use lake_proto::{ErrorClass, ErrorCode, Fault};
use lake_syntax::{Expr, Literal, Plan, PlanId, Statement, TableVersion, Tree, VersionSpec, split_name};

use crate::client::Client;
use crate::describe::{CATALOG, entry};
use crate::iceberg::catalogs::{Catalog, Catalogs, RestOptions};
use crate::iceberg::options::{self, FORMAT, TimeTravel};
use crate::iceberg::provider::{IcebergProvider, Source};
use crate::options::{Direction, check};
use crate::problem::unsupported;

/// What a query reads of a table with Iceberg metadata.
#[derive(Debug, Clone)]
pub(crate) struct IcebergRead {
    place: Place,
    /// `None` for its rows.
    metadata_table: Option<MetadataTable>,
    selection: Selection,
}

#[derive(Debug, Clone)]
enum Place {
    /// A table of ours, by the parts of its name.
    Own(Vec<String>),
    /// The folder or the metadata file of another program's table.
    Path(String),
    /// With the namespace and the name.
    Rest(RestOptions, Vec<String>),
}

impl IcebergRead {
    /// Those that the queries of a statement name, each as of its version.
    ///
    /// # Errors
    /// `invalid-job` for a timestamp that is none.
    pub(crate) async fn find_all(client: &Client, statement: &Statement) -> Result<Vec<(PlanId, Self)>, Fault> {
        let catalogs = client.catalogs();
        let mut reads = Vec::new();
        if catalogs.is_empty() && !MetadataTable::may_be_in(&statement.text) {
            return Ok(reads);
        }
        for id in statement.tree.plan_ids() {
            let Plan::Table { name, version, is_stream: false } = &statement.tree[id] else { continue };
            if name.len() > 1
                && let Some(mut read) = Box::pin(Self::find(client, &catalogs, name)).await?
            {
                if let Some(version) = version {
                    read.selection = selection(client, &version_spec(&statement.tree, version)?)?;
                }
                reads.push((id, read));
            }
        }
        Ok(reads)
    }

    /// What `spark.read` means by a name in SQL with these options; `None` for a table of ours, which is read as any other.
    ///
    /// # Errors
    /// `invalid-job` for options that are refused.
    pub(crate) async fn from_reader(
        client: &Client,
        table: &str,
        options: &HashMap<String, String>,
    ) -> Result<Option<Self>, Fault> {
        let name = split_name(table).unwrap_or_default();
        let found = Box::pin(Self::find(client, &client.catalogs(), &name)).await?;
        let Some(read) = found.or_else(|| options::selects(options).then(|| Self::new(Place::Own(name)))) else {
            return Ok(None);
        };
        check(FORMAT, Direction::Read, options)?;
        if options.keys().any(|key| key.to_lowercase().starts_with("readchange")) {
            return Err(unsupported(
                "the change feed of an Iceberg table",
                "read appended rows with start-snapshot-id",
            ));
        }
        let selection = match options::wanted(options)? {
            TimeTravel::Selected(selection) => selection,
            TimeTravel::AsOf(as_of) => selection(client, &as_of)?,
        };
        Ok(Some(Self { selection, ..read }))
    }

    /// Whether a name is that of a table in another program's catalogue; `None` for the name of anything else.
    ///
    /// # Errors
    /// Those of the catalogue or the store.
    pub(crate) async fn exists(client: &Client, name: &[String]) -> Result<Option<bool>, Fault> {
        let Some(read) = Box::pin(Self::find(client, &client.catalogs(), name)).await? else { return Ok(None) };
        match Box::pin(read.source(client)).await?.open().await.map_err(Fault::from) {
            Err(fault) if fault.class == ErrorClass::NotFound => Ok(Some(false)),
            opened => opened.map(|_| Some(true)),
        }
    }

    /// # Errors
    /// `not-found` for a table or snapshot that is not there; `denied` when the user may not read all of the table.
    pub(crate) async fn provider(self, client: &Client) -> Result<Arc<dyn TableProvider>, Fault> {
        if self.metadata_table.is_some() && self.selection != Selection::Current {
            return Err(unsupported("a metadata table as of another snapshot", "leave out AS OF"));
        }
        let source = Box::pin(self.source(client)).await?;
        let table = source.open().await?;
        if let (Source::Rest(_, options, _), Some(program)) = (&source, &client.files.program) {
            program.add_catalog_bucket(&table.metadata.location, &options.0);
        }
        Ok(Arc::new(Box::pin(IcebergProvider::new(source, &table, self.metadata_table, self.selection)).await?))
    }

    const fn new(place: Place) -> Self {
        Self { place, metadata_table: None, selection: Selection::Current }
    }

    async fn find(client: &Client, catalogs: &Catalogs, name: &[String]) -> Result<Option<Self>, Fault> {
        let Some((last, table)) = name.split_last() else { return Ok(None) };
        let catalog = name.first().and_then(|first| catalogs.get(first));
        let is_in_catalog = catalog.is_some() || name.first().is_some_and(|first| first.eq_ignore_ascii_case(CATALOG));
        // A table may have such a name itself.
        let metadata_table = MetadataTable::parse(last).filter(|_| table.len() >= 2 + usize::from(is_in_catalog));
        let table = if metadata_table.is_some() { table } else { name };
        let path = match table {
            [format, path] if format == "delta" && path.contains('/') => Some(path.clone()),
            _ => catalogs.folder(table)?,
        };
        let place = match (catalog, path) {
            (Some(Catalog::Rest(options)), _) if table.len() > 2 => {
                Place::Rest(options.clone(), table.iter().skip(1).cloned().collect())
            }
            (_, Some(folder)) if table.len() > 1 && Box::pin(is_foreign(client, &folder)).await? => Place::Path(folder),
            _ if metadata_table.is_some() && Box::pin(has_own_metadata(client, table)).await? => {
                Place::Own(table.to_vec())
            }
            _ => return Ok(None),
        };
        Ok(Some(Self { metadata_table, ..Self::new(place) }))
    }

    async fn source(&self, client: &Client) -> Result<Source, Fault> {
        let stores = client.warehouse.stores().clone();
        if !matches!(self.place, Place::Own(_)) && !client.warehouse.policy().has_process_rights {
            return Err(unsupported(
                "an Iceberg table of another program on a shared gateway",
                "run the program with spark-submit",
            ));
        }
        Ok(match self.place.clone() {
            Place::Own(name) => Source::Own(client.warehouse.clone(), stored_name(client, &name).await?, client.user()),
            Place::Path(path) => Source::Path(stores, table_url(&path, &std::env::current_dir().unwrap_or_default())?),
            Place::Rest(options, name) => Source::Rest(stores, options, name),
        })
    }
}

/// The name that the warehouse has for a table.
pub(crate) async fn stored_name(client: &Client, name: &[String]) -> Result<TableName, Fault> {
    let missing = || {
        Fault::new(
            ErrorClass::NotFound,
            ErrorCode::Table,
            format!("there is no table {}: check its name", name.join(".")),
        )
    };
    Ok(entry(client, name).await?.ok_or_else(missing)?.name)
}

async fn has_own_metadata(client: &Client, name: &[String]) -> Result<bool, Fault> {
    let Some(found) = entry(client, name).await? else { return Ok(false) };
    let table = apart::table_definition(&client.warehouse, found.name, client.user()).await?;
    Ok(table.is_some_and(|table| has_metadata(table.properties())))
}

/// Whether another program's table is there, and no Delta table. A shared gateway does not look.
pub(crate) async fn is_foreign(client: &Client, path: &str) -> Result<bool, Fault> {
    if !client.warehouse.policy().has_process_rights || Box::pin(client.files.has_delta_log(path)).await != Some(false)
    {
        return Ok(false);
    }
    let (stores, url) =
        (client.warehouse.stores().clone(), table_url(path, &std::env::current_dir().unwrap_or_default())?);
    Ok(apart(move || async move { IcebergTable::open(&stores, &url).await }).await?.is_some())
}

fn version_spec(tree: &Tree, version: &TableVersion) -> Result<VersionSpec, Fault> {
    Ok(match version {
        TableVersion::Version(id) => VersionSpec::Version(id.to_string()),
        TableVersion::Pin(reference) => VersionSpec::Version(reference.clone()),
        TableVersion::Timestamp(timestamp) => VersionSpec::Timestamp(match &tree[*timestamp] {
            Expr::Literal(Literal::String(value) | Literal::Typed { value, .. }) => value.clone(),
            Expr::Literal(Literal::Int(seconds)) => seconds.to_string(),
            Expr::Literal(Literal::BigInt(seconds)) => seconds.to_string(),
            _ => {
                return Err(unsupported("a computed timestamp after AS OF", "write one such as '2026-12-01 08:00:00'"));
            }
        }),
    })
}

fn selection(client: &Client, as_of: &VersionSpec) -> Result<Selection, Fault> {
    Ok(match as_of {
        VersionSpec::Version(version) => {
            version.parse().map_or_else(|_| Selection::Reference(version.clone()), Selection::Snapshot)
        }
        VersionSpec::Timestamp(seconds) if let Ok(seconds) = seconds.parse::<i64>() => {
            Selection::At(seconds.saturating_mul(1_000))
        }
        VersionSpec::Timestamp(timestamp) => Selection::At(timestamp_ms(client, timestamp)?),
    })
}

/// Without an offset it is in the time zone of the session.
pub(crate) fn timestamp_ms(client: &Client, timestamp: &str) -> Result<i64, Fault> {
    let wanted = timestamp.parse().ok().map(|as_of| WantedVersion::of(as_of, Some(&client.time_zone()))).transpose()?;
    match wanted {
        Some(WantedVersion::At(timestamp_ms)) => Ok(timestamp_ms),
        _ => Err(unsupported(&format!("the timestamp '{timestamp}'"), "write one such as '2026-12-01 08:00:00'")),
    }
}

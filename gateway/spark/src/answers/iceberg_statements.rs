//! Statements about the namespaces and tables of Iceberg's catalogues that the engine cannot run as they are. Edge.

use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_connectors::source::iceberg::RestCatalog;
use lake_engine_delta::DeltaTable;
use lake_engine_stores::Stores;
use lake_engine_tables::catalog::remove_table;
use lake_engine_warehouse::table_url;
use lake_gateway_base::apart::apart;
use lake_proto::{ErrorClass, Fault};
use lake_syntax::{AlterAction, DropSchema, Listing, Name, RelationKind, Show, Statement, StatementKind};
use object_store::ObjectStoreExt;
use object_store::path::Path;
use url::Url;

use super::iceberg_procedures as procedures;
use crate::client::Client;
use crate::describe::{flags, rows, texts};
use crate::iceberg::catalogs::{Catalog, Catalogs, RestOptions, only_read, refused};
use crate::iceberg::options::FORMAT;
use crate::names::fits;
use crate::problem::unsupported;
use crate::rows::Rows;

/// Object stores have no empty folders, so a namespace has this file.
const MARKER: &str = ".namespace";

/// What is asked of a catalogue, or of a name in it.
enum Request {
    CreateNamespace { may_exist: bool },
    DropNamespace { may_lack: bool, is_cascade: bool },
    DropTable { may_lack: bool },
    ShowTables(Option<String>),
    ShowNamespaces(Option<String>),
    Use,
}

/// Runs a statement of these; `None` for any other.
///
/// # Errors
/// `invalid-job` (code `spark-unsupported`) for what the catalogue does not do; those of the catalogue or the store.
pub(crate) async fn run_statement(client: &Client, statement: &mut Statement) -> Result<Option<Rows>, Fault> {
    if let StatementKind::Call(call) = &statement.kind {
        return Box::pin(procedures::call(client, call.clone(), &statement.tree)).await.map(Some);
    }
    let catalogs = client.catalogs();
    if catalogs.is_empty() {
        return Ok(None);
    }
    keep_to_iceberg(client, &catalogs, &mut statement.kind)?;
    let Some((request, name)) = request(statement.kind.clone()) else { return Ok(None) };
    let Some((catalog, inside)) = name.split_first() else { return Ok(None) };
    let listed = match (catalogs.get(catalog), &request) {
        (Some(Catalog::Warehouse), Request::Use) if inside.is_empty() => return Ok(Some(Rows::none())),
        (None | Some(Catalog::Warehouse), _) => return Ok(None),
        (Some(Catalog::Refused), _) if inside.is_empty() && !matches!(request, Request::Use) => return Ok(None),
        (Some(Catalog::Refused), _) => return Err(refused(catalog)),
        (Some(_), Request::Use) => {
            let remedy =
                "name its tables with all parts, or set spark.sql.defaultCatalog to a catalog of the type hadoop";
            return Err(unsupported(&format!("USE of the catalog {catalog}"), remedy));
        }
        // A schema or a table of the warehouse may be called like a catalogue.
        (Some(_), Request::CreateNamespace { .. } | Request::DropNamespace { .. } | Request::DropTable { .. })
            if inside.is_empty() =>
        {
            return Ok(None);
        }
        (Some(_), _) if !client.warehouse.policy().has_process_rights => {
            return Err(unsupported(
                &format!("this statement about the catalog {catalog} on a shared gateway"),
                "run the program with spark-submit",
            ));
        }
        (Some(Catalog::Rest(options)), Request::ShowTables(_) | Request::ShowNamespaces(_)) => {
            let (stores, RestOptions(options), namespace) =
                (client.warehouse.stores().clone(), options.clone(), inside.to_vec());
            let wants_tables = matches!(request, Request::ShowTables(_));
            let list = move || async move {
                let catalog = RestCatalog::connect(&stores, &options).await?;
                if wants_tables { catalog.tables(&namespace).await } else { catalog.namespaces(&namespace).await }
            };
            apart(list).await?
        }
        (Some(Catalog::Rest(_)), _) => return Err(only_read(catalog)),
        (Some(Catalog::Folder(_)), _) => {
            let url = table_url(&catalogs.folder(&name)?.unwrap_or_default(), std::path::Path::new("/"))?;
            Box::pin(Folder { stores: client.warehouse.stores(), url, name: &name }.run(&request)).await?
        }
    };
    let fitting = |pattern: &Option<String>| {
        listed.iter().filter(|name| fits(name, pattern.as_deref())).cloned().map(Some).collect::<Vec<_>>()
    };
    Ok(Some(match &request {
        Request::ShowNamespaces(pattern) => rows([("namespace", texts(fitting(pattern).into_iter()))])?,
        Request::ShowTables(pattern) => {
            let tables = fitting(pattern);
            let namespaces = texts(tables.iter().map(|_| Some(inside.join("."))));
            let are_temporary = flags(tables.iter().map(|_| false));
            rows([("namespace", namespaces), ("tableName", texts(tables.into_iter())), ("isTemporary", are_temporary)])?
        }
        _ => Rows::none(),
    }))
}

/// With the name that it is about.
fn request(statement: StatementKind) -> Option<(Request, Name)> {
    Some(match statement {
        StatementKind::CreateSchema(schema) => {
            (Request::CreateNamespace { may_exist: schema.if_not_exists }, schema.name)
        }
        StatementKind::DropSchema(DropSchema { name, if_exists, is_cascade }) => {
            (Request::DropNamespace { may_lack: if_exists, is_cascade }, name)
        }
        StatementKind::Drop(mut drop) if drop.kind == RelationKind::Table && drop.names.len() == 1 => {
            (Request::DropTable { may_lack: drop.if_exists }, drop.names.pop()?)
        }
        StatementKind::UseSchema(name) => (Request::Use, name),
        StatementKind::UseCatalog(catalog) => (Request::Use, vec![catalog]),
        StatementKind::Show(Show::Tables(Listing { namespace, pattern })) => (Request::ShowTables(pattern), namespace?),
        StatementKind::Show(Show::Schemas(Listing { namespace, pattern })) => {
            (Request::ShowNamespaces(pattern), namespace?)
        }
        _ => return None,
    })
}

/// A catalogue of Iceberg knows no other format, and its other readers find a table by its folder.
fn keep_to_iceberg(client: &Client, catalogs: &Catalogs, statement: &mut StatementKind) -> Result<(), Fault> {
    let refused = match statement {
        StatementKind::CreateTable(table)
            if !table.is_temporary && !table.is_external && catalogs.makes_iceberg(&table.name) =>
        {
            table.format = Some(FORMAT.to_owned());
            return client.check_statement("USING iceberg");
        }
        StatementKind::CloneTable(clone) if catalogs.makes_iceberg(&clone.name) => "CLONE",
        StatementKind::AlterTable(alter)
            if matches!(alter.action, AlterAction::Rename(_))
                && !alter.is_view
                && catalogs.makes_iceberg(&alter.name) =>
        {
            "RENAME TO"
        }
        _ => return Ok(()),
    };
    Err(unsupported(&format!("{refused} in a Hadoop catalog"), "write CREATE OR REPLACE TABLE … AS SELECT"))
}

/// A namespace or table of a Hadoop catalogue.
struct Folder<'a> {
    stores: &'a Stores,
    url: Url,
    name: &'a [String],
}

impl Folder<'_> {
    /// Also the names that it lists.
    async fn run(&self, request: &Request) -> Result<Vec<String>, Fault> {
        let (root, name) = (self.stores.rooted(&self.url)?, self.name.join("."));
        let missing =
            |what: &str| Fault::new(ErrorClass::NotFound, what, format!("there is no {what} {name}: check its name"));
        if !matches!(request, Request::ShowTables(_) | Request::ShowNamespaces(_)) {
            self.stores.refuse_on_branch("a change of a Hadoop catalog")?;
        }
        if let Request::DropTable { may_lack } = request {
            if self.is_table(&self.url).await? {
                self.remove_table(&self.url).await?;
            } else if !may_lack {
                return Err(missing("table"));
            }
            return Ok(Vec::new());
        }
        let listed = root.list_with_delimiter(None).await.map_err(EngineError::from)?;
        let is_there = !listed.objects.is_empty() || !listed.common_prefixes.is_empty() || self.name.len() == 1;
        let (mut tables, mut namespaces) = (Vec::new(), Vec::new());
        for child in listed.common_prefixes.iter().filter_map(Path::filename).filter(|child| !child.starts_with('.')) {
            if self.is_table(&self.child(child)).await? {
                tables.push(child.to_owned())
            } else {
                namespaces.push(child)
            }
        }
        match request {
            Request::CreateNamespace { may_exist: false } if is_there => {
                return Err(Fault::new(
                    ErrorClass::Conflict,
                    ErrorCode::SchemaExists,
                    format!("the namespace {name} already exists: write IF NOT EXISTS"),
                ));
            }
            Request::CreateNamespace { .. } => {
                drop(root.put(&Path::from(MARKER), Vec::new().into()).await.map_err(EngineError::from)?)
            }
            Request::DropNamespace { may_lack: true, .. } if !is_there => {}
            _ if !is_there => return Err(missing("schema")),
            Request::DropNamespace { is_cascade, .. } => {
                if let Some(table) = tables.first().filter(|_| !is_cascade) {
                    return Err(EngineError::invalid(
                        "schema-filled",
                        format!("the namespace {name} has the table {table}: write CASCADE"),
                    )
                    .into());
                }
                for table in &tables {
                    self.remove_table(&self.child(table)).await?;
                }
                lake_engine_stores::if_there(root.delete(&Path::from(MARKER)).await)?;
            }
            Request::ShowTables(_) => return Ok(tables),
            Request::ShowNamespaces(_) => {
                let above: String = self.name.iter().skip(1).map(|level| format!("{level}.")).collect();
                return Ok(namespaces.into_iter().map(|child| format!("{above}{child}")).collect());
            }
            Request::DropTable { .. } | Request::Use => {}
        }
        Ok(Vec::new())
    }

    async fn remove_table(&self, url: &Url) -> Result<(), Fault> {
        remove_table(self.stores, url).await?;
        if self.is_table(url).await? {
            return Err(unsupported(
                &format!("dropping the table at '{url}', whose folder has another table,"),
                "drop that one first",
            ));
        }
        Ok(())
    }

    fn child(&self, name: &str) -> Url {
        let mut url = self.url.clone();
        if let Ok(mut path) = url.path_segments_mut() {
            path.push(name);
        }
        url
    }

    /// One of ours, or of another program.
    async fn is_table(&self, url: &Url) -> Result<bool, EngineError> {
        let hint = self.stores.rooted(url)?.head(&Path::from("metadata/version-hint.text")).await;
        Ok(lake_engine_stores::if_there(hint)?.is_some() || DeltaTable::is_at(self.stores, url).await?)
    }
}

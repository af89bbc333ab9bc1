//! One connection to a metastore, and its calls. Edge.

use std::io;
use std::time::Duration;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_proto::ErrorClass;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::objects::{Database, Partition, Table, strings};
use crate::thrift::{self, EXCEPTION, REPLY, STRUCT, Struct, Unreadable, Value};

const CODE: &str = "metastore";
/// For the first answer of any of the servers.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(24);
/// Hive's own default.
const CALL_TIMEOUT: Duration = Duration::from_secs(600);
const MAX_REPLY_BYTES: usize = 1 << 30;
const OBJECTS_PER_CALL: usize = 300;
/// Without this capability a server refuses a whole list that has one such table.
const INSERT_ONLY_TABLES: i32 = 2;

/// The addresses in `hive.metastore.uris`, as `host:port`.
///
/// # Errors
/// `invalid-job` (code `metastore`).
pub fn parse_uris(uris: &str) -> Result<Vec<String>> {
    let parse = |uri: &str| {
        let address = uri.trim().strip_prefix("thrift://")?.trim_end_matches('/');
        address.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()).map(|_| address.to_owned())
    };
    let addresses: Option<Vec<String>> = uris.split(',').map(parse).collect();
    addresses.ok_or_else(|| {
        EngineError::invalid(CODE, format!("'{uris}' is no address of a metastore: expected thrift://host:9083"))
    })
}

/// Every call fails with `unavailable` when the server is lost, and with `invalid-job` when it refuses, both with the code
/// `metastore`. A call is never repeated.
pub struct Client {
    stream: TcpStream,
    address: String,
    user: String,
}

impl Client {
    /// Connects to the first server that answers.
    pub async fn connect(addresses: &[String], user: &str) -> Result<Self> {
        let (limit, mut problems) =
            (CONNECT_TIMEOUT / u32::try_from(addresses.len().max(1)).unwrap_or(u32::MAX), Vec::new());
        for address in addresses {
            let greet = async {
                let stream = TcpStream::connect(address).await?;
                stream.set_nodelay(true)?;
                let mut client = Self { stream, address: address.clone(), user: user.to_owned() };
                client.exchange("set_ugi", Struct::default().with(1, user).with(2, strings(&[]))).await?;
                Ok::<_, io::Error>(client)
            };
            match timeout(limit, greet).await {
                Ok(Ok(client)) => return Ok(client),
                Ok(Err(error)) => problems.push(format!("{address}: {error}")),
                Err(_) => problems.push(format!("{address}: no answer within {} s", limit.as_secs())),
            }
        }
        let message = format!(
            "no Hive metastore answers ({}): check that it runs, and that it asks for neither Kerberos nor TLS",
            problems.join("; ")
        );
        Err(EngineError::unavailable(CODE, message))
    }

    /// Every database. One that is dropped meanwhile is left out.
    pub async fn databases(&mut self) -> Result<Vec<Database>> {
        let mut databases = Vec::new();
        for name in self.call("get_all_databases", Struct::default()).await?.strings(0) {
            match self.database(&name).await {
                Err(error) if error.class() == ErrorClass::NotFound => {}
                found => databases.push(found?),
            }
        }
        Ok(databases)
    }

    /// Fails with `not-found` when there is none.
    pub async fn database(&mut self, name: &str) -> Result<Database> {
        Ok(Database::decode(self.call("get_database", Struct::default().with(1, name)).await?.child(0)))
    }

    /// Every table and view of a database.
    pub async fn all_tables(&mut self, database: &str) -> Result<Vec<Table>> {
        let names = self.call("get_all_tables", Struct::default().with(1, database)).await?.strings(0);
        let mut tables = Vec::with_capacity(names.len());
        for some in names.chunks(OBJECTS_PER_CALL) {
            tables.extend(self.tables(database, some).await?);
        }
        Ok(tables)
    }

    /// Fails with `not-found` when there is none.
    pub async fn table(&mut self, database: &str, name: &str) -> Result<Table> {
        let missing = || {
            EngineError::not_found(ErrorCode::Table, format!("the metastore has no table {database}.{name} any more"))
        };
        self.tables(database, &[name.to_owned()]).await?.pop().ok_or_else(missing)
    }

    /// Fails with `conflict` when there is one.
    pub async fn create_database(&mut self, database: &Database) -> Result<()> {
        self.call("create_database", Struct::default().with(1, database.encode())).await.map(drop)
    }

    /// Stores the changes to a database that was read.
    pub async fn alter_database(&mut self, database: &Database) -> Result<()> {
        self.call("alter_database", Struct::default().with(1, &*database.name).with(2, database.encode()))
            .await
            .map(drop)
    }

    /// The server refuses a database with tables. Its folder stays.
    pub async fn drop_database(&mut self, name: &str) -> Result<()> {
        self.call("drop_database", Struct::default().with(1, name).with(2, false).with(3, false)).await.map(drop)
    }

    /// Fails with `conflict` when there is one.
    pub async fn create_table(&mut self, table: &Table) -> Result<()> {
        self.call("create_table", Struct::default().with(1, table.encode(&self.user))).await.map(drop)
    }

    /// Stores the changes to a table that was read under this name. The server moves the folder of a managed table that is renamed.
    pub async fn alter_table(&mut self, database: &str, name: &str, table: &Table) -> Result<()> {
        self.call("alter_table", Struct::default().with(1, database).with(2, name).with(3, table.encode(&self.user)))
            .await
            .map(drop)
    }

    /// With `deletes_files`, the server removes those of a managed table, or moves them to its trash.
    pub async fn drop_table(&mut self, table: &Table, deletes_files: bool) -> Result<()> {
        self.call("drop_table", names(table).with(3, deletes_files)).await.map(drop)
    }

    /// All of a table.
    pub async fn partitions(&mut self, table: &Table) -> Result<Vec<Partition>> {
        Ok(self.call("get_partitions", names(table).with(3, -1_i16)).await?.structs(0).map(Partition::decode).collect())
    }

    /// Those that are there already stay as they are.
    pub async fn add_partitions(&mut self, table: &Table, partitions: &[Partition]) -> Result<()> {
        for some in partitions.chunks(OBJECTS_PER_CALL) {
            let parts = Value::list(STRUCT, some.iter().map(|partition| table.encode_partition(partition)));
            let request = names(table).with(3, parts).with(4, true).with(5, false);
            self.call("add_partitions_req", Struct::default().with(1, request)).await?;
        }
        Ok(())
    }

    /// Its files stay.
    pub async fn drop_partition(&mut self, table: &Table, partition: &Partition) -> Result<()> {
        self.call("drop_partition", names(table).with(3, strings(&partition.values)).with(4, false)).await.map(drop)
    }

    async fn tables(&mut self, database: &str, names: &[String]) -> Result<Vec<Table>> {
        let capabilities = Struct::default().with(1, Value::numbers(&[INSERT_ONLY_TABLES]));
        let request = Struct::default().with(1, database).with(2, strings(names)).with(3, capabilities);
        let reply = self.call("get_table_objects_by_name_req", Struct::default().with(1, request)).await?;
        Ok(reply.child(0).structs(1).map(Table::decode).collect())
    }

    /// The result is field 0 of the reply. Any other field is an exception.
    async fn call(&mut self, method: &str, arguments: Struct) -> Result<Struct> {
        let exchanged = timeout(CALL_TIMEOUT, self.exchange(method, arguments)).await;
        let address = &self.address;
        let (kind, reply) = exchanged.unwrap_or_else(|late| Err(late.into())).map_err(|error| {
            EngineError::unavailable(CODE, format!("the metastore at {address} was lost during {method}: {error}"))
        })?;
        let (id, reason) = match reply.0.keys().find(|id| **id != 0) {
            None if kind == REPLY => return Ok(reply),
            Some(id) if kind != EXCEPTION => (*id, reply.child(*id).string(1)),
            _ => (0, reply.string(1)),
        };
        let (class, code) = match (method, id) {
            ("create_table", 1) => (ErrorClass::Conflict, ErrorCode::TableExists.name()),
            ("create_database", 1) => (ErrorClass::Conflict, ErrorCode::SchemaExists.name()),
            ("get_database", 1) => (ErrorClass::NotFound, ErrorCode::Schema.name()),
            _ => (ErrorClass::InvalidJob, CODE),
        };
        Err(EngineError::new(class, code, format!("the metastore at {address} refuses {method}: {reason}")))
    }

    async fn exchange(&mut self, method: &str, arguments: Struct) -> io::Result<(u32, Struct)> {
        self.stream.write_all(&thrift::encode_call(method, arguments)).await?;
        let mut bytes = Vec::with_capacity(1 << 16);
        loop {
            if self.stream.read_buf(&mut bytes).await? == 0 {
                return Err(io::Error::other("it has closed the connection"));
            }
            // A message has no length, so it is parsed anew when no more bytes wait. That keeps the attempts few.
            while bytes.len() <= MAX_REPLY_BYTES && self.stream.try_read_buf(&mut bytes).is_ok_and(|count| count > 0) {}
            match thrift::decode_message(&bytes) {
                Ok(message) => return Ok(message),
                Err(Unreadable::Incomplete) if bytes.len() <= MAX_REPLY_BYTES => {}
                Err(_) => return Err(io::Error::other("its answer is not Thrift's binary protocol")),
            }
        }
    }
}

fn names(table: &Table) -> Struct {
    Struct::default().with(1, &*table.database).with(2, &*table.name)
}

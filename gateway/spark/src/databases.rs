//! Databases that programs read with `spark.read.jdbc`, as far as the operator of the gateway lets them. Pure, but for
//! `open`.

mod mysql;
mod writing;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use datafusion::catalog::TableProvider;
use lake_engine_mysql::{MysqlProvider, Typing};
use lake_engine_postgres::{JdbcSettings, jdbc_provider};
use lake_engine_stores::{Guard, Profiles, RetryLimit, Stores};
use lake_gateway_base::apart::apart;
use lake_job::{ConnectionProfile, DatabaseSource, Relation, Setting};
use lake_proto::{ErrorClass, Fault};
use lake_settings::invalid;
use lake_spark_proto::read::DataSource;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, PercentEncode, percent_decode_str, utf8_percent_encode};

pub(crate) use self::writing::DatabaseWrite;
use super::client::Client;
use super::files::Files;
use super::options::{Direction, check};
use super::problem::unsupported;

/// What is encoded in a URL: all but letters, digits, `-` and `_`.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');
/// What messages call the source and its connection.
const NAME: &str = "jdbc";

/// What Spark's JVM would be for a program.
#[derive(Debug, Clone)]
pub(crate) struct Jvm {
    pub(crate) time_zone: String,
    pub(crate) is_spark_3: bool,
}

impl Jvm {
    pub(crate) fn of(client: &Client) -> Self {
        let is_spark_3 = client.settings().is_spark_3;
        Self { time_zone: client.jvm_time_zone(), is_spark_3 }
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Product {
    #[default]
    Postgres,
    /// Or MariaDB.
    Mysql,
}

/// What a program wants to read.
#[derive(Debug, Clone)]
pub(super) struct Database {
    connection: Connection,
    /// With the parameters of the URL as they are written.
    undecoded: Connection,
    source: DatabaseSource,
    settings: JdbcSettings,
    typing: Typing,
}

/// A database and the account of the program.
#[derive(Clone, PartialEq, Eq)]
struct Connection {
    product: Product,
    /// With their ports.
    hosts: Vec<String>,
    url: String,
    password: Option<String>,
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection").field("url", &self.url).finish_non_exhaustive()
    }
}

/// The options that matter, as a program has written them.
#[derive(Default)]
struct Options {
    product: Product,
    /// Those that only the driver of MySQL has, by their names in lower case.
    of_mysql: BTreeMap<String, String>,
    user: String,
    password: Option<String>,
    ssl: Option<String>,
    search_path: Option<String>,
    table: Option<String>,
    query: Option<String>,
    partition_by: Option<String>,
    partitions: Option<u32>,
    truncates: bool,
    cascades: bool,
    column_types: String,
    prefers_timestamp_ntz: bool,
    has_untyped_strings: bool,
}

impl Database {
    /// What `spark.read` asks for.
    ///
    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) for other databases and options that are not supported.
    pub(super) fn of(asked: &DataSource, jvm: &Jvm) -> Result<Self, Fault> {
        let (connection, options) = Options::parse(Direction::Read, asked.options.iter(), decode)?;
        let (undecoded, _) = Options::parse(Direction::Read, asked.options.iter(), str::to_owned)?;
        let (settings, typing) = (options.settings(jvm), options.typing(jvm));
        let relation = relation(options.table, options.query, &asked.predicates)?;
        let partitions = options.partitions.filter(|_| options.partition_by.is_some()).unwrap_or(1).max(1);
        let partition_by = options.partition_by;
        let source = DatabaseSource { connection: NAME.to_owned(), relation, partition_by, partitions, changes: None };
        Ok(Self { connection, undecoded, source, settings, typing })
    }

    /// A shared gateway takes the account in a URL as it is written, because its programs have passwords with a raw `+` or `%`.
    pub(super) fn for_gateway(mut self, files: &Files) -> Self {
        if !files.is_unrestricted() {
            self.connection = self.undecoded.clone();
        }
        self
    }

    /// The servers that the program may use: on a private gateway, those that it names.
    pub(super) fn allowed_hosts(&self, files: &Files) -> Vec<String> {
        if files.is_unrestricted() { self.connection.hosts.clone() } else { files.databases.clone() }
    }

    /// Connects, and gives the rows as a table.
    ///
    /// # Errors
    /// `denied` (code `address-denied`) for a server that the operator has not named; as [`jdbc_provider`].
    pub(super) async fn open(self, allowed: &[String]) -> Result<Arc<dyn TableProvider>, Fault> {
        let is_allowed = |host: &&String| {
            allowed.iter().any(|name| self.connection.product.with_port(name).eq_ignore_ascii_case(host))
        };
        if let Some(host) = self.connection.hosts.iter().find(|host| !is_allowed(host)) {
            let message =
                format!("this gateway does not read the database at {host}: start it with --allow-databases {host}");
            return Err(Fault::new(ErrorClass::Denied, "address-denied", message));
        }
        let (product, typing) = (self.connection.product, self.typing);
        let (stores, source, settings) = (self.connection.stores()?, self.source, self.settings);
        let opening = stores.clone();
        if product == Product::Mysql {
            let found =
                apart(move || async move { MysqlProvider::open(&opening, NAME, &source, typing).await }).await?;
            return Ok(Arc::new(found.opened_by(stores)));
        }
        let found = apart(move || async move { jdbc_provider(opening, NAME, &source, &settings).await }).await?;
        Ok(Arc::new(found.opened_by(stores)))
    }
}

impl Connection {
    fn stores(self) -> Result<Arc<Stores>, Fault> {
        let (url, password) = (Setting::Literal(self.url), self.password.map(Setting::Literal));
        let profile = match self.product {
            Product::Postgres => ConnectionProfile::Postgres { url, password },
            Product::Mysql => ConnectionProfile::Mysql { url, password },
        };
        let profiles = Profiles { connections: [(NAME.to_owned(), profile)].into(), ..Profiles::default() };
        // Nothing of the host is used: no file, and no variable.
        let guard = Guard::new("", "").map_err(invalid)?;
        let stores = Stores::new(profiles).with_retry_limit(RetryLimit::Short).with_guard(Some(&guard));
        Ok(Arc::new(stores))
    }
}

impl Options {
    fn parse<'a>(
        direction: Direction,
        given: impl Iterator<Item = (&'a String, &'a String)> + Clone,
        decode: fn(&str) -> String,
    ) -> Result<(Connection, Self), Fault> {
        let url = given.clone().find(|(name, _)| name.eq_ignore_ascii_case("url")).map_or("", |(_, url)| url.as_str());
        refuse_other_databases(url)?;
        let (scheme, rest) = url.split_once("://").unwrap_or_default();
        let product = if matches!(scheme, "jdbc:mysql" | "jdbc:mariadb") { Product::Mysql } else { Product::Postgres };
        let mut options = Self { product, ..Self::default() };
        for (option, value) in given {
            options.set(direction, option, value)?;
        }
        // Errors never repeat the URL, which may have a password.
        let wrong = || {
            unsupported(
                "this url of jdbc",
                "expected jdbc:postgresql://host:5432/database, or the same with mysql or mariadb",
            )
        };
        let (place, parameters) = rest.split_once('?').unwrap_or((rest, ""));
        let (hosts, database) = place.split_once('/').unwrap_or((place, ""));
        let is_complete = match product {
            Product::Postgres => scheme == "jdbc:postgresql" && !database.is_empty(),
            Product::Mysql => !hosts.contains(','),
        };
        // Whatever else a URL may have, such as an address behind a parameter, would lead past the names that are allowed.
        let is_host =
            |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '.' | '-' | '_' | ':' | '[' | ']');
        let is_database = |letter: char| letter.is_alphanumeric() || matches!(letter, '.' | '-' | '_' | '%');
        let hosts: Vec<String> = hosts.split(',').map(|host| product.with_port(host)).collect();
        let are_hosts = hosts.iter().all(|host| !host.starts_with(':') && host.chars().all(is_host));
        if !are_hosts || !is_complete || !database.chars().all(is_database) {
            return Err(wrong());
        }
        for parameter in parameters.split('&').filter(|parameter| !parameter.is_empty()) {
            let (key, value) = parameter.split_once('=').unwrap_or((parameter, "true"));
            let value = if mysql::has_option(&key.to_lowercase()) { self::decode(value) } else { decode(value) };
            options.set(direction, key, &value)?;
        }
        let ssl = options.ssl.take();
        let (scheme, parameters) = match product {
            Product::Postgres => ("postgres", postgres_parameters(ssl, options.search_path.take())),
            Product::Mysql => ("mysql", mysql::parameters(scheme, &options.of_mysql, ssl)),
        };
        let url = format!("{scheme}://{}@{}/{database}{parameters}", encoded(&options.user), hosts.join(","));
        Ok((Connection { product, hosts, url, password: options.password.take() }, options))
    }

    fn settings(&self, jvm: &Jvm) -> JdbcSettings {
        let Self { prefers_timestamp_ntz, has_untyped_strings, .. } = *self;
        JdbcSettings { time_zone: jvm.time_zone.clone(), prefers_timestamp_ntz, has_untyped_strings }
    }

    fn typing(&self, jvm: &Jvm) -> Typing {
        let Jvm { time_zone, is_spark_3 } = jvm.clone();
        Typing::Spark { time_zone, prefers_timestamp_ntz: self.prefers_timestamp_ntz, is_spark_3 }
    }

    fn set(&mut self, direction: Direction, option: &str, value: &str) -> Result<(), Fault> {
        check("jdbc", direction, [(&option.to_owned(), &value.to_owned())])?;
        let text = || Some(value.to_owned());
        match option.to_lowercase().as_str() {
            "user" => value.clone_into(&mut self.user),
            "password" => self.password = text(),
            "sslmode" => self.ssl = text(),
            "ssl" if value.eq_ignore_ascii_case("true") => self.ssl = Some("verify-full".to_owned()),
            "currentschema" if self.product == Product::Mysql => {
                return Err(unsupported("currentSchema with MySQL", "name the database in the url"));
            }
            "currentschema" => self.search_path = text(),
            "dbtable" => self.table = text(),
            "query" => self.query = text(),
            "partitioncolumn" => self.partition_by = text(),
            "numpartitions" => self.partitions = value.parse().ok(),
            "truncate" => self.truncates = value.eq_ignore_ascii_case("true"),
            "cascadetruncate" => self.cascades = value.eq_ignore_ascii_case("true"),
            "createtablecolumntypes" => value.clone_into(&mut self.column_types),
            "prefertimestampntz" => self.prefers_timestamp_ntz = value.eq_ignore_ascii_case("true"),
            "stringtype" => self.has_untyped_strings = value.eq_ignore_ascii_case("unspecified"),
            "pushdownpredicate" if self.product == Product::Mysql && value.eq_ignore_ascii_case("false") => {
                let remedy = "leave it out, and compare binary(column) where case must count";
                return Err(unsupported("pushDownPredicate=false with MySQL", remedy));
            }
            name if mysql::has_option(name) && self.product == Product::Postgres => {
                return Err(unsupported(
                    &format!("the option {option} with PostgreSQL"),
                    "it is one of MySQL: leave it out",
                ));
            }
            name if mysql::has_option(name) => _ = self.of_mysql.insert(name.to_owned(), value.to_owned()),
            // The table of options says that the others change no result.
            _ => {}
        }
        Ok(())
    }
}

fn postgres_parameters(ssl_mode: Option<String>, search_path: Option<String>) -> String {
    // The server splits its options at white space that has no backslash before it.
    let escaped = |letter: char| (letter == '\\' || letter.is_whitespace()).then_some('\\').into_iter().chain([letter]);
    let options =
        search_path.map(|path| format!("-c search_path={}", path.chars().flat_map(escaped).collect::<String>()));
    let given =
        [("sslmode", ssl_mode), ("options", options)].into_iter().filter_map(|(name, value)| Some((name, value?)));
    let parameter = |(index, (name, value)): (usize, (&str, String))| {
        format!("{}{name}={}", if index == 0 { '?' } else { '&' }, encoded(&value))
    };
    given.enumerate().map(parameter).collect()
}

pub(super) fn refuse_other_databases(url: &str) -> Result<(), Fault> {
    let product = match url.strip_prefix("jdbc:").and_then(|rest| rest.split(':').next()) {
        Some("sqlserver" | "jtds") => "SQL Server",
        Some("oracle") => "Oracle",
        Some("sqlite") => "SQLite",
        Some("clickhouse" | "ch") => "ClickHouse",
        _ => return Ok(()),
    };
    Err(unsupported(
        &format!("jdbc with {product}"),
        "use PostgreSQL, MySQL or MariaDB, or move the rows with a client in Python",
    ))
}

/// What is read: a table, a query in parentheses with a name, or a query.
fn relation(table: Option<String>, query: Option<String>, predicates: &[String]) -> Result<Relation, Fault> {
    let from = match (table, query) {
        (Some(table), None) if predicates.is_empty() && !table.trim_start().starts_with('(') => {
            return Ok(Relation::Table(table));
        }
        (Some(table), None) => table,
        (None, Some(query)) => return Ok(Relation::Query(query)),
        _ => return Err(unsupported("spark.read.jdbc with neither or both of dbtable and query", "give one of them")),
    };
    if predicates.is_empty() {
        return Ok(Relation::Query(format!("SELECT * FROM {from}")));
    }
    let parts: Vec<String> = predicates.iter().map(|part| format!("SELECT * FROM {from} WHERE {part}")).collect();
    Ok(Relation::Query(parts.join(" UNION ALL ")))
}

impl Product {
    fn with_port(self, host: &str) -> String {
        // The address in [::1] has colons of its own.
        let has_port = host.rsplit_once(':').is_some_and(|(_, port)| !port.ends_with(']'));
        if has_port { host.to_owned() } else { format!("{host}:{}", if self == Self::Mysql { 3306 } else { 5432 }) }
    }
}

/// Decodes a parameter of a URL as PostgreSQL's driver does.
fn decode(value: &str) -> String {
    percent_decode_str(&value.replace('+', " ")).decode_utf8_lossy().into_owned()
}

/// A text as it stands in a URL.
fn encoded(text: &str) -> PercentEncode<'_> {
    utf8_percent_encode(text, ENCODED)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn asked(options: &[(&str, &str)]) -> Result<Database, Fault> {
        let options = options.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        Database::of(
            &DataSource { format: Some("jdbc".to_owned()), options, ..DataSource::default() },
            &Jvm { time_zone: "UTC".to_owned(), is_spark_3: false },
        )
    }

    /// `spark.read.jdbc(url, "public.people", properties={…})`
    #[test]
    fn a_table_of_a_database_is_read_with_the_account_of_the_program() {
        let found = asked(&[
            ("url", "jdbc:postgresql://db.internal/shop?ssl=true"),
            ("dbtable", "public.people"),
            ("user", "a@b"),
            ("password", "secret"),
            ("driver", "org.postgresql.Driver"),
        ]);
        let found = found.unwrap();
        assert_eq!(found.connection.url, "postgres://a%40b@db.internal:5432/shop?sslmode=verify-full");
        assert_eq!(found.source.relation, Relation::Table("public.people".to_owned()));
        assert!(!format!("{found:?}").contains("secret"));
    }

    #[test]
    fn a_url_that_leads_elsewhere_is_refused() {
        for url in [
            "jdbc:oracle://db/shop",
            "jdbc:postgresql://db/shop?requireSSL=true",
            "jdbc:mysql://db/shop?pushDownPredicate=false",
            "jdbc:mysql://db/shop?socket=/run/other",
            "jdbc:mysql://(host=other)/shop",
            "jdbc:mysql://db/shop?sslCa=/etc/other",
            "jdbc:postgresql:shop",
            "jdbc:postgresql://other@db/shop",
            "jdbc:postgresql://db/shop?hostaddr=192.0.2.1",
            "jdbc:postgresql://db/",
            "jdbc:postgresql:///shop",
        ] {
            assert_eq!(asked(&[("url", url), ("dbtable", "t")]).unwrap_err().code, "spark-unsupported", "{url}");
        }
    }

    #[test]
    fn use_ssl_checks_the_certificate_where_the_driver_of_the_url_does() {
        for (scheme, mode) in [("mysql", "REQUIRED"), ("mariadb", "VERIFY_IDENTITY")] {
            let url = format!("jdbc:{scheme}://db/shop?useSSL=true&serverTimezone=GMT%2B8");
            let found = asked(&[("url", &url), ("dbtable", "t"), ("user", "ann")]).unwrap();
            assert_eq!(found.undecoded.url, format!("mysql://ann@db:3306/shop?sslMode={mode}&servertimezone=GMT%2B8"));
        }
    }

    #[tokio::test]
    async fn only_servers_that_the_operator_names_are_read() {
        let database = asked(&[("url", "jdbc:postgresql://db:5433/shop"), ("dbtable", "t")]).unwrap();
        let fault = database.open(&["db".to_owned()]).await.unwrap_err();
        assert!(fault.code == "address-denied" && fault.message.contains("db:5433"), "{fault}");
    }

    #[test]
    fn predicates_give_parts_of_a_table() {
        let found = relation(Some("t".to_owned()), None, &["a < 1".to_owned(), "a >= 1".to_owned()]).unwrap();
        let expected = "SELECT * FROM t WHERE a < 1 UNION ALL SELECT * FROM t WHERE a >= 1";
        assert_eq!(found, Relation::Query(expected.to_owned()));
    }
}

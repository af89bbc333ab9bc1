//! From the file as written to the parts of a [`Pipeline`](lake_job::Pipeline): what keys mean, which go together, what this
//! version executes. Pure: SQL files arrive through a function.
//!
//! Never here: keys and types (`crate::check`), who reads whom ([`crate::graph`]), the whole ([`crate::assemble`]).

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use lake_job::{Code, Endpoint, Model, Origin, location};
use lake_job_sql as sql;
use serde::de::DeserializeOwned;

use crate::decode::decode;
use crate::document::text::Text;
use crate::document::{Entry, Node, Place};
use crate::errors::Report;
use crate::params::Params;
use crate::{LoadOptions, SqlFiles, spec, units};

pub(crate) mod alert;
pub(crate) mod endpoint;
pub(crate) mod exports;
pub(crate) mod histories;
pub(crate) mod models;
pub(crate) mod older;
pub(crate) mod profiles;
pub(crate) mod program;
pub(crate) mod properties;
pub(crate) mod schedule;
pub(crate) mod sources;
pub(crate) mod storage;
pub(crate) mod streams;
pub(crate) mod tables;
pub(crate) mod test;
pub(crate) mod trigger;

/// One job on its way from the file to its meaning: what every part needs, and what is wrong so far.
pub(crate) struct Lowering<'a> {
    pub(crate) options: &'a LoadOptions,
    /// job.toml as the user named it.
    pub(crate) file: &'a str,
    /// Absolute folder of job.toml.
    pub(crate) folder: PathBuf,
    /// Of the job's SQL, by its version.
    pub(crate) language: lake_job::Language,
    pub(crate) params: Params,
    pub(crate) sql_files: &'a SqlFiles<'a>,
    pub(crate) declared: Declared,
    /// Those of the job, once they are known. A [`Pipeline`](lake_job::Pipeline) has none.
    pub(crate) endpoints: Vec<Endpoint>,
    pub(crate) report: Report,
}

/// Names that the file declares, also those of entries that are wrong: no message says that they do not exist.
#[derive(Debug, Default)]
pub(crate) struct Declared {
    pub(crate) tables: BTreeSet<String>,
    pub(crate) sources: BTreeSet<String>,
    pub(crate) connections: BTreeSet<String>,
    /// Those of [`Self::connections`] that lead to Kafka.
    pub(crate) brokers: BTreeSet<String>,
    /// Those of [`Self::connections`] that lead to ClickHouse.
    pub(crate) clickhouses: BTreeSet<String>,
    /// Those of [`Self::connections`] that lead to MySQL.
    pub(crate) mysql_servers: BTreeSet<String>,
    /// Those of [`Self::connections`] that lead to a catalogue of Iceberg.
    pub(crate) catalogs: BTreeSet<String>,
    /// Sources of which the changes are read; known when all sources are.
    pub(crate) followed: BTreeSet<String>,
    /// Whether the job says `ansi = false`, which stands for the SQL of Spark 3.
    pub(crate) is_spark_3: bool,
    /// False when an entry has no readable name.
    pub(crate) is_complete: bool,
}

impl Declared {
    /// The names in a tree that is not checked yet.
    pub(crate) fn of(root: &Node) -> Self {
        let mut is_complete = true;
        let mut list = |section: &str| -> BTreeSet<String> {
            let items = root.get(section).map_or(&[][..], Node::items);
            let named = items.iter().filter_map(|item| item.get("name")?.text());
            let names: Vec<String> = named.map(|text| text.text.to_ascii_lowercase()).collect();
            is_complete &= names.len() == items.len();
            names.into_iter().collect()
        };
        let (mut tables, sources) = (list("table"), list("source"));
        tables.extend(list("model").iter().map(|name| Model::table_name(name).to_string()));
        let connections = root.get("connection").map_or(&[][..], Node::entries);
        let of_kind = |wanted: &str| -> BTreeSet<String> {
            let kind = |entry: &Entry| entry.node.get("kind").and_then(Node::text).map(|kind| kind.text.clone());
            let found = connections.iter().filter(|entry| kind(entry).as_deref() == Some(wanted));
            found.map(|entry| entry.key.clone()).collect()
        };
        let (brokers, clickhouses, catalogs) = (of_kind("kafka"), of_kind("clickhouse"), of_kind("iceberg"));
        let mysql_servers = of_kind("mysql");
        let connections = connections.iter().map(|entry| entry.key.clone()).collect();
        Self {
            tables,
            sources,
            connections,
            brokers,
            clickhouses,
            mysql_servers,
            catalogs,
            followed: BTreeSet::new(),
            is_spark_3: false,
            is_complete,
        }
    }
}

impl Lowering<'_> {
    /// A query or condition of the job, with its strings as the engine reads them.
    pub(crate) fn with_plain_strings(&self, text: &str) -> String {
        if self.declared.is_spark_3 { sql::drop_doubled_quotes(text) } else { text.to_owned() }
    }

    pub(crate) fn error(&mut self, place: &Place, code: Code, key: &str, message: impl Into<String>) {
        self.report.push(place.error(code, key, message));
    }

    /// The entry of a section as it is written.
    fn decoded<T: DeserializeOwned>(&mut self, node: &Node, section: &str) -> Option<T> {
        decode(node).map_err(|failure| self.error(&node.place, Code::InvalidValue, section, failure.to_string())).ok()
    }

    /// Refuses a key that does not go with the others of its section, if it is there.
    fn refuse(&mut self, key: &str, node: &Node, section: &str, message: impl Into<String>) {
        if node.entry(key).is_some() {
            self.error(node.key_place(key), Code::KeyCombination, &format!("{section}.{key}"), message);
        }
    }

    fn not_supported(&mut self, place: &Place, key: &str, what: &str, executed: &str) {
        let message = format!("{what} is not supported yet{executed}");
        self.error(place, Code::NotSupported, key, message);
    }

    /// Reports a problem inside the SQL `text`, at the place where it was written.
    fn sql_problem(&mut self, text: &Text, key: &str, problem: sql::Problem) {
        let place = match problem.position {
            Some((line, column)) => text.place_at_line(line, column),
            None => text.place_at(0),
        };
        self.error(&place, problem.code, key, problem.message);
    }

    pub(crate) fn location(&mut self, written: &str, place: &Place, key: &str) -> Option<String> {
        // What is typed on a command line is relative to where it is typed.
        let folder: &Path = match place {
            Place::File(..) => &self.folder,
            Place::Flag(_) => &self.options.working_directory,
        };
        location::resolve(written, folder).map_err(|message| self.error(place, Code::InvalidUrl, key, message)).ok()
    }

    /// Refuses a connection that is not there, or leads to something else than an entry of `section` wants.
    fn connection(&mut self, name: &str, wanted: spec::ConnectionKind, node: &Node, section: &str) {
        let (place, key) = (node.place_of("connection"), format!("{section}.connection"));
        if !self.declared.connections.contains(name) {
            let error = place.error(Code::UnknownConnection, key, format!("no [connection.{name}] is declared"));
            self.report.suggest(error, name, &self.declared.connections);
            return;
        }
        let found = if self.declared.brokers.contains(name) {
            spec::ConnectionKind::Kafka
        } else if self.declared.clickhouses.contains(name) {
            spec::ConnectionKind::Clickhouse
        } else if self.declared.mysql_servers.contains(name) {
            spec::ConnectionKind::Mysql
        } else if self.declared.catalogs.contains(name) {
            spec::ConnectionKind::Iceberg
        } else {
            spec::ConnectionKind::Postgres
        };
        if found == wanted {
            return;
        }
        let message = match (wanted, found) {
            (spec::ConnectionKind::Kafka, _) => {
                format!("[connection.{name}] does not lead to Kafka: expected one with kind = \"kafka\"")
            }
            (spec::ConnectionKind::Iceberg, _) => {
                format!("[connection.{name}] does not lead to a catalog: expected one with kind = \"iceberg\"")
            }
            (_, spec::ConnectionKind::Iceberg) => {
                format!(
                    "[connection.{name}] leads to a catalog of Iceberg, whose tables are only read, by sources of that kind"
                )
            }
            (_, spec::ConnectionKind::Kafka) if section == "export" => {
                format!("[connection.{name}] leads to Kafka, and rows are sent only to databases")
            }
            (_, spec::ConnectionKind::Kafka) => {
                format!("[connection.{name}] leads to Kafka, of which a source names a 'topic'")
            }
            (_, spec::ConnectionKind::Postgres | spec::ConnectionKind::Mysql) => {
                format!("[connection.{name}] leads to another kind of database: leave out the 'kind' of the source")
            }
            _ => format!("[connection.{name}] leads to ClickHouse, which gets exports and is not read"),
        };
        self.error(place, Code::KeyCombination, &key, message);
    }

    /// Whether SQL is worth parsing: with a parameter missing in it, its errors would say nothing.
    fn is_substituted(&self, text: &Text) -> bool {
        self.report.count() == 0 || !text.text.contains("${")
    }
}

fn origin(place: &Place) -> Origin {
    let position = place.position();
    Origin { file: position.file, line: position.line }
}

pub(crate) fn has_pattern(url: &str) -> bool {
    url.contains(['*', '[', ']', '{', '}']) || url.contains("%3F") || url.contains("%7B")
}

/// Reports a text that is no type of a column.
fn unknown_type(written: &str, place: &Place, key: String, lowering: &mut Lowering<'_>) {
    let message = format!("'{written}' is not a type, expected one of {}", units::COLUMN_TYPES.join(", "));
    lowering.report.suggest(place.error(Code::InvalidValue, key, message), written, units::COLUMN_TYPES);
}

/// The one character that `key` of a table `csv` has.
fn character(csv: &Node, key: &str, section: &str, lowering: &mut Lowering<'_>) -> Option<char> {
    let value = csv.get(key)?;
    let text = value.text()?.text.as_str();
    let mut characters = text.chars();
    match (characters.next(), characters.next()) {
        (Some(c), None) if c.is_ascii() && !matches!(c, '\n' | '\r' | '\0') => Some(c),
        _ => {
            let message = format!("expected one ASCII character that is not a line break, found {text:?}");
            lowering.error(&value.place, Code::InvalidValue, &format!("{section}.csv.{key}"), message);
            None
        }
    }
}

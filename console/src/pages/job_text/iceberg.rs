//! Iceberg sources and their catalogues, as job.toml has them. Pure.

use std::collections::BTreeMap;

use lake_job::{IcebergAddress, IcebergSource, Setting};

use super::{key_of, pair, quoted, setting, without_password, write_as_of};

pub(super) fn connection(text: &mut String, url: &Setting, options: &BTreeMap<String, Setting>) {
    pair(text, "kind", "\"iceberg\"");
    pair(text, "url", &setting("url", url));
    let options: Vec<_> =
        options.iter().map(|(key, value)| format!("{} = {}", key_of(key), setting(key, value))).collect();
    if !options.is_empty() {
        pair(text, "options", &format!("{{ {} }}", options.join(", ")));
    }
}

pub(super) fn write(text: &mut String, source: &IcebergSource) {
    pair(text, "kind", "\"iceberg\"");
    match &source.address {
        IcebergAddress::Path(path) => pair(text, "path", &quoted(&without_password(path))),
        IcebergAddress::Catalog { connection, namespace, table } => {
            pair(text, "connection", &quoted(connection));
            pair(text, "table", &quoted(&format!("{}.{table}", namespace.join("."))));
        }
    }
    write_as_of(text, source.as_of);
}

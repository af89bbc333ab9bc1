//! `[alert]`: what the masters send alerts for, and where to. Pure.

use std::collections::BTreeSet;

use lake_job::Code;
use lake_proto::{AlertKind, AlertSettings};

use super::Lowering;
use crate::document::Node;
use crate::spec;

/// The meaning of `[alert]`; `None` when there is no such section. The masters read the variable, not a worker: they have
/// some for this purpose, and no others for jobs.
pub(crate) fn alert(
    written: &spec::Alert,
    section: Option<&Node>,
    lowering: &mut Lowering<'_>,
) -> Option<AlertSettings> {
    let section = section?;
    let variable = written.url.as_ref().and_then(|url| {
        let expected =
            "expected a variable of the masters whose name begins with ALERT_, as in url = { env = \"ALERT_SALES\" }";
        let (code, message) = match url {
            spec::Value::Env(reference) if AlertSettings::may_name(&reference.env) => {
                return Some(reference.env.clone());
            }
            spec::Value::Env(reference) => (Code::InvalidValue, format!("{expected}; found '{}'", reference.env)),
            spec::Value::File(_) => (Code::InvalidValue, expected.to_owned()),
            spec::Value::Text(_) => (
                Code::LiteralSecret,
                format!("who has this address can write to the chat, so it is a secret: {expected}"),
            ),
        };
        lowering.error(section.place_of("url"), code, "alert.url", message);
        None
    });
    let on = match &written.on {
        Some(names) => kinds(names, section, lowering),
        None => AlertKind::ALL.into(),
    };
    Some(AlertSettings { variable, on })
}

fn kinds(names: &[String], section: &Node, lowering: &mut Lowering<'_>) -> BTreeSet<AlertKind> {
    let known = AlertKind::ALL.map(AlertKind::name);
    let nodes = section.get("on").map_or(&[][..], Node::items);
    let mut kinds = BTreeSet::new();
    for (name, node) in names.iter().zip(nodes) {
        match AlertKind::ALL.into_iter().find(|kind| kind.name() == name) {
            Some(kind) => {
                kinds.insert(kind);
            }
            None => {
                let message = format!("expected some of {}; found '{name}'", known.join(", "));
                lowering.report.suggest(node.place.error(Code::InvalidValue, "alert.on", message), name, known);
            }
        }
    }
    kinds
}

//! Makes a session again from its record. Edge: plans its views.

use std::collections::BTreeMap;

use lake_proto::{ErrorClass, Fault};
use lake_spark_proto::KeyValue;
use lake_spark_proto::config_request::operation::OpType;
use lake_spark_proto::config_request::{Set, Unset};

use super::answers;
use super::client::Client;
use super::record::{Record, View, view_words};
use super::settings::TIME_ZONE;

/// Gives a new session what the record has. Views are made with the rights that its user has now.
///
/// # Errors
/// `unavailable` when the store does not answer: then nothing is given up, and the next call tries again.
pub(super) async fn restore(client: &Client, record: &Record) -> Result<(), Fault> {
    set(client, &record.settings)?;
    let mut waiting = record.views.clone();
    // A view may read one that was replaced after it was made.
    loop {
        let (count, mut failed) = (waiting.len(), Vec::new());
        for view in waiting {
            let made = Box::pin(make(client, &view)).await;
            match made {
                Ok(()) => {}
                Err(fault) if fault.class == ErrorClass::Unavailable => return Err(fault),
                Err(_) => failed.push(view),
            }
        }
        waiting = failed;
        if waiting.len() == count {
            break;
        }
    }
    client.configure(OpType::Unset(Unset { keys: vec![TIME_ZONE.to_owned()] }))?;
    set(client, &record.settings)?;
    client.session.set_role(record.role.clone());
    client.set_schema(&record.schema)?;
    client.set_engine_zone(&record.time_zone)?;
    let mut lost = record.left_out.clone();
    lost.extend(waiting.iter().map(|view| view_words(&view.name)));
    client.lose(lost);
    Ok(())
}

async fn make(client: &Client, view: &View) -> Result<(), Fault> {
    set(client, &BTreeMap::from([(TIME_ZONE.to_owned(), view.time_zone.clone())]))?;
    // The next change of settings puts the mode of the session back.
    client.set_engine_ansi(!view.is_legacy)?;
    client.set_schema(&view.schema)?;
    Box::pin(answers::make_again(client, view)).await
}

fn set(client: &Client, settings: &BTreeMap<String, String>) -> Result<(), Fault> {
    let pairs = settings.iter().map(|(key, value)| KeyValue { key: key.clone(), value: Some(value.clone()) });
    client.configure(OpType::Set(Set { pairs: pairs.collect(), ..Set::default() })).map(drop)
}

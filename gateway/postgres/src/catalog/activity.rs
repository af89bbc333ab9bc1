//! `pg_stat_activity`, and the functions that end what another connection does. Edge: interrupts statements.

use std::sync::Arc;

use arrow::array::{BooleanArray, RecordBatch};
use arrow::datatypes::DataType;
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use lake_gateway_base::interrupts::Interrupts;

use super::backends::{Activity, Backend};
use super::columns::{maybe_numbers, maybe_texts, numbers, texts, timestamps, view};
use super::facts::Facts;
use super::roles::role_id;
use super::udf::{failure, number, volatile_function};

const PG_STAT_ACTIVITY: &str = "datid:oid=5 datname:name pid:int4 leader_pid:int4 usesysid:oid usename:name \
    application_name:text client_addr:inet client_hostname:text client_port:int4 backend_start:timestamptz \
    xact_start:timestamptz query_start:timestamptz state_change:timestamptz wait_event_type:text wait_event:text state:text \
    backend_xid:xid backend_xmin:xid query_id:int8 query:text backend_type:text";

/// All connections of this gateway. Of those of other users there are only the names.
pub(super) fn pg_stat_activity(facts: &Facts) -> Result<RecordBatch> {
    let backends = facts.backends.all();
    let activities: Vec<Activity> = backends.iter().map(|backend| backend.activity()).collect();
    let shown = backends.iter().zip(&activities);
    let shown: Vec<Option<(&Arc<Backend>, &Activity)>> =
        shown.map(|both| facts.controls(both.0).then_some(both)).collect();
    let time = |of: fn(&Backend, &Activity) -> Option<i64>| {
        timestamps(shown.iter().map(|both| both.and_then(|(backend, activity)| of(backend, activity))))
    };
    let addresses = || shown.iter().map(|both| both.and_then(|(backend, _)| backend.identity.address));
    let while_idle = |text| {
        maybe_texts(shown.iter().map(|both| both.filter(|(_, activity)| activity.state != "active").map(|_| text)))
    };
    let queries = shown.iter().map(|both| both.map_or("<insufficient privilege>", |(_, activity)| &activity.query));
    let given = vec![
        ("datname", texts(backends.iter().map(|backend| &backend.identity.database))),
        ("pid", numbers(backends.iter().map(|backend| backend.identity.process))),
        ("usesysid", numbers(backends.iter().map(|backend| role_id(&backend.identity.user)))),
        ("usename", texts(backends.iter().map(|backend| &backend.identity.user))),
        ("application_name", texts(activities.iter().map(|activity| &activity.application))),
        ("client_addr", maybe_texts(addresses().map(|address| Some(address?.ip().to_canonical().to_string())))),
        ("client_port", maybe_numbers(addresses().map(|address| Some(address?.port().into())))),
        ("backend_start", time(|backend, _| Some(backend.started))),
        ("xact_start", time(|_, activity| activity.transaction_start)),
        ("query_start", time(|_, activity| activity.query_start)),
        ("state_change", time(|_, activity| Some(activity.state_change))),
        ("wait_event_type", while_idle("Client")),
        ("wait_event", while_idle("ClientRead")),
        ("state", maybe_texts(shown.iter().map(|both| both.map(|(_, activity)| activity.state)))),
        ("query", texts(queries)),
        ("backend_type", maybe_texts(shown.iter().map(|both| both.map(|_| "client backend")))),
    ];
    view(PG_STAT_ACTIVITY, &given)
}

pub(super) fn functions(facts: &Arc<Facts>) -> [ScalarUDF; 2] {
    [signal("pg_cancel_backend", facts, Interrupts::cancel), signal("pg_terminate_backend", facts, Interrupts::end)]
}

/// Gives whether there is a connection with the process id.
fn signal(name: &'static str, facts: &Arc<Facts>, send: fn(&Interrupts)) -> ScalarUDF {
    let facts = facts.clone();
    volatile_function(name, DataType::Boolean, move |arguments, rows| {
        if arguments.len() != 1 {
            return Err(failure("0A000", format!("{name} takes only a process id: poll pg_stat_activity to wait")));
        }
        let signal = |process: i32| match facts.backends.find(process) {
            None => Ok(false),
            Some(other) if facts.controls(&other) => {
                send(&other.interrupts);
                Ok(true)
            }
            Some(_) => Err(failure("42501", format!("process {process} is another user's: ask an administrator"))),
        };
        let processes = number(arguments, 0, rows)?;
        let sent = processes.iter().map(|process| process.map(signal).transpose());
        Ok(Arc::new(sent.collect::<Result<BooleanArray>>()?))
    })
}

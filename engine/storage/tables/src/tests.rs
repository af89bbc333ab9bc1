//! Delta tables in whole sessions, and with the codec of the cluster.

mod cached_queries;
#[path = "../../delta/src/tests/fixture.rs"]
mod fixture;
mod scan_filters;

use lake_engine_delta::scan::exact_filter;
use lake_engine_delta::{
    Change, CommitOutcome, CommitRequest, DeltaTable, DeltaTableProvider, NewTable, Snapshot, WriteSpec, Written,
    commit, plan_gathered_write,
};
use lake_engine_session::codec::{codec, decode_plan, encode_plan};
use lake_engine_session::session;

pub(crate) use self::fixture::{Lake, lake, request};

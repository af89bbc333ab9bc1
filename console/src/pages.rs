//! The pages of masters: functions from records to HTML. Pure.
//!
//! Each page is a function from values to a [`Page`]; [`Page::document`] puts head and navigation around it. Those of a gateway
//! are in [`gateway`]. Rooms:
//! `html` (pieces that escape), `link` (where pages are), `asked` (what stands behind the `?`), `frame` (what is around
//! every page) with `navigation`, `state` (colours and signs of states), `layout` and `draw` (graphs and charts as SVG), and one room per
//! page.
//!
//! Never here: where values come from, and clocks. Nothing is written into a page that its content security policy would
//! not let take effect: places and lengths are attributes of SVG, never styles.

mod application;
mod asked;
mod assets;
mod cluster;
mod draw;
mod environment;
#[cfg(test)]
mod fixture;
mod frame;
pub mod gateway;
mod history;
mod html;
mod job;
mod job_text;
mod jobs;
mod layout;
mod link;
mod logs;
mod navigation;
mod page_header;
mod plan;
mod query;
mod schedules;
mod search;
mod sign_in;
#[cfg(test)]
mod sound;
mod spent;
mod sql_text;
mod state;
mod tables;
mod worker;

pub use lake_assets::Asset;

pub use self::application::{Application, OUTPUT_BYTES, TOKEN_FIELD, Wanted as WantedSteps, application};
pub use self::asked::{Asked, Bad};
pub use self::assets::assets;
pub use self::cluster::{
    ALERTS_SHOWN, Active, Cluster, ENDED_SHOWN, MasterLine, OpenCaller, SHOWN, Sample, cluster, overview,
};
pub use self::environment::{Daemon, environment};
pub use self::frame::{Page, bad, missing, refused, without_gateway};
pub use self::history::{History, Wanted as WantedHistory, history};
pub use self::job::{Job, RUNS, Wanted as WantedJob, job};
pub use self::jobs::{Jobs, jobs};
pub use self::link::{job as path_of_job, route};
pub use self::logs::{Logs, TAIL_BYTES, Tail, logs, offset_of, stream_of};
pub use self::navigation::Site;
pub use self::page_header::PageHeader;
pub use self::query::{Query, Wanted as WantedAttempts, query};
pub use self::schedules::{Scheduled, schedules};
pub use self::search::{MAX_RUNS_FOUND, Search, search, search_text, warehouse};
pub use self::sign_in::{BACK_FIELD, LINK_FIELD, SIGN_IN_FIELD, after_sign_in, sign_in};
pub use self::tables::{GatewayPart, Wanted as WantedTables, WantedLineage, WantedTable, lineage, table, tables};
pub use self::worker::{RunningAttempt, Worker, running_on, worker};
pub use crate::secret::shown_value;

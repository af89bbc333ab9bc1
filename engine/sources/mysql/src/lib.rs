//! MySQL and MariaDB: their driver and their types. The plan node, ranges and filters are those of `lake_engine_database`.
//!
//! These servers cannot share a snapshot between connections. So each range of a relation has the rows of the time at
//! which its own statement began.
//!
//! Rooms: `session`, `provider`, `scan` (edge); `options`, `types`, `decode`, `encode`, `filter`, `ranges`, `errors` (pure).
//! Never here: when rows are written, and into which table.

mod decode;
pub mod encode;
mod errors;
mod filter;
mod options;
mod provider;
mod ranges;
mod scan;
mod session;
mod types;

pub use self::options::{Options, Place};
pub use self::provider::MysqlProvider;
pub use self::scan::{MysqlScan, MysqlScanExec};
pub use self::session::Session;
pub use self::types::Typing;

/// What a session is opened for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// The server refuses changes.
    Read,
    /// Errors have the codes of exports.
    Write,
}

/// `` `name` ``, with inner backticks doubled.
pub fn identifier(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// A string constant that means the same under every `sql_mode`.
pub fn literal(text: &str) -> String {
    if text.bytes().all(|byte| byte.is_ascii_graphic() && !b"'\\".contains(&byte) || byte == b' ') {
        return format!("'{text}'");
    }
    let digits: String = text.bytes().map(|byte| format!("{byte:02x}")).collect();
    format!("_utf8mb4 x'{digits}'")
}

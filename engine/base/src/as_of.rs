//! A version, a time or a pin, as a query or a job names it. Pure.

use lake_job::{AsOf, PinName};

use crate::Result;
use crate::zone::Zone;

/// What is read in place of the newest version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wanted {
    /// The version with this number.
    Version(i64),
    /// The newest one at this moment, in milliseconds since the epoch.
    At(i64),
    /// The one that is kept under this name.
    Pin(PinName),
}

impl Wanted {
    /// What people ask for. Times without an offset are in `time_zone`, which is UTC where none is given.
    ///
    /// # Errors
    /// When there is no such zone.
    pub fn of(as_of: AsOf, time_zone: Option<&str>) -> Result<Self> {
        let at = |micros: i64| Self::At(micros.div_euclid(1000));
        Ok(match as_of {
            AsOf::Version(version) => Self::Version(version),
            AsOf::Pin(name) => Self::Pin(name),
            AsOf::Instant(instant) => at(instant),
            AsOf::Time(local) => at(time_zone.map_or(Ok(Zone::UTC), Zone::named)?.instant(local)),
        })
    }
}

//! The names of the IANA database of time zones. Pure.

use chrono::{DateTime, Offset as _, TimeZone as _};
use chrono_tz::{OffsetComponents as _, TZ_VARIANTS, Tz};

/// How the clocks of a zone stand at some time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ZoneOffset {
    pub name: &'static str,
    pub abbreviation: String,
    /// East of Greenwich.
    pub seconds: i32,
    pub is_daylight_saving: bool,
}

/// The name as the database spells it, for one in any case.
pub fn zone_name(name: &str) -> Option<&'static str> {
    TZ_VARIANTS.iter().map(|zone| zone.name()).find(|known| known.eq_ignore_ascii_case(name))
}

/// All zones at a timestamp in microseconds since 1970.
pub fn zone_offsets(micros: i64) -> Vec<ZoneOffset> {
    let time = DateTime::from_timestamp_micros(micros).unwrap_or_default().naive_utc();
    let at_time = |zone: &Tz| {
        let offset = zone.offset_from_utc_datetime(&time);
        ZoneOffset {
            name: zone.name(),
            abbreviation: offset.to_string(),
            seconds: offset.fix().local_minus_utc(),
            is_daylight_saving: !offset.dst_offset().is_zero(),
        }
    };
    TZ_VARIANTS.iter().map(at_time).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_zone_is_found_in_any_case_and_has_the_offset_of_the_season() {
        let july = zone_offsets(1_751_371_200_000_000);
        let vienna = july.iter().find(|zone| Some(zone.name) == zone_name("europe/VIENNA")).unwrap();
        assert_eq!((vienna.abbreviation.as_str(), vienna.seconds, vienna.is_daylight_saving), ("CEST", 7_200, true));
    }
}

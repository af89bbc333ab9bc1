//! What the letter `z` of a pattern stands for: `CEST`, `Central European Summer Time`. Pure.
//!
//! The database of time zones that Arrow has does not give these names, so they are known of the zones here alone.

use lake_engine_base::zone::Zone;

const EUROPE: &str = "Europe/Paris Europe/Amsterdam Europe/Berlin Europe/Brussels Europe/Budapest Europe/Copenhagen \
    Europe/Madrid Europe/Oslo Europe/Prague Europe/Rome Europe/Stockholm Europe/Vienna Europe/Warsaw Europe/Zurich";
const EASTERN_EUROPE: &str = "Europe/Bucharest Europe/Athens Europe/Helsinki Europe/Kyiv";

/// Zones, the minutes that their clocks are ahead of UTC, and the short and long name of that time. A name that is read
/// means the first zone that has it, whatever the season.
const NAMES: [(&str, i32, &str, &str); 30] = [
    ("UTC Etc/UTC", 0, "UTC", "Coordinated Universal Time"),
    ("GMT Europe/London Europe/Dublin", 0, "GMT", "Greenwich Mean Time"),
    ("Europe/London", 60, "BST", "British Summer Time"),
    ("Europe/Lisbon", 0, "WET", "Western European Standard Time"),
    ("Europe/Lisbon", 60, "WEST", "Western European Summer Time"),
    (EUROPE, 60, "CET", "Central European Standard Time"),
    (EUROPE, 120, "CEST", "Central European Summer Time"),
    (EASTERN_EUROPE, 120, "EET", "Eastern European Standard Time"),
    (EASTERN_EUROPE, 180, "EEST", "Eastern European Summer Time"),
    ("Europe/Moscow", 180, "MSK", "Moscow Standard Time"),
    ("America/New_York America/Toronto", -300, "EST", "Eastern Standard Time"),
    ("America/New_York America/Toronto", -240, "EDT", "Eastern Daylight Time"),
    ("America/Chicago", -360, "CST", "Central Standard Time"),
    ("America/Chicago", -300, "CDT", "Central Daylight Time"),
    ("America/Denver America/Phoenix", -420, "MST", "Mountain Standard Time"),
    ("America/Denver", -360, "MDT", "Mountain Daylight Time"),
    ("America/Los_Angeles America/Vancouver", -480, "PST", "Pacific Standard Time"),
    ("America/Los_Angeles America/Vancouver", -420, "PDT", "Pacific Daylight Time"),
    ("America/Sao_Paulo", -180, "BRT", "Brasilia Standard Time"),
    ("Asia/Kolkata", 330, "IST", "India Standard Time"),
    ("Europe/Dublin", 60, "IST", "Irish Standard Time"),
    ("Asia/Shanghai", 480, "CST", "China Standard Time"),
    ("Asia/Singapore", 480, "SGT", "Singapore Standard Time"),
    ("Asia/Hong_Kong", 480, "HKT", "Hong Kong Standard Time"),
    ("Asia/Tokyo", 540, "JST", "Japan Standard Time"),
    ("Asia/Seoul", 540, "KST", "Korean Standard Time"),
    ("Australia/Sydney Australia/Melbourne", 600, "AEST", "Australian Eastern Standard Time"),
    ("Australia/Sydney Australia/Melbourne", 660, "AEDT", "Australian Eastern Daylight Time"),
    ("Pacific/Auckland", 720, "NZST", "New Zealand Standard Time"),
    ("Pacific/Auckland", 780, "NZDT", "New Zealand Daylight Time"),
];

/// Java reads these as zones on other continents.
const AMBIGUOUS: [&str; 2] = ["BST", "IST"];

/// The short and the long name of a zone's time at a moment. Those of an offset are the offset.
pub(super) fn names(zone: &Zone, instant: i64) -> Option<(String, String)> {
    let (id, minutes) = (zone.to_string(), zone.offset(instant) / 60);
    if id.starts_with(['+', '-']) {
        return Some((id.clone(), id));
    }
    let found = NAMES.iter().find(|(zones, ahead, ..)| *ahead == minutes && zones.split(' ').any(|zone| zone == id));
    found.map(|(_, _, short, long)| ((*short).to_owned(), (*long).to_owned()))
}

/// The zone that a text names.
pub(super) fn find(name: &str) -> Option<Zone> {
    if AMBIGUOUS.contains(&name) {
        return None;
    }
    let known = NAMES.iter().find(|(_, _, short, _)| *short == name).and_then(|(zones, ..)| zones.split(' ').next());
    Zone::find(known.unwrap_or(name))
}

//! Time zones: their names, and their offsets at a timestamp or at a local time. Pure.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use chrono::{DateTime, Offset, TimeZone};
use chrono_tz::{OffsetComponents, OffsetName, TZ_VARIANTS, Tz, TzOffset};

use crate::calendar::{Civil, DAY, SECOND, days_from_date, days_in_month, iso_weekday};
use crate::digits::write_offset;
use crate::error::{Error, Result};

const DAY_SECONDS: i64 = DAY / SECOND;
/// The last year for which `chrono_tz` has transitions.
const LAST_YEAR: i64 = 2099;
const END_OF_TABLE: i64 = 4_102_444_800;
/// In the 17th century, before any transition.
const START_OF_TABLE: i64 = -10_000_000_000;

/// Minutes east of Greenwich, and the abbreviations that mean them.
const ABBREVIATIONS: [(i32, &str); 34] = [
    (-600, "hst taht"),
    (-540, "akst"),
    (-480, "akdt pst"),
    (-420, "mst pdt"),
    (-360, "cst mdt"),
    (-300, "act cdt cot est pet"),
    (-240, "ast bot edt"),
    (-210, "nft nst"),
    (-180, "adt brt clst pmst pyst uyt wgt"),
    (-150, "ndt"),
    (-120, "brst fnt pmdt uyst wgst"),
    (-60, "azot egt"),
    (0, "azost egst gmt uct ut utc wet z zulu"),
    (60, "bst cet met mez wat wetdst"),
    (120, "bdst cest cetdst eet ist mest mesz metdst sast"),
    (180, "eat eest eetdst fet idt"),
    (210, "irt"),
    (240, "msd mut ret sct"),
    (270, "aft"),
    (300, "mvt pkt tjt uzt"),
    (345, "npt"),
    (360, "almt bdt btt pkst"),
    (390, "mmt"),
    (420, "cxt ict wast"),
    (480, "awst bnt cct hkt myt pht"),
    (540, "awsst jst kst pwt"),
    (570, "acst cast"),
    (600, "aest kdt pgt"),
    (630, "acdt acsst cadt lhst"),
    (660, "aedt aesst vut"),
    (720, "fjt nzst nzt"),
    (765, "chast"),
    (780, "fjst nzdt tot"),
    (825, "chadt"),
];

/// Abbreviations whose offset has changed, and the zone that they follow.
const CHANGING_ABBREVIATIONS: [(&str, Rule); 14] = [
    ("art", Rule::Named(Tz::America__Argentina__Buenos_Aires)),
    ("azt", Rule::Named(Tz::Asia__Baku)),
    ("clt", Rule::Named(Tz::America__Santiago)),
    ("get", Rule::Named(Tz::Asia__Tbilisi)),
    ("irkt", Rule::Named(Tz::Asia__Irkutsk)),
    ("krat", Rule::Named(Tz::Asia__Krasnoyarsk)),
    ("msk", Rule::Standard(Tz::Europe__Moscow)),
    ("novt", Rule::Named(Tz::Asia__Novosibirsk)),
    ("omst", Rule::Named(Tz::Asia__Omsk)),
    ("pyt", Rule::Named(Tz::America__Asuncion)),
    ("sgt", Rule::Named(Tz::Asia__Singapore)),
    ("vet", Rule::Named(Tz::America__Caracas)),
    ("vlat", Rule::Named(Tz::Asia__Vladivostok)),
    ("yakt", Rule::Named(Tz::Asia__Yakutsk)),
];

static RULES_BY_ABBREVIATION: LazyLock<BTreeMap<&str, Rule>> = LazyLock::new(|| {
    let fixed = ABBREVIATIONS
        .into_iter()
        .flat_map(|(minutes, names)| names.split(' ').map(move |name| (name, Rule::Fixed(minutes * 60))));
    fixed.chain(CHANGING_ABBREVIATIONS).collect()
});

static ZONES_BY_NAME: LazyLock<BTreeMap<String, Tz>> =
    LazyLock::new(|| TZ_VARIANTS.iter().map(|zone| (zone.name().to_ascii_lowercase(), *zone)).collect());

/// The default is UTC.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Zone(Rule);

/// Offsets are seconds east of Greenwich.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Rule {
    #[default]
    Utc,
    Fixed(i32),
    Named(Tz),
    /// Without its daylight saving time.
    Standard(Tz),
    /// Of POSIX, such as `AAA5BBB`. It changes on the days on which the United States do.
    Seasonal {
        standard: i32,
        daylight: i32,
    },
}

impl Zone {
    /// The zone of a session as Arrow writes it: a name of the IANA database, or `+01:00` for one hour east.
    pub fn from_setting(name: &str) -> Result<Self> {
        let found = match name {
            "UTC" | "+00:00" => Some(Self::default()),
            _ if name.starts_with(['+', '-']) => {
                let is_compact = name.len() == 5 && !name.contains(':');
                let parted =
                    name.split_at_checked(3).filter(|_| is_compact).map(|(hours, rest)| format!("{hours}:{rest}"));
                let offset = posix_offset(parted.as_deref().unwrap_or(name));
                offset.filter(|(_, rest)| rest.is_empty()).map(|(offset, _)| Self::fixed(-offset))
            }
            _ => name.parse().ok().map(|zone| Self(Rule::Named(zone))).or_else(|| Self::from_iana_name(name)),
        };
        found.ok_or_else(|| unknown_zone(name))
    }

    /// Seconds that clocks are ahead of UTC at a timestamp.
    pub fn offset(self, micros: i64) -> i32 {
        self.offset_at_second(micros.div_euclid(SECOND))
    }

    pub(crate) fn fixed(offset: i32) -> Self {
        Self(Rule::Fixed(offset))
    }

    /// The argument of a function: an abbreviation, or what [`Self::from_name`] takes.
    pub(crate) fn parse(name: &str) -> Result<Self> {
        let found = Self::from_abbreviation(&name.to_ascii_lowercase()).or_else(|| Self::from_name(name));
        found.ok_or_else(|| unknown_zone(name))
    }

    /// `name` is in lower case.
    pub(crate) fn from_abbreviation(name: &str) -> Option<Self> {
        RULES_BY_ABBREVIATION.get(name).copied().map(Self)
    }

    /// A name of the IANA database, or a zone of POSIX, where `UTC+3` is three hours west.
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        Self::from_iana_name(name).or_else(|| posix_rule(name).map(Self))
    }

    fn from_iana_name(name: &str) -> Option<Self> {
        ZONES_BY_NAME.get(&name.to_ascii_lowercase()).map(|zone| Self(Rule::Named(*zone)))
    }

    /// The offset, if it has always been the same.
    pub(crate) fn constant_offset(self) -> Option<i32> {
        let first = self.offset_at_second(START_OF_TABLE);
        let later = [END_OF_TABLE - 1, END_OF_TABLE - 180 * DAY_SECONDS];
        later.into_iter().all(|second| self.offset_at_second(second) == first).then_some(first)
    }

    /// The whole zone, for an abbreviation that follows its standard time.
    pub(crate) fn with_daylight(self) -> Self {
        if let Rule::Standard(zone) = self.0 { Self(Rule::Named(zone)) } else { self }
    }

    pub(crate) fn to_civil(self, micros: i64) -> Civil {
        Civil::from_micros(micros, self.offset(micros))
    }

    /// A local time that was skipped has the offset from before the change, and one that was repeated has the one after it.
    pub(crate) fn to_timestamp(self, local: Civil) -> Result<i64> {
        if let Rule::Standard(_) = self.0 {
            return local.at_offset(self.offset(self.with_daylight().to_timestamp(local)?));
        }
        let second = local.days() * DAY_SECONDS + local.time.div_euclid(SECOND);
        let (before, after) =
            (self.offset_at_second(second - DAY_SECONDS), self.offset_at_second(second + DAY_SECONDS));
        let is_after = before == after || self.offset_at_second(second - i64::from(after)) == after;
        local.at_offset(if is_after { after } else { before })
    }

    /// Such as `CEST`, or `+04` where the zone has no letters.
    pub(crate) fn abbreviation(self, micros: i64) -> String {
        let period = match self.0 {
            Rule::Utc => return "UTC".to_owned(),
            Rule::Named(zone) => period_at(zone, micros.div_euclid(SECOND)),
            Rule::Fixed(_) | Rule::Standard(_) | Rule::Seasonal { .. } => None,
        };
        if let Some(letters) = period.as_ref().and_then(OffsetName::abbreviation) {
            return letters.to_owned();
        }
        let mut digits = String::new();
        write_offset(self.offset(micros), &mut digits);
        if period.is_some() { digits.replace(':', "") } else { digits }
    }

    fn offset_at_second(self, second: i64) -> i32 {
        match self.0 {
            Rule::Utc => 0,
            Rule::Fixed(offset) => offset,
            Rule::Named(zone) => period_at(zone, second).map_or(0, |period| period.fix().local_minus_utc()),
            Rule::Standard(zone) => {
                // Before 2001 the abbreviation means what it meant then, also in years in which the zone had another.
                let standard = period_at(zone, second.max(1_000_000_000)).map(|period| period.base_utc_offset());
                standard.and_then(|offset| i32::try_from(offset.num_seconds()).ok()).unwrap_or_default()
            }
            Rule::Seasonal { standard, daylight } => {
                let year = Civil::from_days(second.div_euclid(DAY_SECONDS)).year;
                let change = |month, first_day, offset: i32| {
                    let first = days_from_date(year, month, first_day);
                    (first + 7 - iso_weekday(first)) * DAY_SECONDS + 7200 - i64::from(offset)
                };
                if (change(3, 8, standard)..change(11, 1, daylight)).contains(&second) { daylight } else { standard }
            }
        }
    }
}

pub(crate) fn unknown_zone(name: &str) -> Error {
    Error::invalid_parameter(format!("time zone \"{name}\" not recognized"))
}

/// After the end of the table, a year has the transitions of the last one with the same calendar.
fn period_at(zone: Tz, second: i64) -> Option<TzOffset> {
    let look_up = |second| Some(zone.offset_from_utc_datetime(&DateTime::from_timestamp(second, 0)?.naive_utc()));
    if second < END_OF_TABLE {
        return look_up(second.max(START_OF_TABLE));
    }
    let winter = look_up(END_OF_TABLE - 1)?;
    if winter == look_up(END_OF_TABLE - 180 * DAY_SECONDS)? {
        return Some(winter);
    }
    let year = Civil::from_days(second.div_euclid(DAY_SECONDS)).year;
    let calendar = |year| (iso_weekday(days_from_date(year, 1, 1)), days_in_month(year, 2));
    let twin = (LAST_YEAR - 27..=LAST_YEAR).rev().find(|twin| calendar(*twin) == calendar(year))?;
    look_up(second - (days_from_date(year, 1, 1) - days_from_date(twin, 1, 1)) * DAY_SECONDS)
}

fn posix_rule(text: &str) -> Option<Rule> {
    let (standard, rest) = posix_offset(skip_posix_name(text)?)?;
    if rest.is_empty() {
        return Some(Rule::Fixed(standard));
    }
    let (daylight, rest) = match skip_posix_name(rest).filter(|after| after.len() < rest.len())? {
        "" => (standard + 3600, ""),
        offset => posix_offset(offset)?,
    };
    rest.is_empty().then_some(Rule::Seasonal { standard, daylight })
}

fn skip_posix_name(text: &str) -> Option<&str> {
    match text.strip_prefix('<') {
        Some(quoted) => quoted.split_once('>').map(|(_, rest)| rest),
        None => Some(text.trim_start_matches(|own: char| !own.is_ascii_digit() && !matches!(own, '+' | '-' | ','))),
    }
}

/// Reads `[+-]h[:m[:s]]` west of Greenwich. Gives the seconds east of it, and the rest of the text.
fn posix_offset(text: &str) -> Option<(i32, &str)> {
    let mut rest = text.strip_prefix(['+', '-']).unwrap_or(text);
    let mut seconds = 0;
    for (unit, greatest) in [(3600, 167), (60, 59), (1, 60)] {
        let Some(part) = (if unit == 3600 { Some(rest) } else { rest.strip_prefix(':') }) else { break };
        rest = part.trim_start_matches(|own: char| own.is_ascii_digit());
        seconds += unit * part.strip_suffix(rest)?.parse::<i32>().ok().filter(|number| *number <= greatest)?;
    }
    Some((if text.starts_with('-') { seconds } else { -seconds }, rest))
}

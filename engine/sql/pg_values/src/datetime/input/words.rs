//! The keywords in the text of a date or time. Pure.

use crate::calendar::{MONTHS, WEEKDAYS};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Word {
    Month(i64),
    Weekday,
    Meridiem {
        is_pm: bool,
    },
    Era {
        is_bc: bool,
    },
    Now,
    /// So many days after today.
    Today(i64),
    /// Midnight in UTC.
    Zeros,
    Special(Special),
    /// One hour more than the zone's offset.
    Daylight,
    Label(Label),
    Noise,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Special {
    Epoch,
    Infinity,
    NegativeInfinity,
}

/// Says what the next number is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Label {
    Year,
    Month,
    Day,
    Hour,
    Minute,
    Second,
    Julian,
    Time,
}

impl Word {
    /// `word` is in lower case.
    pub(super) fn parse(word: &str) -> Option<Self> {
        let is_name = |name: &str| {
            word.eq_ignore_ascii_case(name) || name.get(..3).is_some_and(|own| word.eq_ignore_ascii_case(own))
        };
        Some(match word {
            "t" => Self::Label(Label::Time),
            "y" => Self::Label(Label::Year),
            "m" => Self::Label(Label::Month),
            "d" => Self::Label(Label::Day),
            "h" => Self::Label(Label::Hour),
            "mm" => Self::Label(Label::Minute),
            "s" => Self::Label(Label::Second),
            "j" | "jd" | "julian" => Self::Label(Label::Julian),
            "am" | "pm" => Self::Meridiem { is_pm: word == "pm" },
            "ad" | "bc" => Self::Era { is_bc: word == "bc" },
            "now" => Self::Now,
            "yesterday" => Self::Today(-1),
            "today" => Self::Today(0),
            "tomorrow" => Self::Today(1),
            "allballs" => Self::Zeros,
            "epoch" => Self::Special(Special::Epoch),
            "infinity" => Self::Special(Special::Infinity),
            "dst" => Self::Daylight,
            "at" | "on" => Self::Noise,
            "sept" => Self::Month(9),
            "tues" | "weds" | "thur" | "thurs" => Self::Weekday,
            _ if WEEKDAYS.into_iter().any(is_name) => Self::Weekday,
            _ => Self::Month((1..).zip(MONTHS).find(|(_, name)| is_name(name))?.0),
        })
    }
}

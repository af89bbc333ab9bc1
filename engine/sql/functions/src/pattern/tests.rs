//! Offsets are read as Spark reads them, and the short ways of reading and writing give what the long ones do.

use chrono::DateTime;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;

use super::*;

const PIECES: [&str; 16] =
    ["yyyy", "MM", "dd", "HH", "mm", "ss", "S", "SSS", "SSSSSS", "-", "+", ":", " ", "'T'", "1", "ä"];
/// The microseconds of the years 0 to 9999.
const TIMES: std::ops::Range<i64> = -62_167_219_200_000_000..253_402_300_800_000_000;

fn formatted(pattern: &Pattern, time: i64) -> String {
    let mut text = String::new();
    pattern.write(time, &Zone::UTC, &mut text).unwrap();
    text
}

#[test]
fn common_patterns_are_read_by_their_layout() {
    for (pattern, text, micros) in [
        ("yyyy-MM-dd HH:mm:ss", "1970-01-02 00:00:01", 86_401_000_000),
        ("dd/MM/yyyy'T'HH:mm:ss.SSS", "01/01/1970T00:01:00.250", 60_250_000),
        ("yyyyMMdd", "19691231", -86_400_000_000),
    ] {
        assert_eq!(Pattern::new(pattern).unwrap().layout.unwrap().read(text), Some(micros), "{pattern}");
    }
}

#[test]
fn each_text_has_its_own_offset_which_leaves_the_clock_as_it_is() {
    let pattern = Pattern::new("ss Z").unwrap();
    let read = |text: &str| pattern.read(text, OnError::Fail).map(|(local, zone)| (local, zone.unwrap().instant(0)));
    let texts = ["00 +9900", "00 +0100", "00 -0200", "00 Z", "00 -00:00:15"];
    let instants = [None, Some(-3_600_000_000), Some(7_200_000_000), Some(0), Some(15_000_000)];
    assert_eq!(texts.map(read), instants.map(|instant| Some((0, instant?))));
}

/// The patterns by which Spark 4 reads each text, and the offset that it gives.
#[test]
fn an_offset_has_the_form_of_its_letters() {
    let legacy = TimeParserPolicy::Legacy { today: NaiveDate::default() }.prefix();
    let corrected = [
        ("z", "X XX XXX XXXX XXXXX ZZZZZ", 0),
        ("+0000", "X XX XXXX xx xxxx Z", 0),
        ("-03", "X x", -10_800),
        ("-0330", "X XX XXXX x xx xxxx Z", -12_600),
        ("-03:30", "XXX XXXXX xxx xxxxx ZZZZZ", -12_600),
        ("-033015", "XXXX xxxx", -12_615),
        ("-03:30:15", "XXXXX xxxxx ZZZZZ", -12_615),
        ("gmt", "ZZZZ O OOOO", 0),
        ("GMT+1:30", "O", 5400),
        ("GMT+01:30:15", "ZZZZ O OOOO", 5415),
    ];
    let invalid = ["-3", "+18:01", "+0360", "+010", "GMT+0130", "UTC", "Europe/Berlin", ""].map(|text| (text, "", 0));
    let of_legacy = [
        ("Z", "X XX XXX", 0),
        ("-03", "X", -10_800),
        ("+0100", "X XX Z z", 3600),
        ("+01:00", "X XXX", 3600),
        ("GMT+1:30", "Z z", 5400),
        ("PST", "Z z", -28_800),
        ("GMT+1", "", 0),
        ("+18:00", "", 0),
    ];
    for (prefix, all, cases) in [
        ("", "X XX XXX XXXX XXXXX x xx xxx xxxx xxxxx Z ZZZZ ZZZZZ O OOOO", [&corrected[..], &invalid].concat()),
        (&legacy, "X XX XXX Z z", of_legacy.to_vec()),
    ] {
        for (text, readers, seconds) in cases {
            for letters in all.split(' ') {
                let read = Pattern::new(&format!("{prefix}{letters}")).unwrap().read(text, OnError::Null);
                let offset = read.map(|(local, zone)| -zone.unwrap().instant(local) / 1_000_000);
                let expected = readers.split(' ').any(|reader| reader == letters).then_some(seconds);
                assert_eq!(offset, expected, "{text} by {prefix}{letters}");
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 10_000, rng_seed: RngSeed::Fixed(49), ..ProptestConfig::default() })]

    #[test]
    fn a_layout_reads_what_its_pattern_does(
        pieces in vec(select(PIECES.to_vec()), 1..7),
        time in TIMES,
        changes in vec((any::<Index>(), select("01369-+: ä".chars().collect::<Vec<_>>())), 0..3),
    ) {
        let Ok(mut pattern) = Pattern::new(&pieces.concat()) else { return Ok(()) };
        let mut text: Vec<char> = formatted(&pattern, time).chars().collect();
        for (at, character) in changes {
            *at.get_mut(&mut text) = character;
        }
        let text: String = text.into_iter().collect();
        let read = |pattern: &Pattern| pattern.read(&text, OnError::Null).map(|(local, _)| local);
        let with_layout = read(&pattern);
        pattern.layout = None;
        prop_assert_eq!(with_layout, read(&pattern), "{}", text);
    }

    #[test]
    fn a_layout_writes_what_its_pattern_does(pieces in vec(select(PIECES.to_vec()), 1..7), time in TIMES) {
        let Ok(mut pattern) = Pattern::new(&pieces.concat()) else { return Ok(()) };
        let with_layout = formatted(&pattern, time);
        pattern.layout = None;
        prop_assert_eq!(with_layout, formatted(&pattern, time));
    }

    #[test]
    fn numbers_and_names_are_written_as_chrono_writes_them(time in TIMES) {
        let pattern = Pattern::new("yyyy y yy MM M MMM MMMM dd d DDD E EEEE HH H hh mm m ss SSS SSSSSSSSS").unwrap();
        let format = "%Y %-Y %y %m %-m %b %B %d %-d %j %a %A %H %-H %I %M %-M %S %3f %9f";
        prop_assert_eq!(formatted(&pattern, time), DateTime::from_timestamp_micros(time).unwrap().format(format).to_string());
    }
}

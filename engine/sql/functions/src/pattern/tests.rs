//! The short ways of reading and writing give what the long ones do.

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
fn each_text_has_its_own_offset() {
    let pattern = Pattern::new("HH:mm Z").unwrap();
    let offset = |text: &str| Some(pattern.read(text)?.1?.offset(0));
    let texts = ["10:00 +9900", "10:00 +0100", "10:00 -0200", "10:00 +0100", "10:00 +9900"];
    assert_eq!(texts.map(offset), [None, Some(3600), Some(-7200), Some(3600), None]);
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
        let read = |pattern: &Pattern| pattern.read(&text).map(|(local, _)| local);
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

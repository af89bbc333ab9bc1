use super::*;
use crate::pages::fixture::{self, summary};
use crate::pages::sound::{ESCAPED, HOSTILE, assert_sound};

fn asked(pairs: &[(&str, &str)]) -> Result<Wanted, Bad> {
    Wanted::of(&fixture::asked(pairs))
}

#[test]
fn a_thousand_applications_are_listed_with_what_cannot_be_read() {
    let wanted = asked(&[("state", "failed"), ("state", "FAILED"), ("text", HOSTILE), ("limit", "1000")]).unwrap();
    assert_eq!(wanted.filter.states, [ApplicationState::Failed]);
    let applications = vec![summary("FAILED"); 1_000];
    let unreadable = [(HOSTILE.to_owned(), format!("damaged: {HOSTILE}"))];
    let shown =
        History { wanted: &wanted, applications: &applications, total: 2_500, unreadable: &unreadable, now_ms: 9_000 };
    let page = history(&shown).body.into_string();
    assert_sound(&page);
    assert!(page.contains(ESCAPED));
    for expected in [
        "1–1,000 of 2,500",
        "value=\"FAILED\" checked>",
        "1 min 04 s",
        "data-quality",
        "damaged: &lt;img",
        "limit=1000&amp;offset=1000\" rel=\"next\"",
        "Show all",
    ] {
        assert!(page.contains(expected), "{expected} is missing");
    }
    assert!(!page.contains("value=\"RUNNING\" checked"));
}

#[test]
fn an_empty_list_says_so() {
    let wanted = asked(&[]).unwrap();
    let page = history(&History { wanted: &wanted, applications: &[], total: 0, unreadable: &[], now_ms: 1 });
    let page = page.body.into_string();
    assert_sound(&page);
    assert!(page.contains("No run matches.") && !page.contains("cannot be read"), "{page}");
}

#[test]
fn states_that_are_none_are_refused() {
    let Err(Bad(why)) = asked(&[("state", "<b>")]) else { panic!("it is a state") };
    assert!(why.contains("expected RUNNING, SUBMITTED"), "{why}");
    assert!(asked(&[("offset", "-1")]).is_err() && asked(&[("limit", "5000")]).is_err());
}

#[test]
fn days_are_chosen_and_stay_when_the_list_is_turned() {
    let wanted = asked(&[("from", "2026-01-30"), ("until", "2026-01-31")]).unwrap();
    let (from_ms, until_ms) = (1_769_731_200_000, 1_769_904_000_000);
    assert_eq!((wanted.filter.from_ms, wanted.filter.until_ms), (from_ms, Some(until_ms)));
    let applications = vec![summary("FAILED"); 100];
    let shown = History { wanted: &wanted, applications: &applications, total: 101, unreadable: &[], now_ms: 9 };
    let page = history(&shown).body.into_string();
    assert_sound(&page);
    assert!(page.contains("?from=2026-01-30&amp;until=2026-01-31&amp;offset=100"), "{page}");
    assert!(page.contains("name=\"until\" value=\"2026-01-31\"") && page.contains("Show all"), "{page}");
    for wrong in ["yesterday", "2026-02-30", "1969-12-31"] {
        assert!(asked(&[("from", wrong)]).is_err(), "{wrong}");
    }
}

#[test]
fn days_begin_and_end_in_the_zone_of_the_reader() {
    let pairs = [("from", "2026-01-30"), ("until", "2026-01-31"), ("from_zone", "60"), ("until_zone", "-120")];
    let wanted = asked(&pairs).unwrap();
    let (from_ms, until_ms) = (1_769_731_200_000 - 3_600_000, 1_769_904_000_000 + 7_200_000);
    assert_eq!((wanted.filter.from_ms, wanted.filter.until_ms), (from_ms, Some(until_ms)));
    assert!(wanted.kept().contains(&("until_zone", "-120".to_owned())));
    for wrong in ["CET", "1.5", "9999", "-9223372036854775808"] {
        assert!(asked(&[("from_zone", wrong)]).is_err(), "{wrong}");
    }
}

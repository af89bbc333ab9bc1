//! Figures, moments, states and failures as people read them. Pure.

use lake_proto::{ErrorClass, Fault, quantity};

use super::{Html, element, text, under};
use crate::findings::duration;
use crate::pages::state::Mark;

/// Letters of a message in a list.
const MOST_LETTERS: usize = 200;

/// At most so many characters; an ellipsis stands for what is cut off.
pub(crate) fn cut(content: &str, most: usize) -> String {
    if content.chars().count() <= most {
        return content.to_owned();
    }
    let mut short: String = content.chars().take(most.saturating_sub(1)).collect();
    short.push('…');
    short
}

/// The name of a state as a coloured badge. The colour repeats what the word says.
pub(crate) fn badge(state: &str, (colour, _): Mark) -> Html {
    // A badge is calm by itself.
    let class = if colour == "calm" { "badge".to_owned() } else { format!("badge {colour}") };
    // NOT_RUN in words.
    element("span", &[("class", &class)], &[text(state.replace('_', " "))])
}

/// A sentence that is read first. Its sign says the same as its colour.
pub(crate) fn verdict((colour, sign): Mark, sentence: Html) -> Html {
    let sign = element("span", &[("aria-hidden", "true")], &[text(sign), text(" ")]);
    element("p", &[("class", &format!("verdict {colour}"))], &[sign, sentence])
}

/// A failure, with all that its reader needs.
pub(crate) fn failure(fault: &Fault) -> Html {
    let class = element("strong", &[], &[text(fault.class.name())]);
    let code = element("code", &[], &[text(&fault.code)]);
    let head = element("div", &[], &[class, text(" · "), code]);
    element("div", &[("class", "failure")], &[head, element("pre", &[], &[text(&fault.message)])])
}

/// Why something ended, beside what ended. A kill on request is no failure, so it is shown in soft colours.
pub(crate) fn cause(fault: &Fault) -> Html {
    if is_on_request(fault) { under("soft small wrap", text(&fault.message)) } else { failure(fault) }
}

/// Why something ended, for a list: the start of the message, with class and code below it.
pub(crate) fn reason(fault: &Fault) -> Html {
    let start = text(cut(fault.message.lines().next().unwrap_or_default(), MOST_LETTERS));
    if is_on_request(fault) {
        return under("soft", start);
    }
    [start, under("soft small", text(class_and_code(fault)))].into_iter().collect()
}

/// Whether a user asked for it.
pub(crate) fn is_on_request(fault: &Fault) -> bool {
    fault.class == ErrorClass::Cancelled
}

/// `data-quality · expectation`, where there is no room for the message.
pub(crate) fn class_and_code(fault: &Fault) -> String {
    format!("{} · {}", fault.class, fault.code)
}

/// How long something took; a dash for what has not begun.
pub(crate) fn elapsed(ms: u64) -> Html {
    if ms == 0 { dash() } else { nowrap(duration(ms)) }
}

/// `4.0 s ago`.
pub(crate) fn ago(at_ms: u64, now_ms: u64) -> String {
    format!("{} ago", duration(now_ms.saturating_sub(at_ms)))
}

/// `2026-11-21 09:30:12` in UTC, for programs too; a dash for 0.
pub(crate) fn instant(at_ms: u64) -> Html {
    let Some(at) = utc(at_ms) else { return dash() };
    let exact = at.format("%Y-%m-%dT%H:%M:%SZ").to_string();
    let shown = at.format("%Y-%m-%d %H:%M:%S").to_string();
    element("time", &[("datetime", &exact), ("class", "nowrap")], &[text(shown)])
}

fn utc(at_ms: u64) -> Option<chrono::DateTime<chrono::Utc>> {
    i64::try_from(at_ms).ok().filter(|at| *at > 0).and_then(chrono::DateTime::from_timestamp_millis)
}

/// An instant with its zone, where no column names it.
pub(crate) fn moment(at_ms: u64) -> Html {
    if at_ms == 0 { dash() } else { [instant(at_ms), text(" "), zone()].into_iter().collect() }
}

/// The zone of instants. The script puts the browser's in its place.
pub(crate) fn zone() -> Html {
    element("small", &[("class", "zone")], &[text("UTC")])
}

/// Text that stays on one line.
pub(crate) fn nowrap(content: impl AsRef<str>) -> Html {
    element("span", &[("class", "nowrap")], &[text(content)])
}

/// What is not known, or does not apply.
pub(crate) fn dash() -> Html {
    text("–")
}

/// `1,234,567`.
pub(crate) fn count(figure: impl TryInto<u64>) -> String {
    quantity::count(figure.try_into().unwrap_or(u64::MAX))
}

/// The same in a cell.
pub(crate) fn number(figure: impl TryInto<u64>) -> Html {
    text(count(figure))
}

/// `1.5 KiB` on one line.
pub(crate) fn quantity_of_bytes(figure: u64) -> Html {
    nowrap(quantity::bytes(figure))
}

/// What there is, or a dash.
pub(crate) fn optional<T>(figure: Option<T>, shown: impl FnOnce(T) -> Html) -> Html {
    figure.map_or_else(dash, shown)
}

/// `part` of `whole` in per cent: `0 %`, `< 0.1 %`, `12.3 %`, `100 %`.
pub(crate) fn share(part: u64, whole: u64) -> String {
    let tenths = u128::from(part) * 1_000 / u128::from(whole.max(1));
    match (part, tenths) {
        (0, _) => "0 %".to_owned(),
        (_, 0) => "< 0.1 %".to_owned(),
        (_, 1_000..) if part >= whole => "100 %".to_owned(),
        (_, tenths) => format!("{}.{} %", tenths / 10, tenths % 10),
    }
}

#[cfg(test)]
mod tests {
    use lake_proto::StepState;

    use super::*;
    use crate::pages::state::Marked;

    #[test]
    fn a_badge_has_a_class_for_its_colour_unless_it_is_calm() {
        let shown = [StepState::Running, StepState::NotRun, StepState::Killed]
            .map(|state| badge(state.name(), state.mark()).into_string());
        let expected = [
            "<span class=\"badge run\">RUNNING</span>",
            "<span class=\"badge\">NOT RUN</span>",
            "<span class=\"badge\">KILLED</span>",
        ];
        assert_eq!(shown, expected);
    }

    #[test]
    fn times_are_readable() {
        assert_eq!([duration(350), duration(125_000)], ["350 ms", "2 min 05 s"]);
        assert_eq!(instant(0), text("–"));
        let expected = "<time datetime=\"2026-11-21T09:30:12Z\" class=\"nowrap\">2026-11-21 09:30:12</time>";
        assert_eq!(instant(1_795_253_412_000).into_string(), expected);
        assert_eq!(instant(u64::MAX), text("–"));
        assert_eq!(ago(1_000, 5_000), "4.0 s ago");
    }

    #[test]
    fn a_kill_on_request_is_no_failure() {
        let killed = cause(&Fault::new(ErrorClass::Cancelled, "killed", "killed on <request>")).into_string();
        assert_eq!(killed, "<div class=\"soft small wrap\">killed on &lt;request&gt;</div>");
        let failed = cause(&Fault::new(ErrorClass::DataQuality, "expectation", "3 rows")).into_string();
        assert!(failed.contains("class=\"failure\""), "{failed}");
    }

    #[test]
    fn a_list_has_the_first_line_of_a_failure_and_its_code() {
        let shown = reason(&Fault::new(ErrorClass::InvalidJob, "sql", "no column <a>\nsecond")).into_string();
        assert_eq!(shown, "no column &lt;a&gt;<div class=\"soft small\">invalid-job · sql</div>");
    }

    #[test]
    fn shares_are_never_rounded_to_nothing_or_to_all() {
        let shares = [(0, 5), (1, 100_000), (123, 1_000), (9_999, 10_000), (5, 5), (3, 0)].map(|(a, b)| share(a, b));
        assert_eq!(shares, ["0 %", "< 0.1 %", "12.3 %", "99.9 %", "100 %", "100 %"]);
    }
}

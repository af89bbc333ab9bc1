use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

#[test]
fn a_thread_keeps_the_small_expressions_that_it_used_last() {
    let is_kept = |pattern: &str, regex: &Rc<JavaRegex>| Rc::ptr_eq(regex, &JavaRegex::compile(pattern).unwrap());
    let [used, unused, large] = ["a", "b", r"\pL{40}"].map(|pattern| JavaRegex::compile(pattern).unwrap());
    assert!(large.is_match(&"ä".repeat(40)).unwrap() && !is_kept(r"\pL{40}", &large));
    for number in 0..MAX_CACHED {
        assert!(JavaRegex::compile(&format!("^{number}$")).unwrap().is_match(&number.to_string()).unwrap());
        assert!(is_kept("a", &used));
    }
    assert!(!is_kept("b", &unused));
}

#[test]
fn a_search_ends_at_its_limit_of_steps() {
    let mut regex = Rc::into_inner(JavaRegex::new("^(a|aa|(?=a)a)+(?=b)", Regex::new).unwrap()).unwrap();
    // Without optimisation the real limit takes many seconds.
    regex.exact =
        fancy_regex::RegexBuilder::new(&regex.translation.exact).backtrack_limit(1_000).build().unwrap().into();
    let string = "a".repeat(60);
    let errors = [regex.is_match(&string).err(), regex.find(&string).err(), regex.extract(&string, 1).err()];
    assert!(
        errors.iter().all(|error| error.as_ref().is_some_and(|error| error.to_string().contains("too many steps")))
    );
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 500, rng_seed: RngSeed::Fixed(49), ..ProptestConfig::default() })]

    #[test]
    fn no_group_is_left_from_an_earlier_match(text in "[abä \n]{0,8}") {
        for pattern in ["(a)|(b)", "^(a)?(b)?", "(a*)(ä)?", "(?:(a)|b)+( )?$", "ab"] {
            let regex = JavaRegex::compile(pattern).unwrap();
            for group in 0..=regex.group_count() {
                let at = |start| {
                    let found = regex.exact().unwrap().captures_from_pos(text.as_str(), start).unwrap();
                    found.and_then(|own| own.get(group)).map_or("", |own| own.as_str())
                };
                prop_assert_eq!(regex.extract(&text, group).unwrap(), at(0));
                let mut found = Vec::new();
                regex.for_each_match(&text, |_, groups| found.push(groups.get(group, &text))).unwrap();
                prop_assert_eq!(found, regex.matches(&text).map(|own| at(own.unwrap().start)).collect::<Vec<_>>());
            }
        }
    }

    #[test]
    fn no_pattern_panics(pattern in r"([\[\](){}^$.*+?|&#<>=!:,ä-]|\\[0-9uxpPQEkcZ]?|[aimx1]){0,10}") {
        if let Ok(regex) = JavaRegex::compile(&pattern) {
            let _ = regex.for_each_match("aä1\r\n", |_, _| {});
        }
    }
}

#[test]
fn usual_anchors_need_no_backtracking_before_a_line_break() {
    let words = format!("{}!\n", "a".repeat(60));
    for (pattern, string, expected) in [
        (r"^(\w+\s?)*$", words.as_str(), None),
        (r"^\s+|\s+?$", "a\nb \r\n", Some(3..4)),
        (r"(?m)^(\w+\s?)*!$", &words, Some(0..61)),
    ] {
        let regex = JavaRegex::compile(pattern).unwrap();
        assert_eq!((regex.find(string).unwrap(), regex.exact.get().is_some()), (expected, false), "{pattern}");
    }
}

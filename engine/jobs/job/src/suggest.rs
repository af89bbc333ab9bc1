//! What a misspelt word was probably meant to be. Pure.

/// No name of a job is longer. Comparing two words takes time and memory by the product of their lengths.
const LONGEST: usize = 300;

/// The candidate that `found` is most probably a misspelling of.
pub fn closest<'a>(found: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<String> {
    const ENOUGH: f64 = 0.7;
    if found.len() > LONGEST {
        return None;
    }
    let found = found.to_lowercase();
    let mut best: Option<(f64, &str)> = None;
    for candidate in candidates.into_iter().filter(|candidate| candidate.len() <= LONGEST) {
        let candidate_lower = candidate.to_lowercase();
        let mut score = strsim::normalized_damerau_levenshtein(&found, &candidate_lower)
            .max(strsim::jaro_winkler(&found, &candidate_lower) - 0.15);
        // One slip is a large part of a short word.
        if score < ENOUGH && found.chars().count() >= 3 && strsim::damerau_levenshtein(&found, &candidate_lower) == 1 {
            score = ENOUGH;
        }
        if score >= ENOUGH && best.is_none_or(|(best_score, _)| score > best_score) {
            best = Some((score, candidate));
        }
    }
    best.map(|(_, candidate)| candidate.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn misspellings_find_their_word_and_strangers_find_none() {
        let keys = ["name", "from", "sql", "sql_file", "mode", "partition_by", "expect"];
        for (found, meant) in
            [("expct", "expect"), ("partitoin_by", "partition_by"), ("Mode", "mode"), ("nmae", "name"), ("sqk", "sql")]
        {
            assert_eq!(closest(found, keys).as_deref(), Some(meant), "{found}");
        }
        assert_eq!(closest("zzz", keys), None);
        let [name, long] = [LONGEST, LONGEST + 1].map(|length| "a".repeat(length));
        for (found, known) in [(&name, &long), (&long, &name)] {
            assert_eq!(closest(found, [known.as_str()]), None, "they are too long to be compared");
        }
    }
}

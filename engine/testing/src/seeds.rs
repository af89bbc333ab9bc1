//! Seeds and sizes of randomized tests.

use proptest::prelude::ProptestConfig;
use proptest::test_runner::RngSeed;

/// The number in a variable of the environment, by which a long run asks for more cases or others.
pub fn asked(variable: &str) -> Option<u32> {
    std::env::var(variable).ok().map(|number| number.parse().unwrap())
}

/// What chance begins with: `LAKE_SEED`, or 1.
pub fn seed() -> u64 {
    asked("LAKE_SEED").unwrap_or(1).into()
}

/// How many random histories a test goes through: `LAKE_HISTORIES`, or few.
pub fn histories() -> ProptestConfig {
    let cases = asked("LAKE_HISTORIES").unwrap_or(2000);
    ProptestConfig { rng_seed: RngSeed::Fixed(seed()), ..ProptestConfig::with_cases(cases) }
}

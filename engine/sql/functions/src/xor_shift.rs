//! Spark's random numbers: those that `rand(seed)` gives in one partition. Pure.
//!
//! The generator is Marsaglia's xorshift (2003) with 64 bits. Its state is made of the seed by MurmurHash3, twice.

/// What the first hash begins with.
const START: u32 = 0x3c07_4a61;
const LETTERS: &[u8; 62] = b"0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";

/// Spark's `XORShiftRandom`.
#[derive(Debug, Clone)]
pub struct XorShift {
    state: u64,
    /// Normal numbers are made by twos.
    other: Option<f64>,
}

impl XorShift {
    /// Spark adds the number of a partition to the seed that a program gives.
    pub fn new(seed: i64) -> Self {
        let [a, b, c, d, e, f, g, h] = seed.to_be_bytes();
        let words = [u32::from_le_bytes([a, b, c, d]), u32::from_le_bytes([e, f, g, h])];
        let low = hash(words, START);
        let high = hash(words, low);
        Self { state: (u64::from(high) << 32) | u64::from(low), other: None }
    }

    /// So many random bits, as the last ones of a number.
    fn bits(&mut self, count: u32) -> u64 {
        self.state ^= self.state << 21;
        self.state ^= self.state >> 35;
        self.state ^= self.state << 4;
        self.state & ((1 << count) - 1)
    }

    /// A number from 0 on that is less than 1.
    pub fn double(&mut self) -> f64 {
        let (high, low) = (self.bits(26), self.bits(27));
        ((high << 27) + low) as f64 / (1_u64 << 53) as f64
    }

    /// A number around 0 with a standard deviation of 1, by Marsaglia's polar method.
    pub(super) fn normal(&mut self) -> f64 {
        if let Some(other) = self.other.take() {
            return other;
        }
        loop {
            let (one, other) = (2.0 * self.double() - 1.0, 2.0 * self.double() - 1.0);
            let square = one * one + other * other;
            if square > 0.0 && square < 1.0 {
                let factor = (-2.0 * square.ln() / square).sqrt();
                self.other = Some(other * factor);
                return one * factor;
            }
        }
    }

    /// So many digits and letters.
    pub(super) fn text(&mut self, length: usize) -> String {
        let letter = |_| {
            // The bits are a number with a sign, which the remainder is taken of.
            let number = i64::from(u32::try_from(self.bits(32)).unwrap_or_default().cast_signed());
            let place = usize::try_from((number % 62).unsigned_abs()).unwrap_or_default();
            char::from(LETTERS.get(place).copied().unwrap_or(b'0'))
        };
        (0..length).map(letter).collect()
    }
}

/// MurmurHash3 of 8 bytes.
fn hash(words: [u32; 2], seed: u32) -> u32 {
    let mixed = words.into_iter().fold(seed, |hash, word| {
        let word = word.wrapping_mul(0xcc9e_2d51).rotate_left(15).wrapping_mul(0x1b87_3593);
        (hash ^ word).rotate_left(13).wrapping_mul(5).wrapping_add(0xe654_6b64)
    });
    let hash = mixed ^ 8;
    let hash = (hash ^ (hash >> 16)).wrapping_mul(0x85eb_ca6b);
    let hash = (hash ^ (hash >> 13)).wrapping_mul(0xc2b2_ae35);
    hash ^ (hash >> 16)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn first<T>(seed: i64, next: impl Fn(&mut XorShift) -> T) -> [T; 2] {
        let mut random = XorShift::new(seed);
        [next(&mut random), next(&mut random)]
    }

    #[test]
    fn numbers_and_texts_are_those_that_sparks_documentation_prints() {
        assert_eq!(first(0, XorShift::double)[0], 0.760_495_375_828_591_5);
        let near = |found: [f64; 2], documented: [f64; 2]| {
            found.iter().zip(documented).all(|(found, documented)| (found - documented).abs() < 1e-12)
        };
        assert!(near(first(42, XorShift::double), [0.619_189_370_225_3, 0.509_601_884_244_6]));
        assert!(near(first(42, XorShift::normal), [2.384_479_054_241_2, 0.192_093_404_129_35]));
        assert_eq!(first(3, |random| random.text(16)), ["nurJIpH4cmmMnsCG", "fl9YtT5m01trZtIt"]);
    }
}

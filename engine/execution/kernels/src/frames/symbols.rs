//! Text as one byte for each symbol of a table, by the method FSST (Boncz, Neumann and Leis, 2020). Pure.
//!
//! A symbol has up to eight bytes. The encoded form is the table and then the codes. On words it is several times as fast as zstd
//! and nearly as short, but it finds no long repeats.

use std::cmp::Reverse;
use std::hint::select_unpredictable;

use hashbrown::HashMap;

/// The code before a byte that stands for itself.
const ESCAPE: u8 = u8::MAX;
const CODES: usize = 256;
const WORD: usize = size_of::<u64>();
/// Parts of the input that take turns, because each symbol waits for the length of the one before it.
const LANES: usize = 4;
const HASH_BITS: u32 = 12;
/// Each round of training can double the length of symbols.
const ROUNDS: usize = 5;
const SAMPLE_CHUNKS: usize = 32;
const CHUNK_BYTES: usize = 512;

/// Encodes any bytes, and shortens those that are like its sample.
pub(super) struct SymbolTable {
    /// By code.
    symbols: Vec<Symbol>,
    /// Symbols of three bytes or more, by the hash of the first three.
    long: Vec<LongSymbol>,
    /// The best other match, by the next two bytes.
    short: Vec<Match>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Symbol {
    /// Little-endian, with zeros beyond its length.
    word: u64,
    length: u8,
}

/// A code in the low byte, and the bytes that it stands for in the high one.
type Match = u16;

#[derive(Clone, Copy)]
struct LongSymbol {
    /// Shifted left by `unused_bits`.
    word: u64,
    unused_bits: u32,
    found: Match,
}

/// No shifted word is odd.
const VACANT: LongSymbol = LongSymbol { word: 1, unused_bits: 8, found: 0 };

impl SymbolTable {
    /// Each round encodes a sample, and keeps the symbols and pairs of symbols that cover most of it.
    pub(super) fn train(text: &[u8]) -> Self {
        let mut table = Self::new(Vec::new());
        for round in 1..=ROUNDS {
            let mut gains: HashMap<Symbol, usize> = HashMap::new();
            let mut count = |symbol: Symbol| *gains.entry(symbol).or_default() += usize::from(symbol.length);
            for mut rest in text.chunks(CHUNK_BYTES).step_by(text.len() / (CHUNK_BYTES * SAMPLE_CHUNKS) + 1) {
                let mut previous: Option<(u64, u8)> = None;
                while let Some(word) = rest.first_chunk::<WORD>().copied().map(u64::from_le_bytes) {
                    let [_, length] = find(&table.long, &table.short, word).to_le_bytes();
                    count(Symbol::prefix(word, length));
                    if let Some((word, first @ ..8)) = previous.filter(|_| round < ROUNDS) {
                        count(Symbol::prefix(word, (first + length).min(8)));
                    }
                    (previous, rest) = (Some((word, length)), &rest[usize::from(length)..]);
                }
            }
            table = Self::new(gains.into_iter().collect());
        }
        table
    }

    fn new(mut gains: Vec<(Symbol, usize)>) -> Self {
        gains.sort_unstable_by_key(|(symbol, gain)| (Reverse(*gain), *symbol));
        let (mut symbols, mut long) = (Vec::<Symbol>::new(), vec![VACANT; 1 << HASH_BITS]);
        let (mut singles, mut pairs) = ([Match::from_le_bytes([ESCAPE, 1]); CODES], Vec::new());
        for (symbol, _) in gains {
            let Some(code) = u8::try_from(symbols.len()).ok().filter(|code| *code != ESCAPE) else { break };
            let (found, slot) = (Match::from_le_bytes([code, symbol.length]), &mut long[long_slot(symbol.word)]);
            let unused_bits = u64::BITS - 8 * u32::from(symbol.length);
            match symbol.length {
                1 => singles[short_slot(symbol.word)] = found,
                2 => pairs.push((short_slot(symbol.word), found)),
                _ if slot.found != VACANT.found => continue,
                _ => *slot = LongSymbol { word: symbol.word << unused_bits, unused_bits, found },
            }
            symbols.push(symbol);
        }
        let mut short = singles.repeat(CODES);
        for (slot, found) in pairs {
            short[slot] = found;
        }
        symbols.resize(CODES, Symbol::default());
        Self { symbols, long, short }
    }

    pub(super) fn encode(&self, text: &[u8]) -> Vec<u8> {
        let (long, short) = (&self.long[..1 << HASH_BITS], &self.short[..CODES * CODES]);
        let starts: [usize; LANES + 1] = std::array::from_fn(|lane| text.len() * lane / LANES);
        // Where each lane reads and writes. It has room to escape every byte.
        let mut lanes: [(usize, usize); LANES] = std::array::from_fn(|lane| (starts[lane], 2 * starts[lane]));
        let mut codes = vec![0_u8; 2 * text.len()];
        let mut step = |(read, write): (usize, usize)| {
            let mut word = [0_u8; WORD];
            word.copy_from_slice(&text[read..read + WORD]);
            let [code, length] = find(long, short, u64::from_le_bytes(word)).to_le_bytes();
            codes[write..write + 2].copy_from_slice(&[code, word[0]]);
            (read + usize::from(length), write + 1 + usize::from(code == ESCAPE))
        };
        while let Some(steps @ 1..) = (0..LANES).map(|lane| (starts[lane + 1] - lanes[lane].0) / WORD).min() {
            for _ in 0..steps {
                lanes = [step(lanes[0]), step(lanes[1]), step(lanes[2]), step(lanes[3])];
            }
        }
        for (lane, end) in lanes.iter_mut().zip(&starts[1..]) {
            while lane.0 + WORD <= *end {
                *lane = step(*lane);
            }
        }
        let mut out = Vec::with_capacity(text.len() / 2);
        out.extend(self.symbols.iter().map(|symbol| symbol.length));
        out.extend(self.symbols.iter().flat_map(|symbol| symbol.word.to_le_bytes()));
        for (lane, (read, write)) in lanes.into_iter().enumerate() {
            out.extend_from_slice(&codes[2 * starts[lane]..write]);
            out.extend(text[read..starts[lane + 1]].iter().flat_map(|byte| [ESCAPE, *byte]));
        }
        out
    }
}

/// `None` unless `encoded` stands for `length` bytes.
pub(super) fn decode(encoded: &[u8], length: usize) -> Option<Vec<u8>> {
    let (lengths, rest) = encoded.split_first_chunk::<CODES>()?;
    let (words, codes) = rest.split_at_checked(CODES * WORD)?;
    let words = words.as_chunks::<WORD>().0.first_chunk::<CODES>()?;
    if length / WORD > codes.len() {
        return None;
    }
    // Each symbol is written as a whole word, which the next one overlaps.
    let (mut text, mut end, mut codes) = (vec![0_u8; length + WORD], 0, codes.iter());
    while let Some(code) = codes.next() {
        let target = text.get_mut(end..end + WORD)?;
        if *code == ESCAPE {
            target[0] = *codes.next()?;
            end += 1;
        } else {
            target.copy_from_slice(&words[usize::from(*code)]);
            end += usize::from(lengths[usize::from(*code)]);
        }
    }
    text.truncate(length);
    (end == length).then_some(text)
}

impl Symbol {
    /// `length` is 1 to 8.
    fn prefix(word: u64, length: u8) -> Self {
        Self { word: word & (u64::MAX >> (u64::BITS - 8 * u32::from(length))), length }
    }
}

/// The longest symbol that the word begins with.
#[inline]
fn find(long: &[LongSymbol], short: &[Match], word: u64) -> Match {
    let long = long[long_slot(word)];
    select_unpredictable((word << long.unused_bits) == long.word, long.found, short[short_slot(word)])
}

#[expect(clippy::cast_possible_truncation, reason = "the first three bytes")]
const fn long_slot(word: u64) -> usize {
    (((word as u32) << 8).wrapping_mul(0x9e37_79b1) >> (u32::BITS - HASH_BITS)) as usize
}

#[expect(clippy::cast_possible_truncation, reason = "the first two bytes")]
const fn short_slot(word: u64) -> usize {
    word as u16 as usize
}

//! Decodes Parquet's mix of runs and packed bits (`RLE`). Pure.

use arrow::buffer::{BooleanBuffer, Buffer};
use arrow::error::Result;

use super::{damaged, truncated};

/// Values are packed in groups of this many.
const GROUP: usize = 8;
/// The widest group, and room to load eight bytes at its last value.
const WINDOW_BYTES: usize = 40;
const MAX_HEADER_BYTES: usize = 10;
/// A run of up to so many values is written as if it had them all, which takes no loop.
const SHORT_RUN: usize = 32;
/// Bits that one load has at any offset within a byte.
const LOADED_BITS: usize = 56;

#[derive(Clone)]
pub(super) struct HybridDecoder {
    bytes: Buffer,
    /// Bits of a value.
    width: usize,
    next_header: usize,
    run: Run,
    /// Values of `run` that have not been read.
    remaining: usize,
}

#[derive(Clone, Copy)]
enum Run {
    Repeated(u32),
    /// With the bit at which the next value begins.
    Packed(usize),
}

impl HybridDecoder {
    pub(super) fn new(bytes: Buffer, width: u8) -> Self {
        Self { bytes, width: usize::from(width), next_header: 0, run: Run::Repeated(0), remaining: 0 }
    }

    pub(super) fn read(&mut self, mut values: &mut [u32]) -> Result<()> {
        while !values.is_empty() {
            let (run, count) = self.advance(values.len())?;
            match (run, values.first_chunk_mut::<SHORT_RUN>()) {
                (Run::Repeated(value), Some(short)) if count <= SHORT_RUN => *short = [value; SHORT_RUN],
                (Run::Repeated(value), _) => values[..count].fill(value),
                (Run::Packed(bit), _) => unpack(&self.bytes, bit, self.width, &mut values[..count]),
            }
            values = &mut values[count..];
        }
        Ok(())
    }

    /// For a width of one.
    #[expect(clippy::cast_possible_truncation, reason = "bits are cut into words")]
    pub(super) fn read_bits(&mut self, count: usize) -> Result<BooleanBuffer> {
        let (mut words, mut done) = (vec![0_u64; count / 64 + 2], 0);
        while done < count {
            let (run, length) = self.advance(LOADED_BITS.min(count - done))?;
            let bits = match run {
                Run::Repeated(value) => u64::from(value != 0).wrapping_neg(),
                Run::Packed(bit) => word_at(&self.bytes, bit),
            };
            let shifted = u128::from(bits & ((1 << length) - 1)) << (done % 64);
            words[done / 64] |= (shifted as u64).to_le();
            words[done / 64 + 1] = ((shifted >> 64) as u64).to_le();
            done += length;
        }
        Ok(BooleanBuffer::new(words.into(), 0, count))
    }

    pub(super) fn skip(&mut self, mut count: usize) -> Result<()> {
        while count > 0 {
            count -= self.advance(count)?.1;
        }
        Ok(())
    }

    /// Passes over the next values if they are within one run of `value`.
    pub(super) fn skip_run_of(&mut self, value: u32, count: usize) -> Result<bool> {
        if count > 0 && self.remaining == 0 {
            self.start_run()?;
        }
        let is_within = matches!(self.run, Run::Repeated(own) if own == value) && count <= self.remaining;
        if is_within {
            self.remaining -= count;
        }
        Ok(is_within)
    }

    /// Takes up to `wanted` values of one run.
    #[inline]
    fn advance(&mut self, wanted: usize) -> Result<(Run, usize)> {
        while self.remaining == 0 {
            self.start_run()?;
        }
        let (run, count) = (self.run, wanted.min(self.remaining));
        self.remaining -= count;
        if let Run::Packed(bit) = &mut self.run {
            *bit += count * self.width;
        }
        Ok((run, count))
    }

    #[inline]
    fn start_run(&mut self) -> Result<()> {
        // Most runs are short, and far from the end.
        if let Some(&[header @ ..0x80, a, b, c, d]) = self.bytes.get(self.next_header..).and_then(<[u8]>::first_chunk)
            && self.width <= u32::BITS as usize
        {
            let (start, length) = (self.next_header + 1, usize::from(header >> 1));
            let end = start + if header & 1 == 0 { self.width.div_ceil(8) } else { length * self.width };
            if end <= self.bytes.len() {
                let mask = [0, 0xff, 0xffff, 0xff_ffff, u32::MAX][self.width.div_ceil(8)];
                (self.run, self.remaining) = match header & 1 {
                    0 => (Run::Repeated(u32::from_le_bytes([a, b, c, d]) & mask), length),
                    _ => (Run::Packed(start * 8), length * GROUP),
                };
                self.next_header = end;
                return Ok(());
            }
        }
        self.start_any_run()
    }

    fn start_any_run(&mut self) -> Result<()> {
        if self.width > u32::BITS as usize {
            return Err(damaged("has indices of more than 32 bits"));
        }
        let header = self.read_header()?;
        let (start, length) = (self.next_header, usize::try_from(header >> 1).unwrap_or(usize::MAX));
        if header & 1 == 0 {
            self.next_header += self.width.div_ceil(8);
            let value = self.bytes.get(start..self.next_header).ok_or_else(truncated)?;
            self.run = Run::Repeated(value.iter().rev().fold(0, |value, byte| (value << 8) | u32::from(*byte)));
            self.remaining = length;
            return Ok(());
        }
        self.next_header = start.saturating_add(length.saturating_mul(self.width));
        (self.run, self.remaining) = (Run::Packed(start * 8), length.saturating_mul(GROUP));
        if self.next_header > self.bytes.len() {
            // Some writers leave out the padding of the last group.
            self.remaining = (self.bytes.len() - start) * 8 / self.width.max(1);
        }
        Ok(())
    }

    /// Seven bits in each byte, the lowest first.
    fn read_header(&mut self) -> Result<u64> {
        let mut header = 0;
        for shift in (0..MAX_HEADER_BYTES).map(|byte| 7 * byte) {
            let byte = *self.bytes.get(self.next_header).ok_or_else(truncated)?;
            self.next_header += 1;
            header |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(header);
            }
        }
        Err(damaged("has a run without a length"))
    }
}

fn unpack(bytes: &[u8], first_bit: usize, width: usize, values: &mut [u32]) {
    let unaligned = (0..GROUP).take_while(|value| !(first_bit + value * width).is_multiple_of(8)).count();
    let (head, rest) = values.split_at_mut(unaligned.min(values.len()));
    unpack_singly(bytes, first_bit, width, head);
    let bit = first_bit + head.len() * width;
    let aligned = bytes.get(bit / 8..).unwrap_or_default();
    macro_rules! by_width {
        ($($width:literal)*) => {
            match width {
                $($width => unpack_groups::<$width>(aligned, rest),)*
                _ => 0,
            }
        };
    }
    let done = by_width!(1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24);
    unpack_singly(bytes, bit + done * width, width, rest.get_mut(done..).unwrap_or_default());
}

/// Returns how many values it has filled. With a constant width, each is one load, one shift and one mask.
#[inline(never)]
fn unpack_groups<const WIDTH: usize>(bytes: &[u8], values: &mut [u32]) -> usize {
    let mut done = 0;
    for (group, window) in values.as_chunks_mut::<GROUP>().0.iter_mut().zip(bytes.windows(WINDOW_BYTES).step_by(WIDTH))
    {
        *group = std::array::from_fn(|value| bits_at(window, value * WIDTH, WIDTH));
        done += GROUP;
    }
    done
}

fn unpack_singly(bytes: &[u8], first_bit: usize, width: usize, values: &mut [u32]) {
    for (number, value) in values.iter_mut().enumerate() {
        *value = bits_at(bytes, first_bit + number * width, width);
    }
}

#[inline(always)]
#[expect(clippy::cast_possible_truncation, reason = "a value has at most 32 bits")]
fn bits_at(bytes: &[u8], bit: usize, width: usize) -> u32 {
    (word_at(bytes, bit) & ((1 << width) - 1)) as u32
}

/// At least [`LOADED_BITS`] from this one on. Those beyond the end are zero.
#[inline(always)]
fn word_at(bytes: &[u8], bit: usize) -> u64 {
    let rest = bytes.get(bit / 8..).unwrap_or_default();
    let word = match rest.first_chunk() {
        Some(word) => u64::from_le_bytes(*word),
        None => rest.iter().rev().fold(0, |word, byte| (word << 8) | u64::from(*byte)),
    };
    word >> (bit % 8)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packed_values_of_every_width_are_read_from_every_position() {
        for width in 0..=32_u8 {
            let value = |number: u64| u32::try_from(number * 2_654_435_761 % (1 << width)).unwrap();
            let values: Vec<u32> = (0..499).map(value).collect();
            let bits = values.iter().flat_map(|value| (0..width).map(move |bit| (value >> bit) & 1 == 1));
            let bytes = [&[(63 << 1) | 1], bits.collect::<BooleanBuffer>().values()].concat();
            for skipped in 0..10 {
                let mut decoder = HybridDecoder::new(Buffer::from(bytes.as_slice()), width);
                let mut found = vec![7; values.len() - skipped];
                decoder.skip(skipped).unwrap();
                decoder.read(&mut found).unwrap();
                assert_eq!(found, values[skipped..], "{width} bits after {skipped} values");
                assert!(decoder.skip(GROUP).is_err());
            }
        }
    }
}

//! Parquet's mix of runs and packed bits (`RLE`), which holds definition levels and indices into a dictionary. Pure.

/// Values are packed in groups of this many.
const GROUP: usize = 8;
/// So that the header of packed values is one byte.
const MOST_GROUPS: usize = 63;
/// A run with fewer bits saves less than its headers cost.
const LEAST_RUN_BITS: usize = 32;

/// Appends `values`, each of which fits into `width` bits. The width is from 1 to 32.
pub(super) fn encode(values: &[u32], width: u8, out: &mut Vec<u8>) {
    let (mut packed_from, mut at) = (0, 0);
    while let Some(rest) = values.get(at..)
        && let Some([first, others @ ..]) = rest.first_chunk::<GROUP>()
    {
        let is_flat = others.iter().fold(0_u32, |different, value| different | (value ^ first)) == 0;
        let length = if is_flat { rest.iter().take_while(|value| *value == first).count() } else { 0 };
        if length * usize::from(width) < LEAST_RUN_BITS {
            at += GROUP;
            continue;
        }
        pack(values.get(packed_from..at).unwrap_or_default(), width, out);
        run(*first, length, width, out);
        at += length;
        packed_from = at;
    }
    pack(values.get(packed_from..).unwrap_or_default(), width, out);
}

/// Appends `length` times the value.
pub(super) fn run(value: u32, length: usize, width: u8, out: &mut Vec<u8>) {
    header(length << 1, out);
    out.extend(value.to_le_bytes().into_iter().take(usize::from(width.div_ceil(8))));
}

/// Zeros fill the last group, so only the last values of a page may be no whole groups.
fn pack(values: &[u32], width: u8, out: &mut Vec<u8>) {
    for part in values.chunks(MOST_GROUPS * GROUP) {
        let groups = part.len().div_ceil(GROUP);
        header((groups << 1) | 1, out);
        let end = out.len() + groups * usize::from(width);
        let (mut waiting, mut bits) = (0_u64, 0_u8);
        for value in part {
            waiting |= u64::from(*value) << bits;
            bits += width;
            if bits >= 32 {
                let [a, b, c, d, ..] = waiting.to_le_bytes();
                out.extend_from_slice(&[a, b, c, d]);
                (waiting, bits) = (waiting >> 32, bits - 32);
            }
        }
        out.extend_from_slice(&waiting.to_le_bytes());
        out.resize(end, 0);
    }
}

/// Seven bits in each byte, the lowest first.
fn header(mut number: usize, out: &mut Vec<u8>) {
    loop {
        let [lowest, ..] = number.to_le_bytes();
        number >>= 7;
        if number == 0 {
            out.push(lowest);
            return;
        }
        out.push(lowest | 0x80);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_are_packed_and_runs_are_counted() {
        let values: Vec<u32> = (0..8).chain([5; 200]).chain([1]).collect();
        let mut out = Vec::new();
        encode(&values, 3, &mut out);
        assert_eq!(out, [3, 0x88, 0xc6, 0xfa, 0x90, 3, 5, 3, 1, 0, 0]);
    }
}

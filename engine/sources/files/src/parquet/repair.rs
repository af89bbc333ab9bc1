//! Footers of faulty writers that other programs read. Pure.

/// Types of Thrift's compact protocol.
const TRUE: u8 = 1;
const FALSE: u8 = 2;
const BYTE: u8 = 3;
const I16: u8 = 4;
const I32: u8 = 5;
const I64: u8 = 6;
const DOUBLE: u8 = 7;
const BINARY: u8 = 8;
const LIST: u8 = 9;
const STRUCT: u8 = 12;
/// The field of `ColumnMetaData` that has a footer's only lists of 64-bit numbers. All others have 32 bits.
const SIZE_STATISTICS: u64 = 16;
const MAX_DEPTH: usize = 32;

/// The bytes of a footer whose lists of whole numbers state the width that the format gives them. All widths have one encoding, so
/// no value changes. `None` when they state it already, or the bytes are no footer.
pub(super) fn with_list_types(footer: &[u8]) -> Option<Vec<u8>> {
    let mut cursor = Cursor { bytes: footer.to_vec(), at: 0, path: Vec::new() };
    cursor.value(STRUCT)?;
    (cursor.bytes != footer).then_some(cursor.bytes)
}

struct Cursor {
    bytes: Vec<u8>,
    at: usize,
    /// Ids of the fields around the value at hand.
    path: Vec<u64>,
}

impl Cursor {
    fn value(&mut self, kind: u8) -> Option<()> {
        let length: usize = match kind {
            TRUE | FALSE | BYTE => 1,
            I16 | I32 | I64 => self.varint().map(|_| 0)?,
            DOUBLE => 8,
            BINARY => usize::try_from(self.varint()?).ok()?,
            LIST => return self.list(),
            STRUCT if self.path.len() < MAX_DEPTH => return self.fields(),
            _ => return None,
        };
        self.at = self.at.checked_add(length).filter(|end| *end <= self.bytes.len())?;
        Some(())
    }

    fn fields(&mut self) -> Option<()> {
        let mut id = 0_u64;
        loop {
            let header = self.byte()?;
            if header == 0 {
                return Some(());
            }
            id = if header >> 4 == 0 { self.varint()? >> 1 } else { id.checked_add(u64::from(header >> 4))? };
            // A field has its truth value in its header.
            if !matches!(header & 0xf, TRUE | FALSE) {
                self.path.push(id);
                self.value(header & 0xf)?;
                self.path.pop();
            }
        }
    }

    fn list(&mut self) -> Option<()> {
        let (at, header) = (self.at, self.byte()?);
        // No footer has lists of lists.
        let kind = Some(header & 0xf).filter(|kind| *kind != LIST)?;
        if matches!(kind, I16 | I32 | I64) {
            let wanted = if matches!(self.path.as_slice(), [.., SIZE_STATISTICS, _]) { I64 } else { I32 };
            *self.bytes.get_mut(at)? = (header & 0xf0) | wanted;
        }
        let length = if header >> 4 == 0xf { self.varint()? } else { u64::from(header >> 4) };
        (0..length).try_for_each(|_| self.value(kind))
    }

    fn varint(&mut self) -> Option<u64> {
        let mut value = 0_u64;
        for shift in (0..u64::BITS).step_by(7) {
            let byte = self.byte()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(value);
            }
        }
        None
    }

    fn byte(&mut self) -> Option<u8> {
        let byte = *self.bytes.get(self.at)?;
        self.at += 1;
        Some(byte)
    }
}

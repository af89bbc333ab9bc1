//! Well-known binary, as ISO 13249-3 has it: checked, and written in either order of bytes. Pure.

/// Collections within each other. The reader calls itself for each.
const MOST_LEVELS: usize = 100;
const POINT: u32 = 1;
const LINE: u32 = 2;
const POLYGON: u32 = 3;
const COLLECTION: u32 = 7;

/// The order of the bytes of numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    Big,
    Little,
}

/// What coordinates stand for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Space {
    Plane,
    /// Degrees of longitude and latitude.
    Earth,
}

/// The same shape with all its numbers in this order.
///
/// # Errors
/// What is wrong with the bytes.
pub(super) fn rewritten(bytes: &[u8], order: Order, space: Space) -> Result<Vec<u8>, String> {
    let mut copy = Copier { rest: bytes, written: Vec::with_capacity(bytes.len()), order, space };
    copy.shape(0)?;
    if copy.rest.is_empty() { Ok(copy.written) } else { Err("there are bytes after the shape".to_owned()) }
}

struct Copier<'a> {
    rest: &'a [u8],
    written: Vec<u8>,
    /// Of what is written.
    order: Order,
    space: Space,
}

impl Copier<'_> {
    /// Copies one shape, and gives the number of its type.
    fn shape(&mut self, level: usize) -> Result<u32, String> {
        if level > MOST_LEVELS {
            return Err(format!("more than {MOST_LEVELS} collections are within each other"));
        }
        let from = match self.take::<1>()? {
            [0] => Order::Big,
            [1] => Order::Little,
            [other] => return Err(format!("a shape begins with 0 or 1, not with {other}")),
        };
        self.written.push(u8::from(self.order == Order::Little));
        let number = self.integer(from)?;
        // The thousands say whether points have a height, a measure, or both.
        let (kind, more) = match (number % 1000, number / 1000) {
            (kind @ POINT..=COLLECTION, 0) => (kind, 0),
            (kind @ POINT..=COLLECTION, 1 | 2) => (kind, 1),
            (kind @ POINT..=COLLECTION, 3) => (kind, 2),
            _ => return Err(format!("{number} is no type of a shape")),
        };
        match kind {
            POINT => self.point(from, more)?,
            LINE => self.points(from, more)?,
            POLYGON => {
                for _ in 0..self.integer(from)? {
                    self.points(from, more)?;
                }
            }
            _ => {
                for _ in 0..self.integer(from)? {
                    let part = self.shape(level + 1)?;
                    // The types 4 to 6 have parts of the types 1 to 3.
                    let fits = if kind == COLLECTION { part / 1000 == number / 1000 } else { part + 3 == number };
                    if !fits {
                        return Err(format!("a shape of type {number} cannot have a part of type {part}"));
                    }
                }
            }
        }
        Ok(number)
    }

    fn points(&mut self, from: Order, more: usize) -> Result<(), String> {
        for _ in 0..self.integer(from)? {
            self.point(from, more)?;
        }
        Ok(())
    }

    /// Two coordinates and `more`. An empty point has NaN for them.
    fn point(&mut self, from: Order, more: usize) -> Result<(), String> {
        let (x, y) = (f64::from_le_bytes(self.number(from)?), f64::from_le_bytes(self.number(from)?));
        if self.space == Space::Earth && (x.abs() > 180.0 || y.abs() > 90.0) {
            return Err(format!("longitude {x} and latitude {y} are no place on the earth"));
        }
        for _ in 0..more {
            self.number::<8>(from)?;
        }
        Ok(())
    }

    fn integer(&mut self, from: Order) -> Result<u32, String> {
        Ok(u32::from_le_bytes(self.number(from)?))
    }

    /// Copies a number, and gives its bytes in little-endian order.
    fn number<const N: usize>(&mut self, from: Order) -> Result<[u8; N], String> {
        let mut bytes = self.take::<N>()?;
        if from == Order::Big {
            bytes.reverse();
        }
        match self.order {
            Order::Big => self.written.extend(bytes.iter().rev()),
            Order::Little => self.written.extend(bytes),
        }
        Ok(bytes)
    }

    fn take<const N: usize>(&mut self) -> Result<[u8; N], String> {
        let Some((first, rest)) = self.rest.split_first_chunk::<N>() else {
            return Err("the bytes end within a shape".to_owned());
        };
        self.rest = rest;
        Ok(*first)
    }
}

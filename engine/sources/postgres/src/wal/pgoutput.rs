//! Messages of PostgreSQL's output plugin `pgoutput`, protocol 1, as far as they are about rows: the client itself reads where
//! transactions begin and end. Pure.
//!
//! Format: PostgreSQL manual, "Logical Replication Message Formats". Texts end with a zero byte, and numbers are big-endian.

use bytes::{Buf, Bytes, TryGetError};

/// One message of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Message {
    /// Columns of a table, before its first change in a session and after each change of them.
    Relation(Relation),
    Insert {
        relation: u32,
        new: Tuple,
    },
    Update {
        relation: u32,
        old: Option<Old>,
        new: Tuple,
    },
    Delete {
        relation: u32,
        old: Old,
    },
    /// These tables were emptied.
    Truncate(Vec<u32>),
    /// It is about no row: the server that a transaction came from, or a type that is not built in.
    Other,
}

/// A table as it was when its next changes were made.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Relation {
    pub(super) id: u32,
    pub(super) columns: Vec<Attribute>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Attribute {
    /// It is among those by which changes name a row.
    pub(super) is_key: bool,
    pub(super) name: String,
    pub(super) type_id: u32,
}

/// The row before a change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Old {
    /// Only its key; other columns are NULL here.
    Key(Tuple),
    Row(Tuple),
}

/// The values of a row, in the order of the relation's columns.
pub(super) type Tuple = Vec<Value>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Value {
    Null,
    /// A large value that stays as it is, and is not sent.
    Unchanged,
    Text(Bytes),
}

/// Why bytes are no message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Malformed(pub(super) &'static str);

impl From<TryGetError> for Malformed {
    fn from(_: TryGetError) -> Self {
        Self("a message that is cut off")
    }
}

/// The message in `data`, whose values share its memory.
pub(super) fn decode(data: &Bytes) -> Result<Message, Malformed> {
    let mut rest = data.clone();
    let message = match rest.try_get_u8()? {
        b'O' | b'Y' => return Ok(Message::Other),
        b'R' => Message::Relation(relation(&mut rest)?),
        b'I' => {
            let relation = rest.try_get_u32()?;
            Message::Insert { relation, new: new(&mut rest)? }
        }
        b'U' => {
            let (relation, old) = (rest.try_get_u32()?, old(&mut rest)?);
            Message::Update { relation, old, new: new(&mut rest)? }
        }
        b'D' => {
            let relation = rest.try_get_u32()?;
            let old = old(&mut rest)?.ok_or(Malformed("a deletion without a row"))?;
            Message::Delete { relation, old }
        }
        b'T' => {
            let (count, _options) = (rest.try_get_u32()?, rest.try_get_u8()?);
            Message::Truncate((0..count).map(|_| rest.try_get_u32()).collect::<Result<_, _>>()?)
        }
        _ => return Err(Malformed("a message of an unknown kind")),
    };
    if rest.is_empty() { Ok(message) } else { Err(Malformed("bytes after a message")) }
}

/// Up to the next zero byte.
fn text(rest: &mut Bytes) -> Result<String, Malformed> {
    let length = rest.iter().position(|byte| *byte == 0).ok_or(Malformed("a text without an end"))?;
    let text = rest.split_to(length);
    rest.advance(1);
    String::from_utf8(text.to_vec()).map_err(|_| Malformed("a name that is not UTF-8"))
}

/// As many bytes as the number before them says.
fn bytes(rest: &mut Bytes) -> Result<Bytes, Malformed> {
    let length = usize::try_from(rest.try_get_u32()?).unwrap_or(usize::MAX);
    if length > rest.len() {
        return Err(Malformed("a value that is cut off"));
    }
    Ok(rest.split_to(length))
}

fn relation(rest: &mut Bytes) -> Result<Relation, Malformed> {
    let (id, _schema, _name, _identity) = (rest.try_get_u32()?, text(rest)?, text(rest)?, rest.try_get_u8()?);
    let count = rest.try_get_u16()?;
    let mut columns = Vec::with_capacity(usize::from(count));
    for _ in 0..count {
        let (flags, name) = (rest.try_get_u8()?, text(rest)?);
        let (type_id, _modifier) = (rest.try_get_u32()?, rest.try_get_u32()?);
        columns.push(Attribute { is_key: flags & 1 != 0, name, type_id });
    }
    Ok(Relation { id, columns })
}

/// The row before the change, if it is there.
fn old(rest: &mut Bytes) -> Result<Option<Old>, Malformed> {
    let old = match rest.first() {
        Some(b'K') => Old::Key,
        Some(b'O') => Old::Row,
        _ => return Ok(None),
    };
    rest.advance(1);
    Ok(Some(old(tuple(rest)?)))
}

/// The row after the change.
fn new(rest: &mut Bytes) -> Result<Tuple, Malformed> {
    if rest.try_get_u8()? == b'N' { tuple(rest) } else { Err(Malformed("a change without its new row")) }
}

fn tuple(rest: &mut Bytes) -> Result<Tuple, Malformed> {
    let count = rest.try_get_u16()?;
    let mut values = Vec::with_capacity(usize::from(count));
    for _ in 0..count {
        values.push(match rest.try_get_u8()? {
            b'n' => Value::Null,
            b'u' => Value::Unchanged,
            b't' => Value::Text(bytes(rest)?),
            _ => return Err(Malformed("a value of an unknown kind")),
        });
    }
    Ok(values)
}

#[cfg(test)]
mod tests;

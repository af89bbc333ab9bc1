//! Thrift's binary protocol. Pure.
//!
//! Structs keep their fields by number, so what is sent back to a server still has those that this client does not know.

use std::collections::BTreeMap;

const VERSION: u32 = 0x8001_0000;
const CALL: u32 = 1;
pub(crate) const REPLY: u32 = VERSION | 2;
pub(crate) const EXCEPTION: u32 = VERSION | 3;
const MAX_DEPTH: usize = 32;

const STOP: u8 = 0;
const BOOL: u8 = 2;
const BYTE: u8 = 3;
const DOUBLE: u8 = 4;
const I16: u8 = 6;
const I32: u8 = 8;
const I64: u8 = 10;
pub(crate) const STRING: u8 = 11;
pub(crate) const STRUCT: u8 = 12;
const MAP: u8 = 13;
const SET: u8 = 14;
const LIST: u8 = 15;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Value {
    /// A number or a boolean: its type, and its bytes in network order.
    Fixed(u8, Vec<u8>),
    String(Vec<u8>),
    Struct(Struct),
    /// A list, a set or a map: its type and those of its elements. A map has keys and values by turns.
    Collection(u8, Vec<u8>, Vec<Value>),
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Struct(pub(crate) BTreeMap<i16, Value>);

/// Why bytes are no message.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Unreadable {
    Incomplete,
    Invalid,
}

impl Value {
    pub(crate) fn list(element: u8, items: impl IntoIterator<Item = impl Into<Self>>) -> Self {
        Self::Collection(LIST, vec![element], items.into_iter().map(Into::into).collect())
    }

    pub(crate) fn numbers(numbers: &[i32]) -> Self {
        Self::list(I32, numbers.iter().copied())
    }

    pub(crate) fn as_string(&self) -> String {
        if let Self::String(bytes) = self { String::from_utf8_lossy(bytes).into_owned() } else { String::new() }
    }

    pub(crate) fn as_struct(&self) -> Option<&Struct> {
        if let Self::Struct(fields) = self { Some(fields) } else { None }
    }

    const fn kind(&self) -> u8 {
        match self {
            Self::Fixed(kind, _) | Self::Collection(kind, ..) => *kind,
            Self::String(_) => STRING,
            Self::Struct(_) => STRUCT,
        }
    }

    fn write(&self, out: &mut Vec<u8>) {
        let length = |count: usize| i32::try_from(count).unwrap_or(i32::MAX).to_be_bytes();
        match self {
            Self::Fixed(_, bytes) => out.extend(bytes),
            Self::String(bytes) => out.extend(length(bytes.len()).iter().chain(bytes)),
            Self::Struct(fields) => {
                for (id, value) in &fields.0 {
                    out.push(value.kind());
                    out.extend(id.to_be_bytes());
                    value.write(out);
                }
                out.push(STOP);
            }
            Self::Collection(_, elements, items) => {
                out.extend(elements.iter().chain(&length(items.len() / elements.len().max(1))));
                items.iter().for_each(|item| item.write(out));
            }
        }
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::String(text.into())
    }
}

impl From<bool> for Value {
    fn from(flag: bool) -> Self {
        Self::Fixed(BOOL, vec![flag.into()])
    }
}

impl From<i16> for Value {
    fn from(number: i16) -> Self {
        Self::Fixed(I16, number.to_be_bytes().into())
    }
}

impl From<i32> for Value {
    fn from(number: i32) -> Self {
        Self::Fixed(I32, number.to_be_bytes().into())
    }
}

impl From<Struct> for Value {
    fn from(fields: Struct) -> Self {
        Self::Struct(fields)
    }
}

impl From<&BTreeMap<String, String>> for Value {
    fn from(map: &BTreeMap<String, String>) -> Self {
        let items = map.iter().flat_map(|(key, value)| [key.as_str().into(), value.as_str().into()]);
        Self::Collection(MAP, vec![STRING, STRING], items.collect())
    }
}

/// A field that is missing, or of another type, is read as empty.
impl Struct {
    pub(crate) fn with(mut self, id: i16, value: impl Into<Value>) -> Self {
        self.0.insert(id, value.into());
        self
    }

    pub(crate) fn string(&self, id: i16) -> String {
        self.0.get(&id).map(Value::as_string).unwrap_or_default()
    }

    pub(crate) fn child(&self, id: i16) -> &Self {
        static EMPTY: Struct = Struct(BTreeMap::new());
        self.0.get(&id).and_then(Value::as_struct).unwrap_or(&EMPTY)
    }

    pub(crate) fn items(&self, id: i16) -> &[Value] {
        if let Some(Value::Collection(_, _, items)) = self.0.get(&id) { items } else { &[] }
    }

    pub(crate) fn strings(&self, id: i16) -> Vec<String> {
        self.items(id).iter().map(Value::as_string).collect()
    }

    pub(crate) fn structs(&self, id: i16) -> impl Iterator<Item = &Self> {
        self.items(id).iter().filter_map(Value::as_struct)
    }

    pub(crate) fn map(&self, id: i16) -> BTreeMap<String, String> {
        self.items(id).as_chunks().0.iter().map(|[key, value]| (key.as_string(), value.as_string())).collect()
    }
}

pub(crate) fn encode_call(method: &str, arguments: Struct) -> Vec<u8> {
    let mut out = (VERSION | CALL).to_be_bytes().to_vec();
    // One call is under way at a time, so its sequence number says nothing.
    for value in [method.into(), 0_i32.into(), Value::Struct(arguments)] {
        value.write(&mut out);
    }
    out
}

/// The version and type of a message, and its fields.
pub(crate) fn decode_message(mut bytes: &[u8]) -> Result<(u32, Struct), Unreadable> {
    let kind = u32::from_be_bytes(take(&mut bytes)?);
    if kind & 0xffff_0000 != VERSION {
        return Err(Unreadable::Invalid);
    }
    read(&mut bytes, STRING, 0)?;
    read(&mut bytes, I32, 0)?;
    Ok((kind, read_struct(&mut bytes, 0)?))
}

fn read(bytes: &mut &[u8], kind: u8, depth: usize) -> Result<Value, Unreadable> {
    Ok(match kind {
        _ if depth > MAX_DEPTH => return Err(Unreadable::Invalid),
        BOOL | BYTE => Value::Fixed(kind, take::<1>(bytes)?.into()),
        I16 => Value::Fixed(kind, take::<2>(bytes)?.into()),
        I32 => Value::Fixed(kind, take::<4>(bytes)?.into()),
        I64 | DOUBLE => Value::Fixed(kind, take::<8>(bytes)?.into()),
        STRING => {
            let length = read_length(bytes)?;
            Value::String(bytes.split_off(..length).ok_or(Unreadable::Incomplete)?.into())
        }
        STRUCT => Value::Struct(read_struct(bytes, depth)?),
        MAP | SET | LIST => {
            let elements = if kind == MAP { take::<2>(bytes)?.to_vec() } else { take::<1>(bytes)?.to_vec() };
            let mut items = Vec::new();
            for _ in 0..read_length(bytes)? {
                for element in &elements {
                    items.push(read(bytes, *element, depth + 1)?);
                }
            }
            Value::Collection(kind, elements, items)
        }
        _ => return Err(Unreadable::Invalid),
    })
}

fn read_struct(bytes: &mut &[u8], depth: usize) -> Result<Struct, Unreadable> {
    let mut fields = BTreeMap::new();
    loop {
        match take(bytes)? {
            [STOP] => return Ok(Struct(fields)),
            [kind] => fields.insert(i16::from_be_bytes(take(bytes)?), read(bytes, kind, depth + 1)?),
        };
    }
}

fn read_length(bytes: &mut &[u8]) -> Result<usize, Unreadable> {
    i32::from_be_bytes(take(bytes)?).try_into().map_err(|_| Unreadable::Invalid)
}

fn take<const N: usize>(bytes: &mut &[u8]) -> Result<[u8; N], Unreadable> {
    let (first, rest) = bytes.split_first_chunk().ok_or(Unreadable::Incomplete)?;
    *bytes = rest;
    Ok(*first)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn sample() -> Struct {
        let properties = BTreeMap::from([("k".to_owned(), "é".to_owned())]);
        let inner = Struct::default().with(1, true).with(2, -1_i16).with(9, &properties);
        Struct::default().with(1, "db").with(2, Value::list(STRUCT, [inner]))
    }

    #[test]
    fn a_message_is_whole_only_with_its_last_byte() {
        let bytes = encode_call("get", sample());
        assert_eq!(decode_message(&bytes), Ok((VERSION | CALL, sample())));
        for end in 0..bytes.len() {
            assert_eq!(decode_message(&bytes[..end]), Err(Unreadable::Incomplete));
        }
        assert_eq!(decode_message(b"HTTP/1.1 400"), Err(Unreadable::Invalid));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn damaged_bytes_are_refused_or_mean_something_that_can_be_sent_again(changes: Vec<(u8, u8)>) {
            let mut bytes = encode_call("get", sample());
            for (at, byte) in changes.into_iter().take(3) {
                let at = usize::from(at) % bytes.len();
                bytes[at] = byte;
            }
            if let Ok((_, fields)) = decode_message(&bytes) {
                prop_assert_eq!(decode_message(&encode_call("get", fields.clone())).unwrap().1, fields);
            }
        }
    }
}

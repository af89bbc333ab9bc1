//! Every message, written here as the manual describes it, and bytes as a server has sent them.

use proptest::prelude::*;

use super::*;

fn text(bytes: &mut Vec<u8>, text: &str) {
    bytes.extend(text.as_bytes());
    bytes.push(0);
}

fn counted(bytes: &mut Vec<u8>, value: &[u8]) {
    bytes.extend(u32::try_from(value.len()).unwrap().to_be_bytes());
    bytes.extend(value);
}

fn tuple(bytes: &mut Vec<u8>, values: &Tuple) {
    bytes.extend(u16::try_from(values.len()).unwrap().to_be_bytes());
    for value in values {
        match value {
            Value::Null => bytes.push(b'n'),
            Value::Unchanged => bytes.push(b'u'),
            Value::Text(value) => {
                bytes.push(b't');
                counted(bytes, value);
            }
        }
    }
}

fn old(bytes: &mut Vec<u8>, old: &Old) {
    let (kind, values) = match old {
        Old::Key(values) => (b'K', values),
        Old::Row(values) => (b'O', values),
    };
    bytes.push(kind);
    tuple(bytes, values);
}

fn encode(message: &Message) -> Bytes {
    let mut bytes = Vec::new();
    match message {
        Message::Relation(relation) => {
            bytes.push(b'R');
            bytes.extend(relation.id.to_be_bytes());
            text(&mut bytes, "public");
            text(&mut bytes, "größen");
            bytes.push(b'd');
            bytes.extend(u16::try_from(relation.columns.len()).unwrap().to_be_bytes());
            for column in &relation.columns {
                bytes.push(u8::from(column.is_key));
                text(&mut bytes, &column.name);
                bytes.extend(column.type_id.to_be_bytes());
                bytes.extend((-1_i32).to_be_bytes());
            }
        }
        Message::Insert { relation, new } => {
            bytes.push(b'I');
            bytes.extend(relation.to_be_bytes());
            bytes.push(b'N');
            tuple(&mut bytes, new);
        }
        Message::Update { relation, old: before, new } => {
            bytes.push(b'U');
            bytes.extend(relation.to_be_bytes());
            if let Some(before) = before {
                old(&mut bytes, before);
            }
            bytes.push(b'N');
            tuple(&mut bytes, new);
        }
        Message::Delete { relation, old: before } => {
            bytes.push(b'D');
            bytes.extend(relation.to_be_bytes());
            old(&mut bytes, before);
        }
        Message::Truncate(relations) => {
            bytes.push(b'T');
            bytes.extend(u32::try_from(relations.len()).unwrap().to_be_bytes());
            bytes.push(1);
            bytes.extend(relations.iter().flat_map(|relation| relation.to_be_bytes()));
        }
        Message::Other => bytes.push(b'O'),
    }
    bytes.into()
}

fn any_bytes() -> impl Strategy<Value = Bytes> {
    proptest::collection::vec(any::<u8>(), 0..9).prop_map(Bytes::from)
}

fn any_tuple() -> impl Strategy<Value = Tuple> {
    let value = prop_oneof![Just(Value::Null), Just(Value::Unchanged), any_bytes().prop_map(Value::Text)];
    proptest::collection::vec(value, 0..5)
}

fn any_old() -> impl Strategy<Value = Old> {
    (any::<bool>(), any_tuple()).prop_map(|(is_key, row)| if is_key { Old::Key(row) } else { Old::Row(row) })
}

fn any_relation() -> impl Strategy<Value = Relation> {
    let column = (any::<bool>(), "[a-zä ]{0,5}", any::<u32>());
    let column = column.prop_map(|(is_key, name, type_id)| Attribute { is_key, name, type_id });
    (any::<u32>(), proptest::collection::vec(column, 0..4)).prop_map(|(id, columns)| Relation { id, columns })
}

fn any_message() -> impl Strategy<Value = Message> {
    prop_oneof![
        any_relation().prop_map(Message::Relation),
        (any::<u32>(), any_tuple()).prop_map(|(relation, new)| Message::Insert { relation, new }),
        (any::<u32>(), proptest::option::of(any_old()), any_tuple()).prop_map(|(relation, old, new)| Message::Update {
            relation,
            old,
            new
        }),
        (any::<u32>(), any_old()).prop_map(|(relation, old)| Message::Delete { relation, old }),
        proptest::collection::vec(any::<u32>(), 0..4).prop_map(Message::Truncate),
    ]
}

proptest! {
    #[test]
    fn every_message_is_read_as_it_was_written_and_refused_when_it_is_cut(message in any_message()) {
        let bytes = encode(&message);
        prop_assert_eq!(decode(&bytes), Ok(message));
        for end in 0..bytes.len() {
            prop_assert!(decode(&bytes.slice(..end)).is_err(), "{} of {} bytes", end, bytes.len());
        }
    }

    #[test]
    fn whatever_comes_is_a_message_or_an_error(bytes in proptest::collection::vec(any::<u8>(), 0..64)) {
        let _ = decode(&Bytes::from(bytes));
    }
}

fn sent(hexadecimal: &str) -> Result<Message, Malformed> {
    let byte = |at: usize| u8::from_str_radix(&hexadecimal[at..at + 2], 16).unwrap();
    decode(&(0..hexadecimal.len()).step_by(2).map(byte).collect::<Vec<_>>().into())
}

#[test]
fn what_postgresql_15_has_sent_is_understood() {
    let text = |text: &'static str| Value::Text(Bytes::from_static(text.as_bytes()));
    let column = |name: &str, type_id| Attribute { is_key: name == "id", name: name.to_owned(), type_id };
    let relation = Relation { id: 16384, columns: vec![column("id", 23), column("city", 25), column("note", 25)] };
    let relation_sent = "52000040007075626c6963006f7264657273006400030169640000000017ffffffff0063697479000000\
                         0019ffffffff006e6f74650000000019ffffffff";
    // The key 1 becomes 2, and a large text stays.
    let update = Message::Update {
        relation: 16384,
        old: Some(Old::Key(vec![text("1"), Value::Null, Value::Null])),
        new: vec![text("2"), text("Ulm"), Value::Unchanged],
    };
    for (bytes, expected) in [
        (relation_sent, Message::Relation(relation)),
        ("55000040004b00037400000001316e6e4e00037400000001327400000003556c6d75", update),
        ("54000000010000004000", Message::Truncate(vec![16384])),
        ("59000040067075626c6963006d6f6f6400", Message::Other),
    ] {
        assert_eq!(sent(bytes), Ok(expected), "{bytes}");
    }
}

use super::*;

type Rows = Vec<Vec<Option<Vec<u8>>>>;

const CSV: Option<Quoting> = Some(Quoting { quote: b'"', escape: b'"' });
const ESCAPED_CSV: Option<Quoting> = Some(Quoting { quote: b'"', escape: b'\\' });
const NULL: &[u8] = b"\\N";

struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % bound
    }

    fn bytes(&mut self, most: usize) -> Vec<u8> {
        const LETTERS: &[u8] = b"ax7N.,,\"\"\\\\\r\n\xc3";
        (0..self.below(most)).map(|_| LETTERS[self.below(LETTERS.len())]).collect()
    }
}

/// The rows, or the error with its line.
fn read(mut bytes: &[u8], quoting: Option<Quoting>, mut size: impl FnMut() -> usize) -> Result<Rows, (String, u64)> {
    let (mut lines, mut rows) = (Lines::new(quoting), Vec::new());
    let mut read_all = || loop {
        let is_complete = bytes.is_empty();
        lines.push(bytes.split_off(..size().min(bytes.len())).unwrap());
        while let Some(mut line) = lines.next(is_complete)? {
            let (mut row, mut value, mut has_next) = (Vec::new(), Vec::new(), true);
            while has_next {
                let field = take_field(&mut line, b',', quoting, &mut value)?;
                row.push((field.raw != NULL).then(|| value.clone()));
                has_next = field.has_next;
            }
            rows.push(row);
        }
        if is_complete {
            return Ok::<_, Problem>(());
        }
    };
    read_all().map_err(|problem| (problem.message, lines.number()))?;
    Ok(rows)
}

fn write(value: &[u8], quoting: Option<Quoting>) -> Vec<u8> {
    let mut out = Vec::from_iter(quoting.map(|quoting| quoting.quote));
    for &byte in value {
        match (quoting, byte) {
            (Some(Quoting { quote, escape }), _) if [quote, escape].contains(&byte) => out.extend([escape, byte]),
            (None, b'\\' | b',' | b'\n') => out.extend([b'\\', byte]),
            (None, b'\r') => out.extend(b"\\r"),
            (None, b'"') => out.extend(b"\\042"),
            (None, 0xc3) => out.extend(b"\\xC3"),
            _ => out.push(byte),
        }
    }
    out.extend(quoting.map(|quoting| quoting.quote));
    out
}

#[test]
fn rows_come_back_wherever_the_chunks_end() {
    for seed in 0..3000 {
        let random = &mut Random(seed);
        let quoting = [None, CSV, ESCAPED_CSV][random.below(3)];
        let ending = ["\n", "\r\n", "\r"][random.below(3)];
        let (mut rows, mut bytes) = (Rows::new(), Vec::new());
        for _ in 0..random.below(5) {
            let row: Vec<_> = (0..=random.below(3)).map(|_| (random.below(4) > 0).then(|| random.bytes(6))).collect();
            let fields = row.iter().map(|value| value.as_ref().map_or(NULL.to_vec(), |value| write(value, quoting)));
            bytes.extend(fields.collect::<Vec<_>>().join(&b','));
            bytes.extend(ending.bytes());
            rows.push(row);
        }
        if random.below(2) == 0 {
            bytes.extend(format!("\\.{ending}ignored\"").bytes());
        }
        assert_eq!(read(&bytes, quoting, || random.below(7)), Ok(rows), "seed {seed}");
    }
}

#[test]
fn arbitrary_bytes_give_the_same_rows_or_error_in_any_chunks() {
    for seed in 0..3000 {
        let random = &mut Random(seed);
        let (quoting, bytes) = ([None, CSV, ESCAPED_CSV][random.below(3)], random.bytes(24));
        assert_eq!(read(&bytes, quoting, || random.below(4)), read(&bytes, quoting, || usize::MAX), "seed {seed}");
    }
}

#[test]
fn malformed_lines_are_refused_with_their_number() {
    for (text, quoting, message, line) in [
        ("a\nb\r\n", None, "literal carriage return found in data", 2),
        ("a\r\nb\n", None, "literal newline found in data", 2),
        ("a\n\\.x\n", None, "end-of-copy marker corrupt", 2),
        ("a\nb\rc\n", CSV, "unquoted carriage return found in data", 2),
        ("a\n\"b\nc", CSV, "unterminated CSV quoted field", 3),
    ] {
        assert_eq!(read(text.as_bytes(), quoting, || 1), Err((message.to_owned(), line)), "{text:?}");
    }
}

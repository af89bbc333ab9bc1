//! Rows as `COPY … TO STDOUT` writes them: one message for each. Pure, but for reading the rows.

use std::iter;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use arrow::array::RecordBatch;
use arrow::datatypes::Schema;
use bytes::{BufMut, Bytes, BytesMut};
use futures::stream::{BoxStream, try_unfold};
use futures::{Stream, StreamExt as _};
use lake_gateway_base::interrupts::Interrupts;
use lake_gateway_base::problem::Problem;
use lake_pg_values::binary::{COPY_HEADER, COPY_TRAILER};
use pgwire::error::{PgWireError, PgWireResult};
use pgwire::messages::copy::CopyData;

use super::encoding;
use crate::connection::answer::Rows;
use crate::statement::copy::Format;
use crate::types::Zone;
use crate::types::cells::Cells;

/// The protocol's number of a format.
pub(super) fn code(format: &Format) -> i8 {
    i8::from(matches!(format, Format::Binary))
}

/// The messages of a COPY. `copied` counts its rows.
pub(super) fn lines(
    rows: Rows,
    format: Format,
    zone: Zone,
    interrupts: Arc<Interrupts>,
    copied: Arc<AtomicUsize>,
) -> impl Stream<Item = PgWireResult<CopyData>> + Send + 'static {
    copied.store(0, Ordering::Relaxed);
    let names: Vec<String> = rows.columns.fields().iter().map(|field| field.name().clone()).collect();
    let (begin, end) = (begin(&format, &names), if format == Format::Binary { COPY_TRAILER } else { &[] });
    let schema = Arc::clone(&rows.columns);
    let encode = move |batch: &RecordBatch| {
        let (mut lines, format) = (Lines::of(batch, &schema)?, format.clone());
        Ok(iter::from_fn(move || {
            let mut out = BytesMut::new();
            lines.write(&format, &zone, &mut out).map(|is_row| is_row.then_some(out)).transpose()
        }))
    };
    let lines = encoding::messages(rows.batches, encode, BytesMut::len, interrupts);
    let copying = Copying { begin, lines, end: Some(end), copied };
    try_unfold(copying, |mut copying| async move {
        let line = copying.next().await?;
        Ok::<_, PgWireError>(line.map(|line| (CopyData::new(line), copying)))
    })
}

struct Copying {
    /// What stands before the first row, in its message.
    begin: BytesMut,
    lines: BoxStream<'static, Result<BytesMut, Problem>>,
    /// What stands behind the last row; `None` once it is sent.
    end: Option<&'static [u8]>,
    copied: Arc<AtomicUsize>,
}

impl Copying {
    async fn next(&mut self) -> Result<Option<Bytes>, Problem> {
        let Some(end) = self.end else { return Ok(None) };
        let mut out = std::mem::take(&mut self.begin);
        if let Some(line) = self.lines.next().await {
            out.unsplit(line?);
            self.copied.fetch_add(1, Ordering::Relaxed);
        } else {
            out.put_slice(end);
            self.end = None;
        }
        Ok((!out.is_empty()).then(|| out.freeze()))
    }
}

/// The rows of a batch that were not written yet.
struct Lines {
    columns: Vec<Cells>,
    next: usize,
    end: usize,
}

impl Lines {
    fn of(batch: &RecordBatch, schema: &Schema) -> Result<Self, Problem> {
        Ok(Self { columns: Cells::from_batch(batch, schema)?, next: 0, end: batch.num_rows() })
    }

    /// Writes the next row; `false` when there is none.
    fn write(&mut self, format: &Format, zone: &Zone, out: &mut BytesMut) -> Result<bool, Problem> {
        if self.next == self.end {
            return Ok(false);
        }
        let row = self.next;
        self.next += 1;
        if *format == Format::Binary {
            let columns =
                i16::try_from(self.columns.len()).map_err(|_| Problem::new("54011", "COPY has too many columns"))?;
            out.put_i16(columns);
            for cells in &self.columns {
                cells.sized_binary(row, zone, out)?;
            }
            return Ok(true);
        }
        let mut value = BytesMut::new();
        for (at, cells) in self.columns.iter().enumerate() {
            value.clear();
            let is_null = cells.is_null(row);
            if !is_null {
                cells.text(row, zone, &mut value)?;
            }
            write_value(format, at, self.columns.len(), (!is_null).then_some(&value[..]), out);
        }
        out.put_u8(b'\n');
        Ok(true)
    }
}

/// What stands before the rows.
fn begin(format: &Format, names: &[String]) -> BytesMut {
    let mut out = BytesMut::new();
    match format {
        Format::Binary => out.put_slice(COPY_HEADER),
        Format::Text { has_header: true, .. } | Format::Csv { has_header: true, .. } => {
            let mut format = format.clone();
            if let Format::Csv { quotes_all, .. } = &mut format {
                // Names of columns are in quotes only where they must be.
                *quotes_all = false;
            }
            for (at, name) in names.iter().enumerate() {
                write_value(&format, at, names.len(), Some(name.as_bytes()), &mut out);
            }
            out.put_u8(b'\n');
        }
        Format::Text { .. } | Format::Csv { .. } => {}
    }
    out
}

/// Writes the value of the column `at`, with the delimiter before it.
fn write_value(format: &Format, at: usize, columns: usize, value: Option<&[u8]>, out: &mut BytesMut) {
    let (delimiter, null) = match format {
        Format::Text { delimiter, null, .. } | Format::Csv { delimiter, null, .. } => (*delimiter, null.as_bytes()),
        Format::Binary => return,
    };
    if at > 0 {
        out.put_u8(delimiter);
    }
    let Some(value) = value else {
        out.put_slice(null);
        return;
    };
    let Format::Csv { quote, escape, quotes_all, .. } = format else {
        escaped(value, delimiter, out);
        return;
    };
    let is_special = |byte: &u8| *byte == delimiter || *byte == *quote || matches!(byte, b'\n' | b'\r');
    // A line of `\.` alone would be the end of a file.
    let is_end = columns == 1 && value == b"\\.";
    if !quotes_all && !is_end && value != null && !value.iter().any(is_special) {
        out.put_slice(value);
        return;
    }
    out.put_u8(*quote);
    for byte in value {
        if byte == quote || byte == escape {
            out.put_u8(*escape);
        }
        out.put_u8(*byte);
    }
    out.put_u8(*quote);
}

fn escaped(value: &[u8], delimiter: u8, out: &mut BytesMut) {
    for byte in value {
        let letter = match byte {
            b'\x08' => b'b',
            b'\x0c' => b'f',
            b'\n' => b'n',
            b'\r' => b'r',
            b'\t' => b't',
            b'\x0b' => b'v',
            b'\\' => b'\\',
            _ if *byte == delimiter => delimiter,
            _ => {
                out.put_u8(*byte);
                continue;
            }
        };
        out.put_slice(&[b'\\', letter]);
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::{ArrayRef, BooleanArray, Float64Array, Int32Array, StringArray};

    use super::*;

    /// The rows that the expected texts were made from, with PostgreSQL 15.
    fn batch() -> RecordBatch {
        let ids: ArrayRef = Arc::new(Int32Array::from(vec![Some(1), None, Some(2), Some(3), Some(4)]));
        let texts = [Some("x\ty\\z\n\r\u{8}\u{c}v\"q\","), None, Some(""), Some("\\."), Some("NULL")];
        let texts: ArrayRef = Arc::new(StringArray::from(texts.to_vec()));
        let flags: ArrayRef =
            Arc::new(BooleanArray::from(vec![Some(true), None, Some(false), Some(true), Some(false)]));
        let numbers: ArrayRef = Arc::new(Float64Array::from(vec![Some(1.5), None, None, Some(1.0), Some(2.0)]));
        RecordBatch::try_from_iter([("a", ids), ("b", texts), ("d", flags), ("e", numbers)]).unwrap()
    }

    fn written(format: &Format, batch: &RecordBatch) -> String {
        let names: Vec<String> = batch.schema().fields().iter().map(|field| field.name().clone()).collect();
        let mut out = begin(format, &names);
        let mut lines = Lines::of(batch, batch.schema_ref()).unwrap();
        while lines.write(format, &lake_pg_values::Zone::from_setting("UTC").unwrap(), &mut out).unwrap() {}
        String::from_utf8(out.to_vec()).unwrap()
    }

    fn csv(delimiter: u8, null: &str, quotes_all: bool) -> Format {
        let null = null.to_owned();
        Format::Csv { delimiter, null, has_header: true, quote: b'"', escape: b'"', quotes_all }
    }

    #[test]
    fn text_is_escaped_as_postgresql_escapes_it() {
        let format = Format::Text { delimiter: b'\t', null: "\\N".to_owned(), has_header: false };
        let expected = "1\tx\\ty\\\\z\\n\\r\\b\\fv\"q\",\tt\t1.5\n\\N\t\\N\t\\N\t\\N\n2\t\tf\t\\N\n3\t\\\\.\tt\t1\n4\tNULL\tf\t2\n";
        assert_eq!(written(&format, &batch()), expected);
    }

    #[test]
    fn csv_has_quotes_where_it_needs_them() {
        let expected = "a,b,d,e\n1,\"x\ty\\z\n\r\u{8}\u{c}v\"\"q\"\",\",t,1.5\n,,,\n2,\"\",f,\n3,\\.,t,1\n4,NULL,f,2\n";
        assert_eq!(written(&csv(b',', "", false), &batch()), expected);
        let all = written(&csv(b';', "NULL", true), &batch());
        assert!(all.ends_with(
            "NULL;NULL;NULL;NULL\n\"2\";\"\";\"f\";NULL\n\"3\";\"\\.\";\"t\";\"1\"\n\"4\";\"NULL\";\"f\";\"2\"\n"
        ));
        let end: ArrayRef = Arc::new(StringArray::from(vec!["\\."]));
        let alone = RecordBatch::try_from_iter([("x", end)]).unwrap();
        assert_eq!(written(&csv(b',', "", false), &alone), "x\n\"\\.\"\n");
    }

    #[test]
    fn binary_begins_with_its_signature() {
        assert_eq!(begin(&Format::Binary, &[]).len(), 19);
    }
}

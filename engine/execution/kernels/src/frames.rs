//! The compression of shuffles: a batch as one frame of bytes, without its schema. Pure.
//!
//! Most bytes of a batch are the unused bytes of numbers and views. Leaving them out costs much less than a general codec
//! takes to find them, so zstd sees only strings, wide numbers and nested values. Strings of words get a symbol table.
//!
//! Frames are never stored beyond their query. A change of the format needs a new version of the plan codec.

mod numbers;
mod string_codec;
mod symbols;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use arrow::array::{
    Array, ArrayData, ArrayRef, AsArray, BooleanArray, Int16Array, LargeBinaryArray, LargeStringArray, RecordBatch,
    RecordBatchOptions, make_array,
};
use arrow::buffer::{BooleanBuffer, Buffer, NullBuffer, OffsetBuffer};
use arrow::compute::{cast, take};
use arrow::datatypes::{DataType, Field, Schema, SchemaRef, ToByteSlice};
use arrow::error::{ArrowError, Result};
use arrow::ipc::reader::StreamReader;
use arrow::ipc::writer::StreamWriter;
use zstd::bulk::{Compressor, Decompressor};

use self::string_codec::StringCodec;
use crate::dictionary;
use crate::views::compact_column;

const ZSTD_LEVEL: i32 = 1;
/// Numbers that need more bytes than this, such as most floats, go through zstd as well.
const MAX_PLAIN_WIDTH: usize = 4;

/// What the rows of a batch take in memory, without the parts of shared buffers that they do not use.
pub fn used_bytes(batch: &RecordBatch) -> usize {
    let bytes = |column: &ArrayRef| {
        let views = column.len() * size_of::<u128>();
        match column.data_type() {
            DataType::Utf8View => views + column.as_string_view().total_buffer_bytes_used(),
            DataType::BinaryView => views + column.as_binary_view().total_buffer_bytes_used(),
            _ => column.to_data().get_slice_memory_size().unwrap_or_else(|_| column.get_buffer_memory_size()),
        }
    };
    batch.columns().iter().map(bytes).sum()
}

/// Makes frames. Each of them can be read by itself.
pub struct Encoder {
    zstd: Compressor<'static>,
    /// By column.
    codecs: Vec<StringCodec>,
}

impl Encoder {
    /// # Errors
    /// When zstd gets no memory.
    pub fn new() -> Result<Self> {
        Ok(Self { zstd: Compressor::new(ZSTD_LEVEL)?, codecs: Vec::new() })
    }

    /// Appends the frame of `batch` to `out`.
    ///
    /// # Errors
    /// For a type that Arrow's IPC does not have.
    pub fn encode(&mut self, batch: &RecordBatch, out: &mut Vec<u8>) -> Result<()> {
        put_length(batch.num_rows(), out);
        self.codecs.resize_with(batch.num_columns(), StringCodec::new);
        batch.columns().iter().enumerate().try_for_each(|(index, column)| self.column(index, column, out))
    }

    fn column(&mut self, index: usize, column: &ArrayRef, out: &mut Vec<u8>) -> Result<()> {
        match Layout::new(column.data_type()) {
            Layout::Bits => {
                put_nulls(column.nulls(), out);
                put_bits(column.as_boolean().values(), out);
                Ok(())
            }
            Layout::Numbers(size) => {
                put_nulls(column.nulls(), out);
                let data = column.to_data();
                self.numbers(&data.buffers()[0].as_slice()[data.offset() * size..][..data.len() * size], size, out)
            }
            Layout::Strings => {
                let Some((first_rows, codes)) = dictionary::encode(column) else {
                    put_length(0, out);
                    return self.strings(index, column, out);
                };
                put_length(first_rows.len(), out);
                self.strings(index, &take(column.as_ref(), &first_rows, None)?, out)?;
                self.numbers(codes.to_byte_slice(), size_of::<i16>(), out)
            }
            Layout::Ipc => {
                let batch = RecordBatch::try_from_iter_with_nullable([("", compact_column(column)?, true)])?;
                let mut writer = StreamWriter::try_new(Vec::new(), batch.schema_ref())?;
                writer.write(&batch)?;
                self.compress(&writer.into_inner()?, out)
            }
        }
    }

    fn numbers(&mut self, values: &[u8], size: usize, out: &mut Vec<u8>) -> Result<()> {
        let (width, packed) = numbers::pack(values, size);
        put_length(width, out);
        if width > MAX_PLAIN_WIDTH {
            return self.compress(&packed, out);
        }
        put_bytes(&packed, out);
        Ok(())
    }

    fn strings(&mut self, index: usize, column: &ArrayRef, out: &mut Vec<u8>) -> Result<()> {
        let strings: LargeBinaryArray = if is_utf8(column.data_type()) {
            cast(column.as_ref(), &DataType::LargeUtf8)?.as_string::<i64>().clone().into()
        } else {
            cast(column.as_ref(), &DataType::LargeBinary)?.as_binary::<i64>().clone()
        };
        put_nulls(strings.nulls(), out);
        let offsets = strings.value_offsets();
        let lengths: Vec<i64> = offsets.windows(2).map(|pair| pair[1] - pair[0]).collect();
        self.numbers(lengths.to_byte_slice(), size_of::<i64>(), out)?;
        let position = |row: usize| usize::try_from(offsets[row]).map_err(|_| damaged());
        let bytes = &strings.value_data()[position(0)?..position(strings.len())?];
        if let Some(encoded) = self.codecs[index].encode(bytes) {
            put_length(bytes.len(), out);
            put_bytes(&encoded, out);
            return Ok(());
        }
        put_length(0, out);
        let start = out.len();
        self.compress(bytes, out)?;
        self.codecs[index].record_zstd(bytes.len(), out.len() - start);
        Ok(())
    }

    fn compress(&mut self, bytes: &[u8], out: &mut Vec<u8>) -> Result<()> {
        put_length(bytes.len(), out);
        put_bytes(&self.zstd.compress(bytes)?, out);
        Ok(())
    }
}

/// Reads frames.
pub struct Decoder(Decompressor<'static>);

impl Decoder {
    /// # Errors
    /// When zstd gets no memory.
    pub fn new() -> Result<Self> {
        Ok(Self(Decompressor::new()?))
    }

    /// The batch in a frame. `schema` has the types of the batch that was encoded.
    ///
    /// # Errors
    /// When the frame is cut short, or does not fit the schema.
    pub fn decode(&mut self, frame: &[u8], schema: &SchemaRef) -> Result<RecordBatch> {
        let mut input = Input(frame);
        let rows = input.length()?;
        let mut columns = Vec::with_capacity(schema.fields().len());
        for field in schema.fields() {
            columns.push(self.column(&mut input, field.data_type(), rows)?);
        }
        if !input.0.is_empty() {
            return Err(damaged());
        }
        let options = RecordBatchOptions::new().with_row_count(Some(rows));
        RecordBatch::try_new_with_options(admitting_nulls(schema, &columns), columns, &options)
    }

    fn column(&mut self, input: &mut Input<'_>, kind: &DataType, rows: usize) -> Result<ArrayRef> {
        match Layout::new(kind) {
            Layout::Bits => {
                let nulls = input.nulls(rows)?;
                Ok(Arc::new(BooleanArray::new(input.bits(rows)?, nulls)))
            }
            Layout::Numbers(size) => {
                let data = ArrayData::builder(kind.clone()).len(rows).nulls(input.nulls(rows)?);
                Ok(make_array(data.add_buffer(self.numbers(input, size, rows)?).build()?))
            }
            Layout::Strings => {
                let entries = input.length()?;
                if entries == 0 {
                    return self.strings(input, kind, rows);
                }
                let values = self.strings(input, kind, entries)?;
                let codes = Int16Array::new(self.numbers(input, size_of::<i16>(), rows)?.into(), None);
                if codes.values().iter().map(|code| code.cast_unsigned()).max().map(usize::from) >= Some(entries) {
                    return Err(damaged());
                }
                take(values.as_ref(), &codes, None)
            }
            Layout::Ipc => {
                let bytes = self.decompress(input)?;
                let batch = StreamReader::try_new(bytes.as_slice(), None)?.next().ok_or_else(damaged)??;
                batch.columns().first().cloned().ok_or_else(damaged)
            }
        }
    }

    fn numbers(&mut self, input: &mut Input<'_>, size: usize, rows: usize) -> Result<Buffer> {
        let width = input.length()?;
        let values = if width > MAX_PLAIN_WIDTH {
            numbers::unpack(&self.decompress(input)?, size, width, rows)
        } else {
            numbers::unpack(input.bytes()?, size, width, rows)
        };
        values.ok_or_else(damaged)
    }

    fn strings(&mut self, input: &mut Input<'_>, kind: &DataType, rows: usize) -> Result<ArrayRef> {
        let nulls = input.nulls(rows)?;
        let lengths = self.numbers(input, size_of::<i64>(), rows)?;
        let mut offsets = vec![0_i64; rows + 1];
        let mut end = 0_i64;
        for (offset, length) in offsets[1..].iter_mut().zip(lengths.typed_data::<i64>()) {
            end = end.checked_add(*length).filter(|_| *length >= 0).ok_or_else(damaged)?;
            *offset = end;
        }
        let values = match input.length()? {
            0 => self.decompress(input)?,
            length => symbols::decode(input.bytes()?, length).ok_or_else(damaged)?,
        };
        let (offsets, values) = (OffsetBuffer::<i64>::new(offsets.into()), Buffer::from_vec(values));
        if is_utf8(kind) {
            cast(&LargeStringArray::try_new(offsets, values, nulls)?, kind)
        } else {
            cast(&LargeBinaryArray::try_new(offsets, values, nulls)?, kind)
        }
    }

    fn decompress(&mut self, input: &mut Input<'_>) -> Result<Vec<u8>> {
        let mut bytes: Vec<u8> = Vec::new();
        bytes.try_reserve_exact(input.length()?).map_err(|_| damaged())?;
        self.0.decompress_to_buffer(input.bytes()?, &mut bytes)?;
        Ok(bytes)
    }
}

/// How the columns of a type are written.
enum Layout {
    Bits,
    /// Values of so many bytes, whatever they mean.
    Numbers(usize),
    Strings,
    Ipc,
}

impl Layout {
    fn new(kind: &DataType) -> Self {
        match (kind, kind.primitive_width()) {
            (DataType::Boolean, _) => Self::Bits,
            (_, Some(size @ (1 | 2 | 4 | 8 | 16))) => Self::Numbers(size),
            (DataType::Binary | DataType::LargeBinary | DataType::BinaryView, _) => Self::Strings,
            _ if is_utf8(kind) => Self::Strings,
            _ => Self::Ipc,
        }
    }
}

/// The part of a frame that is not read yet.
struct Input<'a>(&'a [u8]);

impl<'a> Input<'a> {
    fn advance(&mut self, count: usize) -> Result<&'a [u8]> {
        let (first, rest) = self.0.split_at_checked(count).ok_or_else(damaged)?;
        self.0 = rest;
        Ok(first)
    }

    fn length(&mut self) -> Result<usize> {
        let mut length = 0;
        for shift in (0..usize::BITS).step_by(7) {
            let byte = self.advance(1)?[0];
            length |= usize::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(length);
            }
        }
        Err(damaged())
    }

    fn bytes(&mut self) -> Result<&'a [u8]> {
        let length = self.length()?;
        self.advance(length)
    }

    fn bits(&mut self, rows: usize) -> Result<BooleanBuffer> {
        Ok(BooleanBuffer::new(Buffer::from_slice_ref(self.advance(rows.div_ceil(8))?), 0, rows))
    }

    fn nulls(&mut self, rows: usize) -> Result<Option<NullBuffer>> {
        if self.length()? == 0 { Ok(None) } else { Ok(Some(NullBuffer::new(self.bits(rows)?))) }
    }
}

/// The schema for these columns. A plan may be wrong about a column that is never NULL.
pub fn admitting_nulls(schema: &SchemaRef, columns: &[ArrayRef]) -> SchemaRef {
    if schema.fields().iter().zip(columns).all(|(field, column)| field.is_nullable() || column.null_count() == 0) {
        return Arc::clone(schema);
    }
    let fields: Vec<Field> = schema.fields().iter().map(|field| Field::clone(field).with_nullable(true)).collect();
    Arc::new(Schema::new_with_metadata(fields, schema.metadata().clone()))
}

/// As LEB128.
fn put_length(mut length: usize, out: &mut Vec<u8>) {
    while length >= 0x80 {
        out.push(length.to_le_bytes()[0] | 0x80);
        length >>= 7;
    }
    out.push(length.to_le_bytes()[0]);
}

fn put_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    put_length(bytes.len(), out);
    out.extend_from_slice(bytes);
}

fn put_bits(bits: &BooleanBuffer, out: &mut Vec<u8>) {
    out.extend_from_slice(&bits.sliced().as_slice()[..bits.len().div_ceil(8)]);
}

fn put_nulls(nulls: Option<&NullBuffer>, out: &mut Vec<u8>) {
    let nulls = nulls.filter(|nulls| nulls.null_count() > 0);
    put_length(usize::from(nulls.is_some()), out);
    if let Some(nulls) = nulls {
        put_bits(nulls.inner(), out);
    }
}

const fn is_utf8(kind: &DataType) -> bool {
    matches!(kind, DataType::Utf8 | DataType::LargeUtf8 | DataType::Utf8View)
}

fn damaged() -> ArrowError {
    ArrowError::IpcError("a compressed batch is damaged".to_owned())
}

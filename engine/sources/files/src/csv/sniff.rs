//! The dialect of CSV text that nobody has described: delimiter, quote, escape, and whether quoted values have line breaks.
//! Pure.
//!
//! Text with commas gives what it always gave: another delimiter is taken only where records are more alike with it.

use lake_engine_base::{EngineError, Result};
use lake_job::CsvOptions;

use super::dialect::Dialect;
use super::evidence::Evidence;
use super::header::Head;
use super::preamble;
use super::tokenize::{Limits, Malformed, Records, first_record, tokenize};
use crate::encoding::HEAD_BYTES;
use crate::infer::Sample;
use crate::text::{BYTE_ORDER_MARK, shown};

const DELIMITERS: [char; 4] = [',', ';', '\t', '|'];
/// Records that are looked at for more than their shape.
const RECORDS: usize = 100;
const SAMPLES: usize = 10;

/// Puts into `dialect` and `options` what the samples say and the options leave open. `declared` is the number of declared
/// columns.
pub(super) fn sniff(samples: &[Sample], options: &mut CsvOptions, dialect: &mut Dialect, declared: Option<usize>) {
    let texts: Vec<Text<'_>> = samples.iter().take(SAMPLES).filter_map(Text::new).collect();
    if texts.is_empty() {
        return;
    }
    if options.delimiter.is_none() {
        let delimiter = delimiter(&texts, dialect, options.header, declared);
        options.delimiter = Some(char::from(delimiter));
        dialect.delimiter = delimiter;
    }
    if options.quote == '"' && texts.iter().all(|text| text.has_single_quotes(dialect)) {
        options.quote = '\'';
        dialect.quote = b'\'';
    }
    dialect.trims = texts.iter().all(|text| text.has_blanks_after_delimiters(dialect));
    let texts: Vec<Text<'_>> = samples.iter().filter_map(Text::whole).collect();
    if let Some(found) = quoting(&texts, dialect) {
        (options.escape, options.multiline) = (found.escape.map(char::from), found.multiline);
        *dialect = found;
    }
}

/// Whether the samples begin without any delimiter, so that they cannot say which one their source has.
pub(super) fn have_one_column(samples: &[Sample]) -> bool {
    samples
        .iter()
        .all(|sample| !sample.bytes.iter().take(HEAD_BYTES).any(|byte| DELIMITERS.contains(&char::from(*byte))))
}

/// Whether a file ends with records that have no values, as spreadsheets save cells that were once filled.
pub(super) fn ends_with_empty_records(samples: &[Sample], delimiter: u8) -> bool {
    samples.iter().filter(|sample| sample.is_whole).any(|sample| {
        let last = sample.bytes.trim_ascii_end();
        // A tab is also a blank.
        let blank = sample.bytes.get(last.len()..).unwrap_or_default();
        let line = |text: &[u8]| {
            let start = memchr::memrchr(b'\n', text).map_or(0, |at| at + 1);
            text.get(start..).is_some_and(|line| !line.is_empty() && line.iter().all(|byte| *byte == delimiter))
        };
        line(last) || blank.split(|byte| matches!(byte, b'\r' | b'\n')).skip(1).any(line)
    })
}

/// Refuses files with different delimiters: with the one that was found, the header of some is a single name that has
/// another one in it, and their values would be lost among the columns of the others.
///
/// # Errors
/// `invalid-job` (code `csv-options`) with two of the files.
pub(super) fn refuse_mixed(files: &[(&Sample, Head)], delimiter: u8) -> Result<()> {
    let delimiter = char::from(delimiter);
    let single = files.iter().find_map(|(sample, head)| match head.names.as_slice() {
        [name] => {
            let is_other = |other: &char| *other != delimiter && name.contains(*other);
            DELIMITERS.into_iter().find(is_other).map(|other| (&sample.name, name, other))
        }
        _ => None,
    });
    let several = files.iter().find(|(_, head)| head.names.len() > 1);
    let (Some((file, name, other)), Some((known, _))) = (single, several) else { return Ok(()) };
    let message = format!(
        "'{}' has the delimiter {delimiter:?}, and '{file}' probably {other:?}, because its header is {}; read files with \
         different delimiters as sources of their own",
        known.name,
        shown(name)
    );
    Err(EngineError::invalid("csv-options", message))
}

/// A sample, or its start, from its first record.
struct Text<'a> {
    bytes: &'a [u8],
    is_last: bool,
    separator: Option<u8>,
}

/// How alike the records of texts are with some delimiter.
#[derive(Debug, Clone, Copy, Default)]
struct Shape {
    records: usize,
    /// Records as wide as their header, with quotes in their place.
    same: usize,
    /// Texts whose header has at least two fields.
    tables: usize,
    /// Those of them in which a blank follows every delimiter of the header, as it does in `Name, first name`.
    spaced: usize,
    /// Values that are numbers or dates.
    typed: usize,
}

impl Shape {
    fn and(self, other: Self) -> Self {
        Self {
            records: self.records + other.records,
            same: self.same + other.same,
            tables: self.tables + other.tables,
            spaced: self.spaced + other.spaced,
            typed: self.typed + other.typed,
        }
    }

    fn is_better_than(&self, other: &Self) -> bool {
        // Shares compared without dividing.
        let share = (self.same * other.records.max(1)).cmp(&(other.same * self.records.max(1)));
        let order = (self.tables > 0).cmp(&(other.tables > 0)).then(share);
        order.then(other.spaced.cmp(&self.spaced)).then(self.typed.cmp(&other.typed)).is_gt()
    }
}

impl<'a> Text<'a> {
    /// The start of a sample; `None` when it is empty.
    fn new(sample: &'a Sample) -> Option<Self> {
        let Self { bytes, is_last, separator } = Self::whole(sample)?;
        let is_last = is_last && bytes.len() <= HEAD_BYTES;
        Some(Self { bytes: bytes.get(..HEAD_BYTES).unwrap_or(bytes), is_last, separator })
    }

    fn whole(sample: &'a Sample) -> Option<Self> {
        let bytes = sample.bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&sample.bytes);
        let (separator, start) = preamble::separator_line(bytes).unzip();
        let bytes = bytes.get(start.unwrap_or_default()..)?;
        (!bytes.is_empty()).then_some(Self { bytes, is_last: sample.is_whole, separator })
    }

    fn shape(&self, dialect: &Dialect, has_header: bool, declared: Option<usize>) -> Shape {
        let titles = if has_header { preamble::titles(self.bytes, dialect, self.is_last, |_| false) } else { 0 };
        let text = self.bytes.get(titles..).unwrap_or_default();
        let Some((header, _)) = first_record(text, dialect, self.is_last) else { return Shape::default() };
        let limits = Limits { records: usize::MAX, owned_until: usize::MAX, is_last: self.is_last };
        let mut records = Records::default();
        // Where nothing else names the columns, the first line does.
        let may_be_odd = !has_header || declared.is_some_and(|columns| columns > header.len());
        let usual = may_be_odd.then(|| preamble::usual_width(text, dialect, self.is_last, declared));
        let width = usual.flatten().unwrap_or(header.len());
        tokenize(text, dialect, width, limits, &mut records);
        let same = records.len() - records.malformed.len();
        let mut typed = 0;
        for record in 1..records.len().min(RECORDS) {
            for field in 0..width {
                let (start, end, _) = records.field(record, field);
                let value = text.get(start..end).and_then(|value| std::str::from_utf8(value).ok()).unwrap_or_default();
                typed += usize::from(Evidence::is_typed(value.trim_matches(char::from(dialect.quote))));
            }
        }
        let is_table = width > 1;
        let is_spaced = header.len() > 1 && header.iter().skip(1).all(|name| name.starts_with(' '));
        Shape { records: records.len(), same, tables: is_table.into(), spaced: is_spaced.into(), typed }
    }

    fn fields(&self, dialect: &Dialect) -> Vec<Vec<String>> {
        let mut all = Vec::new();
        let mut rest = self.bytes;
        while all.len() < RECORDS
            && let Some((fields, next)) = raw_record(rest, dialect, self.is_last)
        {
            all.push(fields);
            rest = rest.get(next..).unwrap_or_default();
        }
        all
    }

    /// Every name of the header stands in single quotes.
    fn has_single_quotes(&self, dialect: &Dialect) -> bool {
        let is_quoted = |name: &String| name.len() > 2 && name.starts_with('\'') && name.ends_with('\'');
        let header = first_record(self.bytes, dialect, self.is_last);
        header.is_some_and(|(names, _)| names.iter().all(is_quoted))
    }

    /// A blank follows every delimiter but those before a quote or an empty value.
    fn has_blanks_after_delimiters(&self, dialect: &Dialect) -> bool {
        let dialect = &Dialect { trims: true, ..dialect.clone() };
        let header = raw_record(self.bytes, dialect, self.is_last).map(|(fields, _)| fields).unwrap_or_default();
        if !header.iter().skip(1).any(|name| name.starts_with(' ')) {
            return false;
        }
        let records = self.fields(dialect);
        let quote = char::from(dialect.quote);
        let mut after = records.iter().flat_map(|fields| fields.iter().skip(1)).filter(|value| !value.is_empty());
        let blanks =
            records.iter().flat_map(|fields| fields.iter().skip(1)).filter(|value| value.starts_with(' ')).count();
        records.len() > 1 && blanks >= records.len() && after.all(|value| value.starts_with([' ', quote]))
    }
}

/// The fields of the first record as they stand.
fn raw_record(text: &[u8], dialect: &Dialect, is_last: bool) -> Option<(Vec<String>, usize)> {
    let (fields, next) = first_record(text, dialect, is_last)?;
    let mut records = Records::default();
    let limits = Limits { records: 1, owned_until: usize::MAX, is_last };
    tokenize(text, dialect, fields.len(), limits, &mut records);
    let raw = (0..fields.len()).map(|field| {
        let (start, end, _) = records.field(0, field);
        String::from_utf8_lossy(text.get(start..end).unwrap_or_default()).into_owned()
    });
    Some((raw.collect(), next))
}

fn delimiter(texts: &[Text<'_>], dialect: &Dialect, has_header: bool, declared: Option<usize>) -> u8 {
    if let Some(separator) = texts.iter().find_map(|text| text.separator) {
        return separator;
    }
    let mut best = (b',', Shape::default());
    for delimiter in DELIMITERS.iter().filter_map(|delimiter| u8::try_from(*delimiter).ok()) {
        if Some(delimiter) == dialect.escape || delimiter == dialect.quote || Some(delimiter) == dialect.comment {
            continue;
        }
        let dialect = Dialect { delimiter, ..dialect.clone() };
        // Names may have line breaks, too.
        let dialect = quoting(texts, &dialect).unwrap_or(dialect);
        let shapes = texts.iter().map(|text| text.shape(&dialect, has_header, declared));
        let shape = shapes.fold(Shape::default(), Shape::and);
        if shape.is_better_than(&best.1) {
            best = (delimiter, shape);
        }
        let is_plain = shape.tables > 0 && shape.spaced == 0 && shape.same == shape.records && shape.records > 1;
        if delimiter == b',' && has_header && is_plain {
            break;
        }
    }
    best.0
}

/// The dialect with another escape, or with line breaks inside quotes, where the texts have many faults without them and
/// hardly one with them.
fn quoting(texts: &[Text<'_>], dialect: &Dialect) -> Option<Dialect> {
    let found = faults(texts, dialect);
    if found == Some(0) {
        return None;
    }
    // One damaged record does not decide for all others.
    let most = found.map_or(0, |found| found / 10);
    let escapes = if dialect.escape.is_some() { vec![dialect.escape] } else { vec![None, Some(b'\\')] };
    let others = [dialect.multiline, true].into_iter().flat_map(|multiline| {
        escapes.iter().map(move |escape| Dialect { escape: *escape, multiline, ..dialect.clone() })
    });
    let judged = others.filter_map(|other| Some((faults(texts, &other)?, other)));
    let (least, best) = judged.min_by_key(|(faults, _)| *faults)?;
    (least <= most).then_some(best)
}

/// Quotes that do not end where they should; `None` when one swallows much of a text.
fn faults(texts: &[Text<'_>], dialect: &Dialect) -> Option<usize> {
    let mut faults = 0;
    for Text { bytes, is_last, .. } in texts {
        let limits = Limits { records: usize::MAX, owned_until: usize::MAX, is_last: *is_last };
        let mut records = Records::default();
        let width = first_record(bytes, dialect, *is_last).map_or(1, |(fields, _)| fields.len());
        tokenize(bytes, dialect, width, limits, &mut records);
        let is_quote =
            |malformed: &&(usize, Malformed)| matches!(malformed.1, Malformed::OpenQuote | Malformed::AfterQuote);
        faults += records.malformed.iter().filter(is_quote).count();
        if bytes.len() - records.consumed > bytes.len() / 4 && bytes.len() >= HEAD_BYTES {
            return None;
        }
    }
    Some(faults)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sniffed(text: &str, options: &CsvOptions) -> (CsvOptions, bool) {
        let mut options = options.clone();
        let mut dialect = Dialect::new(&options).unwrap();
        let sample = Sample { name: "f".to_owned(), bytes: text.as_bytes().to_vec().into(), is_whole: true };
        sniff(&[sample], &mut options, &mut dialect, None);
        assert_eq!(Some(char::from(dialect.delimiter)), options.delimiter.or(Some(',')));
        (options, dialect.trims)
    }

    fn delimiter(text: &str) -> char {
        sniffed(text, &CsvOptions::default()).0.delimiter.unwrap()
    }

    #[test]
    fn the_delimiter_makes_all_records_alike() {
        assert_eq!(delimiter("id;name;price\n1;Lee, Ann;1,5\n2;Bo;2,25\n"), ';');
        assert_eq!(delimiter("id\tname\n1\tLee, Ann\n"), '\t');
        assert_eq!(delimiter("a|b|c\n1|2|3\nx|y\n"), '|');
        assert_eq!(delimiter("Report; of March\n\nid;n\n1;2\n"), ';');
        assert_eq!(delimiter("sep=|\na|b,c\n1|2,3\n"), '|');
        assert_eq!(delimiter("Datum;Betrag, EUR\n1.2.2026;1,50\n2.2.2026;2,75\n"), ';', "a comma in a name");
        assert_eq!(delimiter("\"Kunden\nnummer\";Name\n1;Ana\n"), ';', "a line break in a name");
        assert_eq!(delimiter("Betrag\n1,5\n2,25\n"), ';', "one column with commas in it");
        let statement = "\"Konto:\";\"DE1\";\n\n\"Saldo:\";\"1,5 EUR\";\n\n\
                         \"Tag\";\"Text\";\"Betrag\";\n\"1.2.2026\";\"x\";\"-8,00\";\n";
        assert_eq!(delimiter(statement), ';', "titles and values that have one comma each");
        let no_header = CsvOptions { header: false, ..CsvOptions::default() };
        assert_eq!(sniffed("1;2,5;x\n2;3,5;y\n", &no_header).0.delimiter, Some(';'));
    }

    #[test]
    fn text_with_commas_and_text_with_one_column_stay_what_they_were() {
        for text in [
            "id,note\n1,a;b\n2,c;d\n",
            "id,note;x\n1,a;b\n2,c;d\n",
            "note\nhello; world\nbye; moon\n",
            "note\nx\n",
            "a,b,c\n1,2\n1,2,3\n1\n",
            "path\n/a|b\n/c|d\n",
            "n\n1\n",
            "a,b\n",
        ] {
            assert_eq!(delimiter(text), ',', "{text}");
        }
    }

    #[test]
    fn escapes_and_line_breaks_are_taken_only_where_they_leave_no_fault() {
        let quoting = |text: &str| {
            let (options, _) = sniffed(text, &CsvOptions::default());
            (options.escape, options.multiline)
        };
        assert_eq!(quoting("a,b\n1,\"x \"\"y\"\"\"\n"), (None, false));
        assert_eq!(quoting("a,b\n1,\"x \\\"y, z\\\" w\"\n"), (Some('\\'), false));
        assert_eq!(quoting("a,b\n1,\"x\ny\"\n2,z\n"), (None, true));
        assert_eq!(quoting("a,b\n1,\"x\n\\\"y\\\" w\"\n2,z\n"), (Some('\\'), true));
        assert_eq!(quoting("a,b\n1,\"x\n2,y\n3,z\n"), (None, false), "a quote that never ends");
        assert_eq!(quoting("\u{feff}\"a\nb\",c\n1,2\n"), (None, true), "a mark before the first quote");
        let many = "1,\"x\ny\"\n".repeat(20);
        assert_eq!(quoting(&format!("a,b\n{many}2,\"z\"z\n")), (None, true), "one damaged record among many");
    }

    #[test]
    fn blanks_after_every_delimiter_belong_to_it() {
        let trims = |text: &str| sniffed(text, &CsvOptions::default()).1;
        assert!(trims("a, b, c\n1, 2, x\n3,\"p, q\", y\n"));
        assert!(trims("a, b\n1, \"p, q\"\n"));
        assert!(!trims("a, b\n1,x\n"));
        assert!(!trims("a,b\n1, x\n"));
        assert!(!trims("a\nx\n"));
    }

    #[test]
    fn single_quotes_are_quotes_where_the_header_has_them() {
        assert_eq!(sniffed("'id';'name'\n'1';'a;b'\n", &CsvOptions::default()).0.quote, '\'');
        assert_eq!(sniffed("id;name\n1;'a'\n", &CsvOptions::default()).0.quote, '"');
    }

    #[test]
    fn records_of_separators_at_the_end_are_seen() {
        let ends = |text: &str, delimiter| {
            let sample = Sample { name: "f".to_owned(), bytes: text.as_bytes().to_vec().into(), is_whole: true };
            ends_with_empty_records(&[sample], delimiter)
        };
        assert!(ends("a,b\n1,2\n,\n,\n", b','));
        assert!(ends("a\tb\n1\t2\n\t\n", b'\t'));
        assert!(!ends("a,b\n,\n1,2\n", b','));
        assert!(!ends("a\tb\n1\t\n", b'\t'));
    }
}

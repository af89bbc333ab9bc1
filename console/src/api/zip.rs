//! A ZIP archive of logs, in memory. They are small, and stored without compression. Pure.

use std::io::{Cursor, Write};

use chrono::{DateTime, Datelike, Timelike};
use zip::result::ZipResult;
use zip::write::FullFileOptions;
use zip::{CompressionMethod, ZipWriter};

/// An archive that is being written.
pub(crate) struct Zip(ZipWriter<Cursor<Vec<u8>>>);

impl Default for Zip {
    fn default() -> Self {
        Self(ZipWriter::new(Cursor::default()))
    }
}

impl Zip {
    /// Adds a file that was written at that time, in milliseconds; 0 = not known. One that would not fit into the format is
    /// left out; `false` says so.
    pub(crate) fn add(&mut self, name: &str, content: &[u8], at_ms: u64) -> bool {
        u16::try_from(name.len()).is_ok()
            && file_options(at_ms).and_then(|options| self.0.start_file(name, options)).is_ok()
            && self.0.write_all(content).is_ok()
    }

    /// The archive.
    pub(crate) fn finish(self) -> Vec<u8> {
        let finished = self.0.finish();
        debug_assert!(finished.is_ok(), "writes to memory do not fail");
        finished.map(Cursor::into_inner).unwrap_or_default()
    }
}

fn file_options(at_ms: u64) -> ZipResult<FullFileOptions<'static, 'static>> {
    let options = FullFileOptions::default()
        .compression_method(CompressionMethod::Stored)
        .unix_permissions(0o644)
        .last_modified_time(dos_time(at_ms).unwrap_or_default());
    // The format's own time has no zone, so an extra field has the seconds since 1970.
    match u32::try_from(at_ms / 1_000) {
        Ok(seconds) if seconds > 0 => options.with_extended_timestamp(Some(seconds), None, None),
        Ok(_) | Err(_) => Ok(options),
    }
}

/// The time in UTC; `None` outside the years 1980 to 2107.
fn dos_time(at_ms: u64) -> Option<zip::DateTime> {
    let at = DateTime::from_timestamp_millis(at_ms.try_into().ok()?)?;
    let [month, day, hour, minute, second] =
        [at.month(), at.day(), at.hour(), at.minute(), at.second()].map(|part| u8::try_from(part).ok());
    zip::DateTime::from_date_and_time(at.year().try_into().ok()?, month?, day?, hour?, minute?, second?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_has_the_time_when_it_was_written() {
        // 2026-11-21 09:30:12
        let at_ms = 1_795_253_412_345;
        assert_eq!([dos_time(0), dos_time(u64::MAX)], [None, None]);
        let mut zip = Zip::default();
        assert!(zip.add("a.txt", b"hello", at_ms));
        let bytes = zip.finish();
        let (time, date): (u16, u16) = ((9 << 11) | (30 << 5) | 6, (46 << 9) | (11 << 5) | 21);
        assert_eq!((&bytes[10..12], &bytes[12..14]), (&time.to_le_bytes()[..], &date.to_le_bytes()[..]));
        // Length of the extra field, and the field after the name.
        let seconds = 1_795_253_412_u32.to_le_bytes();
        assert_eq!((bytes[28], &bytes[35..40], &bytes[40..44]), (9, &b"UT\x05\x00\x01"[..], &seconds[..]));
        assert_eq!(&bytes[44..49], b"hello");
        assert_eq!(bytes.len(), 30 + 5 + 9 + 5 + 46 + 5 + 9 + 22);
    }

    #[test]
    fn an_archive_has_the_bytes_of_the_format() {
        let mut zip = Zip::default();
        assert!(zip.add("a.txt", b"hello", 0));
        let bytes = zip.finish();
        let local = 30 + 5 + 5;
        let central = 46 + 5;
        assert_eq!(bytes.len(), local + central + 22);
        // The checksum of "hello", little endian, where the format has it.
        assert_eq!(&bytes[14..18], &0x3610_a686_u32.to_le_bytes());
        assert_eq!((&bytes[..4], &bytes[30..40]), (&b"PK\x03\x04"[..], &b"a.txthello"[..]));
        assert_eq!(&bytes[local..local + 4], b"PK\x01\x02");
        let end = &bytes[local + central..];
        assert_eq!(&end[..4], b"PK\x05\x06");
        assert_eq!((end[8], end[10], end[12], end[16]), (1, 1, 51, 40));
        let mut again = Zip::default();
        again.add("a.txt", b"hello", 0);
        assert_eq!(again.finish(), bytes);
    }

    #[test]
    fn an_empty_archive_is_its_end_alone() {
        assert_eq!(Zip::default().finish(), [&b"PK\x05\x06"[..], &[0; 18]].concat());
    }

    #[test]
    fn what_does_not_fit_is_left_out() {
        let mut zip = Zip::default();
        assert!(!zip.add(&"n".repeat(70_000), b"", 0));
        assert_eq!(zip.finish().len(), 22);
    }
}

//! What the parts of a workbook say: its sheets, its shared texts, and which styles show numbers as dates. Pure.

use std::collections::BTreeMap;
use std::io::{BufReader, Read};

use bytes::Bytes;
use lake_engine_base::memory;
use quick_xml::XmlVersion;
use quick_xml::escape::resolve_predefined_entity;
use quick_xml::events::{BytesStart, Event};

use crate::unzip::Archive;

/// What old workbooks, and those with a password, begin with.
const COMPOUND_FILE: &[u8] = b"\xd0\xcf\x11\xe0";

/// Excel itself stops at 32,767 characters. Compressed, a cell of gigabytes fits into a small file.
const MAX_CELL_BYTES: usize = 1 << 20;
/// Of one tag or run of characters, which the XML reader buffers whole. Lists of ranges in attributes can be long.
const MAX_EVENT_BYTES: u64 = 8 << 20;
const EVENTS_PER_MEMORY_CHECK: usize = 64;

/// Fewer zeros are those of numbers, such as months. No number has more digits.
const DIGITS_OF_CODES: std::ops::RangeInclusive<usize> = 3..=18;

/// A workbook that is in memory.
#[derive(Debug)]
pub(super) struct Workbook {
    pub(super) archive: Archive,
    /// Names of the sheets with their parts, in the order of their tabs. Hidden ones come last: a job that names no sheet
    /// means the first one that people see.
    pub(super) sheets: Vec<(String, String)>,
    /// How many of them people see.
    pub(super) visible: usize,
    /// The texts that cells refer to by number.
    pub(super) texts: Vec<String>,
    /// By style of a cell: how it shows a number.
    pub(super) forms: Vec<Form>,
    /// Days are counted from 1904, as Excel did on the Macintosh.
    pub(super) counts_from_1904: bool,
}

/// How a number is shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    Number,
    /// A day, perhaps with a time.
    Date,
    /// A time alone.
    Time,
    /// Hours, minutes or seconds that go on beyond a day.
    Duration,
    /// With zeros up to so many digits, as postal codes have them.
    Code(usize),
    /// The same with dashes, as numbers of insurances have them: `012-34-5678`. Bit n of the second number stands for a dash
    /// before the last n digits.
    Dashed(usize, u32),
}

impl Workbook {
    /// The workbook in these bytes; the cells of its sheets are read later.
    ///
    /// # Errors
    /// What is wrong with it.
    pub(super) fn open(bytes: Bytes) -> Result<Self, String> {
        if bytes.starts_with(COMPOUND_FILE) {
            return Err("it is an old workbook (.xls), or one with a password; save it as .xlsx without one".to_owned());
        }
        let archive = Archive::open(bytes).ok_or("it is no workbook of Excel (.xlsx), or cut off")?;
        let root = relations(&archive, "_rels/.rels", "")?;
        let main = root.into_values().find(|(kind, _)| kind.ends_with("/officeDocument")).map(|(_, part)| part);
        let main = main.unwrap_or_else(|| "xl/workbook.xml".to_owned());
        if main.ends_with(".bin") {
            return Err("it is a binary workbook (.xlsb); save it as .xlsx".to_owned());
        }
        let (folder, name) = main.rsplit_once('/').unwrap_or(("", &main));
        let parts = relations(&archive, &format!("{folder}/_rels/{name}.rels"), folder)?;
        let by_kind = |ending: &str| parts.values().find(|(kind, _)| kind.ends_with(ending)).map(|(_, part)| part);
        let (mut sheets, mut hidden, mut counts_from_1904) = (Vec::new(), Vec::new(), false);
        let part = archive.part(&main)?.ok_or("it is a ZIP archive, and no workbook of Excel")?;
        walk(part, |event| {
            if let Event::Start(element) = event {
                match element.local_name().as_ref() {
                    "sheet" => {
                        let id = attribute(&element, "id")?.unwrap_or_default();
                        let worksheet = parts.get(&id).filter(|(kind, _)| kind.ends_with("/worksheet"));
                        // Charts and macros have tabs, too.
                        if let Some((_, part)) = worksheet {
                            let is_visible = attribute(&element, "state")?.is_none_or(|state| state == "visible");
                            let sheet = (attribute(&element, "name")?.unwrap_or_default(), part.clone());
                            if is_visible { sheets.push(sheet) } else { hidden.push(sheet) }
                        }
                    }
                    "workbookPr" => {
                        let value = attribute(&element, "date1904")?;
                        counts_from_1904 = value.is_some_and(|value| value == "1" || value == "true");
                    }
                    _ => {}
                }
            }
            Ok(())
        })?;
        let visible = sheets.len();
        sheets.append(&mut hidden);
        let texts = by_kind("/sharedStrings").map(|part| texts(&archive, part)).transpose()?.unwrap_or_default();
        let forms = by_kind("/styles").map(|part| forms(&archive, part)).transpose()?.unwrap_or_default();
        Ok(Self { archive, sheets, visible, texts, forms, counts_from_1904 })
    }
}

/// Calls `visit` with every part of an XML text; an element without content comes as its start and its end.
pub(super) fn walk(
    part: BufReader<Box<dyn Read>>,
    mut visit: impl FnMut(Event<'_>) -> Result<(), String>,
) -> Result<(), String> {
    let mut reader = quick_xml::Reader::from_reader(part.take(MAX_EVENT_BYTES));
    reader.config_mut().expand_empty_elements = true;
    let (mut buffer, mut events) = (Vec::new(), 0_usize);
    loop {
        events += 1;
        if events.is_multiple_of(EVENTS_PER_MEMORY_CHECK) {
            memory::check().map_err(|error| error.to_string())?;
        }
        reader.get_mut().set_limit(MAX_EVENT_BYTES);
        let event = reader.read_event_into(&mut buffer);
        if reader.get_ref().limit() == 0 {
            return Err(too_long());
        }
        match event {
            Ok(Event::Eof) => return Ok(()),
            Ok(event) => visit(event)?,
            Err(quick_xml::Error::Io(error)) => return Err(error.to_string()),
            Err(error) => return Err(format!("its XML is damaged: {error}")),
        }
        buffer.clear();
    }
}

/// An attribute by its name without a prefix.
pub(super) fn attribute(element: &BytesStart<'_>, name: &str) -> Result<Option<String>, String> {
    for attribute in element.attributes().with_checks(false) {
        let attribute = attribute.map_err(|error| format!("its XML is damaged: {error}"))?;
        if attribute.key.local_name().as_ref() == name {
            let value = attribute
                .normalized_value(XmlVersion::Implicit1_0)
                .map_err(|error| format!("its XML is damaged: {error}"))?;
            return Ok(Some(value.into_owned()));
        }
    }
    Ok(None)
}

/// Adds the characters of an event to the text of a cell, up to [`MAX_CELL_BYTES`].
pub(super) fn add_text(event: &Event<'_>, text: &mut String) -> Result<(), String> {
    let damaged = |error: &dyn std::fmt::Display| format!("its XML is damaged: {error}");
    match event {
        Event::Text(part) => text.push_str(&part.xml10_content()),
        Event::CData(part) => text.push_str(part),
        Event::GeneralRef(reference) => match reference.resolve_char_ref().map_err(|error| damaged(&error))? {
            Some(character) => text.push(character),
            None => {
                let name: &str = reference;
                let known = resolve_predefined_entity(name);
                text.push_str(known.ok_or_else(|| damaged(&format!("'&{name};' means nothing")))?);
            }
        },
        _ => {}
    }
    if text.len() > MAX_CELL_BYTES { Err(too_long()) } else { Ok(()) }
}

fn too_long() -> String {
    format!(
        "it has a value of more than {} MiB, the limit for a cell; shorten it, or save the sheet as csv",
        MAX_CELL_BYTES >> 20
    )
}

/// `_x000D_` to the character that it stands for.
pub(super) fn unescaped(text: &str) -> String {
    let mut result = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find("_x") {
        let (before, escape) = rest.split_at_checked(at).unwrap_or((rest, ""));
        result.push_str(before);
        let code = escape.get(2..7).and_then(|code| code.strip_suffix('_'));
        let character = code.and_then(|code| u32::from_str_radix(code, 16).ok()).and_then(char::from_u32);
        let length = if let Some(character) = character {
            result.push(character);
            7
        } else {
            result.push_str("_x");
            2
        };
        rest = escape.get(length..).unwrap_or_default();
    }
    result.push_str(rest);
    result
}

/// Kind and part of every relation, by its id.
fn relations(archive: &Archive, name: &str, folder: &str) -> Result<BTreeMap<String, (String, String)>, String> {
    let mut relations = BTreeMap::new();
    let Some(part) = archive.part(name)? else { return Ok(relations) };
    walk(part, |event| {
        if let Event::Start(element) = event
            && element.local_name().as_ref() == "Relationship"
        {
            let target = attribute(&element, "Target")?.unwrap_or_default();
            let part = match target.strip_prefix('/') {
                Some(absolute) => absolute.to_owned(),
                None => format!("{folder}/{target}").trim_start_matches('/').to_owned(),
            };
            let kind = attribute(&element, "Type")?.unwrap_or_default();
            relations.insert(attribute(&element, "Id")?.unwrap_or_default(), (kind, part));
        }
        Ok(())
    })?;
    Ok(relations)
}

fn texts(archive: &Archive, name: &str) -> Result<Vec<String>, String> {
    let Some(part) = archive.part(name)? else { return Ok(Vec::new()) };
    let (mut texts, mut text, mut is_text, mut is_reading_aid) = (Vec::new(), String::new(), false, false);
    walk(part, |event| {
        match &event {
            Event::Start(element) => match element.local_name().as_ref() {
                "t" => is_text = !is_reading_aid,
                "rPh" => is_reading_aid = true,
                _ => {}
            },
            Event::End(element) => match element.local_name().as_ref() {
                "t" => is_text = false,
                "rPh" => is_reading_aid = false,
                "si" => {
                    texts.push(unescaped(&text));
                    text.clear();
                }
                _ => {}
            },
            event if is_text => add_text(event, &mut text)?,
            _ => {}
        }
        Ok(())
    })?;
    Ok(texts)
}

fn forms(archive: &Archive, name: &str) -> Result<Vec<Form>, String> {
    let Some(part) = archive.part(name)? else { return Ok(Vec::new()) };
    let (mut own, mut forms, mut is_of_cells) = (BTreeMap::new(), Vec::new(), false);
    walk(part, |event| {
        match event {
            Event::Start(element) => match element.local_name().as_ref() {
                "numFmt" => {
                    let code = attribute(&element, "formatCode")?.unwrap_or_default();
                    own.insert(attribute(&element, "numFmtId")?.unwrap_or_default(), form_of_code(&code));
                }
                "cellXfs" => is_of_cells = true,
                "xf" if is_of_cells => {
                    let id = attribute(&element, "numFmtId")?.unwrap_or_default();
                    forms.push(own.get(&id).copied().unwrap_or_else(|| form_of_number(id.parse().unwrap_or(0))));
                }
                _ => {}
            },
            Event::End(element) if element.local_name().as_ref() == "cellXfs" => is_of_cells = false,
            _ => {}
        }
        Ok(())
    })?;
    Ok(forms)
}

/// The formats that Excel knows by a number alone (ECMA-376, 18.8.30, and those of East Asia).
fn form_of_number(id: u32) -> Form {
    match id {
        14..=17 | 22 | 27..=31 | 34..=36 | 50..=58 => Form::Date,
        18..=21 | 32..=33 | 45 | 47 => Form::Time,
        46 => Form::Duration,
        _ => Form::Number,
    }
}

/// A format with the sign of a year or a day shows a date, one with those of hours or seconds a time. An `m` alone is a
/// month.
fn form_of_code(code: &str) -> Form {
    if DIGITS_OF_CODES.contains(&code.len()) && code.bytes().all(|byte| byte == b'0') {
        return Form::Code(code.len());
    }
    if let Some(dashed) = form_with_dashes(code) {
        return dashed;
    }
    let (mut form, mut has_month, mut characters) = (Form::Number, false, code.chars());
    while let Some(character) = characters.next() {
        match character {
            // Texts, colours and conditions; `[h]` counts hours beyond a day.
            '"' => while characters.next().is_some_and(|character| character != '"') {},
            '\\' | '_' | '*' => {
                characters.next();
            }
            '[' => {
                let inner: String = characters.by_ref().take_while(|character| *character != ']').collect();
                if !inner.is_empty() && inner.chars().all(|character| matches!(character, 'h' | 'H' | 'm' | 's')) {
                    return Form::Duration;
                }
            }
            ';' => break,
            'y' | 'Y' | 'd' | 'D' => return Form::Date,
            'h' | 'H' | 's' | 'S' => form = Form::Time,
            'm' | 'M' => has_month = true,
            _ => {}
        }
    }
    if form == Form::Number && has_month { Form::Date } else { form }
}

/// Of `000-00-0000`, which Excel saves as `000\-00\-0000`.
fn form_with_dashes(code: &str) -> Option<Form> {
    let code = code.replace('\\', "");
    let parts: Vec<&str> = code.split('-').collect();
    let digits: usize = parts.iter().map(|part| part.len()).sum();
    let has_zeros = |part: &&str| !part.is_empty() && part.bytes().all(|byte| byte == b'0');
    if parts.len() < 2 || !DIGITS_OF_CODES.contains(&digits) || !parts.iter().all(has_zeros) {
        return None;
    }
    let (mut dashes, mut behind) = (0_u32, 0);
    for part in parts.iter().skip(1).rev() {
        behind += part.len();
        dashes |= 1 << behind;
    }
    Some(Form::Dashed(digits, dashes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_say_whether_a_number_is_a_date() {
        for (code, form) in [
            ("General", Form::Number),
            ("0.00", Form::Number),
            ("00", Form::Number),
            ("00000", Form::Code(5)),
            ("000\\-00\\-0000", Form::Dashed(9, (1 << 4) | (1 << 6))),
            ("00000-", Form::Number),
            ("#,##0 \"days\"", Form::Number),
            ("[Red]0;[Blue]0", Form::Number),
            ("dd/mm/yyyy", Form::Date),
            ("[$-407]d. mmmm yyyy;@", Form::Date),
            ("hh:mm dd.mm.", Form::Date),
            ("hh:mm:ss", Form::Time),
            ("[h]:mm", Form::Duration),
            ("mmmm", Form::Date),
            ("h:mm AM/PM", Form::Time),
        ] {
            assert_eq!(form_of_code(code), form, "{code}");
        }
        assert_eq!([14, 22, 21, 0, 4].map(form_of_number)[..3], [Form::Date, Form::Date, Form::Time]);
        assert_eq!(form_of_number(49), Form::Number);
    }

    #[test]
    fn escaped_characters_of_texts_are_read() {
        assert_eq!(unescaped("a_x000D_\nb_x_c_xZZZZ_"), "a\r\nb_x_c_xZZZZ_");
    }

    #[test]
    fn what_is_no_workbook_says_what_it_is() {
        let old = Workbook::open(Bytes::from_static(b"\xd0\xcf\x11\xe0\xa1")).unwrap_err();
        assert!(old.contains(".xls"), "{old}");
        let zip = crate::unzip::archive_of(&[("a.txt", "x")]);
        assert!(Workbook::open(zip.into()).unwrap_err().contains("no workbook"));
    }
}

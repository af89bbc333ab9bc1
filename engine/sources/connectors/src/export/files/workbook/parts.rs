//! The parts of a workbook beside its sheet. Pure.

use std::fmt::Write as _;

/// Styles of cells, by their places in the list of [`styles`].
pub(super) const PLAIN: usize = 0;
pub(super) const NAMES: usize = 1;
pub(super) const DATE: usize = 2;
pub(super) const MOMENT: usize = 3;
/// Without a digit behind the point. Those with one to [`MOST_DIGITS`] follow.
pub(super) const DECIMALS: usize = 4;
/// Excel makes zeros of all further digits of a number.
pub(super) const MOST_DIGITS: usize = 15;
/// Numbers below are those of formats that Excel brings.
const FIRST_FORMAT: usize = 164;

pub(super) const DECLARATION: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\" standalone=\"yes\"?>\n";
pub(super) const MAIN: &str = "http://schemas.openxmlformats.org/spreadsheetml/2006/main";
const RELATIONS: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
const PACKAGE: &str = "http://schemas.openxmlformats.org/package/2006";
const KINDS: &str = "application/vnd.openxmlformats-officedocument.spreadsheetml";

/// One sheet, whose filter is over these cells.
pub(super) fn workbook(cells: &str) -> String {
    format!(
        "{DECLARATION}<workbook xmlns=\"{MAIN}\" xmlns:r=\"{RELATIONS}\"><sheets>\
         <sheet name=\"Data\" sheetId=\"1\" r:id=\"r1\"/></sheets><definedNames>\
         <definedName name=\"_xlnm._FilterDatabase\" localSheetId=\"0\" hidden=\"1\">Data!{cells}</definedName>\
         </definedNames></workbook>"
    )
}

pub(super) fn styles() -> String {
    let (mut formats, mut cells) = (String::new(), String::new());
    let mut add = |font: usize, code: &str| {
        // The first two have no format of their own.
        let number = if code.is_empty() { 0 } else { FIRST_FORMAT + formats.matches("<numFmt ").count() };
        if number > 0 {
            let _ = write!(formats, "<numFmt numFmtId=\"{number}\" formatCode=\"{code}\"/>");
        }
        let _ = write!(
            cells,
            "<xf numFmtId=\"{number}\" fontId=\"{font}\" fillId=\"0\" borderId=\"0\" xfId=\"0\" applyNumberFormat=\"1\" \
             applyFont=\"1\"/>"
        );
    };
    add(0, "");
    add(1, "");
    add(0, "yyyy-mm-dd");
    add(0, "yyyy-mm-dd hh:mm:ss");
    add(0, "0");
    for digits in 1..=MOST_DIGITS {
        add(0, &format!("0.{}", "0".repeat(digits)));
    }
    format!(
        "{DECLARATION}<styleSheet xmlns=\"{MAIN}\"><numFmts count=\"{}\">{formats}</numFmts>\
         <fonts count=\"2\"><font><sz val=\"11\"/><name val=\"Calibri\"/></font>\
         <font><b/><sz val=\"11\"/><name val=\"Calibri\"/></font></fonts>\
         <fills count=\"2\"><fill><patternFill patternType=\"none\"/></fill><fill><patternFill patternType=\"gray125\"/></fill>\
         </fills><borders count=\"1\"><border><left/><right/><top/><bottom/><diagonal/></border></borders>\
         <cellStyleXfs count=\"1\"><xf numFmtId=\"0\" fontId=\"0\" fillId=\"0\" borderId=\"0\"/></cellStyleXfs>\
         <cellXfs count=\"{}\">{cells}</cellXfs><cellStyles count=\"1\">\
         <cellStyle name=\"Normal\" xfId=\"0\" builtinId=\"0\"/></cellStyles></styleSheet>",
        formats.matches("<numFmt ").count(),
        cells.matches("<xf ").count()
    )
}

/// Kinds and parts; the first one has the id `r1`.
pub(super) fn relations(parts: &[(&str, &str)]) -> String {
    let mut text = format!("{DECLARATION}<Relationships xmlns=\"{PACKAGE}/relationships\">");
    for (at, (kind, part)) in parts.iter().enumerate() {
        let id = at + 1;
        let _ = write!(text, "<Relationship Id=\"r{id}\" Type=\"{RELATIONS}/{kind}\" Target=\"{part}\"/>");
    }
    text.push_str("</Relationships>");
    text
}

pub(super) fn content_types() -> String {
    let mut text = format!(
        "{DECLARATION}<Types xmlns=\"{PACKAGE}/content-types\">\
         <Default Extension=\"rels\" ContentType=\"application/vnd.openxmlformats-package.relationships+xml\"/>\
         <Default Extension=\"xml\" ContentType=\"application/xml\"/>"
    );
    for (part, kind) in [("workbook", "sheet.main"), ("worksheets/sheet1", "worksheet"), ("styles", "styles")] {
        let _ = write!(text, "<Override PartName=\"/xl/{part}.xml\" ContentType=\"{KINDS}.{kind}+xml\"/>");
    }
    text.push_str("</Types>");
    text
}

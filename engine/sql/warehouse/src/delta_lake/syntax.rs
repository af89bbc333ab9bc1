//! Reads CLONE, CONVERT TO DELTA, GENERATE, and the changes of a protocol. Pure.

use lake_engine_base::Result;
use lake_engine_delta::operations::adopt::CloneDepth;
use lake_engine_delta::schema::protocol::ProtocolChange;
use lake_engine_tables::catalog::{Otherwise, Right, Scope};
use lake_job::{AsOf, Language, TableName};

use super::{Words, as_of, ident};
use crate::statement::{Reading, refused};

const CLONE: &str = "CREATE TABLE … CLONE takes a table, VERSION AS OF or TIMESTAMP AS OF, TBLPROPERTIES, and LOCATION";
const CONVERT: &str = "CONVERT TO DELTA takes parquet.`path`, NO STATISTICS, and PARTITIONED BY (day DATE)";
const GENERATE: &str = "GENERATE takes the mode symlink_format_manifest, FOR TABLE, and a table";
const PROTOCOL: &str = "DROP FEATURE takes the name of a feature, and no TRUNCATE HISTORY";

/// A statement of Delta Lake that makes or changes one table.
#[derive(Debug, Clone)]
pub(crate) struct DeltaCommand {
    pub(crate) table: TableName,
    pub(super) action: Action,
}

#[derive(Debug, Clone)]
pub(super) enum Action {
    Clone(CloneSpec),
    /// With the name and the type of each partition column, in SQL.
    Convert(Vec<(String, String)>),
    Generate,
    Protocol(ProtocolChange),
}

#[derive(Debug, Clone)]
pub(super) struct CloneSpec {
    pub(super) source: TableName,
    pub(super) as_of: Option<AsOf>,
    pub(super) depth: CloneDepth,
    pub(super) otherwise: Otherwise,
    /// REPLACE TABLE, without CREATE.
    pub(super) needs_target: bool,
    pub(super) location: Option<String>,
    pub(super) properties: Vec<(String, String)>,
}

impl DeltaCommand {
    /// The rights that it takes, besides that to read the source of a clone.
    pub(crate) fn needs(&self) -> Vec<(Right, Scope)> {
        let own = (Right::Own, Scope::Table(self.table.clone()));
        let create = (Right::Create, Scope::Schema(self.table.schema.clone()));
        match &self.action {
            Action::Clone(clone) if clone.otherwise == Otherwise::Replace => vec![create, own],
            Action::Clone(_) => vec![create],
            // Files without a log have no owner.
            Action::Convert(_) => vec![(Right::Own, Scope::Warehouse)],
            Action::Generate | Action::Protocol(_) => vec![own],
        }
    }
}

impl Reading<'_> {
    /// Such a statement; `None` for any other.
    pub(super) fn delta_command(self, mut words: Words<'_>) -> Result<Option<DeltaCommand>> {
        if self.language != Language::Spark {
            return Ok(None);
        }
        let (command, usage) = if words.take("CONVERT") {
            (Some(self.convert_command(&mut words)?), CONVERT)
        } else if words.take("GENERATE") {
            let mode = words.take_next().map(unquoted).unwrap_or_default();
            if !mode.eq_ignore_ascii_case("symlink_format_manifest") || !words.take_all(&["FOR", "TABLE"]) {
                return Err(refused(GENERATE));
            }
            (Some(DeltaCommand { table: self.named_by(&mut words, GENERATE)?, action: Action::Generate }), GENERATE)
        } else if words.take_all(&["ALTER", "TABLE"]) {
            (self.protocol_command(&mut words), PROTOCOL)
        } else {
            (self.clone_command(&mut words)?, CLONE)
        };
        if command.is_some() && !words.is_at_end() { Err(refused(usage)) } else { Ok(command) }
    }

    fn convert_command(self, words: &mut Words<'_>) -> Result<DeltaCommand> {
        if !words.take_all(&["TO", "DELTA"]) {
            return Err(refused(CONVERT));
        }
        let table = self.named_by(words, CONVERT)?;
        words.take_all(&["NO", "STATISTICS"]);
        let mut partitions = Vec::new();
        if words.take_all(&["PARTITIONED", "BY"]) {
            for column in list(words).ok_or_else(|| refused(CONVERT))? {
                match column.as_slice() {
                    [name, ":", kind @ ..] | [name, kind @ ..] if !kind.is_empty() => {
                        partitions.push(((*name).to_owned(), kind.join(" ")));
                    }
                    _ => return Err(refused(CONVERT)),
                }
            }
        }
        Ok(DeltaCommand { table, action: Action::Convert(partitions) })
    }

    /// `DROP FEATURE`, or `SET TBLPROPERTIES` with nothing but versions and features.
    fn protocol_command(self, words: &mut Words<'_>) -> Option<DeltaCommand> {
        let table = self.named_by(words, PROTOCOL).ok()?;
        if words.take_all(&["DROP", "FEATURE"]) {
            return Some(DeltaCommand {
                table,
                action: Action::Protocol(ProtocolChange::Drop(unquoted(words.take_next()?))),
            });
        }
        if !words.take_all(&["SET", "TBLPROPERTIES"]) {
            return None;
        }
        let (mut reader, mut writer, mut features) = (1, 1, Vec::new());
        for (key, value) in properties(words).filter(|_| words.is_at_end())? {
            match key.to_lowercase().as_str() {
                "delta.minreaderversion" => reader = value.parse().ok()?,
                "delta.minwriterversion" => writer = value.parse().ok()?,
                _ if matches!(value.to_lowercase().as_str(), "supported" | "enabled") => {
                    features.push(key.strip_prefix("delta.feature.")?.to_owned());
                }
                _ => return None,
            }
        }
        Some(DeltaCommand { table, action: Action::Protocol(ProtocolChange::Upgrade { reader, writer, features }) })
    }

    fn clone_command(self, words: &mut Words<'_>) -> Result<Option<DeltaCommand>> {
        let needs_target = words.take_all(&["REPLACE", "TABLE"]);
        let otherwise = if needs_target || words.take_all(&["CREATE", "OR", "REPLACE", "TABLE"]) {
            Otherwise::Replace
        } else if words.take_all(&["CREATE", "TABLE", "IF", "NOT", "EXISTS"]) {
            Otherwise::Leave
        } else if words.take_all(&["CREATE", "TABLE"]) {
            Otherwise::Fail
        } else {
            return Ok(None);
        };
        let Ok(table) = self.named_by(words, CLONE) else { return Ok(None) };
        let depth = if words.take_all(&["SHALLOW", "CLONE"]) {
            CloneDepth::Shallow
        } else if words.take_all(&["DEEP", "CLONE"]) || words.take("CLONE") {
            CloneDepth::Deep
        } else {
            return Ok(None);
        };
        let (source, as_of) = (self.named_by(words, CLONE)?, as_of(words, CLONE)?);
        let properties = match words.take("TBLPROPERTIES") {
            true => properties(words).ok_or_else(|| refused(CLONE))?,
            false => Vec::new(),
        };
        let location = match words.take("LOCATION") {
            true => Some(unquoted(words.take_next().ok_or_else(|| refused(CLONE))?)),
            false => None,
        };
        let spec = CloneSpec { source, as_of, depth, otherwise, needs_target, location, properties };
        Ok(Some(DeltaCommand { table, action: Action::Clone(spec) }))
    }
}

/// The words between the commas of the list in parentheses that comes next.
fn list<'a>(words: &mut Words<'a>) -> Option<Vec<Vec<&'a str>>> {
    words.take("(").then_some(())?;
    let (mut items, mut depth) = (vec![Vec::new()], 0_usize);
    loop {
        let word = words.take_next()?;
        match (word, depth) {
            (")", 0) => return Some(items),
            (",", 0) => items.push(Vec::new()),
            _ => {
                depth = depth + usize::from(word == "(") - usize::from(word == ")");
                items.last_mut()?.push(word);
            }
        }
    }
}

fn properties(words: &mut Words<'_>) -> Option<Vec<(String, String)>> {
    let mut pairs = Vec::new();
    for item in list(words)? {
        let [key @ .., "=", value] = item.as_slice() else { return None };
        pairs.push((key.iter().copied().map(unquoted).collect::<String>(), unquoted(value)));
    }
    Some(pairs)
}

/// The value of a string or name in Spark's SQL.
fn unquoted(word: &str) -> String {
    let inner = word.strip_prefix(['\'', '"']).and_then(|rest| rest.strip_suffix(['\'', '"']));
    let Some(inner) = inner else { return ident(word).value };
    let (mut value, mut letters) = (String::new(), inner.chars());
    while let Some(letter) = letters.next() {
        value.push(match (letter == '\\').then(|| letters.next()).flatten() {
            Some('n') => '\n',
            Some('r') => '\r',
            Some('t') => '\t',
            escaped => escaped.unwrap_or(letter),
        });
    }
    value
}

//! Variables of a connection: what SET, SHOW and `pg_settings` know. Pure.
//!
//! A variable that means something here has rules. Others that clients set as a matter of course, and that could mean nothing
//! over tables of files, keep any value. So do those of applications, whose names have a dot. Other names are refused.

mod zone;

use std::collections::BTreeMap;
use std::time::Duration;

use lake_gateway_base::interrupts::stricter;
use lake_gateway_base::problem::Problem;
use lake_pg_values::Zone;

/// The variable that SET ROLE sets, and its value for the login itself.
pub(crate) const ROLE: &str = "role";
pub(crate) const NO_ROLE: &str = "none";
/// The version that clients are shown: they choose their statements by it.
pub(crate) const VERSION: &str = concat!("15.0 (Lake ", env!("CARGO_PKG_VERSION"), ")");

/// The variable that names the branch of a connection, from its start to its end.
const BRANCH: &str = "lake.branch";

/// So many variables of applications a connection can have.
const MOST_CUSTOM: usize = 1_000;

/// What a value may be.
#[derive(Debug, Clone, Copy)]
enum Rule {
    /// It only can be read.
    Fixed,
    /// Anything.
    Free,
    Switch,
    /// One of these.
    OneOf(&'static [&'static str]),
    /// These all mean the default.
    Only(&'static [&'static str]),
    Whole(i64, i64),
    Milliseconds,
    Zone,
    Names,
    DateStyle,
    /// The name of a locale that writes numbers and dates as these languages do.
    Locale(&'static [&'static str]),
}

struct Variable {
    name: &'static str,
    default: &'static str,
    rule: Rule,
    /// Whether clients are notified of each new value.
    is_reported: bool,
}

const ON: &[&str] = &["on", "true", "1", "yes"];
const OFF: &[&str] = &["off", "false", "0", "no"];
/// The words of `DateStyle` that mean its default.
const MONTH_FIRST: [&str; 5] = ["iso", "mdy", "us", "noneuro", "noneuropean"];
const LEVELS: &[&str] = &["serializable", "repeatable read", "read committed", "read uncommitted"];
const MESSAGES: &[&str] =
    &["debug5", "debug4", "debug3", "debug2", "debug1", "debug", "log", "info", "notice", "warning", "error"];

const fn variable(name: &'static str, default: &'static str, rule: Rule) -> Variable {
    Variable { name, default, rule, is_reported: false }
}

const fn reported(name: &'static str, default: &'static str, rule: Rule) -> Variable {
    Variable { name, default, rule, is_reported: true }
}

static VARIABLES: &[Variable] = &[
    reported("application_name", "", Rule::Free),
    variable("array_nulls", "on", Rule::Only(ON)),
    variable("backslash_quote", "safe_encoding", Rule::Free),
    variable("bytea_output", "hex", Rule::Only(&["hex"])),
    variable("check_function_bodies", "on", Rule::Switch),
    // psql asks for SQL_ASCII where no locale is set, as in containers. It means that nothing is converted.
    reported("client_encoding", "UTF8", Rule::Only(&["utf8", "utf-8", "unicode", "sql_ascii"])),
    variable("client_min_messages", "notice", Rule::OneOf(MESSAGES)),
    reported("DateStyle", "ISO, MDY", Rule::DateStyle),
    variable("default_table_access_method", "heap", Rule::Free),
    variable("default_tablespace", "", Rule::Free),
    variable("default_transaction_deferrable", "off", Rule::Switch),
    variable("default_transaction_isolation", "read committed", Rule::OneOf(LEVELS)),
    reported("default_transaction_read_only", "off", Rule::Switch),
    variable("enable_hashjoin", "on", Rule::Switch),
    variable("enable_mergejoin", "on", Rule::Switch),
    variable("enable_nestloop", "on", Rule::Switch),
    variable("enable_seqscan", "on", Rule::Switch),
    variable("escape_string_warning", "on", Rule::Switch),
    // Each of these means the fewest digits that give the number back.
    variable("extra_float_digits", "1", Rule::Whole(1, 3)),
    variable("from_collapse_limit", "8", Rule::Whole(1, 2_147_483_647)),
    variable("geqo", "on", Rule::Switch),
    variable("idle_in_transaction_session_timeout", "0", Rule::Milliseconds),
    variable("idle_session_timeout", "0", Rule::Milliseconds),
    reported("in_hot_standby", "off", Rule::Fixed),
    reported("integer_datetimes", "on", Rule::Fixed),
    reported("IntervalStyle", "postgres", Rule::Only(&["postgres"])),
    reported("is_superuser", "off", Rule::Fixed),
    variable("jit", "off", Rule::Switch),
    variable("join_collapse_limit", "8", Rule::Whole(1, 2_147_483_647)),
    variable(BRANCH, "", Rule::Fixed),
    variable("lake.max_recursion_levels", "100000", Rule::Whole(-1, 2_147_483_647)),
    variable("lake.max_recursion_rows", "100000000", Rule::Whole(-1, 2_147_483_647)),
    variable("lake.plain", "off", Rule::Switch),
    variable("lc_collate", "C.UTF-8", Rule::Fixed),
    variable("lc_ctype", "C.UTF-8", Rule::Fixed),
    variable("lc_messages", "C", Rule::Free),
    variable("lc_monetary", "C", Rule::Locale(&["c", "posix"])),
    variable("lc_numeric", "C", Rule::Locale(&["c", "posix", "en_us"])),
    variable("lc_time", "C", Rule::Locale(&["c", "posix", "en_us"])),
    variable("lock_timeout", "0", Rule::Milliseconds),
    variable("max_identifier_length", "63", Rule::Fixed),
    variable("max_index_keys", "32", Rule::Fixed),
    variable("max_parallel_workers_per_gather", "2", Rule::Whole(0, 1024)),
    variable("plan_cache_mode", "auto", Rule::Free),
    variable("quote_all_identifiers", "off", Rule::Only(OFF)),
    variable("random_page_cost", "4", Rule::Free),
    variable(ROLE, NO_ROLE, Rule::Free),
    variable("row_security", "on", Rule::Switch),
    variable("search_path", "\"$user\", public", Rule::Names),
    reported("server_encoding", "UTF8", Rule::Fixed),
    reported("server_version", VERSION, Rule::Fixed),
    variable("server_version_num", "150000", Rule::Fixed),
    reported("session_authorization", "", Rule::Fixed),
    reported("standard_conforming_strings", "on", Rule::Only(ON)),
    variable("statement_timeout", "0", Rule::Milliseconds),
    variable("synchronize_seqscans", "on", Rule::Switch),
    variable("synchronous_commit", "on", Rule::Free),
    reported("TimeZone", "UTC", Rule::Zone),
    variable("transaction_deferrable", "off", Rule::Switch),
    variable("transaction_isolation", "read committed", Rule::OneOf(LEVELS)),
    variable("transaction_read_only", "off", Rule::Switch),
    variable("transform_null_equals", "off", Rule::Only(OFF)),
    variable("work_mem", "4MB", Rule::Free),
    variable("xmloption", "content", Rule::Free),
];

/// The variables of one connection.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Variables {
    /// What they begin with, and RESET gives back: from the connection's start.
    defaults: BTreeMap<&'static str, String>,
    values: BTreeMap<&'static str, String>,
    /// Those of applications, by their names in lower case.
    custom: BTreeMap<String, Custom>,
    /// The most that `statement_timeout` can be, also as SHOW has it.
    max_timeout: Option<(Duration, String)>,
}

/// A variable of an application. It stays known when it is reset.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Custom {
    default: String,
    value: Option<String>,
}

impl Variables {
    /// A longer `statement_timeout`, or none, counts as `max`; zero is no limit. It is not refused, because tools such as
    /// `pg_dump` set 0 as a matter of course.
    pub(crate) fn with_max_timeout(self, max: Duration) -> Self {
        let millis = i32::try_from(max.as_millis()).unwrap_or(i32::MAX).unsigned_abs();
        Self { max_timeout: (millis > 0).then(|| (max, shown_time(millis.into()))), ..self }
    }

    /// # Errors
    /// For names that are unknown, and values that are not possible here.
    pub(crate) fn set(&mut self, name: &str, values: &[String]) -> Result<(), Problem> {
        if is_custom(name) {
            self.custom(name)?.value = Some(values.join(", "));
            return Ok(());
        }
        let variable = find(name)?;
        self.values.insert(variable.name, checked(variable, values)?);
        Ok(())
    }

    /// Sets what a variable begins with, also one that clients cannot set.
    pub fn begin_with(&mut self, name: &str, value: &str) -> Result<(), Problem> {
        if is_custom(name) {
            value.clone_into(&mut self.custom(name)?.default);
            return Ok(());
        }
        let variable = find(name)?;
        let value = match variable.rule {
            Rule::Fixed => value.to_owned(),
            Rule::Names => checked(variable, &split_names(value))?,
            _ => checked(variable, &[value.to_owned()])?,
        };
        self.defaults.insert(variable.name, value);
        Ok(())
    }

    /// Gives a variable back what it began with, or all of them.
    ///
    /// # Errors
    /// For names that are unknown.
    pub(crate) fn reset(&mut self, name: Option<&str>) -> Result<(), Problem> {
        match name {
            Some(name) if is_custom(name) => self.custom(name)?.value = None,
            Some("session_authorization") => drop(self.values.remove(ROLE)),
            Some(name) => drop(self.values.remove(find(name)?.name)),
            None => {
                // As in PostgreSQL, RESET ALL gives no rights back.
                self.values.retain(|name, _| *name == ROLE);
                for custom in self.custom.values_mut() {
                    custom.value = None;
                }
            }
        }
        Ok(())
    }

    pub(crate) fn role(&self) -> Option<String> {
        self.show(ROLE).ok().map(|(_, role)| role).filter(|role| role != NO_ROLE)
    }

    /// Name, as PostgreSQL writes it, and value.
    ///
    /// # Errors
    /// For names that are unknown.
    pub(crate) fn show<'a>(&self, name: &'a str) -> Result<(&'a str, String), Problem> {
        if let Some(custom) = self.custom.get(&name.to_lowercase()) {
            return Ok((name, custom.value.as_ref().unwrap_or(&custom.default).clone()));
        }
        find(name).map(|variable| (variable.name, self.value(variable).to_owned()))
    }

    /// All of them, in order of their names.
    pub fn all(&self) -> impl Iterator<Item = (&'static str, &str)> {
        VARIABLES.iter().map(|variable| (variable.name, self.value(variable)))
    }

    /// Those that clients are notified of.
    pub(crate) fn reported(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let reported = VARIABLES.iter().filter(|variable| variable.is_reported);
        reported.map(|variable| (variable.name, self.value(variable)))
    }

    /// What the client has named as its branch; `None` for production.
    pub(crate) fn branch(&self) -> Option<&str> {
        self.defaults.get(BRANCH).map(String::as_str)
    }

    /// The switches of the engine that differ from their defaults.
    pub(crate) fn switches(&self) -> BTreeMap<String, String> {
        let switch = |(name, value): (&str, &str)| {
            let key = name
                .strip_prefix("lake.")
                .filter(|_| name != BRANCH && find(name).is_ok_and(|known| known.default != value))?;
            Some((key.to_owned(), if value == "on" { "true" } else { value }.to_owned()))
        };
        self.all().filter_map(switch).collect()
    }

    /// The longest that a statement may take.
    pub fn statement_timeout(&self) -> Option<Duration> {
        let millis =
            self.show("statement_timeout").ok().and_then(|(_, value)| milliseconds(&value)).unwrap_or_default();
        (millis > 0).then(|| Duration::from_millis(millis))
    }

    /// The zone that times are shown in, with the name that the engine knows.
    ///
    /// # Errors
    /// Never: the value was checked when it was set.
    pub fn time_zone(&self) -> Result<(String, Zone), Problem> {
        let (name, value) = self.show("timezone")?;
        let zone = zone::parse(&value).and_then(|zone| Some((zone.name.clone(), Zone::from_setting(&zone.name).ok()?)));
        zone.ok_or_else(|| invalid(name, &value))
    }

    /// The schemas in which names without one are looked up.
    pub(crate) fn search_path(&self) -> Vec<String> {
        self.show("search_path").map(|(_, value)| split_names(&value)).unwrap_or_default()
    }

    /// Whether statements may change nothing now.
    pub(crate) fn is_read_only(&self) -> bool {
        self.show("transaction_read_only").is_ok_and(|(_, value)| value == "on")
    }

    fn custom(&mut self, name: &str) -> Result<&mut Custom, Problem> {
        let name = name.to_lowercase();
        if self.custom.len() >= MOST_CUSTOM && !self.custom.contains_key(&name) {
            return Err(Problem::new("54000", format!("a connection has at most {MOST_CUSTOM} custom parameters")));
        }
        Ok(self.custom.entry(name).or_default())
    }

    fn value(&self, variable: &Variable) -> &str {
        let value = self.values.get(variable.name).or_else(|| self.defaults.get(variable.name));
        // A transaction that says nothing of a mode has the default.
        if value.is_none()
            && variable.name.starts_with("transaction_")
            && let Ok(default) = find(&format!("default_{}", variable.name))
        {
            return self.value(default);
        }
        let value = value.map_or(variable.default, String::as_str);
        let asked = || Duration::from_millis(milliseconds(value).unwrap_or_default());
        match &self.max_timeout {
            Some((max, shown)) if variable.name == "statement_timeout" && stricter(asked(), *max) == *max => {
                shown.as_str()
            }
            _ => value,
        }
    }
}

/// Whether a name is one that an application has chosen. A setting of an engine is none: it would seem to have an effect.
pub(crate) fn is_custom(name: &str) -> bool {
    let is_engine =
        |prefix: &str| ["datafusion", "lake", "spark"].iter().any(|engine| prefix.eq_ignore_ascii_case(engine));
    name.split_once('.').is_some_and(|(prefix, rest)| !prefix.is_empty() && !rest.is_empty() && !is_engine(prefix))
}

fn find(name: &str) -> Result<&'static Variable, Problem> {
    let found = VARIABLES.iter().find(|variable| variable.name.eq_ignore_ascii_case(name));
    found.ok_or_else(|| Problem::new("42704", format!("unrecognized configuration parameter \"{name}\"")))
}

fn invalid(name: &str, value: &str) -> Problem {
    Problem::new("22023", format!("invalid value for parameter \"{name}\": \"{value}\""))
}

/// The value as SHOW has it.
fn checked(variable: &Variable, values: &[String]) -> Result<String, Problem> {
    let value = values.join(", ");
    let lower = value.to_lowercase();
    let invalid = || invalid(variable.name, &value);
    match variable.rule {
        Rule::Fixed => {
            let problem = Problem::new("55P02", format!("parameter \"{}\" cannot be changed", variable.name));
            let hint = "name the branch when you connect, as in options='-c lake.branch=dev'";
            Err(if variable.name == BRANCH { problem.with_hint(hint) } else { problem })
        }
        Rule::Free => Ok(value),
        Rule::Switch => match lower.as_str() {
            "on" | "true" | "yes" | "1" | "t" | "y" => Ok("on".to_owned()),
            "off" | "false" | "no" | "0" | "f" | "n" => Ok("off".to_owned()),
            _ => Err(invalid().with_hint("expected on or off")),
        },
        Rule::OneOf(known) if known.contains(&lower.as_str()) => Ok(lower),
        Rule::OneOf(known) => Err(invalid().with_hint(format!("expected one of {}", known.join(", ")))),
        // Some drivers send the quotes of SQL as well.
        Rule::Only(known) if known.contains(&lower.trim_matches('\'')) => Ok(variable.default.to_owned()),
        Rule::Only(_) if variable.name == "client_encoding" => {
            Err(invalid().with_hint("this gateway has UTF8 only: for psql, set the variable PGCLIENTENCODING=UTF8"))
        }
        Rule::Only(_) => Err(invalid().with_hint(format!("this gateway has {} only", variable.default))),
        Rule::Whole(least, most) => match value.parse::<i64>() {
            Ok(number) if (least..=most).contains(&number) => Ok(number.to_string()),
            Ok(_) => Err(invalid().with_hint(format!("expected {least} to {most}"))),
            Err(_) => Err(invalid()),
        },
        Rule::Milliseconds => {
            let millis = milliseconds(&lower);
            millis.map(shown_time).ok_or_else(|| invalid().with_hint("expected a time such as 1500, 30s or 5min"))
        }
        Rule::Zone => match zone::parse(&value) {
            Some(zone) => Ok(zone.shown),
            None => Err(invalid().with_hint("write the name of a zone, such as Europe/Vienna, or hours east of UTC")),
        },
        Rule::Names => Ok(values.iter().map(|name| quoted(name)).collect::<Vec<_>>().join(", ")),
        Rule::DateStyle if lower.split(',').all(|part| MONTH_FIRST.contains(&part.trim())) => {
            Ok(variable.default.to_owned())
        }
        Rule::DateStyle => {
            Err(invalid().with_hint("this gateway has ISO, MDY only: use to_char and to_date for others"))
        }
        Rule::Locale(known) if known.iter().any(|known| lower.split('.').next() == Some(known)) => Ok(value),
        Rule::Locale(_) => Err(invalid().with_hint("this gateway has the locale C only")),
    }
}

/// Units of time in milliseconds, the longest first.
const UNITS: [(&str, u64); 5] = [("d", 86_400_000), ("h", 3_600_000), ("min", 60_000), ("s", 1_000), ("ms", 1)];

/// A number of milliseconds, or of another unit that stands behind it.
fn milliseconds(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()));
    let unit = if unit.trim().is_empty() { "ms" } else { unit.trim() };
    let (_, factor) = UNITS.iter().find(|(known, _)| *known == unit)?;
    // PostgreSQL counts them in 32 bits.
    number.parse::<u64>().ok()?.checked_mul(*factor).filter(|millis| i32::try_from(*millis).is_ok())
}

/// With the largest unit that leaves no fraction.
fn shown_time(millis: u64) -> String {
    let fitting = UNITS.iter().find(|(_, factor)| millis.is_multiple_of(*factor));
    match fitting {
        Some((unit, factor)) if millis > 0 => format!("{}{unit}", millis / factor),
        _ => "0".to_owned(),
    }
}

fn quoted(name: &str) -> String {
    let is_plain = name.starts_with(|c: char| c.is_ascii_lowercase() || c == '_')
        && name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_');
    if is_plain { name.to_owned() } else { format!("\"{}\"", name.replace('"', "\"\"")) }
}

/// Names between commas, some of them in quotes.
fn split_names(list: &str) -> Vec<String> {
    let (mut names, mut name, mut is_quoted) = (Vec::new(), String::new(), false);
    for letter in list.chars() {
        match letter {
            '"' => is_quoted = !is_quoted,
            ',' if !is_quoted => names.push(std::mem::take(&mut name)),
            ' ' if !is_quoted => {}
            _ => name.push(letter),
        }
    }
    names.push(name);
    names.retain(|name| !name.is_empty());
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(name: &str, value: &str) -> Result<String, Problem> {
        let mut variables = Variables::default();
        variables.set(name, &[value.to_owned()])?;
        variables.show(name).map(|(_, value)| value)
    }

    #[test]
    fn values_are_shown_as_postgresql_shows_them() {
        for (name, value, shown) in [
            ("statement_timeout", "1s", "1s"),
            ("statement_timeout", "1500", "1500ms"),
            ("statement_timeout", "60000", "1min"),
            ("statement_timeout", "0", "0"),
            ("Client_Encoding", "utf-8", "UTF8"),
            ("client_encoding", "'utf-8'", "UTF8"),
            ("client_encoding", "SQL_ASCII", "UTF8"),
            ("role", "staff", "staff"),
            ("random_page_cost", "1.1", "1.1"),
            ("enable_seqscan", "false", "off"),
            ("datestyle", "iso", "ISO, MDY"),
            ("lc_time", "en_US.UTF-8", "en_US.UTF-8"),
            ("extra_float_digits", "3", "3"),
            ("search_path", "a,b", "\"a,b\""),
            ("timezone", "-5", "<-05>+05"),
        ] {
            assert_eq!(set(name, value).unwrap(), shown, "{name} = {value}");
        }
    }

    #[test]
    fn unknown_names_and_impossible_values_are_refused() {
        for (name, value, state) in [
            ("nosuch", "1", "42704"),
            ("spark.sql.shuffle.partitions", "1", "42704"),
            ("statement_timeout", "abc", "22023"),
            ("statement_timeout", "300d", "22023"),
            ("client_encoding", "LATIN1", "22023"),
            ("datestyle", "German", "22023"),
            ("extra_float_digits", "9", "22023"),
            ("timezone", "Mars/X", "22023"),
            ("datestyle", "ISO, DMY", "22023"),
            ("extra_float_digits", "0", "22023"),
            ("lc_numeric", "de_AT.UTF-8", "22023"),
            ("server_version", "16", "55P02"),
        ] {
            assert_eq!(set(name, value).unwrap_err().state, state, "{name} = {value}");
        }
    }

    #[test]
    fn a_variable_of_an_application_is_known_once_it_is_set() {
        let mut variables = Variables::default();
        assert_eq!(variables.show("app.tenant").unwrap_err().state, "42704");
        variables.begin_with("app.region", "eu").unwrap();
        variables.set("App.Tenant", &["7".to_owned()]).unwrap();
        variables.set("app.region", &["us".to_owned()]).unwrap();
        let both = |variables: &Variables| ["app.tenant", "app.region"].map(|name| variables.show(name).unwrap().1);
        assert_eq!(both(&variables), ["7", "us"]);
        variables.reset(None).unwrap();
        assert_eq!(both(&variables), ["", "eu"]);
    }

    #[test]
    fn a_transaction_may_write_though_others_may_not() {
        let mut variables = Variables::default();
        assert!(!variables.is_read_only());
        variables.begin_with("default_transaction_read_only", "on").unwrap();
        assert!(variables.is_read_only());
        variables.set("transaction_read_only", &["off".to_owned()]).unwrap();
        assert!(!variables.is_read_only());
    }

    #[test]
    fn what_a_connection_began_with_comes_back() {
        let mut variables = Variables::default();
        variables.begin_with("search_path", "gold, \"Öl\"").unwrap();
        variables.begin_with("session_authorization", "ann").unwrap();
        variables.set("search_path", &["silver".to_owned()]).unwrap();
        assert_eq!(variables.search_path(), ["silver"]);
        variables.reset(None).unwrap();
        assert_eq!(variables.search_path(), ["gold", "Öl"]);
        assert!(variables.reported().any(|variable| variable == ("session_authorization", "ann")));
        variables.set("timezone", &["-5".to_owned()]).unwrap();
        assert_eq!(variables.time_zone().unwrap().0, "-05:00");
        assert_eq!(variables.statement_timeout(), None);
        variables.set("statement_timeout", &["2s".to_owned()]).unwrap();
        assert_eq!(variables.statement_timeout(), Some(Duration::from_secs(2)));
    }

    #[test]
    fn a_client_can_lower_its_timeout_and_cannot_raise_it_above_the_maximum() {
        let mut variables = Variables::default().with_max_timeout(Duration::from_secs(60));
        for (asked, seconds) in [("0", 60), ("1h", 60), ("2s", 2)] {
            variables.set("statement_timeout", &[asked.to_owned()]).unwrap();
            assert_eq!(variables.statement_timeout(), Some(Duration::from_secs(seconds)), "{asked}");
        }
        variables.begin_with("statement_timeout", "1d").unwrap();
        variables.reset(None).unwrap();
        assert_eq!(variables.show("statement_timeout").unwrap().1, "1min");
    }
}

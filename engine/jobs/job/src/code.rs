//! The codes of errors in a job. Pure.

use std::fmt;

/// One list for the codes, what they mean and how they are printed.
macro_rules! codes {
    ($($(#[$about:meta])* $code:ident = $name:literal,)+) => {
        /// The stable short name of an error; docs/job-toml.md lists cause and remedy.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Code {
            $($(#[$about])* $code,)+
        }

        impl Code {
            /// Every code, in the order of the documentation.
            pub const ALL: &'static [Self] = &[$(Self::$code),+];

            /// The code as it is printed.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$code => $name,)+
                }
            }
        }
    };
}

codes! {
    /// job.toml does not exist.
    JobFile = "job-file",
    /// job.toml or a SQL file is larger than 1 MiB.
    TooLarge = "too-large",
    /// A file is not UTF-8.
    NotUtf8 = "not-utf8",
    /// The text is not TOML.
    TomlSyntax = "toml-syntax",
    /// A key is not part of the format.
    UnknownKey = "unknown-key",
    /// A required key is not there.
    MissingKey = "missing-key",
    /// A value has another type than its key wants.
    WrongType = "wrong-type",
    /// A value has the right type and the wrong content.
    InvalidValue = "invalid-value",
    /// A key does not go with another one of the same entry.
    KeyCombination = "key-combination",
    /// Part of the format, executed by a later version.
    NotSupported = "not-supported",
    /// A secret is written in the file.
    LiteralSecret = "literal-secret",
    /// `${name}` or `--param name` where no such parameter is declared, or a broken `${`.
    UnknownParam = "unknown-param",
    /// A parameter without a default got no value.
    MissingParam = "missing-param",
    /// A parameter's value is not of its type.
    ParamType = "param-type",
    /// `--conf` names no key.
    Override = "override",
    /// A name that SQL could not use.
    InvalidName = "invalid-name",
    /// Two entries have one name.
    DuplicateName = "duplicate-name",
    /// Two tables share a location, or one lies inside the other.
    LocationOverlap = "location-overlap",
    /// A path or URL cannot be used.
    InvalidUrl = "invalid-url",
    /// `sql_file` cannot be read.
    SqlFile = "sql-file",
    /// The text is not SQL.
    SqlSyntax = "sql-syntax",
    /// Not exactly one query.
    SqlStatement = "sql-statement",
    /// SQL or `from` names neither a source nor a table.
    UnknownTable = "unknown-table",
    /// `connection` names no connection.
    UnknownConnection = "unknown-connection",
    /// A table reads itself, directly or through others.
    Cycle = "cycle",
    /// `--only`, `--from` or `--replay` names no table, or one that it cannot be used for.
    Selection = "selection",
    /// `--full-refresh` for a table that is protected from it.
    Protected = "protected",
    /// `--full-refresh` for a table whose history cannot be made again.
    HistoryLost = "history-lost",
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

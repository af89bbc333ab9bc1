//! Whether a daemon demands tokens, by the name that it was started with. Pure.

use serde::{Deserialize, Serialize};

/// Whether a daemon works without tokens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Protection {
    /// It works with and without them. What a token or certificate does not allow is refused to its holder.
    Permissive,
    /// It needs tokens, certificates and TLS.
    Required,
}

impl Protection {
    /// What holds unless an option says otherwise. `lake master` and `lake worker` demand tokens. The programs with names of
    /// their own, such as `lake-master`, are those of clusters that were founded before there were any.
    pub fn of_program(name: &str) -> Self {
        if name.starts_with("lake ") { Self::Required } else { Self::Permissive }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_of_lake_demand_tokens_and_programs_of_their_own_name_do_not() {
        for name in ["lake master", "lake worker"] {
            assert_eq!(Protection::of_program(name), Protection::Required, "{name}");
        }
        for name in ["lake-master", "/usr/bin/lake-worker", "/opt/lake 2/lake-master", "lake", ""] {
            assert_eq!(Protection::of_program(name), Protection::Permissive, "{name}");
        }
    }
}

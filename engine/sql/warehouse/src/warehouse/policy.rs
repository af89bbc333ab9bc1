//! What differs between the private gateway of one program and a warehouse that many share. Pure.

/// The rules for all sessions of a warehouse.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SessionPolicy {
    /// Statements reach whatever the process can: any path, server and variable of the environment. Otherwise the operator says
    /// what users may reach, and what they have written there is not trusted.
    pub has_process_rights: bool,
    /// Defaults, refusals and the versions of tables are those of Spark with Delta Lake. Otherwise what a shared gateway has
    /// accepted stays accepted, at most with a warning.
    pub follows_spark: bool,
    /// The process serves one program: its work is one application with a lineage, and no session outlives the process.
    pub is_single_program: bool,
}

impl SessionPolicy {
    pub(crate) const PRIVATE: Self = Self { has_process_rights: true, follows_spark: true, is_single_program: true };
    pub(crate) const SHARED: Self = Self { has_process_rights: false, follows_spark: false, is_single_program: false };
}

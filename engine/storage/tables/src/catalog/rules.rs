//! Rights to single columns, row policies and column masks of a table, and what they leave of it to one reader. Pure.
//!
//! Policies mean what they do in PostgreSQL. Row filters and masks are written as in Unity Catalog.

use std::collections::{BTreeMap, BTreeSet};

use lake_engine_base::{EngineError, Result};
use lake_job::{Language, TableName};
use serde::{Deserialize, Serialize};

use super::grants::Grantee;

/// All rules of one table. Names of columns are in lower case.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TableRules {
    /// Who may read each column without a right to the table.
    pub columns: BTreeMap<String, BTreeSet<Grantee>>,
    /// Whether the policies count. Then a reader for whom no permissive one is gets no rows.
    pub has_row_security: bool,
    pub policies: BTreeMap<String, Policy>,
    /// It counts for every reader, besides the policies.
    pub row_filter: Option<Expression>,
    pub masks: BTreeMap<String, Expression>,
    /// What an earlier table of this name has hidden, and the owner has not decided about since. Meanwhile the name is closed.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub undecided: BTreeSet<RuleKind>,
}

/// Row-level security, the row filter, or the mask of a column.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RuleKind {
    Rows,
    Filter,
    Column(String),
}

/// What `CREATE POLICY` says.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Policy {
    /// A row must pass all restrictive policies, and one of the others.
    pub is_restrictive: bool,
    pub grantees: BTreeSet<Grantee>,
    pub condition: Expression,
}

/// SQL over the columns of a table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Expression {
    /// Exactly one expression, so that it may be put into parentheses.
    pub text: String,
    pub language: Language,
}

/// One change of the rules of a table. `None` drops.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RuleEdit {
    CreatePolicy { name: String, policy: Policy },
    DropPolicy { name: String, if_exists: bool },
    RowSecurity(bool),
    RowFilter(Option<Expression>),
    Mask { column: String, mask: Option<Expression> },
}

/// What stands between a table and one reader.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Restriction {
    /// A row must pass each.
    pub filters: Vec<Expression>,
    /// All in one language.
    pub masks: BTreeMap<String, Expression>,
    /// Those that may be read; `None` for all.
    pub columns: Option<BTreeSet<String>>,
}

impl TableRules {
    /// Whether some rows are hidden from those who do not own the table.
    pub fn hides_rows(&self) -> bool {
        self.has_row_security || self.row_filter.is_some() || !self.undecided.is_empty()
    }

    /// Whether rows or values are.
    pub fn hides_anything(&self) -> bool {
        self.hides_rows() || !self.masks.is_empty()
    }

    /// What the policies, the row filter and the masks hide.
    pub(super) fn hidden(&self) -> BTreeSet<RuleKind> {
        let rows =
            [self.has_row_security.then_some(RuleKind::Rows), self.row_filter.as_ref().map(|_| RuleKind::Filter)];
        self.masks.keys().cloned().map(RuleKind::Column).chain(rows.into_iter().flatten()).collect()
    }

    /// Whether they hide at least the same kinds of things as `other`.
    pub(super) fn covers(&self, other: &Self) -> bool {
        let lacks_mask =
            |target: &RuleKind| matches!(target, RuleKind::Column(column) if !self.masks.contains_key(column));
        let has_masks = !other.hidden().union(&other.undecided).any(lacks_mask);
        self.hides_anything() && has_masks && (self.hides_rows() || !other.hides_rows())
    }

    pub(super) fn texts(&self) -> impl Iterator<Item = &str> {
        self.expressions().map(|rule| rule.text.as_str())
    }

    /// The texts that can call stored functions.
    pub(super) fn spark_texts(&self) -> impl Iterator<Item = &str> {
        self.expressions().filter(|rule| rule.language == Language::Spark).map(|rule| rule.text.as_str())
    }

    fn expressions(&self) -> impl Iterator<Item = &Expression> {
        self.policies.values().map(|policy| &policy.condition).chain(&self.row_filter).chain(self.masks.values())
    }

    /// The columns that were granted to one of these.
    pub(super) fn columns_of(&self, grantees: &[Grantee]) -> BTreeSet<String> {
        let granted = self.columns.iter().filter(|(_, held)| grantees.iter().any(|grantee| held.contains(grantee)));
        granted.map(|(column, _)| column.clone()).collect()
    }

    /// The conditions for a reader who is all of these.
    pub(super) fn filters(&self, grantees: &[Grantee]) -> Vec<Expression> {
        let texts = |is_restrictive: bool| {
            let applies = move |policy: &&Policy| {
                policy.is_restrictive == is_restrictive && grantees.iter().any(|one| policy.grantees.contains(one))
            };
            self.policies.values().filter(applies).map(|policy| format!("({}\n)", policy.condition.text))
        };
        let permissive =
            texts(false).reduce(|all, text| format!("{all} OR {text}")).unwrap_or_else(|| "false".to_owned());
        let policies = Expression {
            text: texts(true).fold(format!("({permissive})"), |all, text| format!("{all} AND {text}")),
            language: self.policies.values().next().map_or(Language::Spark, |policy| policy.condition.language),
        };
        self.has_row_security.then_some(policies).into_iter().chain(self.row_filter.clone()).collect()
    }

    /// # Errors
    /// `invalid-job` (code `policy`) for a name that is taken or missing, and for a second language.
    pub(super) fn change(&mut self, table: &TableName, edit: RuleEdit) -> Result<()> {
        self.undecided.retain(|hidden| match (hidden, &edit) {
            (RuleKind::Rows, RuleEdit::RowSecurity(_)) | (RuleKind::Filter, RuleEdit::RowFilter(_)) => false,
            (RuleKind::Column(name), RuleEdit::Mask { column, .. }) => name != column,
            _ => true,
        });
        match edit {
            RuleEdit::CreatePolicy { name, policy } => {
                if self.policies.contains_key(&name) {
                    return Err(invalid(format!("table {table} has a policy {name} already: DROP POLICY first")));
                }
                check_language(&policy.condition, self.policies.values().map(|other| &other.condition), "policies")?;
                self.policies.insert(name, policy);
            }
            RuleEdit::DropPolicy { name, if_exists } => {
                if self.policies.remove(&name).is_none() && !if_exists {
                    return Err(invalid(format!("table {table} has no policy {name}: pg_policies lists them")));
                }
            }
            RuleEdit::RowSecurity(is_enabled) => self.has_row_security = is_enabled,
            RuleEdit::RowFilter(filter) => self.row_filter = filter,
            RuleEdit::Mask { column, mask } => {
                self.masks.remove(&column);
                if let Some(mask) = mask {
                    check_language(&mask, self.masks.values(), "masks")?;
                    self.masks.insert(column, mask);
                }
            }
        }
        Ok(())
    }
}

/// Rules of one kind become one query.
fn check_language<'a>(new: &Expression, mut others: impl Iterator<Item = &'a Expression>, kind: &str) -> Result<()> {
    let Some(other) = others.find(|other| other.language != new.language) else { return Ok(()) };
    let language = if other.language == Language::Postgres { "PostgreSQL's" } else { "Spark's" };
    Err(invalid(format!("the other {kind} of the table are in {language} SQL: write this one in the same")))
}

pub(super) fn invalid(message: String) -> EngineError {
    EngineError::invalid("policy", message)
}

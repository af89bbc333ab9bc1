//! What a transaction block does with variables and savepoints. Pure.
//!
//! What its statements change is kept by the engine's session.

use lake_engine_warehouse::IsolationLevel;
use lake_gateway_base::problem::Problem;

use crate::variables::Variables;

/// The variable that has the level of the current transaction.
pub(crate) const ISOLATION: &str = "transaction_isolation";

/// READ UNCOMMITTED is READ COMMITTED, as in PostgreSQL.
pub(crate) fn isolation_level(variables: &Variables) -> IsolationLevel {
    match variables.show(ISOLATION).map(|(_, level)| level).as_deref() {
        Ok("serializable") => IsolationLevel::Serializable,
        Ok("repeatable read") => IsolationLevel::RepeatableRead,
        _ => IsolationLevel::ReadCommitted,
    }
}

/// How a transaction has begun.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Block {
    /// By statements that were sent together.
    Implicit,
    /// By BEGIN after such statements, whose changes are the only ones so far.
    Adopted,
    Explicit,
}

/// A transaction until its end.
#[derive(Debug, Clone)]
pub(crate) struct Transaction {
    pub(crate) block: Block,
    /// What ROLLBACK gives back.
    before: Variables,
    /// What COMMIT leaves: without those that were set for the block alone.
    lasting: Variables,
    savepoints: Vec<Savepoint>,
}

/// With the variables as they were at its moment.
#[derive(Debug, Clone)]
struct Savepoint {
    name: String,
    current: Variables,
    lasting: Variables,
}

impl Transaction {
    pub(crate) fn new(variables: &Variables) -> Self {
        Self { block: Block::Explicit, before: variables.clone(), lasting: variables.clone(), savepoints: Vec::new() }
    }

    /// Follows a change that is to last.
    ///
    /// # Errors
    /// Those of the change.
    pub(crate) fn keep(&mut self, change: impl Fn(&mut Variables) -> Result<(), Problem>) -> Result<(), Problem> {
        change(&mut self.lasting)
    }

    pub(crate) fn commit(self) -> Variables {
        self.lasting
    }

    pub(crate) fn roll_back(self) -> Variables {
        self.before
    }

    pub(crate) fn save(&mut self, name: String, current: Variables) {
        self.savepoints.push(Savepoint { name, current, lasting: self.lasting.clone() });
    }

    pub(crate) fn has_savepoints(&self) -> bool {
        !self.savepoints.is_empty()
    }

    /// Forgets a savepoint and those after it.
    ///
    /// # Errors
    /// When there is none of that name.
    pub(crate) fn release(&mut self, savepoint: &str) -> Result<(), Problem> {
        let (at, _) = self.find(savepoint)?;
        self.savepoints.truncate(at);
        Ok(())
    }

    /// Forgets the savepoints after one, and what was set since. The variables of its moment.
    ///
    /// # Errors
    /// As [`Self::release`].
    pub(crate) fn roll_back_to(&mut self, savepoint: &str) -> Result<Variables, Problem> {
        let (at, found) = self.find(savepoint)?;
        let Savepoint { current, lasting, .. } = found.clone();
        self.savepoints.truncate(at + 1);
        self.lasting = lasting;
        Ok(current)
    }

    fn find(&self, savepoint: &str) -> Result<(usize, &Savepoint), Problem> {
        let found = self.savepoints.iter().enumerate().rfind(|(_, known)| known.name == savepoint);
        found.ok_or_else(|| Problem::new("3B001", format!("savepoint \"{savepoint}\" does not exist")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_keeps_what_was_set_for_good_and_a_rollback_nothing() {
        let set = |value: &'static str| {
            move |variables: &mut Variables| variables.set("application_name", &[value.to_owned()])
        };
        let name = |variables: &Variables| variables.show("application_name").unwrap().1;
        let mut before = Variables::default();
        set("before")(&mut before).unwrap();
        let mut transaction = Transaction::new(&before);
        transaction.keep(set("after")).unwrap();
        assert_eq!(name(&transaction.clone().commit()), "after");
        assert_eq!(name(&transaction.roll_back()), "before");
    }

    #[test]
    fn savepoints_end_with_those_before_them() {
        let mut transaction = Transaction::new(&Variables::default());
        for name in ["a", "b", "c"] {
            transaction.save(name.to_owned(), Variables::default());
        }
        transaction.roll_back_to("b").unwrap();
        assert_eq!(transaction.release("c").unwrap_err().state, "3B001");
        transaction.release("a").unwrap();
        assert_eq!(transaction.roll_back_to("b").unwrap_err().state, "3B001");
    }

    #[test]
    fn what_was_set_after_a_savepoint_is_rolled_back_with_it() {
        let mut local = Variables::default();
        local.set("application_name", &["local".to_owned()]).unwrap();
        let mut transaction = Transaction::new(&Variables::default());
        transaction.save("a".to_owned(), local.clone());
        transaction.keep(|variables| variables.set("search_path", &["gold".to_owned()])).unwrap();
        assert_eq!(transaction.roll_back_to("a").unwrap(), local);
        assert_eq!(transaction.commit(), Variables::default());
    }
}

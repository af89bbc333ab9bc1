//! Statements of Spark, Delta Lake and PostgreSQL that Lake does not run are refused by their names. Pure.

use super::Parser;
use crate::error::{ParseError, Result};
use crate::lexer::Kind;

const SUPPORTED: &str = "SELECT, EXPLAIN, SHOW TABLES, SHOW SCHEMAS, SHOW COLUMNS, SHOW VIEWS, SHOW CREATE TABLE, \
    DESCRIBE, INSERT INTO, UPDATE, DELETE, MERGE INTO, TRUNCATE, COMMENT ON, USE, ALTER TABLE, GRANT, \
    REVOKE, OPTIMIZE, VACUUM, RESTORE, and CREATE and DROP of a TABLE, VIEW or SCHEMA are";
/// Each of these begins a statement, whatever follows.
const VERBS: &str = "ABORT ADD ANALYZE BEGIN CACHE CALL CHECKPOINT CLEAR CLOSE CLUSTER COMMIT CONVERT COPY DEALLOCATE DECLARE \
    DENY DFS DISCARD DO END EXECUTE EXPORT FETCH FSCK GENERATE IMPORT LIST LISTEN LOAD LOCK MSCK NOTIFY OPEN PREPARE REASSIGN \
    REFRESH REINDEX RELEASE REORG RESET ROLLBACK SAVEPOINT SECURITY SET SHOW START SYNC UNCACHE UNDROP UNLISTEN UNLOCK";
/// Further words in the names of statements.
const NOUNS: &str = "AGGREGATE ARCHIVE ARCHIVES BLOOMFILTER CACHE CAST CATALOG COLLATION COLLATIONS COMPACTIONS CREATE CURRENT \
    DATA DATABASE DEFAULT DELTA DOMAIN EVENT EXTENSION FILE FILES FLOW FOREIGN FUNCTION FUNCTIONS GRANT GROUP INDEX INDEXES INTO JAR JARS \
    LABEL LANGUAGE LOCKS MACRO MATERIALIZED NAMESPACE OPERATOR OR OWNED PATH PRINCIPALS PRIVILEGES PROCEDURE PROCEDURES PUBLICATION \
    RECURSIVE REFRESH REPAIR REPLACE ROLE ROLES RULE SCHEMA SEQUENCE SERVER STATISTICS STREAMING SUBSCRIPTION SYSTEM TABLE TABLES \
    TABLESPACE TEMP TEMPORARY TO TRANSACTION TRANSACTIONS TRIGGER TYPE UNIQUE USER VIEW VIEWS";
const MAX_NOUNS: usize = 4;

impl Parser<'_> {
    pub(super) fn refusal(&self, message: impl Into<String>) -> ParseError {
        ParseError::new(self.position(), ParseError::REFUSED, message)
    }

    /// The refusal of the next token. `usage` says what may stand there.
    pub(super) fn refuse_next(&self, usage: &str) -> ParseError {
        match self.ahead(0).kind {
            Kind::Unclosed => self.expected(usage),
            Kind::End => self.refusal(format!("{usage}; found the end of the statement")),
            _ => self.refusal(format!("{usage}; found {}", self.ahead(0).excerpt())),
        }
    }

    /// A rule that reads to the end of the statement. What it does not take is refused with `usage`.
    pub(super) fn with_usage<T>(&mut self, usage: &str, rule: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        match rule(self) {
            Ok(node) if self.is_at_statement_end() => Ok(node),
            Err(error) if error.condition != ParseError::SYNTAX => Err(error),
            _ => Err(self.refuse_next(usage)),
        }
    }

    /// For a statement that is next, and that no rule has taken.
    pub(super) fn unknown_statement(&mut self) -> ParseError {
        let is_among = |distance: usize, words: &str| words.split(' ').any(|word| self.ahead(distance).is(word));
        let nouns = (1..=MAX_NOUNS).take_while(|distance| is_among(*distance, NOUNS)).count();
        if self.is_at_any(&["ALTER", "CREATE", "DROP"]) {
            if nouns == 0 || self.ahead(nouns).is_any(&["OR", "REPLACE", "TEMP", "TEMPORARY"]) {
                self.next += nouns + 1;
                return self.expected("TABLE, VIEW, SCHEMA or another kind of object");
            }
        } else if !is_among(0, VERBS) {
            return self.expected("a statement");
        }
        let words: Vec<&str> = (0..=nouns).map(|distance| self.ahead(distance).text).collect();
        let article = if nouns == 0 && self.is_at_any(&["RESET", "SET", "SHOW"]) { "this " } else { "" };
        self.refusal(format!("{article}{} is not supported: {SUPPORTED}", words.join(" ").to_ascii_uppercase()))
    }
}

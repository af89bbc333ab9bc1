//! Row-level security, by which the server leaves out rows of a table without an error. Edge.

use lake_engine_base::{EngineError, Result};
use lake_proto::ErrorClass;

use super::describe::get;
use super::session::Session;
use super::sql;

/// Whether policies count for the user, whether any gives them rows, whether these are all rows, and who the user is. Role 0 is
/// PUBLIC.
const POLICIES: &str = "SELECT row_security_active($1::oid), coalesce(bool_or(polpermissive), false), \
                          coalesce(bool_or(polpermissive AND is_true) AND bool_and(polpermissive OR is_true), false), \
                          current_user::text \
                        FROM (SELECT polpermissive, pg_get_expr(polqual, polrelid) = 'true' AS is_true FROM pg_policy \
                              WHERE polrelid = $1::oid AND polcmd IN ('r', '*') AND polqual IS NOT NULL AND EXISTS ( \
                                SELECT FROM unnest(polroles) AS r(id) \
                                WHERE CASE WHEN r.id = 0 THEN true ELSE pg_has_role(r.id, 'USAGE') END)) AS p";

/// Which rows of a table a user gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Visible {
    Nothing,
    Part,
    All,
}

/// Checks that the connection's user gets at least these rows of the table `name`.
///
/// # Errors
/// `denied` (code `source-denied`) with what an administrator can do; the server's class.
pub(super) async fn require(session: &Session, table: u32, name: &str, least: Visible) -> Result<()> {
    let query = session.prepared(POLICIES).await?;
    let row = session.client().query_one(&query, &[&table]).await.map_err(|error| session.explain(&error, None))?;
    let (is_active, has_policy, has_all): (bool, bool, bool) = (get(&row, 0)?, get(&row, 1)?, get(&row, 2)?);
    let (visible, hidden) = match (is_active && !has_all, has_policy) {
        (false, _) => return Ok(()),
        (true, true) => (Visible::Part, "rows that its changes would have"),
        (true, false) => (Visible::Nothing, "all rows"),
    };
    if visible >= least {
        return Ok(());
    }
    let user: String = get(&row, 3)?;
    let role = sql::identifier(&user);
    let message = format!(
        "row-level security of table '{name}' hides {hidden} from user '{user}': let its owner add a policy FOR SELECT TO {role} \
         USING (true), or an administrator run ALTER ROLE {role} BYPASSRLS"
    );
    Err(EngineError::new(ErrorClass::Denied, "source-denied", message))
}

//! Where the pages of a gateway are, in the words of the router. Pure.

/// A statement and its rows.
pub const EDITOR: &str = "/sql";
/// The same, at a gateway's own address.
pub const FRONT: &str = "/";
/// Runs a statement for the script of the editor: lines of JSON.
pub const RUN: &str = "/sql/run";
/// Names of tables, columns and functions, as JSON.
pub const CATALOG: &str = "/sql/catalog";
/// Tables and columns by a part of their names.
pub const SEARCH: &str = "/search";
/// The rows of a statement as a file; the form of the editor is sent here.
pub const DOWNLOAD: &str = "/download";
/// Every table and view.
pub const TABLES: &str = "/tables";
/// One of them.
pub const TABLE: &str = "/tables/{schema}/{table}";
/// Its versions, and what its owner can have done with it; the forms are sent here, too.
pub const VERSIONS: &str = "/tables/{schema}/{table}/versions";
/// The branches of the warehouse.
pub const BRANCHES: &str = "/branches";
/// What one of them has that production has not.
pub const BRANCH: &str = "/branches/{name}";
/// What runs and has run.
pub const QUERIES: &str = "/queries";
/// One statement with its plan.
pub const QUERY: &str = "/queries/{id}";
/// Ends it; a form is sent here.
pub const CANCEL: &str = "/queries/{id}/cancel";
/// A table at one of its versions.
pub const OLDER: &str = "/tables/{schema}/{table}/version";
/// The form for name and password, and where it goes.
pub const SIGN_IN: &str = "/sign-in";
/// Ends the session of a browser; a form is sent here.
pub const SIGN_OUT: &str = "/sign-out";

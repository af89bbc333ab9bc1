//! Plans and expressions whose names are not resolved. Pure.
//!
//! Nodes are in vectors and refer to each other by index, so that cloning, comparing and dropping a deep tree needs no recursion.

mod arena;
mod builders;
mod data_type;
mod expr;
mod frame;
mod function;
mod ids;
mod plan;

pub use self::arena::*;
pub use self::data_type::*;
pub use self::expr::*;
pub use self::frame::*;
pub use self::function::*;
pub use self::ids::*;
pub use self::plan::*;

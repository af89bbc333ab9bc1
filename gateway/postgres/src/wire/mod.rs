//! PostgreSQL's protocol, version 3. Edge: sockets.
//!
//! Rooms: [`door`] (the handlers of one socket), [`login`] (who it is), [`greeting`] (what a client asks for when it
//! connects), [`simple`] and [`extended`] (the two ways to send statements), [`replies`] (answers as messages), [`copy_out`]
//! (rows as lines of COPY), [`cancels`] (requests to end the statement of another connection).

mod cancels;
mod copy_out;
mod door;
mod encoding;
mod extended;
mod greeting;
mod replies;
mod simple;

pub use self::cancels::Cancels;
pub use self::door::{Door, Handlers, Shared};

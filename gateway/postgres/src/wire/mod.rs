//! PostgreSQL's protocol, version 3. Edge: sockets.
//!
//! Rooms: [`socket`] (its messages in their order), [`door`] (the login), [`greeting`] (what a client asks for when it
//! connects), [`simple`] and [`extended`] (the two ways to send statements), [`replies`] (answers as messages), [`copy_out`]
//! and [`copy_in`] (the rows of COPY), [`cancels`] (requests to end the statement of another connection).

mod cancels;
mod copy_in;
mod copy_out;
mod door;
mod encoding;
mod extended;
mod greeting;
mod replies;
mod simple;
mod socket;

pub use self::cancels::Cancels;
pub use self::door::{Door, PROTOCOL, Shared};
pub use self::socket::serve_socket;

//! No code. Every crate of ours depends on this one, whose manifest asks for all features that any of them needs. So
//! `cargo -p CRATE` and `cargo --workspace` build the same dependencies.

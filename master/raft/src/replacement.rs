//! The number under which a master comes back that has lost its disk. Edge: a file in its data directory.
//!
//! The pods of a StatefulSet share one command line, so the new number cannot be an option.

use std::io;
use std::path::Path;

use crate::member::{Directory, Member};

const FILE: &str = "replacement";
/// So masters that are replaced at the same time get different numbers.
const STEP: u64 = 100;

/// The number of the master that replaces this one.
pub const fn successor(id: u64) -> u64 {
    id.saturating_add(STEP)
}

/// Whether `id` is the listed master, or one that has replaced it.
pub(crate) fn is_in_place_of(id: u64, listed_id: u64) -> bool {
    id.checked_sub(listed_id).is_some_and(|distance| distance.is_multiple_of(STEP))
}

/// Lists a master that has replaced a listed one, at the same address. A new member has no other way to answer such a leader,
/// and without its answer it never gets the log that names the members.
pub(crate) fn add_sender(listed: &mut Directory, id: u64) {
    if listed.get(id).is_none() {
        let predecessor = listed.iter().find(|member| is_in_place_of(id, member.id));
        if let Some(address) = predecessor.map(|member| member.address.clone()) {
            listed.insert(Member { id, address, incarnation: String::new() });
        }
    }
}

/// The number of the master in this directory, if it was started as `listed_id` and has replaced another one.
pub fn replacement_id(data_dir: &Path, listed_id: u64) -> Option<u64> {
    let (listed, _, own) = read(data_dir)?;
    (listed == listed_id).then_some(own)
}

/// Whom the master with this number replaces.
pub(crate) fn predecessor(data_dir: &Path, id: u64) -> Option<u64> {
    read(data_dir).filter(|(_, _, own)| *own == id).map(|(_, replaced, _)| replaced)
}

/// The member that the group has at the address of `me`. After an earlier replacement it has another number than `me`.
pub(crate) fn replaced(me: &Member, members: &Directory) -> u64 {
    let there = members.iter().filter(|member| member.address == me.address && members.has(member.id));
    there.map(|member| member.id).max().unwrap_or(me.id)
}

pub(crate) fn record(data_dir: &Path, listed_id: u64, replaced: u64) -> io::Result<()> {
    let path = data_dir.join(FILE);
    std::fs::write(&path, format!("{listed_id} {replaced} {}\n", successor(replaced)))?;
    std::fs::File::open(path)?.sync_all()
}

fn read(data_dir: &Path) -> Option<(u64, u64, u64)> {
    let text = std::fs::read_to_string(data_dir.join(FILE)).ok()?;
    let mut numbers = text.split_whitespace().map(|number| number.parse().ok());
    Some((numbers.next()??, numbers.next()??, numbers.next()??))
}

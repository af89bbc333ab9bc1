//! The order of the queries after WITH RECURSIVE, of which one may name a later one. Pure.

use std::collections::BTreeMap;

use crate::{Cte, Plan, Tree};

/// Puts each query behind those that it reads. Queries that read each other stay as they are written.
pub(in crate::parser) fn in_dependency_order(tree: &Tree, ctes: Vec<Cte>) -> Vec<Cte> {
    let positions: BTreeMap<&str, usize> = ctes.iter().map(|cte| cte.name.as_str()).zip(0..).collect();
    let mut readers = vec![Vec::new(); ctes.len()];
    let mut missing = vec![0_usize; ctes.len()];
    for (reader, cte) in ctes.iter().enumerate() {
        for table in tree.tables(cte.plan) {
            if let Plan::Table { name, .. } = &tree[table]
                && let [name] = name.as_slice()
                && let Some(read) = positions.get(name.as_str()).filter(|read| **read != reader)
            {
                readers[*read].push(reader);
                missing[reader] += 1;
            }
        }
    }
    let mut order: Vec<usize> = (0..ctes.len()).filter(|at| missing[*at] == 0).collect();
    let mut done = 0;
    while let Some(&read) = order.get(done) {
        for &reader in &readers[read] {
            missing[reader] -= 1;
            order.extend((missing[reader] == 0).then_some(reader));
        }
        done += 1;
    }
    if order.len() < ctes.len() { ctes } else { order.into_iter().map(|at| ctes[at].clone()).collect() }
}

//! Random values for which a program on a cluster has chosen no seed. Pure.
//!
//! They are a hash of the row's id, which tasks compute side by side, and which is the same in each action. Connect sends a seed in
//! any case, so `lake_spark` marks those that it has drawn itself.

use lake_proto::Fault;
use lake_spark_proto::Sample;
use lake_syntax::{Expr, ExprId, Literal, Plan, PlanId, Transform};

use super::Translator;
use crate::part::Lendable;

/// The upper half of a seed that no program has chosen.
const MARK: i64 = 0x7a1e_5eed;
const UNIFORM: &str = "shiftrightunsigned(xxhash64($1, $2, lake_row_id()), 11) * 1.1102230246251565E-16";
/// Box and Muller (1958).
const NORMAL: &str = "coalesce(sqrt(-2 * ln(1 - $1)) * cos(2 * pi() * $2), 0)";
const DIGITS: &str = "md5(concat($1, CAST(lake_row_id() AS STRING)))";
const UUID: &str = "concat(substr($1, 1, 8), '-', substr($1, 9, 4), '-4', substr($1, 14, 3), '-a', substr($1, 18, 3), '-', substr($1, 21))";
const DRAW: &str = "_lake_draw";

impl Translator<'_> {
    /// Replaces those of the random calls whose seeds are marked, and returns the others.
    pub(super) fn replace_unseeded(&mut self, calls: Vec<ExprId>, input: PlanId) -> Result<Vec<ExprId>, Fault> {
        let mut seeded = Vec::new();
        for id in calls {
            let Expr::Call(call) = self.tree[id].clone() else { continue };
            let seed = match call.arguments.first().map(|seed| &self.tree[*seed]) {
                Some(Expr::Literal(Literal::BigInt(seed))) if is_marked(*seed) && self.has_stable_ids(input) => *seed,
                _ => {
                    seeded.push(id);
                    continue;
                }
            };
            let value = match call.name.as_str() {
                "uuid" => {
                    let salt = self.salt(seed);
                    let digits = self.formula(DIGITS, &[salt])?;
                    self.formula(UUID, &[digits])?
                }
                "randn" => {
                    let draws = [self.uniform(seed, 0)?, self.uniform(seed, 1)?];
                    self.formula(NORMAL, &draws)?
                }
                _ => self.uniform(seed, 0)?,
            };
            let name = format!("{}()", call.name);
            self.tree[id] = Expr::Alias { value, names: vec![name.clone()], metadata: None };
            self.texts.insert(id, name);
        }
        Ok(seeded)
    }

    /// Whether it is a `sample` or a part of `randomSplit` that [`Self::unseeded_sample`] takes.
    pub(super) fn is_unseeded(&self, sample: &Sample, input: PlanId) -> bool {
        // The bounds of `randomSplit` are sums, which may be rounded up.
        let is_share = (0.0..1.000_001).contains(&sample.upper_bound);
        self.sample_seed(sample).is_some_and(is_marked)
            && !sample.with_replacement()
            && is_share
            && self.has_stable_ids(input)
    }

    pub(super) fn unseeded_sample(&mut self, sample: &Sample, input: PlanId) -> Result<PlanId, Fault> {
        let draw = self.uniform(self.sample_seed(sample).unwrap_or(0), 0)?;
        let draw = self.alias(draw, DRAW);
        let input = self.transform(input, Transform::WithColumns(vec![draw]));
        let arguments = [self.column(DRAW), self.double(sample.lower_bound), self.double(sample.upper_bound)];
        let condition = self.formula("$1 >= $2 AND $1 < $3", &arguments)?;
        let kept = self.plan(Plan::Filter { input, condition });
        Ok(self.transform(kept, Transform::Drop { names: vec![DRAW.to_owned()], columns: Vec::new() }))
    }

    /// Some sources give their rows in another order each time. Only those below `input` count, because a data frame must draw
    /// in the same way whatever else a query reads.
    fn has_stable_ids(&self, input: PlanId) -> bool {
        let is_unordered = |name: &[String]| {
            self.lent.iter().any(|(table, lent)| {
                name.last() == Some(table)
                    && matches!(lent, Lendable::Database(_) | Lendable::Mapped(_) | Lendable::Topics(_))
            })
        };
        !self.has_plan(input, |plan| matches!(plan, Plan::Table { name, .. } if is_unordered(name)))
    }

    fn uniform(&mut self, seed: i64, draw: i32) -> Result<ExprId, Fault> {
        let arguments = [self.salt(seed), self.constant(Literal::Int(draw))];
        self.formula(UNIFORM, &arguments)
    }

    /// Marked seeds are counted, so it takes the session to make the values of two programs differ.
    fn salt(&mut self, seed: i64) -> ExprId {
        self.string(&format!("{}/{seed}/", self.client.id))
    }
}

/// A marked seed with the lower half of this number.
pub(super) const fn marked(number: i64) -> i64 {
    MARK << 32 | (number & 0xffff_ffff)
}

const fn is_marked(seed: i64) -> bool {
    seed >> 32 == MARK
}

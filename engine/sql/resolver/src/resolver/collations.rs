//! Which collation a string has, and how that changes comparisons and calls. Pure.
//!
//! Arrow's types have no collation, so it is derived from an expression: from `COLLATE`, which is a call that gives its argument,
//! and from the columns. An array has that of its items. What would ignore or lose one is refused.

use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef};
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::FunctionRegistry;
use datafusion::functions::core::expr_fn::{get_field, greatest, least, r#struct};
use datafusion::logical_expr::{AggregateUDF, Expr, WindowFunctionDefinition, lit, when};
use lake_engine_base::dialect::COLLATION;
use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_functions::Collation;
use lake_syntax::NodeId;

use super::state::Resolver;

/// Functions whose result has the collation of their arguments. They compare nothing, or are replaced.
const PROPAGATING: &str = "array array_append array_compact array_insert array_join array_prepend array_repeat coalesce concat \
    concat_ws element_at elt fit_blanks flatten format_string get get_item if initcap left legacy_elt lower lpad make_valid_utf8 \
    mask nvl nvl2 quote regexp_extract regexp_extract_all regexp_replace regexp_substr repeat reverse right rpad sentences \
    shuffle slice split substring try_element_at try_validate_utf8 upper validate_utf8";

/// Of two collations the stronger one counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Strength {
    Default,
    /// That of a column or a cast.
    Implicit,
    Explicit,
}

/// `None` is indeterminate: the string is made of columns with different collations.
type Derived = (Option<Collation>, Strength);

impl Resolver<'_> {
    pub(super) fn collate(&mut self, at: NodeId, value: Expr, name: &str, strength: Strength) -> Result<Expr> {
        let Some(collation) = Collation::parse(name) else {
            return Err(
                self.unsupported(at, format!("COLLATE {name} is not supported: write {}", Collation::SUPPORTED))
            );
        };
        let value = match self.data_type(&value)? {
            DataType::Null => self.cast(at, value, &DataType::Utf8)?,
            given if has_strings(&given) => value,
            _ => return Err(self.error(at, "DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE", "COLLATE takes a string")),
        };
        self.columns.has_collations = true;
        self.marked(value, (Some(collation), strength))
    }

    pub(super) fn marked(&self, value: Expr, (collation, strength): Derived) -> Result<Expr> {
        let marker = if strength == Strength::Explicit { "explicit_collation" } else { "implicit_collation" };
        self.collation_kernel(marker, vec![value, lit(name_of(collation))])
    }

    pub(super) fn collation(&self, value: &Expr) -> Result<Option<Collation>> {
        Ok(self.derive_common([value])?.0)
    }

    pub(super) fn is_collated(&self, value: &Expr) -> Result<bool> {
        Ok(!is_binary(self.collation(value)?))
    }

    /// The field of a value, from which a new column gets its collation.
    pub(super) fn with_collation(&self, mut field: FieldRef, value: &Expr) -> Result<FieldRef> {
        let collation = self.collation(value)?;
        if !is_binary(collation) {
            Arc::make_mut(&mut field).metadata_mut().insert(COLLATION.to_owned(), name_of(collation));
        }
        Ok(field)
    }

    /// Gives each value the collation that all have together.
    pub(super) fn unify_collations(&self, values: &mut [Expr]) -> Result<()> {
        let common = self.derive_common(values.iter())?;
        for value in values {
            if self.collation(value)? != common.0 {
                *value = self.marked(std::mem::take(value), common)?;
            }
        }
        Ok(())
    }

    /// The collation by which the values are compared with each other.
    pub(super) fn comparing_collation<'e>(&self, values: impl IntoIterator<Item = &'e Expr>) -> Result<Collation> {
        let message = "strings of different collations are compared: choose one with COLLATE [INDETERMINATE_COLLATION_IN_EXPRESSION]";
        self.derive_common(values)?.0.ok_or_else(|| EngineError::invalid(ErrorCode::SqlPlan, message).into())
    }

    /// What has the same bytes for strings that the collation takes for equal, and has their order.
    pub(super) fn collation_key(&self, value: Expr, collation: Collation) -> Result<Expr> {
        if collation.is_binary() {
            Ok(value)
        } else {
            self.collation_kernel("collation_key", vec![lit(collation.to_string()), value])
        }
    }

    /// The call as the collations of its arguments want it.
    pub(super) fn collated_call(&self, at: NodeId, mut call: Expr) -> Result<Expr> {
        if !self.columns.has_collations {
            return Ok(call);
        }
        let mut is_collated = false;
        call.apply_children(|argument| {
            is_collated |= self.is_collated(argument)?;
            Ok(TreeNodeRecursion::Continue)
        })?;
        if !is_collated {
            return Ok(call);
        }
        let result_type = self.data_type(&call)?;
        match &mut call {
            Expr::ScalarFunction(scalar) => {
                let (function, name) =
                    (scalar.func.clone(), scalar.func.name().trim_start_matches("spark_").to_owned());
                // Spark has no patterns with these collations, and begins words at other places.
                if (has_pattern(&name) || name == "initcap")
                    && self.derive_common(scalar.args.iter())?.0.is_some_and(|collation| collation.is_unicode)
                {
                    return Err(self.ignores_collation(at, &name));
                }
                if let Some(replaced) = self.collated_scalar(&name, &mut scalar.args)? {
                    return Ok(replaced);
                }
                let is_ours =
                    function.name() != name && !name.contains("hash") && !name.starts_with("array") && name != "nullif";
                let is_indifferent = (is_ours && !result_type.is_nested())
                    || name.starts_with("from_")
                    || matches!(name.as_str(), "array_size" | "bit_length" | "levenshtein" | "md5" | "octet_length");
                if !is_indifferent && !is_propagating(&name) {
                    return Err(self.ignores_collation(at, &name));
                }
            }
            Expr::AggregateFunction(aggregate) => {
                self.collated_aggregate(at, &mut aggregate.func, &mut aggregate.params.args, aggregate.params.distinct)?
            }
            Expr::WindowFunction(window) => {
                let window = window.as_mut();
                if let WindowFunctionDefinition::AggregateUDF(function) = &mut window.fun {
                    self.collated_aggregate(at, function, &mut window.params.args, window.params.distinct)?;
                }
            }
            _ => return Err(self.ignores_collation(at, "a lambda function")),
        }
        Ok(call)
    }

    /// Another call in the place of one that compares strings. For some it is enough to change the arguments.
    fn collated_scalar(&self, name: &str, arguments: &mut [Expr]) -> Result<Option<Expr>> {
        let (common, collation) = (self.derive_common(arguments.iter())?, self.comparing_collation(arguments.iter()));
        let result = match name {
            "btrim" | "contains" | "endswith" | "find_in_set" | "instr" | "locate" | "ltrim" | "replace" | "rtrim"
            | "split_part" | "startswith" | "substr_index" | "translate" => {
                let name = match (name, &mut *arguments) {
                    ("instr", [string, part]) => {
                        std::mem::swap(string, part);
                        "locate"
                    }
                    ("instr", _) => {
                        return Err(EngineError::invalid(
                            ErrorCode::SqlUnsupported,
                            "with a collation instr takes no start: write locate",
                        )
                        .into());
                    }
                    _ => name,
                };
                let all = std::iter::once(lit(collation?.to_string())).chain(arguments.iter().cloned());
                self.collation_kernel(&format!("collated_{name}"), all.collect())?
            }
            "array_contains" | "array_position" | "arrays_overlap" => {
                let collation = collation?;
                let keys = arguments.iter().map(|value| self.collation_key(value.clone(), collation));
                self.collation_kernel(name, keys.collect::<Result<_>>()?)?
            }
            "array_distinct" | "array_except" | "array_intersect" | "array_union"
                if !arguments.iter().any(Expr::is_volatile) =>
            {
                let collation = collation?;
                let keys = arguments.iter().map(|value| self.collation_key(value.clone(), collation));
                let wanted = self.session.udf(name)?.call(keys.collect::<Result<_>>()?);
                let items = self.collation_kernel("concat", arguments.to_vec())?;
                self.collation_kernel(
                    "items_by_keys",
                    vec![items.clone(), self.collation_key(items, collation)?, wanted],
                )?
            }
            "greatest" | "least" => {
                let (collation, mut pairs) = (collation?, Vec::new());
                for value in arguments.iter() {
                    let pair = r#struct(vec![self.collation_key(value.clone(), collation)?, value.clone()]);
                    pairs.push(when(value.clone().is_not_null(), pair).end()?);
                }
                get_field(if name == "least" { least(pairs) } else { greatest(pairs) }, "c1")
            }
            _ => {
                if let Some(pattern) = arguments.get_mut(1).filter(|pattern| has_pattern(name) && **pattern != lit(""))
                    && collation?.ignores_case
                {
                    *pattern = self.collation_kernel("concat", vec![lit("(?iu)"), std::mem::take(pattern)])?;
                }
                return Ok(None);
            }
        };
        if has_strings(&self.data_type(&result)?) { self.marked(result, common).map(Some) } else { Ok(Some(result)) }
    }

    fn collated_aggregate(
        &self,
        at: NodeId,
        function: &mut Arc<AggregateUDF>,
        arguments: &mut Vec<Expr>,
        is_distinct: bool,
    ) -> Result<()> {
        let name = function.name().trim_start_matches("spark_").to_owned();
        let compared = match name.as_str() {
            "collect_list" | "count" | "first_value" | "last_value" | "listagg" if !is_distinct => None,
            "approx_count_distinct" | "hll_sketch_agg" | "theta_sketch_agg" => arguments.first_mut(),
            "max_by" | "min_by" => arguments.last_mut(),
            "max" | "min" => {
                *function = self.session.udaf(&format!("spark_{name}_by"))?;
                arguments.extend_from_within(..);
                arguments.last_mut()
            }
            _ => return Err(self.ignores_collation(at, &name)),
        };
        if let Some(value) = compared {
            *value = self.collation_key(value.clone(), self.comparing_collation([&*value])?)?;
        }
        Ok(())
    }

    pub(super) fn ignores_collation(&self, at: NodeId, what: &str) -> DataFusionError {
        self.unsupported(
            at,
            format!("{what} does not support a string with this collation: write value COLLATE UTF8_BINARY"),
        )
    }

    fn derive_common<'e>(&self, values: impl IntoIterator<Item = &'e Expr>) -> Result<Derived> {
        let mut common = (Some(Collation::default()), Strength::Default);
        for value in values {
            if !self.columns.has_collations
                || !(matches!(value, Expr::Lambda(_)) || has_strings(&self.data_type(value)?))
            {
                continue;
            }
            let own = self.derive(value)?;
            if own.1 > common.1 {
                common = own;
            } else if own.1 == common.1 && own.0 != common.0 {
                if own.1 == Strength::Explicit {
                    let names = [common.0, own.0].map(name_of).join(" and ");
                    let message = format!("the collations {names} are both asked for [COLLATION_MISMATCH.EXPLICIT]");
                    return Err(EngineError::invalid(ErrorCode::SqlPlan, message).into());
                }
                common.0 = None;
            }
        }
        Ok(common)
    }

    fn derive(&self, value: &Expr) -> Result<Derived> {
        let sources: Vec<&Expr> = match value {
            Expr::Column(column) | Expr::OuterReferenceColumn(_, column) => {
                return Ok((self.columns.collation(&column.name), Strength::Implicit));
            }
            Expr::ScalarSubquery(query) => {
                return Ok((self.columns.collation(query.subquery.schema().field(0).name()), Strength::Implicit));
            }
            Expr::ScalarFunction(call) => match (call.name().trim_start_matches("spark_"), call.args.as_slice()) {
                ("explicit_collation", [_, Expr::Literal(name, _)]) => {
                    return Ok((Collation::parse(&name.to_string()), Strength::Explicit));
                }
                ("implicit_collation", [_, Expr::Literal(name, _)]) => {
                    return Ok((Collation::parse(&name.to_string()), Strength::Implicit));
                }
                (name, arguments) => arguments.iter().filter(|_| is_propagating(name)).collect(),
            },
            Expr::AggregateFunction(call) => call.params.args.iter().take(1).collect(),
            Expr::WindowFunction(call) => call.params.args.iter().take(1).collect(),
            Expr::Case(case) => {
                case.when_then_expr.iter().map(|(_, result)| &**result).chain(case.else_expr.as_deref()).collect()
            }
            Expr::BinaryExpr(both) => vec![&*both.left, &*both.right],
            Expr::Cast(cast) => vec![&*cast.expr],
            Expr::TryCast(cast) => vec![&*cast.expr],
            Expr::Alias(alias) => vec![&*alias.expr],
            Expr::Unnest(unnest) => vec![&*unnest.expr],
            Expr::Lambda(lambda) => vec![&*lambda.body],
            _ => Vec::new(),
        };
        self.derive_common(sources)
    }

    fn collation_kernel(&self, name: &str, arguments: Vec<Expr>) -> Result<Expr> {
        Ok(self.session.udf(&format!("spark_{name}"))?.call(arguments))
    }
}

fn is_propagating(function: &str) -> bool {
    PROPAGATING.split(' ').any(|known| known == function)
}

fn has_pattern(function: &str) -> bool {
    function.starts_with("regexp_") || matches!(function, "rlike" | "split")
}

fn is_binary(collation: Option<Collation>) -> bool {
    collation.is_some_and(Collation::is_binary)
}

fn name_of(collation: Option<Collation>) -> String {
    collation.map_or_else(|| "null".to_owned(), |collation| collation.to_string())
}

fn has_strings(data_type: &DataType) -> bool {
    if let DataType::List(item) = data_type { has_strings(item.data_type()) } else { data_type.is_string() }
}

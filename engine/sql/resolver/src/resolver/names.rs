//! Which column, alias or parameter a name means. Pure.

use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::utils::datafusion_strsim::levenshtein;
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::{Expr, lit};
use lake_engine_base::dialect::FILE_METADATA;
use lake_engine_base::missing_columns::UNRESOLVED;
use lake_syntax::{ExprId, FrameId, NodeId, Origin, Plan, PlanId};

use super::former_names::is_former_name;
use super::name_index::NameIndex;
use super::relation::{Attribute, NamedExpr};
use super::scope::{Layer, Scope};
use super::state::{Naming, Resolver, same_name};

/// Catalogue, schema and table.
const MAX_QUALIFIER_PARTS: usize = 3;
const MAX_LISTED_COLUMNS: usize = 30;
/// Programs may call a data frame so without having given it this alias. Spark refuses that.
const DEFAULT_ALIAS: &str = "t";

/// What the first parts of a name mean, and the number of its qualifiers.
type Match = (NamedExpr, usize);

impl Resolver<'_> {
    /// All that a name can mean in an expression.
    pub(super) fn column(
        &mut self,
        at: ExprId,
        parts: &[String],
        frame: Option<FrameId>,
        scope: &Scope,
    ) -> Result<NamedExpr> {
        if let Some(found) = self.find_column(at, parts, frame, scope)? {
            return Ok(found);
        }
        if self.is_postgres() {
            let row = self.whole_row(at.into(), parts, scope)?.or_else(|| self.series_value(parts, scope));
            self.postgres.row_names.insert(at);
            return row.ok_or_else(|| self.unresolved_column(at.into(), parts, scope.input()));
        }
        if let Some(found) = self.find_former_column(at, parts, frame, scope)? {
            return Ok(found);
        }
        if let [alias, name @ ..] = parts
            && self.is_default_alias(alias, scope)
            && let Some(found) = self.match_attribute(at.into(), name, scope.input())?
        {
            return self.with_fields(at.into(), found, name);
        }
        if let [name] = parts
            && let Some(call) = self.niladic_call(at, name)?
        {
            return Ok(NamedExpr::new(call, &format!("{}()", name.to_lowercase())));
        }
        if let Some(variable) = self.variable(at, parts)? {
            return Ok(variable);
        }
        if parts.first().is_some_and(|name| name == "_metadata")
            && let Some(function) = self.session.scalar_functions().get(FILE_METADATA)
        {
            let metadata = NamedExpr::new(function.call(Vec::new()), "_metadata");
            return self.with_fields(at.into(), (metadata, 0), parts);
        }
        Err(self.unresolved_column(at.into(), parts, scope.input()))
    }

    /// What a name means in the scope. A column of a data frame is found only as long as that very column is there.
    pub(super) fn find_column(
        &mut self,
        at: ExprId,
        parts: &[String],
        frame: Option<FrameId>,
        scope: &Scope,
    ) -> Result<Option<NamedExpr>> {
        if let Some(assigned) = self.provenance.assigned.get(&at) {
            return Ok(Some(assigned.clone()));
        }
        let at = NodeId::from(at);
        let origins = self.frame_columns(at, parts, frame)?;
        self.search(at, parts, scope, &|resolver, layer, index| match layer {
            Layer::Columns(attributes) if origins.is_empty() => {
                resolver.match_attribute(at, parts, &index.candidates(attributes, parts))
            }
            Layer::Columns(attributes) => resolver.match_frame_column(at, parts, &origins, attributes, 1),
            Layer::Values(values) if origins.is_empty() => resolver.match_value(at, parts, values),
            Layer::Values(_) | Layer::Boundary => Ok(None),
        })
    }

    /// The visible column at a position, from 0.
    pub(super) fn ordinal(&mut self, at: ExprId, position: usize, scope: &Scope) -> Result<NamedExpr> {
        let visible = || scope.input().iter().filter(|attribute| attribute.is_visible());
        visible().nth(position).map(NamedExpr::from).ok_or_else(|| {
            let message = format!("there is no column {}: expected 1 to {}", position + 1, visible().count());
            self.error(at, "COLUMN_ORDINAL_OUT_OF_BOUNDS", message)
        })
    }

    /// The column among `attributes` that a name starts with.
    pub(super) fn match_attribute(
        &self,
        at: NodeId,
        parts: &[String],
        attributes: &[Attribute],
    ) -> Result<Option<Match>> {
        let depths = (0..parts.len().min(MAX_QUALIFIER_PARTS + 1)).rev();
        let mut tries: Vec<(bool, usize)> = [true, false]
            .into_iter()
            .flat_map(|is_visible| depths.clone().map(move |depth| (is_visible, depth)))
            .collect();
        // In PostgreSQL `t.key` is a key of USING before it is a field of a column `t`.
        if self.is_postgres() {
            tries.sort_by_key(|(_, depth)| std::cmp::Reverse(*depth));
        }
        for (is_visible, qualifiers) in tries {
            let candidates = attributes.iter().filter(|attribute| {
                attribute.is_visible() == is_visible
                    && self.is_same_name(&attribute.name, &parts[qualifiers])
                    && (qualifiers > 0 || is_visible)
                    && self.is_qualified_by(&attribute.qualifier, &parts[..qualifiers])
            });
            if let Some(found) = self.only(at, &parts[..=qualifiers], candidates.map(NamedExpr::from).collect())? {
                return Ok(Some((found, qualifiers)));
            }
        }
        Ok(None)
    }

    /// As [`has_qualifier`]. In PostgreSQL the case of an alias counts.
    pub(super) fn is_qualified_by(&self, qualifier: &[String], written: &[String]) -> bool {
        has_qualifier(qualifier, written)
            && (!self.is_postgres() || qualifier.len() > 1 || written.is_empty() || qualifier == written)
    }

    /// Takes the fields out of a match that the rest of the name has.
    pub(super) fn with_fields(&mut self, at: NodeId, found: Match, parts: &[String]) -> Result<NamedExpr> {
        let (mut value, qualifiers) = found;
        if let Some(written) = parts.get(qualifiers)
            && (self.dialect.naming == Naming::Spark || !self.is_sql(at))
        {
            value.name = written.as_str().into();
        }
        for field in parts.iter().skip(qualifiers + 1) {
            value = NamedExpr::new(self.extract(at, value.expr, lit(field.as_str()))?, field);
        }
        Ok(value)
    }

    /// An expression of a query, as one of its subqueries sees it.
    pub(super) fn as_outer_reference(&self, value: Expr) -> Result<Expr> {
        let outer = value.transform_up(|node| match &node {
            Expr::Column(column) => {
                // It may yet turn out to be a key of grouping sets.
                let field = self.field(&node)?.as_ref().clone().with_nullable(true);
                Ok(Transformed::yes(Expr::OuterReferenceColumn(field.into(), column.clone())))
            }
            _ => Ok(Transformed::no(node)),
        });
        Ok(outer?.data)
    }

    /// The attributes with the qualifiers that they had inside a subquery without a name.
    pub(super) fn with_former_qualifiers(&self, attributes: &[Attribute]) -> Vec<Attribute> {
        let restored = |attribute: &Attribute| {
            let qualifier = self.provenance.former_qualifiers.get(&attribute.column.name)?.clone();
            attribute.qualifier.is_empty().then(|| Attribute { qualifier, ..attribute.clone() })
        };
        attributes.iter().filter_map(restored).collect()
    }

    /// The error for a name that is not among `attributes`, with the nearest one that is.
    pub(super) fn unresolved_column(&self, at: NodeId, parts: &[String], attributes: &[Attribute]) -> DataFusionError {
        let mut message = format!("there is no column '{}'", parts.join("."));
        // Statements that change rows know their places by columns of our own.
        let is_listed = |attribute: &&Attribute| attribute.is_visible() && !attribute.name.starts_with("_lake_");
        let listed: Vec<&Attribute> = attributes.iter().filter(is_listed).collect();
        let (Some(first), Some((wanted, written))) = (listed.first(), parts.split_last()) else {
            return self.error(at, "UNRESOLVED_COLUMN.WITHOUT_SUGGESTION", message).context(UNRESOLVED);
        };
        let shows_tables = !has_qualifier(&first.qualifier, written)
            || listed.iter().any(|attribute| attribute.qualifier != first.qualifier);
        let shown = |attribute: &&Attribute| {
            let table = attribute.qualifier.last().map(String::as_str);
            let table = table.filter(|table| shows_tables && !table.starts_with("_lake_"));
            table
                .into_iter()
                .chain([&*attribute.name])
                .map(|name| quote_if_needed(name, self.is_postgres()))
                .collect::<Vec<_>>()
                .join(".")
        };
        let mut names: Vec<String> = listed.iter().take(MAX_LISTED_COLUMNS).map(shown).collect();
        if listed.len() > MAX_LISTED_COLUMNS {
            names.push(format!("and {} more", listed.len() - MAX_LISTED_COLUMNS));
        }
        message.push_str(&format!(": expected one of {}", names.join(", ")));
        let distance = |name: &str| levenshtein(&wanted.to_lowercase(), &name.to_lowercase());
        if let Some(nearest) = listed.iter().min_by_key(|attribute| distance(&attribute.name))
            && distance(&nearest.name) * 2 <= wanted.chars().count().max(nearest.name.chars().count())
        {
            message.push_str(&format!("; did you mean '{}'?", shown(nearest)));
        }
        self.error(at, "UNRESOLVED_COLUMN.WITH_SUGGESTION", message).context(UNRESOLVED)
    }

    /// Names that Spark refuses, and that stored queries and programs may have.
    fn find_former_column(
        &mut self,
        at: ExprId,
        parts: &[String],
        frame: Option<FrameId>,
        scope: &Scope,
    ) -> Result<Option<NamedExpr>> {
        // `col("No. of items")`, without backticks.
        let has_marks = |part: &String| part.contains(|letter: char| !letter.is_alphanumeric() && letter != '_');
        if parts.len() > 1
            && parts.iter().any(has_marks)
            && !self.is_sql(at.into())
            && let Some(found) = self.find_column(at, &[parts.join(".")], frame, scope)?
        {
            return Ok(Some(found));
        }
        let at = NodeId::from(at);
        let origins = self.frame_columns(at, parts, frame)?;
        let unnamed = |part: &str| {
            let mut found = scope.input().iter().filter(|attribute| is_former_name(part, &attribute.name));
            found.next().filter(|_| found.next().is_none()).map(|attribute| attribute.name.to_string())
        };
        let synonym = |part: &String| self.values_synonym(part).or_else(|| unnamed(part)).unwrap_or(part.clone());
        let is_optional =
            |value: &Expr| value.try_as_col().is_some_and(|id| self.provenance.optional_keys.contains(&id.name));
        if !origins.is_empty() && origins.iter().all(|(_, (origin, _))| is_optional(&origin.expr)) {
            let message = format!(
                "the key '{}' of this side of the join is gone: select it right after the join",
                parts.join(".")
            );
            return Err(self.error(at, "CANNOT_RESOLVE_DATAFRAME_COLUMN", message));
        }
        let synonym: Vec<String> = parts.iter().map(synonym).collect();
        self.search(at, parts, scope, &|resolver, layer, _| {
            let Layer::Columns(attributes) = layer else { return Ok(None) };
            if let Some(found) = resolver.match_frame_column(at, parts, &origins, attributes, usize::MAX)? {
                return Ok(Some(found));
            }
            let former = resolver.with_former_qualifiers(attributes);
            for (name, among) in [(parts, *attributes), (parts, former.as_slice()), (synonym.as_slice(), *attributes)] {
                if let Some((found, qualifiers)) = resolver.match_attribute(at, name, among)? {
                    let has_namesake = |value: &NamedExpr| resolver.provenance.has_namesake(value.expr.try_as_col());
                    if has_namesake(&found) && origins.iter().any(|(_, (origin, _))| has_namesake(origin)) {
                        let message = format!("the column '{}' of this side of the join is gone", parts.join("."));
                        return Err(resolver.error(at, "CANNOT_RESOLVE_DATAFRAME_COLUMN", message));
                    }
                    return Ok(Some((NamedExpr { name: parts[qualifiers].as_str().into(), ..found }, qualifiers)));
                }
            }
            Ok(None)
        })
    }

    /// Before the expressions of a plan are resolved.
    pub(super) fn note_frame_step(&mut self, at: PlanId) {
        let (tree, is_step) = (self.tree, self.walk.frame_depth > 0 && !self.is_sql(at.into()));
        self.provenance.frame_step = (is_step && !matches!(tree[at], Plan::Join(_))).then_some(at);
        self.provenance.has_named_default_alias |=
            is_step && matches!(&tree[at], Plan::Alias { name: Some(name), .. } if same_name(name, DEFAULT_ALIAS));
    }

    /// Whether a name stands for the input of a data frame's step, because no table or column has it.
    pub(super) fn is_default_alias(&self, name: &str, scope: &Scope) -> bool {
        let has_name = |column: &Attribute| {
            same_name(&column.name, name) || column.qualifier.iter().any(|part| same_name(part, name))
        };
        same_name(name, DEFAULT_ALIAS)
            && self.provenance.frame_step.is_some()
            && !self.provenance.has_named_default_alias
            && !scope.input().iter().any(has_name)
    }

    /// `col1` for `column1`, and in jobs the other way round.
    pub(super) fn values_synonym(&self, name: &str) -> Option<String> {
        let name = name.to_ascii_lowercase();
        let number: usize = name.strip_prefix("column").or_else(|| name.strip_prefix("col"))?.parse().ok()?;
        Some(self.dialect.naming.values_column(number))
    }

    fn search(
        &mut self,
        at: NodeId,
        parts: &[String],
        scope: &Scope,
        in_layer: &impl Fn(&Self, &Layer, &NameIndex) -> Result<Option<Match>>,
    ) -> Result<Option<NamedExpr>> {
        let mut is_outer = false;
        for (layer, index) in scope.indexed_layers() {
            is_outer |= matches!(layer, Layer::Boundary);
            if let Some((mut value, qualifiers)) = in_layer(self, layer, index)? {
                if is_outer {
                    value.expr = self.as_outer_reference(value.expr)?;
                }
                return self.with_fields(at, (value, qualifiers), parts).map(Some);
            }
        }
        Ok(None)
    }

    fn match_value(&self, at: NodeId, parts: &[String], values: &[NamedExpr]) -> Result<Option<Match>> {
        for (qualifiers, name) in parts.iter().enumerate().take(MAX_QUALIFIER_PARTS + 1).rev() {
            let is_meant = |value: &&NamedExpr| {
                self.is_same_name(&value.name, name) && self.is_qualified_by(&value.qualifier, &parts[..qualifiers])
            };
            if let Some(found) =
                self.only(at, &parts[..=qualifiers], values.iter().filter(is_meant).cloned().collect())?
            {
                return Ok(Some((found, qualifiers)));
            }
        }
        Ok(None)
    }

    /// What a name means in each occurrence of a data frame, with the depth of that.
    fn frame_columns(&self, at: NodeId, parts: &[String], frame: Option<FrameId>) -> Result<Vec<(usize, Match)>> {
        let mut found = Vec::new();
        for occurrence in frame.and_then(|frame| self.provenance.frames.get(&frame)).into_iter().flatten() {
            let column =
                self.match_attribute(at, parts, &occurrence.index.candidates(&occurrence.attributes, parts))?;
            found.extend(column.map(|column| (occurrence.depth, column)));
        }
        found.sort_by_key(|(depth, _)| *depth);
        Ok(found)
    }

    /// The nearest occurrence counts: `a.join(a.filter(…), …)` has the columns of `a` on either side. So many `generations` of each
    /// column stand for it.
    fn match_frame_column(
        &self,
        at: NodeId,
        parts: &[String],
        origins: &[(usize, Match)],
        attributes: &[Attribute],
        generations: usize,
    ) -> Result<Option<Match>> {
        for equally_near in origins.chunk_by(|one, other| one.0 == other.0) {
            let (mut candidates, mut qualifiers) = (Vec::<&Attribute>::new(), 0);
            for (_, (origin, count)) in equally_near {
                let Expr::Column(column) = &origin.expr else { continue };
                let mut ids = self.provenance.lineage(column).take(generations);
                candidates.extend(ids.find_map(|id| attributes.iter().find(|other| other.column.name == *id)));
                qualifiers = *count;
            }
            if candidates.iter().any(|candidate| candidate.is_visible()) {
                candidates.retain(|candidate| candidate.is_visible());
            }
            if let Some(found) = self.only(at, parts, candidates.into_iter().map(NamedExpr::from).collect())? {
                return Ok(Some((found, qualifiers)));
            }
        }
        Ok(None)
    }

    /// The one value that the candidates are. In SQL, the spelling decides between names that differ in case.
    fn only(&self, at: NodeId, name: &[String], mut candidates: Vec<NamedExpr>) -> Result<Option<NamedExpr>> {
        let is_spelt = |candidate: &NamedExpr| name.last().is_some_and(|name| name.as_str() == &*candidate.name);
        if self.is_sql(at) && candidates.iter().any(is_spelt) {
            candidates.retain(is_spelt);
        }
        let is_shadowed =
            |value: &Expr| value.try_as_col().is_some_and(|id| self.provenance.shadowed.contains(&id.name));
        candidates.dedup_by(|later, earlier| {
            later.expr == earlier.expr || (later.qualifier == earlier.qualifier && is_shadowed(&later.expr))
        });
        if candidates.len() < 2 {
            return Ok(candidates.pop());
        }
        if candidates
            .iter()
            .filter_map(|value| value.expr.try_as_col())
            .any(|id| self.provenance.repeated_aliases.contains(&id.name))
        {
            let message =
                format!("the alias '{}' is ambiguous, because several values have it: rename one", name.join("."));
            return Err(self.error(at, "AMBIGUOUS_LATERAL_COLUMN_ALIAS", message));
        }
        let remedy = if self.is_sql(at) {
            "it may be one of several tables: put the name of its table before it, or rename one with AS"
        } else {
            "several have this name: take it from its DataFrame, as in people.id, or give each DataFrame an alias"
        };
        let message = format!("the column '{}' is ambiguous, because {remedy}", name.join("."));
        Err(self.error(at, "AMBIGUOUS_REFERENCE", message))
    }

    pub(super) fn is_sql(&self, at: NodeId) -> bool {
        matches!(self.tree.origin(at), Origin::Sql(_))
    }
}

/// Whether a qualifier ends with what is written before a name.
pub(super) fn has_qualifier(qualifier: &[String], written: &[String]) -> bool {
    let mut pairs = qualifier.iter().rev().zip(written.iter().rev()).enumerate();
    written.len() <= qualifier.len()
        && pairs.all(|(level, (own, written))| match level {
            1 if own == "public" && same_name(written, "default") => true,
            2 if same_name(written, "spark_catalog") => true,
            _ => same_name(own, written),
        })
}

fn quote_if_needed(name: &str, is_postgres: bool) -> String {
    let is_plain = name.chars().all(|character| character.is_ascii_alphanumeric() || character == '_');
    if is_plain && !(is_postgres && name.contains(char::is_uppercase)) {
        return name.to_owned();
    }
    let quote = if is_postgres { "\"" } else { "`" };
    format!("{quote}{}{quote}", name.replace(quote, &quote.repeat(2)))
}

//! The columns that a `*` stands for. Pure.

use arrow::datatypes::DataType;
use datafusion::common::Column;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, lit};
use lake_engine_base::sql_type::sql_type;
use lake_engine_functions::ColumnPattern;
use lake_syntax::{self as ast, ExprId, FrameId, NodeId};

use super::names::has_qualifier;
use super::relation::{Attribute, NamedExpr};
use super::scope::{Layer, Scope};
use super::state::{Resolver, same_name};

impl Resolver<'_> {
    pub(super) fn star(&mut self, at: ExprId, star: &ast::Star, scope: &Scope) -> Result<Vec<NamedExpr>> {
        let of_frame = star.frame.and_then(|frame| self.frame_star(frame, scope.input()));
        let mut items: Vec<NamedExpr> = match of_frame {
            _ if !star.qualifier.is_empty() => self.qualified_star(at, star, scope)?,
            Some(items) if items.is_empty() => {
                let message = "the columns of the DataFrame in df[\"*\"] are gone: select them in an earlier step";
                return Err(self.error(at, "CANNOT_RESOLVE_DATAFRAME_COLUMN", message));
            }
            Some(items) => items,
            None => scope.input().iter().filter(|attribute| attribute.is_visible()).map(NamedExpr::from).collect(),
        };
        if let Some(pattern) = &star.pattern {
            let pattern = ColumnPattern::new(pattern)?;
            for item in std::mem::take(&mut items) {
                if pattern.matches(&item.name)? {
                    items.push(item);
                }
            }
        }
        let except: Vec<&[String]> = star.except.iter().map(Vec::as_slice).collect();
        items = self.except(at.into(), items, &except)?;
        for (name, value) in &star.replace {
            let value = self.expression(*value, scope)?;
            for item in items.iter_mut().filter(|item| same_name(&item.name, name)) {
                *item = NamedExpr::new(value.clone(), &item.name);
            }
        }
        Ok(items)
    }

    /// Whether `count` of these arguments is the number of rows. Spark refuses `count(t.*)`; it is taken unless an outer join makes
    /// it unclear whether rows without a match count.
    pub(super) fn counts_rows(&mut self, arguments: &[ExprId], scope: &Scope) -> Result<bool> {
        let (tree, &[at]) = (self.tree, arguments) else { return Ok(false) };
        let ast::Expr::Star(star) = &tree[at] else { return Ok(false) };
        if !star.except.is_empty() || star.pattern.is_some() {
            return Ok(false);
        }
        if star.qualifier.is_empty() {
            return Ok(true);
        }
        let items = self.qualified_star(at, star, scope)?;
        let is_table = items.iter().all(|item| item.expr.try_as_col().is_some());
        let is_null_extended = |item: &NamedExpr| {
            let qualifier = item.expr.try_as_col().and_then(|column| self.provenance.null_extended.get(&column.name));
            qualifier == Some(&item.qualifier)
        };
        if is_table && items.iter().any(is_null_extended) && items.len() < scope.input().len() {
            let table = star.qualifier.join(".");
            let message =
                format!("count({table}.*) is unclear after an outer join: write count(*), or count a key of {table}");
            return Err(self.error(at, "INVALID_USAGE_OF_STAR_WITH_TABLE_IDENTIFIER_IN_COUNT", message));
        }
        Ok(is_table)
    }

    /// The items without the columns, or the fields of columns, that have these names.
    pub(super) fn except(&mut self, at: NodeId, items: Vec<NamedExpr>, names: &[&[String]]) -> Result<Vec<NamedExpr>> {
        let mut paths: Vec<Vec<&[String]>> = vec![Vec::new(); items.len()];
        for &name in names {
            let is_meant = |item: &NamedExpr, qualifiers: usize| {
                same_name(&item.name, &name[qualifiers]) && has_qualifier(&item.qualifier, &name[..qualifiers])
            };
            let Some(qualifiers) = (0..name.len()).rfind(|count| items.iter().any(|item| is_meant(item, *count)))
            else {
                let listed = |item: &NamedExpr| Attribute::new(Column::new_unqualified(""), &item.name);
                return Err(self.unresolved_column(at, name, &items.iter().map(listed).collect::<Vec<_>>()));
            };
            for (_, paths) in items.iter().zip(&mut paths).filter(|(item, _)| is_meant(item, qualifiers)) {
                paths.push(&name[qualifiers + 1..]);
            }
        }
        let mut kept = Vec::with_capacity(items.len());
        for (item, paths) in items.into_iter().zip(paths) {
            if paths.is_empty() {
                kept.push(item);
            } else if paths.iter().all(|path| !path.is_empty()) {
                let fields = self.fields_of_struct(at, &item)?;
                let fields = self.except(at, fields, &paths)?;
                let arguments: Vec<Expr> =
                    fields.into_iter().flat_map(|field| [lit(&*field.name), field.expr]).collect();
                kept.push(NamedExpr::new(self.function(at, "named_struct", arguments)?, &item.name));
            } else if paths.len() > 1 {
                let message = format!("EXCEPT has the column '{}' twice", item.name);
                return Err(self.error(at, "EXCEPT_OVERLAPPING_COLUMNS", message));
            }
        }
        Ok(kept)
    }

    /// `df["*"]`: what is left of the columns of the nearest occurrence of the data frame.
    fn frame_star(&self, frame: FrameId, input: &[Attribute]) -> Option<Vec<NamedExpr>> {
        let current = |attribute: &Attribute| {
            let mut ids = self.provenance.lineage(&attribute.column);
            ids.find_map(|id| input.iter().find(|other| other.column.name == *id)).map(NamedExpr::from)
        };
        let occurrences = self.provenance.frames.get(&frame)?.iter().filter(|found| !found.attributes.is_empty());
        let occurrences = occurrences.map(|occurrence| {
            let visible = occurrence.attributes.iter().filter(|attribute| attribute.is_visible());
            (occurrence.depth, visible.filter_map(current).collect::<Vec<_>>())
        });
        occurrences.min_by_key(|(depth, items)| (items.is_empty(), *depth)).map(|(_, items)| items)
    }

    /// The columns of a table, or the fields of a struct.
    fn qualified_star(&mut self, at: ExprId, star: &ast::Star, scope: &Scope) -> Result<Vec<NamedExpr>> {
        let of_table = |resolver: &Self, attributes: &[Attribute]| -> Vec<NamedExpr> {
            let is_meant = |attribute: &&Attribute| resolver.is_qualified_by(&attribute.qualifier, &star.qualifier);
            attributes.iter().filter(is_meant).map(NamedExpr::from).collect()
        };
        let mut is_outer = false;
        for layer in scope.layers() {
            is_outer |= matches!(layer, Layer::Boundary);
            let Layer::Columns(attributes) = layer else { continue };
            let mut items = of_table(self, attributes);
            if items.is_empty() && self.match_attribute(at.into(), &star.qualifier, attributes)?.is_some() {
                break;
            }
            if items.is_empty() {
                items = of_table(self, &self.with_former_qualifiers(attributes));
            }
            for item in items.iter_mut().filter(|_| is_outer) {
                item.expr = self.as_outer_reference(std::mem::take(&mut item.expr))?;
            }
            if !items.is_empty() {
                return Ok(items);
            }
        }
        if matches!(star.qualifier.as_slice(), [alias] if self.is_default_alias(alias, scope)) {
            return self.star(at, &ast::Star::default(), scope);
        }
        let value = self.column(at, &star.qualifier, star.frame, scope)?;
        self.fields_of_struct(at.into(), &value)
    }

    fn fields_of_struct(&mut self, at: NodeId, value: &NamedExpr) -> Result<Vec<NamedExpr>> {
        let data_type = self.data_type(&value.expr)?;
        let DataType::Struct(fields) = &data_type else {
            let message = format!("'{}' has no fields: expected a struct, found {}", value.name, sql_type(&data_type));
            return Err(self.error(at, "CANNOT_RESOLVE_STAR_EXPAND", message));
        };
        let mut items = Vec::with_capacity(fields.len());
        for field in fields {
            items.push(NamedExpr::new(self.extract(at, value.expr.clone(), lit(field.name().as_str()))?, field.name()));
        }
        Ok(items)
    }
}

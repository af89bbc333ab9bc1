//! The types and names of the columns of tables, aliases, recursions and the answer. Pure.

use arrow::datatypes::{DataType, FieldRef};
use datafusion::error::Result;
use datafusion::functions::core::expr_fn::named_struct;
use datafusion::logical_expr::{Expr, lit, when};
use lake_engine_pg_functions::{self as kernels, Conversion, MULTIDIMENSIONAL, arrow_type, pg_type};
use lake_pg_values::{Type, common_type};
use lake_syntax::{self as ast, ExprId, NodeId, PlanId};

use super::typed::Typed;
use crate::postgres::declared_type;
use crate::resolver::relation::{Attribute, Relation};
use crate::resolver::scope::Scope;
use crate::resolver::state::Resolver;

impl Resolver<'_> {
    /// Gives the strings of a table the type that their column declares, such as `jsonb`.
    pub(in crate::resolver) fn with_declared_types(&mut self, at: PlanId, rows: Relation) -> Result<Relation> {
        self.map_columns(rows, |resolver, attribute| {
            let field = resolver.field(&attribute.expr())?;
            let declared = declared_type(&field).filter(|own| Some(own) != pg_type(field.data_type()).as_ref());
            declared.map(|own| resolver.convert(at.into(), resolver.typed(attribute.expr())?, &own)).transpose()
        })
    }

    /// The columns as clients get them. An object of the catalogue has its name beside its id.
    pub(in crate::resolver) fn answer_columns(&mut self, at: PlanId, rows: Relation) -> Result<Relation> {
        self.map_columns(rows, |resolver, attribute| {
            let (at, value) = (NodeId::from(at), resolver.typed(attribute.expr())?);
            match value.data_type() {
                Type::Numeric if resolver.postgres.unconstrained.contains(&attribute.column.name) => {
                    resolver.with_layout(value, &arrow_type(&Type::Numeric)).map(Some)
                }
                // Clients get a struct with other names of fields as `jsonb`.
                Type::Record(fields) if resolver.postgres.row_columns.contains(&attribute.column.name) => {
                    let fields = fields.into_iter().zip(1..).map(|((_, own), number)| (format!("f{number}"), own));
                    let record = arrow_type(&Type::Record(fields.collect()));
                    let row = kernels::cast(value.expr, &record, Conversion::default(), &resolver.dialect.time_zone)?;
                    Ok(Some(Typed::new(row, record)))
                }
                object @ Type::Object(_) => {
                    let (id, name) =
                        (resolver.convert(at, value.clone(), &Type::Int4)?, resolver.object_name(at, value)?);
                    let both =
                        named_struct(vec![lit(format!("pg:{}", object.name())), id.expr, lit("name"), name.expr]);
                    resolver.typed(when(attribute.expr().is_not_null(), both).end()?).map(Some)
                }
                _ => Ok(None),
            }
        })
    }

    /// Whether a column of the answer is an array of several dimensions. The nested lists of a table may have rows of different
    /// lengths, and reach clients as `jsonb`. So do all of a query that reads such a table.
    pub(in crate::resolver) fn is_multidimensional(&self, attribute: &Attribute) -> Result<bool> {
        let is_ragged =
            |field: &FieldRef| has_nested_list(field.data_type()) && !field.metadata().contains_key(MULTIDIMENSIONAL);
        Ok(is_nested_list(&self.data_type(&attribute.expr())?)
            && !self.tables.values().any(|table| table.schema().fields().iter().any(is_ragged)))
    }

    /// The first rows of a recursion, with types that also hold the later ones.
    pub(in crate::resolver) fn widen_anchor(&mut self, at: PlanId, rows: Relation) -> Result<Relation> {
        self.map_columns(rows, |resolver, attribute| {
            let value = resolver.typed(attribute.expr())?;
            let own = Some(value.data_type()).filter(|own| *own != Type::Unknown).unwrap_or(Type::Text);
            let is_narrow = own != Type::Any && value.arrow != arrow_type(&own);
            is_narrow.then(|| resolver.convert_to_layout(at.into(), value, &arrow_type(&own))).transpose()
        })
    }

    /// Whether the later rows of a recursion fit the type of the first.
    pub(in crate::resolver) fn fits_anchor(&self, [first, later]: &[DataType; 2]) -> bool {
        pg_type(first)
            .zip(pg_type(later))
            .is_none_or(|(first, later)| common_type(&[first.clone(), later]) == Some(first))
    }

    fn map_columns(
        &mut self,
        rows: Relation,
        change: impl Fn(&Self, &Attribute) -> Result<Option<Typed>>,
    ) -> Result<Relation> {
        let changes = rows.attributes.iter().map(|attribute| change(self, attribute)).collect::<Result<Vec<_>>>()?;
        if changes.iter().all(Option::is_none) {
            return Ok(rows);
        }
        let mut items = rows.items();
        for (item, changed) in items.iter_mut().zip(changes) {
            item.expr = changed.map_or_else(|| std::mem::take(&mut item.expr), |changed| changed.expr);
        }
        self.replace_columns(rows, items)
    }

    /// Notes what the type of a new column does not say. `item` is its value as it is written.
    pub(in crate::resolver) fn note_column(&mut self, column: &str, mut item: ExprId, is_constant: bool) {
        let tree = self.tree;
        while let ast::Expr::Alias { value, .. } = tree[item] {
            item = value;
        }
        if self.postgres.row_names.contains(&item) {
            self.postgres.row_columns.insert(column.to_owned());
        }
        let is_unconstrained = match &tree[item] {
            ast::Expr::Literal(ast::Literal::String(_)) => {
                self.postgres.untyped.insert(column.to_owned());
                false
            }
            ast::Expr::Cast { data_type: ast::DataType::Named(named), .. } => named.modifiers.is_empty(),
            ast::Expr::Cast { .. } => false,
            _ => is_constant,
        };
        if is_unconstrained {
            self.postgres.unconstrained.insert(column.to_owned());
        }
    }

    /// The names of an alias for the attributes from `first` on. It may name only the first ones, and it names the only column of a
    /// function.
    pub(in crate::resolver) fn alias_names(
        &mut self,
        attributes: &[Attribute],
        name: Option<&str>,
        columns: &[String],
    ) -> (Vec<String>, bool) {
        let mut names = columns.to_vec();
        for attribute in attributes {
            self.postgres.row_markers.remove(&attribute.column.name);
            self.postgres.scalar_relations.remove(&attribute.column.name);
        }
        let is_renamed = attributes.first().and_then(|first| self.postgres.function_columns.remove(&first.column.name));
        if let (Some(true), Some(name), true) = (is_renamed, name, names.is_empty()) {
            names.push(name.to_owned());
        }
        if !names.is_empty() {
            names.extend(attributes.iter().skip(names.len()).map(|attribute| attribute.name.to_string()));
        }
        (names, is_renamed.is_some())
    }

    /// The number after LIMIT or OFFSET.
    pub(in crate::resolver) fn limit_value(&mut self, id: ExprId, outer: &Scope) -> Result<Expr> {
        let value = self.typed_expression(id, outer)?;
        let is_number = value.data_type().is_number() || value.data_type() == Type::Unknown;
        Ok(if is_number { self.convert(id.into(), value, &Type::Int8)? } else { value }.expr)
    }
}

fn is_nested_list(of: &DataType) -> bool {
    matches!(of, DataType::List(item) if matches!(item.data_type(), DataType::List(_)))
}

fn has_nested_list(of: &DataType) -> bool {
    match of {
        DataType::List(item) | DataType::Map(item, _) => is_nested_list(of) || has_nested_list(item.data_type()),
        DataType::Struct(fields) => fields.iter().any(|field| has_nested_list(field.data_type())),
        _ => false,
    }
}

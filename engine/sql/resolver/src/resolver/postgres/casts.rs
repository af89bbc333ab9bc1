//! Casts, written and implicit. Pure.

use std::sync::Arc;

use arrow::compute::can_cast_types;
use arrow::datatypes::{DataType, Field};
use datafusion::error::Result;
use datafusion::logical_expr::expr::Placeholder;
use datafusion::logical_expr::{Expr, try_cast};
use lake_engine_pg_functions::{self as kernels, Conversion, arrow_type, is_wrapped, pg_type, to_scalar};
use lake_pg_values::{Modifier, Type, coercion};
use lake_syntax::{self as ast, ExprId, NodeId};

use super::decimals::{self, Digits};
use super::kernels::constant;
use super::typed::Typed;
use crate::resolver::scope::Scope;
use crate::resolver::state::Resolver;

impl Resolver<'_> {
    pub(super) fn cast_expression(
        &mut self,
        at: NodeId,
        id: ExprId,
        (written, is_try): (&ast::DataType, bool),
        scope: &Scope,
    ) -> Result<Typed> {
        let tree = self.tree;
        let Some((to, modifier)) = self.written_type(at, written)? else {
            let (value, to) = (self.typed_expression(id, scope)?, self.arrow_type(at, written)?);
            if is_try && !is_wrapped(&value.arrow) {
                return Ok(Typed::new(try_cast(value.into_argument(), to.clone()), to));
            }
            return self.convert_to_layout(at, value, &to);
        };
        let value = match &tree[id] {
            ast::Expr::Call(call) if call.name == "array" && to.element().is_some() => {
                self.array_constructor(at, &call.arguments, Some(to.innermost()), scope)?
            }
            _ => self.typed_expression(id, scope)?,
        };
        self.convert_with(at, value, &to, Conversion { modifier, is_try })
    }

    /// The value with a type of Arrow, for the parts of the resolver that all dialects share.
    pub(in crate::resolver) fn postgres_cast(&self, at: NodeId, value: Expr, to: &DataType) -> Result<Expr> {
        Ok(self.convert_to_layout(at, self.typed(value)?, to)?.into_argument())
    }

    pub(super) fn convert(&self, at: NodeId, value: Typed, to: &Type) -> Result<Typed> {
        self.convert_with(at, value, to, Conversion::default())
    }

    /// With exactly this type of Arrow.
    pub(super) fn convert_to_layout(&self, at: NodeId, value: Typed, to: &DataType) -> Result<Typed> {
        let from = value.data_type();
        match pg_type(to) {
            _ if value.arrow == *to && from != Type::Unknown => Ok(value),
            Some(wanted) if wanted != Type::Unknown && coercion(&from, &wanted).is_some() => {
                let value = self.convert(at, value, &wanted)?;
                self.with_layout(value, to)
            }
            _ if can_cast_types(&value.arrow, to) && !is_wrapped(&value.arrow) => Ok(value.relayout(to)),
            wanted => {
                Err(self.error(at, "42846", format!("cannot cast type {from} to {}", wanted.unwrap_or(Type::Any))))
            }
        }
    }

    /// Another type of Arrow for the same type of PostgreSQL.
    pub(super) fn with_layout(&self, value: Typed, to: &DataType) -> Result<Typed> {
        if value.arrow == *to {
            return Ok(value);
        }
        if let Some(scalar) = value.value().and_then(|constant| to_scalar(constant, to).ok()) {
            return Ok(Typed::constant(scalar));
        }
        let is_lossless = match (Digits::from_type(&value.arrow), Digits::from_type(to)) {
            (Some(from), Some(to)) => from.wider(to) == to,
            _ => !value.arrow.is_nested() && !to.is_nested() && !to.is_decimal(),
        };
        if is_lossless { Ok(value.relayout(to)) } else { self.cast_kernel(value, to, Conversion::default()) }
    }

    pub(super) fn convert_with(&self, at: NodeId, value: Typed, to: &Type, conversion: Conversion) -> Result<Typed> {
        let value = self.type_parameter(value, to);
        let from = value.data_type();
        let to = &with_dimensions(to, &value);
        match (&from, to) {
            (_, Type::Unknown) => return Ok(value),
            (Type::Unknown | Type::Text | Type::Char, Type::Object(_)) if !value.is_null() => {
                return self.object_by_name(at, value, to);
            }
            (Type::Object(_), Type::Text | Type::Char) => {
                let name = self.object_name(at, value)?;
                return self.convert_with(at, name, to, conversion);
            }
            _ if from == *to && conversion.modifier.is_none() => return self.with_usual_layout(value, to),
            (Type::Record(_) | Type::Any, Type::Json | Type::Jsonb) => {
                return self.builtin(at, &format!("to_{}", to.name()), vec![value]);
            }
            _ => {}
        }
        let layout = layout(&from, to, conversion.modifier);
        if coercion(&from, to).is_none() {
            // DataFusion has more casts, such as that of a timestamp to a number.
            if !value.arrow.is_nested() && !layout.is_nested() && can_cast_types(&value.arrow, &layout) {
                if conversion.is_try {
                    return Ok(Typed::new(try_cast(value.into_argument(), layout.clone()), layout));
                }
                return Ok(value.relayout(&layout));
            }
            return Err(self.error(at, "42846", format!("cannot cast type {from} to {to}")));
        }
        if let Some(given) = value.value() {
            let is_exact = *to == Type::Numeric && conversion.modifier.is_none() && !given.is_null();
            let settings = if from == Type::Unknown { self.literal_settings()? } else { self.settings()? };
            let cast = lake_pg_values::cast(&given, to, conversion.modifier, &settings);
            match cast.map(|cast| constant(cast, &if is_exact { arrow_type(to) } else { layout.clone() })) {
                Ok(Ok(constant)) => return Ok(constant),
                Err(error) if from == Type::Unknown && !conversion.is_try => return Err(self.value_error(at, &error)),
                _ => {}
            }
        }
        let is_widened = match (&from, to) {
            (Type::Int2, Type::Int4) | (Type::Float4, Type::Float8) => true,
            (Type::Int2 | Type::Int4 | Type::Int8, Type::Int8 | Type::Numeric | Type::Float8) => true,
            _ => value.arrow.is_null(),
        };
        if is_widened && conversion.modifier.is_none() {
            return Ok(value.relayout(&layout));
        }
        self.cast_kernel(value, &layout, conversion)
    }

    fn cast_kernel(&self, value: Typed, to: &DataType, conversion: Conversion) -> Result<Typed> {
        Ok(Typed::new(kernels::cast(value.into_argument(), to, conversion, &self.dialect.time_zone)?, to.clone()))
    }

    /// Tables and DataFusion's functions have types that operators here do not take, such as unsigned integers.
    fn with_usual_layout(&self, value: Typed, of: &Type) -> Result<Typed> {
        match &value.arrow {
            DataType::Utf8View | DataType::BinaryView | DataType::Decimal128(_, 0..) | DataType::List(_) => Ok(value),
            DataType::UInt64 => Ok(value.relayout(&DataType::Decimal128(20, 0))),
            _ if matches!(of, Type::Record(_) | Type::Any) => Ok(value),
            _ => self.with_layout(value, &arrow_type(of)),
        }
    }

    pub(super) fn parameter(&self, name: &str) -> Typed {
        let known = self.postgres.parameters.borrow().get(name).cloned();
        let field = known.clone().map(|own| Arc::new(Field::new("", own, true)));
        Typed::new(
            Expr::Placeholder(Placeholder::new_with_field(name.to_owned(), field)),
            known.unwrap_or(DataType::Null),
        )
    }

    /// Gives an untyped parameter the type. Clients send an object of the catalogue by its name.
    fn type_parameter(&self, value: Typed, to: &Type) -> Typed {
        let Expr::Placeholder(Placeholder { id, field: None }) = &value.expr else { return value };
        if *to != Type::Unknown {
            let own = if matches!(to, Type::Object(_)) { DataType::Utf8 } else { arrow_type(to) };
            self.postgres.parameters.borrow_mut().entry(id.clone()).or_insert(own);
        }
        self.parameter(id)
    }

    fn object_by_name(&self, at: NodeId, name: Typed, to: &Type) -> Result<Typed> {
        let name = self.convert(at, name, &Type::Text)?;
        name.check_copies(2)?;
        let id = self.catalog_function(at, &format!("to_{}", to.name()), name.clone())?;
        let id = self.convert(at, id, &Type::Int4)?;
        self.builtin_as(at, "_found", vec![id, name, Typed::constant(to.name())], Some(arrow_type(to)))
    }

    pub(super) fn object_name(&self, at: NodeId, object: Typed) -> Result<Typed> {
        let function = format!("{}_text", object.data_type().name());
        self.catalog_function(at, &function, self.convert(at, object, &Type::Int4)?)
    }

    fn catalog_function(&self, at: NodeId, name: &str, argument: Typed) -> Result<Typed> {
        let Some(function) = self.session.scalar_functions().get(name) else {
            return Err(
                self.unsupported(at, "objects of the catalog cannot be named in a view: name them in the query")
            );
        };
        self.typed(function.call(vec![argument.into_argument()]))
    }
}

/// PostgreSQL's types do not say how many dimensions an array has, and Arrow's do.
fn with_dimensions(to: &Type, value: &Typed) -> Type {
    let dimensions = match value.string() {
        Some("{}") => 0,
        Some(text) => text.chars().filter(|letter| !letter.is_whitespace()).take_while(|letter| *letter == '{').count(),
        None => value.data_type().dimensions(),
    };
    if to.element().is_none() || dimensions == 0 {
        return to.clone();
    }
    (0..dimensions.min(MAX_DIMENSIONS)).fold(to.innermost().clone(), |element, _| element.array())
}

const MAX_DIMENSIONS: usize = 6;

fn layout(from: &Type, to: &Type, modifier: Option<Modifier>) -> DataType {
    match (to, modifier) {
        (Type::Array(element), Some(_)) => DataType::new_list(layout(&Type::Unknown, element, modifier), true),
        (Type::Numeric, Some(Modifier::Numeric { precision, scale })) => {
            decimals::declared(precision, scale).unwrap_or_else(|| arrow_type(to))
        }
        (Type::Numeric, None) if from.is_integer() => decimals::for_integer(from),
        _ => arrow_type(to),
    }
}

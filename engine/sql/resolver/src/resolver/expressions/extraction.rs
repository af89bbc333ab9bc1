//! Fields of structs, items of arrays, values of maps and paths of variants. Pure.

use arrow::datatypes::{DataType, Fields};
use datafusion::error::Result;
use datafusion::functions::core::expr_fn::get_field;
use datafusion::logical_expr::{Expr, lit};
use lake_engine_base::sql_type::sql_type;
use lake_engine_functions::variant_type;
use lake_syntax::{ExprId, NodeId};

use super::nested_intervals::has_nested_intervals;
use super::operand::OnError;
use crate::resolver::scope::Scope;
use crate::resolver::state::{Resolver, same_name};

impl Resolver<'_> {
    /// `value[key]` and `value.key`.
    pub(in crate::resolver) fn extract(&mut self, at: NodeId, value: Expr, key: Expr) -> Result<Expr> {
        let data_type = self.data_type(&value)?;
        let part = self.extraction(at, value, &data_type, key)?;
        if !has_nested_intervals(&data_type) {
            return Ok(part);
        }
        let part_type = self.data_type(&part)?;
        self.keep_units(part, &part_type)
    }

    fn extraction(&mut self, at: NodeId, value: Expr, data_type: &DataType, key: Expr) -> Result<Expr> {
        let key_type = match data_type {
            DataType::Null => return Ok(value),
            DataType::Struct(fields) => return Ok(get_field(value, self.struct_field_name(at, fields, &key)?)),
            DataType::Map(entries, _) => match entries.data_type() {
                DataType::Struct(sides) => sides.first().map(|keys| keys.data_type().clone()),
                _ => None,
            },
            DataType::List(item) | DataType::LargeList(item) | DataType::FixedSizeList(item, _) => {
                if let DataType::Struct(fields) = item.data_type()
                    && matches!(&key, Expr::Literal(name, _) if name.data_type().is_string())
                {
                    return self.kernel("get_fields", vec![value, lit(self.struct_field_name(at, fields, &key)?)]);
                }
                let is_name = matches!(&key, Expr::Literal(name, _) if name.data_type().is_string() && name.cast_to(&DataType::Int32).is_err());
                (!is_name).then_some(DataType::Int32)
            }
            _ => None,
        };
        let Some(key_type) = key_type else {
            let part = if let Expr::Literal(name, _) = &key { format!("field '{name}'") } else { "items".to_owned() };
            let message = format!("a value of the type {} has no {part}", sql_type(data_type));
            return Err(self.error(at, "INVALID_EXTRACT_BASE_FIELD_TYPE", message));
        };
        let key = self.cast(at, key, &key_type)?;
        self.kernel(if self.on_error() == OnError::Fail { "get_item" } else { "get" }, vec![value, key])
    }

    /// The name as the struct spells it.
    fn struct_field_name(&self, at: NodeId, fields: &Fields, key: &Expr) -> Result<String> {
        let key = self.evaluate(key)?;
        let Some(name) = key.as_ref().and_then(|key| key.try_as_str().flatten()) else {
            let message = "the name of a field must be a constant, such as 'city'";
            return Err(self.error(at, "INVALID_EXTRACT_FIELD_TYPE", message));
        };
        let names = || fields.iter().map(|field| field.name().as_str());
        if let Some(found) = names().find(|own| *own == name).or_else(|| names().find(|own| same_name(own, name))) {
            return Ok(found.to_owned());
        }
        let hint = match lake_job::closest(name, names()) {
            Some(nearest) => format!("did you mean '{nearest}'?"),
            None => format!("it has {}", names().collect::<Vec<_>>().join(", ")),
        };
        Err(self.error(at, "FIELD_NOT_FOUND", format!("the struct has no field '{name}'; {hint}")))
    }

    pub(super) fn variant_path(&mut self, at: NodeId, id: ExprId, path: &str, scope: &Scope) -> Result<Expr> {
        let value = self.expression(id, scope)?;
        let data_type = self.data_type(&value)?;
        if data_type == variant_type() || data_type.is_null() {
            return self.kernel("variant_get", vec![value, lit(path)]);
        }
        // As in Databricks.
        if data_type.is_string() {
            return self.kernel("get_json_object", vec![value, lit(path)]);
        }
        let message = format!("a path after ':' needs a variant or JSON in a string, found {}", sql_type(&data_type));
        Err(self.error(at, "COLUMN_IS_NOT_VARIANT_TYPE", message))
    }

    pub(super) fn update_field(
        &mut self,
        at: NodeId,
        value: ExprId,
        path: &[String],
        replacement: Option<ExprId>,
        scope: &Scope,
    ) -> Result<Expr> {
        let mut arguments = vec![self.expression(value, scope)?];
        arguments.extend(replacement.map(|replacement| self.expression(replacement, scope)).transpose()?);
        arguments.extend(path.iter().map(|name| lit(name.as_str())));
        self.function(at, if replacement.is_some() { "with_field" } else { "drop_field" }, arguments)
    }
}

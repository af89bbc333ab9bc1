//! The types that a query may name. Pure.

use arrow::datatypes::{DECIMAL256_MAX_PRECISION, DataType, Field, TimeUnit};
use datafusion::error::Result;
use lake_engine_functions::arrow_type;
use lake_engine_functions::interval_units::{Units, field_with_units};
use lake_syntax::{self as ast, NodeId};

use crate::resolver::state::Resolver;

pub(super) const TIME: DataType = DataType::Time64(TimeUnit::Nanosecond);

impl Resolver<'_> {
    pub(in crate::resolver) fn arrow_type(&self, at: NodeId, data_type: &ast::DataType) -> Result<DataType> {
        Ok(self.arrow_field(at, data_type)?.data_type().clone())
    }

    /// The type with the units of its intervals.
    pub(super) fn arrow_field(&self, at: NodeId, written: &ast::DataType) -> Result<Field> {
        let has_views = self.session.config_options().sql_parser.map_string_types_to_utf8view;
        let (string, mut units) = (if has_views { DataType::Utf8View } else { DataType::Utf8 }, Vec::new());
        let data_type = arrow_type(written, &string, &mut |part| {
            if let ast::DataType::Interval(Some(fields)) = part {
                units.push(Units::from(*fields));
            }
            self.check_written_type(at, part)
        })?;
        Ok(field_with_units(Field::new("", data_type, true), &units))
    }

    fn check_written_type(&self, at: NodeId, written: &ast::DataType) -> Result<()> {
        match written {
            ast::DataType::Decimal { precision, scale }
                if !(1..=DECIMAL256_MAX_PRECISION).contains(precision) || scale.unsigned_abs() > *precision =>
            {
                let message =
                    format!("there is no decimal({precision},{scale}): a decimal has 1 to 38 digits, with its scale");
                Err(self.error(at, "DECIMAL_PRECISION_EXCEEDS_MAX_PRECISION", message))
            }
            ast::DataType::String { collation: Some(name) } if !name.eq_ignore_ascii_case("UTF8_BINARY") => {
                Err(self
                    .unsupported(at, format!("COLLATE {name} is not supported in this type: write it after a string")))
            }
            ast::DataType::Geometry(_) | ast::DataType::Geography(_) => {
                let message =
                    "GEOMETRY and GEOGRAPHY are not supported as types: write st_geomfromwkb(st_asbinary(value))";
                Err(self.unsupported(at, message))
            }
            _ => Ok(()),
        }
    }
}

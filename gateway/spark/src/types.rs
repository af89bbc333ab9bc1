//! The types in Spark's messages, by their names in SQL. Pure.

use bytes::Bytes;
use lake_engine_base::field_metadata::{Metadata, with_children};
use lake_proto::Fault;
use lake_spark_proto::DataType;
use lake_spark_proto::data_type::{Kind, StructField};
use lake_syntax::{
    ColumnDefinition, ColumnType, CreateMode, CreateTable, Statement, StatementKind, Tree, parse_data_type, quote_name,
    quote_parts, quote_string,
};

use super::columns::VECTOR_CLASS;
use super::messages::decode;
use super::problem::{syntax_error, unsupported};

const MAX_DEPTH: usize = 50;

/// # Errors
/// `invalid-job` for a type that SQL does not have.
pub(super) fn type_name(data_type: &Bytes) -> Result<String, Fault> {
    nested_name(Some(data_type), 0)
}

/// A column of such a type.
pub(super) fn column_definition(name: String, data_type: &Bytes) -> Result<ColumnDefinition, Fault> {
    let written = type_name(data_type)?;
    let mut parsed = parse_data_type(&written).map_err(syntax_error)?;
    copy_field_options(data_type, &mut parsed)?;
    Ok(ColumnDefinition::new(name, ColumnType::Tree(parsed, written)))
}

/// The name of a type lacks what its structs say about NULL, and their comments.
fn copy_field_options(message: &Bytes, parsed: &mut lake_syntax::DataType) -> Result<(), Fault> {
    let message: DataType = decode(message)?;
    if let (Some(Kind::Struct(row)), lake_syntax::DataType::Struct(fields)) = (message.kind, parsed) {
        for (sent, field) in row.fields.into_iter().zip(fields) {
            field.is_nullable = sent.nullable;
            field.metadata = sent.metadata;
            copy_field_options(&sent.data_type.unwrap_or_default(), &mut field.data_type)?;
        }
    }
    Ok(())
}

/// The metadata of a field and of those within it. Its type must have passed [`type_name`], which limits the depth.
pub(super) fn packed_metadata(field: &StructField) -> Result<Metadata, Fault> {
    let (mut inner, mut children) = (field.data_type.clone(), Metadata::new());
    while let Some(message) = inner.take() {
        match decode::<DataType>(&message)?.kind {
            Some(Kind::Array(array)) => inner = array.element_type,
            Some(Kind::Map(map)) => inner = map.value_type,
            Some(Kind::Struct(row)) => {
                for child in row.fields {
                    let packed = Some(packed_metadata(&child)?).filter(|packed| !packed.is_empty());
                    children.extend(packed.map(|packed| (child.name, packed.into())));
                }
            }
            _ => {}
        }
    }
    let own = field.metadata.as_deref().and_then(|json| serde_json::from_str(json).ok());
    Ok(with_children(own.unwrap_or_default(), children))
}

/// Its description has the types, formulas and format, because settings are held against these.
pub(super) fn create_statement(table: CreateTable) -> Statement {
    let columns = table.columns.iter().map(|column| {
        let (ColumnType::Tree(_, data_type) | ColumnType::Version1(data_type)) = &column.data_type;
        let formula = column.generated.as_ref().map(|formula| format!(" GENERATED ALWAYS AS ({formula})"));
        format!("{} {data_type}{}", quote_name(&column.name), formula.unwrap_or_default())
    });
    let verb = if matches!(table.mode, CreateMode::Create | CreateMode::IfNotExists) { "CREATE" } else { "REPLACE" };
    let mut description =
        format!("{verb} TABLE {} ({})", quote_parts(&table.name), columns.collect::<Vec<_>>().join(", "));
    description.extend(table.format.iter().map(|format| format!(" USING {format}")));
    description.extend(table.location.iter().map(|location| format!(" LOCATION {}", quote_string(location))));
    Statement::new(StatementKind::CreateTable(Box::new(table)), Tree::default(), &description)
}

fn nested_name(data_type: Option<&Bytes>, depth: usize) -> Result<String, Fault> {
    let refusal = || unsupported("this type in a DataFrame", "use a type of SQL, at most 50 levels deep");
    let data_type: DataType = decode(data_type.filter(|_| depth < MAX_DEPTH).ok_or_else(refusal)?)?;
    let within = |part: &Option<Bytes>| nested_name(part.as_ref(), depth + 1);
    Ok(match data_type.kind.ok_or_else(refusal)? {
        Kind::Null(_) => "VOID".to_owned(),
        Kind::Boolean(_) => "BOOLEAN".to_owned(),
        Kind::Byte(_) => "TINYINT".to_owned(),
        Kind::Short(_) => "SMALLINT".to_owned(),
        Kind::Integer(_) => "INT".to_owned(),
        Kind::Long(_) => "BIGINT".to_owned(),
        Kind::Float(_) => "FLOAT".to_owned(),
        Kind::Double(_) => "DOUBLE".to_owned(),
        Kind::Decimal(number) => format!("DECIMAL({}, {})", number.precision.unwrap_or(10), number.scale.unwrap_or(0)),
        Kind::String(string) if !["", "UTF8_BINARY"].contains(&string.collation.as_str()) => {
            format!("STRING COLLATE {}", quote_name(&string.collation))
        }
        Kind::String(_) | Kind::VarChar(_) | Kind::Char(_) => "STRING".to_owned(),
        Kind::Binary(_) => "BINARY".to_owned(),
        Kind::Date(_) => "DATE".to_owned(),
        Kind::Time(time) => format!("TIME({})", time.precision.unwrap_or(6)),
        Kind::Timestamp(_) => "TIMESTAMP".to_owned(),
        Kind::TimestampNtz(_) => "TIMESTAMP_NTZ".to_owned(),
        Kind::CalendarInterval(_) => "INTERVAL".to_owned(),
        Kind::YearMonthInterval(own) => {
            interval(&["YEAR", "MONTH"], own.start_field, own.end_field).ok_or_else(refusal)?
        }
        Kind::DayTimeInterval(own) => {
            interval(&["DAY", "HOUR", "MINUTE", "SECOND"], own.start_field, own.end_field).ok_or_else(refusal)?
        }
        Kind::Variant(_) => "VARIANT".to_owned(),
        Kind::Array(array) => format!("ARRAY<{}>", within(&array.element_type)?),
        Kind::Map(map) => format!("MAP<{}, {}>", within(&map.key_type)?, within(&map.value_type)?),
        Kind::Struct(row) => {
            let mut fields = Vec::new();
            for field in &row.fields {
                fields.push(format!("{}: {}", quote_name(&field.name), within(&field.data_type)?));
            }
            format!("STRUCT<{}>", fields.join(", "))
        }
        Kind::Udt(udt) if udt.jvm_class.as_deref() == Some(VECTOR_CLASS) => within(&udt.sql_type)?,
        Kind::Unparsed(text) => text.data_type_string,
        _ => return Err(refusal()),
    })
}

fn interval(fields: &[&str], start: Option<i32>, end: Option<i32>) -> Option<String> {
    let field = |index: i32| fields.get(usize::try_from(index).ok()?);
    let (start, end) = (start.map_or(fields.first(), field)?, end.or(start).map_or(fields.last(), field)?);
    Some(if start == end { format!("INTERVAL {start}") } else { format!("INTERVAL {start} TO {end}") })
}

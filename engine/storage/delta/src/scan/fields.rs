//! Columns of data files as the table has them today. Pure.
//!
//! Tables with column mapping mode `id` promise nothing about the names in their files. And where the fields of a struct
//! have changed since a file was written, DataFusion does not always see which are the same.

use std::collections::{HashMap, HashSet};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, Field, FieldRef, Fields, Schema, SchemaRef};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::ColumnarValue;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr_adapter::{
    DefaultPhysicalExprAdapterFactory, PhysicalExprAdapter, PhysicalExprAdapterFactory,
};
use lake_engine_base::EngineError;
use parquet::arrow::is_virtual_column;

use crate::schema::columns::{FIELD_ID, FILE_NAMES};
use crate::schema::fit::{fit, place_of};
use crate::schema::rename::retype;

/// Makes adapters between the columns of a file and those of the table.
#[derive(Debug)]
pub(super) struct FileFields {
    /// Whether a column is looked up by its id, whatever the file calls it.
    pub(super) by_id: bool,
}

impl PhysicalExprAdapterFactory for FileFields {
    fn create(&self, table: SchemaRef, file: SchemaRef) -> Result<Arc<dyn PhysicalExprAdapter>> {
        let other_case = if self.by_id { HashMap::new() } else { names_in_other_case(&table, &file) };
        if !self.by_id
            && other_case.is_empty()
            && !table.fields().iter().any(|field| field.data_type().is_nested() || field.data_type().is_temporal())
        {
            return DefaultPhysicalExprAdapterFactory.create(table, file);
        }
        let mut columns = HashMap::new();
        let mut shown: Vec<FieldRef> = Vec::with_capacity(file.fields().len());
        for field in file.fields() {
            // What the reader adds itself, such as numbers of rows, has no id.
            let is_by_id = self.by_id && !is_virtual_column(field);
            let named = if is_by_id { named_by_id(field, table.fields()) } else { named_by_case(field, &other_case) };
            let known = table.fields().find(named.name()).map(|(_, known)| known.data_type());
            let kind = known.filter(|known| is_cast_wrongly(named.data_type(), known)).unwrap_or(named.data_type());
            let names = (kind != field.data_type()).then(|| named.data_type().clone());
            let column = FileColumn { name: field.name().clone(), names, kind: kind.clone() };
            columns.insert(named.name().clone(), column);
            shown.push(Arc::new(named.as_ref().clone().with_data_type(kind.clone())));
        }
        let shown = Arc::new(Schema::new_with_metadata(shown, file.metadata().clone()));
        let inner = DefaultPhysicalExprAdapterFactory.create(table, shown)?;
        Ok(Arc::new(Adapter { inner, columns }))
    }
}

/// The table's names by those of the file, where they differ in case alone. Delta's `CONVERT` takes such columns for one.
fn names_in_other_case(table: &Schema, file: &Schema) -> HashMap<String, String> {
    let stored: HashSet<&String> = file.fields().iter().map(|field| field.name()).collect();
    let missing = table.fields().iter().map(|field| field.name()).filter(|name| !stored.contains(name));
    let pairs =
        missing.filter_map(|name| Some((file.field(place_of(file.fields(), name)?).name().clone(), name.clone())));
    pairs.filter(|(stored, _)| table.fields().find(stored).is_none()).collect()
}

fn named_by_case(field: &FieldRef, names: &HashMap<String, String>) -> FieldRef {
    names.get(field.name()).map_or_else(|| field.clone(), |name| Arc::new(field.as_ref().clone().with_name(name)))
}

/// Whether DataFusion would cast such a column wrongly or not at all: inside maps it takes fields of structs by their
/// places, a struct of which no field is left it refuses, and a field whose name has another case it takes for missing.
/// Beside timestamps of a coarser unit it cuts the constants of conditions.
fn is_cast_wrongly(file: &DataType, table: &DataType) -> bool {
    match (file, table) {
        (DataType::Timestamp(file, _), DataType::Timestamp(table, _)) => file < table,
        (DataType::Map(_, _), DataType::Map(_, _)) => file != table,
        (DataType::List(file), DataType::List(table)) => is_cast_wrongly(file.data_type(), table.data_type()),
        (DataType::Struct(fields), DataType::Struct(known)) => {
            let pairs = known.iter().filter_map(|known| Some((fields.find(known.name())?.1, known)));
            let pairs: Vec<(&FieldRef, &FieldRef)> = pairs.collect();
            let found = known.iter().filter(|known| place_of(fields, known.name()).is_some()).count();
            pairs.is_empty()
                || pairs.len() < found
                || pairs.iter().any(|(file, table)| is_cast_wrongly(file.data_type(), table.data_type()))
        }
        _ => false,
    }
}

/// The file's field under the name of the table's field of the same id. A field that the table does not know gets a
/// name that no column has, so that it is not taken for one of the same name. What a change file says of its rows has no id, nor
/// has the column that we read it by.
fn named_by_id(field: &Field, table: &Fields) -> FieldRef {
    let same = |other: &&FieldRef| match (id(field), file_names(other)) {
        (None, Some(names)) => names.split('\0').any(|name| name == field.name()),
        (found, _) => id(other) == found && (found.is_some() || other.name() == field.name()),
    };
    Arc::new(match table.iter().find(same) {
        Some(known) => {
            field.clone().with_name(known.name()).with_data_type(named_inside(field.data_type(), known.data_type()))
        }
        None => field.clone().with_name(format!("\u{0}{}", field.name())),
    })
}

/// The file's type with the table's names for the fields of its structs. Those of files that number only their columns
/// keep their names.
fn named_inside(file: &DataType, table: &DataType) -> DataType {
    let element = |file: &FieldRef, table: &FieldRef| {
        Arc::new(file.as_ref().clone().with_data_type(named_inside(file.data_type(), table.data_type())))
    };
    match (file, table) {
        (DataType::Struct(fields), DataType::Struct(known))
            if fields.iter().any(|field| id(field).is_some())
                || known.iter().any(|field| file_names(field).is_some()) =>
        {
            DataType::Struct(fields.iter().map(|field| named_by_id(field, known)).collect())
        }
        (DataType::List(file), DataType::List(table)) => DataType::List(element(file, table)),
        (DataType::Map(entries, sorted), DataType::Map(known, _)) => {
            let (DataType::Struct(pair), DataType::Struct(known)) = (entries.data_type(), known.data_type()) else {
                return file.clone();
            };
            let pair: Fields = pair.iter().zip(known).map(|(file, table)| element(file, table)).collect();
            DataType::Map(Arc::new(entries.as_ref().clone().with_data_type(DataType::Struct(pair))), *sorted)
        }
        _ => file.clone(),
    }
}

fn id(field: &Field) -> Option<&String> {
    field.metadata().get(FIELD_ID)
}

fn file_names(field: &Field) -> Option<&String> {
    field.metadata().get(FILE_NAMES)
}

/// A column of a file.
#[derive(Debug)]
struct FileColumn {
    name: String,
    /// Its type in the file with the table's names of fields, when it is read as another type than that in the file.
    names: Option<DataType>,
    /// The type that it is read as.
    kind: DataType,
}

#[derive(Debug)]
struct Adapter {
    inner: Arc<dyn PhysicalExprAdapter>,
    /// By the names that they were shown to `inner` under.
    columns: HashMap<String, FileColumn>,
}

impl PhysicalExprAdapter for Adapter {
    fn rewrite(&self, expression: Arc<dyn PhysicalExpr>) -> Result<Arc<dyn PhysicalExpr>> {
        let adapted = self.inner.rewrite(expression)?;
        let restored = adapted.transform(|node| {
            let Some(column) = node.downcast_ref::<Column>() else { return Ok(Transformed::no(node)) };
            let Some(FileColumn { name, names, kind }) = self.columns.get(column.name()) else {
                return Ok(Transformed::no(node));
            };
            let found: Arc<dyn PhysicalExpr> = Arc::new(Column::new(name, column.index()));
            Ok(Transformed::yes(match names {
                Some(names) => Arc::new(Fitted { column: found, names: names.clone(), kind: kind.clone() }),
                None => found,
            }))
        })?;
        Ok(restored.data)
    }
}

/// A column of a file with the nested fields that the table has. Made where a file is read, so it never travels.
#[derive(Debug, Eq)]
struct Fitted {
    column: Arc<dyn PhysicalExpr>,
    /// The file's type with the table's names.
    names: DataType,
    kind: DataType,
}

impl PartialEq for Fitted {
    fn eq(&self, other: &Self) -> bool {
        self.column.eq(&other.column) && self.names == other.names && self.kind == other.kind
    }
}

impl Hash for Fitted {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.column.hash(state);
        self.names.hash(state);
        self.kind.hash(state);
    }
}

impl fmt::Display for Fitted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "fitted({})", self.column)
    }
}

impl PhysicalExpr for Fitted {
    fn data_type(&self, _: &Schema) -> Result<DataType> {
        Ok(self.kind.clone())
    }

    fn nullable(&self, input: &Schema) -> Result<bool> {
        self.column.nullable(input)
    }

    fn evaluate(&self, batch: &RecordBatch) -> Result<ColumnarValue> {
        let column = self.column.evaluate(batch)?.into_array(batch.num_rows())?;
        let column = retype(&column, &self.names)?;
        let name = self.column.downcast_ref::<Column>().map_or("", Column::name);
        Ok(ColumnarValue::Array(fit(&column, &self.kind, name)?))
    }

    fn children(&self) -> Vec<&Arc<dyn PhysicalExpr>> {
        vec![&self.column]
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Arc<dyn PhysicalExpr>>) -> Result<Arc<dyn PhysicalExpr>> {
        let [column] = <[_; 1]>::try_from(children)
            .map_err(|children| EngineError::internal(format!("a column has 1 part, not {}", children.len())))?;
        Ok(Arc::new(Self { column, names: self.names.clone(), kind: self.kind.clone() }))
    }

    fn fmt_sql(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.column.fmt_sql(f)
    }
}

#[cfg(test)]
mod tests {
    use datafusion::physical_expr::expressions::Literal;

    use super::*;

    fn with_id(name: &str, id: &str) -> Field {
        Field::new(name, DataType::Int32, true).with_metadata([(FIELD_ID.to_owned(), id.to_owned())].into())
    }

    #[test]
    fn a_condition_on_milliseconds_keeps_the_microseconds_of_its_constant() {
        use arrow::array::{AsArray, TimestampMillisecondArray};
        use arrow::datatypes::TimeUnit;
        use datafusion::common::ScalarValue;
        use datafusion::logical_expr::Operator;
        use datafusion::physical_expr::PhysicalExprSimplifier;
        use datafusion::physical_expr::expressions::{BinaryExpr, lit};

        let schema = |unit| Arc::new(Schema::new(vec![Field::new("at", DataType::Timestamp(unit, None), true)]));
        let file = schema(TimeUnit::Millisecond);
        let adapter = FileFields { by_id: false }.create(schema(TimeUnit::Microsecond), file.clone()).unwrap();
        let bound = lit(ScalarValue::TimestampMicrosecond(Some(7_500), None));
        let condition = adapter.rewrite(Arc::new(BinaryExpr::new(Arc::new(Column::new("at", 0)), Operator::Lt, bound)));
        let condition = PhysicalExprSimplifier::new(&file).simplify(condition.unwrap()).unwrap();
        let rows = RecordBatch::try_new(file, vec![Arc::new(TimestampMillisecondArray::from(vec![7, 8]))]).unwrap();
        let passes = condition.evaluate(&rows).unwrap().into_array(2).unwrap();
        assert_eq!(passes.as_boolean().iter().collect::<Vec<_>>(), [Some(true), Some(false)]);
    }

    #[test]
    fn a_column_is_found_by_id_and_never_by_name_alone() {
        let table = Arc::new(Schema::new(vec![with_id("col-a", "1"), with_id("col-b", "2")]));
        let file = Arc::new(Schema::new(vec![with_id("col-b", "9"), with_id("anything", "1")]));
        let adapter = FileFields { by_id: true }.create(table, file).unwrap();
        let found = adapter.rewrite(Arc::new(Column::new("col-a", 0))).unwrap();
        let found = found.downcast_ref::<Column>().unwrap();
        assert_eq!((found.name(), found.index()), ("anything", 1));
        assert!(adapter.rewrite(Arc::new(Column::new("col-b", 1))).unwrap().is::<Literal>());
    }
}

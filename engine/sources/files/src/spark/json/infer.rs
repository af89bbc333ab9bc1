//! The schema of JSON files that declare none: the fields of all records, in alphabetical order. Edge.

use arrow::datatypes::{DataType, Fields, Schema};
use futures::TryStreamExt;
use lake_engine_base::Result;
use lake_engine_base::sink::Offload;
use lake_engine_functions::records::{InferredType, JsonInference};
use lake_job::ParseMode;

use crate::input::OpenFile;
use crate::pieces::Part;
use crate::spark::inference::SchemaInference;
use crate::spark::listing::ListedFile;
use crate::spark::{Options, rows, types};

pub(in crate::spark) async fn schema(
    files: &[ListedFile],
    options: &Options,
    offload: Option<Offload<'_>>,
) -> Result<Schema> {
    let all = SchemaInference { options: options.clone(), csv_first_record: None }.run(files, offload).await?.json;
    Ok(Schema::new(JsonInference::new(options)?.fields(all).iter().map(types::declared).collect::<Fields>()))
}

pub(in crate::spark) async fn piece_type(file: OpenFile, part: Part, options: Options) -> Result<InferredType> {
    let inference = JsonInference::new(&options)?;
    let name = file.name.clone();
    let mut inferred = InferredType::default();
    let mut batches = super::records::read_records(file, &part, &options).await?;
    while let Some(batch) = batches.try_next().await? {
        let records = || super::records::records_in(&batch);
        let parsed = records()?.filter_map(|(record, is_parsed)| is_parsed.then_some(record));
        let unparsed = records()?.find_map(|(record, is_parsed)| (!is_parsed).then_some(record));
        match (inference.add_records(&mut inferred, parsed).or(unparsed), rows::mode(&options)) {
            (None, _) | (_, ParseMode::Drop) => {}
            (Some(record), ParseMode::FailFast) => return Err(rows::malformed_record(&name, record)),
            (Some(_), ParseMode::Permissive) => {
                let corrupt = (options.corrupt_column().to_owned(), InferredType::Scalar(DataType::Utf8View));
                inferred.merge(InferredType::Object([corrupt].into()));
            }
        }
    }
    Ok(inferred)
}

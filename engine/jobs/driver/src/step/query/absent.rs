//! Steps that update rows from files of which some lack a column: the rows keep the values that they have there. Edge.

use datafusion::common::TableReference;
use datafusion::prelude::{DataFrame, SessionContext};
use lake_engine_base::Result;
use lake_engine_files::{AbsentColumns, FilesProvider};
use lake_engine_keyed::decision::ABSENT;
use lake_job::{FileFormat, Read, SourceInput, WriteMode, change};

use crate::inputs::streamed;
use crate::report::event::StepEvent;
use crate::step::commit::Step;

/// The step's query with the column [`ABSENT`], where it needs one.
///
/// # Errors
/// Those of reading the files.
pub(super) async fn mark(step: &Step<'_>, session: &SessionContext, mut frame: DataFrame) -> Result<DataFrame> {
    for (name, keeps_values) in file_sources(step) {
        let rows = session.table_provider(TableReference::bare(name.to_lowercase())).await?;
        let Some(files) = rows.downcast_ref::<FilesProvider>() else { continue };
        if !keeps_values {
            // The scan reports files that cannot be read, by the source's mode.
            if let Ok(Some(absent)) = Box::pin(AbsentColumns::find(files)).await {
                let text = format!(
                    "source {name}: {}: the query reads NULL there, also for rows that had a value; to keep values, give the \
                     source incremental = true",
                    absent.example()
                );
                step.report(StepEvent::Noted { text: &text, is_warning: true });
            }
            continue;
        }
        let Some(absent) = Box::pin(AbsentColumns::find(files)).await? else { continue };
        let has_marker =
            [ABSENT, change::UNCHANGED].iter().any(|name| frame.schema().has_column_with_unqualified_name(name));
        let marked = if has_marker { None } else { absent.mark(frame.logical_plan(), ABSENT)? };
        let effect = match marked {
            Some(_) => "NULL in new rows, and updated ones keep theirs",
            None => {
                "the query reads NULL there, which replaces the values of updated rows; to keep them, merge these files into a \
                 table of their own first"
            }
        };
        let text = format!("source {name}: {}: {effect}", absent.example());
        step.report(StepEvent::Noted { text: &text, is_warning: marked.is_none() });
        if let Some(plan) = marked {
            let computed = absent.computed_results(frame.logical_plan());
            if !computed.is_empty() {
                let text = format!(
                    "source {name}: the query computes {} from NULL where a file lacks a column, which can replace the values \
                     of updated rows; to compute from the kept values, merge these files into a table of their own first",
                    computed.join(", ")
                );
                step.report(StepEvent::Noted { text: &text, is_warning: true });
            }
            frame = DataFrame::new(frame.into_parts().0, plan);
        }
    }
    Ok(frame)
}

/// The sources whose files update rows, and whether rows keep what a file lacks. Incremental ones come first.
fn file_sources(step: &Step<'_>) -> Vec<(String, bool)> {
    let table = step.table;
    let mut names = Vec::new();
    for read in table.reads.iter().filter(|_| table.mode.keyed().is_some()) {
        let Read::Source(name) = read else { continue };
        let source = step.run.pipeline.sources.iter().find(|source| source.name == *name);
        let Some(SourceInput::Files(files)) = source.map(|source| &source.input) else { continue };
        if streamed(table, read).is_some() {
            names.insert(0, (name.clone(), true));
        } else {
            // An ordered history compares old files with the versions that they have made, and an extract in JSON leaves out its NULLs.
            let is_replayed = matches!(&table.mode, WriteMode::Scd2(scd2) if !scd2.keyed.sequence_by.is_empty());
            let keeps_values = !is_replayed && files.format != FileFormat::Json;
            names.push((name.clone(), keeps_values));
        }
    }
    names
}

//! Compiles the `.proto` files without a system protoc.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let files =
        ["proto/common.proto", "proto/master.proto", "proto/raft.proto", "proto/security.proto", "proto/worker.proto"];
    for file in files {
        println!("cargo:rerun-if-changed={file}");
    }
    let descriptors = protox::compile(files, ["proto"])?;
    let mut calls = Vec::new();
    for file in &descriptors.file {
        for service in &file.service {
            let call = |method: &str| format!("/{}.{}/{method}", file.package(), service.name());
            calls.extend(service.method.iter().map(|method| call(method.name())));
        }
    }
    let folder = std::env::var("OUT_DIR")?;
    std::fs::write(std::path::Path::new(&folder).join("calls.rs"), format!("&{calls:?}"))?;
    let mut builder = tonic_prost_build::configure().bytes(".").emit_rerun_if_changed(false);
    // `lake-submit --output json` prints these as they are, but for what is not kept: their fields are never renamed.
    for message in ["ListResponse", "WorkerStatus", "ApplicationStatus", "Failure", "StepRecord"] {
        builder = builder.type_attribute(message, "#[derive(serde::Serialize)]");
    }
    // Parts of these, and of history files, of the replicated log and of the API, each with its name in the API's document,
    // which has the comments of the messages.
    for (message, name) in [
        ("ExpectationResult", "ExpectationDetail"),
        ("RowChanges", "RowChanges"),
        ("StepRounds", "StepRounds"),
        ("TableColumn", "Column"),
    ] {
        let derived = "#[derive(serde::Serialize, serde::Deserialize, schemars::JsonSchema)] #[serde(default)]";
        builder = builder.type_attribute(message, format!("{derived} #[schemars(!default, rename = \"{name}\")]"));
    }
    // Parts of history files alone.
    for message in ["ProgramActivity", "ProgramAction", "StreamProgress", "SourceBacklog"] {
        builder = builder.type_attribute(message, "#[derive(serde::Serialize, serde::Deserialize)] #[serde(default)]");
    }
    // Pages have them as the progress of a stream.
    for field in ["busy_ms", "last_error", "last_error_at_ms"] {
        builder = builder.field_attribute(format!("StepRounds.{field}"), "#[serde(skip)]");
    }
    builder
        .field_attribute("StepRecord.commit_ms", "#[serde(skip)]")
        .field_attribute("StepRecord.changes", "#[serde(skip_serializing_if = \"Option::is_none\")]")
        // Within the record of a step, which has its name.
        .field_attribute("StepRounds.table", "#[serde(skip_serializing_if = \"String::is_empty\")] #[schemars(skip)]")
        .field_attribute("ApplicationStatus.rounds", "#[serde(skip_serializing_if = \"Vec::is_empty\")]")
        .field_attribute("ApplicationStatus.pool", "#[serde(skip_serializing_if = \"String::is_empty\")]")
        .field_attribute("Failure.class", "#[serde(serialize_with = \"crate::error::known_class\")]")
        // Masters send each other theirs as JSON.
        .type_attribute("EffectiveSetting", "#[derive(serde::Serialize, serde::Deserialize)]")
        // The API answers them as they are. Its document has the comments of the messages.
        .type_attribute("Member", "#[derive(serde::Serialize, schemars::JsonSchema)] #[schemars(rename = \"Master\")]")
        .type_attribute(
            "ScheduleStatus",
            "#[derive(serde::Serialize, schemars::JsonSchema)] #[schemars(rename = \"Schedule\")]",
        )
        .type_attribute(
            "StageProgress",
            "#[derive(serde::Serialize, schemars::JsonSchema)] #[schemars(rename = \"StagePicture\")]",
        )
        .compile_fds(descriptors)?;
    Ok(())
}

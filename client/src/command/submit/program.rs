//! Submits a PySpark program in cluster mode. Edge.

use lake_job::BranchName;
use lake_proto::v1::{Program, SubmitOptions, SubmitRequest};
use lake_proto::{DEFAULT_DRIVER_MEMORY_BYTES, DEFAULT_MAX_ATTEMPTS, Fault, pyspark};
use lake_telemetry::trace;
use uuid::Uuid;

use super::Run;

impl Run<'_> {
    pub(super) async fn program(&mut self, program: &Program) -> Result<(), Fault> {
        let name = self.options.name.clone().unwrap_or_else(|| program.main.clone());
        let branch = program.settings.iter().find(|setting| setting.key == BranchName::SPARK_SETTING);
        let name = branch.map_or_else(|| name.clone(), |branch| lake_proto::app_name::on_branch(&name, &branch.value));
        self.outcome.name = Some(name.clone());
        // Unlike a job, a program that starts again repeats its writes. So that needs --supervise.
        let supervise = self.options.supervise;
        let options = SubmitOptions {
            job_name: format!("{name} (PySpark)"),
            name,
            total_executor_cores: self.options.total_executor_cores.unwrap_or(0),
            driver_memory_bytes: self.options.driver_memory.unwrap_or(DEFAULT_DRIVER_MEMORY_BYTES),
            supervise,
            max_attempts: if supervise { DEFAULT_MAX_ATTEMPTS } else { 1 },
            deploy_mode: "cluster".to_owned(),
            kind: pyspark::KIND.to_owned(),
        };
        let request = SubmitRequest {
            submission_id: Uuid::now_v7().to_string(),
            pipeline: "{}".into(),
            options: Some(options),
            program: Some(program.clone()),
            traceparent: trace::current(),
        };
        let (client, answer) = self.send(request).await?;
        self.wait(client, answer).await
    }
}

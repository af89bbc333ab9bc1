//! Submits a PySpark program that has no job.toml. Edge.

use lake_job::{BranchName, Pipeline};
use lake_proto::v1::{Program, SubmitOptions, SubmitRequest};
use lake_proto::{DEFAULT_DRIVER_MEMORY_BYTES, DEFAULT_MAX_ATTEMPTS, Fault, pyspark};
use lake_telemetry::trace;
use uuid::Uuid;

use super::Run;
use crate::options::DeployMode;

impl Run<'_> {
    pub(super) async fn program(&mut self, program: &Program) -> Result<(), Fault> {
        let name = self.options.name.clone().unwrap_or_else(|| program.main.clone());
        let branch = program.settings.iter().find(|setting| setting.key == BranchName::SPARK_SETTING);
        let name = branch.map_or_else(|| name.clone(), |branch| lake_proto::app_name::on_branch(&name, &branch.value));
        self.outcome.name = Some(name.clone());
        let job = self.options.program_job.as_deref();
        match (job, self.options.deploy_mode) {
            (Some(job), DeployMode::Local) => return Box::pin(self.local(job.clone())).await,
            (Some(job), DeployMode::Client) => return Box::pin(self.attached(job)).await,
            (None, _) | (_, DeployMode::Cluster) => {}
        }
        // Unlike a job, a program that starts again repeats its writes. So that needs --supervise.
        let supervise = self.options.supervise;
        let options = SubmitOptions {
            job_name: pyspark::job_name(&name, 1),
            name,
            total_executor_cores: self.options.total_executor_cores.unwrap_or(0),
            driver_memory_bytes: self.options.driver_memory.unwrap_or(DEFAULT_DRIVER_MEMORY_BYTES),
            supervise,
            max_attempts: if supervise { DEFAULT_MAX_ATTEMPTS } else { 1 },
            deploy_mode: "cluster".to_owned(),
            kind: pyspark::KIND.to_owned(),
        };
        let request = SubmitRequest {
            submission_id: self.options.submission_id.unwrap_or_else(Uuid::now_v7).to_string(),
            pipeline: job.map_or_else(|| Ok("{}".into()), Pipeline::to_json)?.into(),
            options: Some(options),
            program: Some(program.clone()),
            traceparent: trace::current(),
        };
        let (client, answer) = self.send(request).await?;
        self.wait(client, answer).await
    }
}

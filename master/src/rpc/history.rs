//! What other masters call with the files of their histories. Edge.

use lake_proto::v1;
use lake_proto::v1::history_files_server::HistoryFiles;
use tonic::{Request, Response, Status};

use super::Service;

#[lake_macros::async_impl]
impl HistoryFiles for Service {
    async fn offer(&self, request: Request<v1::HistoryFileList>) -> Result<Response<v1::HistoryFileList>, Status> {
        Ok(Response::new(v1::HistoryFileList { files: self.master.history.missing(request.into_inner().files)? }))
    }

    async fn put(&self, request: Request<v1::HistoryFile>) -> Result<Response<v1::Ack>, Status> {
        self.master.history.accept(request.into_inner()).await?;
        Ok(Response::new(v1::Ack {}))
    }
}

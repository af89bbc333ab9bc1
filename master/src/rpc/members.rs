//! What operators ask of the group of masters. Edge.

use lake_proto::v1;
use lake_proto::v1::members_server::Members;
use tonic::{Request, Response, Status};

use super::{Service, invalid};
use crate::security::Admitted;

#[lake_macros::async_impl]
impl Members for Service {
    async fn list(&self, _request: Request<v1::MembersRequest>) -> Result<Response<v1::MemberList>, Status> {
        self.master.raft.check_leader()?;
        Ok(Response::new(self.master.raft.group().await?.into()))
    }

    async fn add(&self, request: Request<v1::AddMemberRequest>) -> Result<Response<v1::MemberList>, Status> {
        let (_, extensions, request) = request.into_parts();
        Admitted::is_about(&extensions, &format!("master/{}", request.id));
        if request.id == 0 || request.address.is_empty() {
            return Err(invalid("a member has a number from 1 and an address".to_owned()).into());
        }
        Ok(Response::new(self.master.raft.add_member(request.id, &request.address).await?.into()))
    }

    async fn remove(&self, request: Request<v1::RemoveMemberRequest>) -> Result<Response<v1::MemberList>, Status> {
        Admitted::is_about(request.extensions(), &format!("master/{}", request.get_ref().id));
        Ok(Response::new(self.master.raft.remove_member(request.get_ref().id).await?.into()))
    }
}

//! `[storage]` as it is written. Pure.

use schemars::JsonSchema;
use serde::Deserialize;

use super::Value;

/// How to reach an object store.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Storage {
    /// URL of the service, for stores that are not the cloud's own.
    pub endpoint: Option<Value>,
    /// Whether an `http://` endpoint is allowed.
    pub allow_http: Option<bool>,
    /// Whether requests go without credentials, as for public data.
    pub anonymous: Option<bool>,
    /// How long one request may take, with its body. Default: `30s`.
    pub timeout: Option<String>,
    /// How long it may take to connect. Default: `5s`.
    pub connect_timeout: Option<String>,
    /// S3: region.
    pub region: Option<Value>,
    /// S3: access key. A secret: a reference.
    pub access_key_id: Option<Value>,
    /// S3: secret key. A secret: a reference.
    pub secret_access_key: Option<Value>,
    /// S3: token of temporary credentials. A secret: a reference.
    pub session_token: Option<Value>,
    /// S3: whether the bucket is part of the host name instead of the path.
    pub virtual_hosted_style: Option<bool>,
    /// S3: how the store encrypts what is written. Default: as the bucket does.
    pub server_side_encryption: Option<Encryption>,
    /// S3: id, ARN or alias of the key in KMS.
    pub sse_kms_key_id: Option<Value>,
    /// S3: whether a bucket key saves requests to KMS.
    pub sse_bucket_key_enabled: Option<bool>,
    /// S3: the checksum that goes with each upload.
    pub checksum_algorithm: Option<Checksum>,
    /// S3: whether the requester pays for the requests, as some buckets of others demand.
    pub requester_pays: Option<bool>,
    /// S3: whether only one process at a time writes a table, so that the store needs no conditional writes.
    pub single_writer: Option<bool>,
    /// Azure: the storage account of `az://container`.
    pub account_name: Option<Value>,
    /// Azure: key of the storage account. A secret: a reference.
    pub account_key: Option<Value>,
    /// Azure: shared access signature. A secret: a reference.
    pub sas_token: Option<Value>,
    /// Azure: tenant of the service principal.
    pub tenant_id: Option<Value>,
    /// Azure: id of the service principal, or of a managed identity that a user has assigned.
    pub client_id: Option<Value>,
    /// Azure: secret of the service principal. A secret: a reference.
    pub client_secret: Option<Value>,
    /// Azure: path of the file with the token of a workload identity.
    pub federated_token_file: Option<Value>,
    /// Azure: URL at which the service principal logs in. Default: that of the account's cloud.
    pub authority_host: Option<Value>,
    /// Azure: whether the managed identity of the host is used.
    pub managed_identity: Option<bool>,
    /// Google: the JSON key of a service account. A secret: a reference.
    pub service_account_key: Option<Value>,
    /// Google: whether the service account of the instance or pod is used.
    pub instance_account: Option<bool>,
}

/// How S3 encrypts objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
pub enum Encryption {
    /// With keys of S3 (SSE-S3).
    #[serde(rename = "AES256")]
    S3,
    /// With a key in KMS (SSE-KMS).
    #[serde(rename = "aws:kms")]
    Kms,
    /// Twice, with a key in KMS (DSSE-KMS).
    #[serde(rename = "aws:kms:dsse")]
    DualKms,
}

/// The checksum of uploads to S3.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Checksum {
    /// SHA-256.
    Sha256,
}

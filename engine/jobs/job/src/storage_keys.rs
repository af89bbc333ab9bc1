//! The keys that a storage profile has in each cloud. Pure.

use lake_proto::store_url::Cloud;

use crate::pipeline::StorageProfile;

const SECRETS: [(&str, &str); 7] = [
    ("access_key_id", "AWS_ACCESS_KEY_ID"),
    ("secret_access_key", "AWS_SECRET_ACCESS_KEY"),
    ("session_token", "AWS_SESSION_TOKEN"),
    ("account_key", "AZURE_STORAGE_ACCOUNT_KEY"),
    ("sas_token", "AZURE_STORAGE_SAS_TOKEN"),
    ("client_secret", "AZURE_CLIENT_SECRET"),
    ("service_account_key", "GOOGLE_SERVICE_ACCOUNT_KEY"),
];
const COMMON_KEYS: [&str; 5] = ["endpoint", "allow_http", "anonymous", "timeout", "connect_timeout"];
const S3_KEYS: [&str; 11] = [
    "requester_pays",
    "single_writer",
    "region",
    "access_key_id",
    "secret_access_key",
    "session_token",
    "virtual_hosted_style",
    "server_side_encryption",
    "sse_kms_key_id",
    "sse_bucket_key_enabled",
    "checksum_algorithm",
];
const AZURE_KEYS: [&str; 9] = [
    "account_name",
    "account_key",
    "sas_token",
    "tenant_id",
    "client_id",
    "client_secret",
    "federated_token_file",
    "authority_host",
    "managed_identity",
];
const GOOGLE_KEYS: [&str; 2] = ["service_account_key", "instance_account"];

impl StorageProfile {
    /// Whether profiles of this cloud have the key.
    pub fn has_key(cloud: Cloud, key: &str) -> bool {
        let own: &[&str] = match cloud {
            Cloud::S3 => &S3_KEYS,
            Cloud::Azure => &AZURE_KEYS,
            Cloud::Google => &GOOGLE_KEYS,
        };
        COMMON_KEYS.contains(&key) || own.contains(&key)
    }

    /// The usual variable for the value of a key that is a secret; `None` for other keys.
    pub fn secret_variable(key: &str) -> Option<&'static str> {
        SECRETS.iter().find(|(secret, _)| *secret == key).map(|(_, variable)| *variable)
    }
}

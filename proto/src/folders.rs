//! How programs recognise what no job may read: folders of daemons by the files in them, and files with tokens, users or keys
//! by their content. Pure.

/// The replicated log, in the data directory of a master.
pub const REPLICATED_LOG: &str = "raft.redb";

/// What the workers of a host lock one after another when they start, in their work directory.
pub const WORKERS_START: &str = "workers/start";

/// Files with a token are not larger, so that no other file is searched for one.
pub const MAX_TOKEN_FILE_BYTES: u64 = 4_096;

/// Of another file, the first bytes that are searched for users and keys.
pub const HEAD_BYTES: u64 = 16_384;

const TOKEN: &[u8] = b"lake1.";
const ROLES: [&[u8]; 5] = [b"master.", b"worker.", b"view.", b"submit.", b"admin."];

/// Whether a text has a token of a cluster, alone or among others, as a file with variables has it.
pub fn has_token(text: &[u8]) -> bool {
    let is_token = |at: usize| {
        let role = text.get(at + TOKEN.len()..).unwrap_or_default();
        ROLES.iter().any(|known| role.starts_with(known))
    };
    text.windows(TOKEN.len()).enumerate().any(|(at, part)| part == TOKEN && is_token(at))
}

/// Whether a text begins as a gateway's file of users: with `name:SCRAM-SHA-256$…`, behind comments.
pub fn has_users(text: &str) -> bool {
    let mut lines = text.lines().map(|line| line.trim_start_matches('\u{feff}').trim());
    let first = lines.find(|line| !line.is_empty() && !line.starts_with('#'));
    first.and_then(|line| line.split_once(':')).is_some_and(|(_, verifier)| verifier.starts_with("SCRAM-SHA-256$"))
}

/// Whether a text has a private key in PEM. A key inside a line, as a field of a record, does not count.
pub fn has_private_key(text: &str) -> bool {
    text.lines().map(str::trim_end).any(|line| line.starts_with("-----BEGIN ") && line.ends_with("PRIVATE KEY-----"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_users_and_keys_are_recognised_and_records_about_them_are_not() {
        assert!(has_users("\u{feff}# staff\r\n\r\nann:SCRAM-SHA-256$4096:AA==$BB:CC:admin\r\n"));
        assert!(has_private_key("-----BEGIN CERTIFICATE-----\nAA\n-----BEGIN EC PRIVATE KEY-----\r\nBB"));
        for text in
            ["", "ann,SCRAM-SHA-256$4096:AA", "{\"password\":\"SCRAM-SHA-256$4096\"}", "a,-----BEGIN PRIVATE KEY-----"]
        {
            assert!(!has_users(text) && !has_private_key(text), "{text}");
        }
    }

    #[test]
    fn a_token_is_found_alone_and_among_variables_and_a_host_name_is_none() {
        for text in ["lake1.worker.AAAA.1.BBBB\n", "A=1\nLAKE_TOKEN=lake1.admin.A.1.B"] {
            assert!(has_token(text.as_bytes()), "{text}");
        }
        for text in ["", "lake1.", "lake1.example.org", "lake2.worker.A"] {
            assert!(!has_token(text.as_bytes()), "{text}");
        }
    }
}

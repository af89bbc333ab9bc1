//! What Amazon's own programs find besides the `AWS_…` variables with keys: a profile in files, and authorities to trust.
//! Edge; what a profile says is pure.
//!
//! Nothing here is an error: these variables may be meant for other programs.

use std::path::{Path, PathBuf};

use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;

/// Names and values of variables.
type Variables = Vec<(String, String)>;

/// Keys of a profile, as files and as variables call them. The first three are one identity.
const KEYS: [(&str, &str); 5] = [
    ("aws_access_key_id", "AWS_ACCESS_KEY_ID"),
    ("aws_secret_access_key", "AWS_SECRET_ACCESS_KEY"),
    ("aws_session_token", "AWS_SESSION_TOKEN"),
    ("region", "AWS_REGION"),
    ("endpoint_url", "AWS_ENDPOINT_URL"),
];

/// Variables that say who a process is.
const IDENTITIES: [&str; 4] = [
    "AWS_ACCESS_KEY_ID",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
];

/// The variables of this process, with what a profile adds to them.
pub(super) fn variables() -> Variables {
    // A line end is left by `echo` in secrets, and by files with CR LF.
    let variables: Variables = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?.trim().to_owned())))
        .collect();
    let Some(profile) = profile(&variables) else { return variables };
    let read = |name: &str, file: &str| {
        let home = || value(&variables, "HOME").map(|home| Path::new(home).join(".aws").join(file));
        let path = value(&variables, name).map(PathBuf::from).or_else(home);
        path.and_then(|path| std::fs::read_to_string(path).ok()).unwrap_or_default()
    };
    let credentials = read("AWS_SHARED_CREDENTIALS_FILE", "credentials");
    let said = said_of(profile, &credentials, &read("AWS_CONFIG_FILE", "config"));
    let is_named = value(&variables, "AWS_PROFILE").is_some();
    if is_named && !have_identity(&variables) && !have_identity(&said) {
        tracing::warn!(profile, "the profile has no keys of its own, and its role or single sign-on is not followed");
    }
    completed(variables, said)
}

/// The profile that counts: the named one, or `default` where nothing else says who this process is.
fn profile(variables: &Variables) -> Option<&str> {
    value(variables, "AWS_PROFILE").or_else(|| (!have_identity(variables)).then_some("default"))
}

fn have_identity(variables: &Variables) -> bool {
    IDENTITIES.iter().any(|name| value(variables, name).is_some())
}

/// What the two files say of a profile, as variables.
fn said_of(profile: &str, credentials: &str, config: &str) -> Variables {
    let in_config = if profile == "default" { profile.to_owned() } else { format!("profile {profile}") };
    let mut said = section(config, &in_config);
    said.extend(section(credentials, profile));
    said
}

/// The known keys of a section, as variables.
fn section(text: &str, name: &str) -> Variables {
    let heading = |line: &str| {
        let inside = line.strip_prefix('[')?.split_once(']')?.0;
        Some(inside.split_whitespace().collect::<Vec<_>>().join(" "))
    };
    let lines = text.lines().map(str::trim).skip_while(|line| heading(line).as_deref() != Some(name)).skip(1);
    let pairs = lines.take_while(|line| heading(line).is_none()).filter_map(|line| line.split_once('='));
    let known = |(key, value): (&str, &str)| {
        let (_, variable) = KEYS.iter().find(|(known, _)| *known == key.trim().to_ascii_lowercase())?;
        Some(((*variable).to_owned(), value.trim().to_owned()))
    };
    pairs.filter_map(known).collect()
}

/// The variables, which win over a profile. Its keys count where the variables have none: parts of two identities fit
/// nowhere.
fn completed(variables: Variables, mut said: Variables) -> Variables {
    let identity = KEYS.map(|(_, variable)| variable);
    let identity = identity.get(..3).unwrap_or_default();
    if identity.iter().any(|name| value(&variables, name).is_some()) {
        said.retain(|(name, _)| !identity.contains(&name.as_str()));
    }
    if value(&variables, "AWS_DEFAULT_REGION").is_some() {
        said.retain(|(name, _)| name != "AWS_REGION");
    }
    said.extend(variables.into_iter().filter(|(_, value)| !value.is_empty()));
    said
}

fn value<'a>(variables: &'a Variables, name: &str) -> Option<&'a str> {
    variables.iter().find(|(known, value)| known == name && !value.is_empty()).map(|(_, value)| value.as_str())
}

/// The authorities in the file that `AWS_CA_BUNDLE` names; they are trusted besides those of the system.
pub(super) fn authorities(bundle: &Path) -> Vec<CertificateDer<'static>> {
    match CertificateDer::pem_file_iter(bundle) {
        Ok(found) => found.flatten().collect(),
        Err(error) => {
            tracing::warn!(file = %bundle.display(), "AWS_CA_BUNDLE cannot be read: {error}");
            Vec::new()
        }
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;
    use std::sync::Arc;

    use lake_engine_base::EngineError;
    use lake_proto::ErrorClass;
    use object_store::ObjectStoreExt;
    use object_store::aws::AmazonS3Builder;
    use object_store::path::Path as ObjectPath;
    use tokio_rustls::TlsAcceptor;
    use tokio_rustls::rustls::ServerConfig;
    use tokio_rustls::rustls::crypto::aws_lc_rs;
    use tokio_rustls::rustls::pki_types::PrivateKeyDer;

    use super::super::connector::Connector;
    use super::super::server::Server;
    use super::*;

    const CREDENTIALS: &str = "[default]\naws_access_key_id = first\naws_secret_access_key=s1\n\n\
         # of the stage\n[ stage ]\nAWS_ACCESS_KEY_ID = second\naws_secret_access_key = s=2\naws_session_token = t2\n";
    const CONFIG: &str = "[default]\nregion = eu-west-1\n[profile stage]\nregion = eu-central-1\noutput = json\n\
         endpoint_url = http://s3.test\n[profile role]\nrole_arn = arn:aws:iam::1:role/x\n";

    fn all(variables: &[(&str, &str)]) -> Variables {
        variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn a_profile_is_found_in_both_files_by_its_name() {
        assert_eq!(
            said_of("default", CREDENTIALS, CONFIG),
            all(&[("AWS_REGION", "eu-west-1"), ("AWS_ACCESS_KEY_ID", "first"), ("AWS_SECRET_ACCESS_KEY", "s1")])
        );
        assert_eq!(
            said_of("stage", CREDENTIALS, CONFIG),
            all(&[
                ("AWS_REGION", "eu-central-1"),
                ("AWS_ENDPOINT_URL", "http://s3.test"),
                ("AWS_ACCESS_KEY_ID", "second"),
                ("AWS_SECRET_ACCESS_KEY", "s=2"),
                ("AWS_SESSION_TOKEN", "t2"),
            ])
        );
        assert!(said_of("role", CREDENTIALS, CONFIG).is_empty() && said_of("other", CREDENTIALS, CONFIG).is_empty());
    }

    #[test]
    fn the_default_profile_counts_where_nothing_else_says_who_it_is() {
        assert_eq!(profile(&all(&[("AWS_REGION", "eu-west-1")])), Some("default"));
        assert_eq!(profile(&all(&[("AWS_PROFILE", "stage"), ("AWS_ACCESS_KEY_ID", "own")])), Some("stage"));
        for name in IDENTITIES {
            assert_eq!(profile(&all(&[(name, "x")])), None, "{name}");
        }
    }

    #[test]
    fn variables_win_and_identities_are_not_mixed() {
        let said = said_of("stage", CREDENTIALS, CONFIG);
        let found = completed(all(&[("AWS_ACCESS_KEY_ID", "own"), ("AWS_REGION", "")]), said.clone());
        assert_eq!(value(&found, "AWS_ACCESS_KEY_ID"), Some("own"));
        assert_eq!((value(&found, "AWS_SECRET_ACCESS_KEY"), value(&found, "AWS_SESSION_TOKEN")), (None, None));
        assert_eq!(value(&found, "AWS_REGION"), Some("eu-central-1"));
        let found = completed(all(&[("AWS_DEFAULT_REGION", "eu-west-2")]), said);
        assert_eq!((value(&found, "AWS_REGION"), value(&found, "AWS_SESSION_TOKEN")), (None, Some("t2")));
    }

    /// An authority, and a server's certificate that it signed, as `ca.pem`, `server.pem` and `server.key`.
    fn certificates(folder: &Path) {
        std::fs::write(folder.join("names"), "subjectAltName=IP:127.0.0.1").unwrap();
        for arguments in [
            "req -new -x509 -days 2 -nodes -newkey rsa:2048 -keyout ca.key -out ca.pem -subj /CN=root",
            "req -new -newkey rsa:2048 -nodes -keyout server.key -out server.csr -subj /CN=store",
            "x509 -req -in server.csr -days 2 -CA ca.pem -CAkey ca.key -CAcreateserial -extfile names -out server.pem",
        ] {
            let made = Command::new("openssl").current_dir(folder).args(arguments.split(' ')).output().unwrap();
            assert!(made.status.success(), "openssl {arguments}: {}", String::from_utf8_lossy(&made.stderr));
        }
    }

    #[tokio::test]
    async fn a_store_with_a_certificate_of_the_house_is_reached_when_its_authority_is_named() {
        let folder = tempfile::tempdir().unwrap();
        certificates(folder.path());
        let chain = CertificateDer::pem_file_iter(folder.path().join("server.pem")).unwrap().flatten().collect();
        let key = PrivateKeyDer::from_pem_file(folder.path().join("server.key")).unwrap();
        let config = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
        let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let tls = TlsAcceptor::from(Arc::new(config.with_single_cert(chain, key).unwrap()));
        let answer = |_| -> futures::future::BoxFuture<'static, _> {
            Box::pin(async { (200, "ETag: \"1\"\r\n", String::new()) })
        };
        let server = Server::start_over(Some(tls), answer).await;
        let put = async |bundle: Vec<CertificateDer<'static>>| {
            let store = AmazonS3Builder::new()
                .with_endpoint(&server.url)
                .with_bucket_name("lakehouse")
                .with_access_key_id("key")
                .with_secret_access_key("secret")
                .with_http_connector(Connector::new("lakehouse", "us-east-1").with_bundle(bundle));
            store.build().unwrap().put(&ObjectPath::from("a"), "x".into()).await.map_err(EngineError::from)
        };
        let untrusted = put(Vec::new()).await.unwrap_err();
        assert_eq!((untrusted.class(), untrusted.code()), (ErrorClass::InvalidJob, "storage"), "{untrusted}");
        assert!(untrusted.to_string().contains("AWS_CA_BUNDLE"), "{untrusted}");
        // What is no certificate does no harm.
        let bundle = folder.path().join("bundle.pem");
        let odd = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
        std::fs::write(&bundle, odd.to_owned() + &std::fs::read_to_string(folder.path().join("ca.pem")).unwrap())
            .unwrap();
        put(authorities(&bundle)).await.unwrap();
        assert!(authorities(&folder.path().join("none")).is_empty());
    }
}

//! What a job may use of the host that it runs on: variables, files and folders, and the addresses that it may read from.
//! Pure; `access` looks at the host.
//!
//! Three things are closed to every job, whatever the worker allows: what belongs to the daemons, what the system shows of
//! running processes, and addresses where clouds give out the credentials of a host.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::{Path, PathBuf};

/// Variables of our own programs begin so. They say where folders are, and hold tokens.
const OWN_VARIABLES: &str = "LAKE_";
/// Here the system shows what processes have: their variables, memory and open files.
const PROCESSES: &str = "/proc";
/// As an entry it stands for everything, and at the end of a variable's name for every rest.
const ANY: &str = "*";
/// As an entry of `--allow-local` it stands for the web servers of the host itself. `*` does not: it is about folders.
const THIS_HOST: &str = "localhost";
/// Where clouds answer their hosts, besides link-local addresses.
const METADATA_V4: [Ipv4Addr; 3] =
    [Ipv4Addr::new(100, 100, 100, 200), Ipv4Addr::new(168, 63, 129, 16), Ipv4Addr::new(192, 0, 0, 192)];
const METADATA_V6: [Ipv6Addr; 2] =
    [Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254), Ipv6Addr::new(0xfd20, 0xce, 0, 0, 0, 0, 0, 0x254)];

/// What a worker and its drivers let jobs use.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Guard {
    local: Allowed,
    secrets: Allowed,
    /// Web servers of the host itself may be read.
    has_this_host: bool,
}

/// What an option of the worker names; `None` = everything.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Allowed(Option<Named>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct Named {
    folders: Vec<PathBuf>,
    variables: Vec<String>,
}

/// What a job uses something for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// Files, tables and sockets.
    Data,
    /// Secrets, certificates and other settings.
    Secret,
}

/// A path of a job, as it was found on the host.
#[derive(Debug)]
pub(super) struct Place<'a> {
    /// As the job names it.
    pub(super) named: &'a Path,
    /// Where it leads: absolute, without links and `..`.
    pub(super) real: PathBuf,
    /// One of the folders that it is in belongs to a daemon.
    pub(super) is_of_daemon: bool,
}

/// Why a job may not use something.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Refusal {
    /// It is closed to every job.
    Closed,
    /// The worker's option for it does not name it.
    NotNamed,
}

impl Guard {
    /// Reads the values of `--allow-local` and `--allow-secret`: entries between commas, or `*` for everything.
    ///
    /// # Errors
    /// What was expected, when an entry is neither an absolute path nor, for secrets, the name of a variable.
    pub fn new(local: &str, secrets: &str) -> Result<Self, String> {
        let (this_host, folders): (Vec<&str>, Vec<&str>) =
            local.split(',').partition(|entry| entry.trim() == THIS_HOST);
        let (local, secrets) = (Allowed::read(&folders.join(",")), Allowed::read(secrets));
        let guard = Self { local, secrets, has_this_host: !this_host.is_empty() };
        if let Some(other) = guard.local.variables().first() {
            return Err(format!(
                "allow_local has '{other}': expected absolute paths and {THIS_HOST}, separated by commas"
            ));
        }
        if let Some(other) = guard.secrets.variables().iter().find(|name| !is_name(name)) {
            return Err(format!(
                "allow_secret has '{other}': expected names of variables, such as CRM_URL or AWS_*, and absolute \
                 paths, separated by commas"
            ));
        }
        Ok(guard)
    }

    /// The two values that [`Self::new`] reads.
    pub fn values(&self) -> [String; 2] {
        let this_host = self.has_this_host.then(|| THIS_HOST.to_owned());
        let local = [self.local.text()].into_iter().filter(|text| !text.is_empty()).chain(this_host);
        [local.collect::<Vec<_>>().join(","), self.secrets.text()]
    }

    /// The same for a job that may use this folder, too.
    pub fn and_folder(mut self, folder: PathBuf) -> Self {
        if let Some(named) = &mut self.local.0 {
            named.folders.push(folder);
        }
        self
    }

    /// The same with other paths for the folders.
    pub(super) fn with_folders(&self, path: impl Fn(&Path) -> PathBuf) -> Self {
        let (local, secrets) = (self.local.with_folders(&path), self.secrets.with_folders(&path));
        Self { local, secrets, has_this_host: self.has_this_host }
    }

    /// Whether a job may read from a web server at this address.
    pub(super) fn address(&self, address: IpAddr) -> Result<(), Refusal> {
        match Reach::of(address) {
            Reach::Closed => Err(Refusal::Closed),
            Reach::ThisHost if !self.has_this_host => Err(Refusal::NotNamed),
            Reach::ThisHost | Reach::Elsewhere => Ok(()),
        }
    }

    /// Whether a job may use an environment variable.
    pub(super) fn variable(&self, name: &str) -> Result<(), Refusal> {
        if name.starts_with(OWN_VARIABLES) {
            return Err(Refusal::Closed);
        }
        if self.secrets.has_variable(name) { Ok(()) } else { Err(Refusal::NotNamed) }
    }

    /// Whether a PySpark program gets this variable of its worker: one that a job may use.
    pub fn passes_variable(&self, name: &str) -> bool {
        self.variable(name).is_ok()
    }

    /// Whether a job may use what is at a place.
    pub(super) fn place(&self, purpose: Purpose, place: &Place<'_>) -> Result<(), Refusal> {
        let shows_processes = place.named.starts_with(PROCESSES) || place.real.starts_with(PROCESSES);
        if place.is_of_daemon || shows_processes {
            return Err(Refusal::Closed);
        }
        let allowed = match purpose {
            Purpose::Data => &self.local,
            Purpose::Secret => &self.secrets,
        };
        if allowed.has_path(&place.real) { Ok(()) } else { Err(Refusal::NotNamed) }
    }
}

/// Where an address leads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    /// To what clouds tell their hosts, to whatever is on the same cable, or to no single server.
    Closed,
    /// To the host itself.
    ThisHost,
    Elsewhere,
}

impl Reach {
    pub(super) fn of(address: IpAddr) -> Self {
        match address {
            IpAddr::V4(address) => Self::of_v4(address),
            IpAddr::V6(address) => match within(address) {
                Some(address) => Self::of_v4(address),
                None if address.is_loopback() || address.is_unspecified() => Self::ThisHost,
                None if address.is_unicast_link_local() || address.is_multicast() => Self::Closed,
                None if METADATA_V6.contains(&address) => Self::Closed,
                None => Self::Elsewhere,
            },
        }
    }

    fn of_v4(address: Ipv4Addr) -> Self {
        let [first, ..] = address.octets();
        if address.is_loopback() || first == 0 {
            Self::ThisHost
        } else if address.is_link_local()
            || address.is_multicast()
            || address.is_broadcast()
            || METADATA_V4.contains(&address)
        {
            Self::Closed
        } else {
            Self::Elsewhere
        }
    }
}

/// The address of the older kind that one of the newer kind stands for, when packets to it may get there: mapped, or
/// translated on the way (RFC 6052 and RFC 3056).
fn within(address: Ipv6Addr) -> Option<Ipv4Addr> {
    let of = |high: u16, low: u16| {
        let ([a, b], [c, d]) = (high.to_be_bytes(), low.to_be_bytes());
        Ipv4Addr::new(a, b, c, d)
    };
    match address.segments() {
        [0, 0, 0, 0, 0, 0xffff, high, low] | [0x64, 0xff9b, 0, 0, 0, 0, high, low] => Some(of(high, low)),
        [0x2002, high, low, ..] => Some(of(high, low)),
        _ => None,
    }
}

impl Allowed {
    fn read(text: &str) -> Self {
        let entries: Vec<&str> = text.split(',').map(str::trim).filter(|entry| !entry.is_empty()).collect();
        if entries.contains(&ANY) {
            return Self(None);
        }
        let (folders, variables): (Vec<&str>, Vec<&str>) =
            entries.into_iter().partition(|entry| entry.starts_with('/'));
        Self(Some(Named {
            folders: folders.into_iter().map(PathBuf::from).collect(),
            variables: variables.into_iter().map(str::to_owned).collect(),
        }))
    }

    fn text(&self) -> String {
        let Some(named) = &self.0 else { return ANY.to_owned() };
        let folders = named.folders.iter().map(|folder| folder.display().to_string());
        folders.chain(named.variables.iter().cloned()).collect::<Vec<_>>().join(",")
    }

    fn variables(&self) -> &[String] {
        self.0.as_ref().map(|named| named.variables.as_slice()).unwrap_or_default()
    }

    fn with_folders(&self, path: &impl Fn(&Path) -> PathBuf) -> Self {
        let followed = |named: &Named| Named {
            folders: named.folders.iter().map(|folder| path(folder)).collect(),
            variables: named.variables.clone(),
        };
        Self(self.0.as_ref().map(followed))
    }

    fn has_variable(&self, name: &str) -> bool {
        let is_meant = |entry: &String| match entry.strip_suffix(ANY) {
            Some(start) => name.starts_with(start),
            None => entry == name,
        };
        self.0.as_ref().is_none_or(|named| named.variables.iter().any(is_meant))
    }

    fn has_path(&self, path: &Path) -> bool {
        // By whole names: `/data` has nothing to do with `/database`.
        self.0.as_ref().is_none_or(|named| named.folders.iter().any(|folder| path.starts_with(folder)))
    }
}

/// Whether an entry can be the name of a variable, or the start of one.
fn is_name(entry: &str) -> bool {
    let name = entry.strip_suffix(ANY).unwrap_or(entry);
    !name.is_empty() && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLOSED: Result<(), Refusal> = Err(Refusal::Closed);
    const NOT_NAMED: Result<(), Refusal> = Err(Refusal::NotNamed);

    #[test]
    fn variables_of_the_daemons_are_closed_and_others_are_there_when_they_are_named() {
        let (open, some) = (Guard::default(), Guard::new("", "CRM_URL, AWS_*,LAKE_TOKEN,/run/secrets").unwrap());
        for (name, to_all, to_some) in [
            ("LAKE_TOKEN", CLOSED, CLOSED),
            ("LAKE_", CLOSED, CLOSED),
            ("LAKEHOUSE_KEY", Ok(()), NOT_NAMED),
            ("CRM_URL", Ok(()), Ok(())),
            ("CRM_URL_2", Ok(()), NOT_NAMED),
            ("CRM", Ok(()), NOT_NAMED),
            ("AWS_SECRET_ACCESS_KEY", Ok(()), Ok(())),
            ("AWS", Ok(()), NOT_NAMED),
            ("PATH", Ok(()), NOT_NAMED),
        ] {
            assert_eq!((open.variable(name), some.variable(name)), (to_all, to_some), "{name}");
        }
    }

    #[test]
    fn a_place_counts_by_where_it_leads_and_by_whole_names() {
        let (open, some) = (Guard::default(), Guard::new("/data,/mnt/in/", "/run/secrets,CRM_URL").unwrap());
        // As the job names it, where it leads, whether that is a daemon's; then for all, as data, as a secret.
        for (named, real, is_of_daemon, to_all, data, secret) in [
            ("/data/a.csv", "/data/a.csv", false, Ok(()), Ok(()), NOT_NAMED),
            ("/data", "/data", false, Ok(()), Ok(()), NOT_NAMED),
            ("/database/a.csv", "/database/a.csv", false, Ok(()), NOT_NAMED, NOT_NAMED),
            ("/mnt/in/b/c", "/mnt/in/b/c", false, Ok(()), Ok(()), NOT_NAMED),
            ("/mnt", "/mnt", false, Ok(()), NOT_NAMED, NOT_NAMED),
            // A link out of the folder, one into it, and steps upwards.
            ("/data/link", "/etc/passwd", false, Ok(()), NOT_NAMED, NOT_NAMED),
            ("/home/ann/link", "/data/a.csv", false, Ok(()), Ok(()), NOT_NAMED),
            ("/data/../etc/x", "/etc/x", false, Ok(()), NOT_NAMED, NOT_NAMED),
            ("/run/secrets/crm", "/run/secrets/crm", false, Ok(()), NOT_NAMED, Ok(())),
            ("/run/secrets2/crm", "/run/secrets2/crm", false, Ok(()), NOT_NAMED, NOT_NAMED),
            ("/data/work/x", "/data/work/x", true, CLOSED, CLOSED, CLOSED),
            ("/proc/self/environ", "/proc/7/environ", false, CLOSED, CLOSED, CLOSED),
            ("/data/../proc/1/environ", "/proc/1/environ", false, CLOSED, CLOSED, CLOSED),
            ("/data/link", "/proc/7/environ", false, CLOSED, CLOSED, CLOSED),
            // What another process sees there may be another file.
            ("/proc/7/root/data/a.csv", "/data/a.csv", false, CLOSED, CLOSED, CLOSED),
            ("/process/a.csv", "/process/a.csv", false, Ok(()), NOT_NAMED, NOT_NAMED),
        ] {
            let place = Place { named: Path::new(named), real: real.into(), is_of_daemon };
            assert_eq!(open.place(Purpose::Data, &place), to_all, "{named}");
            assert_eq!(open.place(Purpose::Secret, &place), to_all, "{named}");
            assert_eq!(some.place(Purpose::Data, &place), data, "{named}");
            assert_eq!(some.place(Purpose::Secret, &place), secret, "{named}");
        }
    }

    #[test]
    fn addresses_of_the_host_are_named_by_the_worker_and_those_of_its_cloud_are_closed() {
        let (open, some) = (Guard::default(), Guard::new("/data,localhost", "").unwrap());
        for (address, to_all, to_some) in [
            ("192.0.2.7", Ok(()), Ok(())),
            ("10.0.0.7", Ok(()), Ok(())),
            ("2001:db8::7", Ok(()), Ok(())),
            ("127.0.0.1", NOT_NAMED, Ok(())),
            ("127.9.9.9", NOT_NAMED, Ok(())),
            ("0.0.0.0", NOT_NAMED, Ok(())),
            ("::1", NOT_NAMED, Ok(())),
            ("::", NOT_NAMED, Ok(())),
            ("::ffff:127.0.0.1", NOT_NAMED, Ok(())),
            ("169.254.169.254", CLOSED, CLOSED),
            ("169.254.170.2", CLOSED, CLOSED),
            ("::ffff:169.254.169.254", CLOSED, CLOSED),
            ("64:ff9b::a9fe:a9fe", CLOSED, CLOSED),
            ("2002:a9fe:a9fe::1", CLOSED, CLOSED),
            ("fe80::1", CLOSED, CLOSED),
            ("fd00:ec2::254", CLOSED, CLOSED),
            ("100.100.100.200", CLOSED, CLOSED),
            ("224.0.0.1", CLOSED, CLOSED),
        ] {
            let parsed: IpAddr = address.parse().unwrap();
            assert_eq!((open.address(parsed), some.address(parsed)), (to_all, to_some), "{address}");
        }
    }

    #[test]
    fn values_are_read_as_they_are_written() {
        for (local, secrets) in [("localhost", ""), ("/a,localhost", "X"), ("*,localhost", "*")] {
            assert_eq!(Guard::new(local, secrets).unwrap().values(), [local, secrets]);
        }
        for (local, secrets) in [("*", "*"), ("", ""), ("/a,/b c", "/run/secrets,AWS_*,X")] {
            let guard = Guard::new(local, secrets).unwrap();
            assert_eq!(guard.values(), [local, secrets]);
            assert_eq!(guard == Guard::default(), local == "*");
        }
        assert_eq!(Guard::new("/a,*", "*"), Ok(Guard::default()));
        for (local, secrets, named) in [
            ("./data", "", "'./data'"),
            ("DATA", "", "'DATA'"),
            ("", "./x", "'./x'"),
            ("", "A B", "'A B'"),
            ("", "A*B", "'A*B'"),
        ] {
            let why = Guard::new(local, secrets).unwrap_err();
            assert!(why.contains(named) && why.contains("expected"), "{why}");
        }
    }
}

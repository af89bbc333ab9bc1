//! Who asks, and from where. Pure.

use std::net::IpAddr;

use lake_engine_tables::catalog::User;

/// The client of a session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Caller {
    /// Whose rights it has.
    pub user: User,
    /// Its login, which the audit has. Administrators have one, too.
    pub name: String,
    /// The one that SET ROLE has named. `user` is that role then.
    pub role: Option<String>,
    /// Whether it has proved that name, and not only said it.
    pub is_proved: bool,
    /// `None` within the process.
    pub address: Option<IpAddr>,
    /// What it speaks, as the audit has it.
    pub protocol: &'static str,
}

impl Caller {
    /// A client of a gateway. Only [`User::Unknown`] has proved nothing.
    pub fn new(user: User, name: &str, address: Option<IpAddr>, protocol: &'static str) -> Self {
        let address = address.map(|address| address.to_canonical());
        Self { is_proved: user != User::Unknown, user, name: name.to_owned(), role: None, address, protocol }
    }

    /// The only user of this process, who has all of its rights.
    pub fn local(name: &str) -> Self {
        Self { is_proved: false, ..Self::new(User::Administrator, name, None, "local") }
    }

    /// What `current_user` gives.
    pub fn current_user(&self) -> &str {
        self.role.as_deref().unwrap_or(&self.name)
    }

    /// The name that its commits have.
    pub fn author(&self) -> Option<String> {
        self.is_proved.then(|| self.name.clone())
    }
}

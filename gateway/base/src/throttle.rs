//! How long the answer to a login waits after wrong passwords. Pure.
//!
//! A right password waits as long as a wrong one, or a quick answer would tell them apart. No login is ever refused here, and
//! where a user has logged in before, only wrong passwords for that name from that address count. So a stranger locks nobody out.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::time::{Duration, Instant};

/// Wrong passwords after which no answer waits.
const FREE_FAILURES: u32 = 3;
const FIRST_DELAY: Duration = Duration::from_millis(250);
const MAX_DELAY: Duration = Duration::from_secs(2);
/// Failures are forgotten so long after the last one.
const MEMORY: Duration = Duration::from_secs(600);
/// Of each of the two maps. The entry that was used longest ago makes room.
const MAX_ENTRIES: usize = 10_000;

/// The recent logins of a gateway.
#[derive(Debug, Default)]
pub(crate) struct Throttle {
    /// Names and addresses with which logins have failed.
    failures: BTreeMap<Key, Failures>,
    /// Names with the addresses from which they have logged in.
    known: BTreeMap<Key, Failures>,
}

/// The hash of a name, an address, or both.
type Key = (Option<u64>, Option<IpAddr>);

#[derive(Debug, Clone, Copy)]
struct Failures {
    count: u32,
    last: Instant,
}

impl Throttle {
    /// Counts a wrong password, and returns how long its answer waits.
    pub(crate) fn fail(&mut self, name: u64, address: Option<IpAddr>, now: Instant) -> Duration {
        let (address, delay) = (address.map(network), self.delay(name, address, now));
        if let Some(known) = self.known.get_mut(&(Some(name), address)) {
            *known = Failures { count: known.recent(now).saturating_add(1), last: now };
        }
        for key in [(Some(name), None), (None, address)] {
            let count = self.failures.get(&key).map_or(0, |failures| failures.recent(now)).saturating_add(1);
            insert(&mut self.failures, key, Failures { count, last: now });
        }
        delay
    }

    /// Notes a right password, and returns how long its answer waits.
    pub(crate) fn succeed(&mut self, name: u64, address: Option<IpAddr>, now: Instant) -> Duration {
        let delay = self.delay(name, address, now);
        insert(&mut self.known, (Some(name), address.map(network)), Failures { count: 0, last: now });
        delay
    }

    fn delay(&self, name: u64, address: Option<IpAddr>, now: Instant) -> Duration {
        let address = address.map(network);
        let recent = |key: Key| self.failures.get(&key).map_or(0, |failures| failures.recent(now));
        let count = match self.known.get(&(Some(name), address)) {
            Some(known) => known.recent(now),
            None => recent((Some(name), None)).max(recent((None, address))),
        };
        count.checked_sub(FREE_FAILURES).map_or(Duration::ZERO, |doublings| {
            FIRST_DELAY.saturating_mul(2_u32.saturating_pow(doublings)).min(MAX_DELAY)
        })
    }
}

impl Failures {
    fn recent(self, now: Instant) -> u32 {
        if now.saturating_duration_since(self.last) < MEMORY { self.count } else { 0 }
    }
}

fn insert(entries: &mut BTreeMap<Key, Failures>, key: Key, failures: Failures) {
    entries.insert(key, failures);
    if entries.len() > MAX_ENTRIES
        && let Some(oldest) = entries.iter().min_by_key(|(_, failures)| failures.last).map(|(key, _)| *key)
    {
        entries.remove(&oldest);
    }
}

/// One host of IPv6 has all addresses of a /64.
fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() & !u128::from(u64::MAX))),
        address @ IpAddr::V4(_) => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANN: u64 = 1;

    fn host(number: u8) -> Option<IpAddr> {
        Some(IpAddr::from([192, 0, 2, number]))
    }

    #[test]
    fn wrong_passwords_are_slowed_by_name_and_by_address_and_forgotten() {
        let (mut by_name, mut by_address, now) = (Throttle::default(), Throttle::default(), Instant::now());
        for (number, milliseconds) in (0..).zip([0, 0, 0, 250, 500, 1_000, 2_000, 2_000]) {
            assert_eq!(by_name.fail(ANN, host(number), now), Duration::from_millis(milliseconds));
            assert_eq!(by_address.fail(number.into(), host(1), now), Duration::from_millis(milliseconds));
        }
        assert_eq!(by_name.succeed(ANN, host(99), now), MAX_DELAY);
        assert_eq!(by_name.fail(ANN, host(1), now + MEMORY), Duration::ZERO);
    }

    #[test]
    fn a_stranger_does_not_slow_a_user_at_a_known_address_and_gains_nothing_by_an_own_login() {
        let (mut throttle, now) = (Throttle::default(), Instant::now());
        throttle.succeed(ANN, host(1), now);
        for _ in 0..100 {
            throttle.fail(ANN, host(2), now);
            throttle.succeed(7, host(2), now);
        }
        assert_eq!(throttle.succeed(ANN, host(1), now), Duration::ZERO);
        assert_eq!(throttle.fail(ANN, host(2), now), MAX_DELAY);
    }
}

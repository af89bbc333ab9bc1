use std::collections::BTreeSet;

use super::*;
use crate::calls::TABLE;

fn worker(id: &str) -> Identity {
    Identity::Worker(id.parse().unwrap())
}

fn driver(epoch: u64) -> Identity {
    Identity::Driver { id: "driver-1".parse().unwrap(), epoch }
}

fn token(role: Role) -> Caller {
    Caller::Token { id: "t1".to_owned(), role }
}

fn code(caller: &Caller, name: &str, speaker: Option<&Identity>, state: State<'_>) -> Result<(), String> {
    allowed(caller, Call { name, speaker }, state).map_err(|fault| {
        assert_eq!(fault.class, ErrorClass::Denied);
        fault.code
    })
}

const PRESENT: State<'static> = State { has_caller: true, submitter: None, is_client_mode: false };

/// The table of the design, written a second time: by caller, what it may call when nothing is its own.
#[test]
fn each_kind_of_caller_may_make_its_calls_and_no_others() {
    let open = |name: &&str| {
        name.ends_with('z')
            || name.ends_with("/sign-in")
            || name.contains(" /sign-in/oidc")
            || [".css", ".js", ".svg", ".ico"].iter().any(|extension| name.ends_with(extension))
    };
    let view = |name: &&str| {
        let reads = ["Status", "Watch", "Logs"].map(|call| format!("/lake.v1.Submissions/{call}"));
        let by_grants = [
            "POST /sql",
            "POST /sql/run",
            "POST /download",
            "POST /tables/{schema}/{table}/versions",
            "POST /queries/{id}/cancel",
        ];
        open(name)
            || name.starts_with("GET ")
            || reads.iter().any(|read| read == name)
            || *name == LIST
            || by_grants.contains(name)
    };
    let submit = |name: &&str| {
        let others = [
            SUBMIT,
            "/lake.v1.Submissions/PutSchedule",
            "/lake.v1.Security/Identify",
            "POST /v1/submissions/create",
            "POST /applications/{id}/again",
        ];
        view(name) || others.contains(name)
    };
    let admin = |name: &&str| {
        submit(name)
            || name.starts_with("POST ")
            || name.starts_with("/lake.v1.Submissions/")
            || name.starts_with("/lake.v1.Members/")
            || (name.starts_with("/lake.v1.Security/") && name.contains("Token"))
            || [
                "/lake.v1.Security/Grant",
                "/lake.v1.Security/JoinGrants",
                "/lake.v1.Security/TransferJob",
                "/lake.v1.Security/RotateAuthority",
            ]
            .contains(name)
    };
    let master = |name: &&str| {
        let others = ["/lake.v1.Drivers/", "/lake.v1.Workers/", "/arrow.flight."];
        !others.iter().any(|other| name.starts_with(other))
    };
    let renews = |name: &&str| *name == "/lake.v1.Security/Renew";
    let reader = |name: &&str| open(name) || renews(name) || name.starts_with("/arrow.flight.");
    let joining = |name: &&str| open(name) || *name == "/lake.v1.Security/Enroll";
    let joining_masters = |name: &&str| open(name) || *name == "/lake.v1.Security/EnrollMaster";
    type Allowed<'a> = &'a dyn Fn(&&str) -> bool;
    let cases: [(Caller, Allowed<'_>); 9] = [
        (Caller::Unknown, &open),
        (token(Role::Master), &joining_masters),
        (token(Role::Worker), &joining),
        (token(Role::View), &view),
        (token(Role::Submit), &submit),
        (token(Role::Admin), &admin),
        (Caller::Process(Identity::Master(1)), &master),
        (Caller::Process(worker("worker-1")), &reader),
        (Caller::Process(driver(7)), &reader),
    ];
    for (caller, expected) in cases {
        let names = || TABLE.iter().map(|(name, _)| *name);
        let found: BTreeSet<&str> = names().filter(|name| code(&caller, name, None, PRESENT).is_ok()).collect();
        let expected: BTreeSet<&str> = names().filter(|name| expected(name)).collect();
        assert_eq!(found, expected, "left, what {caller:?} may call; right, what it should");
    }
}

const SUBMIT: &str = "/lake.v1.Submissions/Submit";
const KILL: &str = "/lake.v1.Submissions/Kill";
const LIST: &str = "/lake.v1.Submissions/List";
const COMMIT: &str = "/lake.v1.Drivers/PermitCommit";
const ATTACH: &str = "/lake.v1.Workers/Attach";

#[test]
fn a_driver_speaks_for_its_own_launch_alone() {
    let caller = Caller::Process(driver(7));
    assert_eq!(code(&caller, COMMIT, Some(&driver(7)), PRESENT), Ok(()));
    assert_eq!(code(&caller, COMMIT, Some(&driver(8)), PRESENT), Err("identity".to_owned()));
    assert_eq!(code(&caller, COMMIT, None, PRESENT), Err("identity".to_owned()));
    // Its successor runs: the certificate is valid still, and counts no more.
    assert_eq!(code(&caller, COMMIT, Some(&driver(7)), State::default()), Err("identity".to_owned()));
}

#[test]
fn a_worker_opens_its_own_stream_and_neither_submits_nor_commits() {
    let (own, other) = (worker("worker-1"), worker("worker-2"));
    let caller = Caller::Process(own.clone());
    assert_eq!(code(&caller, ATTACH, Some(&own), PRESENT), Ok(()));
    assert_eq!(code(&caller, ATTACH, Some(&other), PRESENT), Err("identity".to_owned()));
    for name in [SUBMIT, LIST, COMMIT, "/lake.v1.RaftPeers/Send", "/lake.v1.Members/Add"] {
        assert_eq!(code(&caller, name, Some(&driver(7)), PRESENT), Err("identity".to_owned()), "{name}");
    }
}

#[test]
fn an_application_is_killed_by_its_submitter_and_by_administrators() {
    let own = State { submitter: Some("t1"), ..State::default() };
    let of_another = State { submitter: Some("t2"), ..State::default() };
    for (role, state, expected) in [
        (Role::Submit, own, Ok(())),
        (Role::Submit, of_another, Err("not-owner")),
        (Role::Submit, State::default(), Err("not-owner")),
        (Role::Admin, of_another, Ok(())),
        (Role::View, of_another, Err("role")),
    ] {
        assert_eq!(code(&token(role), KILL, None, state), expected.map_err(str::to_owned), "{role}");
    }
}

#[test]
fn a_submitter_is_the_driver_of_its_own_application_in_client_mode() {
    let own = State { submitter: Some("t1"), is_client_mode: true, ..State::default() };
    let caller = token(Role::Submit);
    assert_eq!(code(&caller, COMMIT, Some(&driver(7)), own), Ok(()));
    for state in [State { is_client_mode: false, ..own }, State { submitter: Some("t2"), ..own }] {
        assert_eq!(code(&caller, COMMIT, Some(&driver(7)), state), Err("identity".to_owned()));
    }
}

#[test]
fn a_call_that_is_not_in_the_table_is_refused_to_everybody() {
    for caller in [Caller::Unknown, token(Role::Admin), Caller::Process(Identity::Master(1))] {
        for name in ["/lake.v1.Submissions/Other", "GET /other", ""] {
            assert_eq!(code(&caller, name, None, PRESENT), Err("call".to_owned()), "{name}");
        }
    }
}

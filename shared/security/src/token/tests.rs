use lake_proto::folders::has_token;

use super::*;

const NOW_MS: u64 = 1_800_000_000_000;

fn pin() -> Pin {
    encode(&[3; 32]).parse().unwrap()
}

fn kept(token: &Token) -> Record {
    Record { id: token.id().to_owned(), role: token.role(), digest: token.digest(), expires_at_ms: None }
}

#[test]
fn a_token_comes_back_from_its_text() {
    for role in Role::ALL {
        let token = Token::create(role, pin()).unwrap();
        let again: Token = format!(" {}\n", token.reveal()).parse().unwrap();
        assert_eq!(again.reveal(), token.reveal());
        let of_windows: Token = format!("\u{feff}{}\r\n", token.reveal()).parse().unwrap();
        assert_eq!(of_windows.reveal(), token.reveal());
        assert!(has_token(token.reveal().as_bytes()), "jobs could read a file with it");
        assert_eq!((again.role(), again.pin(), again.id()), (role, pin(), token.id()));
        assert_eq!(admit(&again, Some(&kept(&token)), NOW_MS), Ok(role));
    }
}

#[test]
fn the_secret_is_neither_in_the_record_nor_in_what_is_logged() {
    let token = Token::create(Role::Admin, pin()).unwrap();
    let text = token.reveal();
    let secret = text.rsplit('.').next().unwrap();
    for shown in [format!("{:?}", kept(&token)), format!("{token:?}")] {
        assert!(!shown.contains(secret), "{shown}");
    }
}

#[test]
fn a_damaged_token_is_refused_without_being_repeated() {
    let token = Token::create(Role::Submit, pin()).unwrap().reveal();
    for (wrong, expected) in [
        ("hunter2".to_owned(), "it has no dots"),
        (format!("{token}.x"), "it has 6 parts"),
        (token.replace("lake1.", "lake2."), "another word"),
        (token.replace(".submit.", ".root."), "its role"),
        (token.replace(&encode(&[3; 32]), "AAAA"), "its pin"),
        (token[..token.len() - 1].to_owned(), "its end"),
    ] {
        let fault = wrong.parse::<Token>().unwrap_err();
        assert_eq!((fault.class, fault.code.as_str()), (ErrorClass::Denied, "token-form"));
        assert!(fault.message.contains(expected) && !fault.message.contains(&wrong), "{fault}");
    }
}

#[test]
fn a_token_counts_until_it_is_revoked_or_expired() {
    let (token, other) = (Token::create(Role::Worker, pin()).unwrap(), Token::create(Role::Worker, pin()).unwrap());
    let of_another_secret = Record { digest: kept(&other).digest, ..kept(&token) };
    let code = |record: Option<Record>| admit(&token, record.as_ref(), NOW_MS).map_err(|fault| fault.code);
    for (record, expected) in [
        (Some(Record { expires_at_ms: Some(NOW_MS + 1), ..kept(&token) }), Ok(Role::Worker)),
        (None, Err("token-unknown")),
        (Some(kept(&other)), Err("token-unknown")),
        (Some(of_another_secret), Err("token-unknown")),
        (Some(Record { expires_at_ms: Some(NOW_MS), ..kept(&token) }), Err("token-expired")),
    ] {
        assert_eq!(code(record.clone()), expected.map_err(str::to_owned), "{record:?}");
    }
}

#[test]
fn a_token_says_more_than_its_record_in_vain() {
    let token = Token::create(Role::View, pin()).unwrap();
    let forged: Token = token.reveal().replace(".view.", ".admin.").parse().unwrap();
    assert_eq!(admit(&forged, Some(&kept(&token)), NOW_MS), Ok(Role::View));
}

#[test]
fn a_request_has_its_token_behind_bearer_or_as_a_password() {
    let token = Token::create(Role::View, pin()).unwrap();
    let basic = format!("Basic {}", STANDARD.encode(format!("anybody:{}", token.reveal())));
    for header in [format!("Bearer {}", token.reveal()), format!("bearer {}", token.reveal()), basic] {
        assert_eq!(Token::of_authorization(&header).unwrap().reveal(), token.reveal());
    }
    for header in ["", "Bearer", "Bearer lake1", "Basic dXNlcg==", "Basic dXNlcjpwYXNz", "Basic ?", "Digest x"] {
        assert_eq!(Token::of_authorization(header).unwrap_err().code, "token-form", "{header}");
    }
}

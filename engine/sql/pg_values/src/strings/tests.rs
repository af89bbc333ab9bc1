//! Strings against the answers of PostgreSQL 15. Pure.

use crate::numbers::tests::{answer, check};

#[test]
fn positions_count_characters() {
    check(
        r"substr(text, int4, int4) ; héllo ; 0 ; 3 => hé
        substr(text, int4, int4) ; abc ; 1 ; -1 => !22011
        overlay(text, text, int4, int4) ; héllo ; X ; 2 ; 3 => hXo
        right(text, int4) ; héllo ; -1 => éllo
        right(text, int4) ; héllo ; 0 => ''
        lpad(text, int4, text) ; a ; 4 ; éx => éxéa
        lpad(text, int4, text) ; abc ; 2 ; x => ab
        lpad(text, int4, text) ; a ; 2147483647 ; x => !54000
        split_part(text, text, int4) ; a,b,c ; , ; -1 => c
        split_part(text, text, int4) ; a ; , ; 0 => !22023
        translate(text, text, text) ; héllo ; él ; e => heo
        length(bpchar) ; 'ab  ' => 2
        upper(text) ; straße => STRAßE
        initcap(text) ; éA_b1C => Éa_B1c",
    );
}

#[test]
fn values_are_formatted_and_quoted() {
    check(
        r"format(text, variadic any) ; %2$-3s|%1$L|%s ; a\ ; b => b  |E'a\\'|b
        format(text, variadic any) ; %*s ; 3 ; a => '  a'
        format(text, variadic any) ; %I ; NULL => !22004
        format(text, variadic any) ; %s%s ; a => !22023
        concat_ws(text, variadic any) ; - ; a ; NULL ; b => a-b
        quote_ident(text) ; name => name
        unistr(text) ; \d83d\de00\u00e9 => 😀é
        unistr(text) ; \d83d => !42601",
    );
}

#[test]
fn bytes_are_encoded() {
    check(
        r"text::bytea ; a\\\001 => \x615c01
        text::bytea ; \x61 6 => !22023
        text::bytea ; \9 => !22P02
        text::uuid ; {A0EEBC99-9c0b4ef8-bb6d6bb9-bd380a11} => a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11
        text::uuid ; a0eebc99 => !22P02
        encode(bytea, text) ; \x00ff5c ; escape => \000\377\\
        encode(bytea, text) ; ab ; base64 => YWI=
        convert_to(text, text) ; é ; LATIN1 => \xe9
        convert_to(text, text) ; € ; LATIN1 => !22P05
        set_bit(bytea, int8, int4) ; \x0000 ; 9 ; 1 => \x0002
        set_bit(bytea, int8, int4) ; \x00 ; 8 ; 1 => !2202E
        md5(text) ; a => 0cc175b9c0f1b6a831c399e269772661",
    );
}

#[test]
fn like_and_similar_honour_their_escapes() {
    check(
        r"~~(text, text) ; abcbd ; a%b_ => t
        ~~(text, text) ; ab ; a\% => f
        ~~(text, text) ; ab ; a\ => !22025
        ~~*(text, text) ; É ; é => t
        like_escape(text, text) ; #%\## ; # => \%\\\#
        similar_to_escape(text, text) ; (a|b)%[%_].#_ ; # => ^(?:(?:a|b).*[%_]\.\_)$",
    );
}

#[test]
fn regular_expressions_are_advanced_ones() {
    check(
        r"~(text, text) ; a b ; \mb\M => t
        ~(text, text) ; aa ; (a)\1 => t
        ~(text, text) ; A ; (?i)a => t
        ~(text, text) ; a.b ; ***=a.b => t
        ~(text, text) ; & ; [a&&b] => t
        ~(text, text) ; a ; a** => !2201B
        ~(text, text) ; a ; \q => !2201B
        regexp_count(text, text, int4 = 1, text = c) ; abab ; b* ; 2 ; c => 4
        regexp_replace(text, text, text, int4, int4 = 1, text = c) ; a1b2c3 ; \d ; <\&> ; 3 ; 2 ; c => a1b2c<3>",
    );
}

#[test]
fn the_longest_or_shortest_match_is_divided_from_the_left() {
    check(
        r"substring(text, text) ; abcd ; a|ab|abc => abc
        substring(text, text) ; xy123z ; y*?(\d{1,3}) => 1
        substring(text, text) ; Acé ; [a-c]|$.* => c
        substring(text, text) ; ab ; a?(ab)? => ab
        regexp_replace(text, text, text, text = c) ; weeknights ; (week|wee)(night|knights) ; \1,\2 ; c => wee,knights
        regexp_replace(text, text, text, text = c) ; abc ; (a*)+(.*?)(c?) ; \1,\2,\3 ; c => ,b,c
        regexp_replace(text, text, text, text = c) ; abc ; x* ; - ; g => -a-b-c-",
    );
}

#[test]
fn patterns_with_many_ways_to_fail_end_soon() {
    let (text, like) = ("a".repeat(2000), "%a".repeat(50) + "b");
    assert_eq!(answer("~~(text, text)", &[Some(&text), Some(&like)]), "f");
    assert_eq!(answer("substring(text, text)", &[Some(&text), Some("(a|aa)*(a*)*b")]), "NULL");
    assert_eq!(answer("~(text, text)", &[Some("a"), Some(&"(".repeat(5000))]), "!2201B");
}

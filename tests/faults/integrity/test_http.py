"""A table has all records of a web server, or the step fails and leaves it alone."""
import pytest
from web_server import WebServer

AT_ONCE = {"Retry-After": 0}
PAGES = 'paging = { kind = "page", size = 2 }'
OFFSETS = 'paging = { kind = "offset", size = 2 }'
DATA = 'records = "data"\n'
CURSOR = DATA + 'paging = { kind = "cursor", field = "next" }'
ONE, TWO, THREE = ({"id": number} for number in (1, 2, 3))


def ok(body, headers=None):
    return 200, headers or {}, body


# The keys of a source, and the replies to its requests.
WHOLE = {
    "link_outside_ascii": ('paging = { kind = "link" }', [ok([ONE], {"Link": '<?p=2>; title="é"; rel=next'}), ok([TWO, THREE])]),
    "ready_later": ("", [(202, AT_ONCE, {"state": "queued"}), ok([ONE, TWO, THREE])]),
    "rate_limits": ("", [(403, AT_ONCE, b""), (403, {"X-RateLimit-Remaining": 0}, b""), (522, AT_ONCE, b""), ok([ONE, TWO, THREE])]),
    "refused_behind_a_short_page": (PAGES, [ok([ONE, TWO]), ok([THREE]), (404, {}, b"")]),
    "refused_behind_the_total": (PAGES, [ok([ONE, TWO, THREE], {"X-WP-Total": 3}), (400, {}, b"")]),
    "refused_behind_null": (DATA + PAGES, [ok({"data": [ONE, TWO, THREE], "next": None}), (404, {}, b"")]),
    "ranges": (OFFSETS, [(206, {"Content-Range": "0-1/3"}, [ONE, TWO]), (206, {"Content-Range": "2-2/3"}, [THREE]), (416, {}, b"")]),
    "whole_range": ("", [(206, {"Content-Range": "items 0-2/3"}, [ONE, TWO, THREE])]),
    "repeated_cursor": (CURSOR, [ok({"data": [ONE, TWO, THREE], "next": "a", "errors": []}), ok({"data": [], "next": "a"})]),
    "null_behind_a_short_page": (DATA + PAGES, [ok({"data": [ONE, TWO]}), ok({"data": [THREE]}), ok({"data": None})]),
    "first_page_on_purpose": ("allow_partial = true", [ok([ONE, TWO, THREE], {"Link": "<?p=2>; rel=next"})]),
}
# The job may mean just these records.
WARNED = {
    "link_without_paging": ("", [ok([ONE], {"Link": "<?p=2>; rel=next"})]),
    "next_records_url": (DATA, [ok({"data": [ONE], "nextRecordsUrl": "/x"})]),
    "next_page_url": (DATA, [ok({"data": [ONE], "next_page_url": "/x"})]),
    "not_last": (DATA, [ok({"data": [ONE], "isLast": False})]),
    "cut_by_a_limit": (DATA, [ok({"data": [ONE], "exceededTransferLimit": True})]),
    "total_pages": (DATA, [ok({"data": [ONE], "total_pages": 3})]),
    "total_beside_offset": (DATA, [ok({"data": [ONE], "total": 9, "offset": 0})]),
    "bare_total": (DATA, [ok({"data": [ONE], "total": 9})]),
    "nested_total": ('records = "hits.hits"', [ok({"hits": {"hits": [ONE], "total": {"value": 9}}})]),
    "bare_total_of_pages": (DATA + PAGES, [ok({"data": [ONE], "total": 9}), ok({"data": [], "total": 0})]),
}
IN_DOUBT = {
    "none_of_the_total": (DATA, [ok({"data": [], "total": 9})], "http-incomplete"),
    "total_of_pages": (DATA + PAGES, [ok({"data": [ONE], "total": 9, "page": 1}), ok({"data": [], "page": 2})], "http-incomplete"),
    "never_ready": ("", [(202, AT_ONCE, b"")] * 100, "http-unavailable"),
    "part": ("", [(206, {}, [ONE])], "http-incomplete"),
    "part_of_the_bytes": (PAGES, [(206, {"Content-Range": "bytes 0-10/99"}, [ONE])], "http-incomplete"),
    "null": (CURSOR, [ok({"data": [ONE], "next": 2}), ok({"data": None})], "http-incomplete"),
    "errors": (DATA, [ok({"data": [], "errors": [{"message": "slow"}]})], "http-incomplete"),
    "only_an_error": ("", [ok({"error": "quota", "code": 7})], "http-incomplete"),
    "other_cursor": (CURSOR, [ok({"data": [ONE], "meta": {"next_cursor": "a"}})], "http-incomplete"),
    "fewer_than_the_total": (PAGES, [ok([ONE, TWO], {"X-Total-Count": 3}), ok([])], "http-incomplete"),
    "refused_behind_a_full_page": (PAGES, [ok([ONE, TWO]), (404, {}, b"")], "http-not-found"),
    "csv_without_a_header": ('format = "csv"', [ok(b"")], "http-incomplete"),
}


def scripted(replies):
    left = {f"/{name}": iter(found) for name, found in replies.items()}
    return WebServer(lambda target: next(left[target.split("?")[0]]))


def step(server, name, keys):
    keys += "" if "format" in keys else '\nformat = "json"'
    return (f'[[source]]\nname = "s_{name}"\nurl = "{server.url}/{name}"\nschema = {{ id = "int" }}\n{keys}\n'
            f'[[table]]\nname = "b.{name}"\nfrom = "s_{name}"\nmode = "overwrite"\n')


def test_a_parameter_that_only_resembles_a_limit_excuses_no_part(project):
    with scripted({"t": [(206, {}, [ONE])]}) as server:
        project.job(step(server, "t", "").replace('/t"', '/t?topic=a&max_price=9"'))
        project.fails("http-incomplete")


def test_the_usual_ends_of_paging_and_rate_limits_give_all_records(project):
    with scripted({name: replies for name, (_, replies) in WHOLE.items()}) as server:
        project.job("".join(step(server, name, keys) for name, (keys, _) in WHOLE.items()))
        assert "allow_partial" not in project.run()
    assert {name: project.rows(f"b.{name}", "id") for name in WHOLE} == dict.fromkeys(WHOLE, [(1,), (2,), (3,)])


def test_a_single_page_and_a_bare_total_get_a_warning(project):
    with scripted({name: replies for name, (_, replies) in WARNED.items()}) as server:
        project.job("".join(step(server, name, keys) for name, (keys, _) in WARNED.items()))
        output = project.run()
    for name in WARNED:
        assert project.rows(f"b.{name}", "id") == [(1,)] and f"source s_{name}: the answer" in output, name


def test_a_part_that_the_address_asks_for_gets_a_warning(project):
    with scripted({"t": [(206, {"Content-Range": "0-0/9"}, [ONE])]}) as server:
        project.job(step(server, "t", "").replace('/t"', '/t?limit=1"'))
        assert "a total of 9" in project.run()


def test_answers_that_may_be_incomplete_leave_the_table_alone(project):
    with scripted({"t": [ok([THREE])]}) as server:
        project.job(step(server, "t", ""))
        project.run()
    for name, (keys, replies, code) in IN_DOUBT.items():
        with scripted({"t": replies}) as server:
            project.job(step(server, "t", keys))
            result = project.submit()
        assert result.returncode != 0 and f"/{code}" in result.stderr, (name, result.stderr)
    assert project.rows("b.t", "id") == [(3,)]


def export(project, server):
    project.job(f'[[export]]\nname = "e"\nsql = "SELECT 1 AS id"\nurl = "{server.url}/a"')


def test_an_export_sends_the_same_batch_until_it_is_taken(project):
    first = [(status, AT_ONCE, b"") for status in (524, 409, 403)] + [(308, {"Location": "/b"}, b"")]
    with scripted({"a": first, "b": [(207, {}, [{"status": 201}])]}) as server:
        export(project, server)
        project.run()
    targets, keys, bodies = zip(*server.requests, strict=True)
    assert (targets, len(set(keys)), set(bodies)) == (("/a",) * 4 + ("/b",), 1, {b'[{"id":1}]'})


@pytest.mark.parametrize("body", [{"failed": 1}, [{"status": 200}, {"status": 422}], b""])
def test_a_multi_status_without_proof_fails_the_export(project, body):
    with scripted({"a": [(207, {}, body)]}) as server:
        export(project, server)
        project.fails("export-value")


def test_rows_follow_no_redirect_to_another_server(project):
    with scripted({}) as other, scripted({"a": [(307, {"Location": other.url}, b"")]}) as server:
        export(project, server)
        project.fails("http-refused")
    assert other.requests == []

"""The JSON and the nested struct of the table `visits`, as DuckDB makes them from the number `i` of a row."""


def one_of(what: str, *values: str) -> str:
    return f"[{', '.join(values)}][1 + pick(i, '{what}', {len(values)})]"


def member(name: str, value: str) -> str:
    """In some rows it is null, and in some it is missing."""
    key = f"""'"{name}":'"""
    return f"CASE pick(i, 'has {name}', 10) WHEN 0 THEN NULL WHEN 1 THEN {key} || 'null' ELSE {key} || {BLANK} || {value} END"


def json_object(what: str, *members: str) -> str:
    """Its members come in two orders."""
    order = one_of(what, f"range(1, {len(members) + 1})", f"range({len(members)}, 0, -1)")
    return enclosed("{}", f"list_select([{', '.join(members)}], {order})")


def enclosed(brackets: str, texts: str) -> str:
    """DuckDB joins a list only by a constant."""
    return f"'{brackets[0]}' || replace(array_to_string({texts}, chr(1)), chr(1), ',' || {BLANK}) || '{brackets[1]}'"


def json_string(what: str, *texts: str) -> str:
    return one_of(what, *(f"""'"{text}"'""" for text in texts))


def item(place: int) -> str:
    return f"""'{{"n":' || pick(i, 'item {place}', 9) || ',"sku":"s' || pick(i, 'sku {place}', 500) || '"}}'"""


def sometimes_null(what: str, value: str) -> str:
    return f"CASE WHEN pick(i, 'no {what}', 10) > 0 THEN {value} END"


def struct(what: str, **fields: str) -> str:
    """Each field may be NULL, and so may a struct that is one."""
    return f"struct_pack({', '.join(f'{name} := ' + sometimes_null(what + name, value) for name, value in fields.items())})"


BLANK = one_of("blank", "''", "''", "' '", "chr(10) || chr(9)")
# Some look like the JSON around them.
NAMES = ["", "Ada", "Köln", "K\\u00f6ln", "日本語", "\\ud83d\\ude00", 'a \\"b\\"', "back\\\\", "two\\nlines", '},{\\"n\\":1]',
         "a name of more than thirty-two bytes, with a comma"]
ADDRESS = json_object("address", member("city", json_string("city", *NAMES)), member("kind", json_string("place", "home", "shop")))
BUYER = json_object("buyer", member("name", json_string("name", *NAMES)), member("id", "pick(i, 'buyer id', 900) * 10000019"),
                    member("address", ADDRESS))
DOCUMENT = json_object(
    "document",
    member("kind", json_string("kind", "sale", "refund", "view", "Sale")),
    member("n", one_of("n or not", *["CAST(pick(i, 'json n', 200) - 50 AS string)"] * 9, """'"many"'""")),
    member("amount", one_of("form", "CAST((pick(i, 'amount', 4000) - 400) * 0.25 AS string)", "pick(i, 'amount', 90) || 'e1'")),
    member("paid", one_of("paid", "'true'", "'false'")),
    member("since", """'"' || (DATE '2024-01-01' + CAST(pick(i, 'since', 90) AS int)) || '"'"""),
    member("buyer", BUYER),
    member("items", enclosed("[]", f"[{item(0)}, {item(1)}, {item(2)}][:pick(i, 'items', 4)]")))
PAYLOAD = (f"CASE pick(i, 'payload', 40) WHEN 0 THEN NULL WHEN 1 THEN 'no JSON' WHEN 2 THEN '' WHEN 3 THEN '{{}}' "
           f"WHEN 4 THEN ({DOCUMENT})[:-2] ELSE {DOCUMENT} END")

# `name` is there at three levels, so a scan must go by whole paths.
CONTEXT = sometimes_null("context", struct(
    "context",
    name="'visit ' || pick(i, 'visit', 5000)",
    device=struct("device", name=one_of("device", "'phone'", "'tablet'", "''", "'a desktop computer'"),
                  build="CAST(pick(i, 'build', 40) AS int)"),
    geo=struct("geo", city=struct("city", name="'city ' || pick(i, 'town', 300)", people="pick(i, 'people', 100000)"),
               height="(pick(i, 'height', 4000) - 400) / 4"),
    tags="['a', NULL, 'c'][:pick(i, 'tags', 4)]",
    price="CAST(pick(i, 'price', 4000) * 0.25 AS decimal(12,2))",
    since="DATE '2024-01-01' + CAST(pick(i, 'first', 90) AS int)"))

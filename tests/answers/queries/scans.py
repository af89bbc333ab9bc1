"""Queries that need only a part of what is stored: some members of JSON, some fields of a struct, or a few whole rows."""
from relations import Relations, scan
from selections import Column, Selection, own_columns
from tables import COLUMNS, KEYS, SHORT_TEXTS, TABLES, VISITS
from tree import Sql, listed, sql, translated

# Paths into `payload`, each with the kind and the type of its value.
MEMBERS = {"kind": ("s", "string"), "n": ("n", "int"), "amount": ("f", "double"), "paid": ("s", "boolean"), "since": ("t", "date"),
           "buyer.name": ("s", "string"), "buyer.id": ("id", "bigint"), "buyer.address.city": ("s", "string"),
           "buyer.address.kind": ("s", "string"), "items[0].n": ("n", "int"), "items[2].n": ("n", "int"),
           "items[1].sku": ("s", "string"), "absent": ("s", "string")}
# Their values are JSON, or are not there.
OTHER_PATHS = ["items", "items[1]", "items[7].n", "kind.n", "buyer.absent"]
NESTED_TYPES = {"buyer": "struct<address:struct<kind:string,city:string>,id:bigint,name:string>",
                "items": "array<struct<n:int,sku:string>>"}
# DuckDB fails on a text that is no JSON.
JSON_TEXT = "json_extract_string(CASE WHEN json_valid({0}) THEN {0} END, '$.{1}')"
# Paths into `context`, each with its kind.
FIELDS = {"name": "s", "device.name": "s", "device.build": "n", "geo.city.name": "s", "geo.city.people": "id", "geo.height": "f",
          "price": "d", "since": "t"}
STRUCTS = ["context", "context.device", "context.geo", "context.geo.city"]


def json_members(made: Relations) -> Selection:
    alias, paths = made.alias(), made.chance.sample(list(MEMBERS), made.chance.randint(2, 6))
    payload = f"{alias}.payload"
    if made.happens(60):
        values = [text_at(made, payload, path) for path in [*paths, *made.chance.sample(OTHER_PATHS, made.chance.randint(0, 1))]]
    else:
        names = dict.fromkeys(path.split(".")[0].split("[")[0] for path in [*paths, *made.chance.sample(list(MEMBERS), 2)])
        schema = ", ".join(f"{name} {NESTED_TYPES.get(name) or MEMBERS[name][1]}" for name in names)
        values = [parsed_at(payload, schema, path) for path in paths]
    if made.happens(25):
        values[-1] = Column(values[-1].kind, sql("CASE WHEN {} THEN {} END", made.test([alias]), values[-1].value))
    return extracted(made, alias, values, f"data.{VISITS.name}")


def text_at(made: Relations, payload: str, path: str) -> Column:
    kind, type_name = MEMBERS.get(path, ("s", "string"))
    text = translated("get_json_object({0}, '$.{1}')", JSON_TEXT, payload, path)
    # The engines write a double in different ways.
    is_cast = kind == "f" or (kind != "s" and made.happens(50))
    return Column(kind, sql(f"try_cast({{}} AS {type_name})", text)) if is_cast else Column("s", text)


def parsed_at(payload: str, schema: str, path: str) -> Column:
    kind, type_name = MEMBERS[path]
    value = f"from_json({{0}}, '{schema}').{path}"
    # In ANSI mode, brackets fail beyond the end of an array.
    value = f"get({value.replace('[', ', ').replace(']', ')')}" if "[" in path else value
    typed = translated(value, f"try_cast({JSON_TEXT} AS {type_name})", payload, path)
    return Column(kind, sql("CAST({} AS string)", typed) if type_name == "boolean" else typed)


def struct_fields(made: Relations) -> Selection:
    alias, table = made.alias(), f"data.{VISITS.name}"
    values = [Column(FIELDS[path], f"{alias}.context.{path}") for path in made.chance.sample(list(FIELDS), made.chance.randint(1, 3))]
    if made.happens(25):
        values.append(Column("n", f"CASE WHEN {alias}.{made.chance.choice(STRUCTS)} IS NULL THEN 1 ELSE 0 END"))
    if made.happens(20):
        values.append(Column("n", translated("size({0})", "len({0})", f"{alias}.context.tags")))
    # The struct passes a node before its fields are taken. That node may use another field.
    field, names = f"context.{made.chance.choice(list(FIELDS))}", f"{', '.join(COLUMNS)}, context"
    rows = made.chance.choice([table] * 4 + [
        f"(SELECT {names} FROM {table} WHERE {field} IS NOT NULL)",
        f"(SELECT {names} FROM {table} WHERE id IS NOT NULL ORDER BY {made.order([field, 'id'])} LIMIT 3000)",
        f"(SELECT {names} FROM {table} WHERE n = 1 UNION ALL SELECT {names} FROM {table} WHERE {field} IS NULL)",
        f"(SELECT v.* FROM data.few LEFT JOIN {table} v ON few.k = v.context.device.build)"])
    return extracted(made, alias, values, sql("{}", rows, plain=table))


def extracted(made: Relations, alias: str, values: list[Column], rows: str | Sql) -> Selection:
    """The values as columns, or as the key and the arguments of an aggregation. One may also be in a condition."""
    tested = made.chance.choice(values)
    tests = [made.test([alias]), sql(f"{{}} IS {made.chance.choice(['', 'NOT '])}NULL", tested.value),
             sql(f"{{}} > {made.constant(tested.kind)}", tested.value)]
    where = sql(" WHERE {}", made.chance.choice(tests), plain="") if made.happens(50) else ""
    source = sql(f"{{}} {alias}{{}}", rows, where)
    if made.happens(60):
        return Selection(own_columns(alias, ["id"]), values, source)
    results = [Column("id", "count(*)")]
    for column in values[1:]:
        kind, call = made.chance.choice([(column.kind, "min({})"), (column.kind, "max({})"), ("id", "count(DISTINCT {})")])
        results.append(Column(kind, sql(call, column.value)))
    return Selection(values[:1], results, sql("{} GROUP BY {}", source, values[0].value))


def wide_read(made: Relations) -> Selection:
    """All columns, because a scan decodes conditions first only for a lookup or beside eight other columns."""
    alias = made.alias()
    table = made.chance.choice([table for table in TABLES if table.name in ("facts", "sales", "events", "items")] + [TABLES[0]] * 2)
    column = made.chance.choice([column for column in COLUMNS if column not in ("f", "p")])
    tests = [selective(made, f"{alias}.{column}", column)]
    if made.happens(25):
        tests = [sql("({} OR {})", tests[0], selective(made, f"{alias}.{column}", column), kind="condition")]
    if made.happens(35):
        tests.append(sql(f"{alias}.n = {made.constant('n')}", plain="TRUE"))
    tests += [made.test([alias]) for _ in range(made.chance.choice([0, 0, 0, 1, 2]))]
    made.chance.shuffle(tests)
    source = sql(f"{{}} {alias} WHERE {{}}", scan(table), listed(tests, " AND "))
    return Selection(own_columns(alias, COLUMNS[:1]), own_columns(alias, COLUMNS[1:]), source)


def selective(made: Relations, own: str, column: str) -> Sql:
    """Most keep less than one row in 16. Some keep a few more, or many at one end of the table, so the scan changes its way."""
    number = made.chance.randrange(KEYS)
    several = ", ".join(made.constant(column) for _ in range(made.chance.choice([2, 5, 30] if column in ("id", "k") else [2])))
    forms = {"id": [f"{own} = {number}", f"{own} BETWEEN {number} AND {number + 400}", f"({own} < {number} OR {own} > 60000)"],
             "k": [f"{own} = {number}", f"NOT ({own} < {KEYS - 60})", f"{own} BETWEEN {number} AND {number + 50}"],
             "n": [f"{own} > 8"], "d": [f"{own} > 890.5", f"{own} < -95"], "t": [f"{own} > DATE '2024-04-08'"],
             "s": [f"{own} LIKE '%z'", f"{own} > '{SHORT_TEXTS[-2]}'"], "l": [f"{own} LIKE '%{number % 100}'", f"{own} LIKE 'b1%'"],
             "m": [f"{own} < TIMESTAMP '2024-02-01 12:00:00'"]}[column]
    test = made.chance.choice([*forms * 2, f"{own} = {made.constant(column)}", f"{own} IN ({several})", f"{own} IS NULL"])
    return sql(f"({test})", kind="condition")

"""The forms of expressions by their types. `{name}` is an expression of that type, or one of the WORDS."""

INTEGERS = ["int2", "int4", "int8"]
TIMESTAMPS = ["timestamp", "timestamptz"]


def quoted(words: str, separator: str = " ") -> list[str]:
    return [f"'{word}'" for word in words.split(separator)]


WORDS = {
    "arithmetic": ["+", "-", "*", "/"],
    "exact_arithmetic": ["+", "-", "*", "/", "%"],
    "sign": ["+", "-"],
    "comparison": ["=", "<>", "<", "<=", ">", ">=", "IS DISTINCT FROM"],
    "small": ["(-2)", "(-1)", "0", "1", "2", "3", "5", "12"],
    "rounding": ["round", "trunc", "ceil", "floor", "abs", "sign"],
    "date_field": "year quarter month week day dow isodow doy isoyear decade century epoch".split(),
    "time_field": "hour minute second milliseconds microseconds epoch".split(),
    "interval_field": "year month day hour minute second epoch".split(),
    "unit": quoted("year quarter month week day hour minute second milliseconds decade"),
    "zone": quoted("UTC Europe/Vienna America/New_York Asia/Kolkata Australia/Lord_Howe"),
    "date_pattern": quoted("YYYY-MM-DD|DD.MM.YY HH24:MI:SS|FMDay, FMDDth FMMonth|IYYY-IW-ID|Dy Mon DD HH12:MI AM|Q DDD WW|SS.MS US|TZ OF", "|"),
    "number_pattern": quoted("999 FM999990.00 9,999.99 0000 S999D9 999.9MI FM9.999 999PR"),
    "like_pattern": quoted(r"a% %b% _ %\%% A_c %"),
    "regex": quoted(r"^a [0-9]+ \s+ b|c (.)\1 ^$"),
    "delimiter": quoted(",| |a|bc", "|"),
}


def choices(kind: str) -> list[str]:
    """The forms that give one of their arguments."""
    forms = ["CASE WHEN {bool} THEN @ ELSE @ END", "coalesce(@, @)", "nullif(@, @)", "greatest(@, @)", "least(@, @)"]
    # Lake shows each of these numerics with the greatest scale among them, by intention. The cast hides that.
    return [(f"({form})::numeric(30,6)" if kind == "numeric" else form).replace("@", f"{{{kind}}}") for form in forms]


def each(kinds: list[str], *forms: str) -> list[str]:
    """The forms with each of the types in place of `@`."""
    return [form.replace("@", f"{{{kind}}}") for kind in kinds for form in forms]


OWN_FORMS = {
    "bool": [
        *each(["int4", "numeric", "float8", "text", "date", "time", *TIMESTAMPS, "interval"], "@ {comparison} @"),
        *each(["int8", "float4", "float8"], "{numeric} {comparison} @"),
        *each(TIMESTAMPS, "{date} {comparison} @", "@ {comparison} '2025-03-30 02:30'", "(@, @) OVERLAPS (@, {interval})"),
        *each(["int4", "numeric", "date", "interval"], "@ BETWEEN @ AND @", "@ IN (@, @)", "@ IS NULL"),
        "{timestamp} {comparison} {timestamptz}", "{interval} {comparison} '30 days'", "{int4} {comparison} '7'",
        "{int4} = ANY (ARRAY[{int4}, {int8}])", "{bool} AND {bool}", "{bool} OR {bool}", "NOT {bool}", "{bool} IS NOT TRUE",
        "{text} LIKE {like_pattern}", "{text} ILIKE {like_pattern}", "{text} ~ {regex}", "starts_with({text}, {text})",
    ],
    "int2": ["{int2} {exact_arithmetic} {int2}", "{int4}::int2", "abs({int2})"],
    "int4": [
        *each(["int2", "int4"], "{int4} {exact_arithmetic} @"),
        *each(["int8", "numeric", "float8", "bool"], "@::int4"),
        "- {int4}", "abs({int4})", "{int4} {sign} '3'", "{int4} & {int4}", "{int4} # {int4}", "mod({int4}, {int4})", "gcd({int4}, {int4})",
        "{date} - {date}", "length({text})", "octet_length({text})", "position({delimiter} IN {text})", "ascii({text})",
    ],
    "int8": [*each(INTEGERS, "@ {exact_arithmetic} {int8}"), *each(["int4", "numeric", "float8"], "@::int8"), "- {int8}"],
    "numeric": [
        *each(["int4", "int8", "numeric"], "{numeric} {exact_arithmetic} @", "@ {exact_arithmetic} {numeric}"),
        *each(["int4", "numeric", "float4", "float8"], "@::numeric", "@::numeric(12,2)"),
        *each(["date", *TIMESTAMPS], "extract({date_field} FROM @)"),
        *each(["time", *TIMESTAMPS], "extract({time_field} FROM @)"),
        "extract({interval_field} FROM {interval})", "extract(timezone FROM {timestamptz})", "- {numeric}", "{rounding}({numeric})",
        "round({numeric}, {small})", "trunc({numeric}, {small})", "div({numeric}, {numeric})", "sqrt(abs({numeric}))",
        "ln(abs({numeric}) + 1)", "{numeric} ^ {small}", "trim_scale({numeric})",
    ],
    "float4": ["{float4} {arithmetic} {float4}", "{numeric}::float4", "{float8}::float4"],
    "float8": [
        *each(["int4", "numeric", "float4", "float8"], "{float8} {arithmetic} @", "@::float"),
        *each(["date", *TIMESTAMPS], "date_part('{date_field}', @)"),
        "{float4} {arithmetic} {int4}", "date_part('{interval_field}', {interval})", "{rounding}({float8})", "{rounding}({int4} * 0.5::float8)",
        "floor({int4})", "sqrt(abs({float8}))", "ln({float8})", "power({float8}, {small})", "{int4} ^ {small}",
    ],
    "text": [
        *each(["bool", "int8", "numeric", "float4", "float8", "date", "time", *TIMESTAMPS, "interval"], "@::text"),
        *each(["text", "int4", "numeric", "date"], "{text} || @", "concat(@, {text})"),
        *each(["date", *TIMESTAMPS], "to_char(@, {date_pattern})"),
        *each(["int4", "numeric", "float8"], "to_char(@, {number_pattern})"),
        "to_char({interval}, 'DD HH24:MI:SS')", "upper({text})", "lower({text})", "initcap({text})", "reverse({text})", "md5({text})",
        "trim({text})", "trim(LEADING {delimiter} FROM {text})", "left({text}, {small})", "right({text}, {small})",
        "substring({text} FROM {small} FOR {small})", "substr({text}, {small})", "substring({text} FROM {regex})",
        "lpad({text}, {small}, {text})", "rpad({text}, {small})", "repeat({text}, {small})", "replace({text}, {delimiter}, {text})",
        "split_part({text}, {delimiter}, {small})", "translate({text}, 'abé', 'xy')", "regexp_replace({text}, {regex}, '-', 'g')",
        "concat_ws({delimiter}, {text}, {bool}, {numeric})", "format('%s: %L', {interval}, {text})", "{text}::varchar(3)::text",
    ],
    "date": [
        *each(TIMESTAMPS, "@::date"),
        "{date} {sign} ({int4} % 4000)", "{small} + {date}", "date({timestamptz})", "make_date(2024, {small}, 30)",
        "to_date(to_char({date}, 'DD Mon YYYY'), 'DD Mon YYYY')", "{date}::text::date",
    ],
    "time": [*each([*TIMESTAMPS, "interval"], "@::time"), "{time} {sign} {interval}", "{time}::time(1)"],
    "timestamp": [
        *each(["date", "timestamp"], "@ {sign} {interval}", "{interval} + @"),
        *each(["date", "timestamptz"], "@::timestamp"),
        "{date} + {time}", "{timestamp} + '1 mon'", "{timestamptz} AT TIME ZONE {zone}", "date_trunc({unit}, {timestamp})",
        "date_bin('15 minutes', {timestamp}, {timestamp})", "{timestamp}::timestamp(0)", "{timestamp}::text::timestamp",
    ],
    "timestamptz": [
        *each(["date", "timestamp"], "@::timestamptz"),
        *each(["date", "timestamptz"], "date_trunc({unit}, @)"),
        "{timestamptz} {sign} {interval}", "{timestamptz} {sign} {small} * interval '1 day'", "{timestamp} AT TIME ZONE {zone}",
        "date_trunc({unit}, {timestamptz}, {zone})", "to_timestamp({int4})", "{timestamptz}::text::timestamptz",
        "to_timestamp(to_char({timestamp}, 'YYYYMMDD HH24MISS'), 'YYYYMMDD HH24MISS')",
    ],
    "interval": [
        *each(["time", *TIMESTAMPS], "@ - @"),
        *each(TIMESTAMPS, "age(@, @)", "@ - {date}"),
        *each(["int2", "numeric"], "{interval} * @", "@ * {interval}", "{interval} / @"),
        "{interval} {sign} {interval}", "- {interval}", "justify_days({interval})", "justify_hours({interval})",
        "justify_interval({interval})", "date_trunc('hour', {interval})", "make_interval(days => {int2}, mins => {small})",
        "({int2} || ' days')::interval", "{time}::interval", "{interval}::text::interval",
    ],
}
FORMS = {kind: [*forms, *choices(kind)] for kind, forms in OWN_FORMS.items()}

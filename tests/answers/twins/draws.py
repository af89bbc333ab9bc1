"""Random values of each type, as the text of a literal. They find what lies between the edge values. Pure."""
import datetime
import json
import struct
from random import Random
from typing import Any

# Latin, combining marks, scripts with and without case, spaces of other widths, and characters beyond 16 bits.
ALPHABETS = ["abcxyzABCXYZ", "abc ABC 019", "ab ,.;:-_/'\"()[]{}<>@#&*+=?!|~^$%\\", "aäöüÄÖÜéèñçøÅłŠ e\u0301", "абвЖЯ αβγΩ", "漢字かな한글 ", "a \t\n\r\u3000",
             "a😀𝒜"]


def integer(generator: Random, bits: int) -> int:
    """Each magnitude is as likely as any other."""
    return generator.choice([1, 1, -1]) * generator.getrandbits(generator.randrange(1, bits))


def decimal(generator: Random, precision: int, scale: int) -> str:
    """Many end in 5, where ways of rounding differ."""
    fraction = generator.randint(0, scale)
    whole = generator.randrange(10 ** generator.randint(0, precision - scale))
    digits = "".join(generator.choices("0123456789", k=fraction - 1)) + generator.choice("12345555679") if fraction else ""
    return f"{generator.choice(['', '', '-'])}{whole}.{digits}".rstrip(".")


def double(generator: Random) -> str:
    """An amount as people write it, or all 17 digits."""
    if generator.random() < 0.5:
        return decimal(generator, 12, 4)
    return repr(generator.uniform(-1, 1) * 10.0 ** generator.randint(-12, 22))


def single(generator: Random) -> str:
    (value,) = struct.unpack("f", struct.pack("f", float(double(generator))))
    return f"{value:.9g}"


def text(generator: Random) -> str:
    return "".join(generator.choices(generator.choice(ALPHABETS), k=generator.choice([1, 2, 4, 7, 13, 33])))


def numeral(generator: Random) -> str:
    return generator.choice([str(integer(generator, 66)), double(generator), decimal(generator, 30, 12)])


def timestamp(generator: Random) -> datetime.datetime:
    first, last = generator.choice([(2015, 2030), (2015, 2030), (1950, 2040), (1880, 2200)])
    seconds = generator.randrange((last - first) * 365 * 86400)
    micros = generator.choice([0, generator.randrange(1000) * 1000, generator.randrange(10**6)])
    return datetime.datetime(first, 1, 1) + datetime.timedelta(seconds=seconds, microseconds=micros)


def time_string(generator: Random) -> str:
    precision = generator.choice(["minutes", "seconds", "milliseconds", "microseconds"])
    written = timestamp(generator).isoformat(generator.choice(" T"), precision)
    return generator.choice([written[:10], written, written, written + generator.choice(["Z", "+01:00", "-08:00", "+0545", "-03"])])


def day_time(generator: Random) -> str:
    hours, minutes, seconds = (generator.randrange(limit) for limit in (24, 60, 60))
    return f"{integer(generator, 12)} {hours}:{minutes}:{seconds}{generator.choice(['', '.5', '.000125'])}"


def json_value(generator: Random, depth: int) -> Any:
    if depth and generator.random() < 0.2:
        return [json_value(generator, depth - 1) for _ in range(generator.randrange(3))]
    if depth and generator.random() < 0.2:
        return {name: json_value(generator, depth - 1) for name in generator.sample("abc", 2)}
    return generator.choice([integer(generator, 64), float(double(generator)), text(generator), time_string(generator), True, None])


def json_object(generator: Random) -> str:
    return json.dumps({name: json_value(generator, 2) for name in "ab"}, ensure_ascii=generator.choice([True, False]))


def csv_line(generator: Random) -> str:
    fields = [generator.choice([numeral, numeral, time_string, text])(generator) for _ in range(2)]
    return ",".join(fields).replace("\n", " ").replace("\r", " ")

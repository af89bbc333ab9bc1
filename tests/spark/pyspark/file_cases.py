"""Reads and writes of plain files. Run with Apache Spark, this program records its answers in file_cases.json."""

import gzip
import json
import re
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

from pyspark.errors import AnalysisException
from pyspark.sql import SparkSession

ANSWERS = Path(__file__).with_suffix(".json")
Case = Callable[[Any, Path], Any]


def put(folder: Path, files: dict[str, Any]) -> None:
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content.encode() if isinstance(content, str) else content)


def read(kind: str, files: Any, schema: str = "", paths: str = "", select: str = "", **options: Any) -> Case:
    """The types and rows of files. A single content stands for one file."""

    def run(spark: Any, folder: Path) -> Any:
        put(folder, files if isinstance(files, dict) else {"f": files})
        reader = spark.read.format(kind).options(**{k: str(v).replace("$DIR", str(folder)) for k, v in options.items()})
        frame = reader.load([str(folder / path) for path in paths.split(" ")], schema=schema or None)
        frame = frame.select(*select.split()) if select else frame
        rows = frame.toArrow().to_pylist()
        return [frame.schema.simpleString(), *sorted(json.dumps(list(row.values()), default=str) for row in rows)]

    return run


def write(kind: str, query: str, by: str = "", **options: Any) -> Case:
    """The names and bytes of the files that a query gives."""

    def run(spark: Any, folder: Path) -> Any:
        out = folder / "out"
        spark.sql(query).write.format(kind).options(**options).save(str(out), partitionBy=by.split() or None)
        files = []
        for path in sorted(path for path in out.rglob("[!.]*") if path.is_file()):
            content = gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()
            name = re.sub(r"(?<=part-00000-).{36}", "ID", str(path.relative_to(out)))
            files.append(name if kind == "parquet" else f"{name}: {content.decode('latin-1')}")
        return files

    return run


BAD = ", _corrupt_record string"
QUOTES = (
    '1,"a,b",z\n2,"a""b",z\n3,"a\\"b",z\n4,"a"b,z\n5,a"b,z\n6, "a,b",z\n7,"a" ,z\n8,"a\\\\b\\c",z\n9,"open,z\n'
    '10,"a ""b"", c",z\n11,"""a""",z\n12,"",z\n13,"a" b,z\n14,"a""",z\n15,"a\\\\",z\n16,a\\"b,z\n17," a ",z\n'
    '18,"{""k"": 1}",z\n19,"""",z\n20,"a"b"c",z\n21,"a"",b",z\n'
)
LINE_ENDS = '1,x\r\n2,y\nz\r\n3,z\rw\n4,"p\r\nq\rr\ns"\r\n5,"t"\n6,\n\r\n7,v\r\r\n8,last\n'
RAGGED = "1,a\nx,b\n3\n4,d,e\n\n  \n,\n"
VALUES = "1| 1|+1|1.0|1e2|1,000|1.256|1d|NaN|Inf|inf|Infinity|TRUE|t| true|3000000000| "
TIMES = "2026-01-02|2026-1-2|2026-01-02 03:04:05|2026-01-02T03:04:05.5+01:00|2026|2026-02-30|20260102|02/01/2026"
JSONS = '1|1.50|"1"|""|true|null|"NaN"|NaN|{"x": 1.0}|[1, "a"]|[1]|{"x": 2}|1e2|"2026-01-02"|3000000000'
RECORDS = '{"a":1}\nnot json\n\n[{"a":2},{"a":3}]\n[]\n5\nnull\n{"a":4} {"a":5}\n{"a":6,\n{"A":7}\n{\'a\':8}\n{"a":9,"a":10}\n[1]\n'
LATIN_JSON = b'{"a":"caf\xe9 x"}\n{"a":"ok"}\n{"a":"\xef\xbf\xbd"}\n'
LOOSE = '{a:"1"}\n{"a":/* c */"2"}\n{"n":007}\n{"a":"\\q"}\n{"a":"x\ty"}\n{"a":"\\u00e9\\ud83d\\ude00\\n"}\n{"n":1,}\n'
TREE = {"a.csv": "1\n", "b.txt": "2\n", "archive/c.csv": "3\n", "_d.csv": "4\n", ".e.csv": "5\n", "f.tmp": "6\n"}
PARTS = {"y=2026/m=01/a": "1\n", "y=2026/m=2/a": "2\n", "y=2027/m=__HIVE_DEFAULT_PARTITION__/a": "3\n"}
STRINGS = (
    r"""SELECT * FROM VALUES (1, ''), (2, NULL), (3, ' a '), (4, 'a,b'), (5, 'a"b'), (6, 'a\\b'), (7, 'a\nb'), """
    r"""(8, 'é\\,'), (9, ' '), (10, '"a'), (11, '#a') AS t(n, s)"""
)
TYPES = (
    "SELECT 1e10 AS d, 1.50 AS m, true AS b, DATE'2026-01-02' AS day, TIMESTAMP'2026-01-02 03:04:05.678901' AS t, "
    "TIMESTAMP_NTZ'2026-01-02 03:04:05' AS w"
)


def repeated(values: str, times: int) -> str:
    return "".join(";".join([value] * times) + "\n" for value in values.split("|"))


CASES: dict[str, Case] = {
    "csv quotes": read("csv", QUOTES),
    "csv doubled quotes": read("csv", QUOTES, escape='"'),
    "csv trimmed": read("csv", QUOTES, ignoreLeadingWhiteSpace=True, ignoreTrailingWhiteSpace=True),
    "csv without quotes": read("csv", '"a,b"\n', quote=""),
    "csv multiline": read("csv", 'a,b\r\n1,"x\r\ny"\r\n\r\n2,z', header=True, multiLine=True),
    "csv multiline after a line feed": read("csv", "a,b\n" + LINE_ENDS, multiLine=True),
    "csv multiline after both": read("csv", "a,b\r\n" + LINE_ENDS, multiLine=True),
    "csv multiline after a return": read("csv", "a,b\r" + LINE_ENDS, multiLine=True),
    "csv multiline after a quoted line feed": read("csv", '"a\nc",b\r\n' + LINE_ENDS, header=True, multiLine=True),
    "csv multiline with line feeds": read("csv", "a,b\n" + LINE_ENDS, multiLine=True, lineSep="\n"),
    "csv multiline with both": read("csv", "a,b\r\n" + LINE_ENDS, multiLine=True, lineSep="\r\n"),
    "csv multiline of one column": read("csv", "a\r\n1\n2\n3\n", header=True, inferSchema=True, multiLine=True),
    "csv permissive": read("csv", RAGGED, "n int, s string" + BAD),
    "csv dropped": read("csv", RAGGED, "n int, s string", mode="DROPMALFORMED"),
    "csv dropped and pruned": read("csv", RAGGED, "n int, s string", select="s", mode="DROPMALFORMED"),
    "csv failfast": read("csv", RAGGED, "n int, s string", mode="FAILFAST"),
    "csv by position": read("csv", "b,a\n1,2\n", "a int, b int, c int", header=True),
    "csv header checked": read("csv", "b,a\n1,2\n", "a int, b int", header=True, enforceSchema=False),
    "csv header names": read("csv", "\ufeff#c\n\na,A,, b\n1,2,3,4\n#d\na,A,, b\n", header=True, comment="#"),
    "csv other headers": read("csv", {"1": "a,b\n1,2\n", "2": "b,a,c\n3,4,5\n"}, header=True),
    "csv types with other headers": read("csv", {"1": "a,b\n007,20\n", "2": "x,y\n3,4\n"}, header=True, inferSchema=True),
    "csv types with a longer header": read("csv", {"1": "a,b\n1,2\n3,4\n5,6\n", "2": "a,b,c\n7,8,9\n"}, header=True, inferSchema=True),
    "csv types with equal headers": read("csv", {"1": "a,,a\n1,2,3\na,,a\n", "2": "\ufeffa,,a\r\n4,5,6"}, header=True, inferSchema=True),
    "csv overlapping paths": read("csv", TREE, paths=". archive a.csv", recursiveFileLookup=True),
    "csv null value": read("csv", 'NA,"NA","",,x\n', nullValue="NA"),
    "csv empty value": read("csv", '"",,x\n', emptyValue="E"),
    "csv separators": read("csv", "a||b|c;d||e;", sep="||", lineSep=";"),
    "csv latin": read("csv", b"\xe9\tb\n", sep="\\t", encoding="ISO-8859-1"),
    "csv invalid bytes": read("csv", b"\xe9a,b\nc,d\n"),
    "csv gzip": read("csv", {"f.gz": gzip.compress(b"a\n1\n")}, header=True, inferSchema=True),
    "csv values": read("csv", repeated(VALUES, 5), "s string, i int, d double, m decimal(8,2), b boolean", sep=";"),
    "csv times": read("csv", repeated(TIMES, 4), "s string, d date, t timestamp, w timestamp_ntz", sep=";"),
    "csv patterns": read(
        "csv",
        "02/01/2026,2.1.2026 03:04\n2026-01-02,2026-01-02 03:04:05\n",
        "d date, t timestamp",
        dateFormat="dd/MM/yyyy",
        timestampFormat="d.M.yyyy HH:mm",
        timeZone="Europe/Berlin",
    ),
    "csv inferred": read("csv", f"{VALUES}|{TIMES}|01234|{'9' * 20}||2026-01|1.\n", sep="|", inferSchema=True),
    "csv widened": read(
        "csv",
        f"1,1,1,2026-01-02,true,{'9' * 20},2026-01-02\n3000000000,1.5,true,2026-01-02 03:04:05,,1,1\n",
        inferSchema=True,
    ),
    "csv quoted nulls": read("csv", '"1","","NA"\n"","b",NA\n3,c,d\n', "n int, s string, t string" + BAD),
    "csv multiline blanks": read("csv", 'a,b\n  \n1,"x\\"\ny"\n', header=True, multiLine=True),
    "csv empty file": read("csv", "", header=True),
    "csv nested": read("csv", "1\n", "a array<int>"),
    "json records": read("json", RECORDS, "a int" + BAD),
    "json records inferred": read("json", RECORDS.replace("A", "Z").replace(',"a":10', "")),
    "json invalid bytes": read("json", LATIN_JSON, "a string"),
    "json invalid bytes inferred": read("json", LATIN_JSON, select="a"),
    "json invalid bytes dropped": read("json", LATIN_JSON, "a string", mode="DROPMALFORMED"),
    "json invalid bytes failfast": read("json", LATIN_JSON, "a string", mode="FAILFAST"),
    "json invalid bytes in a document": read("json", b'{"a":\n"caf\xe9 x"}', "a string", multiLine=True),
    "json invalid bytes with an encoding": read("json", b'[{"a":"caf\xe9 x"},\n{"a":"ok"}]', multiLine=True, encoding="UTF-8"),
    "xml text beside attributes": read("xml", '<t><r><a u="k"/></r><r><a>5</a></r></t>', rowTag="r"),
    "xml text beside elements": read("xml", "<t><r><p>t</p></r><r><p><q>1</q><q>2</q></p></r></t>", rowTag="r"),
    "xml text beside text with attributes": read("xml", '<t><r><a u="k">4</a></r><r><a>5</a></r></t>', rowTag="r"),
    "json dropped": read("json", RECORDS, "a int", mode="DROPMALFORMED"),
    "json failfast": read("json", RECORDS, "a int", mode="FAILFAST"),
    "json values": read(
        "json",
        "".join("{" + ",".join(f'"{k}":{v}' for k in "sidmbtyrlp") + "}\n" for v in JSONS.split("|")),
        "s string, i int, d double, m decimal(8,2), b boolean, t timestamp, y date, r struct<x:int>, l array<int>, "
        "p map<string,int>",
    ),
    "json partial": read(
        "json",
        '{"l":[{"x":"a","y":1},{"x":2}],"n":1}\n{"n":""}\n{"b":"YQ=="}\n',
        "l array<struct<x:int,y:int>>, bad string, n int, b binary",
        columnNameOfCorruptRecord="bad",
    ),
    "json inferred": read(
        "json",
        '{"z":1,"b":{"y":1,"x":[]},"e":{},"n":null,"m":1,"q":"","g":99999999999999999999}\n{"z":1.5,"m":[1],"q":1,"g":1}\n',
    ),
    "json inference options": read(
        "json",
        '{"a":1.50,"n":null,"l":[],"t":"2026-01-02 03:04:05","s":"12"}\n{"a":100}',
        prefersDecimal=True,
        dropFieldIfAllNull=True,
        inferTimestamp=True,
    ),
    "json strings": read("json", '{"a":1.50,"b":[true]}', primitivesAsString=True),
    "json strict": read("json", LOOSE),
    "json loose": read(
        "json",
        LOOSE,
        allowComments=True,
        allowUnquotedFieldNames=True,
        allowNumericLeadingZeros=True,
        allowBackslashEscapingAnyCharacter=True,
        allowUnquotedControlChars=True,
    ),
    "json multiline": read(
        "json",
        {"1": '[\n{"a":1},\n{"a":"x"}]', "2": '{"a":3,"s":{"k": 1.50}}\n{"a":4}', "3": '{\n"a"'},
        "a int, s string" + BAD,
        multiLine=True,
    ),
    "json only corrupt": read("json", '{\n"a":1\n}\n'),
    "json paths by name": read("json", {"1": '{"a":1,"b":2}', "2": '{"c":3,"a":4}'}, paths="1 2"),
    "text": read("text", "a\r\n\n b\rc"),
    "text whole": read("text", "a\nb\n", wholetext=True),
    "text separator": read("text", "a\nb--c--", lineSep="--"),
    "subfolders": read("csv", TREE),
    "only subfolders": read("csv", {"a/1": "1\n", "b/2": "2\n"}, "n int"),
    "recursive": read("csv", TREE | {"k=1/g.csv": "7\n"}, recursiveFileLookup=True, pathGlobFilter="*.csv"),
    "glob": read("csv", TREE, paths="[a-b]*"),
    "glob without match": read("csv", TREE, "n int", paths="x*"),
    "path twice": read("csv", TREE, paths="a.csv a.csv"),
    "modified": read("csv", TREE, "n int", modifiedBefore="2001-01-01T00:00:00"),
    "missing path": read("csv", TREE, "n int", paths="a.csv none"),
    "empty folder": read("parquet", {}, "n int"),
    "empty folder without schema": read("json", {"_SUCCESS": ""}),
    "partitions": read("csv", PARTS),
    "partitions declared": read("csv", PARTS, "m string, n int"),
    "partitions beside a file": read("csv", PARTS | {"top": "9\n"}),
    "partitions below the path": read("csv", PARTS, paths="y=2026"),
    "partitions by glob": read("csv", PARTS, paths="y=*/m=*"),
    "partitions of two roots": read("csv", PARTS, paths="y=2026 y=2027"),
    "partitions with base": read("csv", PARTS, paths="y=2026/m=2 y=2027", basePath="$DIR"),
    "partition types": read("json", {"a=1.5/b=2026-01-02/c=x%2Fy/d=true/e=2026-01-02 03%3A04%3A05/f": '{"b":1,"z":2}'}),
    "metadata": read("csv", {"a b.csv": "1\n"}, select="* _metadata.file_name _metadata.file_size"),
    "write csv": write("csv", STRINGS, header=True),
    "write csv quoted": write("csv", STRINGS, header=True, quoteAll=True, escape='"', sep=";", lineSep="\r\n"),
    "write csv nulls": write("csv", STRINGS, nullValue="NA", emptyValue="", escapeQuotes=False, encoding="ISO-8859-1"),
    "write csv unquoted": write("csv", STRINGS, quote=""),
    "write csv untrimmed": write("csv", STRINGS, ignoreLeadingWhiteSpace=False, ignoreTrailingWhiteSpace=False),
    "write csv one column": write("csv", f"SELECT s FROM ({STRINGS})"),
    "write csv types": write("csv", TYPES, compression="gzip"),
    "write csv no rows": write("csv", "SELECT 1 AS a WHERE false", header=True),
    "write csv nested": write("csv", "SELECT array(1) AS a"),
    "write json": write("json", STRINGS),
    "write json types": write("json", TYPES + ", map(1, array(1, NULL)) AS p, X'61' AS x", timeZone="Asia/Tokyo"),
    "write json options": write("json", TYPES + ", NULL AS n", ignoreNullFields=False, dateFormat="d.M.yy"),
    "write text": write("text", f"SELECT s FROM ({STRINGS})", maxRecordsPerFile=6),
    "write text of two columns": write("text", STRINGS),
    "write partitions": write("parquet", "SELECT * FROM VALUES (1, 'a/b: é'), (2, ''), (3, NULL) AS t(n, s)", by="s"),
    "write partition types": write("parquet", TYPES, by="d day t", compression="zstd"),
}


def answer(case: Case, spark: Any, folder: Path) -> Any:
    """What a case gives, or how it fails."""
    try:
        return case(spark, folder)
    except AnalysisException as error:
        print(error)
        return f"AnalysisException {error.getCondition()}"
    except Exception as error:
        print(str(error)[:400])
        return "internal error" if "INTERNAL_ERROR" in str(error) else "error"


def record(spark: Any) -> None:
    spark.conf.set("spark.sql.session.timeZone", "UTC")
    answers = {}
    for name, case in CASES.items():
        with tempfile.TemporaryDirectory() as folder:
            answers[name] = answer(case, spark, Path(folder))
    ANSWERS.write_text(json.dumps(answers, indent=1) + "\n")


if __name__ == "__main__":
    record(SparkSession.builder.master("local[1]").getOrCreate())

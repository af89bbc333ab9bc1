"""Writing XML. The document is the one that Spark 4.2 writes."""
import pathlib

import pytest
from pyspark.errors import AnalysisException, PySparkException

DOCUMENT = """\
<?xml version="1.0" encoding="UTF-8" standalone="yes"?>
<ROWS>
    <r id="0">
        <s>a&lt;&amp;"</s>
        <l>1</l>
        <l>2</l>
        <st u="x">t</st>
    </r>
    <r id="1">
        <s>a&lt;&amp;"</s>
        <d>1.50</d>
        <l>1</l>
        <l>2</l>
        <st u="x">t</st>
    </r>
</ROWS>"""


def test_rows_are_written_as_one_document_and_read_back(spark):
    frame = spark.sql("""SELECT id _id, 'a<&"' s, if(id = 0, NULL, 1.50) d, array(1, 2) l, named_struct('_VALUE', 't', '_u', 'x') st FROM range(0, 2, 1, 1)""")
    frame.write.format("xml").option("rowTag", "r").save("plain")
    assert [file.read_text() for file in pathlib.Path("plain").glob("part-*.xml")] == [DOCUMENT]
    frame.write.format("xml").options(rowTag="r", rootTag="all", compression="gzip").save("packed")
    assert spark.read.format("xml").option("rowTag", "r").schema(frame.schema).load("packed").collect() == frame.collect()


@pytest.mark.parametrize("column, options, named", [("1 AS `a b`", {"rowTag": "r"}, "a b"), ("map('<x>', 1) AS m", {"rowTag": "r"}, "<x>"),
                                                    ("1 AS a", {}, "rowTag"), ("1 AS a", {"rowTag": "r", "rootTag": "a><b"}, "rootTag")])
def test_what_is_no_name_is_refused(spark, column, options, named):
    with pytest.raises(PySparkException, match=named):
        spark.sql(f"SELECT {column}").write.format("xml").options(**options).save("out")
    assert not list(pathlib.Path().glob("out/part-*"))


def test_a_missing_row_tag_is_a_mistake_in_the_query(spark):
    pathlib.Path("a.xml").write_text("<r><a>1</a></r>")
    with pytest.raises(AnalysisException, match="XML_ROW_TAG_MISSING"):
        spark.read.format("xml").load("a.xml").collect()
    with pytest.raises(AnalysisException, match="XML_ROW_TAG_MISSING"):
        spark.range(1).write.format("xml").save("out")

"""What a gateway does for the first visitor."""
from processes import BIN, Gateway, run, wait_for


def test_a_gateway_opens_its_tables_before_any_request(tmp_path):
    warehouse = tmp_path / "warehouse"
    warehouse.mkdir()
    for name in ("gold.first", "gold.second"):
        run([BIN / "lake", "sql", "--warehouse", warehouse, f"CREATE TABLE {name} AS SELECT 1 AS n"], capture_output=True)
    with Gateway(tmp_path, warehouse):
        wait_for("the preload", lambda: "tables preloaded tables=2 " in (tmp_path / "gateway.log").read_text(), 60)

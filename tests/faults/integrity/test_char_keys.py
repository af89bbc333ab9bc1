"""Statements pad a CHAR and jobs do not, so a table may have keys of both forms."""
import pytest


@pytest.mark.parametrize("mode, expected", [
    ("merge", [("a", 2), ("b ", 2), ("c  ", 1)]),
    ("scd2", [("a", 2), ("a  ", 1), ("b", 1), ("b ", 2), ("c  ", 1)]),
])
def test_a_key_is_found_with_any_trailing_blanks(project, mode, expected):
    def load(rows):
        project.job(f'[[table]]\nname = "s.t"\nsql = "SELECT k, n, n AS v FROM VALUES {rows} AS t(k, n)"\n'
                    f'mode = "{mode}"\nkeys = ["k"]\nsequence_by = "n"')
        project.run()

    columns, values = (", valid_from INT, valid_to INT", ", 1, NULL") if mode == "scd2" else ("", "")
    (project.folder / "warehouse").mkdir()
    made = project.lake("sql", "--warehouse", "warehouse",
                        f"CREATE TABLE s.t (k CHAR(3), n INT, v INT{columns}); INSERT INTO s.t VALUES ('a', 1, 1{values}), ('c', 1, 1{values})")
    assert made.returncode == 0, made.stderr
    load("('b', 1)")
    # Alone, 'a' is below the least key of the padded file.
    load("('a', 2)")
    load("('b ', 2), ('c', 1)")
    assert project.rows("s.t", "k, n") == expected

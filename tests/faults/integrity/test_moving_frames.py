"""Aggregates of doubles over wide frames in jobs of both versions, beside Python's statistics."""
import math
import statistics

import pytest

# Narrow frames are added up anew for each row, so they would not reach the sliding accumulators.
ROWS, WIDTH = 2000, 600


@pytest.mark.parametrize("version", [1, 2])
@pytest.mark.parametrize("outlier", ["NaN", "1e30"])
def test_a_value_that_has_left_the_frame_leaves_no_trace(project, version, outlier):
    xs, ys = [row % 17 / 4 for row in range(ROWS)], [row % 17 + row % 5 for row in range(ROWS)]
    project.write("in.csv", "id,x,y\n" + "".join(f"{row},{outlier if row == 3 else xs[row]},{ys[row]}\n" for row in range(ROWS)))
    project.job(f"""
        [[source]]
        name = "points"
        format = "csv"
        path = "in.csv"
        schema = {{ id = "bigint", x = "double", y = "double" }}
        [[table]]
        name = "gold.t"
        mode = "overwrite"
        sql = '''SELECT id, sum(x) OVER w AS total, avg(x) OVER w AS mean, stddev(x) OVER w AS deviation,
                        corr(y, x) OVER w AS correlation, covar_samp(y, x) OVER w AS covariance, regr_slope(y, x) OVER w AS slope
                 FROM points WINDOW w AS (ORDER BY id ROWS BETWEEN {WIDTH - 1} PRECEDING AND CURRENT ROW)'''
    """)
    project.write("job.toml", (project.folder / "job.toml").read_text().replace("version = 2", f"version = {version}"))
    project.run()
    rows = project.rows("gold.t")
    assert len(rows) == ROWS
    for row, *found in rows[WIDTH + 3::50]:
        x, y = (values[row + 1 - WIDTH:row + 1] for values in (xs, ys))
        assert found == pytest.approx([math.fsum(x), statistics.fmean(x), statistics.stdev(x), statistics.correlation(x, y),
                                       statistics.covariance(x, y), statistics.linear_regression(x, y).slope], rel=1e-9)

"""Trains a forest of scikit-learn on the files of a table, on two cores. Prints its seconds, reading included, and its AUC."""
import json
import sys
import time

import pyarrow.parquet
from sklearn.ensemble import RandomForestClassifier
from sklearn.metrics import roc_auc_score
from sklearn.model_selection import train_test_split

started = time.monotonic()
rows = pyarrow.parquet.read_table(sys.argv[1])
target = rows["target"].to_numpy()
features = rows.select([f"f{number}" for number in range(1, 21)]).to_pandas().to_numpy()
learned, tested, known, expected = train_test_split(features, target, test_size=0.2, random_state=0)
forest = RandomForestClassifier(100, n_jobs=2, random_state=0).fit(learned, known)
seconds = time.monotonic() - started
print(json.dumps({"seconds": seconds, "auc": roc_auc_score(expected, forest.predict_proba(tested)[:, 1])}))

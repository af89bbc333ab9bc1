"""Prints the versions of a registered model as JSON, as MLflow's own client finds them. Takes the server's URL and the name."""
import json
import pathlib
import sys
import tempfile
from typing import Any

import mlflow
import mlflow.pyfunc
import pandas


def main() -> None:
    url, name = sys.argv[1:]
    mlflow.set_tracking_uri(url)
    client = mlflow.MlflowClient()
    versions = [described(client, version) for version in client.search_model_versions(f"name = '{name}'")]
    print(json.dumps(sorted(versions, key=lambda version: version["number"])))


def described(client: Any, version: Any) -> dict[str, Any]:
    run = client.get_run(version.run_id)
    return {"number": int(version.version), "experiment": client.get_experiment(run.info.experiment_id).name,
            "status": run.info.status, "tags": run.data.tags, "parameters": run.data.params, "metrics": run.data.metrics,
            "experiment_id": run.info.experiment_id,
            **({"files": files(version), "scores": scores(version)} if version.source.startswith("mlflow-artifacts:") else {})}


def scores(version: Any) -> list[float]:
    model = mlflow.pyfunc.load_model(f"models:/{version.name}/{version.version}")
    return model.predict(pandas.DataFrame({"orders": [2, 7], "age": [30.5, None]})).tolist()


def files(version: Any) -> dict[str, str]:
    """The bytes of each file as hexadecimal digits, by its name."""
    with tempfile.TemporaryDirectory() as folder:
        mlflow.artifacts.download_artifacts(f"models:/{version.name}/{version.version}", dst_path=folder)
        return {path.name: path.read_bytes().hex() for path in pathlib.Path(folder).rglob("*") if path.is_file()}


if __name__ == "__main__":
    main()

"""MLflow's loader for a model of Lake. MLflow's own for ONNX takes neither integers nor times, nor a frame of one column."""
from typing import Any

import numpy
import onnxruntime
import pandas


class Model:
    def __init__(self, path: str) -> None:
        self.session = onnxruntime.InferenceSession(path, providers=["CPUExecutionProvider"])

    def predict(self, model_input: Any, params: Any = None) -> Any:
        """What `predict` gives in SQL, for a data frame or a dictionary with the features by their names."""
        rows = pandas.DataFrame(model_input)
        inputs = {feature.name: convert(rows[feature.name], feature.type) for feature in self.session.get_inputs()}
        return self.session.run(None, inputs)[0]


def convert(column: Any, kind: str) -> Any:
    if kind == "tensor(string)":
        # A text that the model has not learned from is a missing value.
        return numpy.array(["\uffff" if pandas.isna(value) else str(value) for value in column], dtype=object)
    if pandas.api.types.infer_dtype(column) in ("date", "datetime", "datetime64"):
        column = (pandas.to_datetime(column, utc=True) - pandas.Timestamp(0, tz="UTC")) / pandas.Timedelta(microseconds=1)
    return column.to_numpy(dtype="float64", na_value=numpy.nan)


def _load_pyfunc(path: str) -> Model:
    return Model(path)

"""Prints what ONNX Runtime says with the model in a file. Standard input has the values of each input, as JSON."""
import json
import sys

import numpy
import onnx
import onnxruntime


def main() -> None:
    path, columns = sys.argv[1], json.load(sys.stdin)
    onnx.checker.check_model(path, full_check=True)
    session = onnxruntime.InferenceSession(path)
    inputs = {wanted.name: numpy.array(columns[wanted.name], dtype=object if wanted.type == "tensor(string)" else "float64")
              for wanted in session.get_inputs()}
    [scores] = session.run(["prediction"], inputs)
    json.dump(scores.tolist(), sys.stdout)


if __name__ == "__main__":
    main()

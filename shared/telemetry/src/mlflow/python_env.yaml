python: "3.12"
build_dependencies: [pip]
dependencies: [mlflow, onnxruntime, pandas]

"""A newer PostgreSQL than the host's."""
import pathlib

from processes import Postgres, run

from .install import create_conda_environment


def postgres_18(folder: pathlib.Path, *settings: str) -> Postgres:
    """It is installed beside `folder`: under root the server gets another user, who cannot enter the cache, and it cannot be moved."""
    programs = folder.with_name(f"{folder.name}-programs")
    create_conda_environment(programs, "postgresql=18.6")
    run(["chmod", "--recursive", "a+rX", programs])
    return Postgres(folder, *settings, programs=programs / "bin")

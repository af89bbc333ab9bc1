"""A newer PostgreSQL than the host's."""
import pathlib

from processes import Postgres, run

from .install import from_conda


def postgres_18(folder: pathlib.Path, *settings: str) -> Postgres:
    """It runs from a copy beside `folder`: as root the server gets another user, who cannot enter the cache."""
    copy = folder.with_name(f"{folder.name}-programs")
    run(["cp", "--recursive", "--reflink=auto", from_conda("postgresql-18", "postgresql=18.6"), copy])
    run(["chmod", "--recursive", "a+rX", copy])
    return Postgres(folder, *settings, programs=copy / "bin")

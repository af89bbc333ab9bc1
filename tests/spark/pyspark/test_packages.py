"""Each program brings its packages: requirements, archives, and modules from a store."""
import io
import subprocess
import sys
import tarfile
import venv
import zipfile

import processes
import pytest
from conftest import PROGRAMS
from program_jobs import Project

from lake_spark import environments

# Each waits for the other, so both run at once. Its function reports the version, and the parent of its process.
MEETING = """
    import native, time
    open(f"{LANDING}/{native.version()}.started", "w").close()
    while not all(os.path.exists(f"{LANDING}/{version}.started") for version in (1, 2)):
        time.sleep(0.05)
    spark.range(2).write.format("delta").save(path := f"{LANDING}/input{native.version()}")
    found = F.udf(lambda _: [native.version(), os.getppid()], "array<int>")
    append(spark.read.format("delta").load(path).select(F.lit(native.version()).alias("own"), found("id").alias("found")),
           f"out{native.version()}.versions")
"""
MODULE = "import ctypes, os\ndef version(): return ctypes.CDLL(os.path.join(os.path.dirname(__file__), 'lib.so')).version()\n"


@pytest.fixture
def project(tmp_path, run):
    return Project(tmp_path, lambda *command, env=None: run(*command, env={"LAKE_ENVIRONMENTS": str(tmp_path / "cache"), **(env or {})}))


def compiled(folder, version):
    """The files of the package `native`."""
    library = folder / f"lib{version}.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", library], input=f"int version() {{ return {version}; }}".encode(), check=True)
    return {"native/__init__.py": MODULE.encode(), "native/lib.so": library.read_bytes()}


def requirements(folder, version):
    about = f"native-{version}.dist-info"
    files = {**compiled(folder, version), f"{about}/METADATA": f"Metadata-Version: 2.1\nName: native\nVersion: {version}\n",
             f"{about}/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: false\nTag: py3-none-any\n"}
    with zipfile.ZipFile(folder / f"native-{version}-py3-none-any.whl", "w") as wheel:
        for name, content in {**files, f"{about}/RECORD": "".join(f"{name},,\n" for name in files)}.items():
            wheel.writestr(name, content)
    (folder / f"{version}.txt").write_text(f"--no-index\n--find-links {folder}\nnative=={version}\n")
    return f"{version}.txt"


def packed_environment(folder, version):
    venv.create(folder / "venv", symlinks=True)
    (packages,) = folder.glob("venv/lib/*/site-packages")
    (packages / "native").mkdir()
    for name, content in compiled(folder, version).items():
        (packages / name).write_bytes(content)
    with tarfile.open(folder / "packed.tar.gz", "w:gz") as archive:
        archive.add(folder / "venv", ".")
    return "packed.tar.gz"


def test_two_programs_and_their_functions_have_conflicting_versions_on_one_worker(project, tmp_path):
    conf = 'conf = { "spark.lake.clusterAbove" = 0, "spark.pyspark.python" = "./environment/bin/python" }'
    jobs = [project.job(MEETING, program=f'requirements = "{requirements(tmp_path, 1)}"\n{conf}', file="one", name="one"),
            project.job(MEETING, program=f'archives = ["{packed_environment(tmp_path, 2)}#environment"]\n{conf}', file="two", name="two")]
    with processes.Cluster(tmp_path / "cluster", workers=1, cores=2, programs=PROGRAMS, environment={"LAKE_ENVIRONMENTS": str(tmp_path / "cache")},
                           worker_options=["--allow-local", "*", "--python", sys.executable]) as cluster:
        for status in map(cluster.ended, [cluster.detached(job) for job in jobs]):
            assert status["state"] == "FINISHED", status
        worker = cluster.workers[0].process.pid
    for version in (1, 2):
        assert project.rows(f"out{version}.versions") == [(version, [version, worker])] * 2
    assert not list(tmp_path.glob("cluster/work/*/*/work-*"))


def test_an_environment_is_built_once_and_a_worker_gets_the_versions_of_its_program(project, tmp_path, monkeypatch):
    requirements(tmp_path, 1)
    (tmp_path / "any.txt").write_text(text := f"--no-index\n--find-links {tmp_path}\nnative\n")
    project.job("import native\nassert native.version() == 1", program='requirements = "any.txt"')
    project.submit()
    requirements(tmp_path, 2)
    project.submit()

    monkeypatch.setenv("LAKE_ENVIRONMENTS", str(tmp_path / "other-host"))
    assert environments.build("", text, "", "")[1] == "native==2\n"
    python = environments.find_interpreter({"owner": "", "requirements": text, "frozen": "native==1\n"})
    assert subprocess.check_output([python, "-c", "import native; print(native.version())"]) == b"1\n"


@pytest.mark.parametrize(("text", "message"), [("--no-index\nnosuch", "nosuch"), ("-r other.txt", "into one file")])
def test_requirements_that_cannot_be_installed_fail_the_run_and_leave_nothing(project, tmp_path, text, message):
    (tmp_path / "needs.txt").write_text(text)
    project.job("", program='requirements = "needs.txt"')
    assert message in project.submit(exit_code=2)["failure"]["message"]
    assert not [path for path in tmp_path.glob("cache/*") if path.suffix != ".lock"]


def test_archives_and_modules_come_from_a_store(project, minio, tmp_path):
    with zipfile.ZipFile(packed := io.BytesIO(), "w") as archive:
        archive.writestr("rates/eur.txt", "7")
    minio.put("lake", "data.zip", packed.getvalue())
    minio.put("lake", "rules.py", "COUNT = 3")
    (tmp_path / "job.py").write_text("import rules\nfrom pyspark import SparkContext, SparkFiles\nSparkContext()\n"
                                     "print(rules.COUNT, open(SparkFiles.get('lookup/rates/eur.txt')).read())")
    done = project.lake("submit", *(f"--conf={name}={value}" for name, value in minio.spark_settings.items()),
                        "--py-files", "s3a://lake/rules.py", "--archives", "s3a://lake/data.zip#lookup", "job.py")
    assert done.stdout == "3 7\n", done.stderr


def tar(*members):
    """Each is a name with the content of a file, or with the target of a link."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz") as archive:
        for name, content in members:
            member = tarfile.TarInfo(name)
            if isinstance(content, str):
                member.type, member.linkname = tarfile.SYMTYPE, content
                archive.addfile(member)
            else:
                member.size = len(content)
                archive.addfile(member, io.BytesIO(content))
    return io.BytesIO(packed.getvalue())


@pytest.mark.parametrize(("members", "message"), [
    ([("../outside", b"1")], "outside its folder"),
    ([("up", ".."), ("up/outside", b"1")], "below the link"),
    ([("up", ".."), ("up/outside", "anywhere")], "below the link"),
    ([("a", bytes(600)), ("b", bytes(600))], "more than"),
])
def test_unpacking_stays_inside_its_folder_and_its_limit(tmp_path, monkeypatch, members, message):
    monkeypatch.setattr(environments, "MAX_UNPACKED_BYTES", 1000)
    with pytest.raises(environments.PackageError, match=message):
        environments.unpack(tar(*members), tmp_path / "inside")
    assert {path.name for path in tmp_path.iterdir()} <= {"inside"}


@pytest.mark.parametrize(("options", "code", "message"), [
    (["--conf", "spark.pyspark.driver.python=./env/bin/python"], "import native", ""),
    (["--conf", "spark.executorEnv.PYSPARK_PYTHON=env/bin/python"], "import native", ""),
    (["--conf", "spark.executorEnv.PYSPARK_PYTHON=./evn/bin/python"], "", "is in no archive"),
    ([], "os.environ['PYSPARK_PYTHON'] = './env/bin/python'\nSparkSession.builder.getOrCreate()", "comes too late"),
    ([], "SparkSession.builder.remote('sc://127.0.0.1:1').getOrCreate()", "shared gateway"),
])
def test_a_packed_python_is_used_or_refused(project, tmp_path, options, code, message):
    (tmp_path / "job.py").write_text(f"import os\nfrom pyspark.sql import SparkSession\n{code}")
    done = project.lake("submit", "--archives", f"{packed_environment(tmp_path, 1)}#env", *options, "job.py")
    assert bool(done.returncode) == bool(message) and message in done.stderr, done.stderr


def test_a_wheel_that_is_built_again_gives_a_new_environment(tmp_path, monkeypatch):
    monkeypatch.setenv("LAKE_ENVIRONMENTS", str(tmp_path / "cache"))
    requirements(tmp_path, 1)
    wheel = tmp_path / "native-1-py3-none-any.whl"
    first, frozen = environments.build("", text := f"--no-index\n{wheel}\n", "", "")
    with zipfile.ZipFile(wheel, "a") as changed:
        changed.comment = b"again"
    assert environments.build("", text, "", "")[0] != first
    with pytest.raises(environments.PackageError, match="other packages"):
        environments.find_interpreter({"owner": "", "requirements": text, "frozen": frozen})

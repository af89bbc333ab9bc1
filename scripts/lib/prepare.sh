#!/usr/bin/env bash
# Installs what lints and tests need and is missing. Sourced by scripts/lint and scripts/test, from the root of the checkout.

cache="${XDG_CACHE_HOME:-$HOME/.cache}/lake"
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-$HOME/.cache/lake/target}"
export RUST_BACKTRACE="${RUST_BACKTRACE:-1}"
mkdir -p "$cache"

step() { printf '\n== %s (%s s)\n' "$1" "$SECONDS"; }

as_root() { if [ "$(id -u)" = 0 ]; then "$@"; else sudo "$@"; fi; }

install_packages() {
    local program missing=()
    compgen -G '/usr/lib/postgresql/*/bin/postgres' >/dev/null || missing+=(postgresql)
    command -v protoc >/dev/null || missing+=(protobuf-compiler)
    command -v cc >/dev/null || missing+=(build-essential)
    command -v setpriv >/dev/null || missing+=(util-linux)
    command -v promtool >/dev/null || missing+=(prometheus)
    command -v chromium >/dev/null || missing+=(chromium)
    command -v ip >/dev/null || missing+=(iproute2)
    for program in curl openssl xxd; do command -v "$program" >/dev/null || missing+=("$program"); done
    python3 -c 'import ensurepip, venv' 2>/dev/null || missing+=(python3-venv)
    [ ${#missing[@]} -gt 0 ] || return 0
    echo "installing ${missing[*]}"
    # The tests start servers of their own: the package must not make and start one for the system.
    if [[ " ${missing[*]} " == *" postgresql "* ]] && [ ! -e /etc/postgresql-common/createcluster.conf ]; then
        as_root mkdir -p /etc/postgresql-common
        echo 'create_main_cluster = false' | as_root tee /etc/postgresql-common/createcluster.conf >/dev/null
    fi
    as_root env DEBIAN_FRONTEND=noninteractive apt-get update -q
    # Only promtool of the package is wanted: its server must not be started. Nothing of what is installed is.
    local policy=/usr/sbin/policy-rc.d
    if [[ " ${missing[*]} " == *" prometheus "* ]] && [ ! -e "$policy" ]; then
        # shellcheck disable=SC2064 # the name of now: it is local
        trap "as_root rm -f $policy" EXIT
        printf '#!/bin/sh\nexit 101\n' | as_root tee "$policy" >/dev/null
        as_root chmod 755 "$policy"
    fi
    as_root env DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends "${missing[@]}"
    if [ -n "$(trap -p EXIT)" ]; then
        as_root rm -f "$policy"
        trap - EXIT
    fi
}

# Results are read back, pages looked at and Python files checked by programs that are not ours. Playwright drives Debian's
# browser and fetches none of its own. Functions of Spark's programs run with pyspark and pandas.
make_python() {
    local venv="$cache/python" wanted='deltalake==1.6.6 pyarrow>=18 playwright==1.65.2 ruff==0.17.8 mypy==2.5.0'
    wanted+=' pyspark-client==4.3.0 pandas<3 pytest==9.2.0 importlib_metadata==8.7.1'
    wanted+=' psycopg[binary]==3.3.11 openpyxl==3.1.5 duckdb==2.0.1 pyyaml==6.0.3'
    # It depends on the full pyspark, whose files would replace those of pyspark-client.
    local delta='delta-spark==4.4.1'
    export LAKE_TEST_PYTHON="$venv/bin/python"
    if [ "$(cat "$venv/lake-packages" 2>/dev/null)" = "$wanted $delta" ] && "$LAKE_TEST_PYTHON" -c 'import deltalake, playwright, pyarrow, pyspark'; then
        return 0
    fi
    rm -rf "$venv"
    # Tests start Python many hundred times. Distributions build it with profile-guided optimisation, and pyenv does not.
    local python=python3 version='import ensurepip, sys; print(sys.version_info[:2])'
    if [ "$(/usr/bin/python3 -c "$version" 2>/dev/null)" = "$(python3 -c "$version")" ]; then python=/usr/bin/python3; fi
    "$python" -m venv "$venv"
    # shellcheck disable=SC2086 # a list of words
    "$venv/bin/pip" install --quiet $wanted
    "$venv/bin/pip" install --quiet --no-deps "$delta"
    echo "$wanted $delta" >"$venv/lake-packages"
}

step 'packages'
install_packages
make_python

#!/usr/bin/env bash
# What the scripts of the stack in containers (docs/deploy.md) share. Sourced by them, from the root of the checkout.
#
# LAKE_STACK_IMAGES says whose images run beside ours: `published`, or `local`, which docker/base/build makes of Debian's
# packages. Default: local where they have been made.

script=$(basename "$0")
profiles=(airflow cdc gateway monitoring grafana)
# Compose reads all input, which may be the rest of a caller's script or the values of its loop.
if ! [ -t 0 ]; then exec </dev/null; fi

# Everything but answers goes to standard error, so that what a job prints can be piped.
say() { echo "$*" >&2; }

die() {
    echo "scripts/$script: $*" >&2
    exit 1
}

# The comment at the top of a script, without its first line.
help() {
    sed -n '2,/^[^#]/s/^# \{0,1\}//p' "scripts/$script"
    exit 0
}

# setting <name> [last line]: of the shell, else of docker/.env as Compose reads it.
setting() {
    local name=$1 last=${2:-\$} found value
    if [ -n "${!name+set}" ]; then
        printf '%s\n' "${!name}"
        return
    fi
    found=$(sed -n "1,${last}p" docker/.env | tr -d '\r' | grep -nE "^ *(export +)?$name *=" | tail -1) || true
    value=${found#*=}
    local single="^ *'([^']*)'" double='^ *"([^"]*)"'
    if [[ $value =~ $single ]]; then
        printf '%s\n' "${BASH_REMATCH[1]}"
    elif [[ $value =~ $double ]]; then
        resolved "${BASH_REMATCH[1]}" "${found%%:*}"
    else
        resolved "$(sed -E 's/^[[:space:]]+//; s/[[:space:]]+$//' <<<"${value%% #*}")" "${found%%:*}"
    fi
}

# resolved <value> <its line>: replaces ${NAME} and ${NAME:-default} with the settings above that line.
resolved() {
    local rest=$1 line=$2 result='' value reference='\$\{([A-Za-z_][A-Za-z_0-9]*)(:-([^}]*))?\}'
    while [[ $rest =~ $reference ]]; do
        local whole=${BASH_REMATCH[0]} name=${BASH_REMATCH[1]} default=${BASH_REMATCH[3]}
        if [ "$line" -gt 1 ]; then value=$(setting "$name" $((line - 1))); else value=${!name:-}; fi
        result+=${rest%%"$whole"*}${value:-$default}
        rest=${rest#*"$whole"}
    done
    printf '%s\n' "$result$rest"
}

# Refuses a setting that would cut the URL in which it stands. Jobs would fail later, with the name of a wrong host.
need_part_of_url() {
    [[ $(setting "$1") != *[@/?#]* ]] || die "$1 has one of @ / ? #, and is a part of a URL: choose a value without them"
    # The stack's own PostgreSQL gets the value as it is written, and its clients decode it.
    if [[ $(setting CRM_HOST) =~ ^(postgres)?$ && $(setting "$1") == *%[[:xdigit:]][[:xdigit:]]* ]]; then
        die "$1 has a %, and is a part of a URL: choose a value without it"
    fi
}

# path_setting <name>: from the root of the checkout; Compose takes a relative one from docker/.
path_setting() {
    local path
    path=$(setting "$1")
    case "$path" in
        /*) echo "$path" ;;
        \~/*) echo "$HOME/${path#*/}" ;;
        *) echo "docker/${path#./}" ;;
    esac
}

# The folder with the tokens of the cluster.
secrets() { path_setting LAKE_SECRETS; }

# The folder that containers have at /data.
data_folder() {
    if [ -n "$(setting LAKE_DATA)" ]; then realpath -m "$(path_setting LAKE_DATA)"; else realpath -m data; fi
}

need_engine() {
    docker version >/dev/null 2>&1 || die 'no Docker engine answers: start it, or set DOCKER_HOST'
    if docker compose version >/dev/null 2>&1; then
        compose_command=(docker compose)
    elif command -v docker-compose >/dev/null; then
        compose_command=(docker-compose)
    else
        die "neither 'docker compose' nor docker-compose is there: install either (Debian: apt-get install docker-compose)"
    fi
}

has_image() { docker image inspect "$1" >/dev/null 2>&1; }

# Whose images run beside ours: published or local.
images() {
    if [ -n "${LAKE_STACK_IMAGES:-}" ]; then
        echo "$LAKE_STACK_IMAGES"
    elif has_image lake-local/postgres; then
        echo local
    else
        echo published
    fi
}

# compose <command> [options]: over all services that have been asked for, those of COMPOSE_PROFILES included.
compose() {
    local files=(-f docker/compose.yaml)
    if [ "$(images)" = local ]; then files+=(-f docker/compose.local.yaml); fi
    # Compose finds this file by itself only when no other one is named.
    if [ -f docker/compose.override.yaml ]; then files+=(-f docker/compose.override.yaml); fi
    "${compose_command[@]}" --project-directory docker --env-file docker/.env "${files[@]}" "$@"
}

# The same over the services of all profiles.
compose_all() { COMPOSE_PROFILES=$(IFS=,; echo "${profiles[*]}") compose "$@"; }

# Whether a service has a container that runs.
runs() {
    local container
    container=$(compose_all ps -q "$1" 2>/dev/null | head -1)
    [ -n "$container" ] && [ "$(docker inspect --format '{{.State.Running}}' "$container" 2>/dev/null)" = true ]
}

# in_service <service> <command>: without a terminal where there is none.
in_service() {
    local service=$1 options=()
    shift
    if ! [ -t 0 ] || ! [ -t 1 ]; then options+=(-T); fi
    compose exec "${options[@]}" "$service" "$@"
}

need_running() {
    runs "$1" || die "$1 does not run: start the stack with scripts/up"
}

# need_readable <path>...: containers run as other users than the owner of the checkout, whose umask may exclude them.
need_readable() {
    local closed
    closed=$(find "$@" -maxdepth 0 \( ! -perm -004 -o -perm -100 ! -perm -001 \) | sed -n 1p)
    [ -z "$closed" ] || die "the users of the containers cannot read $closed: run 'chmod -R o+rX examples docker/{airflow,base,grafana,image,postgres,prometheus,tools}'"
}

# bytes <size>: 8g, 8GB, 512m, 1073741824.
bytes() {
    [[ ${1,,} =~ ^([0-9]+)([kmgt]?)(i?b)?$ ]] || return 1
    local factor=1
    case "${BASH_REMATCH[2]}" in
        k) factor=$((1 << 10)) ;;
        m) factor=$((1 << 20)) ;;
        g) factor=$((1 << 30)) ;;
        t) factor=$((1 << 40)) ;;
    esac
    echo $((10#${BASH_REMATCH[1]} * factor))
}

# Fills `containers`: for each service one of its containers.
find_containers() {
    local id
    declare -gA containers=()
    for id in $(compose_all ps -q 2>/dev/null); do
        containers[$(docker inspect --format '{{index .Config.Labels "com.docker.compose.service"}}' "$id")]=$id
    done
}

# published <service> [port in its container]: host:port on this host, after find_containers.
published() {
    local address host
    address=$(docker port "${containers[$1]}" ${2:+"$2/tcp"} | sed -n 1p)
    host=$(setting LAKE_BIND)
    if [ "${host:-0.0.0.0}" = 0.0.0.0 ]; then host=127.0.0.1; fi
    echo "$host:${address##*:}"
}

# health <service>: healthy, starting, unhealthy or stopped, after find_containers.
health() {
    local state address
    state=$(docker inspect --format '{{.State.Running}} {{if .State.Health}}{{.State.Health.Status}}{{end}}' \
        "${containers[$1]:-}" 2>/dev/null) || true
    case "$state" in
        'true ')
            # Services without a check speak HTTP. The engine accepts connections before they listen, so it takes an answer.
            address=$(published "$1")
            if (exec 3<>"/dev/tcp/${address%:*}/${address##*:}" && printf 'GET / HTTP/1.0\r\n\r\n' >&3 && read -r -t 2 <&3) 2>/dev/null; then
                echo healthy
            else
                echo starting
            fi
            ;;
        true*) echo "${state#true }" ;;
        *) echo stopped ;;
    esac
}

answers() { [ "$(health "$1")" = healthy ]; }

# The addresses of what answers, for people.
urls() {
    local master spark
    find_containers
    for master in master-1 master-2 master-3; do
        answers "$master" || continue
        say "  web page     http://$(published "$master" 8080)        sign in with $(secrets)/admin.token"
        break
    done
    if answers master-1; then
        say "  masters      lake://$(published master-1 7077)        lake submit --token-file $(secrets)/submit.token"
    fi
    if answers s3; then say "  S3           http://$(published s3 9000)"; fi
    if answers postgres; then say "  PostgreSQL   $(published postgres 5432)"; fi
    if answers gateway; then
        say "  gateway      postgresql://$(setting GATEWAY_USER)@$(published gateway 5432)/lake"
        spark=$(published gateway 15002)
        say "  PySpark      sc://${spark/#127.0.0.1:/localhost:}/;token=$(setting GATEWAY_USER):PASSWORD        under any name but localhost, PySpark needs TLS"
    fi
    if answers airflow; then say "  Airflow      http://$(published airflow 8080)"; fi
    if answers prometheus; then say "  Prometheus   http://$(published prometheus 9090)"; fi
    if answers grafana; then say "  Grafana      http://$(published grafana 3000)"; fi
    say "  your files   $(data_folder)        /data for jobs"
}

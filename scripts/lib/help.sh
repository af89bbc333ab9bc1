#!/usr/bin/env bash
# --help of a script is the comment at its top. Sourced by scripts, from the root of the checkout, with their arguments.

case "${1:-}" in
    -h | --help)
        # The path of the script may be relative to the folder that it has just left.
        (cd "$OLDPWD" && sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$0")
        exit 0
        ;;
esac

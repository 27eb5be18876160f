#!/bin/bash
# Starts chora-manifest with the Node.js of its package. The script needs bash, because dash would remove variables
# such as spring.profiles.active from the environment of the programs that `register` and `lock` start.

launcher=$(command -p readlink -f -- "$0") || exit
bin=${launcher%/*}
program=${bin%/*}/lib/chora-manifest

# Hooks and script checks may call chora-manifest. The package's Node.js stays off the PATH, so they keep their own.
command -v chora-manifest >/dev/null || export PATH=${PATH:+$PATH:}$bin

# With fewer arenas, a member's threads share their free memory. Other commands would pass the variable to users' programs.
case $1 in serve | join) export MALLOC_ARENA_MAX=${MALLOC_ARENA_MAX-2} ;; esac

exec "$program/runtime/bin/node" "$program/bin/chora-manifest.js" "$@"

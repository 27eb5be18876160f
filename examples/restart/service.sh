#!/bin/sh
# Starts and stops the instances of mailer.js for docs/restart.md, as systemctl would on a server.
# Run: examples/restart/service.sh start|stop|restart NUMBER...
set -eu

folder=$(dirname "$0")
state=${STATE_DIR:-$folder/../../.manifest/mailer}
mkdir -p "$state"

start() {
  node "$folder/mailer.js" "$1" > "$state/$1.log" 2>&1 &
  echo $! > "$state/$1.pid"
}

# A zombie has ended too. It stays listed in a container whose first process reaps no orphans.
is_running() {
  ps -o stat= -p "$1" | grep -qv Z
}

# Returns only when the process has ended, because an old process could pass the checks of the new one.
stop() {
  [ -f "$state/$1.pid" ] || return 0
  pid=$(cat "$state/$1.pid")
  if is_running "$pid"; then kill "$pid"; fi
  while is_running "$pid"; do sleep 0.1; done
  rm "$state/$1.pid"
}

restart() {
  stop "$1"
  start "$1"
}

case "$#:${1:-}" in
  1:*) ;;
  *:start | *:stop | *:restart)
    action=$1
    shift
    for number in "$@"; do "$action" "$number"; done
    exit
    ;;
esac
echo "Usage: $0 start|stop|restart NUMBER..." >&2
exit 2

#!/bin/sh
# Runs a version of stock.js under "register --keep-alive", which tells the registry how the process ends.
# Run: examples/incident/stock.sh VERSION PORT
set -eu

folder=$(dirname "$0")
version=${1:?Give a version, such as 1.0.0}
port=${2:?Give a port, such as 9001}

exec node "$folder/../../bin/chora-manifest.js" register stock --id stock-1 --version "$version" \
  --interface "REST=http://127.0.0.1:$port" --ready-at "127.0.0.1:$port" --check http=/tea \
  --keep-alive -- node "$folder/stock.js" "$version" "$port"

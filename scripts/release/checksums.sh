#!/bin/sh
# Writes SHA256SUMS for all files of a folder. It needs no npm package, because the job that signs must install none.
set -eu
export LC_ALL=C
cd "${1:?give the folder with the files of the release}"
rm -f SHA256SUMS
sums=$(sha256sum -- *)
printf '%s\n' "$sums" >SHA256SUMS

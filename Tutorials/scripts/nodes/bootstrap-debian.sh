#!/usr/bin/env bash
# Tutorials/scripts/nodes/bootstrap-debian.sh: installs a minimal Debian system in a directory. It needs root and mmdebstrap.
#
#     bootstrap-debian.sh RELEASE DIRECTORY PACKAGE,PACKAGE...
set -euo pipefail
# Pass on whatever the host needs to reach a mirror, such as a proxy.
mapfile -t options < <(apt-config dump Acquire::http Acquire::Check-Date Acquire::Check-Valid-Until)
# With its own mount namespace, an interrupted run can't leave the host's /dev mounted in a directory that somebody will delete.
exec unshare --mount mmdebstrap --quiet --variant=minbase --include="$3" "${options[@]/#/--aptopt=}" "$1" "$2"

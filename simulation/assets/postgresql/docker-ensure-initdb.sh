#!/bin/bash
# Initializes PGDATA as the entry point does, and leaves no server running. The arguments are the temporary server's.
# shellcheck source=simulation/assets/postgresql/docker-entrypoint.sh
source /usr/local/bin/docker-entrypoint.sh
[[ $1 == postgres ]] || set -- postgres "$@"
ensure_data "$@"

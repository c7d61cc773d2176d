#!/bin/sh
# Run the command. Options alone start Solr.
set -eu

case ${1:--} in
-*) set -- solr-foreground "$@" ;;
esac
exec "$@"

#!/bin/sh
# Stands in for Docker, Podman and skopeo. A tool has the image if the file TOOL.id exists.
PATH=$ORIGINAL_PATH
tool=${0##*/}
echo "$tool $*" >> calls
case "$*" in
*inspect*) cat "$tool.id" ;;
*) cat exported && if [ -e kill-caller ]; then kill -KILL "$PPID"; fi ;;
esac

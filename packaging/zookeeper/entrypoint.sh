#!/bin/sh
# The entry point of the ZooKeeper image. It writes a zoo.cfg from the environment, and runs its arguments, or else the server.
# The image also has it under the names of the start scripts of Bitnami's and Confluent's images.
set -e
case $0 in
  /entrypoint.sh | /run.sh | /opt/bitnami/*) export ZOO_IMAGE="${ZOO_IMAGE:-bitnami}" ;;
  /etc/confluent/*) export ZOO_IMAGE="${ZOO_IMAGE:-confluent}" ;;
esac
[ $# -gt 0 ] || set -- zkServer.sh start-foreground
# Like the official image, its variant starts as root, gives the directories to the user zookeeper, and runs the server as that user.
if [ "$1" = zkServer.sh ] && [ "$(id -u)" = 0 ] && [ -x /usr/bin/setpriv ]; then
  chown -R zookeeper "$ZOO_DATA_DIR" "$ZOO_DATA_LOG_DIR" "$ZOO_LOG_DIR" || true  # A directory may be missing or read-only.
  exec /usr/bin/setpriv --reuid zookeeper --regid zookeeper --clear-groups "$0" "$@"
fi
case $1 in
  zkServer.sh | */zkServer.sh)
    config=$(quorate zookeeper configure)
    export ZOOCFGDIR="${ZOOCFGDIR:-${config%/*}}" ZOOCFG="${ZOOCFG:-${config##*/}}"
    ;;
  quorate | /etc/confluent/*) ;;
  # The official image writes its files before it runs a wrapper script. Bitnami's does not, because its wrappers choose the server's id.
  # The wrapper may also set variables that are still missing, so an error is not final.
  *)
    if [ "${ZOO_IMAGE-}" != bitnami ] && [ -z "${ALLOW_ANONYMOUS_LOGIN-}${ZOO_ENABLE_AUTH-}" ] && [ "${1##*/}" != run.sh ]; then
      quorate zookeeper configure >/dev/null || true
    fi
    ;;
esac
exec "$@"

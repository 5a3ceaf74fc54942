#!/bin/sh
# The entry point of the Consul image. It takes the arguments and variables of the official image, and runs `consul` as an unprivileged user.
set -e
data=${CONSUL_DATA_DIR:-/consul/data} config=${CONSUL_CONFIG_DIR:-/consul/config}

address_of() {
  ip -o -4 address show dev "$1" | awk '{ sub("/.*", "", $4); print $4; found = 1; exit } END { exit !found }' ||
    { echo "the interface $1 has no IPv4 address" >&2; exit 1; }
}

[ -z "${CONSUL_LOCAL_CONFIG-}" ] || printf '%s\n' "$CONSUL_LOCAL_CONFIG" >"$config/local.json"
case ${1-} in
  agent)
    shift
    [ -n "${CONSUL_BIND-}" ] || [ -z "${CONSUL_BIND_INTERFACE-}" ] || CONSUL_BIND=-bind=$(address_of "$CONSUL_BIND_INTERFACE")
    [ -n "${CONSUL_CLIENT-}" ] || [ -z "${CONSUL_CLIENT_INTERFACE-}" ] || CONSUL_CLIENT=-client=$(address_of "$CONSUL_CLIENT_INTERFACE")
    # shellcheck disable=SC2086  # Each of the two variables holds a flag or nothing.
    set -- consul agent -data-dir="$data" -config-dir="$config" ${CONSUL_BIND-} ${CONSUL_CLIENT-} "$@"
    ;;
  '' | -* | force-leave | info | join | keygen | kv | leave | members | operator | reload | snapshot | validate | version) set -- consul "$@" ;;
esac
if [ "$1" != consul ] || [ "$(id -u)" != 0 ] || [ -n "${CONSUL_DISABLE_PERM_MGMT+set}" ]; then exec "$@"; fi

user=${CONSUL_UID:-$(id -u consul)} group=${CONSUL_GID:-$(id -g consul)}
for folder in "$data" "$config"; do
  [ "$(stat -c %u "$folder")" = "$user" ] || chown "$user:$group" "$folder" || true  # The folder may be mounted read-only.
done
[ -z "${CONSUL_ALLOW_PRIVILEGED_PORTS+set}" ] || set -- --inh-caps +net_bind_service --ambient-caps +net_bind_service "$@"
exec /usr/bin/setpriv --reuid "$user" --regid "$group" --clear-groups "$@"

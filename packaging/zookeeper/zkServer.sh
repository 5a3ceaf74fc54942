#!/bin/sh
# Stands in for ZooKeeper's zkServer.sh: same commands, variables and output, but it runs `quorate serve --zoo-cfg`.
#   zkServer.sh [--config DIR] {start|start-foreground|stop|restart|status|version|print-cmd} [FILE]
# The values of variables are never evaluated. Only the operator's own scripts in the configuration directory are run.

# Those scripts are written for bash.
if [ -z "${BASH_VERSION-}" ] && command -v bash >/dev/null; then exec bash "$0" "$@"; fi

fail() { printf '%s\n' "$1"; exit 1; }

find_config_dir() {
  for dir in "$(dirname "$0")/../conf" "$(dirname "$0")/../etc/zookeeper" /etc/zookeeper/conf \
    "${ZOO_CONF_DIR:-/conf}" /opt/bitnami/zookeeper/conf; do
    if [ -f "$dir/${ZOOCFG:-zoo.cfg}" ]; then ZOOCFGDIR=$dir; return; fi
  done
  ZOOCFGDIR=/etc/zookeeper/conf
  # Confluent's image uses another name.
  if [ -f /etc/kafka/zookeeper.properties ]; then ZOOCFGDIR=/etc/kafka ZOOCFG=${ZOOCFG:-zookeeper.properties}; fi
}

read_config_dir() {
  [ -n "${ZOOCFGDIR-}" ] || find_config_dir
  if [ -f "$ZOOCFGDIR/environment" ]; then # Debian's package keeps its settings there.
    . "$ZOOCFGDIR/environment"
    SERVER_JVMFLAGS="${JAVA_OPTS-} ${SERVER_JVMFLAGS-}"
  fi
  for script in zookeeper-env.sh java.env; do
    [ ! -f "$ZOOCFGDIR/$script" ] || . "$ZOOCFGDIR/$script"
  done
  export JVMFLAGS SERVER_JVMFLAGS CLIENT_JVMFLAGS
  config=${file:-${ZOOCFG:-zoo.cfg}}
  case $config in */*) ;; *) config=$ZOOCFGDIR/$config ;; esac
  printf 'Using config: %s\n' "$config" >&2
}

find_pid_file() {
  data_dir=$(sed -n 's/[[:space:]]*$//; s/^[[:space:]]*dataDir[[:space:]]*[=:[:space:]][[:space:]]*//p' "$config" | tail -n 1)
  [ -n "$data_dir" ] || fail "$config is missing, or has no dataDir"
  pid_file=${ZOOPIDFILE:-$data_dir/zookeeper_server.pid}
}

# Sets `pid`. After a reboot, the id in the file may belong to an unrelated process.
is_running() {
  pid=$(cat "$pid_file" 2>/dev/null)
  # A start on a full disk leaves the file empty. The server's lock file holds the id too.
  [ -n "$pid" ] || [ ! -f "$pid_file" ] || pid=$(cat "$data_dir/quorate/lock" 2>/dev/null)
  case $pid in '' | *[!0-9]*) return 1 ;; esac
  { tr '\0' ' ' <"/proc/$pid/cmdline"; } 2>/dev/null | grep -q -e ' --zoo-cfg ' -e QuorumPeerMain
}

# With this variable, a missing volume must not lead to an empty server.
check_data_dir() {
  [ -n "${ZOO_DATADIR_AUTOCREATE_DISABLE-}" ] || return 0
  find_pid_file
  [ -d "$data_dir/version-2" ] || [ -d "$data_dir/quorate" ] || fail "ZooKeeper data directory is missing at $data_dir"
}

start() {
  check_data_dir
  find_pid_file
  log_dir=${ZOO_LOG_DIR:-$data_dir}
  [ -n "${ZOO_LOG_DIR-}" ] || [ ! -d "$(dirname "$0")/../conf" ] || log_dir=$(dirname "$0")/../logs
  log=$log_dir/zookeeper-${USER-}-server-$(uname -n).out
  printf 'Starting zookeeper ... '
  ! is_running || fail "already running as process $pid."
  "$quorate" serve --zoo-cfg "$config" --check-config >/dev/null || fail "FAILED TO START"
  mkdir -p "$log_dir" "$(dirname "$pid_file")" && printf '' >"$pid_file" || fail "FAILED TO WRITE PID"
  (trap '' HUP && exec "$quorate" serve --zoo-cfg "$config") >>"$log" 2>&1 </dev/null &
  printf %s $! >"$pid_file"
  sleep 1
  kill -0 $! 2>/dev/null || { echo "FAILED TO START" && tail -n 1 "$log" >&2; exit 1; }
  echo STARTED
}

# Waits for the server to exit, because the next one needs its ports and its data directory.
stop() {
  find_pid_file
  printf 'Stopping zookeeper ... '
  [ -f "$pid_file" ] || { printf 'no zookeeper to stop (could not find file %s)\n' "$pid_file"; return; }
  if is_running; then
    kill "$pid" || fail "FAILED TO STOP"
    polls=600
    # A zombie has exited. The first process of a container may never reap it.
    while grep -qs '^State:[[:space:]]*[^ZX[:space:]]' "/proc/$pid/status"; do
      [ $((polls -= 1)) -gt 0 ] || fail "FAILED TO STOP"
      sleep 0.1
    done
  fi
  rm -f "$pid_file"
  echo STOPPED
}

if [ "${1-}" = --config ] && [ $# -gt 1 ]; then ZOOCFGDIR=$2 && shift 2; fi
action=${1-} file=${2-}
quorate=$(dirname "$(readlink -f "$0")")/quorate
[ -f "$quorate" ] || quorate=quorate

case $action in
  start) read_config_dir; start ;;
  start-foreground) read_config_dir; check_data_dir; exec "$quorate" serve --zoo-cfg "$config" ;;
  stop) read_config_dir; stop ;;
  restart) read_config_dir; stop; start ;;
  status) read_config_dir; exec "$quorate" zookeeper status "$config" ;;
  print-cmd) read_config_dir; printf '"%s" serve --zoo-cfg "%s"\n' "$quorate" "$config" ;;
  version) exec "$quorate" version ;;
  *) printf 'Usage: %s [--config <conf-dir>] {start|start-foreground|stop|version|restart|status|print-cmd}\n' "$0" >&2; exit 2 ;;
esac

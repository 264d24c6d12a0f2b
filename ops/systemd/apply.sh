#!/bin/sh
# Installs the folders that `hutch init` has written beside this script, on one machine after the other.
#
#   1. It copies each folder to its machine, where `install.sh --plan` checks it and says what the node needs.
#   2. It starts the nodes of new and stopped machines, because a restart may need their replicas.
#   3. It reloads nodes. No failure of another machine prevents that, so a token can be revoked in an outage.
#   4. It restarts each remaining node once the cluster can spare it, unless an installation has failed.
#
# It keeps no state, so it is safe to repeat.
set -eu

usage="usage: apply.sh [--user NAME] [--only NAME,...] [--wait SECONDS] [--force] [EXECUTABLE]

  EXECUTABLE       hutch for the machines; a new machine and an upgrade need it
  --user NAME      log in as this user, who may use sudo without a password (default: root)
  --only NAME,...  leave the other machines alone
  --wait SECONDS   the longest wait until a node can stop, or is ready (default: 600)
  --force          restart nodes even if requests fail meanwhile"

# Below the home of the login, on each machine.
stage=.hutch-apply
ssh_options="-o ConnectTimeout=10 -o ServerAliveInterval=10"
ssh_failed=255
restart_needed=76
file_refused=78
# A node that an outage keeps from being ready delays the next reload by no more than this.
reload_seconds=10

say() { printf 'apply.sh: %s\n' "$1" >&2; }

fail() {
  say "$1"
  exit "$2"
}

user=root only='' wait_seconds=600 force='' executable=''
while [ $# -gt 0 ]; do
  case $1 in
  --user | --only | --wait)
    [ -n "${2:-}" ] || fail "Cannot use $1 without a value; see --help" 64
    case $1 in
    --user) user=$2 ;;
    --only) only=$only,$2 ;;
    --wait) wait_seconds=$2 ;;
    esac
    shift
    ;;
  --force) force=yes ;;
  -h | --help) echo "$usage" && exit ;;
  -*) fail "Cannot use $1; see --help" 64 ;;
  *)
    [ -z "$executable" ] || fail "Cannot use two executables; --only chooses machines" 64
    [ -f "$1" ] || fail "Cannot find the executable \"$1\"; see --help" 64
    # scp would take a relative path with a colon for a host.
    case $1 in /*) executable=$1 ;; *) executable=$PWD/$1 ;; esac
    ;;
  esac
  shift
done
case $wait_seconds in *[!0-9]*) fail "Cannot use --wait $wait_seconds; give a number of seconds" 64 ;; esac
case $user in -* | *[!A-Za-z0-9._@-]*) fail "Cannot use --user $user; give the name of a login" 64 ;; esac
sudo="sudo -n"
[ "$user" != root ] || sudo=''

CDPATH='' cd -- "$(dirname -- "$0")"
[ -f operator/machines ] || fail "Cannot find $PWD/operator/machines; run hutch init on that folder" 78
# Each run of `hutch init` writes cluster.json last.
for file in settings.toml operator/tokens.json operator/cluster.keys; do
  [ -z "$(find "$file" -newer operator/cluster.json)" ] ||
    fail "Cannot install yet: $file has changed; run hutch init on $PWD first" 78
done

host_of() { awk -v name="$1" '$1 "" == name { print $2 }' operator/machines; }
url_of() { awk -v name="$1" '$1 "" == name { print $3 }' operator/machines; }

machines=$(awk '!/^#/ { printf " %s", $1 }' operator/machines)
if [ -n "$only" ]; then
  case $only in *[!a-z0-9,-]* | *,,* | *,) fail "Cannot use --only ${only#,}; give names with commas" 64 ;; esac
  for name in $(echo "$only" | tr , ' '); do
    [ -n "$(host_of "$name")" ] || fail "Cannot find the machine $name; there are:$machines" 64
  done
  machines=$(for name in $machines; do case $only, in *",$name,"*) printf ' %s' "$name" ;; esac; done)
fi

# on NAME COMMAND
on() {
  # shellcheck disable=SC2086,SC2029
  ssh $ssh_options "$user@$(host_of "$1")" "$2"
}

copy_to() {
  on "$1" "rm -rf $stage && mkdir -m 700 $stage" </dev/null || return
  staged="$staged $1"
  host=$(host_of "$1")
  case $host in *:*) host="[$host]" ;; esac
  # shellcheck disable=SC2086
  scp $ssh_options -q -r "./$1" "$user@$host:$stage/" || return
  # shellcheck disable=SC2086
  [ -z "$executable" ] || scp $ssh_options -q "$executable" "$user@$host:$stage/hutch"
}

# install_script NAME SECONDS OPTION
install_script() {
  on "$1" "$sudo env WAIT_SECONDS=$2 sh $stage/$1/install.sh $3 ${executable:+$stage/hutch}" </dev/null
}

without() { for each in $2; do [ "$each" = "$1" ] || printf ' %s' "$each"; done; }

# install_on NAME SECONDS OPTION keeps the lists of machines current, also if it is interrupted.
install_on() {
  earlier=$unchanged
  unchanged=$(without "$1" "$unchanged")
  failed="$failed $1"
  install_script "$@" || {
    status=$?
    [ $status = $restart_needed ] || return $status
    # The node has joined its cluster since the check, for example.
    unchanged=$earlier
    to_restart="$to_restart $1"
  }
  failed=$(without "$1" "$failed")
}

# The machine asks its own node, so the executable need not suit this computer. No command line has the token.
can_stop() {
  program=/usr/local/bin/hutch
  [ -z "$executable" ] || program=$stage/hutch
  check="$program health --can-stop --url $(url_of "$1") --ca $stage/$1/ca.pem"
  on "$1" "sh -c 'HUTCH_TOKEN=\$(cat) $check'" <operator/operator.token 2>&1
}

await_stop() {
  began=$(date +%s) told=''
  until verdict=$(can_stop "$1"); do
    status=$?
    [ "$verdict" = "$told" ] || printf '%s\n' "$verdict" >&2
    told=$verdict
    # Time helps only against "unavailable".
    if [ "$status" != 69 ] || [ $(($(date +%s) - began)) -ge "$wait_seconds" ]; then
      say "Cannot tell that $1 can stop; --wait SECONDS waits longer, and --force restarts it even if requests fail"
      return 1
    fi
    sleep 1
  done
}

finish() {
  trap - EXIT
  for name in $staged; do
    on "$name" "rm -rf $stage" </dev/null || say "Cannot remove ~/$stage on $name; the next run does"
  done
  [ -z "$failed" ] || say "failed on:$failed"
  [ -z "$unchanged" ] || say "not changed:$unchanged"
  [ -z "$failed$unchanged" ] || fail "Cannot finish; correct the cause above, and run this script again" 69
  echo "Installed on:$machines"
}

unchanged=$machines failed='' refused='' staged='' to_start='' to_reload='' to_restart=''
trap finish EXIT
trap exit HUP INT TERM

for name in $machines; do
  echo "== $name: copying to $(host_of "$name")"
  if copy_to "$name" && plan=$(install_script "$name" 0 --plan); then
    # A login may print lines of its own.
    case $plan in
    *"needs: start") to_start="$to_start $name" ;;
    *"needs: reload") to_reload="$to_reload $name" ;;
    *) to_restart="$to_restart $name" ;;
    esac
  elif [ $? = $ssh_failed ]; then
    say "Cannot reach $name as $user; going on without it"
  else
    refused="$refused $name"
  fi
done

for name in $to_start; do
  echo "== $name: starting"
  install_on "$name" "$wait_seconds" --no-restart || continue
done

for name in $to_reload; do
  echo "== $name: reloading"
  # No other node gets a file with which it could not start again.
  install_on "$name" $reload_seconds --no-restart || [ $? != $file_refused ] || exit
done

[ -z "$failed$refused" ] || exit
for name in $to_restart; do
  echo "== $name: restarting${force:+ by force}"
  [ -n "$force" ] || await_stop "$name" || exit
  install_on "$name" "$wait_seconds" '' || exit
done

#!/bin/sh
# Installs the node whose files are in this folder, which `hutch init` wrote, and starts it. Run it as root:
#
#   sh install.sh [--plan | --no-restart] [EXECUTABLE]
#
# A later run installs what has changed, and then reloads or restarts the node. It needs EXECUTABLE only for an upgrade.
# It succeeds when the node is ready, or when the node of a new cluster runs and waits for the other machines. It waits
# for at most WAIT_SECONDS (600). With DESTDIR, all files go below that directory and belong to the current user.
#
# apply.sh uses the options. --plan only checks, and prints whether the node needs a start, a reload or a restart.
# --no-restart exits with 76 instead of restarting a member of the cluster.
set -eu
umask 077

fail() {
  echo "install.sh: $1" >&2
  exit "$2"
}

option=
case ${1:-} in --plan | --no-restart) option=$1 && shift ;; esac
root=${DESTDIR:-}
etc=$root/etc/hutch
units=$root/etc/systemd/system
installed=$root/usr/local/bin/hutch
program=$(readlink -m -- "${1:-$installed}")
cd -- "$(dirname -- "$0")"
wait_seconds=${WAIT_SECONDS:-600}
files="hutch.toml key.pem cert.pem ca.pem cluster.keys tokens.json"
[ ! -e backup.env ] || files="$files backup.env"
every=
if [ -e backup.env ] && [ -e points.env ]; then every=$(sed -n 's/^POINTS_EVERY=//p' points.env); fi
[ -z "$every" ] || files="$files points.env"

# All checks come first, so a refusal changes nothing.
[ -n "$root" ] || [ "$(id -u)" = 0 ] || fail "Cannot install as $(id -un); run it as root, or with sudo" 77
command -v systemctl >/dev/null || fail "Cannot find systemctl; use a machine with systemd" 69
case $wait_seconds in *[!0-9]*) fail "Cannot use WAIT_SECONDS=$wait_seconds; give a number of seconds" 64 ;; esac
[ -f "$program" ] || fail "Cannot find $program; pass the executable of hutch as the argument" 64
for file in $files hutch.service hutch-backup.service hutch-backup.timer ${every:+hutch-points.service}; do
  [ -f "$file" ] || fail "Cannot find $file in $PWD; copy the whole folder that hutch init wrote" 78
done
settings=$("$program" config print --config hutch.toml) ||
  fail "Cannot check hutch.toml with $program; check the file, and that the executable is for $(uname -m)" 78
replaced=
if [ -e "$etc/key.pem" ] && ! cmp -s key.pem "$etc/key.pem"; then
  [ ! -e "$etc/hutch.toml" ] || replaced=$(sed -n 's/^node-id = "\(.*\)"$/\1/p' "$etc/hutch.toml")
  grep -qsxF "$replaced" former-nodes ||
    fail "Cannot replace $etc/key.pem: it is the key of another node; use the folder of this machine" 78
  ! systemctl is-active --quiet hutch ||
    fail "Cannot replace the node $replaced: it is running; if its data is lost, run systemctl stop hutch" 78
fi
for file in $files; do
  [ ! -e "$etc/$file" ] || cmp -s "$file" "$etc/$file" ||
    grep -qsxF "$(cd "$etc" && sha256sum "$file")" "$etc/installed.sha256" ||
    fail "Cannot replace $etc/$file: it was edited on this machine; copy that file into this folder, or remove it" 78
done

setting() { echo "$settings" | sed -n "s/^$1 = \"\(.*\)\"$/\1/p"; }

# Prints why the node is not ready. The probe stays on this machine and sends no token, so it accepts any certificate.
probe() {
  scheme=https
  [ -n "$(setting tls-cert)" ] || scheme=http
  address=$(setting listen | sed 's/^0\.0\.0\.0:/127.0.0.1:/; s/^\[::\]:/[::1]:/')
  HUTCH_TOKEN='' NODE_TLS_REJECT_UNAUTHORIZED=0 "$installed" health --ready --url "$scheme://$address" 2>&1
}

waits_for_seeds() { case $1 in *"waits for its seeds"*) ;; *) return 1 ;; esac; }

# A founder is one of its own seeds. It cannot become ready before the other founders have started.
waits_for_founders() {
  case ,$(setting seeds), in *",$(setting advertise),"*) ;; *) return 1 ;; esac
  waits_for_seeds "$1"
}

journal() { journalctl --quiet --no-pager --output=cat --unit=hutch --since="@$began"; }

fail_with_journal() {
  journal | tail -n 20 | sed 's/^/  /' >&2
  fail "$@"
}

# Sets outcome. Two probes in a row must agree while one process runs, because another program could hold the port.
await_node() {
  earlier= told=
  while :; do
    process=$(systemctl show --property=MainPID --value hutch)
    if state=$(probe); then outcome=ready; elif waits_for_founders "$state"; then outcome=founding; else outcome=; fi
    systemctl is-active --quiet hutch ||
      fail_with_journal "Cannot keep the node running; correct the cause in the log above, and run this script again" 69
    [ -z "$outcome" ] || [ "$earlier" != "$process $outcome" ] || return 0
    earlier="$process $outcome"
    waited=$(($(date +%s) - ${began%.*}))
    state=$(echo "$state" | sed -n '1s/^hutch: //p')
    [ -n "$outcome" ] || [ "$waited" -lt "$wait_seconds" ] ||
      fail_with_journal "The node runs, but is not ready after $waited s: $state. Do not continue with another machine; run this script again to wait longer" 75
    if [ -z "$outcome" ] && [ "$waited" -ge 10 ] && [ "$state" != "$told" ]; then
      echo "Waiting for the node: $state"
      told=$state
    fi
    sleep 0.5
  done
}

differs_beyond() { [ "$(grep -Ev "$1" hutch.toml)" != "$(grep -Esv "$1" "$etc/hutch.toml")" ]; }

# Only a starting node uses its seeds, so a ready one needs no restart for them.
needs_restart() {
  [ -e "$etc/needs-restart" ] || ! cmp -s "$program" "$installed" || ! cmp -s hutch.service "$units/hutch.service" ||
    differs_beyond '^(#|$|seeds = )' || { differs_beyond '^(#|$)' && ! probe >/dev/null; }
}

action=reload
! needs_restart || action=restart
systemctl is-active --quiet hutch || action=start
# A node that has not found its cluster holds no replica, so it counts as stopped.
plan=$action
[ "$action" = start ] || ! waits_for_seeds "$(probe)" || plan=start
case $option,$plan in
--plan,*) echo "The node needs: $plan" && exit ;;
--no-restart,restart) fail "Cannot install without a restart" 76 ;;
esac

if [ -n "$root" ]; then
  admin=$(id -u):$(id -g)
  service=$admin
else
  id hutch >/dev/null 2>&1 || useradd --system --user-group --no-create-home --shell /usr/sbin/nologin hutch
  admin=root:root
  service=hutch:hutch
fi

# put SOURCE TARGET MODE OWNER replaces the target atomically.
put() {
  if cmp -s "$1" "$2"; then return; fi
  install -m "$3" -o "${4%:*}" -g "${4#*:}" "$1" "$2.new"
  mv -f "$2.new" "$2"
}

(umask 022 && mkdir -p "$etc" "$units" "${installed%/*}")
# The note is a file, so that it outlasts an interrupted run.
[ "$action" = reload ] || : >"$etc/needs-restart"
# The backups of a replaced node have moved to another machine.
if [ -n "$replaced" ] && [ ! -e backup.env ] && [ -e "$etc/backup.env" ]; then
  systemctl disable --quiet --now hutch-backup.timer
  [ ! -e "$etc/points.env" ] || systemctl disable --quiet --now hutch-points
  rm -f "$etc/backup.env" "$etc/points.env"
fi
put "$program" "$installed" 755 "$admin"
# The key precedes hutch.toml, so that an interrupted replacement is accepted again.
for file in key.pem cert.pem ca.pem cluster.keys tokens.json hutch.toml; do
  put "$file" "$etc/$file" 600 "$service"
done
put hutch.service "$units/hutch.service" 644 "$admin"
if [ -e backup.env ]; then
  (umask 022 && mkdir -p "$root/var/backups")
  install -d -m 700 -o "${service%:*}" -g "${service#*:}" "$root/var/backups/hutch"
  put backup.env "$etc/backup.env" 600 "$admin"
  [ -z "$every" ] || put points.env "$etc/points.env" 600 "$admin"
  for file in hutch-backup.service hutch-backup.timer ${every:+hutch-points.service}; do
    put "$file" "$units/$file" 644 "$admin"
  done
fi
(cd "$etc" && sha256sum $files >installed.sha256)

systemctl daemon-reload
systemctl enable --quiet hutch
if [ -n "$every" ]; then
  # The service makes the full backups too. Its restart reads the new settings, and resumes unfinished work.
  systemctl enable --quiet hutch-points
  systemctl restart hutch-points
  systemctl disable --quiet --now hutch-backup.timer
elif [ -e backup.env ]; then
  systemctl enable --quiet --now hutch-backup.timer
  [ ! -e "$etc/points.env" ] || systemctl disable --quiet --now hutch-points
  rm -f "$etc/points.env"
fi
# A node that has failed too often in a row would be refused another start.
[ "$action" != start ] || systemctl reset-failed hutch 2>/dev/null || :
began=$(date +%s.%6N)
systemctl "$action" hutch || fail_with_journal "Cannot $action the node; correct the cause above, and run this script again" 69
rm -f "$etc/needs-restart"
await_node
# A node that cannot use a reloaded file logs that it has kept the previous one.
if [ "$action" = reload ] && journal | grep -Eq '"(tokens|link_tokens|audit_log|certificate|peer_secrets)_kept"'; then
  fail_with_journal "The node has refused a file, and would not start with it; correct it, and run this script again" 78
fi

echo "hutch is installed and ${action}ed. Its log: journalctl -u hutch"
case $outcome in
ready) echo "The node is ready." ;;
founding) echo "The node waits for the other machines. The cluster forms once all of them have started." ;;
esac
saved="the nightly backup"
[ -z "$every" ] || saved="a recovery point every $every"
[ ! -e backup.env ] || echo "This machine makes $saved, to $(sed -n 's/^BACKUP_PLACE=//p' backup.env)."

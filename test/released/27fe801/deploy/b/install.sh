#!/bin/sh
# Installs the node whose files are in this folder, which `hutch init` wrote, and starts it. Run it as root:
#
#   sh install.sh [EXECUTABLE]
#
# A later run installs what has changed, and then reloads or restarts the node. It needs EXECUTABLE only for an upgrade.
# With DESTDIR, all files go below that directory and belong to the current user.
set -eu
umask 077

fail() {
  echo "install.sh: $1" >&2
  exit "$2"
}

root=${DESTDIR:-}
etc=$root/etc/hutch
units=$root/etc/systemd/system
installed=$root/usr/local/bin/hutch
program=$(readlink -m -- "${1:-$installed}")
cd -- "$(dirname -- "$0")"
files="hutch.toml key.pem cert.pem ca.pem cluster.keys tokens.json"
[ ! -e backup.env ] || files="$files backup.env"

# All checks come first, so a refusal changes nothing.
[ -n "$root" ] || [ "$(id -u)" = 0 ] || fail "Cannot install as $(id -un); run it as root, or with sudo" 77
command -v systemctl >/dev/null || fail "Cannot find systemctl; use a machine with systemd" 69
[ -f "$program" ] || fail "Cannot find $program; pass the executable of hutch as the argument" 64
for file in $files hutch.service hutch-backup.service hutch-backup.timer; do
  [ -f "$file" ] || fail "Cannot find $file in $PWD; copy the whole folder that hutch init wrote" 78
done
"$program" config print --config hutch.toml >/dev/null ||
  fail "Cannot check hutch.toml with $program; check the file, and that the executable is for $(uname -m)" 78
[ ! -e "$etc/key.pem" ] || cmp -s key.pem "$etc/key.pem" ||
  fail "Cannot replace $etc/key.pem: it is the key of another node; use the folder of this machine" 78
for file in $files; do
  [ ! -e "$etc/$file" ] || cmp -s "$file" "$etc/$file" ||
    grep -qsxF "$(cd "$etc" && sha256sum "$file")" "$etc/installed.sha256" ||
    fail "Cannot replace $etc/$file: it was edited on this machine; copy that file into this folder, or remove it" 78
done

if [ -n "$root" ]; then
  admin=$(id -u):$(id -g)
  service=$admin
else
  id hutch >/dev/null 2>&1 || useradd --system --user-group --no-create-home --shell /usr/sbin/nologin hutch
  admin=root:root
  service=hutch:hutch
fi

# put SOURCE TARGET MODE OWNER ACTION replaces the target atomically, and notes what the running node needs.
# The note is a file, so that it outlasts an interrupted run.
put() {
  if cmp -s "$1" "$2"; then return; fi
  install -m "$3" -o "${4%:*}" -g "${4#*:}" "$1" "$2.new"
  [ "$5" = reload ] || : >"$etc/needs-restart"
  mv -f "$2.new" "$2"
}

(umask 022 && mkdir -p "$etc" "$units" "${installed%/*}")
put "$program" "$installed" 755 "$admin" restart
put hutch.toml "$etc/hutch.toml" 600 "$service" restart
for file in key.pem cert.pem ca.pem cluster.keys tokens.json; do
  put "$file" "$etc/$file" 600 "$service" reload
done
put hutch.service "$units/hutch.service" 644 "$admin" restart
if [ -e backup.env ]; then
  (umask 022 && mkdir -p "$root/var/backups")
  install -d -m 700 -o "${service%:*}" -g "${service#*:}" "$root/var/backups/hutch"
  put backup.env "$etc/backup.env" 600 "$admin" reload
  for file in hutch-backup.service hutch-backup.timer; do
    put "$file" "$units/$file" 644 "$admin" reload
  done
fi
(cd "$etc" && sha256sum $files >installed.sha256)

systemctl daemon-reload
action=reload
[ ! -e "$etc/needs-restart" ] || action=restart
systemctl is-active --quiet hutch || action=start
systemctl enable --quiet hutch
systemctl "$action" hutch
rm -f "$etc/needs-restart"
echo "hutch is installed and ${action}ed. Its log: journalctl -u hutch"
[ "$action" != start ] || echo "A new cluster is ready once all of its machines have started."
if [ -e backup.env ]; then
  systemctl enable --quiet --now hutch-backup.timer
  echo "This machine makes the nightly backup, to $(sed -n 's/^BACKUP_PLACE=//p' backup.env)."
fi

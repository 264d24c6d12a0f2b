/**
 * Machines for docs/deploy.md. Each is a directory that stands for its root, and a network namespace
 * or a loopback address. `scp`, `ssh`, `systemctl` and `journalctl` are substitutes; everything that they run is real.
 *
 * The substitute for systemd runs a unit's ExecStart, with its EnvironmentFile and WorkingDirectory moved
 * below the machine's root. It applies neither the unit's user and sandbox nor its ExecStartPre.
 * `bun run drill:deploy` runs the real programs.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { hutchInShell } from "../../harness/program.ts";

const BELOW_ROOT = String.raw`sed -E "s#(^|[ =])/(etc/hutch|var/lib|var/backups|usr/local/bin)#\1$DESTDIR/\2#g"`;

const SKIP_OPTIONS = `while :; do case $1 in -o) shift 2 ;; -*) shift ;; *) break ;; esac; done`;

const SCP = String.raw`${SKIP_OPTIONS}
for target; do :; done
place=$(echo "$target" | sed 's/^root@//; s#:#/root/#')
while [ $# -gt 1 ]; do cp -r "$1" "$MACHINES/$place"; shift; done`;

const SSH = String.raw`${SKIP_OPTIONS}
export DESTDIR="$MACHINES/$(echo "$1" | sed 's/^root@//')"
shift
cd "$DESTDIR/root"
exec $(cat "$DESTDIR/enter") env -i DESTDIR="$DESTDIR" HOME="$PWD" PATH="$DESTDIR/usr/local/bin:$PATH" \
  sh -c "$(echo "$*" | ${BELOW_ROOT})"`;

const SYSTEMCTL = String.raw`echo "$*" >> "$DESTDIR/calls"
for unit; do :; done
file=$DESTDIR/etc/systemd/system/$unit.service
field() { sed -n "s/^$1=//p" "$file" | ${BELOW_ROOT}; }
mark() { cat "$DESTDIR/journal" 2>/dev/null | wc -l > "$DESTDIR/mark"; }
if [ "$unit" = hutch-points ] && [ "$1" != enable ]; then
  [ ! -e "$DESTDIR/points-pid" ] || kill "$(cat "$DESTDIR/points-pid")"
  rm -f "$DESTDIR/points-pid"
  [ "$1" = restart ] || exit 0
  export $(field Environment) $(grep -hv '^#' $(sed -n 's/^EnvironmentFile=-*//p' "$file" | ${BELOW_ROOT}) | ${BELOW_ROOT})
  eval "exec $(field ExecStart)" >> "$DESTDIR/points-journal" 2>&1 < /dev/null &
  echo $! > "$DESTDIR/points-pid"
  exit 0
fi
case $1 in
daemon-reload | reset-failed) ;;
show) cat "$DESTDIR/pid" ;;
enable | disable) [ -e "$file" ] || [ -e "$DESTDIR/etc/systemd/system/$unit" ] ;;
is-active) [ -e "$DESTDIR/pid" ] && grep -qs '^State:.[^Z]' "/proc/$(cat "$DESTDIR/pid")/status" ;;
reload) mark; MAINPID=$(cat "$DESTDIR/pid"); eval "$(field ExecReload | sed 's#^/bin/##')" ;;
restart | stop)
  kill "$(cat "$DESTDIR/pid")"
  while grep -qs '^State:.[^Z]' "/proc/$(cat "$DESTDIR/pid")/status"; do sleep 0.05; done
  [ "$1" = stop ] || systemctl start "$unit" ;;
start)
  mark
  if [ "$(field Type)" = oneshot ]; then
    export $(grep -v '^#' "$(field EnvironmentFile)" | ${BELOW_ROOT})
    eval "$(field ExecStart)"
  else
    mkdir -p "$DESTDIR/var/lib/$(field StateDirectory)"
    cd "$(field WorkingDirectory)"
    $(field ExecStart) >> "$DESTDIR/journal" 2>&1 < /dev/null &
    echo $! > "$DESTDIR/pid"
  fi ;;
*) echo "systemctl $1 has no substitute" >&2; exit 1 ;;
esac`;

/** Prints the node's output since it was last started or reloaded. */
const JOURNALCTL = String.raw`tail -n "+$(($(cat "$DESTDIR/mark") + 1))" "$DESTDIR/journal"`;

export interface StandInMachine {
  readonly address: string;
  /** The words that run a command in the machine's network. */
  readonly enter: readonly string[];
}

/** Creates the machines, and `work` with the program in it. Returns the variables for the operator's shell. */
export function makeMachines(
  directory: string,
  machines: readonly StandInMachine[],
): Readonly<Record<string, string>> {
  const script = (path: string, text: string): void =>
    writeFileSync(join(directory, path), `#!/bin/sh -e\n${text}\n`, { mode: 0o755 });
  for (const folder of ["tools", "work"]) mkdirSync(join(directory, folder));
  script("tools/scp", SCP);
  script("tools/ssh", SSH);
  script("tools/systemctl", SYSTEMCTL);
  script("tools/journalctl", JOURNALCTL);
  // A service outlives the command that starts it.
  script("work/hutch", `exec ${hutchInShell().replace(/"--no-orphans"|BUN_OPTIONS=\S+/, "")} "$@"`);
  for (const { address, enter } of machines) {
    mkdirSync(join(directory, address, "root"), { recursive: true });
    writeFileSync(join(directory, address, "enter"), enter.join(" "));
  }
  return { MACHINES: directory, PATH: `${join(directory, "tools")}:${process.env["PATH"]}` };
}

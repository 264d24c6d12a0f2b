/**
 * A shell that kills the session of a command when this process dies, also by SIGKILL
 * (docs/reference/guarantees.md#leases). Its input ends when this process does.
 *
 * Invariant: the watchdog runs before the command starts. If this process dies before it has named the session, the
 * watchdog finds the command in /proc, by a variable in its environment.
 */

/**
 * Takes the variable as `$1`, and the session as its first line. Programs such as `timeout` make further groups in a
 * session. The second pass finds a command that was still being loaded, and a group that was made during the first.
 */
const SCRIPT = `
mark=$1
read -r session && read -r _
[ -z "$session" ] || kill -s KILL -- "-$session"
for pause in 0 1; do
  sleep "$pause"
  for process in /proc/[0-9]*; do
    stat=
    while read -r line; do stat=$line; done < "$process/stat" # The name may have line breaks in it.
    [ -n "$stat" ] || continue
    set -- \${stat##*) } # STATE PARENT GROUP SESSION
    if [ -n "$session" ]; then [ "$4" = "$session" ]; else grep -qF "$mark" "$process/environ"; fi &&
      kill -s KILL -- "-$3"
  done
done`;

export class Watchdog {
  readonly #shell: Bun.Subprocess<"pipe", "ignore", "ignore">;

  /**
   * Returns `undefined` on a system without a shell.
   *
   * @param mark `NAME=VALUE` of a variable that only the command has
   */
  static start(mark: string): Watchdog | undefined {
    return Bun.which("/bin/sh") === null ? undefined : new Watchdog(mark);
  }

  private constructor(mark: string) {
    this.#shell = Bun.spawn(["/bin/sh", "-c", SCRIPT, "hutch-watchdog", mark], {
      stdio: ["pipe", "ignore", "ignore"],
      detached: true,
    });
  }

  /** The pipe is empty, so it takes the line at once. */
  guard(session: number): void {
    void this.#shell.stdin.write(`${session}\n`);
    void this.#shell.stdin.flush();
  }

  /** Ends the watchdog, which then kills nothing. */
  dismiss(): void {
    this.#shell.kill("SIGKILL");
  }
}

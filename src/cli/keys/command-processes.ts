/**
 * A command with all processes that it starts, so that `hutch lease` can signal them and wait for them
 * (docs/reference/guarantees.md#leases).
 *
 *   without a terminal   the command leads a session and a process group of its own
 *   on a terminal        it stays in this process group, because it would lose the terminal in another session; its
 *                        processes are found in /proc, and without /proc only the first one is known
 *
 * A process that starts a session of its own, as a daemon does, no longer belongs to the command.
 */
import { closeSync, openSync, readFileSync, readdirSync } from "node:fs";
import { attempt } from "../../base/errors.ts";
import { Watchdog } from "./watchdog.ts";

const LOOK_MS = 100;
const LINGER_MS = 2000;
/** In the environment of the command: it identifies a process whose parent has ended. */
const MARK_NAME = `_HUTCH_LEASE_${process.pid}`;
/** A daemon may still have the name from an earlier process with this id. */
const MARK_VALUE = crypto.randomUUID();
const MARK = `${MARK_NAME}=${MARK_VALUE}`;

export class CommandProcesses {
  /** The terminal sends its signals, such as that of Ctrl-C, to the command too. */
  readonly sharesTerminal: boolean = hasTerminal();
  readonly #first: Bun.Subprocess;
  /** Kills the command when this process dies; a signal to this process group no longer reaches it. */
  readonly #watchdog: Watchdog | undefined;

  /** @throws where the command cannot be started */
  constructor(command: readonly string[], variables: Readonly<Record<string, string>>) {
    this.#watchdog = this.sharesTerminal ? undefined : Watchdog.start(MARK);
    try {
      this.#first = Bun.spawn([...command], {
        stdio: ["inherit", "inherit", "inherit"],
        env: { ...process.env, ...variables, [MARK_NAME]: MARK_VALUE },
        detached: !this.sharesTerminal,
      });
    } catch (thrown) {
      this.#watchdog?.dismiss();
      throw thrown;
    }
    this.#watchdog?.guard(this.#first.pid);
  }

  signal(signal: NodeJS.Signals): void {
    // A process may have ended since it was found, or belong to another user; `ended` waits for the latter.
    for (const target of this.#targets()) attempt(Error, () => process.kill(target, signal));
  }

  /**
   * Settles with the exit code of the first process, once all have ended.
   *
   * @param onLingering called once, where others outlive the first by `LINGER_MS`
   */
  async ended(onLingering: () => void): Promise<number> {
    const exitCode = await this.#first.exited;
    const lingering = setTimeout(onLingering, LINGER_MS);
    while (this.#targets().length > 0) await Bun.sleep(LOOK_MS);
    clearTimeout(lingering);
    this.#watchdog?.dismiss();
    return exitCode;
  }

  /** What `kill` takes to reach each living process once: process ids, and groups as negative ones. */
  #targets(): number[] {
    const { pid, exitCode, signalCode } = this.#first;
    const living = livingProcesses();
    if (!this.sharesTerminal) {
      if (living === undefined) return isThere(-pid) ? [-pid] : [];
      // Programs such as `timeout` make further groups in the session.
      const groups = living.filter(({ session }) => session === pid).map(({ group }) => -group);
      return [...new Set(groups)];
    }
    const first = exitCode === null && signalCode === null ? [pid] : [];
    return living === undefined ? first : descendantsAmong(living, first);
  }
}

function hasTerminal(): boolean {
  const terminal = attempt(Error, () => openSync("/dev/tty", "r"));
  if (terminal !== undefined) closeSync(terminal);
  return terminal !== undefined;
}

function isThere(target: number): boolean {
  try {
    return process.kill(target, 0);
  } catch (thrown) {
    return (thrown as NodeJS.ErrnoException).code !== "ESRCH";
  }
}

interface LivingProcess {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
}

/** Omits zombies, which may never be reaped in a container. `undefined` on a system without Linux's /proc. */
function livingProcesses(): LivingProcess[] | undefined {
  if (procFile(process.pid, "stat") === undefined) return undefined;
  const pids = readdirSync("/proc").map(Number).filter(Number.isInteger);
  return pids.flatMap((pid) => {
    // PID (NAME) STATE PARENT GROUP SESSION ...; the name may have brackets in it.
    const stat = procFile(pid, "stat");
    const [state, parent, group, session] = stat?.slice(stat.lastIndexOf(")") + 2).split(" ") ?? [];
    if (state === undefined || state === "Z") return [];
    return { pid, parent: Number(parent), group: Number(group), session: Number(session) };
  });
}

/** In this session: `first`, the processes with the mark, and the descendants of both. */
function descendantsAmong(living: readonly LivingProcess[], first: readonly number[]): number[] {
  const own = living.find(({ pid }) => pid === process.pid)?.session;
  const near = living.filter(({ session }) => session === own);
  const marked = near.filter(({ pid }) => procFile(pid, "environ")?.includes(MARK));
  const found = new Set([...first, ...marked.map(({ pid }) => pid)]);
  for (const ancestor of found)
    for (const { pid, parent } of near) if (parent === ancestor) found.add(pid);
  return [...found];
}

/** `undefined` where the process has ended, or may not be looked into. */
function procFile(pid: number, name: string): string | undefined {
  return attempt(Error, () => readFileSync(`/proc/${pid}/${name}`, "latin1"));
}

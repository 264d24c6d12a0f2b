/** `hutch lease BUCKET/KEY -- COMMAND`: runs a command while holding a lease, for mutual exclusion. */
import { HutchError, messageOf } from "../../base/errors.ts";
import { HutchClient } from "../../client/hutch-client.ts";
import type { Lease } from "../../client/operations/lease.ts";
import { connectionFlags, splitAddress, urlsFrom } from "../console/connect.ts";
import { sendAs } from "../console/credentials.ts";
import { EXIT } from "../console/exit-codes.ts";
import { type Options, duration } from "../console/option-values.ts";
import { TypingMistake, note, visible } from "../console/terminal.ts";
import { withReason } from "../console/with-reason.ts";
import { CommandProcesses } from "./command-processes.ts";

const TTL_MS = { min: 5000, max: 24 * 3_600_000 };
const WAIT_MS_MAX = 7 * 24 * 3_600_000;
/** A command that ignores the request to stop is killed after this time, or sooner if the lease expires. */
const END_MS = 3000;
/** The time before the expiry in which its processes are found and killed. */
const KILLING_MS = 250;
const KILL_EVERY_MS = 50;

export async function runLeased(
  address: string,
  command: readonly string[],
  options: Options,
): Promise<void> {
  const { bucket, key } = splitAddress(address);
  const ttl = duration(options, "ttl", TTL_MS.min, TTL_MS.max) / 1000;
  const waitMs = duration(options, "wait", 0, WAIT_MS_MAX);
  const client = new HutchClient({ urls: urlsFrom(options), fetch: sendAs(options, 0) });
  const lease = await client
    .bucket(bucket)
    .lease(key, { ttl, wait: waitMs / 1000 })
    .catch((thrown: unknown) => {
      const isNotStrong = thrown instanceof HutchError && thrown.code === "bad-consistency";
      throw isNotStrong ? notStrong(bucket, options) : thrown;
    });
  if (lease !== undefined)
    try {
      return await runWith(lease, address, command);
    } finally {
      await giveBack(lease, address);
    }
  note(`hutch: another client holds ${visible(address)}; --wait 5m retries for five minutes`);
  process.exitCode = EXIT.temporary;
}

function notStrong(bucket: string, options: Options): TypingMistake {
  return new TypingMistake(
    `Cannot take a lease in bucket "${bucket}": it is not strong`,
    `\`hutch buckets set ${bucket} --strong true${connectionFlags(options)}\` if that bucket is new; ` +
      "otherwise make a new one strong, and take the lease there",
    "bad-consistency",
  );
}

/** Releases the lease. The command has already run, so its own result stands even if this fails. */
async function giveBack(lease: Lease, address: string): Promise<void> {
  try {
    await lease.release();
  } catch (thrown) {
    note(`hutch: ${visible(address)} could not be released, and will expire: ${messageOf(thrown)}`);
  }
}

async function runWith(lease: Lease, address: string, command: readonly string[]): Promise<void> {
  let child: CommandProcesses | undefined;
  // A terminal sends Ctrl-C to the command itself, and many programs abort at once on a second one.
  const isTold = (signal: NodeJS.Signals): boolean =>
    signal === "SIGINT" && child?.sharesTerminal === true && process.stdin.isTTY;
  const forward = (signal: NodeJS.Signals): void => {
    if (!isTold(signal)) child?.signal(signal);
  };
  // Installs the handlers before the command starts, so that it never outlives this process.
  for (const signal of SIGNALS) process.on(signal, forward);
  try {
    child = start(lease, command);
    process.exitCode = await endOf(child, lease, address);
  } finally {
    for (const signal of SIGNALS) process.off(signal, forward);
  }
}

/** Returns the exit code. A command that has lost its lease is stopped. */
async function endOf(child: CommandProcesses, lease: Lease, address: string): Promise<number> {
  let killer: Timer | undefined;
  // Repeated, because a process may start another one while it is being killed.
  const kill = (): void => {
    child.signal("SIGKILL");
    killer = setTimeout(kill, KILL_EVERY_MS);
  };
  const lost = (): void => {
    note(
      `hutch: ${visible(address)} is lost, so the command is stopped: ${messageOf(lease.signal.reason)}`,
    );
    child.signal("SIGTERM");
    killer = setTimeout(kill, Math.max(0, Math.min(END_MS, lease.remainingMs - KILLING_MS)));
  };
  lease.signal.addEventListener("abort", lost, { once: true });
  const code = await child.ended(() =>
    note(`hutch: the command has ended; ${visible(address)} is kept until its other processes end`),
  );
  clearTimeout(killer);
  lease.signal.removeEventListener("abort", lost);
  return lease.signal.aborted ? EXIT.temporary : code;
}

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

function start({ fencingToken }: Lease, command: readonly string[]): CommandProcesses {
  const variables = { HUTCH_FENCING_TOKEN: String(fencingToken) };
  return withReason(
    "usage",
    `Cannot run "${command[0]}"`,
    () => new CommandProcesses(command, variables),
  );
}

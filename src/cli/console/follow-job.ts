/**
 * Follows a node's job to its end: a bar with rate and remaining time on a terminal, one line at
 * the end elsewhere.
 *
 * The job runs on the node, so Ctrl-C stops only the display.
 */

import { type ErrorCode, HutchError } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { withRetries } from "../../backup/transfer/with-retries.ts";
import type { Job, ChangeSummary } from "../../administration/reports.ts";
import { ask } from "../../administration/answers.ts";
import { EXIT } from "./exit-codes.ts";
import { Progress } from "./progress.ts";
import { note, print, visible } from "./terminal.ts";
import type { Options } from "./option-values.ts";

const POLL_INTERVAL_MS = 500;

/** The progress of a job, with `bytes` if it reports the amount of data moved. */
export type Standing = Pick<Job, "state" | "progress" | "detail"> & { readonly bytes?: number };

export interface Followed {
  ask(): Promise<Standing>;
  /** The command that shows the job later, after this one has stopped following it. */
  readonly how: string;
  /** How its failure is reported. */
  readonly failure: ErrorCode;
}

/** Waits until the job ends, and throws if it fails. Returns at once with `--no-wait`. */
export async function followJob(id: string, options: Options, followed: Followed): Promise<void> {
  if (options["wait"] === false) {
    note(`job ${id} is running; ${followed.how} shows how far it is`);
    if (options["json"] === true) print(JSON.stringify({ id, state: "running" }, null, 2));
    return;
  }
  const stopLooking = (): void => {
    note(`\njob ${id} goes on; ${followed.how} shows how far it is`);
    process.exit(EXIT.ok);
  };
  process.once("SIGINT", stopLooking);
  try {
    await watchToEnd(id, options, followed);
  } finally {
    process.removeListener("SIGINT", stopLooking);
  }
}

async function watchToEnd(id: string, options: Options, { ask, failure }: Followed): Promise<void> {
  const { state, detail } = await finalStatus(ask);
  const isDone = state === "done";
  if (isDone) note(`done: ${visible(detail)}`);
  if (options["json"] === true) print(JSON.stringify({ id, state, detail }, null, 2));
  if (!isDone) throw new HutchError(failure, `Cannot finish job ${id}: ${detail}`);
}

async function finalStatus(ask: Followed["ask"]): Promise<Standing> {
  const progress = new Progress();
  try {
    for (;;) {
      const status = await withRetries(ask);
      if (status.state !== "running") return status;
      progress.reported(status.progress, visible(status.detail), status.bytes);
      await Bun.sleep(POLL_INTERVAL_MS);
    }
  } finally {
    progress.stop();
  }
}

export async function askJob(client: Client, id: string): Promise<Standing> {
  return (await client.json(`/v1/admin/jobs/${encodeURIComponent(id)}`)) as Job;
}

/** The node that started the job has left, or is down. */
const GONE: readonly ErrorCode[] = ["no-such-job", "unavailable"];

/**
 * Returns the progress of a layout change: the job with the bytes sent, or another node's view if
 * its node is gone.
 */
export async function askChange(client: Client, id: string): Promise<Standing> {
  const { change } = await ask(client, "/v1/cluster/layout");
  const moved = change === null ? {} : { bytes: change.bytesSent };
  try {
    const { state, progress, detail } = await askJob(client, id);
    return { state, progress, detail: change === null ? detail : changeText(change), ...moved };
  } catch (error) {
    if (!(error instanceof HutchError) || !GONE.includes(error.code)) throw error;
    if (change === null) return { state: "done", progress: 1, detail: "all nodes have followed" };
    const progress = (change.acknowledged + 9 * change.synced) / (10 * change.nodes);
    return { state: "running", progress, detail: changeText(change), ...moved };
  }
}

/** `2 of 5 nodes ready, 12 of 40 copies sent from here`. */
export function changeText({ nodes, synced, transfers, waitingFor }: ChangeSummary): string {
  if (waitingFor.length > 0) return `waiting for ${waitingFor.join(", ")}`;
  const own =
    transfers.total === 0
      ? ""
      : `, ${transfers.done} of ${transfers.total} replicas sent from this node`;
  return `${synced} of ${nodes} nodes ready${own}`;
}

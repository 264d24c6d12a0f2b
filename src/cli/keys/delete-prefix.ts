/** `hutch delete BUCKET --prefix P`: asks, begins the job on a node, and follows or cancels it. */

import { HutchError } from "../../base/errors.ts";
import {
  type DeletionPreview,
  type DeletionStatus,
  type NamedKey,
  unfinished,
} from "../../client/operations/prefix-deletion.ts";
import { confirm } from "../console/confirm.ts";
import { checkBucket, connect, connectionFlags } from "../console/connect.ts";
import type { Options } from "../console/option-values.ts";
import { Progress } from "../console/progress.ts";
import { shellWord } from "../../base/text/shell-word.ts";
import { countText } from "../console/table.ts";
import { asCalled, note, print, visible } from "../console/terminal.ts";
import { expectBucket } from "./existing-bucket.ts";

const POLL_MS_MIN = 20;
const POLL_MS_MAX = 1000;
/** A job outlives the restart of its node, so the command waits this long for a response. */
const SILENCE_MS_MAX = 60_000;

/** Each of these options makes the command one about a job. */
const MODES = ["prefix", "all", "follow", "cancel"] as const;

export function isAboutPrefix(options: Options): boolean {
  return MODES.some((name) => options[name] !== undefined);
}

export async function deletePrefix(bucket: string, options: Options): Promise<void> {
  checkOptions(bucket, options);
  const { follow, cancel } = options;
  const path = `/v1/deletions/${checkBucket(bucket)}`;
  if (typeof follow === "string") return followJob(path, follow, options);
  if (typeof cancel !== "string") return beginJob(bucket, path, options);
  const status = await connect(options).ask("DELETE", `${path}/${encodeURIComponent(cancel)}`);
  show(status as DeletionStatus, options); // as the route describes it
}

function checkOptions(bucket: string, options: Options): void {
  const refuse = (why: string): never => {
    throw new HutchError("usage", `Cannot delete by prefix: ${why}`);
  };
  if (MODES.filter((name) => options[name] !== undefined).length > 1)
    refuse("pass only one of --prefix, --all, --follow and --cancel");
  if (bucket.includes("/")) refuse(`"${visible(bucket)}" names a key; pass only the bucket`);
  if (options["context"] !== undefined || options["consistency"] !== undefined)
    refuse("--context and --consistency are for one key");
  if (options["dryRun"] === true && (options["follow"] ?? options["cancel"]) !== undefined)
    refuse("--dry-run needs --prefix or --all");
}

async function beginJob(bucket: string, path: string, options: Options): Promise<void> {
  await expectBucket("delete keys in", bucket, options);
  const client = connect(options);
  const { prefix } = options;
  const hasPrefix = typeof prefix === "string";
  const target = `${path}?${hasPrefix ? `prefix=${encodeURIComponent(prefix)}` : "all=1"}`;
  const isDryRun = options["dryRun"] === true;
  if (isDryRun || options["yes"] !== true) {
    const preview = (await client.post(`${target}&dry-run=1`)) as DeletionPreview; // as described
    if (isDryRun && options["json"] === true) return print(JSON.stringify(preview));
    const count = `${preview.exact ? "" : "at least "}${countText(preview.count)}`;
    const keys = hasPrefix ? `the keys that start with "${visible(prefix)}"` : "all keys";
    const say = isDryRun ? print : note;
    say(`keys to delete: ${count}`);
    for (const key of preview.sample) say(`  ${nameOf(key)}`);
    if (isDryRun || !(await confirm(`Delete ${keys} in "${bucket}"?`, options))) return;
  }
  const status = (await client.post(target)) as DeletionStatus; // as the route describes it
  if (options["detach"] === true)
    return print(options["json"] === true ? JSON.stringify(status) : status.id);
  const command = asCalled(
    `hutch delete ${bucket} --cancel ${shellWord(status.id)}${connectionFlags(options)}`,
  );
  note(`the deletion goes on after Ctrl-C; to end it: ${command}`);
  await followJob(path, status.id, options);
}

async function followJob(path: string, id: string, options: Options): Promise<void> {
  const client = connect(options);
  const progress = new Progress();
  let heardAtMs = performance.now();
  const ask = (): Promise<unknown> =>
    client.json(`${path}/${encodeURIComponent(id)}`).catch((thrown: unknown) => {
      if (isPassing(thrown) && performance.now() - heardAtMs < SILENCE_MS_MAX) return undefined;
      progress.stop();
      throw thrown;
    });
  for (let pauseMs = POLL_MS_MIN; ; pauseMs = Math.min(2 * pauseMs, POLL_MS_MAX)) {
    const status = (await ask()) as DeletionStatus | undefined; // as the route describes it
    if (status?.state === "running") {
      heardAtMs = performance.now();
      progress.counted(Number.NaN, status.deleted, "keys");
    } else if (status !== undefined) {
      progress.stop();
      show(status, options);
      if (status.state === "done") return;
      throw unfinished(status);
    }
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
}

function isPassing(thrown: unknown): boolean {
  const codes = ["node-unreachable", "unavailable", "shutting-down", "overloaded"];
  return thrown instanceof HutchError && codes.includes(thrown.code);
}

function show(status: DeletionStatus, options: Options): void {
  if (options["json"] === true) return print(JSON.stringify(status));
  const { state, deleted, kept, failed, failedKeys } = status;
  print(
    `${state}: deleted ${countText(deleted)}, kept ${countText(kept)} written since, failed ${countText(failed)}`,
  );
  for (const key of failedKeys) print(`  not deleted: ${nameOf(key)}`);
}

function nameOf({ key, keyB64 = "" }: NamedKey): string {
  return visible(key ?? `base64:${keyB64}`);
}

/** What an upgraded node reports itself, for a command that talks to a node of 0.11.0. */
import type { Finding } from "../../administration/findings.ts";
import {
  AFTER_UPGRADE,
  UNCHOSEN_NAMED_MAX,
  unchosenFinding,
} from "../../administration/unchosen-kind.ts";
import { isUsed } from "../../backup/transfer/export-lines.ts";
import { HutchError } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { readJson } from "../../client/wire/readings.ts";
import { DEFAULT_BUCKET_PROPERTIES } from "../../quorum/operation.ts";
import { type Answers, type ListedBucket, ask } from "../../administration/answers.ts";
import { note, visible } from "./terminal.ts";

const UNCERTAIN =
  " A node of 0.11.0 does not show that this command has run, so it still names such a bucket.";

/** The buckets whose Redis writes will be refused after the upgrade. It says so if it cannot find out. */
export async function findingBeforeUpgrade(client: Client): Promise<Finding | undefined> {
  try {
    const { nodes } = await ask(client, "/v1/cluster/nodes");
    // A single node goes on serving them.
    if (nodes.length === 1) return undefined;
    const names = nodes.filter(({ state }) => state === "up").map(({ id }) => id);
    const upgraded = await listOfUpgradedNode(client, names);
    const listed = upgraded ?? (await ask(client, "/v1/buckets")).buckets;
    const used: string[] = [];
    for (const { name } of listed.filter(mayBeUnchosen).slice(0, UNCHOSEN_NAMED_MAX))
      if (await isUsed(client, name)) used.push(name);
    if (used.length === 0) return undefined;
    const finding = unchosenFinding(used, AFTER_UPGRADE);
    return upgraded === undefined ? { ...finding, remedy: finding.remedy + UNCERTAIN } : finding;
  } catch (thrown) {
    if (!(thrown instanceof HutchError)) throw thrown;
    const why = visible(thrown.message);
    note(`hutch: warning: cannot tell which Redis writes will be refused ${AFTER_UPGRADE}: ${why}`);
    return undefined;
  }
}

/** Nodes are usually upgraded in the order of their names, or in the reverse one. */
async function listOfUpgradedNode(
  client: Client,
  names: readonly string[],
): Promise<readonly ListedBucket[] | undefined> {
  for (const name of new Set([...names.slice(0, 1), ...names.slice(-1)])) {
    const request = { method: "GET", path: "/v1/buckets", headers: { "X-Node": name } } as const;
    // The OpenAPI document defines the response.
    const { buckets } = (await client.exchange(request, readJson)) as Answers["/v1/buckets"];
    if (buckets.some(({ kindChosen }) => kindChosen !== undefined)) return buckets;
  }
  return undefined;
}

function mayBeUnchosen(bucket: ListedBucket): boolean {
  const { kindChosen, strong, cache, links = [], conflicts, consistency } = bucket;
  const defaults = DEFAULT_BUCKET_PROPERTIES;
  const hasDefaults = conflicts === defaults.conflicts && consistency === defaults.consistency;
  return kindChosen !== true && hasDefaults && !strong && !cache && links.length === 0;
}

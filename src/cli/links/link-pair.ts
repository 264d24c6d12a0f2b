/** Links a bucket between two clusters. It is configured in both or in neither, and succeeds only once it is up. */
import { HutchError, messageOf } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { socketOf } from "../../client/wire/node-url.ts";
import { LINK_CHARACTERS_MAX } from "../../cluster/local/buckets/property-rules.ts";
import type { LinkSummary } from "../../administration/reports.ts";
import type { BucketProperties } from "../../quorum/operation.ts";
import { ask } from "../../administration/answers.ts";
import { ANSWER_TIMEOUT_MS, connect, urlsFrom } from "../console/connect.ts";
import type { Options } from "../console/option-values.ts";
import { note, visible } from "../console/terminal.ts";
import { linksChange } from "./implied-links.ts";

const POLL_MS = 100;
const WAIT_MS_MAX = 60_000;
/** A node greets the other cluster every two seconds, so a failure of this length has happened twice. */
const FAILING_MS_MAX = 3000;

/** A cluster, with the addresses at which the others reach it. */
export type Named = Pick<LinkSummary, "cluster" | "clusterId" | "addresses">;

export interface Side extends Named {
  readonly clusterId: string;
  readonly client: Client;
  readonly bucket: string;
  readonly properties: Pick<BucketProperties, "links" | "impliedLinks" | "readOnly" | "conflicts">;
  readonly links: readonly LinkSummary[];
}

export async function sideOf(bucket: string, options: Options): Promise<Side> {
  const addresses = urlsFrom(options);
  if (addresses.some(socketOf))
    throw new HutchError(
      "usage",
      "Cannot link through a Unix socket: each cluster is given the address of the other, so use HOST:PORT",
    );
  const client = connect(options, ANSWER_TIMEOUT_MS);
  const { name: cluster, id: clusterId } = await ask(client, "/v1/cluster");
  const properties = (await client.json(`/v1/buckets/${bucket}`)) as Side["properties"];
  return {
    client,
    bucket,
    cluster,
    clusterId,
    addresses,
    properties,
    links: await linksOf(client, bucket),
  };
}

export async function linksOf(client: Client, bucket: string): Promise<readonly LinkSummary[]> {
  return (await ask(client, "/v1/links")).links.filter((link) => link.bucket === bucket);
}

/** A common address counts too, because an id may be unknown, and a new cluster may replace a lost one there. */
export function isSameCluster(one: Named, other: Named): boolean {
  if (one.clusterId !== undefined && one.clusterId === other.clusterId) return true;
  return one.addresses.some((address) => other.addresses.includes(address));
}

export function isWorking({ state }: LinkSummary): boolean {
  return state === "up" || state === "copying" || state === "incomplete";
}

/** The cluster as an entry of the bucket property `links`. */
export const entryOf = ({ addresses }: Named): string => addresses.join(",");

export const nameOf = (named: Named): string => visible(`${named.cluster} (${entryOf(named)})`);

interface LinkOptions {
  readonly merge: boolean;
  readonly follow: boolean;
  /** The name of the requested link, if this is another one (`implied-links.ts`). */
  readonly impliedBy?: string;
}

export async function linkPair(
  here: Side,
  there: Side,
  { merge, follow, impliedBy }: LinkOptions,
): Promise<void> {
  expectCompatible(here, there);
  // The first cluster checks a new link for both. Its other links then restart, which would mislead a second check.
  const isChecked = !here.links.some((link) => isSameCluster(link, there));
  await addLink(here, there, impliedBy, { merge });
  try {
    const readOnly = follow ? { readOnly: true } : {};
    await addLink(there, here, impliedBy, { merge: merge || isChecked, ...readOnly });
  } catch (thrown) {
    // A one-sided link would never come up, and would keep the bucket's tombstones.
    await undo(here);
    throw thrown;
  }
  const why = await whyNotUp(here, there).catch(messageOf);
  if (why === undefined) return;
  // The link stays, because its tokens or its certificate authority may be installed next.
  const readOnly = follow ? `, and the bucket is read-only in ${nameOf(there)}` : "";
  throw new HutchError(
    "unavailable",
    `The link of bucket "${here.bucket}" is configured but not up${readOnly}: ${why}; ` +
      "check the addresses, and the nodes' link-tokens, host-names and NODE_EXTRA_CA_CERTS. " +
      "It then comes up by itself, which `hutch links` shows. " +
      "Until then tombstones accumulate and EACH_QUORUM fails. " +
      "To give it up, run `hutch unlink` in both clusters",
    { retry: "no" },
  );
}

function expectCompatible(here: Side, there: Side): void {
  const refusal = (why: string): HutchError =>
    new HutchError(
      "link-conflict",
      `Cannot link bucket "${here.bucket}" to ${nameOf(there)}: ${why}`,
    );
  if (here.clusterId === there.clusterId)
    throw refusal(
      "it is this cluster, or a copy of it; link to a cluster that was created separately",
    );
  const [ours, theirs] = [here.properties.conflicts, there.properties.conflicts];
  if (ours !== theirs)
    throw refusal(
      `"conflicts" is ${ours} here and ${theirs} there; set the same value on both, for example with ` +
        `\`hutch buckets set ${here.bucket} --conflicts ${ours} --url ${entryOf(there)}\``,
    );
}

async function addLink(
  side: Side,
  other: Side,
  impliedBy: string | undefined,
  more: object,
): Promise<void> {
  const links = withLink(side, other);
  // A link that was there before does not belong to the requested one.
  const pair = side.links.some((link) => isSameCluster(link, other)) ? undefined : impliedBy;
  await change(side, {
    ...linksChange(side.properties, links, { entry: links.at(-1)!, pair }),
    ...more,
  });
}

export async function change({ client, bucket }: Side, properties: object): Promise<void> {
  await client.ask("PATCH", `/v1/buckets/${bucket}`, properties);
}

/** Gives `other` exactly one entry. Its earlier addresses stay if they fit, unless they may lead to another cluster. */
function withLink(side: Side, other: Side): readonly string[] {
  const earlier = side.links.filter((link) => isSameCluster(link, other));
  const kept = earlier.filter(
    (link) =>
      isWorking(link) ||
      (link.state === "down" && link.clusterId === other.clusterId) ||
      other.addresses.every((address) => link.addresses.includes(address)),
  );
  const all = [...new Set([...kept, other].flatMap(({ addresses }) => addresses))].join(",");
  const entry = all.length <= LINK_CHARACTERS_MAX ? all : entryOf(other);
  const dropped = earlier
    .flatMap(({ addresses }) => addresses)
    .filter((address) => !entry.split(",").includes(address));
  if (dropped.length > 0) note(visible(`replacing ${dropped.join(",")} with ${entry}`));
  const replaced = [entry, ...earlier.map(entryOf)];
  return [...side.properties.links.filter((each) => !replaced.includes(each)), entry];
}

/** Waits for the link, and returns `undefined` once it works in both directions. */
async function whyNotUp(here: Side, there: Side): Promise<string | undefined> {
  const startMs = performance.now();
  for (let soundMs = startMs; ; await Bun.sleep(POLL_MS)) {
    const pending = (await Promise.all([pendingOf(here, there), pendingOf(there, here)])).flat();
    const worst = pending.find(({ isFailing }) => isFailing) ?? pending[0];
    if (worst === undefined) return undefined;
    const nowMs = performance.now();
    if (!worst.isFailing) soundMs = nowMs;
    if (nowMs - soundMs > FAILING_MS_MAX || nowMs - startMs > WAIT_MS_MAX) return worst.text;
  }
}

interface Pending {
  readonly isFailing: boolean;
  readonly text: string;
}

/** Empty if the link works in this direction. */
async function pendingOf(from: Side, to: Side): Promise<readonly Pending[]> {
  const link = (await linksOf(from.client, from.bucket)).find((each) => isSameCluster(each, to));
  if (link !== undefined && isWorking(link)) return [];
  const { state = "waiting", why = "" } = link ?? {};
  const text = `the link from ${nameOf(from)} to ${nameOf(to)} is ${state}${why && `: ${visible(why)}`}`;
  return [{ isFailing: state !== "waiting", text }];
}

async function undo(side: Side): Promise<void> {
  const { links } = side.properties;
  try {
    // The earlier links were accepted once, and need no second check.
    await change(side, { links, merge: true });
  } catch (thrown) {
    note(
      `hutch: warning: the link stays in ${nameOf(side)}, so run \`hutch unlink\` there: ${messageOf(thrown)}`,
    );
  }
}

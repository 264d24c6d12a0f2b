/** Checks that the addresses which a command uses belong to one cluster. */

import {
  CLUSTER_HEADER,
  clusterTagIn,
  clusterTagOf,
  differentClusters,
} from "../../base/cluster-tag.ts";
import { HutchError } from "../../base/errors.ts";
import type { Client, Send } from "../../client/client.ts";
import { shownUrl } from "../../client/wire/node-url.ts";
import { ask } from "../../administration/answers.ts";
import { sendWithoutToken } from "./credentials.ts";
import type { Options } from "./option-values.ts";
import { note, visible } from "./terminal.ts";

/** A node that takes longer is left out of the comparison. */
const PROBE_MS = 2000;

/** Names one address of each cluster, or returns "" if all nodes that respond are in the same one. */
export async function clustersAmong(urls: readonly string[], options: Options): Promise<string> {
  if (urls.length < 2) return "";
  const send = sendWithoutToken(options, PROBE_MS);
  const probes = await Promise.allSettled(
    urls.map((url) => healthAt(url, send).then(clusterTagIn)),
  );
  const tags = probes.map((probe) => (probe.status === "fulfilled" ? probe.value : undefined));
  return differentClusters(urls.map(shownUrl), tags);
}

async function healthAt(url: string, send: Send): Promise<Response> {
  const response = await send(`${url}/healthz`, {});
  await response.arrayBuffer();
  return response;
}

async function tagOf(client: Client): Promise<string> {
  return clusterTagOf((await ask(client, "/v1/cluster")).id);
}

/** For a command that hands its addresses on, and so has no client that compares them. */
export async function warnOfOtherClusters(
  urls: readonly string[],
  options: Options,
): Promise<void> {
  const clusters = await clustersAmong(urls, options);
  if (clusters !== "")
    note(
      `hutch: warning: the addresses are of different clusters: ${visible(clusters)}; ` +
        "list the addresses of only one cluster",
    );
}

/** By the options of a command, so that one which visits all nodes asks once. */
const ownTags = new WeakMap<Options, Promise<string>>();

/**
 * Checks an address that the cluster of `given` has named. From this machine, it may lead to a node of another cluster,
 * which must get neither requests nor the token.
 *
 * @throws HutchError `node-unreachable`
 */
export async function requireClusterOf(
  given: () => Client,
  url: string,
  options: Options,
): Promise<void> {
  const tag = (await healthAt(url, sendWithoutToken(options, PROBE_MS))).headers.get(
    CLUSTER_HEADER,
  );
  if (!ownTags.has(options)) ownTags.set(options, tagOf(given()));
  const own = await ownTags.get(options)!.catch((thrown: unknown) => {
    ownTags.delete(options);
    throw thrown;
  });
  if (tag !== own)
    throw new HutchError(
      "node-unreachable",
      `Cannot use ${url}: the node there is starting, or belongs to another cluster; ` +
        "try again, or set advertise-client to an address at which this machine reaches the member",
    );
}

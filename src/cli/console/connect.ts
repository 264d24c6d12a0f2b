/** The client of the commands that talk to a node, and the `BUCKET/KEY` they take. */

import { bucketNameMistake } from "../../base/bucket-name.ts";
import { HutchError } from "../../base/errors.ts";
import { parseList } from "../../base/text/spellings.ts";
import { isEverywhere, pastProxy } from "../../base/machine/this-machine.ts";
import { Client, type Send } from "../../client/client.ts";
import { nodeUrl, socketOf } from "../../client/wire/node-url.ts";
import type { Config } from "../../config.ts";
import { formatAddress } from "../../config/setting-kinds.ts";
import { ask } from "../../administration/answers.ts";
import { sendAs } from "./credentials.ts";
import { requireClusterOf } from "./same-cluster.ts";
import { configFrom, ownVariable } from "./setting-options.ts";
import { shellWord } from "../../base/text/shell-word.ts";
import { TypingMistake } from "./terminal.ts";
import type { Options } from "./option-values.ts";

/** The limit on addresses in `--url`. A longer list would belong in a file. */
const URLS_MAX = 64;
/** For administration: nodes may ask each other, or agree on something, before they respond. */
export const ANSWER_TIMEOUT_MS = 30_000;
const PROBE_TIMEOUT_MS = 2000;

/**
 * A client for `--url`, else `HUTCH_URL`, else the address of the local node in the configuration.
 *
 * @param timeoutMs a response that is incomplete by then counts as a failure; 0 means no limit
 */
export function connect(options: Options, timeoutMs = 0): Client {
  return new Client({ urls: urlsFrom(options), send: sendAs(options, timeoutMs) });
}

/** The options that lead to the same cluster, and hold no secret. */
const CONNECTION_FLAGS = {
  url: "--url",
  config: "--config",
  tokenFile: "--token-file",
  ca: "--ca",
} as const;

/** The end of an advised command, which would act on another cluster without it. */
export function connectionFlags(options: Options): string {
  const flags = Object.entries(CONNECTION_FLAGS).map(([name, flag]) => {
    const value = options[name];
    return typeof value === "string" ? ` ${flag} ${shellWord(value)}` : "";
  });
  return flags.join("");
}

export function urlsFrom(options: Options): string[] {
  const given = options["url"] ?? ownVariable("HUTCH_URL");
  if (typeof given !== "string" || given === "")
    return [urlOf(configFrom({ config: options["config"] }).config)];
  const urls = parseList(given).map(nodeUrl);
  const isUsable = urls.every((url) => url !== undefined);
  if (isUsable && urls.length > 0 && urls.length <= URLS_MAX) return urls;
  const source = options["url"] === undefined ? "HUTCH_URL" : "--url";
  throw new HutchError(
    "bad-config",
    `Cannot use ${source} "${given}": want addresses such as localhost:7001 or unix:hutch.sock, separated by commas`,
  );
}

/** The URL at which local clients reach a node with this configuration. */
export function urlOf({ listen, tlsCert }: Pick<Config, "listen" | "tlsCert">): string {
  const { host, port } = listen;
  const own = isEverywhere(host) ? (host === "::" ? "::1" : "127.0.0.1") : host;
  return `${tlsCert === "" ? "http" : "https"}://${formatAddress({ host: own, port })}`;
}

/**
 * A client for one specific node. The given address may be a load balancer and the only way in, so
 * each request names its node, and any other node forwards it.
 *
 * @param wanted defaults to the first node that responds
 * @param timeoutMs as above
 */
export async function connectTo(
  options: Options,
  wanted: string | undefined,
  timeoutMs = 0,
): Promise<Client> {
  const send = sendAs(options, timeoutMs);
  let node = wanted;
  const named: Send = (url, request) => {
    const headers = new Headers(request.headers);
    // A proxy may hide which node has responded.
    if (node) headers.set("X-Node", node);
    return send(url, { ...request, headers });
  };
  const client = new Client({ urls: urlsFrom(options), send: named });
  node ??= await client.nodeName();
  if ((await client.nodeName()) === node) return client;
  const { nodes } = await ask(client, "/v1/cluster/nodes");
  const found = nodes.find(({ id }) => id === node);
  if (found === undefined)
    throw new HutchError("usage", `Cannot find node "${node}": no node has that name`);
  return connectBeside(options, found.address, timeoutMs);
}

/**
 * A client for another node's own address. Nodes know only addresses, and either all use TLS or
 * none does. Its requests fail if the address leads to another cluster.
 *
 * @param timeoutMs as above
 */
export async function connectBeside(
  options: Options,
  address: string,
  timeoutMs = 0,
): Promise<Client> {
  const given = urlsFrom(options)[0]!;
  const protocol = socketOf(given) ? await protocolAt(address) : new URL(given).protocol;
  const urls = urlsFrom({ url: `${protocol}//${address}` });
  const send = sendAs(options, timeoutMs);
  let isChecked = false;
  const checked: Send = async (url, request) => {
    if (!isChecked)
      await requireClusterOf(() => connect(options, ANSWER_TIMEOUT_MS), urls[0]!, options);
    isChecked = true;
    return send(url, request);
  };
  return new Client({ urls, send: checked });
}

/** A socket does not show whether the ports use TLS. This request has no token, which must not travel readable. */
function protocolAt(address: string): Promise<string> {
  const url = `http://${address}/healthz`;
  return fetch(url, { ...pastProxy(url), signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) }).then(
    ({ ok }) => (ok ? "http:" : "https:"),
    () => "https:",
  );
}

/** Validates a bucket name before it is used. @throws HutchError `bad-bucket` */
export function checkBucket(name: string): string {
  const mistake = bucketNameMistake(name);
  if (mistake === "") return name;
  if (/^https?:$|:\d+$/i.test(name))
    throw new TypingMistake(
      `"${name}" is no bucket: the address of a node stands behind --url`,
      "BUCKET/KEY --url http://HOST:PORT",
      "bad-bucket",
    );
  const near = name
    .toLowerCase()
    .replaceAll(/[^a-z0-9._-]+/g, "-")
    .replaceAll(/^[^a-z0-9]+|-+$/g, "");
  throw new TypingMistake(mistake, bucketNameMistake(near) === "" ? near : "", "bad-bucket");
}

/** Splits at the first slash; keys may hold more of them. */
export function splitAddress(address: string): { readonly bucket: string; readonly key: string } {
  const slash = address.indexOf("/");
  if (slash > 0 && slash < address.length - 1)
    return { bucket: checkBucket(address.slice(0, slash)), key: address.slice(slash + 1) };
  const bucket = slash < 0 ? address : address.slice(0, slash);
  throw new TypingMistake(
    `Cannot use "${address}": want BUCKET/KEY`,
    bucketNameMistake(bucket) === ""
      ? `${bucket}/KEY, or \`hutch list ${bucket}\` for its keys`
      : "",
  );
}

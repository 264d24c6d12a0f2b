/**
 * The nodes over which a long transfer spreads its pages. They are only an optimisation: a node that fails once is left
 * out, and the given address takes its work.
 *
 * As in `hutch top`, the token goes only to the addresses that the cluster names, with the given protocol and
 * authorities. A node gets keys only after it has shown the id of the same cluster.
 */
import { travelsReadable } from "../../base/machine/this-machine.ts";
import { Client, type Send } from "../../client/client.ts";
import { nodeUrl, socketOf } from "../../client/wire/node-url.ts";
import { ask } from "../../administration/answers.ts";

/** A few pages fill the group commits of one node. */
const PAGES_MIN = 3;
/** One command cannot keep more coordinators busy. */
const NODES_MAX = 8;
/** One coordinator keeps three replicas busy. Further ones would only lengthen the queues that clients wait in. */
const MEMBERS_PER_COORDINATOR = 3;
/** A shorter transfer is not worth the search. Its first pages also set the bucket's baseline through one node. */
const OWN_PAGES = 3;
const PROBE_MS_MAX = 2000;
/** A paused node never responds. */
const PAGE_MS_MAX = 60_000;

export class Coordinators {
  readonly given: Client;
  readonly send: Send;
  readonly #urls: readonly string[];
  #members: readonly Client[] | undefined;
  #turn = 0;

  constructor(urls: readonly string[], send: Send) {
    this.given = new Client({ urls, send });
    this.send = send;
    this.#urls = urls;
  }

  /** The limit on pages in flight. */
  get pagesMax(): number {
    return Math.max(PAGES_MIN, this.#members?.length ?? 0);
  }

  /** @param finishedCount the pages of this bucket that are done */
  async next(finishedCount: number): Promise<Client> {
    if (finishedCount < OWN_PAGES) return this.given;
    this.#members ??= await this.#find().catch(noNodes);
    return this.#members[this.#turn++ % this.#members.length] ?? this.given;
  }

  drop(node: Client): void {
    this.#members = this.#members?.filter((member) => member !== node);
  }

  async #find(): Promise<readonly Client[]> {
    const given = this.#urls[0]!;
    if (socketOf(given) !== undefined) return [];
    const { protocol, port } = new URL(given);
    const client = this.#clientOf(this.#urls, PAGE_MS_MAX);
    const { id } = await ask(client, "/v1/cluster");
    const urls = (await ask(client, "/v1/cluster/nodes")).nodes
      .filter(({ state, address }) => state === "up" && address !== "")
      .flatMap(({ address }) => nodeUrl(`${protocol}//${address}`) ?? [])
      .filter((url) => travelsReadable(given) || !travelsReadable(url));
    const count = Math.min(NODES_MAX, Math.floor(urls.length / MEMBERS_PER_COORDINATOR));
    // Another port is a proxy or a tunnel, behind which the addresses may mean other machines.
    if (count < 2 || !urls.some((url) => new URL(url).port === port)) return [];
    const probes = urls.slice(0, count).map(async (url) => {
      const cluster = await ask(this.#clientOf([url], PROBE_MS_MAX), "/v1/cluster");
      return cluster.id === id ? [this.#clientOf([url], PAGE_MS_MAX)] : [];
    });
    return (await Promise.all(probes.map((probe) => probe.catch(noNodes)))).flat();
  }

  #clientOf(urls: readonly string[], timeoutMs: number): Client {
    const send: Send = (url, request) =>
      this.send(url, { ...request, signal: AbortSignal.timeout(timeoutMs) });
    return new Client({ urls, send });
  }
}

/** The token may not see the members, or the command cannot reach this one. */
function noNodes(): readonly Client[] {
  return [];
}

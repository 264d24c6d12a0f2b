/**
 * A remote cluster to which one bucket is linked, as this node sees it: its addresses, whether it responds, and whether
 * the two buckets are compatible.
 *
 *   waiting   there was no contact yet, or it does not name this cluster
 *   down      none of its addresses responds
 *   refused   the two cannot be linked like this; `why` says what to do
 *   up        states may be sent in both directions
 *
 * The node sends it a greeting every few seconds. It uses one address until that fails, and then the next.
 */
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import { attempt, messageOf } from "../../base/errors.ts";
import { equalBytes, hex, utf8Text } from "../../base/bytes.ts";
import type { Outbound } from "../../ports/outbound.ts";
import { releaseOf } from "../local/node/cluster-version.ts";
import type { NodeWith } from "../local/node/local-node.ts";
import { Routine } from "../peers/pacing/routine.ts";
import { VERSIONS } from "../peers/peer-protocol.ts";
import {
  GREETING,
  type Greeting,
  LINKED_COPY,
  LINKED_VERSION,
  LINK_QUESTION,
  type LinkAsk,
  type LinkOutcome,
  type LinkWord,
  type LinkedState,
  type Offered,
  UNKNOWN_VERSION,
  UNNAMED_VERSION,
  linkOutcomes,
  linkWords,
  names,
} from "./link-messages.ts";

type NodeParts = NodeWith<
  "identity" | "config" | "clock" | "logger" | "buckets" | "clusterVersion" | "nowMs"
>;

const GREET_EVERY_MS = 2000;
const GREET_TIMEOUT_MS = 3000;
const DETAIL_LENGTH_MAX = 300;

export type FarState = "waiting" | "down" | "refused" | "up";

/** A request to the remote cluster got no response or a refusal. Its outcome is unknown. */
export class FarFailure extends Error {
  override readonly name = "FarFailure";
}

export class FarCluster {
  readonly bucket: string;
  /** The entry of the bucket property `links`. */
  readonly link: string;
  greeting: Greeting | undefined = undefined;
  state: FarState = "waiting";
  /** The reason why the link is refused or down; "" otherwise. */
  why = "";
  /** The lowest cluster version of that cluster and of those beyond it, as it has last said. */
  version: number = UNKNOWN_VERSION;
  /** Called when the link comes up. */
  onUp: () => void = () => undefined;
  /** Called after each successful greeting while the link is up. */
  onMet: () => void = () => undefined;
  /** The bytes of all requests. */
  sentBytes = 0;
  readonly #node: NodeParts;
  readonly #outbound: Outbound;
  readonly #addresses: readonly string[];
  #at = 0;
  /** The id of the first cluster that responded here. A different cluster is not accepted in its place. */
  #known: Uint8Array | undefined;
  readonly greetings: Routine;
  /** The reject functions of the requests in flight, so that they fail at once when the link goes down. */
  readonly #asking = new Set<(failure: FarFailure) => void>();

  /** @param known the cluster id that this node saw at these addresses before its restart */
  constructor(
    node: NodeParts,
    outbound: Outbound,
    bucket: string,
    link: string,
    known: Uint8Array | undefined,
  ) {
    this.#node = node;
    this.#outbound = outbound;
    this.bucket = bucket;
    this.link = link;
    this.#addresses = link.split(",");
    this.#known = known;
    this.greetings = new Routine(node.clock, GREET_EVERY_MS, () => this.greet());
  }

  get isUp(): boolean {
    return this.state === "up";
  }

  /** The id of the cluster to which the link leads; `undefined` until one was accepted. */
  get id(): Uint8Array | undefined {
    return this.#known;
  }

  /** The display name. */
  get name(): string {
    return this.greeting?.name ?? this.link;
  }

  /** Tries each address until one responds. Never rejects. */
  async greet(looks = false): Promise<Greeting | undefined> {
    let why = "";
    for (let tries = 0; tries < this.#addresses.length; tries++) {
      try {
        const answer = await this.#ask({ kind: "greet", looks }, GREET_TIMEOUT_MS);
        const greeting = GREETING.decode(answer);
        await this.#learnVersion(greeting);
        this.#met(greeting);
        return greeting;
      } catch (thrown) {
        why = messageOf(thrown);
        if (thrown instanceof DecodeError) break;
      }
    }
    this.#become("down", why);
    return undefined;
  }

  /** Until that cluster names this one, it may still link the bucket to an older one. */
  async #learnVersion(greeting: Greeting): Promise<void> {
    const { identity, clusterVersion } = this.#node;
    if (this.version >= clusterVersion.current) return;
    const version = await this.askVersion([identity.clusterId], GREET_TIMEOUT_MS);
    const isLasting = version < clusterVersion.current || names(greeting, identity.clusterId);
    this.version = isLasting ? version : UNKNOWN_VERSION;
  }

  /** Rejects with `FarFailure` or `DecodeError`. */
  async askVersion(covered: readonly Uint8Array[], timeoutMs: number): Promise<number> {
    return LINKED_VERSION.decode(await this.#ask({ kind: "version", covered }, timeoutMs));
  }

  /** True if it has said that it, or a cluster beyond it, has a lower version than this cluster. */
  get isOlder(): boolean {
    return this.version !== UNKNOWN_VERSION && this.version < this.#node.clusterVersion.current;
  }

  #met(greeting: Greeting): void {
    this.greeting = greeting;
    const why = this.#objection(greeting);
    if (why !== "") return this.#become("refused", why);
    this.#known ??= greeting.cluster.slice();
    const { identity } = this.#node;
    const namesUs = names(greeting, identity.clusterId);
    this.#become(namesUs ? "up" : "waiting", "");
    if (namesUs && !this.greetings.isStopped) this.onMet();
  }

  /** The reason why the two buckets cannot be linked; "" if they can. */
  #objection({ cluster, conflicts, nowMs }: Greeting): string {
    if (this.isOlder && this.version < VERSIONS.min)
      return `it, or a cluster beyond it, has a cluster version before ${releaseOf(VERSIONS.min)}; finish that upgrade`;
    const { identity, config, buckets } = this.#node;
    if (equalBytes(cluster, identity.clusterId))
      return "it is this cluster, or a copy of it; link to a cluster that was created separately";
    if (this.#known !== undefined && !equalBytes(cluster, this.#known))
      return `cluster ${hex(cluster)} responds where ${hex(this.#known)} did; set the links again if that is meant`;
    if (Math.abs(nowMs - this.#node.nowMs()) > config.driftMaxMs + GREET_TIMEOUT_MS)
      return "its clock and ours are too far apart; synchronize both with NTP";
    const own = buckets.get(this.bucket).properties.conflicts;
    return own === conflicts
      ? ""
      : `"conflicts" is ${own} here and ${conflicts} there; set the same value on both`;
  }

  #become(state: FarState, why: string): void {
    const before = this.state;
    this.state = state;
    this.why = why;
    if (state === "down") for (const fail of this.#asking) fail(new FarFailure(why));
    if (state === before || this.greetings.isStopped) return;
    const { logger } = this.#node;
    const fields = { bucket: this.bucket, cluster: this.name, state, why };
    if (state === "up") logger.info("link_up", fields);
    else if (state !== "waiting") logger.warn(`link_${state}`, fields);
    if (state === "up") this.onUp();
  }

  /** Rejects with `FarFailure` or `DecodeError`, as do the following methods. */
  async offer(keys: readonly Offered[], timeoutMs: number): Promise<readonly LinkWord[]> {
    return linkWords(keys.length).decode(await this.#ask({ kind: "offer", keys }, timeoutMs));
  }

  /** Asks whether the remote cluster allows these tombstones to be garbage-collected. */
  async forget(keys: readonly Offered[], timeoutMs: number): Promise<readonly boolean[]> {
    const words = linkWords(keys.length).decode(
      await this.#ask({ kind: "forget", keys }, timeoutMs),
    );
    return words.map((word) => word === "same");
  }

  /** @param readAtMs the time at which the oldest state was read, in Unix ms */
  async store(
    states: readonly LinkedState[],
    readAtMs: number,
    timeoutMs: number,
  ): Promise<readonly LinkOutcome[]> {
    const answer = await this.#ask({ kind: "store", states }, timeoutMs, readAtMs);
    return linkOutcomes(states.length).decode(answer);
  }

  async read(key: Uint8Array, timeoutMs: number): Promise<Uint8Array | undefined> {
    return LINKED_COPY.decode(await this.#ask({ kind: "read", key }, timeoutMs));
  }

  async #ask(
    ask: LinkAsk,
    timeoutMs: number,
    readAtMs: number = this.#node.nowMs(),
  ): Promise<Uint8Array> {
    const cluster = this.#node.identity.clusterId;
    const question = LINK_QUESTION.encode({ cluster, readAtMs, ask });
    const at = this.#at;
    const origin = this.#addresses[at]!;
    this.sentBytes += question.length;
    try {
      const path = `/v1/links/${this.bucket}`;
      const post = this.#outbound.post(origin, path, question, timeoutMs);
      const { status, body } = await this.#whileUp(post);
      if (status === 200) return body;
      if (status === 400 && ask.kind === "version") return LINKED_VERSION.encode(UNNAMED_VERSION);
      throw new FarFailure(`${origin} responds with ${status}${reasonFor(status, origin, body)}`);
    } catch (thrown) {
      // A concurrent request may have switched the address already.
      if (this.#at === at) this.#at = (at + 1) % this.#addresses.length;
      if (thrown instanceof FarFailure) throw thrown;
      throw new FarFailure(`${origin} does not respond: ${messageOf(thrown)}`);
    }
  }

  #whileUp<Answer>(answer: Promise<Answer>): Promise<Answer> {
    return new Promise((resolve, reject) => {
      this.#asking.add(reject);
      answer.then(resolve, reject).finally(() => this.#asking.delete(reject));
    });
  }
}

/** The advice of a 401 is for clients, and a node sends its token by another way. */
function reasonFor(status: number, origin: string, body: Uint8Array): string {
  if (status !== 401) return detailIn(body);
  return (
    ": it wants a valid token; make one there with `hutch token create --role link`, and put the line " +
    `"${URL.parse(origin)?.host ?? origin} TOKEN" into the link-tokens file of each node that calls it`
  );
}

/** Extracts the detail of a problem document, which is untrusted input. */
function detailIn(body: Uint8Array): string {
  const { detail } = Object(attempt(SyntaxError, () => JSON.parse(utf8Text(body) ?? "")));
  if (typeof detail !== "string") return "";
  const shown = detail.slice(0, DETAIL_LENGTH_MAX).replaceAll(/\p{Cc}/gu, " ");
  return `: ${shown}${detail.length > DETAIL_LENGTH_MAX ? "..." : ""}`;
}

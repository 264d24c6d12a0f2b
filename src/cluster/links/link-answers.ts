/** Handles the requests of linked clusters. */
import { readSent } from "../../base/encoding/byte-reader.ts";
import { equalBytes } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import type { ClientRequests } from "../interface/clients/client-requests.ts";
import type { NodeWith } from "../local/node/local-node.ts";
import { forEachConcurrently } from "../peers/pacing/for-each-concurrently.ts";
import type { TombstoneCollector } from "../repair/tombstones/tombstone-collector.ts";
import {
  GREETING,
  type Greeting,
  LINKED_COPY,
  LINKED_VERSION,
  LINK_QUESTION,
  type LinkOutcome,
  type LinkQuestion,
  type LinkedState,
  linkOutcomes,
  linkWords,
} from "./link-messages.ts";
import type { LinkTable } from "./link-table.ts";
import type { LinkVersions } from "./link-versions.ts";
import type { OwnersWord } from "./owners-word.ts";

type NodeParts = NodeWith<
  "identity" | "config" | "clock" | "warnings" | "buckets" | "cluster" | "nowMs"
>;

/** The number of states of one message that are merged concurrently. */
const MERGES_AT_ONCE = 64;
export class LinkAnswers {
  readonly #node: NodeParts;
  readonly #clients: ClientRequests;
  readonly #collector: TombstoneCollector;
  readonly #owners: OwnersWord;
  readonly #table: LinkTable;
  readonly #versions: LinkVersions;

  constructor(
    node: NodeParts,
    clients: ClientRequests,
    collector: TombstoneCollector,
    owners: OwnersWord,
    table: LinkTable,
    versions: LinkVersions,
  ) {
    this.#node = node;
    this.#clients = clients;
    this.#collector = collector;
    this.#owners = owners;
    this.#table = table;
    this.#versions = versions;
  }

  /** Handles `POST /v1/links/{bucket}`. Throws `bad-request` and `link-conflict`. */
  async answer(bucketName: string, body: Uint8Array): Promise<Uint8Array> {
    const question = readSent(() => LINK_QUESTION.decode(body));
    const { ask } = question;
    if (ask.kind === "greet") return GREETING.encode(await this.#greeting(bucketName, ask.looks));
    if (ask.kind === "version")
      return LINKED_VERSION.encode(await this.#versions.lowest(bucketName, ask.covered));
    this.#expectLinked(bucketName, question);
    const { linkTimeoutMs } = this.#node.config;
    const bucket = this.#node.buckets.served(bucketName);
    switch (ask.kind) {
      case "offer": {
        const words = await this.#owners.ask(bucket, ask.keys, linkTimeoutMs);
        return linkWords(words.length).encode(words);
      }
      case "forget": {
        const words = await this.#collector.isDoneWith(bucketName, ask.keys);
        return linkWords(words.length).encode(words.map((isDone) => (isDone ? "same" : "later")));
      }
      case "store":
        return linkOutcomes(ask.states.length).encode(await this.#store(bucketName, ask.states));
      case "read": {
        const record = await this.#clients.keys.stateOf(bucketName, ask.key, linkTimeoutMs);
        return LINKED_COPY.encode(record);
      }
    }
  }

  async #greeting(bucketName: string, looks: boolean): Promise<Greeting> {
    const { identity, config, buckets } = this.#node;
    const { conflicts } = buckets.get(bucketName).properties;
    return {
      cluster: identity.clusterId,
      name: config.cluster,
      nowMs: this.#node.nowMs(),
      conflicts,
      holds: !looks
        ? "unsaid"
        : (await this.#clients.buckets.isUntouched(bucketName))
          ? "nothing"
          : "something",
      links: this.#table.of(bucketName).flatMap(({ far }) => far.greeting?.cluster ?? []),
    };
  }

  /**
   * Both sides have to name each other. A state that was read too long ago is rejected, because its key may since have
   * been deleted and garbage-collected.
   */
  #expectLinked(bucketName: string, { cluster, readAtMs }: LinkQuestion): void {
    const { linkTimeoutMs, driftMaxMs } = this.#node.config;
    const link = this.#table
      .of(bucketName)
      .find(({ far }) => far.greeting !== undefined && equalBytes(far.greeting.cluster, cluster));
    if (link === undefined || link.far.state === "refused")
      throw new HutchError(
        "link-conflict",
        `Cannot serve bucket "${bucketName}": it is not linked to the cluster that asks`,
        { retry: "safe" },
      );
    if (this.#node.nowMs() - readAtMs <= linkTimeoutMs + driftMaxMs) return;
    throw new HutchError("link-conflict", "Cannot take the states: they were read too long ago", {
      retry: "safe",
    });
  }

  async #store(
    bucketName: string,
    states: readonly LinkedState[],
  ): Promise<readonly LinkOutcome[]> {
    const { clock, config } = this.#node;
    const untilMs = clock.monoMs() + config.linkTimeoutMs;
    const outcomes = states.map((): LinkOutcome => "later");
    await forEachConcurrently(MERGES_AT_ONCE, [...states.entries()], async ([at, state]) => {
      outcomes[at] = await this.#storeOne(bucketName, state, untilMs);
    });
    return outcomes;
  }

  async #storeOne(
    bucketName: string,
    { key, record }: LinkedState,
    untilMs: number,
  ): Promise<LinkOutcome> {
    try {
      await this.#clients.keys.mergeLinked(bucketName, key, record, untilMs);
      return "stored";
    } catch (thrown) {
      if (!(thrown instanceof HutchError)) throw thrown;
      // Corruption is temporary, because it gets healed. Every other error that cannot be retried is permanent.
      const isPassing = thrown.retry !== "no" || thrown.code === "data-corrupt";
      if (!isPassing)
        this.#node.warnings.warn("linked_state_refused", { bucket: bucketName, code: thrown.code });
      return isPassing ? "later" : "refused";
    }
  }
}

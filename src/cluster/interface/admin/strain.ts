/**
 * Finds the nodes that are slow or refuse requests, for the list of nodes. Each node reports its own figures and the
 * leases that it holds (`health/stand-aside.ts`), so a node that is too slow to respond is reported by the others.
 */
import { LastMinute } from "../../../base/telemetry/last-minute.ts";
import {
  list,
  type Message,
  message,
  node as nodeId,
  struct,
  type ValueOf,
  varint,
} from "../../../base/encoding/message-table.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { NodeStrain } from "../../../administration/reports.ts";
import type { OwnDelay } from "../../peers/health/own-delay.ts";
import { SLOW_MS } from "../../peers/health/aside-verdict.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { type Topics, hear, survey } from "../../peers/topics.ts";

type NodeParts = NodeWith<"id" | "clock" | "cluster" | "store" | "parameters">;

/** Short, because an operator waits for the slowest response. */
const ANSWER_TIMEOUT_MS = 300;
/** Further slow nodes report themselves. */
const NAMED_MAX = 64;
const FORMAT = 2;

const ANSWER = struct({
  delayMs: varint,
  refusedLastMinute: varint,
  slowNodes: list(nodeId, NAMED_MAX),
  deadBytes: varint,
});
type StrainAnswer = ValueOf<typeof ANSWER>;
export const STRAIN_ANSWER: Message<StrainAnswer> = message(ANSWER, FORMAT);
const QUESTION = { topic: "strain", body: Uint8Array.of(FORMAT) } as const;

export class Strain {
  readonly topics: Topics = {
    strain: async () => STRAIN_ANSWER.encode(this.#own()),
  };
  /** Admission control counts its refusals here. */
  readonly refusals = new LastMinute();
  readonly #node: NodeParts;
  readonly #delay: OwnDelay;

  constructor(node: NodeParts, delay: OwnDelay) {
    this.#node = node;
    this.#delay = delay;
  }

  /** Asks these nodes. The result can be queried for any node. */
  async survey(nodes: readonly NodeId[]): Promise<(node: NodeId) => NodeStrain> {
    const { id, cluster } = this.#node;
    const timeoutMs = ANSWER_TIMEOUT_MS * this.#node.parameters.thresholdFactor;
    const answers = await survey(nodes, (node) =>
      node === id
        ? this.#own()
        : hear(cluster.relay, node, QUESTION, STRAIN_ANSWER, timeoutMs, "client"),
    );
    const slow = new Set([...answers.values()].flatMap(({ slowNodes }) => slowNodes));
    return (node) => {
      const { delayMs = 0, refusedLastMinute = 0, deadBytes } = answers.get(node) ?? {};
      return {
        ...(slow.has(node) && { slow: true, ...(delayMs >= SLOW_MS && { delayMs }) }),
        ...(refusedLastMinute > 0 && { refusedLastMinute }),
        ...(deadBytes !== undefined && { deadBytes }),
      };
    };
  }

  #own(): StrainAnswer {
    const { clock, id, store } = this.#node;
    const { aside } = this.#node.cluster;
    return {
      delayMs: Math.round(this.#delay.ms),
      refusedLastMinute: this.refusals.count(clock.monoMs()),
      deadBytes: store.stats().deadBytes,
      slowNodes: aside.isFaulty(id)
        ? [id]
        : aside.all.filter((node) => aside.isFaulty(node)).slice(0, NAMED_MAX),
    };
  }
}

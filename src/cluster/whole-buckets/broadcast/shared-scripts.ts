/**
 * Replicates Redis scripts, which a client may load on one node and run on another, because a connection pool behind
 * one address reaches several. A script counts as loaded when all nodes that are up have it.
 *
 *   news   u8 1 | the text of the script, its bytes
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { message, rest } from "../../../base/encoding/message-table.ts";
import { byteText, bytesOfText } from "../../../redis/byte-text.ts";
import { Scripts } from "../../../redis/scripts.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { type Topics, ask } from "../../peers/topics.ts";

type NodeParts = NodeWith<"cluster" | "ports" | "view" | "parameters">;

/** A slower node gets the script when a client sends its text. */
const SPREAD_TIMEOUT_MS = 500;

const FORMAT = 1;
export const SCRIPT_NEWS = message(rest, FORMAT);

export class SharedScripts extends Scripts {
  readonly topics: Topics = {
    script: async (body) => {
      this.remember(byteText(SCRIPT_NEWS.decode(body)));
      return EMPTY_BYTES;
    },
  };
  readonly #node: NodeParts;

  constructor(node: NodeParts) {
    super(node.ports.memory);
    this.#node = node;
  }

  protected override async load(source: string): Promise<string> {
    const hash = this.remember(source);
    const { view, cluster } = this.#node;
    const news = { topic: "script", body: SCRIPT_NEWS.encode(bytesOfText(source)) } as const;
    const others = view.others.filter((id) => view.isUp(id));
    const timeoutMs = SPREAD_TIMEOUT_MS * this.#node.parameters.thresholdFactor;
    await Promise.allSettled(others.map((id) => ask(cluster.relay, id, news, timeoutMs, "client")));
    return hash;
  }
}

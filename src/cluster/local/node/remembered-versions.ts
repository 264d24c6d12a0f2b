/**
 * After a restart of the whole cluster, gossip has no record of a member that has stayed down. Only the stores of the
 * nodes that knew it have its protocol version, so a node that joins later asks them.
 *
 *   request    empty
 *   response   u8 1 | count varint | each: id 8 | version u8
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import {
  type Message,
  list,
  message,
  node as nodeId,
  struct,
  u8,
} from "../../../base/encoding/message-table.ts";
import { PROGRESS_MAX } from "../../../ring/layout-state-codec.ts";
import { type Topics, hear, survey } from "../../peers/topics.ts";
import type { Remembered } from "./announced-versions.ts";
import type { NodeWith } from "./local-node.ts";

type NodeParts = NodeWith<"config" | "peers" | "ports" | "cluster" | "view">;

/** The members that one request asks. In a larger cluster, each request asks other ones. */
const ASKED_MAX = 16;
const QUESTION = { topic: "versions", body: EMPTY_BYTES } as const;
export const REMEMBERED: Message<readonly Remembered[]> = message(
  list(struct({ id: nodeId, version: u8 }), PROGRESS_MAX),
  1,
);

export function rememberedTopics({ cluster }: NodeParts): Topics {
  return { versions: async () => REMEMBERED.encode(cluster.versions.remembered()) };
}

/** Sends nothing unless the version of a member that is down is unknown. */
export async function askForRemembered(node: NodeParts): Promise<void> {
  const { view, peers, config } = node;
  const { versions } = node.cluster;
  const { random } = node.ports;
  if (view.down.every((id) => versions.of(id) !== undefined)) return;
  const up = view.others.filter((id) => view.isUp(id));
  const start = random.u32() % Math.max(1, up.length);
  const asked = [...up.slice(start), ...up.slice(0, start)].slice(0, ASKED_MAX);
  const heard = await survey(asked, (id) =>
    hear(peers, id, QUESTION, REMEMBERED, config.replicaTimeoutMs, "client"),
  );
  versions.adopt([...heard.values()].flat());
}

/**
 * Resolves two processes with one node id: the later one continues, and the other exits. Gossip alone does not decide
 * this. A connection does, because only a live process accepts it. A process that knows that it runs on a copy does not
 * get this far while its original is running (`original-check.ts`).
 */
import { HutchError, messageOf } from "../../base/errors.ts";
import type { Doubt } from "../../gossip/effects.ts";
import { type NodeId, generationOf } from "../../gossip/member.ts";
import { LinkRefusedError } from "../../ports/transport.ts";
import type { NodeWith } from "../local/node/local-node.ts";
import type { PeerClient } from "../peers/peer-client.ts";
import { EMPTY_KNOCK } from "../peers/peer-knock.ts";
import { readRefusal } from "../peers/peer-refusal.ts";
import type { GossipService } from "./gossip-service.ts";

type NodeParts = NodeWith<"clock" | "logger" | "ports" | "events" | "view">;

const DOUBT_TIMEOUT_MS = 1000;
/** Quick restarts and ordinary clock skew put a generation less far ahead. */
const AHEAD_MS_MIN = 60_000;

export class DuplicateNodeGuard {
  private readonly node: NodeParts;
  private readonly peers: PeerClient;
  private readonly gossip: GossipService;

  constructor(node: NodeParts, peers: PeerClient, gossip: GossipService) {
    this.node = node;
    this.peers = peers;
    this.gossip = gossip;
    node.events.doubted.on((doubt) => void this.lookInto(doubt));
  }

  /** Is a later process with this id alive? */
  isDuplicate(node: NodeId, incarnation: number): boolean {
    const { view } = this.node;
    if (node === view.self) {
      if (generationOf(incarnation) > generationOf(view.incarnationOf(node)))
        this.superseded(incarnation);
      return true;
    }
    const known = view.members.get(node);
    if (known === undefined || known.liveness !== "alive") return false;
    return generationOf(incarnation) < generationOf(known.record.incarnation);
  }

  /**
   * A start takes the time in seconds as its generation, so it normally exceeds all earlier ones. A start with a clock
   * far ahead is the exception, and a disk that went back to before that start would be refused until that time.
   */
  private superseded(incarnation: number): void {
    const { clock, events } = this.node;
    const { directory } = this.node.ports;
    const generation = generationOf(incarnation);
    const isAhead = generation * 1000 > clock.wallMs() + AHEAD_MS_MIN;
    if (isAhead) directory.skipGeneration(generation);
    const message = isAhead
      ? "Cannot go on: this node once started with a clock that was ahead, and its data directory is older than " +
        "that start; start the node again, unless another process runs with its id"
      : "Cannot go on: a later process is this node now; run only one process for each data directory";
    events.failed.tell(new HutchError("duplicate-node-id", message));
  }

  private async lookInto({ id, kind, incarnation, address }: Doubt): Promise<void> {
    const { logger } = this.node;
    logger.warn("member_doubted", { node: id, kind, address });
    if (kind === "duplicate") return;
    try {
      const { hello } = await this.peers.knock(address, EMPTY_KNOCK, DOUBT_TIMEOUT_MS);
      if (hello.nodeId !== id || hello.incarnation < incarnation) return;
      if (kind === "superseded") this.superseded(incarnation);
      else this.gossip.markAlive(id, hello.incarnation);
    } catch (thrown) {
      // A process with this node's id refuses the request as coming from a duplicate, which confirms the doubt.
      if (kind === "superseded" && isDuplicateRefusal(thrown)) return this.superseded(incarnation);
      // No process confirmed the doubt. Gossip will raise it again.
      logger.debug("doubt_stays", { node: id, reason: messageOf(thrown) });
    }
  }
}

export function isDuplicateRefusal(thrown: unknown): boolean {
  if (!(thrown instanceof LinkRefusedError)) return false;
  return readRefusal(thrown.status, thrown.body).code === "duplicate-node-id";
}

/**
 * Reads a large value from the nodes that have its chunks: this node, or else the fastest replica.
 *
 * A chunk that no replica returns is retried for a while, because its replicas may be starting. After that the read
 * fails, so that a partial value never looks complete.
 */
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { type LargeValue, uploadName } from "../../../causality/large-value.ts";
import { decodeSingle } from "../../../causality/record.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { PeerError } from "../../peers/peer-messages.ts";
import { chunkPlace } from "./chunks.ts";

const ROUNDS_MAX = 5;
const PAUSE_MS = 1000;

export class ChunkReads {
  private readonly node: LocalNode;

  constructor(node: LocalNode) {
    this.node = node;
  }

  /**
   * The bytes from `start` up to `end`, one chunk at a time. The response stream pulls the next chunk while the client
   * receives this one, and no more from a client that has paused.
   */
  async *bytes(
    bucketName: string,
    large: LargeValue,
    start: number,
    end: number,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const { chunkBytes } = large;
    for (let index = Math.floor(start / chunkBytes); index * chunkBytes < end; index++) {
      this.node.ports.memory?.noteCarried?.(chunkBytes);
      const bytes = await this.read(bucketName, large, index);
      const at = index * chunkBytes;
      yield bytes.subarray(Math.max(0, start - at), Math.min(bytes.length, end - at));
    }
  }

  private async read(bucketName: string, large: LargeValue, index: number): Promise<Uint8Array> {
    const place = chunkPlace(this.node, { bucketName, uploadId: large.uploadId }, index);
    const wantedBytes = Math.min(large.chunkBytes, large.sizeBytes - index * large.chunkBytes);
    for (let round = 1; ; round++) {
      for (const owner of this.node.cluster.health.quickestFirst(this.node.view.holdersOf(place))) {
        const bytes = await this.readAt(owner, place);
        if (bytes?.length === wantedBytes) return bytes;
      }
      if (round === ROUNDS_MAX) break;
      await this.node.clock.sleep(PAUSE_MS);
    }
    throw new HutchError(
      "unavailable",
      `Cannot read part ${index} of the large value ${uploadName(large)}: none of its replicas returned it`,
    );
  }

  /** Returns `undefined` if the chunk is absent or unavailable there. */
  private async readAt(owner: NodeId, place: KeyPlace): Promise<Uint8Array | undefined> {
    try {
      const record = await this.recordAt(owner, place);
      return record && decodeSingle(record)?.payload.value;
    } catch (thrown) {
      if (thrown instanceof PeerError || thrown instanceof HutchError) return undefined;
      if (thrown instanceof DecodeError) return undefined;
      throw thrown;
    }
  }

  private async recordAt(owner: NodeId, place: KeyPlace): Promise<Uint8Array | undefined> {
    const { cluster, config, clock, id } = this.node;
    if (owner === id) {
      // Yields to the event loop, because a local value could otherwise be read in one turn.
      await (this.node.store.whenCached(place.internalKey) ?? clock.sleep(0));
      const { value, durable } = this.node.data.readHere(place, false);
      if (durable !== undefined) await this.node.work.inTime(durable, config.replicaTimeoutMs);
      return value;
    }
    const { internalKey } = place;
    const message = { kind: "read", internalKey, knownDigest: EMPTY_BYTES } as const;
    const reply = await cluster.relay.call(owner, message, config.replicaTimeoutMs, "client");
    return reply.kind === "record" && reply.state === "present" ? reply.record : undefined;
  }
}

/** The link of one bucket to one remote cluster: the stream for new writes, and the check for everything else. */
import { hex, utf8Text } from "../../base/bytes.ts";
import { unattended } from "../../ports/logger.ts";
import type { Outbound } from "../../ports/outbound.ts";
import type { LinkSummary } from "../../administration/reports.ts";
import type { ClientRequests } from "../interface/clients/client-requests.ts";
import { releaseOf } from "../local/node/cluster-version.ts";
import type { LocalNode } from "../local/node/local-node.ts";
import { VERSIONS } from "../peers/peer-protocol.ts";
import { FarCluster } from "./far-cluster.ts";
import { LinkCheck } from "./link-check.ts";
import { LinkCursors } from "./link-cursors.ts";
import { LinkStream } from "./link-stream.ts";

export class Link {
  readonly far: FarCluster;
  readonly stream: LinkStream;
  readonly check: LinkCheck;
  /** The stamp of the properties that define the link. */
  readonly stamp: number;
  readonly #node: LocalNode;
  readonly #cursors: LinkCursors;

  constructor(
    node: LocalNode,
    clients: ClientRequests,
    outbound: Outbound,
    bucket: string,
    address: string,
  ) {
    this.#node = node;
    this.stamp = node.buckets.stampOf(bucket);
    this.#cursors = new LinkCursors(node, bucket, address);
    this.far = new FarCluster(node, outbound, bucket, address, this.#cursors.cluster);
    this.stream = new LinkStream(node, clients, this.far);
    this.check = new LinkCheck(node, this.far, this.#cursors, this.stream);
    this.far.onUp = () => void this.check.run();
    this.far.version = this.#cursors.linkedVersion;
    this.far.onMet = () => {
      void this.stream.catchUp();
      this.#keepVersion();
    };
    void this.far.greetings.run();
  }

  /** A failed write is repeated at the next greeting. */
  #keepVersion(): void {
    const { logger } = this.#node;
    const { version } = this.far;
    if (version >= VERSIONS.min && version > this.#cursors.linkedVersion)
      void unattended(logger, "link_version_not_kept", () => this.#cursors.keepVersion(version));
  }

  stop(): void {
    this.far.greetings.stop();
    this.check.stop();
  }

  get summary(): LinkSummary {
    const { far, stream, check } = this;
    const nowMs = this.#node.nowMs();
    const ageSeconds = (ms: number): number => Math.max(0, Math.round((nowMs - ms) / 100) / 10);
    const isCopying = far.isUp && !this.#cursors.hasBegun;
    const { refusedKeys } = check;
    const isIncomplete = far.isUp && refusedKeys.length > 0;
    const id = far.id ?? far.greeting?.cluster;
    return {
      bucket: far.bucket,
      cluster: far.name,
      ...(id && { clusterId: hex(id) }),
      addresses: far.link.split(","),
      state: isIncomplete ? "incomplete" : isCopying ? "copying" : far.state,
      why: isIncomplete ? whyIncomplete(refusedKeys) : far.why,
      lagSeconds: stream.behindSinceMs === 0 ? 0 : ageSeconds(stream.behindSinceMs),
      checkedSeconds: check.checkedMs === 0 ? null : ageSeconds(check.checkedMs),
      refused: check.counters.refused,
      ...(far.isOlder && far.version >= VERSIONS.min && { olderVersion: releaseOf(far.version) }),
    };
  }
}

function whyIncomplete(keys: readonly Uint8Array[]): string {
  const first = JSON.stringify(utf8Text(keys[0]!) ?? hex(keys[0]!)); // The caller has some.
  const more = keys.length > 1 ? ` and at least ${keys.length - 1} more` : "";
  return (
    `the other cluster refuses the key ${first}${more}, and its log says why; ` +
    "a large value from before the link stays in this cluster"
  );
}

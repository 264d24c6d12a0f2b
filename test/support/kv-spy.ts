/** Records what the REST API asks of a real node, and makes those calls fail or wait. */
import type { ClientRequests } from "../../src/cluster/interface/clients/client-requests.ts";
import type { Node } from "../../src/node.ts";
import type { Clock } from "../../src/ports/clock.ts";
import type { ReadRequest, WriteRequest } from "../../src/quorum/operation.ts";
import { TurnClock } from "./fakes/turn-clock.ts";
import { startMemoryNode } from "./memory-node.ts";

export class KvSpy {
  readonly kv: ClientRequests;
  lastRead: ReadRequest | undefined;
  lastWrite: WriteRequest | undefined;
  /** The changes of records that the replica has stored. */
  writeCount = 0;
  /** Thrown by reads, writes, imports and listings while it is set. */
  failure: unknown;
  /** Awaited by every write and import while it is set. */
  writeGate: Promise<void> | undefined;
  writesInFlight = 0;
  writesInFlightMax = 0;

  static async start(clock: Clock = new TurnClock()): Promise<KvSpy> {
    return new KvSpy(await startMemoryNode(clock));
  }

  private constructor(node: Node) {
    const { clients, local } = node.inside.cluster;
    const { keys, listings } = clients;
    this.kv = clients;
    local.data.replica.writer.observers.push({ changing: () => void this.writeCount++ });
    around(keys, "read", (read, _bucket, _key, request) => {
      this.lastRead = request;
      return this.#unlessFailing(read);
    });
    around(keys, "write", (write, _bucket, _key, request) => {
      this.lastWrite = request;
      return this.#gated(write);
    });
    around(keys, "importMerge", (merge) => this.#gated(merge));
    for (const name of ["list", "export"])
      around(listings, name, (call) => this.#unlessFailing(call));
  }

  #unlessFailing<Result>(call: () => Result): Result {
    if (this.failure !== undefined) throw this.failure;
    return call();
  }

  async #gated<Result>(write: () => Promise<Result>): Promise<Result> {
    this.writesInFlightMax = Math.max(this.writesInFlightMax, ++this.writesInFlight);
    try {
      await this.writeGate;
      return await this.#unlessFailing(write);
    } finally {
      this.writesInFlight--;
    }
  }
}

/** Replaces a method. The wrapper gets the real call, and then its arguments. */
function around(
  target: any,
  name: string,
  wrapper: (real: () => any, ...args: any[]) => unknown,
): void {
  const method = target[name].bind(target);
  target[name] = (...args: unknown[]) => wrapper(() => method(...args), ...args);
}

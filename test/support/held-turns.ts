/** A simulated cluster in which a test decides when a node's turn ends, and so which requests share it. */
import { expect } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import type { KeyPlace } from "../../src/cluster/local/buckets/bucket-properties.ts";
import type { LocalNode } from "../../src/cluster/local/node/local-node.ts";
import type { NodePorts } from "../../src/node/node-ports.ts";
import type { SimNode } from "../../src/simulated-world/world.ts";
import type { Answer, Heard } from "../../src/simulator/clients.ts";
import type { Flags } from "../../src/simulator/cluster-config.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { contentsOf } from "../../src/simulator/contents.ts";
import type { Headers } from "./sim-requests.ts";

export interface Call extends RequestInit {
  readonly path: string;
}

/** Long enough for a request to reach every replica, and far below all timeouts. */
export const ARRIVAL_MS = 30;
export const ALL = { "X-Consistency": "ALL" };
/** Anti-entropy would cover up what the request path has lost. */
const FLAGS = { repairIntervalMs: "90d", memtableBytes: "256KiB", walSegmentBytes: "512KiB" };

export const putOf = (key: string, body: string, headers: Headers = {}, bucket = "b"): Call => ({
  path: `/v1/kv/${bucket}/${key}`,
  method: "PUT",
  body,
  headers: { "Content-Type": "text/plain", ...headers },
});

export const statusesOf = (answers: readonly Answer[]): number[] =>
  answers.map(({ status }) => status);

export const placeOf = (local: LocalNode, key: string, bucket = "b"): KeyPlace =>
  local.buckets.placeOf(local.buckets.get(bucket), utf8(key));

/** A blind PUT adds a sibling in bucket `b`, and replaces the value in bucket `plain`. */
export class HeldTurns extends SimCluster {
  readonly #held: Map<SimNode, (() => void)[]>;

  constructor(seed: string, nodes = 3, flags: Flags = {}) {
    const held = new Map<SimNode, (() => void)[]>();
    const ports = (machine: SimNode): Partial<NodePorts> => ({
      scheduleFlush: (run) => void (held.get(machine)?.push(run) ?? machine.clock.after(0, run)),
    });
    super(seed, { nodes, flags: { ...FLAGS, ...flags }, ports });
    this.#held = held;
    this.form();
    const body = JSON.stringify({ blindPut: "sibling" });
    expect(this.request(0, "/v1/buckets/b", { method: "PATCH", body }).status).toBe(200);
    this.call(0, putOf("first", "lists the bucket", ALL, "plain"));
    this.world.run(1000);
  }

  local(index: number): LocalNode {
    return this.clusterOf(index).local;
  }

  call(index: number, call: Call): Answer {
    return this.request(index, call.path, call);
  }

  hold(index: number): void {
    this.#held.set(this.machines[index]!, []);
  }

  release(index: number): void {
    const machine = this.machines[index]!;
    for (const run of this.#held.get(machine)!) machine.clock.after(0, run);
    this.#held.delete(machine);
  }

  /** Sends the calls in order to `entry`, while the turn of `held` lasts. */
  list(entry: number, calls: readonly Call[], held = entry): Promise<Heard[]> {
    this.hold(held);
    const sent = calls.map(async (call, at) => {
      await this.sleep(at / 10);
      return this.send(entry, call.path, call);
    });
    this.world.run(ARRIVAL_MS);
    return Promise.all(sent);
  }

  answers(listed: Promise<Heard[]>): Answer[] {
    return this.world.runUntil(listed).map((heard) => {
      if (typeof heard === "string") throw this.broken(`a request was ${heard}`);
      return heard;
    });
  }

  /** @param meanwhile runs when the calls are listed, before their turn ends */
  inOneTurn(index: number, calls: readonly Call[], meanwhile?: () => void): Answer[] {
    const listed = this.list(index, calls);
    this.release(index);
    meanwhile?.();
    return this.answers(listed);
  }

  /** Keys whose first replica is this node. */
  keysOf(index: number, count: number, prefix = "k", bucket = "b"): string[] {
    const local = this.local(index);
    const keys: string[] = [];
    for (let at = 0; keys.length < count; at++)
      if (local.view.ownersOf(placeOf(local, prefix + at, bucket))[0] === local.id)
        keys.push(prefix + at);
    return keys;
  }

  /** The live values of a key on all replicas, sorted and without their padding. */
  valuesOf(key: string, bucket = "b"): string[] {
    const { status, text } = this.request(0, `/v1/kv/${bucket}/${key}`, { headers: ALL });
    if (status === 404) return [];
    if (status === 200) return [text.trim()];
    expect(status, text).toBe(300);
    const { siblings } = JSON.parse(text) as { siblings: { value: string; deleted?: boolean }[] };
    return siblings.flatMap(({ value, deleted }) => (deleted ? [] : [value.trim()])).sort();
  }

  expectTreesMatch(): void {
    for (const index of this.present) {
      const isReady = (): boolean => contentsOf(this, index).treesNotReady.length === 0;
      this.waitFor("the Merkle trees are ready", isReady, 30_000);
      for (const [name, { root, read }] of contentsOf(this, index).trees)
        expect(root, `Merkle tree ${name} matches its records`).toBe(read);
    }
  }

  /** The disk is full for one write: that of the pending batches, when the log next starts a segment. */
  failNextRotation(index: number): void {
    const { log } = this.local(index).store["writePath"];
    const rotate = log.rotate.bind(log);
    log.rotate = (next) => {
      log.rotate = rotate;
      this.machines[index]!.disk.faults.failNth("append", 1, "no-space");
      rotate(next);
    };
  }
}

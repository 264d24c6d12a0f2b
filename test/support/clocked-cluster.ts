/** A simulated cluster whose clocks can be set, with one bucket of each kind and a record of acknowledged writes. */
import { wallMsOfHlc } from "../../src/causality/hlc.ts";
import type { Answer } from "../../src/simulator/clients.ts";
import { SimCluster, type SimClusterOptions } from "../../src/simulator/cluster.ts";

export const HOUR_MS = 3_600_000;
export const DAY_MS = 24 * HOUR_MS;
export const SESSION = { "X-TTL": "30m" };
const JSON_TYPE = { "Content-Type": "application/json" };
/** Just above the size from which a value is stored in chunks. */
const LARGE_BYTES = 1_100_000;
const BUCKETS = {
  plain: {},
  lww: { conflicts: "lww" },
  crdt: {},
  strong: { strong: true },
  large: { valueBytesMax: 8 << 20 },
};
export type Kind = keyof typeof BUCKETS;
export const SMALL_KINDS: readonly Kind[] = ["plain", "lww", "crdt", "strong"];

export function ensure(isSo: boolean, problem: string): void {
  if (!isSo) throw new Error(problem);
}

export class ClockedCluster {
  readonly sim: SimCluster;
  /** The last acknowledged value of each path. */
  readonly values = new Map<string, string>();
  readonly #offsetsMs = new Map<number, number>();
  #writeCount = 0;

  /** @param common properties of all buckets */
  constructor(seed: string, options: SimClusterOptions = {}, common: object = {}) {
    const { nodes = 3 } = options;
    const clocks = Array.from({ length: nodes }, () => ({}));
    this.sim = new SimCluster(`clocks/${seed}`, { clocks, ...options, nodes }).form();
    for (const [bucket, properties] of Object.entries(BUCKETS)) {
      const init = {
        method: "PUT",
        body: JSON.stringify({ ...properties, ...common }),
        headers: JSON_TYPE,
      };
      const { status, text } = this.sim.request(0, `/v1/buckets/${bucket}`, init);
      ensure(status < 300, `bucket ${bucket}: ${status} ${text}`);
    }
    this.run(1000);
  }

  run(forMs: number): void {
    this.sim.world.run(forMs);
  }

  /** After a step forward, a node assumes that its machine was rolled back, and recovers its votes on strong keys. */
  rest(): void {
    const { sim } = this;
    sim.quiesce(60_000);
    const votes = (index: number): boolean => !sim.clusterOf(index).local.data.terms.isSilent;
    sim.waitFor("all nodes vote on strong keys", () => sim.present.every(votes), 30_000);
  }

  /** Sets the wall clock of a machine to the right time plus `offsetMs`. */
  setClock(index: number, offsetMs: number): void {
    this.sim.machines[index]!.clock.step(offsetMs - (this.#offsetsMs.get(index) ?? 0));
    this.#offsetsMs.set(index, offsetMs);
  }

  /** Shuts the nodes down cleanly, so that they keep their actors, and starts them with this offset. */
  reboot(indexes: readonly number[], offsetMs: number): void {
    for (const index of indexes) this.sim.world.runUntil(this.sim.stop(index));
    this.boot(indexes, offsetMs);
  }

  boot(indexes: readonly number[], offsetMs: number): void {
    for (const index of indexes) {
      this.setClock(index, offsetMs);
      this.sim.restart(index);
    }
    const isStarted = (): boolean => indexes.every((index) => this.sim.isStarted(index));
    for (let waitedMs = 0; waitedMs < 10_000 && !isStarted(); waitedMs++) this.run(1);
    ensure(isStarted(), `a node does not start: ${this.sim.failures.join()}`);
  }

  /** Writes a new value, or adds 1 to a counter. */
  attempt(via: number, kind: Kind, key: string, headers: object = {}): Answer {
    const path = `${kind}/${key}`;
    const isCounter = kind === "crdt";
    const value = isCounter
      ? `${Number(this.values.get(path) ?? 0) + 1}`
      : `v${++this.#writeCount}`.padEnd(kind === "large" ? LARGE_BYTES : 0, ".");
    const answer = this.sim.request(via, `/v1/kv/${path}`, {
      method: isCounter ? "PATCH" : "PUT",
      body: isCounter ? '{"increment":1}' : value,
      headers: { ...(isCounter && JSON_TYPE), ...headers },
    });
    if (answer.status < 300) this.values.set(path, value);
    return answer;
  }

  write(via: number, kind: Kind, key: string, headers: object = {}): void {
    const { status, text } = this.attempt(via, kind, key, headers);
    ensure(status < 300, `a write of ${kind}/${key} through n${via + 1} fails: ${text}`);
  }

  /** Writes `count` keys of each small kind, which cover all nodes as coordinators. */
  writeAll(via: number, prefix: string, headers: object = {}, count = 8): void {
    for (const kind of SMALL_KINDS)
      for (let i = 0; i < count; i++) this.write(via, kind, `${prefix}${i}`, headers);
  }

  read(via: number, path: string, headers: Record<string, string> = {}): Answer {
    return this.sim.request(via, `/v1/kv/${path}`, { headers });
  }

  expectValues(via: number): void {
    for (const [path, value] of this.values) {
      const { status, text } = this.read(via, path);
      const shown = `${status} ${text.slice(0, 200)}`;
      ensure(text === value, `${path} through n${via + 1} is ${shown}, want ${value.slice(0, 9)}`);
    }
  }

  isReady(index: number): boolean {
    return this.sim.request(index, "/readyz").status === 200;
  }

  metric(index: number, name: string): number {
    const { text } = this.sim.request(index, "/metrics");
    return Number(new RegExp(`^${name}(?:\\{.*\\})? (.*)$`, "m").exec(text)?.[1]);
  }

  /** The messages of the findings with this code. */
  findings(via: number, code: string): string {
    const report = this.sim.json<{ findings: { code: string; message: string }[] }>(
      via,
      "/v1/cluster/findings",
    );
    return report.findings.flatMap((each) => (each.code === code ? each.message : [])).join();
  }

  /** How far the hybrid clock of a node is ahead of the right time. */
  leadMs(index: number): number {
    const { last } = this.sim.clusterOf(index).local.data.replica.clock;
    const rightMs = this.sim.machines[index]!.clock.wallMs() - (this.#offsetsMs.get(index) ?? 0);
    return wallMsOfHlc(last) - rightMs;
  }

  logged(index: number, event: string): boolean {
    const name = this.sim.names[index];
    return this.sim.world.log.some((line) => line.node === name && line.event === event);
  }
}

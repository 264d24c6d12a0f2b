/** A simulated cluster whose disks stay full until their nodes free space. Its methods throw what is wrong. */
import { Prng } from "../../src/base/prng.ts";
import type { FindingsReport } from "../../src/administration/findings.ts";
import type { Flags } from "../../src/simulator/cluster-config.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { leaveFree } from "../../src/simulator/disks.ts";

export const RESERVE_BYTES = 256 * 1024;
export const GC_DELAY_MS = 20_000;
const RECOVERY_MS_MAX = 12 * GC_DELAY_MS;
export const FLAGS: Flags = {
  diskReserveBytes: `${RESERVE_BYTES}`,
  tableBytes: "16KiB",
  levelBaseBytes: "64KiB",
  memtableAgeMs: "1h",
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "6s",
  driftMaxMs: "1s",
  gcDelayMs: `${GC_DELAY_MS}ms`,
};
const BUCKETS = {
  plain: { blindPut: "sibling" },
  lww: { conflicts: "lww" },
  strong: { strong: true },
  large: { valueBytesMax: "1GiB" },
};

export class SmallDisks {
  readonly cluster: SimCluster;
  readonly prng: Prng;

  constructor(seed: number | string, nodes = 3, flags: Flags = {}) {
    this.cluster = new SimCluster(`disks/${seed}`, { nodes, flags: { ...FLAGS, ...flags } }).form();
    this.prng = new Prng(`disks/${seed}`);
    for (const [name, properties] of Object.entries(BUCKETS))
      this.expect(200, `PUT buckets/${name}`, { body: JSON.stringify(properties) });
    // The reserve is at most half of a disk, so each has another program's file.
    for (const { disk } of this.cluster.machines) {
      const file = disk.create("other");
      file.append(new Uint8Array(2 * RESERVE_BYTES));
      file.close();
    }
    this.cluster.world.run(3000);
  }

  /** Leaves each disk the free space that `reservesOf` names, in reserves, and waits until its node has noticed. */
  shrink(reservesOf: (index: number) => number): void {
    for (const [index, { disk }] of this.cluster.machines.entries())
      leaveFree(disk, reservesOf(index) * RESERVE_BYTES);
    this.cluster.world.run(1100);
  }

  /** Bytes that do not compress. */
  value(length: number): Uint8Array<ArrayBuffer> {
    return Uint8Array.from({ length }, () => this.prng.u32());
  }

  get anyNode(): number {
    return this.prng.pick(this.cluster.present.filter((index) => this.cluster.isStarted(index)));
  }

  /** @param request a method, and a path below `/v1/` */
  send(request: string, init: RequestInit = {}, index = this.anyNode) {
    const [method = "", path] = request.split(" ");
    return this.cluster.request(index, `/v1/${path}`, { method, ...init });
  }

  expect(status: number, request: string, init: RequestInit = {}, index = this.anyNode) {
    const answer = this.send(request, init, index);
    if (answer.status === status) return answer;
    throw this.cluster.broken(`${request} gets ${answer.status}, want ${status}`, answer.text);
  }

  local(index: number) {
    return this.cluster.clusterOf(index).local;
  }

  get fullNodes(): readonly number[] {
    return this.cluster.present.filter((index) => this.local(index).store.refusal !== "");
  }

  finding(wanted: string) {
    const report = this.cluster.json<FindingsReport>(this.anyNode, "/v1/cluster/findings");
    return report.findings.find(({ code }) => code === wanted);
  }

  waitFor(what: string, isSo: () => boolean): void {
    this.cluster.waitFor(what, isSo, RECOVERY_MS_MAX);
  }

  expectRecovery(): void {
    const init = { body: "v", headers: { "X-Consistency": "ALL" } };
    this.waitFor(
      "writes resume",
      () => this.fullNodes.length === 0 && this.send("PUT kv/lww/again", init).status === 204,
    );
    if (this.finding("values-quarantined")) throw this.cluster.broken("a value is quarantined");
  }
}

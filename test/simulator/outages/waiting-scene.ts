/** A simulated cluster in which a deletion by prefix has to wait for a member. */
import { expect } from "bun:test";
import type { SimClusterOptions } from "../../../src/simulator/cluster-config.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { expectStatus } from "../../cluster/whole-buckets/sizes/quota.scenes.ts";

const NDJSON = { "Content-Type": "application/x-ndjson" };
export const JSON_TYPE = { "Content-Type": "application/json" };
const LIMIT_MS = 60_000;
export const SHORT = { method: "PUT", body: '"v"' };

interface Job {
  readonly state: string;
  readonly problem: string;
}

/** The replicas of `b/u/hidden` are `owners`, and the first of them runs the jobs. */
export class Scene {
  readonly cluster: SimCluster;
  readonly owners: readonly number[];
  readonly fallback: number;
  readonly node: number;

  constructor(options: SimClusterOptions = {}) {
    const cluster = (this.cluster = new SimCluster("waiting", { nodes: 4, ...options }).form());
    this.owners = cluster.ownersOf("b", "u/hidden");
    this.fallback = cluster.present.find((index) => !this.owners.includes(index))!;
    this.node = this.owners[0]!;
    expectStatus(cluster, this.node, "PUT kv/b/u/seen", 200, "v");
  }

  swap(down: readonly number[], up: readonly number[]): void {
    const { cluster } = this;
    for (const index of down) cluster.crash(index);
    for (const index of up) cluster.restart(index);
    const running = cluster.present.filter((index) => cluster.isUp(index));
    const seesAll = (index: number): boolean =>
      cluster.isStarted(index) &&
      cluster.isServing(index) &&
      cluster.clusterOf(index).local.view.down.length === cluster.present.length - running.length;
    cluster.waitFor("the nodes know which are down", () => running.every(seesAll), 2 * LIMIT_MS);
    cluster.world.run(1000);
  }

  /** Only the fallback node has the key, in its hints, and is down. */
  hideKey(): void {
    this.swap(this.owners, []);
    expectStatus(this.cluster, this.fallback, "PUT kv/b/u/hidden?consistency=ONE", 200, "v");
    this.swap([this.fallback], this.owners);
  }

  /** Returns the path of a job that has made its first pass. */
  begin(): string {
    const { headers } = this.cluster.request(this.node, "/v1/deletions/b?prefix=u/", {
      method: "POST",
    });
    const path = headers.get("Location")!;
    this.after("running", path);
    return path;
  }

  job(path: string): Job {
    return this.cluster.json(this.node, path);
  }

  after(state: string, path: string): Job {
    this.cluster.waitFor(`the job is not ${state}`, () => this.job(path).state !== state, LIMIT_MS);
    return this.job(path);
  }

  /** The export of a key `u/old` of another bucket. */
  exported(write: { method: string; body: string } = SHORT): string {
    const init = { ...write, headers: JSON_TYPE };
    expect(this.cluster.request(this.node, "/v1/kv/source/u/old", init).status).toBeLessThan(300);
    return this.cluster.request(this.node, "/v1/export/source").text;
  }

  post(node: number, path: string, body: string): string {
    return this.cluster.request(node, path, { method: "POST", headers: NDJSON, body }).text;
  }

  get keys(): string[] {
    const { keys } = this.cluster.json<{ keys: { key: string }[] }>(this.node, "/v1/kv/b");
    return keys.map(({ key }) => key);
  }
}

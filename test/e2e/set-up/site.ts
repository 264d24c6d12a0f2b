/** The machines of one row, and the writes that they have acknowledged. */
import { expect } from "bun:test";
import { until } from "../../harness/until.ts";
import { Machine, type Settings } from "./machine.ts";

export class Site {
  readonly directory: string;
  readonly #machines: Machine[] = [];
  readonly #acknowledged: string[] = [];

  constructor(directory: string) {
    this.directory = directory;
  }

  /** A machine whose node is not started yet. */
  machine(name: string, settings: Settings = {}) {
    const machine = new Machine(name, this.directory, settings);
    this.#machines.push(machine);
    return machine;
  }

  /** n1, n2 and so on, not started yet. */
  machines(count: number, settings: Settings = {}) {
    return Array.from({ length: count }, (_, at) => this.machine(`n${at + 1}`, settings));
  }

  /** A cluster without a mistake. */
  async cluster(count: number, settings: Settings = {}) {
    const machines = this.machines(count, settings);
    const seeds = seedsOf(machines);
    await Promise.all(machines.map((machine) => machine.start({ seeds })));
    await this.settled(machines);
    return machines;
  }

  /** Writes new keys to the bucket `demo`. */
  async write({ url }: Machine, count = 10) {
    for (let left = count; left > 0; left--) {
      const key = `key${this.#acknowledged.length}`;
      const response = await fetch(`${url}/v1/kv/demo/${key}`, { method: "PUT", body: key });
      expect(response.status).toBe(204);
      this.#acknowledged.push(key);
    }
  }

  /** Records a key of the bucket `demo` that was written in another way. Its value is its name. */
  acknowledged(key: string) {
    this.#acknowledged.push(key);
  }

  /** Waits until each machine has exactly these as its members, all serving, and no layout change runs. */
  async settled(machines: readonly Machine[]) {
    const look = async ({ url }: Machine): Promise<any> => {
      const [cluster, layout] = await Promise.all(
        ["cluster", "cluster/layout"].map(async (path) =>
          (await fetch(`${url}/v1/${path}`)).json(),
        ),
      );
      return { cluster, layout };
    };
    const isSettled = ({ cluster, layout }: any) =>
      cluster.nodes?.suspect + cluster.nodes?.down === 0 &&
      cluster.nodes.up === machines.length &&
      cluster.partitions.syncing === 0 &&
      !layout.change;
    await until(
      "one cluster",
      () => Promise.all(machines.map(look)),
      (seen) => seen.every(isSettled),
    );
  }

  /** The machines are one cluster, and each of them returns every acknowledged key. */
  async expectOneCluster(machines: readonly Machine[]) {
    await this.settled(machines);
    await this.write(machines[0]!, 1);
    for (const { url } of machines)
      for (const key of this.#acknowledged)
        expect(await (await fetch(`${url}/v1/kv/demo/${key}`)).text()).toBe(key);
  }

  async close() {
    await Promise.all(this.#machines.map((machine) => machine.stop("SIGKILL")));
  }
}

export function seedsOf(machines: readonly Machine[]) {
  return machines.map(({ peer }) => peer).join(",");
}

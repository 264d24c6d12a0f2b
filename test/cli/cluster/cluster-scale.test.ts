// Needs real time.
import { expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { scale } from "../../../src/cli/cluster/cluster-scale.ts";
import type { NodeEnd } from "../../../src/cli/cluster/crew.ts";
import { LocalCluster } from "../../../src/cli/cluster/local-cluster.ts";

/** Its last node ends like that when it is asked to leave. */
class FakeCluster extends LocalCluster {
  override isShown = true;
  readonly #end: NodeEnd;
  #isAsked = false;

  constructor(dataDir: string, end: NodeEnd) {
    const plan = (id: string) => ({ id, dataDir: join(dataDir, id), args: [] }) as never;
    super([plan("n1"), plan("n2")], false);
    this.#end = end;
    for (const node of this.nodes) {
      node.isReady = true;
      const isRunning = (): boolean => !this.#isAsked || node.plan.id === "n1";
      Object.defineProperty(node, "isRunning", { get: isRunning });
    }
  }

  override client() {
    const post = async (): Promise<void> => {
      if (this.#isAsked) throw new Error("it is asked once more");
      this.#isAsked = true;
      this.ended(this.nodes.at(-1)!, this.#end);
    };
    return { post } as never;
  }

  override async members(): Promise<ReadonlySet<string>> {
    return new Set(["n1"]);
  }
}

async function scaleDown(end: NodeEnd) {
  const dataDir = mkdtempSync(join(tmpdir(), "hutch-scale-"));
  try {
    mkdirSync(join(dataDir, "n2"));
    const cluster = new FakeCluster(dataDir, end);
    const options = { count: 1, dataDir, planFor: () => [], tell: () => {} };
    const failure = await scale(cluster, options).then(() => "", String);
    return { failure, isKept: existsSync(join(dataDir, "n2")), nodes: cluster.nodes.length };
  } finally {
    rmSync(dataDir, { recursive: true });
  }
}

test("the data of a node go when it has left", async () => {
  const end = { exitCode: 0, how: "has stopped" };
  expect(await scaleDown(end)).toEqual({ failure: "", isKept: false, nodes: 1 });
});

test("a node that dies while it hands over keeps its data", async () => {
  const { failure, ...rest } = await scaleDown({ exitCode: 74, how: "was ended by SIGKILL" });
  expect(failure).toContain("Cannot let n2 go: it was ended by SIGKILL before");
  expect(rest).toEqual({ isKept: true, nodes: 2 });
});

test("a cluster with a member that is down grows only on its own advice", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "hutch-scale-"));
  try {
    const cluster = new FakeCluster(dataDir, { exitCode: 0, how: "has stopped" });
    cluster.nodes[0]!.isReady = false;
    cluster.makeRoom = async () => {};
    cluster.add = ({ id }) => Promise.reject(new Error(`${id} is started`));
    const plans = [...cluster.nodes.map(({ plan }) => plan), { id: "n3" } as never];
    const options = { count: 3, dataDir, planFor: () => plans, tell: () => {} };
    await expect(scale(cluster, options)).rejects.toThrow("while n1 is not up");
    await expect(scale(cluster, { ...options, isAdvised: true })).rejects.toThrow("n3 is started");
    expect(cluster.nodes).toHaveLength(2);
  } finally {
    rmSync(dataDir, { recursive: true });
  }
});

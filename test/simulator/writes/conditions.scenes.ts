/** Two conditional writes meet in a network partition, and both are retried (docs/internals/decisions/writes.md#rival-writes). */
import { deepStrictEqual as same, ok } from "node:assert";
import { Prng } from "../../../src/base/prng.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import type { WriteRequest } from "../../../src/quorum/operation.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";
import { lengthenVector } from "../../support/long-vector.ts";
import {
  type Changes,
  ScriptedCluster,
  type ScriptedNode,
  codeOf,
} from "../../support/scripted-cluster.ts";

const UNKNOWN = "write-indeterminate";
const IF_ABSENT = { condition: { kind: "if-none-match", etags: "*" } } as const;

/** A write of the key "k", whose `Idempotency-Key` is the name of its writer. */
type Write = (node: ScriptedNode, writer: string) => Promise<unknown>;

function writeOf(kind: "put" | "delete" | "patch", changes: Changes<WriteRequest>): Write {
  return ({ begin }, writer) => {
    const all = { ...changes, idempotencyKey: writer };
    if (kind === "patch") return begin.patch("k", { increment: 1 }, all);
    return kind === "put" ? begin.put("k", writer, all) : begin.delete("k", all);
  };
}

const create = writeOf("put", IF_ABSENT);
const outcomeAt = (node: ScriptedNode, write: Write, writer: string): string =>
  codeOf(() => node.cluster.run(write(node, writer)));

function ifUnchanged(node: ScriptedNode): Changes<WriteRequest> {
  const { etag, context } = node.get("k", { level: "ALL" });
  return { context, condition: { kind: "if-match", etags: [etag] } };
}

/** The preference list of the key. Every node has the format for a PATCH. */
function formed(count = 3, properties = {}): ScriptedNode[] {
  const cluster = new ScriptedCluster(count);
  cluster.nodes[0].setBucket("demo", properties);
  cluster.pass(1000);
  for (const node of cluster.nodes)
    node.patch(`other-${node.name}`, { increment: 1 }, { bucket: "counts", level: "ALL" });
  return cluster.walk("k");
}

/**
 * The partition begins when the first replica has passed the condition. The fallback nodes are on its side, and the
 * other two replicas take the rival.
 */
function race(nodes: ScriptedNode[], write: Write): void {
  const [a, b, c, ...fallbacks] = nodes;
  const { cluster } = a;
  cluster.intercept = ({ from, request }) =>
    from === a && request.kind === "merge" ? "lost" : undefined;
  const first = write(a, "loser").catch(({ code }) => code);
  const { minted } = cluster;
  cluster.until("the condition has held", () => cluster.minted > minted);
  cluster.partition([a, ...fallbacks], [b, c]);
  same(cluster.run(first), UNKNOWN);
  cluster.intercept = undefined;
  same(outcomeAt(b, write, "winner"), "accepted");
  for (const node of [a, ...fallbacks])
    for (const writer of ["loser", "late"]) same(outcomeAt(node, write, writer), "unavailable");
  cluster.heal();
  expectOneWinner(nodes, write);
  // Now all replicas hold both writes.
  a.get("k", { level: "ALL" });
  cluster.pass(1000);
  expectOneWinner(nodes, write);
}

function expectOneWinner(nodes: ScriptedNode[], write: Write): void {
  for (const node of nodes) {
    same(outcomeAt(node, write, "loser"), UNKNOWN);
    same(outcomeAt(node, write, "winner"), "accepted");
  }
}

export const CONDITION_SCENES: Record<string, () => void> = {
  "only one of two creations succeeds"() {
    const nodes = formed();
    race(nodes, create);
    same(nodes[0].values("k"), ["loser", "winner"]);
  },
  "fallback nodes do not let both sides pass, at any level"() {
    for (const level of ["QUORUM", "ONE", "w=1"])
      race(formed(5), writeOf("put", { ...IF_ABSENT, level }));
  },
  "only one of two updates or deletes succeeds"() {
    for (const conflicts of ["siblings", "lww"])
      for (const kind of ["put", "delete"] as const) {
        const nodes = formed(3, { conflicts });
        nodes[0].put("k", "old");
        race(nodes, writeOf(kind, ifUnchanged(nodes[0])));
      }
  },
  "only one of two conditional increments succeeds"() {
    const nodes = formed();
    nodes[0].patch("k", { increment: 1 });
    race(nodes, writeOf("patch", ifUnchanged(nodes[0])));
  },
  "only one of two writes to a key with a thousand actors succeeds"() {
    for (const kind of ["put", "delete", "patch"] as const) {
      const nodes = formed();
      const [a] = nodes;
      if (kind === "patch") a.patch("k", { replace: 1 });
      else a.put("k", "old");
      lengthenVector(a.cluster.sim, "demo", "k");
      race(nodes, writeOf(kind, ifUnchanged(a)));
    }
  },
  "the coordinator of a retry does not count itself beside a rival"() {
    const [a, b, c] = formed();
    const { cluster } = a;
    // The loser is at one replica. Its retry is coordinated by another, which has accepted the winner.
    cluster.down(a);
    cluster.intercept = ({ request }) => (request.kind === "merge" ? "full" : undefined);
    same(outcomeAt(b, create, "loser"), UNKNOWN);
    cluster.down(b);
    cluster.intercept = undefined;
    cluster.up(a);
    same(
      outcomeAt(a, writeOf("put", { ...IF_ABSENT, isFirstAttempt: true }), "winner"),
      "accepted",
    );
    cluster.up(b);
    expectOneWinner([a, b, c], create);
  },
  "a winner is recognised after later writes of other coordinators, and after restarts"() {
    for (const write of [create, writeOf("patch", IF_ABSENT)]) {
      const [a, b, c] = formed();
      const { cluster } = a;
      cluster.down(c);
      same(outcomeAt(a, write, "winner"), "accepted");
      cluster.up(c);
      for (const node of [b, c])
        node.put("k", "later", { context: node.get("k").context, replacesCrdt: true });
      for (const node of [a, b]) node.restart();
      for (const node of [a, b, c]) same(outcomeAt(node, write, "winner"), "accepted");
      same(a.values("k"), ["later"]);
    }
  },
  "a retry succeeds after later writes of its own coordinator"() {
    const [a, b] = formed();
    const { cluster } = a;
    cluster.intercept = ({ request }) => (request.kind === "merge" ? "full" : undefined);
    same(outcomeAt(a, create, "only"), UNKNOWN);
    cluster.intercept = ({ request }) => (request.side === undefined ? undefined : "full");
    a.put("k", "later", { level: "ALL" });
    cluster.intercept = undefined;
    same([outcomeAt(b, create, "only"), b.values("k")], ["accepted", ["later"]]);
  },
  "a write that arrives after its repair is refused beside a rival"() {
    const [a, b, c] = formed();
    const { cluster } = a;
    const delayMs = cluster.sim.config.replicaTimeoutMs / 2;
    cluster.intercept = ({ request }) => (request.purpose === "write" ? delayMs : undefined);
    const { minted } = cluster;
    const late = a.begin.put("k", "loser", IF_ABSENT);
    cluster.until("the condition has held", () => cluster.minted > minted);
    for (const node of [b, c]) node.mintAlone("k", "rival");
    a.get("k", { level: "ALL" });
    cluster.pass(delayMs / 4);
    ok([b, c].every((node) => node.stored("k").includes("loser")));
    same(
      codeOf(() => cluster.run(late)),
      UNKNOWN,
    );
  },
  "a fallback node decides no condition"() {
    const [a, b, c, d] = formed(5);
    const { cluster } = a;
    a.put("k", "old", { level: "ALL" });
    const update = writeOf("put", ifUnchanged(a));
    cluster.down(a);
    cluster.syncing(b, c);
    same(outcomeAt(d, update, "only"), "unavailable");
  },
};

const UPDATERS = 4;
const RETRIES_MAX = 30;
const RETRY_MS = 500;
const FAULT_COUNT = 3;

/** Reads and replaces one value through any node, and notes the version that each success has replaced. */
async function keepUpdating(
  sim: SimCluster,
  prng: Prng,
  replaced: string[],
  isOver: () => boolean,
) {
  const send = async (init?: RequestInit) => {
    const heard = await sim.send(prng.pick(sim.present), "/v1/kv/demo/k", init);
    if (typeof heard !== "string" && heard.status < 500) return heard;
    await new Promise<void>((resolve) => sim.after(RETRY_MS, resolve));
    return undefined;
  };
  while (!isOver()) {
    const read = await send();
    if (read === undefined) continue;
    const etag = read.headers.get("ETag");
    const body = `${prng.u32()}`;
    const headers = {
      "Idempotency-Key": body,
      ...(read.status === 404
        ? { "If-None-Match": "*" }
        : { "If-Match": etag!, "X-Causal-Context": read.headers.get("X-Causal-Context")! }),
    };
    for (let attempt = 0; attempt <= RETRIES_MAX; attempt++) {
      const mark = attempt === 0 && { "X-Attempt": "first" };
      const written = await send({ method: "PUT", body, headers: { ...headers, ...mark } });
      if (written === undefined) continue;
      if (written.status < 300) replaced.push(read.status === 404 ? "no version" : etag!);
      break;
    }
  }
}

/** Updates of one value, on three nodes or five, during partitions and crashes. Returns what is wrong, or "". */
export function runRivalUpdates(seed: number): string {
  const prng = new Prng(`rivals/${seed}`);
  const sim = new SimCluster(`rivals/${seed}`, { nodes: seed % 2 === 0 ? 3 : 5 }).form();
  sim.world.network.distanceMs = 20;
  const replaced: string[] = [];
  let isOver = false;
  const updaters = Array.from({ length: UPDATERS }, (_, at) =>
    keepUpdating(sim, prng.fork(`${at}`), replaced, () => isOver),
  );
  for (let fault = 0; fault < FAULT_COUNT; fault++) {
    sim.world.run(prng.between(2000, 6000));
    const victim = sim.ownersOf("demo", "k")[prng.pick([0, 0, 0, 1, 2])];
    const isCrash = prng.chance(0.25);
    const others = sim.present.filter((index) => index !== victim && prng.chance(0.2));
    if (isCrash) sim.powerLoss(victim);
    else sim.cutOff([victim, ...others]);
    sim.world.run(prng.between(500, 9000));
    if (isCrash) sim.restart(victim);
    sim.heal();
    sim.waitFor("the node runs", () => sim.isStarted(victim), 20_000);
  }
  isOver = true;
  sim.world.runUntil(Promise.all(updaters), 120_000);
  const twice = replaced.find((etag, at) => replaced.indexOf(etag) < at);
  if (twice !== undefined) return `two updates have replaced ${twice}`;
  return replaced.length < FAULT_COUNT ? "too few updates have succeeded" : sim.failures.join("\n");
}

export const NAMED_SCENES: Scenes = {
  "rival updates": (seed) => runRivalUpdates(seed),
  conditions: scenariosOf(Object.entries(CONDITION_SCENES)),
};

/**
 * Moments in the order of strong keys that random runs seldom meet, each made by hand: an owner is asked what only a leader asks, a leader is cut off, or its
 * disk takes back what it had. Each says what is wrong, "" for nothing.
 */
import { CorruptionError } from "../../src/base/errors.ts";
import { type Dotted, decodeSingle } from "../../src/causality/record.ts";
import { RETRIES_MIN, groupOf, termOf } from "../../src/causality/timeline.ts";
import { ROUND_MS_MAX } from "../../src/cluster/keys/strong/round.ts";
import { StrongCopy, encodedSingle } from "../../src/cluster/keys/strong/strong-copy.ts";
import {
  type ReplicaReply,
  type StrongQuestion,
  REPLICA_REPLY,
  STRONG_QUESTION,
} from "../../src/cluster/keys/strong/strong-messages.ts";
import { StrongReads } from "../../src/cluster/keys/strong/strong-reads.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import type { Scenes } from "../planted/scenes.ts";

const SYNC_MS = 300;
const NEXT = { "X-Timeout": "2s" };

/** The node that was asked has no say. */
class Silent extends Error {}

class Scene {
  readonly cluster: SimCluster;
  /** Who leads the key, and the two other owners. */
  readonly leader: number;
  readonly others: readonly [number, number];
  readonly first: ReturnType<SimCluster["request"]>;

  constructor(name: string, more = {}) {
    const flags = { repairIntervalMs: "1h", ...more };
    const cluster = new SimCluster(name, { nodes: 3, flags }).form();
    this.cluster = cluster;
    cluster.request(0, "/v1/buckets/s", { method: "PUT", body: `{"strong":true}` });
    this.first = this.put(0, "one");
    const { lead } = JSON.parse(cluster.request(0, "/v1/kv/s/key?explain=1").text);
    this.leader = cluster.names.indexOf(lead.node);
    this.others = [(this.leader + 1) % 3, (this.leader + 2) % 3];
  }

  put(node: number, body: string, headers = {}, key = "key") {
    const sent = { method: "PUT", body, headers: { ...NEXT, ...headers } };
    return this.cluster.request(node, `/v1/kv/s/${key}`, sent);
  }

  get(node: number): string {
    return this.cluster.request(node, "/v1/kv/s/key", { headers: NEXT }).text;
  }

  addressOf(key: string) {
    const { local } = this.cluster.clusterOf(0);
    return local.buckets.placeOf(local.buckets.served("s"), new TextEncoder().encode(key));
  }

  get internalKey(): Uint8Array {
    return this.addressOf("key").internalKey;
  }

  /** Another key with the same leader and the same term. */
  get neighbour(): string {
    const { partition } = this.addressOf("key");
    for (let number = 0; ; number++)
      if (this.addressOf(`n${number}`).partition === partition) return `n${number}`;
  }

  /** As one node asks another. */
  ask(from: number, to: number, question: StrongQuestion): ReplicaReply {
    return REPLICA_REPLY.decode(this.askFor(from, to, question));
  }

  askFor(from: number, to: number, question: StrongQuestion): Uint8Array {
    const { peers } = this.cluster.clusterOf(from).local;
    const target = this.cluster.clusterOf(to).local.id;
    const message = { kind: "strong", body: STRONG_QUESTION.encode(question) } as const;
    const reply = this.cluster.world.runUntil(peers.call(target, message, 2000, "replica"));
    if (reply.kind !== "strong") throw new Silent(`answered with ${JSON.stringify(reply)}`);
    return reply.body;
  }

  promise(from: number, to: number, term: number, key = "key"): ReplicaReply {
    const { internalKey } = this.addressOf(key);
    return this.ask(from, to, { kind: "promise", term, internalKey });
  }

  /** Is `node` an owner of the key that counts? */
  hasSay(node: number, key = "key"): boolean {
    try {
      this.promise(node === 0 ? 1 : 0, node, 1, key);
      return true;
    } catch (thrown) {
      if (thrown instanceof Silent) return false;
      throw thrown;
    }
  }

  copyAt(node: number): Dotted {
    const { internalKey } = this;
    const question = { kind: "look", internalKey, knownVersion: new Uint8Array() } as const;
    return decodeSingle(this.ask(node === 0 ? 1 : 0, node, question).record!)!;
  }

  slowDown(node: number): void {
    this.cluster.machines[node]!.disk.faults.syncDelayMs = { min: SYNC_MS, max: SYNC_MS };
  }
}

const termIn = ({ headers }: { headers: Headers }): number =>
  termOf(Number(headers.get("x-fencing-token")));

/** The request goes to a node that is no replica. The value has expired, so a read needs the leader too. */
function besideHungLeader(name: string, init: RequestInit, wanted: number): string {
  const cluster = new SimCluster(name, { nodes: 4, flags: { preset: "lan" } }).form();
  cluster.request(0, "/v1/buckets/s", { method: "PUT", body: `{"strong":true}` });
  cluster.request(0, "/v1/kv/s/key", { method: "PUT", body: "one", headers: { "X-TTL": "1" } });
  cluster.world.run(2000);
  const owners = cluster.ownersOf("s", "key");
  const through = cluster.present.find((node) => !owners.includes(node))!;
  cluster.machines[owners[0]!]!.pause(10_000);
  const startMs = cluster.nowMs;
  const { status } = cluster.request(through, "/v1/kv/s/key", init);
  const waits = Math.floor((cluster.nowMs - startMs) / cluster.config.replicaTimeoutMs);
  // A read may first wait for the leader as one of its majority.
  const waitsMax = init.method === "GET" ? 2 : 1;
  return status === wanted && waits <= waitsMax ? "" : `HTTP ${status} after ${waits} timeouts`;
}

const SCENARIOS: Readonly<Record<string, (name: string) => string>> = {
  "a long value is read from the majority that has its newest version": (name) => {
    const scene = new Scene(name, { blobValueBytes: "1MiB", memtableBytes: "4MiB" });
    const { cluster, leader, others, internalKey } = scene;
    const long = (version: number): string => `${version}`.padEnd(20_000, "-");
    const lacking = (version: number): string => {
      const node = cluster.present.find((each) => scene.get(each) !== long(version));
      return node === undefined ? "" : `node ${node} does not return version ${version}`;
    };
    scene.put(leader, long(3));
    cluster.world.run(SYNC_MS);
    const before = lacking(3);
    const copies = new StrongCopy(cluster.clusterOf(others[0]).local);
    const shown = (): Dotted => copies.show(scene.addressOf("key")).single!;
    if (shown().payload.value.buffer !== shown().payload.value.buffer) return "each read copies it";
    const held = shown();
    const payload = { ...held.payload, value: new TextEncoder().encode(long(4)) };
    const record = encodedSingle({ ...held, counter: held.counter + 1, payload });
    for (const owner of others) scene.ask(leader, owner, { kind: "accept", internalKey, record });
    if (shown().counter === held.counter) return "a replica shows its copy of version 3";
    return before || lacking(4);
  },
  "a write waits only once for a leader that hangs": (name) =>
    besideHungLeader(
      name,
      { method: "PUT", body: "two", headers: { "Idempotency-Key": "k" } },
      204,
    ),
  "a refusal shows the committed value, although it expires before the response": (name) => {
    const scene = new Scene(name);
    scene.put(scene.leader, "brief", { "X-TTL": "1" });
    const { certain } = StrongReads.prototype;
    StrongReads.prototype.certain = async function (...args) {
      const committed = await certain.apply(this, args);
      await scene.cluster.sleep(1200);
      return committed;
    };
    try {
      const stale = { "If-Match": scene.first.headers.get("etag") };
      const { status, text } = scene.put(scene.leader, "two", stale);
      // Only a live value has an expiry.
      return status === 412 && "expiresAt" in JSON.parse(text) ? "" : `HTTP ${status}: ${text}`;
    } finally {
      StrongReads.prototype.certain = certain;
    }
  },
  "a read waits only once for a leader that hangs": (name) =>
    besideHungLeader(name, { method: "GET" }, 404),
  "an owner stores nothing of a term below its promise": (name) => {
    const scene = new Scene(name);
    const [owner, other] = scene.others;
    const copy = scene.copyAt(owner);
    if (!scene.promise(other, owner, termOf(copy.counter) + 1).isYes) return "no promise was given";
    const record = encodedSingle({ ...copy, counter: copy.counter + 1 });
    const { internalKey } = scene;
    const word = scene.ask(scene.leader, owner, { kind: "accept", internalKey, record });
    return word.isYes ? "it has accepted the version" : "";
  },
  "of two clients that have found a key absent, only one creates it": (name) => {
    const scene = new Scene(name);
    const reads = [0, 1].map((node) => scene.cluster.request(node, "/v1/kv/s/new"));
    const statuses = reads.map(({ headers }, node) => {
      const context = { "X-Causal-Context": headers.get("x-causal-context") ?? "" };
      return scene.put(node, `${node}`, context, "new").status;
    });
    return statuses.join() === "204,412" ? "" : `their writes get ${statuses.join(" and ")}`;
  },
  "a promise is told when it is on disk": (name) => {
    const scene = new Scene(name);
    const [owner, other] = scene.others;
    const term = termOf(scene.copyAt(owner).counter) + 1;
    scene.slowDown(owner);
    const startMs = scene.cluster.nowMs;
    scene.promise(other, owner, term);
    return scene.cluster.nowMs - startMs < SYNC_MS ? "it was told before" : "";
  },
  "a version is acknowledged when it is on disk": (name) => {
    const scene = new Scene(name);
    const [owner] = scene.others;
    const copy = scene.copyAt(owner);
    scene.slowDown(owner);
    const startMs = scene.cluster.nowMs;
    const record = encodedSingle({ ...copy, counter: copy.counter + 1 });
    const { internalKey } = scene;
    scene.ask(scene.leader, owner, { kind: "accept", internalKey, record });
    return scene.cluster.nowMs - startMs < SYNC_MS ? "it was acknowledged before" : "";
  },
  "a leader whose own node has promised a later term takes one above it": (name) => {
    const scene = new Scene(name);
    const later = termIn(scene.first) + 1;
    scene.promise(scene.others[0], scene.leader, later);
    const next = scene.put(scene.leader, "two");
    if (next.status !== 204) return `the next write is answered with ${next.text}`;
    return termIn(next) > later ? "" : `it goes on in term ${termIn(next)}`;
  },
  "owners that have promised somebody else do not let a leader know a key": (name) => {
    const scene = new Scene(name);
    const [a, b] = scene.others;
    const later = termIn(scene.first) + 5;
    scene.promise(a, b, later);
    scene.promise(b, a, later);
    // A leader that is up to date would not ask. `up-to-date.scenes.ts` has that case.
    scene.cluster.clusterOf(scene.leader).local.events.valueWithdrawn.tell();
    const next = scene.put(scene.leader, "new in its term", {}, scene.neighbour);
    if (next.status !== 204) return `answered with ${next.text}`;
    return termIn(next) > later ? "" : `it goes on in term ${termIn(next)}`;
  },
  "owners that have promised a later term are not believed before the value is in one": (name) => {
    const scene = new Scene(name);
    const { leader, others } = scene;
    const [a, b] = others;
    const later = termIn(scene.first) + 5;
    for (const owner of [leader, a, b]) scene.promise(owner === b ? a : b, owner, later);
    const { text, headers } = scene.cluster.request(a, "/v1/kv/s/key", { headers: NEXT });
    if (text !== "one") return "the value is gone";
    for (const header of ["etag", "x-fencing-token"])
      if (headers.get(header) !== scene.first.headers.get(header))
        return `a read has changed the ${header}`;
    return termOf(scene.copyAt(a).counter) >= later ? "" : "it was read in the earlier term";
  },
  "a refusal is true for everybody": (name) => {
    const scene = new Scene(name);
    const { cluster, leader, others, first } = scene;
    const match = { "If-Match": first.headers.get("etag")! };
    const heal = cluster.world.network.isolate(cluster.names[leader]!, cluster.names);
    // It stays with the leader, and nobody is told that it is there.
    const lost = scene.put(leader, "two", { ...match, "X-Timeout": "300ms" });
    if (lost.status < 500) return `cut off, it answers ${lost.status}`;
    heal();
    // Before the others get it as what they have missed.
    cluster.world.run(50);
    const refused = scene.put(leader, "three", match);
    const seen = scene.get(others[0]);
    if (refused.status === 412 && seen === "one") return "412, and then what was said to be gone";
    return refused.status === 204 && seen !== "three" ? `204, and then ${seen}` : "";
  },
  "a change is refused for a value that everybody sees": (name) => {
    const scene = new Scene(name);
    const { cluster, leader, others } = scene;
    scene.put(leader, "1");
    const heal = cluster.world.network.isolate(cluster.names[leader]!, cluster.names);
    // It stays with the leader, and nobody is told that it is there.
    const lost = scene.put(leader, "no count", { "X-Timeout": "300ms" });
    if (lost.status < 500) return `cut off, it answers ${lost.status}`;
    heal();
    // Before the others get it as what they have missed.
    cluster.world.run(50);
    const sent = { method: "PATCH", body: `{"increment":1}`, headers: NEXT };
    const changed = cluster.request(leader, "/v1/kv/s/key", sent);
    const seen = scene.get(others[0]);
    return changed.status === 409 && seen === "1" ? "409 for what is a count to others" : "";
  },
  "a leader whose disk has taken a version back does not trust its copy": (name) => {
    const scene = new Scene(name);
    const { leader, others, first } = scene;
    const { faults } = scene.cluster.machines[leader]!.disk;
    faults.failNth("append", 1, "no-space");
    const second = scene.put(others[0], "two");
    faults.clearPlanned();
    scene.cluster.world.run(1500);
    const match = { "If-Match": first.headers.get("etag")! };
    const third = scene.put(leader, "three", match);
    if (second.status === 204 && third.status === 204) return "two writes have replaced one value";
    return scene.get(others[1]) === "one" && second.status === 204
      ? "an acknowledged write is gone"
      : "";
  },
  "a write without an Idempotency-Key is applied once, although the leader's response is late": (
    name,
  ) => {
    const scene = new Scene(name);
    const { cluster, leader } = scene;
    const [asked, other] = scene.others;
    scene.put(leader, "0");
    const path = cluster.world.network.path(cluster.names[leader]!, cluster.names[asked]!);
    path.faults = { delayMs: 2 * cluster.config.replicaTimeoutMs };
    const sent = { method: "PATCH", body: `{"increment":1}`, headers: { "X-Timeout": "8s" } };
    cluster.request(asked, "/v1/kv/s/key", sent);
    path.faults = {};
    cluster.quiesce();
    const count = scene.get(other);
    return count === "1" ? "" : `one increment has made the count ${count}`;
  },
  "a leader recognises a retry that was archived while it was down": (name) => {
    const scene = new Scene(name);
    const { cluster, leader, others } = scene;
    const write = (node: number, number: number) =>
      scene.put(node, `${number}`, { "Idempotency-Key": `${number}` });
    cluster.crash(leader);
    const last = 3 * RETRIES_MIN;
    for (let number = 0; number <= last; number++)
      if (write(others[0], number).status !== 204) return `write ${number} is refused`;
    cluster.restart(leader);
    cluster.quiesce();
    const { lead } = JSON.parse(cluster.request(leader, "/v1/kv/s/key?explain=1").text);
    cluster.crash(cluster.names.indexOf(lead.node));
    const { status } = write(leader, 0);
    const value = scene.get(leader);
    return status === 204 && value === `${last}` ? "" : `HTTP ${status}, and the value is ${value}`;
  },
  "a write during a layout change needs a majority of the new replicas too": (name) => {
    const scene = new Scene(name);
    const { cluster } = scene;
    for (const index of cluster.present)
      cluster.clusterOf(index).ring.handover.run = async () => false;
    const joined = cluster.add();
    const isChanging = (index: number): boolean =>
      cluster.isStarted(index) && cluster.clusterOf(index).view.isChanging;
    cluster.waitFor("the join begins", () => cluster.present.every(isChanging), 60_000);
    const { view } = cluster.clusterOf(0);
    const newReplicasOf = (key: string) => view.nextOwners(scene.addressOf(key).partition, 3);
    const key = Array.from({ length: 100 }, (_, number) => `k${number}`).find(
      (one) => !newReplicasOf(one).includes(view.self),
    )!;
    if (scene.put(0, "one", {}, key).status !== 204) return "a write is refused while all are up";
    // Nodes 0 and 2 are a majority of the old replicas, and only node 2 is among the new ones.
    for (const index of [1, joined]) cluster.crash(index);
    cluster.world.run(3000);
    return scene.put(0, "two", {}, key).status === 204 ? "one of three has acknowledged it" : "";
  },
  "a new owner knows what the old ones have promised": (name) => {
    const scene = new Scene(name);
    const { cluster } = scene;
    const keys = Array.from({ length: 12 }, (_, number) => `k${number}`);
    const later = termIn(scene.first) + 20;
    for (const key of keys)
      for (const owner of [0, 1, 2]) scene.promise((owner + 1) % 3, owner, later, key);
    const joined = cluster.add();
    cluster.waitFor("it serves", () => cluster.isStarted(joined), 60_000);
    cluster.quiesce();
    const own = keys.filter((key) => scene.hasSay(joined, key));
    if (own.length === 0) return "it owns none of the keys";
    const forgotten = own.filter((key) => scene.promise(0, joined, later - 1, key).isYes);
    return forgotten.length === 0 ? "" : `it promises an earlier term of ${forgotten.join(", ")}`;
  },
  "a replica whose promise is corrupt forwards a write": (name) => {
    const scene = new Scene(name);
    const [damaged] = scene.others;
    scene.cluster.clusterOf(damaged).local.data.terms.of = () => {
      throw new CorruptionError("Cannot read the promise: its block is damaged", "1.sst", 0);
    };
    const { status, text } = scene.put(damaged, "two");
    return status === 204 ? "" : `HTTP ${status}: ${text}`;
  },
  "the replicas do not follow a leader that stands aside": (name) => {
    const scene = new Scene(name);
    const { cluster, leader, others } = scene;
    const { id } = cluster.clusterOf(leader).local;
    for (const index of cluster.present)
      cluster.clusterOf(index).local.cluster.aside.set(id, { untilMs: Infinity });
    const next = scene.put(others[0], "two");
    if (next.status !== 204) return `answered with ${next.text}`;
    return termIn(next) > termIn(scene.first) ? "" : "its term goes on";
  },
  "a promise never goes down": (name) => {
    const scene = new Scene(name);
    const [owner, other] = scene.others;
    const later = termIn(scene.first) + 20;
    scene.promise(other, owner, later);
    const { local } = scene.cluster.clusterOf(owner);
    const group = groupOf(scene.addressOf("key").partition, 3);
    const given = [{ group, promised: { term: later - 10, node: local.id } }];
    scene.askFor(other, owner, { kind: "terms", given });
    return scene.promise(other, owner, later - 1).isYes ? "an earlier term was promised" : "";
  },
  "an owner that may have forgotten says nothing for a while, and then asks the others": (name) => {
    const scene = new Scene(name);
    const { cluster, leader } = scene;
    const [a, b] = scene.others;
    const later = termIn(scene.first) + 20;
    cluster.clusterOf(leader).local.data.state.lost("clock-step");
    scene.promise(a, b, later);
    scene.promise(b, a, later);
    cluster.world.run(ROUND_MS_MAX);
    if (scene.hasSay(leader)) return "it has a say while its old answers count";
    cluster.world.run(3 * ROUND_MS_MAX);
    if (!scene.hasSay(leader)) return "it is silent for ever";
    return scene.promise(a, leader, later - 1).isYes ? "an earlier term was promised" : "";
  },
};

export const STRONG_SCENARIOS = Object.keys(SCENARIOS);

export function strongScenario(name: string): string {
  return SCENARIOS[name]!(name);
}

/** All of them; the seed changes nothing. */
export function runStrongScenarios(): string {
  for (const name of STRONG_SCENARIOS) {
    const wrong = strongScenario(name);
    if (wrong !== "") return `${name}: ${wrong}`;
  }
  return "";
}

export const NAMED_SCENES: Scenes = {
  "strong scenarios": () => runStrongScenarios(),
};

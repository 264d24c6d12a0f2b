/** A coordinator falls silent at the worst moment, and the retry goes to another (docs/internals/decisions/writes.md#claims). */
import { deepStrictEqual as same, ok } from "node:assert";
import { utf8 } from "../../../src/base/bytes.ts";
import { WAKING_MS } from "../../../src/cluster/interface/clients/late-writes.ts";
import { CLAIMED_WRITES_MAX } from "../../../src/cluster/local/replica/claims.ts";
import { MissedClaims } from "../../../src/cluster/local/replica/missed-claims.ts";
import { IDEMPOTENCY_WINDOW_MS } from "../../../src/cluster/local/replica/idempotency.ts";
import { SimOperator } from "../../../src/simulator/operator.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";
import {
  ScriptedCluster,
  type ScriptedNode,
  codeOf,
  errorOf,
  every,
} from "../../support/scripted-cluster.ts";
import { holdLease } from "../../support/scripted-health.ts";

const ONCE = { idempotencyKey: "once" };
const ONE_MORE = { increment: 1 };
const CREATE = { ...ONCE, condition: { kind: "if-none-match", etags: "*" } } as const;
const UNKNOWN = "write-indeterminate";
const PAUSE_MS = 15_000;
const MINUTE_MS = 60_000;

const outcomeOf = (write: Promise<unknown>): Promise<string> =>
  write.then(
    () => "accepted",
    ({ code }) => code,
  );
const increment = (node: ScriptedNode) => node.begin.patch("k", ONE_MORE, ONCE);
const create = (node: ScriptedNode) => node.begin.put("k", "v", CREATE);
const retry = (node: ScriptedNode): string => node.cluster.run(outcomeOf(increment(node)));
const countAt = (node: ScriptedNode): string => node.values("k", { level: "ALL" }).join();

/** The preference list of the key. Every node has taken a PATCH, and so has the format for it. */
function formed(nodes = 3, properties = {}): ScriptedNode[] {
  const cluster = new ScriptedCluster(nodes);
  cluster.nodes[0].setBucket("demo", properties);
  cluster.pass(1000);
  for (const node of cluster.nodes) node.patch(`other-${node.name}`, ONE_MORE, { level: "ALL" });
  return cluster.walk("k");
}

/** Each strikes a node, and returns what brings it back. */
const FAULTS: Record<string, (node: ScriptedNode) => () => void> = {
  pause({ cluster, index }) {
    cluster.sim.machines[index].pause(PAUSE_MS);
    return () => cluster.pass(PAUSE_MS);
  },
  cut: ({ cluster, index }) => cluster.sim.cutOff([index]),
  kill(node) {
    // Its log has the write by then.
    node.cluster.sim.after(10, () => node.cluster.sim.crash(node.index));
    return () => node.cluster.up(node);
  },
};

/** The fault strikes when `node` has applied the write and begins to replicate it. Returns when it is marked down. */
function strikeAsItSends(node: ScriptedNode, fault: string, write = increment): () => void {
  const { cluster } = node;
  const { intercept } = cluster;
  let bringBack: (() => void) | undefined;
  cluster.intercept = (sent) => {
    if (sent.from !== node || sent.request.side === undefined) return intercept?.(sent);
    bringBack ??= FAULTS[fault](node);
    return "lost";
  };
  void outcomeOf(write(node));
  const others = cluster.nodes.filter((other) => other !== node);
  cluster.until("it is down", () => others.every(({ local }) => !local.view.isUp(node.id)));
  ok(bringBack !== undefined, "the write was not applied");
  return () => {
    cluster.intercept = intercept;
    bringBack();
    cluster.serving(node);
  };
}

function silentCoordinator(fault: string, write: typeof increment, [a, b, c] = formed()): void {
  const { cluster } = a;
  const bringBack = strikeAsItSends(a, fault, write);
  for (const node of [b, c]) {
    const error = errorOf(() => cluster.run(write(node)));
    same([error?.code, error?.message.includes(`node "${a.name}"`)], [UNKNOWN, true]);
  }
  b.patch("beside", ONE_MORE, ONCE);
  bringBack();
  ok(cluster.run(write(b)).isReplay);
  same(countAt(c), write === increment ? "1" : "v");
}

/** The bucket is on its way from three replicas to four, and the handover cannot end. */
function changing(properties = {}): ScriptedNode[] {
  const nodes = formed(4, properties);
  const { cluster } = nodes[0];
  cluster.intercept = ({ request }) =>
    ["repair", "ship"].includes(request.kind) ? "lost" : undefined;
  void cluster.sim.send(0, "/v1/buckets/demo", { method: "PATCH", body: `{"n":4}` });
  cluster.until("the change begins", () => nodes.every(({ local }) => local.view.isChanging));
  return nodes;
}

/** The first replica still waits for the third, when the second one takes the retry. No merge reaches the first. */
function overtaken(meanwhile: (first: ScriptedNode) => void): void {
  const [a, b, c] = formed();
  const { cluster } = a;
  cluster.intercept = ({ from, to, request }) =>
    (from === a && to === c) || (to === a && request.kind === "merge") ? "lost" : undefined;
  const first = outcomeOf(increment(a));
  cluster.pass(20);
  holdLease(b, a, "slow");
  same(retry(b), "accepted");
  meanwhile(a);
  same(cluster.run(first), UNKNOWN);
  cluster.intercept = undefined;
  same(countAt(c), "1");
}

/** The first replica is cut off with the only copy of an increment, and the others lose their claims of it. */
function forgotten([a, b, c]: ScriptedNode[], forget: () => void): void {
  const bringBack = strikeAsItSends(a, "cut");
  forget();
  for (const node of [b, c]) {
    const error = errorOf(() => a.cluster.run(increment(node)));
    same([error?.code, error?.message.includes(`node "${a.name}"`)], [UNKNOWN, true]);
  }
  bringBack();
  ok(a.cluster.run(increment(b)).isReplay);
  a.cluster.pass(5000);
  same(countAt(c), "1");
}

const kill = ({ cluster, index }: ScriptedNode): void => cluster.sim.crash(index);
const stop = (node: ScriptedNode): void => node.stop();
const machineOf = ({ cluster, index }: ScriptedNode) => cluster.sim.machines[index];

function start(node: ScriptedNode): void {
  node.cluster.sim.restart(node.index);
  node.cluster.until("it starts", () => node.isRunning);
  node.attach();
}

/** Only the second replica hears the claims of the first. */
function withOneWitness(): ScriptedNode[] {
  const [a, b, c] = formed();
  a.cluster.intercept = ({ from, to, request }) =>
    from === a && to === c && request.kind === "claim" ? "full" : undefined;
  return [a, b, c];
}

/** Restarts the node, and returns what puts its disk back to that stop, in place. */
function rollbackOf(node: ScriptedNode): () => void {
  node.stop();
  const image = machineOf(node).disk.image.copy();
  node.cluster.pass(2000);
  node.cluster.up(node);
  node.cluster.pass(2000);
  return () => {
    node.stop();
    machineOf(node).replaceDisk(image);
  };
}

/** The second replica starts and catches up, and still presumes a claim of the first. */
function expectPresumed([a, b, c]: ScriptedNode[]): void {
  a.cluster.up(b);
  a.cluster.down(a);
  same([retry(b), retry(c)], [UNKNOWN, UNKNOWN]);
}

/** `ScriptedNode.restart` would wait until a node that is cut off sees it too. */
function restartBeside(node: ScriptedNode, other: ScriptedNode, end = kill): void {
  const { cluster, id } = node;
  end(node);
  cluster.until("it is down", () => !other.local.view.isUp(id));
  start(node);
  const serves = (): boolean => [node, other].every(({ local }) => local.view.isServing(id));
  cluster.until("it serves", serves, MINUTE_MS);
}

const AIMED = Object.keys(FAULTS).flatMap((fault) => [
  [`an increment counts once after a ${fault}`, () => silentCoordinator(fault, increment)],
  [`a conditional write is stored once after a ${fault}`, () => silentCoordinator(fault, create)],
]);

/** As if the claimant had responded at the start, and had fallen silent again before it replicated its write. */
function restartConfirmed(node: ScriptedNode, other: ScriptedNode, end = stop): void {
  const { confirmSaved } = MissedClaims.prototype;
  MissedClaims.prototype.confirmSaved = function () {
    confirmSaved.call(this, []);
  };
  try {
    restartBeside(node, other, end);
  } finally {
    MissedClaims.prototype.confirmSaved = confirmSaved;
  }
}

export const CLAIM_SCENES: Record<string, () => void> = {
  ...Object.fromEntries(AIMED),
  "one replica that has the claim is enough"() {
    for (const missing of [1, 2]) {
      const nodes = formed();
      nodes[0].cluster.intercept = ({ from, to, request }) =>
        from === nodes[0] && to === nodes[missing] && request.kind === "claim" ? "full" : undefined;
      silentCoordinator("cut", increment, nodes);
    }
  },
  "an increment counts once although the other replicas restart"() {
    for (const count of [3, 5]) {
      const [a, b, c] = formed(count);
      forgotten([a, b, c], () => {
        restartBeside(b, c);
        restartBeside(c, b);
      });
    }
  },
  "an increment counts once although the only replica with its claim restarts"() {
    for (const at of [1, 2]) {
      const nodes = formed();
      const [a, restarting, other] = [nodes[0], nodes[at], nodes[3 - at]];
      a.cluster.intercept = ({ from, to, request }) =>
        from === a && to === other && request.kind === "claim" ? "full" : undefined;
      forgotten(nodes, () => {
        restartBeside(restarting, other);
        a.cluster.pass(MINUTE_MS);
      });
    }
  },
  "after a clean restart, the next stop holds up no increment"() {
    const [a, b, c] = formed();
    const { cluster } = a;
    c.restart();
    ok(cluster.sim.json(b.index, "/v1/cluster/can-stop").canStop);
    b.stop();
    for (const node of [a, c]) node.patch("k", ONE_MORE, { idempotencyKey: node.name });
    same(a.values("k"), ["2"]);
  },
  "an increment counts once although the only replica with its claim stops cleanly, twice"() {
    const [a, b, c] = withOneWitness();
    forgotten([a, b, c], () => {
      for (const _ of [1, 2]) restartConfirmed(b, c);
      c.patch("beside", ONE_MORE, ONCE);
    });
  },
  "a clean stop keeps the presumption of a crash"() {
    const [a, b, c] = withOneWitness();
    forgotten([a, b, c], () => {
      restartBeside(b, c);
      restartConfirmed(b, c);
    });
  },
  "a clean stop keeps the presumption of an eviction"() {
    const [a, b, c] = withOneWitness();
    forgotten([a, b, c], () => {
      for (let at = 0; at < CLAIMED_WRITES_MAX; at++) b.local.cluster.claims.begin(utf8(`${at}`));
      restartConfirmed(b, c);
    });
  },
  "saved claims are void after a generation that crashes, or stops without saving as 0.12.0 does"() {
    const stopWithoutSaving = (node: ScriptedNode): void => {
      node.local.cluster.claims.close = () => undefined;
      node.stop();
    };
    for (const end of [kill, stopWithoutSaving]) {
      const [a, b, c] = withOneWitness();
      b.restart();
      forgotten([a, b, c], () => restartConfirmed(b, c, end));
    }
  },
  "saved claims are void in a copy"() {
    const [a, b, c] = formed();
    b.stop();
    const image = Object.assign(machineOf(b).disk.image.copy(), { identity: "elsewhere" });
    machineOf(b).replaceDisk(image);
    expectPresumed([a, b, c]);
  },
  "saved claims are void after a rollback in place"() {
    const [a, b, c] = formed();
    rollbackOf(b)();
    expectPresumed([a, b, c]);
  },
  "saved claims count only when the other nodes have ruled out a rollback"() {
    const [a, b, c] = withOneWitness();
    const { cluster } = a;
    const rollBack = rollbackOf(b);
    strikeAsItSends(a, "cut");
    const { intercept } = cluster;
    cluster.intercept = (sent) => (sent.request.kind === "hints-held" ? "lost" : intercept(sent));
    rollBack();
    start(b);
    cluster.until("it is back", () => c.local.view.isUp(b.id));
    same(retry(c), UNKNOWN);
  },
  "saved claims do not cover the only node that has met a lost generation"() {
    const [a, b, c] = formed();
    const { cluster } = a;
    b.stop();
    const image = machineOf(b).disk.image.copy();
    c.stop();
    const startAll = (...nodes: ScriptedNode[]): void => {
      nodes.forEach(start);
      const serve = (): boolean => nodes.every(({ id, local }) => local.view.isServing(id));
      cluster.until("they serve", serve, MINUTE_MS);
    };
    startAll(b);
    a.patch("beside", ONE_MORE, { idempotencyKey: "beside", isFirstAttempt: true });
    cluster.down(a);
    b.stop();
    machineOf(b).replaceDisk(image);
    startAll(b, c);
    const outcomeAt = (node: ScriptedNode) =>
      codeOf(() => node.patch("beside", ONE_MORE, { idempotencyKey: "beside" }));
    same([b, c].map(outcomeAt), [UNKNOWN, UNKNOWN]);
  },
  "a node hears no claim that it cannot save"() {
    const [a, b] = formed();
    const { claims } = b.local.cluster;
    b.stop();
    same(
      codeOf(() => claims.hear(utf8("late"), a.id)),
      "shutting-down",
    );
  },
  "an increment counts once although its claims are evicted"() {
    const [a, b, c] = formed();
    forgotten([a, b, c], () => {
      for (const { local } of [b, c])
        for (let at = 0; at < CLAIMED_WRITES_MAX; at++) local.cluster.claims.begin(utf8(`${at}`));
    });
  },
  "an increment counts once although its coordinator's disk takes it back"() {
    const [a, b, c] = formed();
    const { cluster } = a;
    // Only the second replica gets the write.
    cluster.intercept = ({ to, request }) =>
      to === c && request.kind === "merge" ? "full" : undefined;
    a.disk.faults.quotaBytes = 1;
    same(retry(a), UNKNOWN);
    same([a.stored("k").length, b.stored("k").length], [0, 1]);
    cluster.down(b);
    a.disk.faults.quotaBytes = Infinity;
    cluster.pass(10_000);
    cluster.intercept = undefined;
    same(retry(a), UNKNOWN);
    cluster.up(b);
    same([retry(a), countAt(c)], ["accepted", "1"]);
  },
  "a retry waits for a coordinator that a layout change has passed over"() {
    const cluster = new ScriptedCluster(5, { flags: { passOverAfterMs: "2s" } });
    const [a, b, c, d, e] = cluster.walk("k");
    for (const node of cluster.nodes) node.patch(`other-${node.name}`, ONE_MORE, { level: "ALL" });
    cluster.intercept = ({ from, to, request }) =>
      from === a && to === c && request.kind === "claim" ? "full" : undefined;
    strikeAsItSends(a, "cut");
    // The only replica with the claim leaves.
    void new SimOperator(cluster.sim).leave(b.index);
    const hasMoved = ({ local: { view } }: ScriptedNode): boolean =>
      !view.isChanging && !view.planned.has(b.id);
    cluster.until("the change ends", () => [c, d, e].every(hasMoved), MINUTE_MS);
    same([retry(c), retry(d)], [UNKNOWN, UNKNOWN]);
    cluster.pass(IDEMPOTENCY_WINDOW_MS);
    c.patch("k", ONE_MORE, { idempotencyKey: "later" });
  },
  "a restart beside a dead node holds up no first attempt, and the others for ten minutes"() {
    const [a, b, c, d] = formed(5);
    const { cluster } = a;
    cluster.down(a);
    same(retry(b), "accepted");
    restartBeside(c, b);
    const startMs = cluster.nowMs;
    const outcomeAt = (node: ScriptedNode, idempotencyKey: string, isFirstAttempt = false) =>
      codeOf(() => node.patch("k", ONE_MORE, { idempotencyKey, isFirstAttempt }));
    for (const node of [b, c, d]) same(outcomeAt(node, node.name, true), "accepted");
    same([retry(d), outcomeAt(d, ""), outcomeAt(d, "held")], ["accepted", "accepted", UNKNOWN]);
    // The next coordinator gets the mark, if the first one refuses the write.
    holdLease(b, b, "slow");
    same(outcomeAt(d, "passed on", true), "accepted");
    cluster.pass(startMs + IDEMPOTENCY_WINDOW_MS - MINUTE_MS - cluster.nowMs);
    same(outcomeAt(d, "held"), UNKNOWN);
    cluster.pass(MINUTE_MS);
    same([outcomeAt(d, "held"), b.values("k")], ["accepted", ["7"]]);
    cluster.down(b);
    restartBeside(c, d);
    same(outcomeAt(d, "through fallback nodes", true), "accepted");
  },
  "a retry asks a claimant that stands aside"() {
    const [a, b] = formed();
    const { cluster } = a;
    cluster.intercept = ({ request }) => (request.side === undefined ? undefined : "full");
    same(cluster.run(outcomeOf(create(a))), UNKNOWN);
    cluster.intercept = undefined;
    holdLease(b, a, "far");
    ok(cluster.run(create(b)).isReplay);
    cluster.sent.length = 0;
    b.patch("beside", ONE_MORE, ONCE);
    same(cluster.countSent("claim", a), 0);
  },
  "an attempt that its retry has overtaken gets no version": () => overtaken(() => undefined),
  "a second attempt at the same node does not revive the first": () =>
    overtaken((a) => {
      const { cluster } = a;
      const { intercept } = cluster;
      cluster.intercept = (sent) => (sent.request.kind === "claim" ? "lost" : intercept(sent));
      void outcomeOf(increment(a));
    }),
  "two attempts that cancel each other both fail, and the next one succeeds"() {
    const [a, b, c] = formed();
    const { cluster } = a;
    holdLease(b, a, "slow");
    holdLease(b, c, "slow");
    cluster.intercept = ({ to, request }) =>
      request.kind === "claim" ? (to === c ? 40 : 10) : undefined;
    const both = Promise.all([a, b].map((node) => outcomeOf(increment(node))));
    same(cluster.run(both), [UNKNOWN, UNKNOWN]);
    same([retry(b), retry(a), countAt(c)], ["accepted", "accepted", "1"]);
  },
  "a dead coordinator holds up one key for ten minutes"() {
    const [a, b, c] = formed();
    const { cluster } = a;
    const startMs = cluster.nowMs;
    strikeAsItSends(a, "kill", create);
    const outcome = (): string => cluster.run(outcomeOf(create(c)));
    b.delete("k", { idempotencyKey: "another", condition: CREATE.condition });
    cluster.pass(startMs + IDEMPOTENCY_WINDOW_MS - MINUTE_MS / 2 - cluster.nowMs);
    same(outcome(), UNKNOWN);
    cluster.pass(MINUTE_MS);
    same(outcome(), "accepted");
  },
  "a request that has waited in a node for ten minutes is refused"() {
    const [a, b, c] = formed();
    const { cluster } = a;
    const { sim } = cluster;
    const headers = { "Idempotency-Key": ONCE.idempotencyKey };
    const init = { method: "PATCH", body: JSON.stringify(ONE_MORE), headers };
    const pauseMs = IDEMPOTENCY_WINDOW_MS + MINUTE_MS / 2;
    sim.machines[a.index].pause(pauseMs);
    // The node reads it a moment after it has woken up.
    const request = new Request("http://localhost/v1/kv/demo/k", init);
    const late = sim.ask(a.index, request, async ({ status }) => status, pauseMs + WAKING_MS / 2);
    cluster.until("it is down", () => !b.local.view.isUp(a.id));
    same(retry(b), "accepted");
    same(cluster.run(late, 2 * pauseMs), 503);
    cluster.pass(WAKING_MS);
    a.patch("beside", ONE_MORE, ONCE);
    same(countAt(c), "1");
  },
  "a member that was removed holds up no retry"() {
    const [a, b] = formed(4);
    const { cluster } = a;
    strikeAsItSends(a, "kill");
    same(retry(b), UNKNOWN);
    cluster.sim.goes(a.index);
    ok(cluster.run(new SimOperator(cluster.sim).remove(a.index)));
    cluster.until("the change ends", () => cluster.sim.isOneLayout());
    same([retry(b), countAt(b)], ["accepted", "1"]);
  },
  "an increment counts once after a cut during a layout change": () =>
    silentCoordinator("cut", increment, changing()),
  "a claim needs a majority in each active layout"() {
    const [a, b, c, d] = changing({ strict: true });
    const { cluster } = a;
    const { intercept, minted } = cluster;
    const loseAt = (...nodes: ScriptedNode[]): void => {
      cluster.intercept = (sent) =>
        sent.request.kind === "claim" && nodes.includes(sent.to) ? "full" : intercept(sent);
    };
    for (const node of [b, c]) holdLease(a, node, "slow");
    loseAt(a, c, d);
    same([retry(a), cluster.minted], ["unavailable", minted]);
    loseAt(c);
    a.patch("k", ONE_MORE, { idempotencyKey: "next" });
    same(cluster.minted, minted + 1);
  },
  "a stored write leaves no claim, and a refused one does"() {
    const nodes = formed(4);
    const [a, , c] = nodes;
    const { cluster } = a;
    const sizes = (): number[] => {
      cluster.pass(200);
      return nodes.filter((node) => node.isRunning).map(({ local }) => local.cluster.claims.size);
    };
    // The claim reaches the third replica after the write.
    cluster.intercept = every("claim", cluster.sim.config.replicaTimeoutMs + 100, c);
    cluster.run(create(a));
    cluster.intercept = undefined;
    same(sizes(), [0, 0, 0, 0]);
    cluster.down(c);
    a.put("k", "w", { idempotencyKey: "hinted", condition: { kind: "if-match", etags: "*" } });
    same(sizes(), [0, 0, 0]);
    const refused = codeOf(() => a.put("k", "v", { ...CREATE, idempotencyKey: "refused" }));
    same([refused, sizes()], ["precondition-failed", [1, 1, 1]]);
  },
};

export const NAMED_SCENES: Scenes = {
  claims: scenariosOf(Object.entries(CLAIM_SCENES)),
};

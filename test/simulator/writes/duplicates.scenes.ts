/**
 * A key with one writer shows no siblings after the failure of one replica (docs/internals/decisions/writes.md#duplicates).
 * Each scenario returns what is wrong, "" for nothing.
 */
import { Prng } from "../../../src/base/prng.ts";
import { History } from "../../../src/checkers/history.ts";
import { checkSoleWriters, SOLE_WRITER } from "../../../src/checkers/sole-writer.ts";
import { IDEMPOTENCY_WINDOW_MS } from "../../../src/cluster/local/replica/idempotency.ts";
import { STEADY_AFTER_MS } from "../../../src/cluster/local/node/steadiness.ts";
import { PeerError } from "../../../src/cluster/peers/peer-messages.ts";
import { ClientRun } from "../../../src/simulator/clients.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { readAll, storyOf } from "../../../src/simulator/run-parts.ts";
import { BUCKETS, drawSoleWriter } from "../../../src/simulator/workload.ts";
import type { Scenes } from "../../planted/scenes.ts";
import { DELETE, KEYED, Key, ONE, PATH, contextOf, dropAt, put, unless } from "./one-key.ts";

/** A write that may not be repeated gets HTTP 504 on the link to a dead node. */
const DETECTION_MS = 30_000;

/** The calls that follow a write, and the value that they leave. */
const REPLACEMENTS = {
  "a blind put": [(key) => key.ask(key.c, put("new")), "new"],
  "a put with its context": [(key, stored) => key.ask(key.c, put("new", contextOf(stored))), "new"],
  "a conditional put": [
    (key) => {
      key.cluster.world.run(DETECTION_MS);
      const { status, headers } = key.ask(key.c);
      const condition =
        status === 404 ? { "If-None-Match": "*" } : { "If-Match": headers.get("ETag") };
      key.ask(key.c, put("new", condition));
    },
    "new",
  ],
  "a delete": [(key) => key.ask(key.c, DELETE), "absent"],
  "a Redis SET": [
    (key) => key.ask(key.c, { method: "POST", body: `["SET","k","new"]` }, "/redis/b"),
    "new",
  ],
  "a delete and then updates": [
    (key) => {
      key.cluster.world.run(DETECTION_MS);
      key.ask(key.c, DELETE);
      for (const node of [key.b, key.c])
        key.ask(node, { method: "PATCH", body: `{"increment":1}` });
    },
    "2",
  ],
  "many retries": [
    (key) => {
      for (let at = 1; at <= 40; at++) key.ask(key.c, put(`${at}`, { "Idempotency-Key": `${at}` }));
    },
    "40",
  ],
};

const DOUBLED = {
  "a forwarded put": put("twice"),
  "a retried put": put("twice", KEYED),
  "a forwarded delete": DELETE,
  "a retried delete": { ...DELETE, headers: KEYED },
};

function replacements(): [string, (seed: number) => string][] {
  return Object.entries(DOUBLED).flatMap(([first, init]) =>
    Object.entries(REPLACEMENTS).map(([next, [replace, wanted]]) => [
      `both versions of ${first} go with ${next}`,
      (seed: number) => {
        const key = new Key(seed);
        replace(key, key.storeTwice(init));
        return key.expect(wanted);
      },
    ]),
  );
}

function unreplaced(seed: number): string {
  const key = new Key(seed);
  key.storeTwice(put("twice"));
  return key.expect("twice");
}

/** The returning node has heard nothing, so its write has an earlier timestamp than both versions. */
function equalValueOfSlowClock(seed: number): string {
  const key = new Key(seed);
  const { cluster, a, c } = key;
  cluster.machines[a].clock.step(-5000);
  key.storeTwice(put("twice", KEYED));
  key.ask(c, put("new"));
  return writeAlone(key, put("twice", { ...ONE, "Idempotency-Key": "other" }));
}

function reusedKey(seed: number): string {
  const key = new Key(seed);
  key.storeTwice(put("twice", KEYED));
  key.ask(key.c, put("new"));
  key.cluster.world.run(IDEMPOTENCY_WINDOW_MS + 10_000);
  return writeAlone(key, put("twice", { ...ONE, ...KEYED }));
}

/** The first replica returns behind a network partition, and acknowledges another write. */
function writeAlone(key: Key, init: RequestInit): string {
  const { cluster, a } = key;
  const heal = cluster.cutOff([a]);
  cluster.restart(a);
  const isStored = () => cluster.isStarted(a) && cluster.request(a, PATH, init).status === 204;
  cluster.waitFor("the isolated node takes a write", isStored, 120_000);
  heal();
  return key.expect("new and twice");
}

/** The other two replicas acknowledge a write that has not reached `late` yet. */
function missedBy(key: Key, late: number, coordinator: number): void {
  const { id } = key.local(late);
  const resume = dropAt(key.cluster, coordinator, "merge", (to) => to === id);
  const { clock, cluster } = key.local(coordinator);
  if (late === key.a) cluster.aside.set(id, { untilMs: clock.monoMs() + 50 });
  key.ask(coordinator, put("missed", contextOf(key.ask(coordinator))));
  resume();
}

/** A second round would drop the missed value too, but a reader could see the sibling before. */
function replaceAtOnce(key: Key, node: number, init: RequestInit, wanted: string): string {
  const calls = key.recordCalls();
  key.ask(node, init);
  const hadSibling = calls.some(({ reply }) => reply.holdsUnseen);
  return key.expect(wanted) || unless(!hadSibling, { hadSibling });
}

function nextCoordinator(seed: number): string {
  const key = new Key(seed);
  const { cluster, a, b } = key;
  missedBy(key, b, a);
  cluster.crash(a);
  cluster.world.run(10);
  return replaceAtOnce(key, b, put("new"), "new");
}

function returningCoordinator(seed: number): string {
  const key = new Key(seed);
  const { cluster, a, b } = key;
  const pauseMs = key.prng.between(400, 800);
  cluster.machines[a].pause(pauseMs);
  missedBy(key, a, b);
  cluster.world.run(pauseMs);
  return replaceAtOnce(key, a, put("new"), "new");
}

function reopenedLinks(seed: number): string {
  const wrongAfter = (init: RequestInit, wanted: string): string => {
    const key = new Key(seed);
    const { cluster, a, b } = key;
    cluster.machines[a].pause(400);
    missedBy(key, a, b);
    cluster.world.run(400);
    const { id, peers, clock } = key.local(a);
    const send = peers.send.bind(peers);
    let isBroken = true;
    peers.send = (to, request, timeoutMs, priority, waiter) =>
      isBroken
        ? clock.after(0, () => waiter.reject(new PeerError("not-sent", "unreachable", id)))
        : send(to, request, timeoutMs, priority, waiter);
    cluster.after(80, () => (isBroken = false));
    return replaceAtOnce(key, a, init, wanted);
  };
  return wrongAfter(put("new"), "new") || wrongAfter(DELETE, "absent");
}

/** No replica responds to the read, but the second one takes the write. */
function failedRead(seed: number): string {
  const key = new Key(seed);
  const { cluster, a } = key;
  cluster.machines[a].pause(400);
  cluster.world.run(401);
  let readCount = 0;
  const resume = dropAt(key.cluster, a, "read", () => ++readCount > 0);
  const { status } = cluster.request(a, PATH, put("new", { "X-Consistency": "sloppy=?0" }));
  resume();
  return unless(status === 204 && readCount > 0, { status, readCount }) || key.expect("new");
}

function readsOfBlindPuts(seed: number): string {
  const readsOf = (properties: object, headers: object, isPaused: boolean): number => {
    const key = new Key(seed, {}, properties);
    const { cluster, a } = key;
    if (isPaused) cluster.machines[a].pause(400);
    cluster.world.run(401);
    let count = 0;
    dropAt(key.cluster, a, "read", () => ++count < 0);
    key.ask(a, put("new", headers));
    return Math.sign(count);
  };
  const reads = [
    readsOf({}, {}, true),
    readsOf({}, {}, false),
    readsOf({}, ONE, true),
    readsOf({ conflicts: "lww" }, {}, true),
    readsOf({ blindPut: "sibling" }, {}, true),
  ];
  return unless(reads.join() === "1,0,0,0,0", { reads });
}

const FAULTS = {
  pause: async (cluster, node, forMs) => {
    cluster.machines[node].pause(forMs);
    await cluster.sleep(forMs);
  },
  kill: async (cluster, node, forMs) => {
    cluster.crash(node);
    await cluster.sleep(forMs);
    cluster.restart(node);
  },
  restart: async (cluster, node, forMs) => {
    await cluster.stop(node);
    await cluster.sleep(forMs);
    cluster.restart(node);
  },
  "kill before sending": async (cluster, node, forMs) => {
    dropAt(cluster, node, "merge");
    await cluster.sleep(100);
    await FAULTS.kill(cluster, node, forMs);
  },
  "pause before sending": async (cluster, node, forMs) => {
    const resume = dropAt(cluster, node, "merge");
    await cluster.sleep(100);
    resume();
    await FAULTS.pause(cluster, node, forMs);
  },
  "silence and kill": async (cluster, node, forMs) => {
    const heal = cluster.cutOff([node]);
    await cluster.sleep(200);
    cluster.crash(node);
    heal();
    await cluster.sleep(forMs);
    cluster.restart(node);
  },
  "silence and pause": async (cluster, node, forMs) => {
    const heal = cluster.cutOff([node]);
    await cluster.sleep(100);
    cluster.machines[node].pause(forMs);
    await cluster.sleep(forMs - 1);
    heal();
  },
};

/** Many writers, and one fault of one node. */
function busyWriters(seed: number): string {
  const prng = new Prng(`busy writers/${seed}`);
  const nodes = prng.pick([3, 3, 5]);
  const cluster = new SimCluster(`busy writers/${seed}`, {
    nodes,
    flags: { preset: "lan" },
  }).form();
  cluster.world.run(2 * STEADY_AFTER_MS);
  const [name, fault] = prng.pick(Object.entries(FAULTS));
  const forMs = prng.pick([400, 2000, 2000, 6000]);
  const durationMs = forMs + 3000;
  const history = new History();
  const shared = {
    world: cluster,
    history,
    buckets: BUCKETS,
    waits: [],
    wasDisturbed: () => false,
  };
  const writers = Array.from({ length: 8 }, (_, at) => {
    const plan = drawSoleWriter(prng.fork(`${at}`), `${SOLE_WRITER}${at}`, durationMs);
    return new ClientRun({ ...shared, plan, untilMs: cluster.nowMs + durationMs }).run();
  });
  const faulty = cluster.sleep(300).then(() => fault(cluster, prng.below(nodes), forMs));
  cluster.world.runUntil(Promise.all([...writers, faulty]));
  cluster.quiesce();
  readAll(cluster, history);
  const violations = checkSoleWriters(history, { wasWidespread: () => false });
  return violations.length === 0
    ? ""
    : `${name} for ${forMs} ms: ${storyOf(violations, history, "")}`;
}

export const DUPLICATE_SCENARIOS: Readonly<Record<string, (seed: number) => string>> = {
  ...Object.fromEntries(replacements()),
  "a write that was stored twice is read once": unreplaced,
  "an equal value of a node whose clock is behind stays": equalValueOfSlowClock,
  "a later write with the same Idempotency-Key and body stays": reusedKey,
  "a blind put at the next replica replaces the value that it has missed": nextCoordinator,
  "a blind put at a replica that was paused replaces the value that it has missed":
    returningCoordinator,
  "a blind write waits for the links of its read": reopenedLinks,
  "a blind put goes on if its read fails": failedRead,
  "a blind put reads only where that can spare a sibling": readsOfBlindPuts,
  "busy writers get no siblings from one fault": busyWriters,
};

export const NAMED_SCENES: Scenes = { duplicates: DUPLICATE_SCENARIOS };

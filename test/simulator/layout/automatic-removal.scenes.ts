/**
 * Clusters with `remove-dead-after`. The seed draws a scenario's victims and times. Each scenario says
 * which members must be removed at which point, and ends with three replicas of every acknowledged key.
 */
import { Prng } from "../../../src/base/prng.ts";
import type { FindingsReport } from "../../../src/administration/findings.ts";
import { SimCluster, type SimClusterOptions } from "../../../src/simulator/cluster.ts";
import type { Heard } from "../../../src/simulator/clients.ts";
import { checkCutOffHost } from "../../../src/simulator/cut-off-host.ts";
import { SimOperator } from "../../../src/simulator/operator.ts";
import { fileClass } from "../../../src/simulator/happenings.ts";
import { expectStatus } from "../../support/outage-cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";

const AFTER_MS = 10_000;
/** Within this time all nodes notice a fault. */
const NOTICE_MS = 4000;
const OVERDUE_MS = AFTER_MS + NOTICE_MS + 2000;
const WAIT_MS_MAX = 90_000;
const DAY_MS = 86_400_000;
const KEYS_PER_ROUND = 16;
const CLUSTER_KEY = new Uint8Array(32).fill(7);

class RemovalRun {
  readonly cluster: SimCluster;
  readonly prng: Prng;
  readonly victim: number;
  /** The other nodes in the order of the layout, so the first one proposes. */
  readonly others: readonly [number, number, ...number[]];
  readonly audited: string[] = [];
  readonly #ids: readonly string[];
  readonly #keys: string[] = [];
  /** The members that should be removed by now. */
  #expected: readonly number[] = [];

  constructor(seed: number, options: SimClusterOptions) {
    this.prng = new Prng(`removal/${seed}`);
    const cluster = new SimCluster(`removal/${seed}`, {
      ...options,
      ...(this.prng.pick([true, false]) && { key: CLUSTER_KEY }),
      flags: { removeDeadAfterMs: `${AFTER_MS}ms`, ...options.flags },
      ports: (machine) => ({
        auditSink: (_, { who, act }) => void this.audited.push(`${who}: ${act}`),
        ...options.ports?.(machine),
      }),
    }).form();
    this.cluster = cluster;
    this.#ids = cluster.present.map((node) => cluster.clusterOf(node).local.id);
    this.victim = this.prng.pick(cluster.present);
    const order = cluster.clusterOf(0).view.layout.members.map(({ id }) => this.#ids.indexOf(id));
    const [first, second, ...rest] = order.filter((node) => node !== this.victim);
    this.others = [first!, second!, ...rest];
    // At a quorum, a coordinator that loses its power may lack its own last write until anti-entropy runs.
    this.write(this.victim, "ALL");
  }

  write(via: number, level = "QUORUM"): void {
    const headers = { "X-Consistency": level };
    for (let count = 0; count < KEYS_PER_ROUND; count++) {
      const key = `k${this.#keys.length}`;
      const answer = this.cluster.request(via, `/v1/kv/app/${key}`, {
        method: "PUT",
        headers,
        body: key,
      });
      expectStatus(answer, 204, `PUT ${key}`);
      this.#keys.push(key);
    }
  }

  send(method: string, path: string, body: object): void {
    const init = { method, body: JSON.stringify(body) };
    expectStatus(this.cluster.request(this.others[0], path, init), 200, path);
    this.cluster.world.run(1000);
  }

  /** The members that any running node takes for removed. */
  removed(): string {
    const { cluster } = this;
    const running = cluster.present.filter((node) => cluster.isStarted(node));
    const isRemoved = (id: string): boolean =>
      running.some((node) => cluster.clusterOf(node).layouts.isRemoved(id));
    return this.#ids.flatMap((id, node) => (isRemoved(id) ? [node] : [])).join();
  }

  keepsAll(forMs: number): void {
    this.cluster.world.run(forMs);
    const [found, wanted] = [this.removed(), this.#expected.join()];
    this.expect(found === wanted, `the removed indexes are [${wanted}], not [${found}]`);
  }

  removes(nodes: readonly number[]): void {
    const before = this.#expected.join();
    this.cluster.waitFor("a removal", () => this.removed() !== before, WAIT_MS_MAX);
    for (const node of nodes) this.cluster.goes(node);
    this.#expected = [...this.#expected, ...nodes].sort((a, b) => a - b);
    this.ends();
  }

  finds(code: string, text: string, via = this.others[0]): void {
    const { findings } = this.cluster.json<FindingsReport>(via, "/v1/cluster/findings");
    const isFound = findings.some((one) => one.code === code && one.message.includes(text));
    this.expect(isFound, `${code} says "${text}" in ${JSON.stringify(findings)}`);
  }

  /** The victim dies, and stays a member for this reason. */
  isBlocked(reason: string): void {
    this.cluster.powerLoss(this.victim);
    this.keepsAll(OVERDUE_MS);
    this.finds("removal-blocked", reason);
  }

  returns(): void {
    this.cluster.restart(this.victim);
    this.ends();
  }

  /** Calls `strike` when `node` has just got its n-th message of a vote. */
  atVote(node: number, nth: number, strike: () => void): void {
    const { cluster } = this;
    const reached = Promise.withResolvers<void>();
    let count = 0;
    cluster.onHappening = ({ index, event }) => {
      if (index === node && event === "exchange propose" && ++count === nth)
        cluster.after(0, () => reached.resolve(strike()));
    };
    cluster.world.runUntil(reached.promise, WAIT_MS_MAX);
  }

  ends(): void {
    const { cluster } = this;
    cluster.quiesce(WAIT_MS_MAX);
    this.keepsAll(0);
    const via = cluster.present[0]!;
    for (const key of this.#keys) {
      const holders = cluster.explain(via, "app", key).owners.filter(({ dots }) => dots.length > 0);
      this.expect(holders.length === 3, `${key} has three replicas`);
      this.expect(cluster.request(via, `/v1/kv/app/${key}`).text === key, `${key} has its value`);
    }
  }

  expect(isSo: boolean, what: string): void {
    if (!isSo) throw this.cluster.broken(`want that ${what}`);
  }
}

function deadHost(run: RemovalRun): void {
  const { cluster, victim } = run;
  const host = cluster.present.filter((node) => node >> 1 === victim >> 1);
  const via = run.others.find((node) => !host.includes(node))!;
  for (const node of host) cluster.powerLoss(node);
  run.keepsAll(AFTER_MS - 500);
  run.finds("removal-pending", cluster.names[victim]!, via);
  run.write(via);
  run.removes(host);
  const acts = host.map((node) => `remove-dead-after: remove ${cluster.names[node]}`);
  run.expect(run.audited.join() === acts.join(), `the audit has ${acts}, not ${run.audited}`);
  // The report outlives a restart of every node, and the member that has led the vote.
  for (const node of cluster.present) cluster.crash(node);
  for (const node of cluster.present) if (node !== via) cluster.restart(node);
  cluster.world.run(NOTICE_MS);
  const asked = cluster.present.find((node) => node !== via)!;
  run.finds("removed-automatically", "were removed automatically", asked);
}

function oneCutOff(run: RemovalRun): void {
  const { cluster, victim } = run;
  const { image } = cluster.machines[victim]!.disk;
  cluster.world.runUntil(cluster.node(victim).inside.store.flush());
  const heal = cluster.cutOff([victim]);
  run.keepsAll(AFTER_MS);
  run.removes([victim]);
  const { local } = cluster.clusterOf(victim);
  const keys = cluster.world.runUntil(local.data.status()).keys;
  const partitions = local.view.held(3);
  let kept = Promise.resolve(-1);
  local.events.gone.on(() => void (kept = local.data.keyCount.in([...partitions])));
  heal();
  cluster.waitFor("the removed node exits", () => !cluster.isUp(victim), WAIT_MS_MAX);
  const isKept = keys > 0 && cluster.world.runUntil(kept) === keys;
  const hasTables = [...image.visible.keys()].some((path) => fileClass(path) === "table");
  run.expect(isKept && hasTables, "the removed node keeps its data");
  run.ends();
}

/** The two share a rack, so every partition keeps its majority without them. */
function twoCutOff(run: RemovalRun): void {
  const { cluster, prng } = run;
  const rack = prng.pick([0, 1, 2, 3]);
  cluster.cutOff([rack, rack + 4]);
  run.keepsAll(OVERDUE_MS);
  run.finds("removal-blocked", "more than one host", (rack + 1) % 4);
  cluster.heal();
  cluster.cutOff([rack]);
  run.keepsAll(AFTER_MS - NOTICE_MS);
  cluster.heal();
  run.ends();
}

function powerCut(run: RemovalRun): void {
  const { cluster, victim, others, prng } = run;
  cluster.powerLoss(victim);
  run.keepsAll(prng.between(0, AFTER_MS));
  for (const node of others) cluster.powerLoss(node);
  cluster.world.run(10 * AFTER_MS);
  for (const node of others) cluster.restart(node);
  run.keepsAll(AFTER_MS - 2000);
  run.returns();
}

function allPaused(run: RemovalRun): void {
  const { cluster, victim, others } = run;
  cluster.powerLoss(victim);
  run.keepsAll(NOTICE_MS);
  for (const node of others) cluster.machines[node]!.pause(AFTER_MS);
  run.keepsAll(2 * AFTER_MS - 2000);
  run.returns();
}

function fastClock(run: RemovalRun): void {
  const { cluster, victim, others } = run;
  cluster.powerLoss(victim);
  run.keepsAll(NOTICE_MS);
  const { clock } = cluster.machines[others[0]]!;
  clock.setDrift(1_000_000);
  run.keepsAll(NOTICE_MS);
  clock.setDrift(0);
  run.keepsAll(AFTER_MS - 2 * NOTICE_MS);
  run.removes([victim]);
}

function wrongClock(run: RemovalRun): void {
  const { clock } = run.cluster.machines[run.victim]!;
  const stepMs = run.prng.pick([DAY_MS, -DAY_MS]);
  clock.step(stepMs);
  run.keepsAll(OVERDUE_MS);
  run.finds("removal-blocked", "still responds");
  // The old links have stayed open, but new ones are refused.
  run.cluster.crash(run.victim);
  run.keepsAll(run.prng.between(1000, NOTICE_MS));
  run.cluster.restart(run.victim);
  run.keepsAll(OVERDUE_MS);
  run.finds("removal-blocked", "still responds");
  run.cluster.machines[run.victim]!.clock.step(-stepMs);
  run.ends();
}

function fewReplicas(run: RemovalRun): void {
  const n = run.prng.pick([1, 2]);
  run.send("PUT", "/v1/buckets/few", { n });
  run.cluster.quiesce();
  run.isBlocked(`n = ${n} lack a majority`);
  run.returns();
}

function fullDisk(run: RemovalRun): void {
  const disks = run.others.map((node) => run.cluster.machines[node]!.disk);
  const init = { method: "PUT", body: run.prng.bytes(100_000) };
  for (let count = 0; count < 8; count++)
    expectStatus(run.cluster.request(0, `/v1/kv/big/k${count}`, init), 204, "a large PUT");
  run.keepsAll(6000);
  for (const { faults, image } of disks) faults.quotaBytes = image.usedBytes() + 200_000;
  run.isBlocked("lacks the disk space");
  for (const { faults } of disks) faults.quotaBytes = 2 ** 40;
  run.removes([run.victim]);
}

function stagedChange(run: RemovalRun): void {
  run.send("PUT", "/v1/buckets/cache", { n: 1, cache: { bytesMax: "1MiB" } });
  run.cluster.quiesce();
  run.send("POST", "/v1/cluster/layout/stage", { changes: [{ id: "n1", weight: 2 }] });
  run.isBlocked("are staged");
  run.send("POST", "/v1/cluster/layout/revert", {});
  run.removes([run.victim]);
}

function oneWithoutSetting(run: RemovalRun): void {
  const { cluster, others } = run;
  cluster.crash(others[1]);
  cluster.restart(others[1], { removeDeadAfterMs: "0" });
  cluster.quiesce();
  run.finds("removal-setting-missing", cluster.names[others[1]]!);
  run.isBlocked("runs without");
  run.returns();
}

/** The victim comes back while the proposer waits for a promise. */
function returnDuringVote(run: RemovalRun): void {
  const { cluster, victim, others } = run;
  cluster.powerLoss(victim);
  run.atVote(others[1], 1, () => {
    cluster.machines[others[1]]!.pause(800);
    cluster.restart(victim);
  });
  run.keepsAll(AFTER_MS);
  run.ends();
}

function interruptedVote(run: RemovalRun): void {
  const { cluster, victim, others } = run;
  cluster.powerLoss(victim);
  run.atVote(others[1], 2, () => cluster.powerLoss(others[0]));
  cluster.mayEnd.add(victim);
  cluster.restart(victim);
  run.keepsAll(100);
  cluster.restart(others[0]);
  run.removes([victim]);
}

/** Each victim leads strong keys when it dies, and the others hold hints for it when it is removed. */
function oneAfterAnother(run: RemovalRun): void {
  const { cluster, others } = run;
  const [via] = others;
  run.send("PUT", "/v1/buckets/strong", { strong: true });
  let round = 0;
  const advanceStrongKeys = (): void => {
    for (let at = 0; at < KEYS_PER_ROUND; at++) {
      const path = `/v1/kv/strong/k${at}`;
      run.expect(
        round === 0 || cluster.request(via, path).text === `${round}`,
        `${path} is ${round}`,
      );
      expectStatus(cluster.request(via, path, { method: "PUT", body: `${round + 1}` }), 204, path);
    }
    round++;
  };
  advanceStrongKeys();
  for (const node of others.slice(1, 3)) {
    cluster.powerLoss(node);
    run.keepsAll(NOTICE_MS);
    run.write(via);
    run.expect(cluster.hintsAt(via).length > 0, "hints wait for the dead node");
    if (run.prng.chance(0.5)) advanceStrongKeys();
    run.removes([node]);
    advanceStrongKeys();
  }
  run.isBlocked("too few nodes");
  advanceStrongKeys();
  run.returns();
}

function lastOfRack(run: RemovalRun): void {
  run.cluster.powerLoss(2);
  run.keepsAll(OVERDUE_MS);
  run.finds("removal-blocked", "fewer racks", 0);
  run.cluster.restart(2);
  run.ends();
}

/** The host restarts halfway, and knows only its own nodes then. */
function clientsOfCutOffHost(run: RemovalRun): void {
  const { cluster, victim } = run;
  const [lost] = checkCutOffHost(cluster, [victim], (sinceMs, host) => {
    for (const node of host)
      if (sinceMs === 7000) cluster.crash(node);
      else if (sinceMs === 7500) cluster.restart(node);
  });
  run.expect(lost === undefined, `no write is lost: ${lost?.message}`);
  run.expect(run.removed() !== "", "the host is removed");
}

/** Returns the status of a write through the victim, once its host has been cut off for a while. */
function writeBehindPartition(run: RemovalRun, bucket = "app"): number {
  const { cluster, victim } = run;
  cluster.cutOff(cluster.onHostOf(victim));
  run.keepsAll(7000);
  const init = { method: "PUT", body: "v", headers: { "X-Consistency": "ONE" } };
  return cluster.request(victim, `/v1/kv/${bucket}/parted`, init).status;
}

function refusesUntilBack(run: RemovalRun): void {
  const { cluster, victim } = run;
  run.send("PUT", "/v1/buckets/cache", { cache: { bytesMax: "1MiB" } });
  run.expect(writeBehindPartition(run) === 503, "the write is refused");
  const statusOf = (method: string, path: string, body?: string): number =>
    cluster.request(victim, `/v1/${path}`, { method, body, headers: { "X-Consistency": "ONE" } })
      .status;
  const batch = JSON.stringify({ ops: [{ op: "put", bucket: "app", key: "b", value: "v" }] });
  const { text } = cluster.request(victim, "/v1/batch", { method: "POST", body: batch });
  run.expect(text.includes("remove-dead-after"), `a batch is refused: ${text}`);
  run.expect(statusOf("DELETE", "kv/app/k0") === 503, "a delete is refused");
  run.expect(statusOf("PATCH", "kv/app/n", '{"increment":1}') === 503, "an increment is refused");
  const change = { method: "PATCH", body: '{"ttl":5}' };
  run.expect(cluster.request(victim, "/v1/buckets/app", change).status === 503, "a bucket stays");
  run.expect(statusOf("PUT", "kv/cache/k", "v") === 204, "a cache takes writes");
  const keys = Array.from({ length: KEYS_PER_ROUND }, (_, at) => `kv/app/k${at}`);
  run.expect(
    keys.some((key) => statusOf("GET", key) === 200),
    "reads go on",
  );
  cluster.heal();
  run.ends();
  run.write(victim);
}

function staysWritable(run: RemovalRun): void {
  run.expect(writeBehindPartition(run) === 204, "the write is taken");
  run.cluster.heal();
  run.ends();
}

function diesWhileLeaving(run: RemovalRun): void {
  const { cluster, victim, others } = run;
  const { local } = cluster.clusterOf(others[0]);
  local.events.layoutsChanged.on(() =>
    cluster.after(0, () => cluster.isUp(victim) && cluster.powerLoss(victim)),
  );
  void new SimOperator(cluster).leave(victim);
  run.keepsAll(AFTER_MS - 1000);
  run.expect(local.view.isChanging, "the change waits for the node");
  run.write(others[0]);
  run.removes([victim]);
  run.finds("removed-automatically", `${cluster.names[victim]} was removed`);
}

function diesDuringChange(run: RemovalRun): void {
  const { cluster, victim, others } = run;
  cluster.powerLoss(victim);
  run.keepsAll(NOTICE_MS);
  // The vote may wait for the timeout of a call to the dead node.
  const applying = new SimOperator(cluster).reweigh(others[0], 2);
  run.expect(cluster.world.runUntil(applying, WAIT_MS_MAX), "the change is accepted");
  run.keepsAll(2000);
  run.expect(cluster.clusterOf(others[0]).view.isChanging, "the change waits for the node");
  run.removes([victim]);
}

function growsWithoutVictim(run: RemovalRun): void {
  const { cluster, victim, others } = run;
  cluster.cutOff([victim]);
  run.keepsAll(NOTICE_MS);
  const joined = cluster.add();
  const hasJoined = (): boolean => {
    const { layout, isChanging } = cluster.clusterOf(others[0]).view;
    return layout.members.length > joined && !isChanging;
  };
  cluster.waitFor("the new node has joined", hasJoined, WAIT_MS_MAX);
}

/** The victim goes on taking writes, so it has to stay. */
function staysUnaware(run: RemovalRun): void {
  run.keepsAll(OVERDUE_MS);
  run.finds("removal-blocked", "may have missed a change");
  run.write(run.victim, "ONE");
}

function growsFromThree(run: RemovalRun): void {
  const { cluster, victim } = run;
  growsWithoutVictim(run);
  staysUnaware(run);
  const others = cluster.present.filter((node) => node !== victim);
  for (const node of others) cluster.crash(node);
  for (const node of others) cluster.restart(node);
  run.keepsAll(OVERDUE_MS);
  staysUnaware(run);
  cluster.heal();
  run.ends();
  cluster.powerLoss(victim);
  run.removes([victim]);
}

function growsFromFour(run: RemovalRun): void {
  growsWithoutVictim(run);
  run.cluster.powerLoss(run.victim);
  run.removes([run.victim]);
}

function blockingBucketGoes(run: RemovalRun): void {
  const { cluster, victim } = run;
  run.send("PUT", "/v1/buckets/wide", { n: 4 });
  cluster.quiesce();
  cluster.cutOff([victim]);
  run.keepsAll(NOTICE_MS);
  run.send("PUT", "/v1/buckets/wide", { n: 3 });
  run.keepsAll(OVERDUE_MS);
  staysUnaware(run);
  cluster.heal();
  run.ends();
}

// With three racks, these nodes share the first one, and every key keeps a majority without them.
const PAIR = [0, 3];
const THIRD = 6;
const OF_OTHER_RACK = 1;

function twoOfNineDie(run: RemovalRun): void {
  for (const node of PAIR) run.cluster.powerLoss(node);
  run.keepsAll(AFTER_MS - 500);
  run.write(OF_OTHER_RACK);
  run.removes(PAIR);
}

/** @param nodes one node of each host */
function areCutOffTogether(run: RemovalRun, nodes: readonly number[]): void {
  const [lost] = checkCutOffHost(run.cluster, nodes);
  run.expect(lost === undefined, `no write is lost: ${lost?.message}`);
  run.expect(run.removed() !== "", "the hosts are removed");
}

function twinsAreOneWitness(run: RemovalRun): void {
  const twin = run.cluster.add({ host: run.cluster.names[0]! });
  run.cluster.quiesce();
  areCutOffTogether(run, [...PAIR, twin]);
}

/** The witnesses die without notice, and no write is refused while others take their place. */
function witnessesDie(run: RemovalRun): void {
  const { cluster } = run;
  for (const node of [...PAIR, THIRD]) cluster.powerLoss(node);
  const writes: Promise<Heard>[] = [];
  for (let ms = 0; ms < OVERDUE_MS; ms += 500) {
    for (const node of cluster.present.filter((one) => cluster.isUp(one)))
      writes.push(cluster.send(node, `/v1/kv/app/${node}-${ms}`, { method: "PUT", body: "v" }));
    run.keepsAll(500);
  }
  const answers = JSON.stringify(cluster.world.runUntil(Promise.all(writes)));
  run.expect(!answers.includes("remove-dead-after"), "no write is refused for its lease");
  run.finds("removal-blocked", "more than 2 hosts", OF_OTHER_RACK);
}

/** The pair renews its leases under a layout of eight hosts, and so has to stay. */
function twoMissNinth(run: RemovalRun): void {
  const { cluster } = run;
  cluster.cutOff(PAIR);
  run.keepsAll(NOTICE_MS);
  const joined = cluster.add();
  cluster.waitFor("the new node has joined", () => cluster.isMember(joined), WAIT_MS_MAX);
  run.keepsAll(OVERDUE_MS);
  run.finds("removal-blocked", "may have missed a change", OF_OTHER_RACK);
  run.write(PAIR[0]!, "ONE");
}

/** The removed node still runs, and renews the lease of the other one. */
function witnessIsRemovedByHand(run: RemovalRun): void {
  const { cluster } = run;
  const [witness, writer] = PAIR as [number, number];
  cluster.cutOff(PAIR);
  run.keepsAll(NOTICE_MS);
  const path = `/v1/cluster/nodes/${cluster.names[witness]}/remove`;
  const removal = cluster.request(OF_OTHER_RACK, path, { method: "POST", body: "{}" });
  expectStatus(removal, 202, "the removal");
  cluster.world.run(2 * OVERDUE_MS);
  run.expect(run.removed() === `${witness}`, "only the first node is removed");
  run.finds("removal-blocked", "may have missed a change", OF_OTHER_RACK);
  run.write(writer, "ONE");
}

const LARGE_OUTAGE = "too many hosts were down together";

/** A rack of k + 1 hosts is cut off. The one that returns has seen none of them down, and becomes the proposer. */
function oneOfRackReturns(run: RemovalRun, racks: number): void {
  const { cluster } = run;
  const [first] = cluster.clusterOf(0).view.layout.members;
  const proposer = cluster.names.indexOf(first!.name);
  const rack = cluster.present.filter((node) => node % racks === proposer % racks);
  const away = rack.filter((node) => node !== proposer);
  cluster.cutOff(rack);
  run.keepsAll(AFTER_MS);
  for (const node of away) run.write(node);
  cluster.heal();
  cluster.cutOff(away);
  run.keepsAll(2 * OVERDUE_MS);
  run.finds("removal-blocked", LARGE_OUTAGE, proposer);
  const others = cluster.present.filter((node) => !away.includes(node));
  for (const node of others) cluster.powerLoss(node);
  for (const node of others) cluster.restart(node);
  run.keepsAll(2 * OVERDUE_MS);
  run.finds("removal-blocked", LARGE_OUTAGE, proposer);
  cluster.heal();
  run.ends();
}

/** The first host is down alone at first, and the outage ends for it only when it has stayed up. */
function threeDieInTurn(run: RemovalRun): void {
  const { cluster } = run;
  const [first, second] = PAIR as [number, number];
  for (const node of [first, second, THIRD]) {
    cluster.powerLoss(node);
    run.keepsAll(NOTICE_MS);
  }
  run.keepsAll(NOTICE_MS);
  for (const node of [second, THIRD]) cluster.restart(node);
  run.keepsAll(OVERDUE_MS);
  cluster.restart(first);
  run.keepsAll(NOTICE_MS);
  cluster.powerLoss(first);
  run.keepsAll(OVERDUE_MS);
  run.finds("removal-blocked", LARGE_OUTAGE, OF_OTHER_RACK);
  cluster.restart(first);
  run.keepsAll(OVERDUE_MS);
  cluster.powerLoss(first);
  run.removes([first]);
}

/** Each of the others sees all members down for a while: one while it is cut off, and the rest as they start. */
function outageOnlyLooksLarge(run: RemovalRun): void {
  const { cluster } = run;
  const [dead, alone] = PAIR as [number, number];
  run.keepsAll(NOTICE_MS);
  cluster.powerLoss(dead);
  const others = cluster.present.filter((node) => node !== dead);
  for (const node of others) cluster.crash(node);
  for (const node of others) {
    cluster.restart(node);
    run.keepsAll(400);
  }
  run.keepsAll(NOTICE_MS);
  cluster.cutOff([alone]);
  run.keepsAll(AFTER_MS - 1000);
  cluster.heal();
  run.removes([dead]);
}

/** A staged change holds the removal back until both hosts are overdue. */
function overdueBesideReturn(run: RemovalRun): void {
  const { cluster } = run;
  const [dead, returning] = PAIR as [number, number];
  const post = (path: string, body: object): void => {
    const init = { method: "POST", body: JSON.stringify(body) };
    expectStatus(cluster.request(OF_OTHER_RACK, `/v1/cluster/layout/${path}`, init), 200, path);
  };
  post("stage", { changes: [{ id: "n2", weight: 2 }] });
  run.keepsAll(1000);
  for (const node of PAIR) cluster.powerLoss(node);
  run.keepsAll(OVERDUE_MS);
  cluster.restart(returning);
  run.keepsAll(NOTICE_MS);
  post("revert", {});
  run.keepsAll(NOTICE_MS);
  run.removes([dead]);
}

const PASSING_OVER = { passOverAfterMs: "5s" };
const NINE = { nodes: 9, racks: 3 };

type Scenario = readonly [name: string, shape: SimClusterOptions, play: (run: RemovalRun) => void];

export const REMOVAL_SCENARIOS: readonly Scenario[] = [
  ["all nodes of a dead host go together", { nodes: 8, nodesPerHost: 2 }, deadHost],
  ["a node that was cut off exits with its data", { nodes: 4 }, oneCutOff],
  ["two hosts stay, also if they return one by one", { nodes: 8, racks: 4 }, twoCutOff],
  ["a power cut of all machines adds no time", { nodes: 4 }, powerCut],
  ["a pause of all processes adds no time", { nodes: 4 }, allPaused],
  ["one fast clock decides nothing", { nodes: 4 }, fastClock],
  ["a node with a wrong clock stays", { nodes: 4, key: CLUSTER_KEY }, wrongClock],
  ["a bucket without a majority blocks", { nodes: 4 }, fewReplicas],
  ["a lack of disk space blocks until it ends", { nodes: 4 }, fullDisk],
  ["a staged change blocks, and a cache does not", { nodes: 4, nodesPerHost: 4 }, stagedChange],
  ["a node without the setting blocks", { nodes: 5 }, oneWithoutSetting],
  ["a node that returns early in the vote stays", { nodes: 4 }, returnDuringVote],
  ["an interrupted vote is completed", { nodes: 4 }, interruptedVote],
  [
    "nodes that die one by one go until three are left",
    { nodes: 5, nodesPerHost: 5 },
    oneAfterAnother,
  ],
  ["the last node of a third rack stays", { nodes: 5, racks: 3 }, lastOfRack],
  ["a host that is cut off loses no write", { nodes: 8, nodesPerHost: 2 }, clientsOfCutOffHost],
  ["a node that is cut off loses no write", { nodes: 4 }, clientsOfCutOffHost],
  [
    "a node that is cut off refuses durable writes until it is back",
    { nodes: 4 },
    refusesUntilBack,
  ],
  ["a node that cannot be removed stays writable", { nodes: 3 }, staysWritable],
  ["a host that cannot be removed stays writable", { nodes: 6, nodesPerHost: 2 }, staysWritable],
  [
    "a node without the setting stays writable",
    { nodes: 4, flags: { removeDeadAfterMs: "0" } },
    staysWritable,
  ],
  ["a node that dies while it leaves is removed", { nodes: 5 }, diesWhileLeaving],
  [
    "a node for which a change waits for ever is removed",
    { nodes: 5, flags: { passOverAfterMs: "0" } },
    diesDuringChange,
  ],
  [
    "one of three nodes stays if it has missed a fourth",
    { nodes: 3, flags: PASSING_OVER },
    growsFromThree,
  ],
  [
    "one of four nodes goes although it has missed a fifth",
    { nodes: 4, flags: PASSING_OVER },
    growsFromFour,
  ],
  [
    "a node stays if it has missed a lower replication factor",
    { nodes: 4, flags: PASSING_OVER },
    blockingBucketGoes,
  ],
  ["two dead hosts of nine go together", NINE, twoOfNineDie],
  ["two of nine hosts that are cut off lose no write", NINE, (run) => areCutOffTogether(run, PAIR)],
  ["the nodes of one host are one witness", NINE, twinsAreOneWitness],
  ["three dead hosts of nine stay, and the others keep their leases", NINE, witnessesDie],
  [
    "two of eight hosts stay if they have missed a ninth",
    { nodes: 8, racks: 3, flags: PASSING_OVER },
    twoMissNinth,
  ],
  [
    "a host stays if it has missed the removal of its witness",
    { nodes: 7, racks: 3, flags: PASSING_OVER },
    witnessIsRemovedByHand,
  ],
  ["two of three hosts that were cut off stay", NINE, (run) => oneOfRackReturns(run, 3)],
  [
    "one of two hosts that were cut off stays",
    { nodes: 8, racks: 4 },
    (run) => oneOfRackReturns(run, 4),
  ],
  ["a host of a large outage goes only after it has stayed up", NINE, threeDieInTurn],
  ["restarts and a host that is cut off alone make no large outage", NINE, outageOnlyLooksLarge],
  ["an overdue host stays while another has just returned", NINE, overdueBesideReturn],
];

/** Throws if an expectation fails. */
export function runRemoval(seed: number, title: string): string {
  const [, shape, play] = REMOVAL_SCENARIOS.find(([own]) => own === title)!;
  const run = new RemovalRun(seed, shape);
  play(run);
  return run.cluster.failures.join("; ");
}

export const NAMED_SCENES: Scenes = {
  "automatic removal": Object.fromEntries(
    REMOVAL_SCENARIOS.map(([title]) => [title, (seed: number) => runRemoval(seed, title)]),
  ),
};

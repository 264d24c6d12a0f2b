/**
 * An export whose keys are older than gc-delay is imported into a bucket that is in use.
 *
 * Invariant: a watch reports every imported key, also from replicas that have missed the mark of the import.
 */
import { deepStrictEqual as same } from "node:assert";
import {
  IMPORTS_QUESTION,
  IMPORT_MARKS_MAX,
  MARK_MS,
} from "../../../../src/cluster/local/node/import-marks.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { type Scenes, scenariosOf } from "../../../planted/scenes.ts";
import { Reader } from "./watch.scenes.ts";

const FLAGS = {
  requestTimeoutMaxMs: "10s",
  driftMaxMs: "1s",
  gcDelayMs: "120s",
  hintTtlMs: "60s",
  hintWindowMs: "60s",
  repairIntervalMs: "10s",
};
const AGE_MS = 240_000;
const KEYS = Array.from({ length: 20 }, (_, at) => `k${at}`).toSorted();
const NDJSON = { "Content-Type": "application/x-ndjson" };
const AWAY = 2;

/** The bucket `b` has old keys of its own, and a reader that has been told of none. */
class OldExport {
  readonly cluster: SimCluster;
  readonly reader: Reader;
  readonly #exported: string;

  constructor(seed: number, properties: object) {
    this.cluster = new SimCluster(`old imports/${seed}`, { nodes: 3, flags: FLAGS }).form();
    this.#send("PUT", "/v1/buckets/b", JSON.stringify(properties));
    this.cluster.quiesce();
    for (const key of KEYS) {
      this.#send("PUT", `/v1/kv/source/${key}`, "v");
      this.#send("PUT", `/v1/kv/b/own-${key}`, "v");
    }
    this.#exported = this.#send("GET", "/v1/export/source");
    this.cluster.world.run(AGE_MS);
    this.reader = new Reader(this.cluster);
    this.reader.connect(0);
    this.cluster.world.run(6000);
  }

  #send(method: string, path: string, body?: string, headers = {}): string {
    const { status, text } = this.cluster.request(0, path, { method, body, headers });
    if (status >= 300) throw this.cluster.broken(`${method} ${path}`, text);
    return text;
  }

  import(keys: readonly string[] = KEYS): void {
    const lines = this.#exported
      .split("\n")
      .filter((line) => keys.some((key) => line.includes(`"${key}"`)));
    same(JSON.parse(this.#send("POST", "/v1/import/b", lines.join("\n"), NDJSON)).errors, []);
  }

  crash(): void {
    this.cluster.crash(AWAY);
    this.cluster.world.run(15_000);
  }

  restart(): void {
    this.cluster.restart(AWAY);
    this.cluster.waitFor("the member serves again", () => this.cluster.isSettled(), 60_000);
  }

  join(): void {
    this.cluster.add();
    this.cluster.quiesce();
  }

  /** The keys with this prefix that the reader has been told of, after time for all of them. */
  told(prefix: string): readonly string[] {
    this.cluster.world.run(15_000);
    same(this.reader.failure, "");
    const keys = new Set(this.reader.events.map(({ key }) => key));
    return [...keys].filter((key) => key.startsWith(prefix)).toSorted();
  }
}

const connected = (properties: object) => (seed: number) => {
  const stage = new OldExport(seed, properties);
  stage.import();
  same(stage.told("k"), KEYS);
};

function replicaWasDown(seed: number): void {
  const stage = new OldExport(seed, {});
  stage.reader.disconnect();
  stage.crash();
  stage.import();
  stage.restart();
  stage.reader.connect(AWAY);
  same(stage.told("k"), KEYS);
}

/** The member comes back while the mark still covers the import. Further replicas would hide its miss. */
function importAroundReturn(stage: OldExport): readonly string[] {
  const own = KEYS.filter((key) => stage.cluster.ownersOf("b", key)[0] === AWAY);
  stage.crash();
  stage.import(KEYS.filter((key) => !own.includes(key)));
  stage.restart();
  stage.import(own);
  return own;
}

function onlyReplicaWasDown(seed: number): void {
  const stage = new OldExport(seed, { n: 1 });
  importAroundReturn(stage);
  same(stage.told("k"), KEYS);
}

function marksAreOutOfReach(seed: number): void {
  const stage = new OldExport(seed, { n: 1 });
  stage.reader.disconnect();
  const own = importAroundReturn(stage);
  stage.cluster.cutOff([AWAY]);
  stage.reader.connect(AWAY);
  same(stage.told("k"), own);
}

function marksAreDisplaced(seed: number): void {
  const stage = new OldExport(seed, {});
  const { cluster, reader } = stage;
  reader.disconnect();
  stage.import();
  cluster.world.run(MARK_MS + 1000);
  for (const index of cluster.present) {
    const { local, clients } = cluster.clusterOf(index);
    const marks = Array.from({ length: IMPORT_MARKS_MAX }, (_, at) => {
      const question = IMPORTS_QUESTION.encode({ bucket: `other-${at}`, untilHlc: local.tick() });
      return clients.topics.imports(question, local.id, 1000);
    });
    cluster.world.runUntil(Promise.all(marks));
  }
  reader.connect(0);
  same(stage.told("k"), KEYS);
}

function memberIsNew(seed: number): void {
  const stage = new OldExport(seed, { n: 1 });
  stage.reader.disconnect();
  stage.import();
  stage.join();
  stage.reader.connect(0);
  same(stage.told("k"), KEYS);
}

function nothingIsImported(seed: number): void {
  const stage = new OldExport(seed, { n: 1 });
  stage.reader.disconnect();
  stage.join();
  stage.reader.connect(0);
  same(stage.told(""), []);
}

export const IMPORT_SCENARIOS = scenariosOf([
  ["an ordinary bucket", connected({})],
  ["an lww bucket", connected({ conflicts: "lww" })],
  ["a strong bucket", connected({ strong: true })],
  ["one replica of three was down", replicaWasDown],
  ["the only replica was down", onlyReplicaWasDown],
  ["the only replica has joined since", memberIsNew],
  ["the only replica was down, and is cut off now", marksAreOutOfReach],
  ["all members have forgotten the mark", marksAreDisplaced],
  ["without an import, a new member reports no old key", nothingIsImported],
]);

export const NAMED_SCENES: Scenes = { "watch of an old import": IMPORT_SCENARIOS };

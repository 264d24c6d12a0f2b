/**
 * A key changes while its reader is away, and a layout change gives it a new first replica. The reader resumes just as
 * the former replicas lose power, so its next marker excepts them. A lower replication factor then takes the key from
 * them.
 *
 * Invariant: the reader gets the key, at the latest when it resumes from that marker.
 */
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { SimOperator } from "../../../../src/simulator/operator.ts";
import type { Scenes } from "../../../planted/scenes.ts";
import { listen } from "../../../support/listen.ts";

const LINES = { headers: { Accept: "application/x-ndjson" } };
const NODES = 7;
/** Gains weight, and serves the clients. */
const GAINING = 1;
const CANDIDATES = Array.from({ length: 500 }, (_, at) => `k${at}`);

function start(seed: number, properties) {
  const cluster = new SimCluster(`resuming reader/${seed}`, { nodes: NODES }).form();
  const send = (method, path, body) => {
    const { status, text } = cluster.request(GAINING, path, { method, body });
    if (status >= 300) throw cluster.broken(`${method} ${path}`, text);
  };
  const move = () => {
    if (!cluster.world.runUntil(new SimOperator(cluster).reweigh(GAINING, 3)))
      throw cluster.broken("no new weight");
    cluster.quiesce();
  };
  send("PUT", "/v1/buckets/b", JSON.stringify(properties));
  cluster.quiesce();
  return { cluster, send, move };
}

/** Rehearses the change, to find a key with a new first replica. */
function movingKey(seed: number, properties): string {
  const { cluster, move } = start(seed, properties);
  const before = CANDIDATES.map((key) => cluster.ownersOf("b", key));
  move();
  const moving = CANDIDATES.find(
    (key, at) => !before[at].includes(GAINING) && cluster.ownersOf("b", key)[0] === GAINING,
  );
  if (moving === undefined) throw cluster.broken("no key gets a new first replica");
  return moving;
}

/**
 * Returns what is wrong, or "" for nothing.
 *
 * @param write a new one follows the reader's marker; a hinted one precedes it, and reaches the replicas afterwards
 */
export function runResumingReader(seed: number, write: "new" | "hinted", properties = {}): string {
  const key = movingKey(seed, properties);
  const { cluster, send, move } = start(seed, properties);
  const former = cluster.ownersOf("b", key);
  const stopFormer = () => {
    for (const node of former) cluster.powerLoss(node);
  };
  const startFormer = () => {
    for (const node of former) cluster.restart(node);
    cluster.quiesce();
  };
  let query = "";
  let hasKey = false;
  const readFor = (forMs) => {
    const pieces = listen(cluster, GAINING, `/v1/watch/b${query}`, LINES);
    for (const endMs = cluster.nowMs + forMs; cluster.nowMs < endMs;) {
      for (const line of cluster.world.runUntil(pieces.next()).value.trim().split("\n")) {
        const event = JSON.parse(line);
        hasKey ||= event.key === key;
        if (event.id !== undefined) query = `?since=${encodeURIComponent(event.id)}`;
      }
    }
    cluster.world.runUntil(pieces.return(undefined));
  };

  if (write === "hinted") {
    stopFormer();
    cluster.world.run(20_000);
    send("PUT", `/v1/kv/b/${key}`, "v");
  }
  readFor(15_000);
  if (write === "hinted") startFormer();
  else send("PUT", `/v1/kv/b/${key}`, "v");
  move();
  if (write === "hinted") cluster.world.run(60_000);

  stopFormer();
  readFor(15_000);
  startFormer();
  send("PATCH", "/v1/buckets/b", '{"n":1}');
  cluster.quiesce();
  cluster.world.run(60_000);
  readFor(15_000);
  return hasKey ? "" : `the reader misses ${key}`;
}

export const NAMED_SCENES: Scenes = {
  "resume after a new write": (seed) => runResumingReader(seed, "new"),
  "resume after a hinted write": (seed) => runResumingReader(seed, "hinted"),
};

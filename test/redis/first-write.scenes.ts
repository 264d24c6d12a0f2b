/** The first Redis write to a bucket of no chosen kind, beside other commands and beside faults. */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert";
import { Prng } from "../../src/base/prng.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { type Scenes, scenariosOf } from "../planted/scenes.ts";
import { type Parsed, SimRedis } from "../support/sim-redis.ts";

const GOSSIP_LOST_MS = 9000;

/** Three nodes, 20 to 80 ms apart. */
function farApart(seed: number): { cluster: SimCluster; prng: Prng } {
  const prng = new Prng(`first write/${seed}`);
  const cluster = new SimCluster(`first write/${seed}`, { nodes: 3 });
  cluster.world.network.distanceMs = prng.between(20, 80);
  return { cluster: cluster.form(), prng };
}

const isStrongAt = (cluster: SimCluster, index: number): boolean =>
  cluster.json<{ strong: boolean }>(index, "/v1/buckets/app").strong;

/** The nodes disagree about who is up, so two of them run the commands of one key. */
function gossipIsLost(seed: number): void {
  const { cluster } = farApart(seed);
  const [first, second] = cluster.ownersOf("app", "set") as [number, number];
  const untilMs = cluster.nowMs + GOSSIP_LOST_MS + 3000;
  const acknowledged: string[] = [];
  const add = async (index: number, client: number): Promise<void> => {
    const redis = new SimRedis(cluster, index);
    for (let count = 0; cluster.nowMs < untilMs; count++) {
      const [reply] = await redis.send(`SADD set ${index}-${client}-${count}`);
      if (reply === 1) acknowledged.push(`${index}-${client}-${count}`);
      else await cluster.sleep(20);
    }
  };
  const clients = [first, second].flatMap((index) => [add(index, 0), add(index, 1)]);
  cluster.world.run(2000);
  const { network } = cluster.world;
  const own = cluster.names[first]!;
  for (const other of cluster.names.filter((name) => name !== own)) {
    network.filter(own, other, "datagrams");
    network.filter(other, own, "datagrams");
  }
  cluster.world.run(GOSSIP_LOST_MS);
  cluster.heal();
  cluster.world.runUntil(Promise.all(clients));
  cluster.quiesce();
  const members = new SimRedis(cluster, second).ask("SMEMBERS set")[0] as string[];
  ok(acknowledged.length > 20, "commands are acknowledged");
  deepStrictEqual(
    acknowledged.filter((member) => !members.includes(member)),
    [],
  );
}

/** Commands of all kinds arrive on all nodes before, during and just after the change. None of them fails. */
function allNodesBeginAtOnce(seed: number): void {
  const { cluster, prng } = farApart(seed);
  const commands = ["INCR n", "INCR n", "GET n", "SET plain 1", "KEYS *", "DEL none", "EXISTS n"];
  const send = async (index: number): Promise<[string, Parsed]> => {
    const [command, redis] = [prng.pick(commands), new SimRedis(cluster, index)];
    await cluster.sleep(prng.below(12 * cluster.world.network.distanceMs));
    return [command, (await redis.send(command))[0]!];
  };
  const sent = Array.from({ length: 150 }, (_, at) => send(at % 3));
  const replies = cluster.world.runUntil(Promise.all(sent));
  deepStrictEqual(
    replies.filter(([, reply]) => reply instanceof Error),
    [],
  );
  const counts = replies.flatMap(([command, reply]) =>
    command === "INCR n" ? [Number(reply)] : [],
  );
  deepStrictEqual(
    counts.toSorted((a, b) => a - b),
    counts.map((_, at) => at + 1),
  );
  ok(cluster.present.every((index) => isStrongAt(cluster, index)));
}

/** The write is refused before and after the others have noticed, and works when the node is back. */
function nodeIsDown(seed: number): void {
  const { cluster } = farApart(seed);
  const redis = new SimRedis(cluster, 0);
  cluster.crash(2);
  match(String(redis.ask("INCR n")[0]), /UNAVAILABLE /);
  cluster.world.run(10_000);
  match(String(redis.ask("INCR n")[0]), /UNAVAILABLE .*node "n3" is down/);
  deepStrictEqual(redis.ask("GET n", "DEL n"), [null, 0]);
  ok(!isStrongAt(cluster, 0));
  cluster.restart(2);
  cluster.quiesce();
  strictEqual(redis.ask("INCR n")[0], 1);
  ok(isStrongAt(cluster, 2));
}

/** A REST write comes first or second. Either way it stays readable, and Redis writes to no ordinary bucket. */
function restWriteRaces(seed: number): void {
  const { cluster, prng } = farApart(seed);
  const put = cluster
    .sleep(prng.below(8 * cluster.world.network.distanceMs))
    .then(() => cluster.send(1, "/v1/kv/app/rest", { method: "PUT", body: "kept" }));
  const [reply] = new SimRedis(cluster, 0).ask("INCR n");
  const heard = cluster.world.runUntil(put);
  cluster.quiesce();
  if (isStrongAt(cluster, 2)) strictEqual(reply, 1);
  else match(String(reply), /UNAVAILABLE .*--strong false/);
  const isStored = typeof heard !== "string" && heard.status === 204;
  strictEqual(cluster.request(2, "/v1/kv/app/rest").status, isStored ? 200 : 404);
}

export const SCENARIOS = [gossipIsLost, allNodesBeginAtOnce, nodeIsDown, restWriteRaces];
export const NAMED_SCENES: Scenes = { "first Redis write": scenariosOf(SCENARIOS) };

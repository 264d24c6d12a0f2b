/** The sum of the replies of concurrent transactions and HTTP pipelines is bounded, and all of them are answered. */
import { expect, spyOn, test } from "bun:test";
import { GatheredReplies, SMALL_BYTES_MAX } from "../../src/redis/connection/gathered-replies.ts";
import { ReplyRoom, textBytesOf } from "../../src/redis/reply.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { SimRedis } from "../support/sim-redis.ts";

const VALUE = "v".repeat(SMALL_BYTES_MAX / 8);
const KEYS = 40;
const CLIENTS = [0, 1, 2, 3];
const commandsOf = (name: string, client: number) =>
  Array.from({ length: KEYS }, (_, at) => [name, `${client}.${at}`]);

const overHttp = (route: string) => async (cluster, commands) => {
  const init = { method: "POST", body: JSON.stringify(commands) };
  const { text } = await cluster.send(0, `/redis/app/${route}`, init);
  return JSON.parse(text).map(({ result }) => result);
};
const onPort = async (cluster, commands) =>
  (await new SimRedis(cluster, 0).send("MULTI", ...commands, "EXEC")).at(-1);

test.each([
  ["MULTI", "GET", onPort],
  ["MULTI", "GETDEL", onPort],
  ["multi-exec", "GET", overHttp("multi-exec")],
  ["pipeline", "GET", overHttp("pipeline")],
])("%s of %s: large replies are gathered for one client after the other", (_, name, send) => {
  const cluster = new SimCluster("gathered", {
    nodes: 1,
    flags: { redisMultiKey: "split" },
  }).form();
  for (const client of CLIENTS)
    new SimRedis(cluster, 0).ask(...commandsOf("SET", client).map((words) => [...words, VALUE]));
  const kept = new Map<ReplyRoom, number>();
  let mostBytes = 0;
  const { take } = ReplyRoom.prototype;
  using _take = spyOn(ReplyRoom.prototype, "take").mockImplementation(function (reply) {
    kept.set(this, (kept.get(this) ?? 0) + textBytesOf(reply));
    const unfinished = [...kept.values()].filter((bytes) => bytes < KEYS * VALUE.length);
    mostBytes = Math.max(mostBytes, unfinished.toSorted((a, b) => b - a)[1] ?? 0);
    return take.call(this, reply);
  });
  const sent = CLIENTS.map((client) => send(cluster, commandsOf(name, client)));
  for (const replies of cluster.world.runUntil(Promise.all(sent)))
    expect(replies.filter((reply) => reply === VALUE)).toHaveLength(KEYS);
  expect(kept.size).toBeGreaterThanOrEqual(CLIENTS.length);
  // The second largest holding. A stage of writes may pass the limit before it is counted.
  expect(mostBytes).toBeLessThanOrEqual((name === "GET" ? 1 : 3) * SMALL_BYTES_MAX);
});

test("a client that does not read its replies loses the turn, and small replies never wait", () => {
  const { world, machines } = new SimCluster("slow reader", { nodes: 1 });
  const [slow, next, small] = [0, 1, 2].map(() => new GatheredReplies(machines[0].clock));
  for (const large of [slow, next]) large.count(SMALL_BYTES_MAX + 1);
  small.count(SMALL_BYTES_MAX);
  expect([slow.whenRoom(), small.whenRoom()]).toEqual([undefined, undefined]);
  let hasTurn = false;
  void next.whenRoom().then(() => (hasTurn = true));
  world.run(5000);
  expect(hasTurn).toBe(false);
  slow.sending();
  world.run(1100);
  expect(hasTurn).toBe(true);
});

test.each(["the port", "HTTP"])(
  "a waiting transaction of %s undoes no DEL after its client has left",
  (way) => {
    const cluster = new SimCluster("left", { nodes: 1 }).form();
    const [client, other] = [new SimRedis(cluster, 0), new SimRedis(cluster, 0)];
    other.ask(["SET", "large", VALUE]);
    const holder = new GatheredReplies(cluster.node(0).redis.world.clock);
    holder.count(SMALL_BYTES_MAX + 1);
    expect(holder.whenRoom()).toBeUndefined();
    const commands = [...Array.from({ length: 9 }, () => ["GET", "large"]), ["SET", "a", "1"]];
    const controller = new AbortController();
    const init = { method: "POST", body: JSON.stringify(commands), signal: controller.signal };
    void (way === "HTTP"
      ? cluster.send(0, "/redis/app/multi-exec", init)
      : client.exec(...commands));
    cluster.world.run(200);
    expect(other.ask("EXISTS a")).toEqual([0]);
    controller.abort();
    client.connection.ended();
    cluster.world.run(200);
    const deleted = other.ask("DEL a");
    holder.release();
    cluster.world.run(200);
    expect([deleted, other.ask("EXISTS a")]).toEqual([[1], [0]]);
  },
);

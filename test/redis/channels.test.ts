/** Pub/sub on three simulated nodes. */
import { expect, test } from "bun:test";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { CHANNEL_SCENES } from "./channels.scenes.ts";
import { SimRedis } from "../support/sim-redis.ts";

function three(name: string) {
  const flags = { redisBuckets: "app,other" };
  const cluster = new SimCluster(`channels ${name}`, { nodes: 3, flags }).form();
  const client = (node: number, ...commands: string[]) => {
    const made = new SimRedis(cluster, node);
    if (commands.length > 0) made.ask(...commands);
    return made;
  };
  return { cluster, world: cluster.world, client };
}
const textsOf = ({ messages }: SimRedis) => messages.map((message) => (message as string[]).at(-1));
const numbers = (count: number) => Array.from({ length: count }, (_, at) => `${at}`);

test("a message reaches the channels and patterns of every node and database, in its publisher's order", () => {
  const { world, client } = three("order");
  const listeners = [
    client(0, "SUBSCRIBE news"),
    client(1, "SELECT 1", "PSUBSCRIBE n*s"),
    client(2, "HELLO 3", "SUBSCRIBE news"),
  ];
  const publisher = client(0);
  // Writes between the messages hold some of them up.
  const commands = numbers(3000).flatMap((at) => [
    ...(at.endsWith("00") ? [`SET k${at} 1`] : []),
    `PUBLISH news ${at}`,
  ]);
  expect(new Set(publisher.ask(...commands))).toEqual(new Set([3, "OK"]));
  world.run(10);
  for (const listener of listeners) expect(textsOf(listener)).toEqual(numbers(3000));
  expect(listeners[1]!.messages[0]).toEqual(["pmessage", "n*s", "news", "0"]);
  expect(listeners[2]!.raw.at(-1)).toStartWith(">3\r\n");
  expect(
    publisher.ask(
      "PUBSUB NUMSUB news none",
      "PUBSUB CHANNELS n*",
      "PUBSUB NUMPAT",
      "PUBLISH none x",
    ),
  ).toEqual([["news", 2, "none", 0], ["news"], 1, 0]);
  listeners[0]!.ask("UNSUBSCRIBE");
  listeners[1]!.connection.closed();
  listeners[2]!.ask("RESET");
  expect(publisher.ask("PUBLISH news x", "PUBSUB CHANNELS", "PUBSUB NUMPAT")).toEqual([0, [], 0]);
});

test("PUBLISH waits for the earlier writes of its connection, also in a transaction", () => {
  const { cluster, world, client } = three("writes first");
  for (const { disk } of cluster.machines) disk.faults.syncDelayMs = { min: 50, max: 50 };
  const listener = client(1, "HELLO 3", "SUBSCRIBE done");
  for (const commands of [
    ["SET result 1", "PUBLISH done 1"],
    ["MULTI", "SET result 2", "PUBLISH done 2", "EXEC"],
  ]) {
    const startMs = cluster.nowMs;
    void client(0).send(...commands);
    while (listener.messages.length === 0) world.run(1);
    expect(cluster.nowMs - startMs).toBeGreaterThan(50);
    const [text] = textsOf(listener);
    listener.messages.length = 0;
    expect(listener.ask("GET result")).toEqual([text!]);
  }
});

const MIB = ["PUBLISH", "big", "x".repeat(1024 * 1024 - 256)];

test("a subscriber may be 8 MiB behind for a minute, which begins anew when it has caught up", () => {
  const { world, client } = three("busy");
  const [busy, publisher] = [client(0, "SUBSCRIBE big"), client(0)];
  for (const [mebibytes, waitMs, heard] of [
    [24, 59_000, 1],
    [9, 59_000, 1],
    [9, 61_000, 0],
  ] as const) {
    busy.outlet.isFull = true;
    for (const _ of numbers(mebibytes)) expect(publisher.ask(MIB)).toEqual([1]);
    world.run(waitMs);
    expect(publisher.ask("PUBLISH big last")).toEqual([heard]);
    busy.outlet.isFull = false;
    if (heard === 0) break;
    busy.connection.drained();
    expect(busy.messages.splice(0)).toHaveLength(mebibytes + 1);
  }
  expect(busy.isCutOff).toBe(true);
});

test("subscribers that do not read share the limit of their node", () => {
  const { cluster, client } = three("many stuck");
  const stuck = numbers(8).map(() => client(0, "SUBSCRIBE big"));
  for (const { outlet } of stuck) outlet.isFull = true;
  const publisher = client(0);
  for (const _ of numbers(12)) {
    publisher.ask(MIB);
    expect(cluster.node(0).redis.world.channels.pendingBytes).toBeLessThan(66 * 1024 * 1024);
  }
  expect(stuck.filter(({ isCutOff }) => isCutOff)).toHaveLength(3);
});

test("a subscription to keyspace notifications is confirmed, and logs one warning", () => {
  const { world, client } = three("notifications");
  const warnings = () => JSON.stringify(world.log).match(/keyspace_notifications_unsupported/g);
  client(0, "SUBSCRIBE news");
  expect(warnings()).toBeNull();
  const expired = "__keyevent@0__:expired";
  expect(client(0).ask(`SUBSCRIBE ${expired}`)).toEqual([["subscribe", expired, 1]]);
  client(0, `SUBSCRIBE ${expired}`);
  client(1, "PSUBSCRIBE __key*__:*");
  expect(warnings()).toHaveLength(2);
});

test("a subscriber that does not read is cut off, and the others miss nothing", () => {
  const { cluster, world, client } = three("stuck");
  const [stuck, reading, publisher] = [
    client(1, "SUBSCRIBE big"),
    client(1, "SUBSCRIBE big"),
    client(0),
  ];
  stuck.outlet.isFull = true;
  const counts = numbers(40).flatMap(() => publisher.ask(MIB));
  world.run(10);
  expect([counts[0], counts.at(-1), stuck.isCutOff, reading.messages.length]).toEqual([
    2,
    1,
    true,
    40,
  ]);
  expect(cluster.request(1, "/metrics").text).toContain("hutch_channels_cut_off_total 1");
  expect(cluster.node(1).redis.world.channels.pendingBytes).toBe(0);
});

test("a silent node delays a publisher once, and gets no message twice or out of order", () => {
  const { cluster, world, client } = three("silent");
  const [near, far, publisher] = [
    client(1, "SUBSCRIBE news"),
    client(2, "SUBSCRIBE news"),
    client(0),
  ];
  const heal = world.network.partition([cluster.names[0]!], [cluster.names[2]!]);
  const startMs = cluster.nowMs;
  for (const at of numbers(50)) expect(publisher.ask(`PUBLISH news ${at}`)).toEqual([1]);
  expect(cluster.nowMs - startMs).toBeLessThan(250);
  world.run(3000);
  heal();
  world.run(10_000);
  expect([near.isCutOff, far.isCutOff]).toEqual([false, true]);
  const returned = client(2, "SUBSCRIBE news");
  expect(publisher.ask("PUBLISH news 50")).toEqual([2]);
  world.run(10);
  expect(textsOf(near)).toEqual(numbers(51));
  const heard = [far, returned].flatMap(textsOf).map(Number);
  expect(heard).toEqual([...new Set(heard)].toSorted((a, b) => a - b));
  expect(cluster.request(0, "/metrics").text).toMatch(/hutch_channels_dropped_total [1-9]/);
});

test.each(Object.entries(CHANNEL_SCENES))("%s", (_, scene) => scene(1), 60_000);

test("limits refuse a command and change nothing", () => {
  const { client } = three("limits");
  const [long, one] = ["x".repeat(1025), client(0)];
  const patterns = numbers(10).map((at) => `${at}${"?".repeat(1000)}`);
  for (const words of [
    ["SUBSCRIBE", "fine", long],
    ["PSUBSCRIBE", ...patterns],
    ["PUBLISH", "a", "x".repeat(2 ** 20 + 1)],
  ])
    expect((one.ask(words)[0] as Error).message).toStartWith("ERR Cannot");
  expect(one.ask("PUBSUB CHANNELS", "PUBSUB NUMPAT")).toEqual([[], 0]);
});

test("a SUBSCRIBE that is read after its connection has closed leaves nothing", () => {
  const { world, client } = three("closed");
  const gone = client(0);
  gone.connection.closed();
  void gone.send("SUBSCRIBE news");
  world.run(10);
  expect(client(1).ask("PUBSUB NUMSUB news")).toEqual([["news", 0]]);
});

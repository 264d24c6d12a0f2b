/** Real clients notice a transaction that finds no quorum, and go on afterwards. */
// Needs real time.
import { expect, test } from "bun:test";
import { Redis } from "ioredis";
import { createClient } from "redis";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { freePort } from "../../harness/free-port.ts";
import { withCluster } from "../../harness/node-process.ts";
import { lacking, testUnless } from "../../harness/skips.ts";

const PHP = `
foreach ([false, true] as $isPipeline) {
  $redis = new Redis();
  $redis->connect("127.0.0.1", (int) $argv[1], 30, null, 0, 30);
  try {
    if ($isPipeline) $redis->pipeline();
    $redis->multi()->incr("n")->expire("n", 60)->exec();
    if ($isPipeline) $redis->exec();
    echo "unnoticed ";
  } catch (RedisException $error) {
    echo strtok($error->getMessage(), " "), " ";
  }
}`;

testUnless(lacking("phpredis"))("ioredis, node-redis and phpredis throw", () => {
  const port = freePort();
  const argsOf = (index: number) => (index === 0 ? ["--redis-port", `${port}`] : []);
  return withCluster(
    2,
    async (cluster) => {
      await untilAllUp(cluster);
      await cluster.kill(1, "SIGTERM");
      const url = `redis://127.0.0.1:${port}`;
      const clients = [new Redis(url), new Redis(url, { protocol: 2, disableClientInfo: true })];
      for (const RESP of [2, 3]) clients.push(await createClient({ url, RESP }).connect());
      for (const client of clients) {
        const failure = await client
          .multi()
          .incr("n")
          .expire("n", 60)
          .exec()
          .catch((error) => error);
        expect(failure.message).toStartWith("UNAVAILABLE");
        expect(await client.info("memory")).toMatch(/^used_memory:[1-9]\d{6,}\r$/m);
        await client.quit();
      }
      // Outside a pipeline it reports the end of its connection.
      expect(await Bun.$`php -r ${PHP} ${port}`.text()).toBe("Connection UNAVAILABLE ");
    },
    { argsOf },
  );
});

testUnless(lacking("phpredis"))("they throw for a transaction that writes several keys", () => {
  const port = freePort();
  const url = `redis://127.0.0.1:${port}`;
  return withCluster(
    1,
    async () => {
      const php = PHP.replace('expire("n", 60)', 'decr("m")');
      expect(await Bun.$`php -r ${php} ${port}`.text()).toBe("CROSSSLOT CROSSSLOT ");
      for (const client of [new Redis(url), await createClient({ url }).connect()]) {
        const failure = await client
          .multi()
          .incr("n")
          .decr("m")
          .exec()
          .catch((error) => error);
        // ioredis throws the reply to `EXEC`, with the refusals before it.
        expect((failure.previousErrors?.[0] ?? failure).message).toStartWith("CROSSSLOT");
        expect(await client.exists(["n", "m"])).toBe(0);
        await client.quit();
      }
    },
    { args: ["--redis-port", `${port}`] },
  );
});

test("a retry loop with a new connection for each try learns that two keys cannot be watched", () => {
  const port = freePort();
  const url = `redis://127.0.0.1:${port}`;
  return withCluster(
    1,
    async () => {
      const [io, node] = [new Redis(url), await createClient({ url }).connect()];
      for (const client of [io, node]) {
        await client.watch(["lock", "doc"]);
        await expect(client.multi().set("doc", "1").exec()).rejects.toThrow("WATCH one key");
        expect(await client.get("doc")).toBeNull();
      }
      for (const client of [io, node]) {
        await client.watch("doc");
        expect(await client.multi().set("doc", "1").exec()).toHaveLength(1);
        await client.quit();
      }
    },
    { args: ["--redis-port", `${port}`] },
  );
});

/** A cluster of 0.11.0 with Redis data is upgraded under load, by the steps of the changelog. */
import { expect } from "bun:test";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { Redis } from "ioredis";
import { untilAllUp } from "../harness/cluster-eyes.ts";
import { freePort } from "../harness/free-port.ts";
import { ClusterProcess, hutch, withDirectory } from "../harness/node-process.ts";
import { ROOT } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { until } from "../harness/until.ts";
import { checkOut, lackingHistory } from "./program.ts";

const RELEASE = "61f98ba";
const NODES = [0, 1, 2];

/** Adds members to one set through all nodes in turn, until it is stopped. */
class Writer {
  readonly acknowledged: string[] = [];
  readonly errors = new Set<string>();
  #isOver = false;
  #running = Promise.resolve();

  constructor(add: (node: number, member: string) => Promise<unknown>) {
    this.add = add;
  }

  start(prefix: string): void {
    this.#isOver = false;
    this.#running = (async () => {
      for (let count = 0; !this.#isOver; count++) {
        const member = `${prefix}${count}`;
        await this.add(count % NODES.length, member).then(
          () => this.acknowledged.push(member),
          (thrown) => this.errors.add(thrown.message),
        );
        await Bun.sleep(5);
      }
    })();
  }

  async untilMore(): Promise<void> {
    const wanted = this.acknowledged.length + 10;
    await until(
      "writes are acknowledged",
      () => this.acknowledged.length,
      (count) => count >= wanted,
    );
  }

  stop(): Promise<void> {
    this.#isOver = true;
    return this.#running;
  }

  get refusals(): string[] {
    return [...this.errors].filter((message) => /kind|strong false/.test(message));
  }
}

testUnless(lackingHistory(RELEASE))(
  "one database is copied into a strong bucket, one stays ordinary, and a forgotten one is named and then refused",
  () =>
    withDirectory(async (directory) => {
      const released = await checkOut(RELEASE, join(directory, "released"));
      const [programs, ports] = [NODES.map(() => released), NODES.map(() => freePort())];
      let databases = "app,app.db1";
      const cluster = await ClusterProcess.start(3, directory, {
        args: ["--partitions", "16", "--gossip-interval", "1s"],
        argsOf: (index) => ["--redis-port", `${ports[index]}`, "--redis-buckets", databases],
        checkoutOf: (index) => programs[index],
      });
      const options = {
        enableOfflineQueue: false,
        autoResendUnfulfilledCommands: false,
        commandTimeout: 5000,
        retryStrategy: () => 100,
      };
      const clients = [0, 1].map((db) => ports.map((port) => new Redis({ ...options, port, db })));
      for (const client of clients.flat()) client.on("error", () => undefined); // its node restarts
      const upstash = async (node: number, bucket: string, ...words: string[]) => {
        const init = { method: "POST", body: JSON.stringify(words) };
        const response = await fetch(`${cluster.url(node)}/redis/${bucket}`, init);
        if (!response.ok) throw new Error(await response.text());
        return (await response.json()).result;
      };
      const [copied, accepted] = clients.map(
        (own) => new Writer((node, member) => own[node].sadd("set", member)),
      );
      const forgotten = new Writer((node, member) =>
        upstash(node, "forgotten", "SADD", "set", member),
      );
      const writers = [copied, accepted, forgotten];
      const run = async (command: string, { node = 0, checkout = ROOT, exitCode = 0 } = {}) => {
        const ran = await hutch([...command.split(" "), "--url", cluster.url(node)], {
          checkout,
          directory,
        });
        const text = `${ran.stdout}${ran.stderr}`.replace(/\s+/g, " ");
        expect([ran.exitCode, text]).toEqual([exitCode, expect.any(String)]);
        return text;
      };
      const canStop = (node: number) =>
        until(
          `n${node + 1} can stop`,
          () => hutch(["health", "--can-stop", "--url", cluster.url(node)]),
          ({ exitCode }) => exitCode === 0,
        );
      const restart = async (node: number, program: string) => {
        await cluster.kill(node, "SIGTERM");
        programs[node] = program;
        await cluster.restart(node);
        await untilAllUp(cluster);
      };
      try {
        await untilAllUp(cluster);
        for (const writer of writers) writer.start("old");
        for (const writer of writers) await writer.untilMore();
        expect((await canStop(0)).stderr).toContain("to app, app.db1, forgotten will");
        expect(await run("doctor", { exitCode: 1 })).toContain("to app, app.db1, forgotten will");

        const old = { checkout: released };
        await run("buckets set app.db1 --strong false", old);
        await copied.stop();
        await run("buckets set app --read-only true", old);
        await run("export app app.ndjson", old);
        await run("buckets set app-strong --strong true", old);
        await run("import app-strong app.ndjson", old);
        await run("buckets set app --read-only false", old);
        await run("buckets delete app --with-keys --yes", old);
        databases = "app-strong,app.db1";
        for (const node of NODES) await restart(node, released);
        copied.start("new");

        for (const node of NODES) {
          const { stderr } = await canStop(node);
          if (node > 0) expect(stderr).toContain("to forgotten will");
          if (node === 2)
            expect(await run("doctor", { exitCode: 1 })).toContain("to forgotten will");
          for (const writer of writers) await writer.untilMore();
          expect(writers.flatMap(({ refusals }) => refusals)).toEqual([]);
          await restart(node, ROOT);
        }
        await until(
          "the forgotten one is refused",
          () => forgotten.refusals,
          ({ length }) => length > 0,
        );
        expect(await run("doctor", { exitCode: 1 })).toContain("to forgotten are refused");
        await run("buckets set forgotten --strong false");
        for (const writer of writers) await writer.untilMore();
        await Promise.all(writers.map((writer) => writer.stop()));
        expect([...copied.refusals, ...accepted.refusals]).toEqual([]);
        for (const [at, bucket] of ["app-strong", "app.db1", "forgotten"].entries()) {
          const members = new Set(await upstash(1, bucket, "SMEMBERS", "set"));
          const lost = writers[at].acknowledged.filter((member) => !members.has(member));
          expect([bucket, lost]).toEqual([bucket, []]);
        }
      } finally {
        await Promise.all(writers.map((writer) => writer.stop()));
        for (const client of clients.flat()) client.disconnect();
        await cluster.stop();
      }
    }),
);

testUnless(lackingHistory(RELEASE))(
  "a backup keeps the choice of kind, and one of 0.11.0 counts as unchosen and prints the command",
  () =>
    withDirectory(async (directory) => {
      const released = await checkOut(RELEASE, join(directory, "released"));
      const withNodeOf = async (name: string, checkout: string, work) => {
        mkdirSync(join(directory, name));
        const cluster = await ClusterProcess.start(1, join(directory, name), {
          checkoutOf: () => checkout,
        });
        const run = async (command: string) => {
          const { exitCode, stderr } = await hutch(
            [...command.split(" "), "--url", cluster.url(0)],
            { checkout, directory },
          );
          expect([exitCode, stderr]).toEqual([0, expect.any(String)]);
          return stderr;
        };
        await work(run, cluster.url(0)).finally(() => cluster.stop());
      };
      const kindsAt = async (url: string) => {
        const { buckets } = await (await fetch(`${url}/v1/buckets`)).json();
        return buckets.map(({ name, strong, kindChosen }) => `${name} ${strong} ${kindChosen}`);
      };
      const incr = (url: string, bucket: string) =>
        fetch(`${url}/redis/${bucket}`, { method: "POST", body: '["INCR","n"]' });
      await withNodeOf("old", released, async (run, url) => {
        for (const bucket of ["accepted", "app"]) await incr(url, bucket);
        await run("snapshot save old-backup");
        // A single node goes on serving them after its upgrade.
        expect((await hutch(["doctor", "--url", url])).stdout).toMatch(
          /^(?![^]*refused)[^]*0\.11\.0/,
        );
      });
      const kinds = ["accepted false true", "app false false", "fresh true false"];
      await withNodeOf("upgraded", ROOT, async (run, url) => {
        expect(await run("snapshot restore old-backup --yes")).toContain(
          "`hutch buckets set app --strong false`",
        );
        await run("buckets set accepted --strong false");
        await incr(url, "fresh");
        await run("buckets set fresh --ttl 1d");
        expect(await kindsAt(url)).toEqual(kinds);
        await run("snapshot save new-backup");
      });
      await withNodeOf("restored", ROOT, async (run, url) => {
        // The application is quicker than the operator.
        await incr(url, "fresh");
        expect(await run("snapshot restore new-backup --yes")).not.toContain(
          "accepted --strong false",
        );
        expect(await kindsAt(url)).toEqual(kinds);
        expect(await (await fetch(`${url}/v1/buckets/fresh`)).json()).toMatchObject({
          ttl: 86_400,
        });
      });
    }),
);

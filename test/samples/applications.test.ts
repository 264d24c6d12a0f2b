/**
 * Applications that were written for other stores (`examples/`), on three nodes of which one is killed. Only their
 * variables are ours, and name all nodes as docs/from-redis.md says: by one name, or by several addresses.
 */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ClusterProcess } from "../harness/node-process.ts";
import { freePort } from "../harness/free-port.ts";
import { until } from "../harness/until.ts";
import { untilAllUp } from "../harness/cluster-eyes.ts";
import { noNames, Samples } from "./application.ts";
import { ChatUser } from "./chat.ts";
import { describeUnless } from "../harness/skips.ts";

/** Whole programs start and stop here, on a machine that may be busy. */

const HOSTS = ["127.0.0.11", "127.0.0.12", "127.0.0.13"];

const samples = new Samples(HOSTS);
afterAll(() => samples.close());
const missing = noNames ?? (await samples.install("nitro", "worker", "chat"));

describeUnless(missing)('on three nodes with the name "hutch"', () => {
  const directory = mkdtempSync(join(tmpdir(), "hutch-samples-"));
  const redisPort = freePort();
  let cluster: ClusterProcess;
  let url: string;
  let api: string;
  let login: string;
  let pages: readonly string[];
  let links: string;
  let chat: readonly ChatUser[] = [];

  beforeAll(async () => {
    const args = ["--host-names", "hutch", "--redis-port", `${redisPort}`, "--partitions", "16"];
    cluster = await ClusterProcess.start(3, directory, { hosts: HOSTS, args });
    await untilAllUp(cluster);
    url = `http://hutch:${new URL(cluster.url(0)).port}`;
    [api, login, pages, links, chat] = await Promise.all([
      samples.start(".", () => [process.execPath, "hono-ratelimit.ts"], {
        UPSTASH_REDIS_REST_URL: `${url}/redis/app`,
        UPSTASH_REDIS_REST_TOKEN: "local",
      }),
      samples.start(".", () => ["node", "express-login.js"], {
        REDIS_URL: `redis://hutch:${redisPort}`,
      }),
      startPages(),
      startWorker("worker"),
      startChat(),
    ]);
  });
  afterAll(async () => {
    await Promise.all(chat.map((user) => user.leave()));
    await cluster?.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  /** Two processes of one application. */
  async function startPages(): Promise<string[]> {
    const build = ["node_modules/.bin/nitropack", "build"];
    expect(await samples.run("nitro", build, { HUTCH_URL: url })).toMatchObject({ exitCode: 0 });
    const start = () => samples.start("nitro", () => ["node", ".output/server/index.mjs"], {});
    return Promise.all([start(), start()]);
  }

  /** On the program of `workerd` itself; the script of its package would leave it behind when it is killed. */
  function startWorker(folder: string): Promise<string> {
    const packages = samples.path("worker/node_modules/@cloudflare");
    const program = join(packages, readdirSync(packages)[0]!, "bin/workerd");
    return samples.start(
      folder,
      (port) => [program, "serve", "config.capnp", `--socket-addr=http=127.0.0.1:${port}`],
      { HUTCH_URL: cluster.urls.join() },
    );
  }

  /** The second server names the last node, so that messages cross nodes before and after the first is killed. */
  async function startChat(): Promise<ChatUser[]> {
    const start = (host: string) =>
      samples.start("chat", () => ["node", "server.js"], {
        REDIS_URL: `redis://${host}:${redisPort}`,
      });
    const [first, second] = await Promise.all([start("hutch"), start(HOSTS[2])]);
    const client = samples.path("chat/client.js");
    return [
      new ChatUser(client, first, "Ann", "kitchen"),
      new ChatUser(client, second, "Ben", "kitchen"),
      new ChatUser(client, second, "Carl", "garden"),
    ];
  }

  async function expectChatWorks(): Promise<void> {
    const [ann, ben, carl] = chat;
    const present = "In the kitchen: Ann, Ben";
    const who = (user: ChatUser) => {
      user.type("/who");
      return user.lines(1);
    };
    // A server misses the messages that are published while it subscribes.
    for (const user of [ben, ann])
      await until(
        "the servers hear each other",
        () => who(user),
        ([line]) => line === present,
      );
    ann.type("tea?");
    expect([await ann.lines(1), await ben.lines(1)]).toEqual([["Ann: tea?"], ["Ann: tea?"]]);
    carl.type("/all rain!");
    for (const user of chat) expect(await user.lines(1)).toEqual(["Carl to all: rain!"]);
  }

  /** Of `count` requests at once, how many the API answered. */
  async function passed(user: string, count: number): Promise<number> {
    const ask = async () => (await fetch(api, { headers: { "X-User": user } })).status;
    const statuses = await Promise.all(Array.from({ length: count }, ask));
    return statuses.filter((status) => status === 200).length;
  }

  const textOf = async (address: string, headers = {}): Promise<string> =>
    (await fetch(address, { headers })).text();
  const greeting = (cookie = ""): Promise<string> => textOf(login, { cookie });

  async function cookieOf(name: string): Promise<string> {
    const answer = await fetch(`${login}/login/${name}`, { method: "POST" });
    return answer.headers.get("Set-Cookie")!.split(";")[0]!;
  }

  test("Hono with @upstash/ratelimit lets 10 of 30 requests through", async () => {
    expect(await passed("ann", 30)).toBe(10);
  });

  test("Express with connect-redis knows who has logged in", async () => {
    const cookie = await cookieOf("Ann");
    expect([await greeting(), await greeting(cookie)]).toEqual(["Hello stranger\n", "Hello Ann\n"]);
  });

  test("socket.io: two servers share rooms, broadcasts and fetchSockets", async () => {
    for (const user of chat) expect((await user.lines(1))[0]).toStartWith("Welcome");
    await expectChatWorks();
  });

  /** What the pages show once that is in their cache: Nitro answers before it has written it. */
  async function rendered(): Promise<string> {
    const text = await textOf(pages[0]!);
    await until(
      "the page is in the cache",
      () => textOf(`${pages[1]}/cache`),
      (keys) => keys.includes("nitro:handlers:home:"),
    );
    return text;
  }

  test("Nitro: two processes have one cache, which is listed and cleared", async () => {
    const text = await rendered();
    expect(text).toStartWith("Rendered by process ");
    expect(await textOf(pages[1])).toBe(text);
    await fetch(`${pages[1]}/cache`, { method: "DELETE" });
    expect(await (await fetch(`${pages[0]}/cache`)).json()).toEqual([]);
  });

  test("a Worker on workerd has its KV namespace", async () => {
    const link = `${links}/docs`;
    const headers = { "X-User": "Zoe" };
    await fetch(link, { method: "PUT", body: "https://example.org/", headers });
    const found = await fetch(link, { redirect: "manual" });
    expect(found.headers.get("Location")).toBe("https://example.org/");
    expect(await (await fetch(links)).json()).toEqual([{ name: "docs", metadata: { by: "Zoe" } }]);
    await fetch(link, { method: "DELETE" });
    expect((await fetch(link)).status).toBe(404);
  });

  test("every call of a KV namespace on workerd", async () => {
    const folder = samples.path("every-call");
    mkdirSync(folder);
    copyFileSync(samples.path("worker/config.capnp"), join(folder, "config.capnp"));
    copyFileSync(join(import.meta.dir, "every-call.js"), join(folder, "worker.js"));
    const worker = await startWorker("every-call");
    const answerOf = async (step) => (await fetch(`${worker}/${step}`)).json();
    const metadata = { by: "Zoë 日本 🍏", list: [1, null] };
    const whole = { value: { n: "ü" }, metadata, cacheStatus: null };
    const nothing = { value: null, metadata: null, cacheStatus: null };
    expect(await answerOf("values")).toEqual({
      whole,
      text: '{"n":"ü"}',
      bytes: [0, 255],
      stream: "streamed",
      empty: "",
      none: [null, nothing],
      many: [
        ["stream", "streamed"],
        ["none", null],
      ],
      manyWhole: [
        ["a/b?c=ü%", whole],
        ["none", nothing],
      ],
    });
    const { expiration, ...lists } = await answerOf("lists");
    expect(lists).toEqual({
      first: {
        keys: [{ name: "l/1", expiration, metadata: "é" }],
        list_complete: false,
        cursor: "l/2",
        cacheStatus: null,
      },
      rest: { keys: [{ name: "l/2" }], list_complete: true, cacheStatus: null },
    });
    expect(await answerOf("errors")).toEqual([
      expect.stringMatching(/^Error: KV PUT failed: 413 .* links --value-bytes-max SIZE/),
      expect.stringMatching(/^Error: KV PUT failed: 414 .* key-bytes-max/),
      expect.stringMatching(/^Error: KV PUT failed: 400 Cannot use TTL "-1"/),
      expect.stringMatching(/^Error: KV GET_BULK failed: 400 .* is not valid JSON/),
      expect.stringMatching(/^Error: KV GET_BULK failed: 400 Cannot get 101 keys at once/),
    ]);
  });

  test("all go on while the node is killed that they are connected to", async () => {
    const cookie = await cookieOf("Ben");
    const link = `${links}/kept`;
    await fetch(link, { method: "PUT", body: "https://example.org/" });
    const text = await rendered();
    const allowed = passed("ben", 30);
    await cluster.kill(0);
    expect(await allowed).toBeWithin(0, 11);
    expect((await allowed) + (await passed("ben", 30))).toBeWithin(0, 11);
    expect(await passed("carl", 30)).toBe(10);
    await until(
      "who had logged in is known",
      () => greeting(cookie),
      (said) => said === "Hello Ben\n",
    );
    expect(await greeting(await cookieOf("Dora"))).toBe("Hello Dora\n");
    for (const page of pages) expect(await textOf(page)).toBe(text);
    expect((await fetch(link, { redirect: "manual" })).status).toBe(302);
    expect((await fetch(`${links}/new`, { method: "PUT", body: "x" })).status).toBe(201);
    await expectChatWorks();
  });
});

/**
 * The configurations of ops/proxies as they stand there, in front of three nodes: only ports, certificates and the addresses of the nodes are
 * others. A proxy that is not installed is named on standard error (`apt-get install nginx haproxy caddy`).
 */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { once } from "node:events";
import { mkdirSync, readFileSync, rmSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect as connectPlain, createServer } from "node:net";
import { connect } from "node:tls";
import { EventSource } from "eventsource";
import { HutchClient } from "../../src/client/hutch-client.ts";
import { ClusterProcess } from "../harness/node-process.ts";
import { PeerRelay } from "../harness/drills/peer-relay.ts";
import { freePort } from "../harness/free-port.ts";
import { until } from "../harness/until.ts";
import { untilAllUp } from "../harness/cluster-eyes.ts";
import { blocksOf, pageText } from "../harness/pages.ts";
import { describeUnless, lacking, lackingLoopbackAddresses, testUnless } from "../harness/skips.ts";
import { noBrowser, startBrowser, watchedPage } from "../ui/browser.ts";
import { NAME, PROXIES, type ProxyName, siteOf } from "../support/proxies.ts";
import { required } from "../harness/prerequisites.ts";

const NODE_SETTINGS = blocksOf(pageText("docs/reference/proxies.md"))[0]!.lines.join("\n");

const names = Object.keys(PROXIES) as ProxyName[];
const ports = new Map(names.map((name) => [name, freePort()]));
const originOf = (name: ProxyName): string => `https://${NAME}:${ports.get(name)}`;

// The tests below run with the proxies that are installed. Each missing one is listed as a skip.
for (const name of names.filter((each) => lacking(each) !== undefined))
  testUnless(lacking(name))(`through ${name} as on the page`, () => undefined);

type Send = (url: string, init?: RequestInit) => Promise<Response>;

/** The names of the events that an `EventSource` has had. */
function watchOf(url: string, send: Send, ends: DisposableStack): ReadonlySet<string> {
  const heard = new Set<string>();
  const source = new EventSource(url, { fetch: (target, init) => send(String(target), init) });
  ends.defer(() => source.close());
  for (const name of ["ready", "change"]) source.addEventListener(name, () => heard.add(name));
  return heard;
}

async function nodeOf(sent: Promise<Response>): Promise<string> {
  const response = await sent;
  await response.bytes();
  return response.headers.get("X-Node") ?? "";
}

/** Returns the URL of a TCP balancer that passes its first connection to one node, and all later ones to another. */
function tcpBalancer(firstUrl: string, laterUrl: string, ends: DisposableStack): string {
  let count = 0;
  const port = freePort();
  const server = createServer((client) => {
    const target = new URL(count++ === 0 ? firstUrl : laterUrl);
    const node = connectPlain(Number(target.port), target.hostname);
    const end = () => void [client.destroy(), node.destroy()];
    ends.defer(end);
    client.on("error", end).pipe(node).on("error", end).pipe(client);
  }).listen(port, "127.0.0.1");
  ends.defer(() => void server.close());
  return `http://127.0.0.1:${port}`;
}

/** Returns the address of a relay to a node, which closes a connection after `bytesMax` bytes of its responses. */
function cuttingRelay(url: string, bytesMax: number, ends: DisposableStack): string {
  const port = freePort();
  const server = createServer((client) => {
    const node = connectPlain(Number(new URL(url).port), new URL(url).hostname);
    const end = () => void [client.destroy(), node.destroy()];
    ends.defer(end);
    client.on("error", end).pipe(node).on("error", end);
    let leftBytes = bytesMax;
    node.on("data", (part: Buffer) => {
      client.write(part.subarray(0, leftBytes));
      leftBytes -= part.length;
      if (leftBytes > 0) return;
      node.destroy();
      client.end();
    });
  }).listen(port, "127.0.0.1");
  ends.defer(() => void server.close());
  return `127.0.0.1:${port}`;
}

const installed = names.filter((name) => lacking(name) === undefined);

describeUnless(installed.length === 0 ? lacking(...names) : undefined)(
  "through a proxy as on the page",
  () => {
    let directory: string;
    let cluster: ClusterProcess;
    let proxies: Bun.Subprocess[] = [];
    let relay: PeerRelay | undefined;

    /** As a browser or `curl` asks: by name, which no name server knows. */
    const sendTo =
      (name: ProxyName): Send =>
      (url, init = {}) => {
        const headers = new Headers(init.headers);
        const { host, pathname, search } = new URL(url, originOf(name));
        headers.set("Host", host);
        const path = url.startsWith("/") ? url : pathname + search;
        const tls = { rejectUnauthorized: false, serverName: NAME };
        return fetch(`https://127.0.0.1:${ports.get(name)}${path}`, { ...init, headers, tls });
      };

    function startProxy(name: ProxyName): Bun.Subprocess {
      const home = join(directory, name);
      mkdirSync(home);
      writeFileSync(join(home, "site"), siteOf(name, home, ports.get(name)!, cluster.urls));
      return Bun.spawn([required(name), ...PROXIES[name](home)], {
        env: { ...process.env, HOME: home },
        stdio: ["ignore", "ignore", Bun.file(join(home, "log"))],
      });
    }

    beforeAll(async () => {
      directory = mkdtempSync(join(tmpdir(), "hutch-proxies-"));
      const config = join(directory, "hutch.toml");
      // The origins of the page, with the ports of this test.
      const origins = names.map(originOf).join();
      writeFileSync(config, NODE_SETTINGS.replace(`https://${NAME}`, origins));
      const args = ["--config", config, "--partitions", "16"];
      if (lackingLoopbackAddresses() === undefined) relay = await PeerRelay.start(3);
      const argsOf = (index: number) => relay?.argsOf(index) ?? [];
      cluster = await ClusterProcess.start(3, directory, { args, argsOf });
      await untilAllUp(cluster);
      proxies = installed.map(startProxy);
      for (const name of installed)
        await until(
          `${name} is ready: ${join(directory, name, "log")}`,
          () => sendTo(name)("/readyz").catch(() => undefined),
          (answer) => answer?.status === 200,
        );
    });

    afterAll(async () => {
      for (const proxy of proxies) proxy.kill();
      await Promise.all(proxies.map(({ exited }) => exited));
      await cluster?.stop();
      relay?.stop();
      rmSync(directory, { recursive: true, force: true });
    });

    /** All proxies at once, since most of it is to wait; what fails says whose it is. */
    const throughEach = (work: (name: ProxyName, send: Send) => Promise<void>): Promise<unknown> =>
      Promise.all(
        installed.map((name) =>
          work(name, sendTo(name)).catch((cause: unknown) => {
            throw new Error(`through ${name}`, { cause });
          }),
        ),
      );

    test("keys, conditions and entity tags arrive as they were sent", async () => {
      await throughEach(async (name, send) => {
        for (const key of [
          "a%2Fb",
          "a//b",
          "a/./b",
          "%2e%2e%2fx",
          "a%20b%3F",
          "%C3%BC",
          "a+b;c=d",
        ]) {
          expect((await send(`/v1/kv/${name}/${key}`, { method: "PUT", body: key })).status).toBe(
            204,
          );
          expect(await (await fetch(cluster.key(0, name, key))).text()).toBe(key);
        }
        const path = `/v1/kv/${name}/page`;
        const page = { "Content-Type": "text/html" };
        const body = "<p>".repeat(2000);
        await send(path, { method: "PUT", body, headers: page });
        const read = await send(path, { headers: { "Accept-Encoding": "gzip" } });
        const tag = read.headers.get("etag")!;
        expect([await read.text(), tag]).toEqual([body, expect.stringMatching(/^"/)]);
        const again = await send(path, { headers: { "If-None-Match": tag } });
        const write = { method: "PUT", body: "new", headers: { ...page, "If-Match": tag } };
        expect([again.status, (await send(path, write)).status]).toEqual([304, 204]);
      });
    });

    test.each([
      ["names with punctuation", { user_id: "7", "app.version": "2", "a+b": "3" }],
      ["the largest size", { a: "x".repeat(4095) }],
      [
        "many names",
        Object.fromEntries(Array.from({ length: 150 }, (_, at) => [`n${at}`, "x".repeat(23)])),
      ],
    ])("metadata of %s is stored and returned", async (_, meta) => {
      const headers = Object.fromEntries(
        Object.entries(meta).map(([name, value]) => [`x-meta-${name}`, value]),
      );
      await throughEach(async (name, send) => {
        const path = `/v1/kv/${name}/meta-${Object.keys(meta).length}`;
        const put = await send(path, { method: "PUT", body: "1", headers });
        const read = await send(path);
        expect([put.status, read.status]).toEqual([204, 200]);
        expect(Object.fromEntries(read.headers)).toMatchObject(headers);
      });
    });

    test("a causal context of the largest size reaches the node", async () => {
      await throughEach(async (name, send) => {
        const headers = { "X-Causal-Context": "A".repeat(8192), "X-Meta-A": "x".repeat(4095) };
        const put = await send(`/v1/kv/${name}/context`, { method: "PUT", body: "1", headers });
        expect(await put.text()).toContain('"bad-context"');
      });
    });

    test("large bodies, slow ones and long lists pass whole", async () => {
      await throughEach(async (name, send) => {
        const value = "x".repeat(2 ** 20);
        const path = `/v1/kv/${name}/large`;
        const put = await send(path, {
          method: "PUT",
          body: value,
          headers: { "X-Timeout": "30s" },
        });
        const read = await send(path, { headers: { "X-Timeout": "30s" } });
        expect([put.status, await read.text()]).toEqual([204, value]);
        let line = 0;
        const slowly = new ReadableStream({
          async pull(controller) {
            if (line === 8) return controller.close();
            await Bun.sleep(900);
            const row = { key: `slow-${line++}`, value: "x".repeat(8000) };
            controller.enqueue(new TextEncoder().encode(`${JSON.stringify(row)}\n`));
          },
        });
        const fast = Array.from(
          { length: 3000 },
          (_, i) => `{"key":"k${i}","value":"${"v".repeat(1000)}"}`,
        );
        const headers = { "Content-Type": "application/x-ndjson", "X-Timeout": "30s" };
        const imports = [slowly, fast.join("\n")].map(async (body) => {
          const answer = await send(`/v1/import/list-${name}`, { method: "POST", headers, body });
          return answer.json();
        });
        const whole = { failed: 0, errors: [] };
        expect(await Promise.all(imports)).toEqual([
          { imported: 8, ...whole },
          { imported: 3000, ...whole },
        ]);
        const client = new HutchClient({ urls: [originOf(name)], fetch: send });
        let count = 0;
        for await (const _ of client.bucket(`list-${name}`).keys()) count++;
        expect(count).toBe(3008);
      });
    });

    test("what a node refuses before it has read it is told, and harms nobody else", async () => {
      await throughEach(async (_, send) => {
        for (const mib of [2, 5]) {
          const body = new Uint8Array(mib * 2 ** 20);
          const refused = await send("/v1/kv/demo/too-large", { method: "PUT", body });
          const { code } = (await refused.json()) as { code: string };
          expect([refused.status, code]).toEqual([413, "value-too-large"]);
        }
        const others = Array.from({ length: 9 }, () => send("/v1/buckets"));
        for (const answer of await Promise.all(others)) expect(answer.status).toBe(200);
      });
    });

    testUnless(lacking("nginx"))(
      "nginx passes a refusal on before the upload has arrived",
      async () => {
        const socket = connect({
          host: "127.0.0.1",
          port: ports.get("nginx"),
          rejectUnauthorized: false,
        });
        try {
          socket.write(
            `PUT /v1/kv/demo/huge HTTP/1.1\r\nHost: ${NAME}\r\nContent-Length: ${100 * 2 ** 30}\r\n\r\nbegin`,
          );
          const [head] = await once(socket, "data", { signal: AbortSignal.timeout(20_000) });
          expect(String(head)).toStartWith("HTTP/1.1 413");
        } finally {
          socket.destroy();
        }
      },
    );

    testUnless(lacking("nginx"))("nginx fails a download that its node has cut", async () => {
      const put = (path: string, body: string) =>
        until(
          `${path} is stored`,
          async () => (await fetch(cluster.url(0) + path, { method: "PUT", body })).ok,
        );
      await put("/v1/buckets/films", `{"valueBytesMax":32000000}`);
      await put("/v1/kv/films/cut", "x".repeat(1_500_000));
      using ends = new DisposableStack();
      const [home, port] = [mkdtempSync(join(directory, "cut-")), freePort()];
      const site = siteOf("nginx", home, port, cluster.urls)
        .replace(`listen ${port}`, `listen 127.0.0.1:${port}`)
        .replaceAll(/(?<=server )127\S+/g, cuttingRelay(cluster.url(0), 500_000, ends));
      writeFileSync(join(home, "site"), site);
      await using _nginx = Bun.spawn([required("nginx"), ...PROXIES.nginx(home)], {
        stderr: "ignore",
      });
      const init = { headers: { Host: NAME }, tls: { rejectUnauthorized: false } };
      const get = (path: string) => fetch(`https://127.0.0.1:${port}${path}`, init);
      await until(
        "nginx is ready",
        () => get("/readyz").catch(() => undefined),
        (answer) => answer?.status === 200,
      );
      const download = get("/v1/kv/films/cut").then(
        async (answer) => (await answer.bytes()).length,
      );
      await expect(download).rejects.toMatchObject({ code: "ECONNRESET" });
    });

    testUnless(lacking("nginx"))("nginx sends few requests to a node that hangs", async () => {
      const { child } = cluster.node(2);
      const reads: Promise<unknown>[] = [];
      let hangingCount = 0;
      child.kill("SIGSTOP");
      try {
        for (let at = 0; at < 30; at++) {
          const read = sendTo("nginx")("/healthz").then((response) => response.text());
          reads.push(read);
          if ((await Promise.race([read, Bun.sleep(700)])) === undefined) hangingCount++;
        }
      } finally {
        child.kill("SIGCONT");
      }
      await Promise.all(reads);
      await untilAllUp(cluster);
      expect(hangingCount).toBeLessThan(4);
    });

    testUnless(lacking("nginx"))(
      "nginx holds more watches than its default of 512 connections allows",
      async () => {
        using sockets = new DisposableStack();
        const port = ports.get("nginx");
        for (let count = 0; count < 300; count += 20) {
          const heads = Array.from({ length: 20 }, () => {
            const socket = connect({ host: "127.0.0.1", port, rejectUnauthorized: false });
            sockets.defer(() => socket.destroy());
            socket.write(`GET /v1/watch/crowd HTTP/1.1\r\nHost: ${NAME}\r\n\r\n`);
            return once(socket, "data", { signal: AbortSignal.timeout(20_000) });
          });
          for (const [head] of await Promise.all(heads))
            expect(String(head)).toStartWith("HTTP/1.1 200");
        }
      },
    );

    test("a session goes on while a node dies and comes back", async () => {
      const badGateways: ProxyName[] = [];
      const sessions = new Map(
        installed.map((name) => {
          const send: Send = async (url, init) => {
            const response = await sendTo(name)(url, init);
            if (response.status === 502) badGateways.push(name);
            return response;
          };
          const options = { urls: [originOf(name)], fetch: send, session: true };
          return [name, new HutchClient(options).bucket<number>(`session-${name}`)];
        }),
      );
      const steps = (from: number, to: number) =>
        throughEach(async (name) => {
          const bucket = sessions.get(name)!;
          for (let i = from; i < to; i++) {
            await bucket.put("n", i);
            expect(await bucket.get("n")).toBe(i);
          }
        });
      await steps(0, 10);
      await cluster.kill(1);
      await steps(10, 60);
      await cluster.restart(1);
      await steps(60, 90);
      expect(badGateways.filter((name) => name === "caddy").length).toBeLessThanOrEqual(2);
    });

    testUnless(noBrowser)("the dashboard is live, and can write", async () => {
      const rules = [`--host-resolver-rules=MAP ${NAME} 127.0.0.1`, "--ignore-certificate-errors"];
      const browser = await startBrowser(rules);
      try {
        await throughEach(async (name, send) => {
          const { page, troubles } = await watchedPage(browser, [originOf(name)]);
          const events = page.waitForResponse(/\/v1\/admin\/live$/);
          await page.goto(`${originOf(name)}/ui`);
          expect((await events).status()).toBe(200);
          for (const id of ["n1", "n2", "n3"])
            await page.getByText(id, { exact: true }).first().waitFor();
          const path = `/v1/kv/${name}/note`;
          await send(path, { method: "PUT", body: "before" });
          await page.goto(`${originOf(name)}/ui#/keys/${name}?key=note`);
          const panel = page.getByRole("region", { name: "Key", exact: true });
          await panel.getByRole("button", { name: "Edit" }).click();
          await panel.getByLabel("Value", { exact: true }).last().fill(`by ${name}`);
          await panel.getByRole("button", { name: "Save" }).click();
          await panel.getByText("Saved: ").waitFor();
          expect(await (await send(path)).text()).toBe(`by ${name}`);
          expect(troubles).toEqual([]);
        });
      } finally {
        await browser.close();
      }
    });

    testUnless(lackingLoopbackAddresses())(
      "open watches and kept connections leave a node that is cut off",
      async () => {
        using ends = new DisposableStack();
        await untilAllUp(cluster);
        const [forFetch, forWatch] = [0, 1].map(() =>
          tcpBalancer(cluster.url(2), cluster.url(0), ends),
        );
        const watches = [
          watchOf(`${forWatch}/v1/watch/cut`, fetch, ends),
          ...installed.flatMap((name) =>
            Array.from({ length: 6 }, () =>
              watchOf(`${originOf(name)}/v1/watch/cut`, sendTo(name), ends),
            ),
          ),
        ];
        await until("all watches are ready", () => watches.every((heard) => heard.has("ready")));
        const read = () => nodeOf(fetch(`${forFetch}/v1/kv/cut/k`));
        expect([await read(), await read()]).toEqual(["n3", "n3"]);

        relay!.partition([2], [0, 1]);
        await until(
          "n3 is cut off",
          async () => !(await fetch(`${cluster.url(2)}/readyz?quorum`)).ok,
        );
        expect((await fetch(cluster.key(0, "cut", "k"), { method: "PUT", body: "1" })).status).toBe(
          204,
        );
        await until("all watches have the change", () =>
          watches.every((heard) => heard.has("change")),
        );
        await read();
        expect(await read()).toBe("n1");
        await throughEach(async (_, send) => {
          const nodes: string[] = [];
          for (let count = 0; count < 30; count++) nodes.push(await nodeOf(send("/v1/cluster")));
          expect(nodes.filter((node) => node === "n3").length).toBeLessThan(20);
        });
      },
    );

    test("the last survivor is cut off, and still serves at ONE", async () => {
      await Promise.all([cluster.kill(1), cluster.kill(2)]);
      await until(
        "n1 is cut off",
        async () => !(await fetch(`${cluster.url(0)}/readyz?quorum`)).ok,
      );
      const verdicts = {
        haproxy: "backend 'hutch' has no server",
        caddy: `"status_code":503,"host":"${new URL(cluster.url(0)).host}"`,
        nginx: "",
      };
      await throughEach(async (name, send) => {
        await until("the proxy knows", () =>
          readFileSync(join(directory, name, "log"), "utf8").includes(verdicts[name]),
        );
        const [path, headers] = [`/v1/kv/${name}/alone`, { "X-Consistency": "ONE" }];
        expect((await send(path, { method: "PUT", body: "kept", headers })).status).toBe(204);
        expect(await (await send(path, { headers })).text()).toBe("kept");
      });
      await cluster.kill(0);
      await throughEach(async (_, send) => {
        expect((await send("/v1/kv/demo/k", { method: "PUT", body: "1" })).status).toBeWithin(
          502,
          504,
        );
      });
    });
  },
);

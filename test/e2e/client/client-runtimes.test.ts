/** One table of scenes on every runtime of the built client, and the pages of Next.js, whose builds are nightly. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { HutchClient } from "../../../src/client/index.ts";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { freePort } from "../../harness/free-port.ts";
import { type NodeProcess, withCluster } from "../../harness/node-process.ts";
import { ROOT } from "../../harness/pages.ts";
import { until } from "../../harness/until.ts";
import { sliced } from "../../support/long-run.ts";
import { testAuthority } from "../../support/test-certificates.ts";
import { sharedNode } from "./client-runner.ts";
import { BUN, DENO, Host, NODE, type Runtime, WORKERD, nextJs } from "./runtimes/hosts.ts";
import { describeUnless } from "../../harness/skips.ts";

const OUTAGE_MS = 2000;
const node = sharedNode();
const directory = mkdtempSync(join(tmpdir(), "hutch-runtimes-"));
afterAll(() => rmSync(directory, { recursive: true }));
const authority = join(directory, "ca.pem");
writeFileSync(authority, testAuthority().certificatePem);

/** Runs a call of `runtimes/calls.mjs`, with one client and one bucket for each scene. */
type Ask = (call: string, urls: readonly string[], count?: number) => Promise<unknown>;

/** A node behind a port that opens at once, so that the length of an outage does not depend on the machine. */
function relay(port: number, target: NodeProcess | Promise<NodeProcess>): Bun.Server<undefined> {
  return Bun.serve({
    hostname: "127.0.0.1",
    port,
    fetch: async (request) => {
      const { url, method, headers } = request;
      const body = request.body && (await request.bytes());
      return fetch((await target).url + new URL(url).pathname, { method, headers, body });
    },
  });
}

/** The `retry` of a write that cannot connect to a node which is known to be down, or has never responded. */
const refusalOn = (runtime: Runtime): string =>
  runtime === WORKERD || runtime === DENO ? "safe-with-idempotency-key" : "safe";

function diesAtThirdRequest(): Bun.Server<undefined> {
  let count = 0;
  return Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request, server) {
      await request.bytes();
      if (++count > 2) void server.stop(true);
      return new Response(null, { status: 204, headers: { "X-Node": "n1" } });
    },
  });
}

const SCENES: Record<string, (ask: Ask, runtime: Runtime) => Promise<void>> = {
  async "no call of a burst fails"(ask) {
    for (const total of [100, 200])
      expect(await ask("burst", [node.url], 100)).toEqual([100, total, "4"]);
  },

  "no call fails while the only node restarts for 2 s": (ask) =>
    withCluster(
      1,
      async (cluster) => {
        const port = freePort();
        const urls = [`http://127.0.0.1:${port}`];
        await using before = relay(port, cluster.node(0));
        expect(await ask("burst", urls, 10)).toEqual([10, 10, "4"]);
        await Promise.all([before.stop(true), cluster.kill(0, "SIGTERM")]);
        const [waiting, restarted] = [ask("burst", urls, 10), cluster.restart(0)];
        await Bun.sleep(OUTAGE_MS);
        await using _after = relay(port, restarted);
        expect(await waiting).toEqual([10, 20, "4"]);
      },
      { hasSeeds: false },
    ),

  "no call fails after one of three nodes is killed": (ask) =>
    withCluster(3, async (cluster) => {
      await untilAllUp(cluster);
      expect(await ask("burst", cluster.urls, 30)).toEqual([30, 30, "4"]);
      await cluster.kill(1);
      expect(await ask("burst", cluster.urls, 30)).toEqual([30, 60, "4"]);
    }),

  async "a refused HTTPS connection is reported as safe where the runtime proves it"(ask, runtime) {
    expect(await ask("put", [`https://127.0.0.1:${freePort()}`])).toMatchObject({
      code: "node-unreachable",
      retry: refusalOn(runtime),
    });
  },

  async "a write is not reported as safe if its node dies after it has arrived"(ask, runtime) {
    for (const kindOfWrite of [0, 1, 2]) {
      using server = diesAtThirdRequest();
      expect(await ask("writeOnKept", [`http://127.0.0.1:${server.port}`], kindOfWrite)).toEqual([
        "safe-with-idempotency-key",
        refusalOn(runtime),
      ]);
    }
  },
};

/** A page that shows one read. Its client is made during the first render, and shared with the other pages. */
const page = ({ head = "", first = "", options = "" }): string => `
  import { Suspense } from "react";
  import { cookies } from "next/headers";
  import { HutchClient } from "../../client.js";
  ${head}
  async function Value() {
    ${first}
    globalThis.hutch ??= new HutchClient({ urls: [process.env.HUTCH_URL] });
    return <p>{"value=" + (await globalThis.hutch.bucket("pages").get("k", { ${options} }))}</p>;
  }
  export default function Page() { return <Suspense><Value /></Suspense>; }`;

/** The first word of a name says whether the page shows the value of its build or the current one. */
const PAGES = {
  "static-plain": page({}),
  "static-only": page({ head: 'export const dynamic = "error";' }),
  "dynamic-cookies": page({ first: "await cookies();" }),
  "dynamic-forced": page({ head: 'export const dynamic = "force-dynamic";' }),
  "dynamic-no-store": page({ head: 'export const fetchCache = "default-no-store";' }),
};
const COMPONENT_PAGES = {
  "static-cached": page({ first: '"use cache";', options: "maxStalenessMs: 60000" }),
  "dynamic-plain": page({}),
  "dynamic-bounded": page({ options: "maxStalenessMs: 60000" }),
};
/** A wrapper hides the render from the client. This one follows the advice of docs/reference/client.md. */
const WRAPPED_PAGES = {
  "dynamic-wrapped": page({
    head: 'export const fetchCache = "default-cache";',
    first: `await cookies();
      const inner = (globalThis.unwrapped ??= fetch);
      globalThis.fetch = (url, init) => inner(url, { ...init, cache: "no-store" });`,
  }),
};

function withPages(version: 14 | 16, pages: Record<string, string>, settings = {}) {
  const files = Object.entries(pages).map(([name, text]) => [`app/${name}/page.js`, text]);
  const runtime = nextJs(version, Object.fromEntries(files), settings);
  return { runtime, paths: ["/route", "/middleware"], pages: Object.keys(pages) };
}

const FAST = {
  Node: { runtime: NODE },
  Bun: { runtime: BUN },
  Deno: { runtime: DENO },
  workerd: { runtime: WORKERD },
};
const ALL = {
  ...FAST,
  "Next.js 14": withPages(14, PAGES),
  "Next.js 16": withPages(16, PAGES),
  "Next.js 16 with a wrapper around fetch": { ...withPages(16, WRAPPED_PAGES), paths: [] },
  "Next.js 16 with cacheComponents": {
    ...withPages(16, COMPONENT_PAGES, { cacheComponents: true }),
    paths: ["/route"],
  },
};

let bucketCount = 0;
const store = (value: number) =>
  new HutchClient({ urls: [node.url] }).bucket("pages").put("k", value);

for (const [title, { runtime, paths = ["/"], pages }] of Object.entries(sliced(ALL, FAST))) {
  const host = new Host(runtime, mkdtempSync(join(directory, "host-")));
  const missing = await host.install();
  const start = () => host.start({ HUTCH_URL: node.url, HUTCH_CA: authority });

  describeUnless(missing)(`on ${title}`, () => {
    beforeAll(() => store(1).then(start));
    afterAll(() => host.stop());

    for (const path of paths)
      test.each(Object.keys(SCENES))(`at ${path}, %s`, (scene) => {
        const name = `b${bucketCount++}`;
        const ask: Ask = async (call, urls, count) => {
          const given = encodeURIComponent(JSON.stringify({ call, urls, name, count }));
          return JSON.parse(await host.text(`${path}?given=${given}`));
        };
        return SCENES[scene](ask, runtime);
      });

    if (pages === undefined) return;
    test("a static page shows the value of its build, and a dynamic page the current one", async () => {
      const expectPages = async (built: number, current: number) => {
        await store(current);
        for (const name of pages) {
          const shown = /value=(\w+)/.exec(await host.text(`/${name}`))?.[1];
          expect(`${name} ${shown}`).toBe(`${name} ${name.startsWith("static") ? built : current}`);
        }
      };
      await expectPages(1, 2);
      await expectPages(1, 3);
      await start();
      await expectPages(3, 4);
    });
  });
}

/** A static page in each router, which shows a variable. */
const BUILT_PAGES = {
  "app/new/page.js": 'export default () => <p>{"value=" + process.env.MADE_BY}</p>;',
  "pages/old.js": `export const getStaticProps = () => ({ props: { text: "value=" + process.env.MADE_BY } });
    export default function Page({ text }) { return <p>{text}</p>; }`,
  "app/revalidate/route.js": `import { revalidatePath } from "next/cache";
    export const dynamic = "force-dynamic";
    export function GET() { revalidatePath("/new"); return new Response(); }`,
};

for (const version of sliced([16] as const, [])) {
  const folder = mkdtempSync(join(directory, "host-"));
  const handler = readFileSync(join(ROOT, "scripts/built-client/next.js"), "utf8");
  const settings = { cacheHandler: join(folder, "cache.js"), cacheMaxMemorySize: 0 };
  const host = new Host(nextJs(version, { ...BUILT_PAGES, "cache.js": handler }, settings), folder);

  describeUnless(await host.install())(`hutch/next on Next.js ${version}`, () => {
    afterAll(() => host.stop());

    test("a page of the build is served until it is revalidated", async () => {
      const variables = { HUTCH_URL: node.url, HUTCH_CA: authority, MADE_BY: "server" };
      await host.start(variables, { MADE_BY: "build" });
      const makers = () =>
        Array.fromAsync(
          ["/new", "/old"],
          async (path) => /value=(\w+)/.exec(await host.text(path))?.[1],
        );
      expect(await makers()).toEqual(["build", "build"]);
      await host.text("/revalidate");
      await until("the page is rendered again", makers, ([maker]) => maker === "server");
      expect(await makers()).toEqual(["server", "build"]);
    });
  });
}

/** The section "ETags" of docs/reference/proxies.md: the client's conditions through a real nginx that alters ETags. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { HutchClient, text } from "../../src/client/index.ts";
import { freePort } from "../harness/free-port.ts";
import { NodeProcess } from "../harness/node-process.ts";
import { required } from "../harness/prerequisites.ts";
import { describeUnless, lacking } from "../harness/skips.ts";
import { until } from "../harness/until.ts";

const HIDE = "proxy_hide_header ETag;";
const SITES = {
  weak: "gzip on;",
  suffixed: `${HIDE} add_header ETag $suffixed always;`,
  removed: `gzip on; ${HIDE}`,
  bare: `${HIDE} proxy_hide_header X-Causal-Context;`,
};
const KINDS = {
  ordinary: {},
  lww: { conflicts: "lww" },
  cache: { cache: { bytesMax: "1MiB" } },
  strong: { strong: true },
};

describeUnless(lacking("nginx"))("behind nginx", () => {
  const ports = Object.fromEntries(Object.keys(SITES).map((site) => [site, freePort()]));
  const urlOf = (site) => `http://127.0.0.1:${ports[site]}`;
  const through = (site) =>
    new HutchClient({ urls: [urlOf(site)], routing: "any", coalesce: false });
  let directory, node, nginx, direct;

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), "hutch-etags-"));
    node = await NodeProcess.start(join(directory, "node"));
    direct = new HutchClient({ urls: [node.url] });
    await direct.ensure(KINDS);
    const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
      (each) => `${each}_temp_path ${directory}/${each};`,
    );
    const servers = Object.entries(SITES).map(
      ([site, lines]) =>
        `server { listen 127.0.0.1:${ports[site]}; location / { proxy_pass ${node.url}; ${lines} } }`,
    );
    const config = join(directory, "nginx.conf");
    writeFileSync(
      config,
      `daemon off; master_process off; pid ${directory}/pid; events {}
      http {
        access_log off; gzip_types *; gzip_min_length 1; proxy_http_version 1.1; ${paths.join(" ")}
        map $upstream_http_etag $suffixed { '~^"(.+)"$' '"$1-gzip"'; }
        ${servers.join("\n")}
      }`,
    );
    nginx = Bun.spawn([required("nginx"), "-e", "stderr", "-p", directory, "-c", config]);
    await until(
      "nginx is ready",
      () => fetch(`${urlOf("bare")}/readyz`).catch(() => undefined),
      (response) => response?.ok,
    );
  });
  afterAll(async () => {
    nginx?.kill();
    await nginx?.exited;
    await node?.end("SIGKILL");
    rmSync(directory, { recursive: true, force: true });
  });

  /** Adds 1 to a count of 1, while another client sets it to 10. */
  async function overtakenUpdate(site, kind) {
    const other = direct.bucket(kind);
    await other.put(site, 1);
    const change = async (count) => {
      if (count === 1) await other.put(site, 10);
      return count + 1;
    };
    const code = await through(site)
      .bucket(kind)
      .update(site, change)
      .then(
        () => "",
        (error) => error.code,
      );
    const { value, contentEncoding } = await other.getEntry(site);
    return { code, value, contentEncoding };
  }

  const ALTERED = { weak: /^W\/"/, suffixed: /-gzip"$/ };
  for (const kind of Object.keys(KINDS)) {
    test.each(Object.keys(ALTERED))(`update works with a %s ETag, ${kind}`, async (site) => {
      expect(await overtakenUpdate(site, kind)).toEqual({ code: "", value: 11 });
      const { headers } = await fetch(`${urlOf(site)}/v1/kv/${kind}/${site}`);
      expect(headers.get("ETag")).toMatch(ALTERED[site]);
    });

    test.each(["removed", "bare"])(
      `update loses no write without an ETag (%s), ${kind}`,
      async (site) => {
        const hasCondition = ["strong", "cache"].includes(kind) && site === "removed";
        expect(await overtakenUpdate(site, kind)).toEqual(
          hasCondition ? { code: "", value: 11 } : { code: "bad-config", value: 10 },
        );
      },
    );
  }

  test("update keeps an encoding that is stored", async () => {
    await direct.bucket("ordinary").put("packed", 1, { contentEncoding: "gzip" });
    await through("weak")
      .bucket("ordinary")
      .update("packed", (count) => count + 1);
    expect(await direct.bucket("ordinary").getEntry("packed")).toMatchObject({
      value: 2,
      contentEncoding: "gzip",
    });
  });

  test.each(Object.keys(SITES))(
    "getOrSet replaces no value that it has not read (%s)",
    async (site) => {
      const [texts, key] = [direct.bucket("lww", { codec: text() }), `page-${site}`];
      await texts.put(key, "no JSON");
      const compute = async () => (await texts.put(key, '"other"'), "computed");
      await through(site)
        .bucket("lww")
        .getOrSet(key, compute, { onError: () => undefined });
      expect(await texts.get(key)).toBe('"other"');
    },
  );

  test.concurrent.each(["weak", "suffixed", "removed"])(
    "a lease renews and releases only itself (%s)",
    async (site) => {
      const [locks, key] = [through(site).bucket("strong"), `lock-${site}`];
      const other = direct.bucket("strong", { codec: text() });
      const renewed = await locks.lease(key, { ttl: "5s" });
      const { etag } = await other.getEntry(key);
      await until(
        "it is renewed",
        () => other.getEntry(key),
        (entry) => entry.etag !== etag,
      );
      await renewed.release();
      expect(await other.has(key)).toBe(false);

      const lost = await locks.lease(key, { ttl: "5s" });
      await other.put(key, "other", { context: "" });
      const isOver = async () => lost.signal.aborted || (await other.get(key)) !== "other";
      await until("a renewal has ended", isOver, Boolean);
      await lost.release();
      expect(await other.get(key)).toBe("other");
    },
  );

  test("a lease that could have no condition is refused", async () => {
    await expect(through("bare").bucket("strong").lease("lock-bare")).rejects.toMatchObject({
      code: "bad-config",
    });
  });
});

/** A real node is stopped with writes in its sockets, whose clients leave and write again at another node. */
// Needs real time.
import { expect, test } from "bun:test";
import { once } from "node:events";
import { constants } from "node:http2";
import { connect } from "node:net";
import { BATCH_TYPE, encodeGroup } from "../../../src/base/encoding/batch-groups.ts";
import { PAUSE_MS, STALL_MS } from "../../../src/cluster/membership/pause-guard.ts";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { freePort } from "../../harness/free-port.ts";
import { type ClusterProcess, withCluster } from "../../harness/node-process.ts";
import { DEFAULT_THRESHOLDS } from "../../harness/timeouts.ts";
import { until } from "../../harness/until.ts";
import { Http2Client } from "../../support/http2-client.ts";
import { encoded } from "../../support/resp-text.ts";

const BUCKETS = {
  plain: { strong: false, valueBytesMax: 2 ** 25 },
  latest: { conflicts: "lww" },
  strong: { strong: true },
};
const NAMES = Object.keys(BUCKETS);
/** More than a connection reads ahead, and less than the kernel takes for a stopped process. */
const LONG = "o".repeat(300_000);

function http(line: string, body = "", type = "application/json", header = ""): string {
  const head = `Host: localhost\r\nContent-Type: ${type}\r\nContent-Length: ${body.length}\r\n`;
  return `${line} HTTP/1.1\r\n${head}${header}\r\n${body}`;
}

function coalesced(path: string): string {
  const heads = [{ method: "PUT" as const, path, headers: {}, bytes: 3 }];
  const group = encodeGroup({ heads, bodies: [Buffer.from("old")] });
  return http("POST /v1/batch", Buffer.from(group).toString(), BATCH_TYPE);
}

/** By the key that each of them writes. */
function requestsTo(bucket: string): Record<string, string> {
  const operation = { op: "put", bucket, key: "batch", value: "old" };
  return {
    put: http(`PUT /v1/kv/${bucket}/put`, "old"),
    long: http(`PUT /v1/kv/${bucket}/long`, LONG),
    delete: http(`DELETE /v1/kv/${bucket}/delete`),
    touch: http(`POST /v1/touch/${bucket}/touch`, "", "text/plain", "X-TTL: 9d\r\n"),
    batch: http("POST /v1/batch", JSON.stringify({ ops: [operation] })),
    coalesced: coalesced(`/v1/kv/${bucket}/coalesced`),
    import: http(`POST /v1/import/${bucket}`, '{"key":"import","value":"old"}\n'),
    prefix: http(`POST /v1/deletions/${bucket}?prefix=prefix`),
    command: http(`POST /redis/${bucket}`, '["SET","command","old"]'),
    path: http(`GET /redis/${bucket}/del/path`),
  };
}

function commandsTo(bucket: string): Record<string, string> {
  const select = encoded(`SELECT ${NAMES.indexOf(bucket)}`);
  return {
    set: select + encoded("SET set old"),
    "long-set": select + encoded(`SET long-set ${LONG}`),
  };
}

async function sendAndClose(port: number, text: string): Promise<void> {
  const socket = connect(port, "127.0.0.1");
  await once(socket.end(text), "finish");
  socket.destroy();
}

async function stallWithWrites(cluster: ClusterProcess, redisPort: number): Promise<void> {
  await untilAllUp(cluster);
  for (const [name, properties] of Object.entries(BUCKETS)) {
    const init = { method: "PUT", body: JSON.stringify(properties) };
    expect((await fetch(`${cluster.url(0)}/v1/buckets/${name}`, init)).status).toBe(200);
  }
  const httpPort = Number(new URL(cluster.url(0)).port);
  const writes = NAMES.flatMap((bucket) => [
    ...Object.entries(requestsTo(bucket)).map(([key, text]) => ({
      bucket,
      key,
      text,
      port: httpPort,
    })),
    ...Object.entries(commandsTo(bucket)).map(([key, text]) => ({
      bucket,
      key,
      text,
      port: redisPort,
    })),
  ]);
  using kept = new Http2Client(cluster.url(0));
  const streams = NAMES.map((bucket) => ({ bucket, key: "stream" }));
  const keys = [...writes, ...streams];
  const putAll = (node: number, suffix: string): Promise<unknown> =>
    Promise.all(
      keys.map(({ bucket, key }) => {
        const init = { method: "PUT", body: "new", headers: { "X-TTL": "1h" } };
        const put = () => fetch(cluster.key(node, bucket, key + suffix), init);
        return until("the write succeeds", put, ({ status }) => status === 204);
      }),
    );

  const { child } = cluster.node(0);
  await kept.fetch("/healthz");
  child.kill("SIGSTOP");
  try {
    // A client of HTTP/2 leaves by a reset of its stream, and keeps the connection.
    for (const { bucket, key } of streams) {
      const { stream } = kept.begin(`PUT /v1/kv/${bucket}/${key}`, { "content-length": 3 });
      await once(stream.end("old"), "finish");
      stream.close(constants.NGHTTP2_CANCEL);
    }
    await Promise.all(writes.map(({ port, text }) => sendAndClose(port, text)));
    await Promise.all([putAll(1, ""), Bun.sleep(2 * STALL_MS)]);
  } finally {
    child.kill("SIGCONT");
  }
  // These come behind the old writes, and show that clients who wait are served.
  await putAll(0, "-later");
  await untilAllUp(cluster);
  const undone: string[] = [];
  for (const { bucket, key } of keys) {
    const response = await fetch(cluster.key(1, bucket, key));
    const leftMs = Date.parse(response.headers.get("X-Expires-At") ?? "") - Date.now();
    if ((await response.text()) !== "new" || !(leftMs <= 3_601_000))
      undone.push(`${bucket}/${key}`);
  }
  expect(undone).toEqual([]);
  await cluster.node(0).log("late_writes_refused");
}

test("a woken node runs no write whose client has left, whatever its bucket and its interface", async () => {
  const port = freePort();
  const redis = ["--redis-port", `${port}`, "--redis-buckets", NAMES.join()];
  const argsOf = (index: number) => (index === 0 ? [...redis, "--http2"] : []);
  await withCluster(3, (cluster) => stallWithWrites(cluster, port), {
    argsOf,
    environmentOf: () => DEFAULT_THRESHOLDS,
  });
});

test("the nodes of other tests have stretched thresholds, and notice no pause of 1.5 s", () =>
  withCluster(
    2,
    async (cluster) => {
      await untilAllUp(cluster);
      const nodes = [cluster.node(0), cluster.node(1)];
      for (const { child } of nodes) child.kill("SIGSTOP");
      await Bun.sleep(1.5 * PAUSE_MS);
      for (const { child } of nodes) child.kill("SIGCONT");
      await nodes[0].log('"paused"');
      await untilAllUp(cluster);
      await cluster.stop();
      expect(await nodes[0].log()).toContain('"paused"');
      expect(await nodes[1].log()).not.toContain('"paused"');
    },
    { environmentOf: (index) => (index === 0 ? DEFAULT_THRESHOLDS : {}) },
  ));

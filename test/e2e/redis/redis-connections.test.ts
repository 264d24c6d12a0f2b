/** More idle Redis clients than the node has file descriptors, and a client that sends all before it reads. */
// Needs real time.
import { expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { type Socket, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect as connectTls, createSecureContext } from "node:tls";
import { until } from "../../harness/until.ts";
import { NodeProcess, withNode } from "../../harness/node-process.ts";
import { freePort } from "../../harness/free-port.ts";

const [PONG, FULL] = ["+PONG\r\n", "-ERR max number of clients reached\r\n"];
const FIXTURES = join(import.meta.dir, "../../fixtures/tls");
const TRUSTING = { rejectUnauthorized: false };
const SOCKET_TABLE = "/proc/net/tcp";

test.each([
  ["TCP", 1024, 1100],
  ["TLS", 256, 280],
])(
  "over %s with %d descriptors and %d clients, the excess gets an error and HTTP works",
  async (protocol, openFilesMax, clientCount) => {
    const directory = mkdtempSync(join(tmpdir(), "hutch-redis-connections-"));
    const [port, tls] = [freePort(), protocol === "TLS"];
    const key = join(directory, "key.pem");
    writeFileSync(key, readFileSync(join(FIXTURES, "key-1.pem")), { mode: 0o600 });
    const tlsArgs = ["--tls-cert", join(FIXTURES, "cert-1.pem"), "--tls-key", key];
    const args = ["--redis-port", `${port}`, ...(tls ? tlsArgs : [])];
    const node = await NodeProcess.start(join(directory, "data"), { args, tls, openFilesMax });
    const secureContext = createSecureContext();
    const sockets: Socket[] = [];
    // Like an idle connection of a pool, the client does not close its side.
    const ping = (): Promise<string> =>
      new Promise((resolve, reject) => {
        const options = { port, host: "127.0.0.1", allowHalfOpen: true, ...TRUSTING };
        const socket = tls ? connectTls({ ...options, secureContext }) : connect(options);
        sockets.push(socket);
        socket.on("error", reject).once("data", (reply) => resolve(String(reply)));
        socket.write("PING\r\n");
      });
    try {
      const descriptorCount = (): number => readdirSync(`/proc/${node.child.pid}/fd`).length;
      const ownCountBefore = existsSync(SOCKET_TABLE) ? descriptorCount() : 0;
      const replies: string[] = [];
      while (replies.length < clientCount)
        replies.push(...(await Promise.all(Array.from({ length: 20 }, ping))));
      expect([...new Set(replies)]).toEqual([PONG, FULL]);
      expect(replies.indexOf(FULL)).toBeGreaterThan(openFilesMax / 2);
      const fresh = { keepalive: false, tls: TRUSTING };
      const health = await fetch(`${node.url}/healthz`, fresh);
      const put = await fetch(node.key("app", "a"), { ...fresh, method: "PUT", body: "1" });
      expect([health.status, put.status]).toEqual([200, 204]);
      if (existsSync(SOCKET_TABLE)) {
        // Refused clients hold no descriptor.
        const ownCount = descriptorCount() - replies.filter((reply) => reply === PONG).length;
        expect(ownCount).toBeLessThan(ownCountBefore + 10);
        // State 01 is an established connection, and timer 02 is its keepalive.
        const probed = new RegExp(`:${port.toString(16)} \\S+ 01 \\S+ 02:`, "i");
        expect(probed.test(readFileSync(SOCKET_TABLE, "latin1"))).toBe(true);
      }
      for (const socket of sockets) socket.destroy();
      await until("a client is served again", ping, (reply) => reply === PONG);
      await node.end("SIGTERM");
      expect(await node.log()).toMatch(/redis_clients_refused.*ulimit -n/);
    } finally {
      for (const socket of sockets) socket.destroy();
      await node.end("SIGKILL");
      rmSync(directory, { recursive: true, force: true });
    }
  },
);

test("a pipeline that no buffer of the system holds is read before its replies are", async () => {
  const port = freePort();
  const text = "x".repeat(30_000);
  const echoes = `ECHO ${text}\r\n`.repeat(1500);
  await withNode(async () => {
    const socket = connect(port, "127.0.0.1").pause();
    await new Promise((sent) => socket.end(`INCR n\r\n${echoes}INCR n\r\n`, () => sent(true)));
    const replies = Buffer.concat(await Array.fromAsync(socket)).toString();
    expect(replies === `:1\r\n${`$30000\r\n${text}\r\n`.repeat(1500)}:2\r\n`).toBe(true);
  }, ["--redis-port", `${port}`]);
});

/** SIGTERM beside busy and idle connections. */
// Needs real time.
import { expect, test } from "bun:test";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { type Socket, connect } from "node:net";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { freePort } from "../../harness/free-port.ts";
import { NodeProcess, withDirectory } from "../../harness/node-process.ts";
import { until } from "../../harness/until.ts";

const FIXTURES = join(import.meta.dir, "../../fixtures/tls");

async function ask(socket: Socket, line: string): Promise<string> {
  socket.write(`${line}\r\n`);
  return String((await once(socket, "data"))[0]);
}

/** Sends without waiting for replies, until the node ends the connection. */
function counting(socket: Socket, key: string) {
  let text = "";
  const sender = setInterval(() => socket.write(`INCR ${key}\r\n`.repeat(5)), 1);
  socket.on("data", (chunk) => (text += chunk)).on("end", () => socket.destroy());
  const closed = new Promise((resolve) => socket.on("close", resolve)).then(() =>
    clearInterval(sender),
  );
  return { key, closed, replies: () => text.split("\r\n").slice(0, -1) };
}

test.each(["TCP", "TLS"])(
  "over %s, each applied command has its reply, and idle clients hold nothing",
  (protocol) =>
    withDirectory(async (directory) => {
      const [redisPort, tls, key] = [freePort(), protocol === "TLS", join(directory, "key.pem")];
      writeFileSync(key, readFileSync(join(FIXTURES, "key-1.pem")), { mode: 0o600 });
      const args = ["--redis-port", `${redisPort}`, "--shutdown-timeout", "5m"];
      if (tls) args.push("--tls-cert", join(FIXTURES, "cert-1.pem"), "--tls-key", key);
      const sockets: Socket[] = [];
      const open = (port = redisPort, isSecure = tls): Socket => {
        const options = { port, host: "127.0.0.1", allowHalfOpen: true, rejectUnauthorized: false };
        sockets.push(isSecure ? connectTls(options) : connect(options));
        return sockets.at(-1)!.on("error", () => undefined);
      };
      const start = () => NodeProcess.start(join(directory, "data"), { args, tls });
      let node = await start();
      try {
        const httpPort = Number(new URL(node.url).port);
        for (const port of [redisPort, httpPort])
          for (const isSecure of [false, tls]) open(port, isSecure);
        await ask(open(httpPort), "GET /healthz HTTP/1.1\r\nHost: localhost\r\n");
        for (const line of ["PING", "SUBSCRIBE news", "QUIT"]) await ask(open(), line);
        const clients = ["a", "b", "c", "d"].map((name) => counting(open(), name));
        await until("all count", () => clients.every(({ replies }) => replies().length > 100));
        node.child.kill("SIGTERM");
        // The runtime itself would give up on an idle connection after 8 s or more.
        expect(await Promise.race([node.child.exited, Bun.sleep(7000)])).toBe(0);
        node = await start();
        for (const { key, closed, replies } of clients) {
          await closed;
          expect(await ask(open(), `INCRBY ${key} 0`)).toBe(`:${replies().length}\r\n`);
        }
      } finally {
        for (const socket of sockets) socket.destroy();
        await node.end("SIGKILL");
      }
    }),
);

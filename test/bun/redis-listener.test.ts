// Needs real time.
import { expect, test } from "bun:test";
import { connect } from "node:net";
import { RedisListener } from "../../src/bun/socket/redis-listener.ts";
import { silentLogger } from "../../src/ports/logger.ts";
import { freePort } from "../harness/free-port.ts";

const LENGTH = 64 * 1024 * 1024;

test("a client that takes none of its answers is cut off", async () => {
  const port = freePort();
  const listener = new RedisListener({
    hostname: "127.0.0.1",
    port,
    isShared: false,
    certificate: undefined,
    logger: silentLogger,
    stuckSeconds: 1,
    accept: (outlet) => ({
      receive() {
        outlet.write(new Uint8Array(LENGTH), LENGTH);
        outlet.pause();
      },
      drained: () => undefined,
    }),
  });
  const client = connect(port, "127.0.0.1").on("error", () => undefined);
  client.pause();
  client.write("GET a\r\n");
  while (listener.clientCount === 0) await Bun.sleep(10);
  while (listener.clientCount > 0) await Bun.sleep(50);
  expect(listener.clientCount).toBe(0);
  client.destroy();
  await listener.stop();
});

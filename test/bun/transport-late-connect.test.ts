// Needs real time.
import { expect, test } from "bun:test";
import { BunTransport } from "../../src/bun/transport/transport.ts";
import { silentLogger as logger } from "../../src/ports/logger.ts";

const options = { hostname: "127.0.0.1", port: 0, logger };
const ignored = { message: () => undefined, ended: () => undefined };

/** An exception in an event listener would end a node, and fails this test as an unhandled error. */
test("a socket that connects after its attempt has ended only fails the attempt", async () => {
  const server = await BunTransport.listen(options);
  for (let ticks = 1; ticks <= 4; ticks++) {
    const client = await BunTransport.listen(options);
    const attempt = client.connect(
      `127.0.0.1:${server.port}`,
      new Uint8Array(1),
      1000,
      () => ignored,
    );
    const outcome = attempt.catch((thrown: unknown) => String(thrown));
    for (let tick = 0; tick < ticks; tick++)
      await new Promise((resolve) => process.nextTick(resolve));
    await client.close();
    expect(await outcome).toContain("closed");
    await Bun.sleep(20);
  }
  await server.close();
});

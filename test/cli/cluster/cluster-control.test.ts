// Needs real time.
import { expect, test } from "bun:test";
import { order, serveControl } from "../../../src/cli/cluster/cluster-control.ts";
import { errorOf } from "../../harness/parts/one-node.ts";
import { withDirectory } from "../../harness/node-process.ts";

/** The server closes a connection on which nothing is said for 10 s, unless it is told not to. */
const SILENCE_MS = 14_000;

test("an order is followed to its end, however long there is nothing to tell", async () => {
  await withDirectory(async (directory) => {
    const told: string[] = [];
    const control = serveControl(directory, async (_, tell) => {
      tell("waiting for n2");
      await Bun.sleep(SILENCE_MS);
      tell("n4 has joined");
    });
    await order(directory, { nodes: 4 }, (note) => told.push(note));
    control!.close();
    expect(told).toEqual(["waiting for n2", "n4 has joined"]);
  });
});

test("a cluster that ends in the middle of an order is said to have ended", async () => {
  await withDirectory(async (directory) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    const control = serveControl(directory, (_, tell) => {
      tell("starting n4");
      return promise;
    });
    const error = await errorOf(order(directory, { nodes: 4 }, () => control!.close()));
    resolve();
    expect(error).toMatchObject({
      code: "unavailable",
      message: expect.stringContaining("the cluster has ended"),
    });
  });
});

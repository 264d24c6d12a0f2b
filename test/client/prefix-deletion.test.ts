/** Deletion by prefix from the command line and from the client, against a real node. */
// Needs real time.
import { expect, test } from "bun:test";
import { start } from "../../src/cli/dev/start.ts";
import { HutchClient } from "../../src/client/index.ts";
import { hutch } from "../harness/node-process.ts";

test("the command asks first, and command and client delete only the prefix", async () => {
  await using node = await start();
  const names = new HutchClient({ urls: [node.url] }).bucket("names");
  const keys = ["old/1", "old/2", "older", "stale/1"];
  for (const key of keys) await names.put(key, "x");
  const left = async () => {
    const values = await Promise.all(keys.map((key) => names.get(key)));
    return keys.filter((_, at) => values[at] !== undefined);
  };
  const run = (...words: string[]) => hutch(["delete", "names", ...words, "--url", node.url]);

  const [unconfirmed, empty, dry] = await Promise.all([
    run("--prefix", "old/"),
    run("--prefix", "", "--yes"),
    run("--prefix", "old/", "--dry-run"),
  ]);
  expect([unconfirmed.exitCode > 0, empty.exitCode > 0, dry.exitCode]).toEqual([true, true, 0]);
  expect(unconfirmed.stderr).toContain("--yes");
  expect(dry.stdout + dry.stderr).toContain("old/2");
  await expect(names.deletePrefix("")).rejects.toThrow();
  expect(await left()).toEqual(keys);

  expect((await run("--prefix", "old/", "--yes")).exitCode).toBe(0);
  expect(await left()).toEqual(["older", "stale/1"]);
  expect(await names.deletePrefix("stale/", { dryRun: true })).toMatchObject({ count: 1 });
  expect(await (await names.deletePrefix("stale/")).done()).toMatchObject({ deleted: 1 });
  expect(await left()).toEqual(["older"]);
});

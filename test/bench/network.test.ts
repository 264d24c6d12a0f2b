/** The bad network does what it is told, and the ledgers of its bench notice a faulty store. */
// Needs real time.
import { expect, test } from "bun:test";
import { join } from "node:path";
import { type Kind, counts, deletes, writes } from "../../bench/network/ledgers.ts";
import { inFreshNamespace, whyNoBadNetwork } from "../harness/bad-network/bad-network.ts";
import { run } from "../harness/nemesis/command.ts";
import { withDirectory } from "../harness/node-process.ts";
import { testUnless } from "../harness/skips.ts";

testUnless(await whyNoBadNetwork())(
  "a bad network delays and drops the packets of one link, and heals",
  () =>
    withDirectory(async (directory) => {
      const probe = inFreshNamespace(join(import.meta.dir, "bad-network-probe.ts"), directory);
      const { lossy, delayMs, ...exact } = JSON.parse(
        await run(["env", "-i", `PATH=${process.env["PATH"]}`, "BUN_BE_BUN=1", ...probe]),
      );
      expect(exact).toEqual({
        cut: 0,
        backwards: 10,
        fitting: 10,
        tooLarge: 0,
        healed: 10,
        from: "127.0.9.1",
        duringCut: "nothing",
        afterCut: "127.0.9.200",
      });
      // Seven standard deviations.
      expect(lossy).toBeWithin(650, 850);
      expect(delayMs).toBeGreaterThanOrEqual(100);
    }),
);

async function violationsOf(kind: Kind, callCount: number) {
  await kind.prepare?.(callCount);
  for (let index = 0; index < callCount; index++) await kind.call(index);
  return kind.check!();
}

test("the ledgers find a lost write and a lost delete", async () => {
  const stored = new Map<string, string[]>();
  const read = async (key: string) => stored.get(key) ?? [];
  const write = async (key: string, value: string) =>
    value.startsWith("100 ") || stored.set(key, [value]);
  const remove = async (key: string) => key === "7" || stored.delete(key);
  expect(await violationsOf(writes(write, read), 400)).toEqual([
    expect.stringMatching(/^write 100 .* is lost/),
  ]);
  expect(await violationsOf(deletes(write, remove, read), 20)).toEqual([
    "the delete of key 7 is lost",
  ]);
});

test.each([
  [[1, 2, 3], 3, []],
  [[1, 2, 2], 3, ["key 0 gave the count 2 twice"]],
  [[1, 2, 3], 2, ["key 0 counts 2, want 3 to 3"]],
  [[1, 2, 4], 4, ["key 0 counts 4, want 3 to 3"]],
])("the ledger judges the counts %j that end at %d", async (given, last, violations) => {
  const left = [...given];
  expect(
    await violationsOf(
      counts(
        async () => left.shift(),
        async () => last,
        1,
      ),
      3,
    ),
  ).toEqual([...violations]);
});

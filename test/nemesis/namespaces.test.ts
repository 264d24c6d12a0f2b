/** The network of a nemesis run breaks in the way that it is told to: a nemesis that does not bite proves nothing. */
// Needs real time.
import { expect } from "bun:test";
import { join } from "node:path";
import { testUnless } from "../harness/skips.ts";
import { abilitiesOfThisMachine } from "../harness/nemesis/abilities.ts";
import { run } from "../harness/nemesis/command.ts";
import { entering, hubOf, makeNamespaces } from "../harness/nemesis/namespaces.ts";
import { leftoversOf, makeDirectory, removeRun, runNameOf } from "../harness/nemesis/scratch.ts";

interface Seen {
  readonly whole: readonly [string, string, number];
  readonly "held one way": readonly [string, number, number];
  readonly reset: readonly [string];
  readonly healed: readonly [string, number];
  readonly loss: readonly [number, number];
  readonly slow?: readonly [number, number];
  readonly bad?: readonly [number, number, number];
  readonly perfect: readonly [number, string, number];
}

const { namespaces, packetRelay, trafficControl } = await abilitiesOfThisMachine();
let trial: Promise<Seen> | undefined;
/** The tests share one trial. */
const observed = (): Promise<Seen> => (trial ??= runTrial());

testUnless(namespaces)("cuts go one way, links lose packets, and both heal", async () => {
  const seen = await observed();
  expect(seen.whole).toEqual(["ok", "ok", 100]);
  expect(seen["held one way"]).toEqual(["TimeoutError", 0, 100]);
  expect(seen.reset).toEqual(["ECONNREFUSED"]);
  expect(seen.healed).toEqual(["ok", 100]);
  expect(seen.loss[0]).toBeGreaterThan(700);
  expect(seen.loss[0]).toBeLessThan(900);
  expect(seen.loss[1]).toBe(1000);
  expect(seen.perfect[0]).toBeLessThan(100);
  expect(seen.perfect.slice(1)).toEqual(["ok", 100]);
});

testUnless(namespaces ?? trafficControl)("a link slows down in one direction", async () =>
  expectSlow((await observed()).slow!),
);

testUnless(namespaces ?? packetRelay)("a link delays and doubles packets", async () =>
  expectBad((await observed()).bad!),
);

async function runTrial(): Promise<Seen> {
  const name = runNameOf(process.pid);
  const directory = makeDirectory(name);
  try {
    await makeNamespaces(name, 2);
    const flags = [packetRelay, trafficControl].map((why) => String(why === undefined));
    const script = join(import.meta.dir, "namespace-trial.ts");
    const own = [process.execPath, "--no-orphans", script, name, ...flags];
    const command = entering(hubOf(name), ["env", "BUN_BE_BUN=1", `TMPDIR=${directory}`, ...own]);
    return JSON.parse(await run(command)) as Seen;
  } finally {
    await removeRun(name);
    expect(leftoversOf(name)).toEqual([]);
  }
}

/** 64,000 bytes take two seconds on 256 kbit/s; a burst goes at once, and the other direction knows no limit. */
function expectSlow([slowMs, fastMs]: readonly [number, number]): void {
  expect(slowMs).toBeGreaterThan(1500);
  expect(fastMs).toBeLessThan(slowMs / 3);
}

/** A connection needs the delayed way at least twice. */
function expectBad([askMs, doubled, single]: readonly [number, number, number]): void {
  expect(askMs).toBeGreaterThan(200);
  expect(doubled).toBe(200);
  expect(single).toBe(100);
}

/** A slice of `bun run nemesis`, in namespaces or on loopback; and that nothing is left of it, whatever ends it. */
// Needs real time.
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { abilitiesOfThisMachine } from "../../harness/nemesis/abilities.ts";
import { leftoversOf, runNameOf } from "../../harness/nemesis/scratch.ts";
import { testUnless } from "../../harness/skips.ts";
import { sliced } from "../../support/long-run.ts";

/** Whole programs start and stop here, on a machine that may be busy. */

const SCRIPT = join(import.meta.dir, "..", "..", "..", "scripts", "drills", "nemesis.ts");
const LEAVE_MS_MAX = 30_000;
const out = mkdtempSync(join(tmpdir(), "hutch-e2e-nemesis-"));
afterAll(() => rmSync(out, { recursive: true, force: true }));

function begin(...args: readonly string[]) {
  const words = ["--seed", "slice", "--operations", "100", "--out", out, ...args];
  return Bun.spawn([process.execPath, SCRIPT, ...words], {
    env: { ...process.env, BUN_BE_BUN: "1", NO_COLOR: "1" },
    stdout: "pipe",
    stderr: "inherit",
  });
}

/** What was said, to its end. */
async function whole(...args: readonly string[]): Promise<string> {
  const child = begin(...args);
  const [said, exitCode] = await Promise.all([child.stdout.text(), child.exited]);
  if (exitCode !== 0) throw new Error(`exit code ${exitCode}:\n${said}`);
  expect(leftoversOf(runNameOf(child.pid))).toEqual([]);
  return said;
}

function struck(said: string, kind: string): number {
  const row = new RegExp(`│ ${kind} +│ (\\d+)`).exec(said);
  return Number(row?.[1] ?? 0);
}

function expectFaultsAndEvidence(said: string, others: readonly string[]): void {
  expect(struck(said, "kill")).toBeGreaterThan(0);
  // Too many may not be away at once, and on a busy machine they are away for longer: what does not fit is left out.
  expect(Math.max(...others.map((kind) => struck(said, kind)))).toBeGreaterThan(0);
  for (const name of ["plan.json", "history.jsonl.gz", "n1.log"])
    expect(existsSync(join(out, name))).toBe(true);
}

const { namespaces } = await abilitiesOfThisMachine();

// In the normal run, one of the two places is enough.
if (sliced(true, namespaces !== undefined))
  test("kills, stops and partitions on loopback: no violation, and nothing is left of the run", async () => {
    const kinds = ["--kinds", "kill,stop,split,one way,bad link", "--pace", "0.25"];
    const said = await whole("--on", "loopback", "--minutes", "0.25", ...kinds);
    expect(said).toContain("no violations");
    expectFaultsAndEvidence(said, ["stop", "split", "one way"]);
  });

testUnless(namespaces)(
  "everything that this machine can do in namespaces: no violation, and nothing is left of the run",
  async () => {
    const said = await whole("--on", "namespaces", "--minutes", "0.4", "--pace", "0.5");
    expect(said).toContain("no violations");
    expectFaultsAndEvidence(said, ["stop", "split", "one way", "isolate", "bridge"]);
  },
);

test("a run that is killed in the middle leaves nothing, whichever process is killed and how", async () => {
  const leave = async (signal: NodeJS.Signals): Promise<void> => {
    const child = begin("--minutes", "5", "--args=--partitions 16", "--out", join(out, signal));
    await untilSaid(child.stdout, "clients and faults begin");
    const name = runNameOf(child.pid);
    expect(leftoversOf(name).length).toBeGreaterThan(1);
    child.kill(signal);
    expect(await child.exited).not.toBe(0);
    const deadlineMs = performance.now() + LEAVE_MS_MAX;
    while (leftoversOf(name).length > 0 && performance.now() < deadlineMs) await Bun.sleep(100);
    expect(leftoversOf(name)).toEqual([]);
  };
  await Promise.all([leave("SIGKILL"), leave("SIGINT")]);
});

async function untilSaid(stream: ReadableStream<Uint8Array>, words: string): Promise<void> {
  const decoder = new TextDecoder();
  let said = "";
  const reader = stream.getReader();
  for (;;) {
    const { done, value } = await reader.read();
    if (done) throw new Error(`it ended before "${words}":\n${said}`);
    said += decoder.decode(value, { stream: true });
    if (said.includes(words)) return;
  }
}

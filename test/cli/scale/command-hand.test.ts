/** A program of the user, as a file that writes down what it was told. */
// Needs real time.
import { afterAll, beforeAll, beforeEach, expect, test } from "bun:test";
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CommandHand } from "../../../src/cli/scale/command-hand.ts";
import type { ScaleSummary } from "../../../src/administration/scaling.ts";

let directory = "";
beforeAll(() => (directory = mkdtempSync(join(tmpdir(), "hutch-scale-"))));
afterAll(() => rmSync(directory, { recursive: true }));
beforeEach(() => rmSync(join(directory, "told"), { force: true }));

function programThat(end: string): string {
  // A shell would make two words of the name, and more of what stands in it.
  const path = join(directory, `resize it; $HOME ${end}`);
  writeFileSync(
    path,
    `#!/bin/sh\necho "$HUTCH_NODES $HUTCH_WANTED" >>"${directory}/told"\n${end}\n`,
  );
  chmodSync(path, 0o700);
  return path;
}

const told = (): string =>
  existsSync(join(directory, "told")) ? readFileSync(join(directory, "told"), "utf8") : "";
const advice = (nodes: number, wanted: number, hold = ""): ScaleSummary => ({
  ...{ nodes, wanted, hold, load: 1, because: "busy", moves: { bytes: 0, seconds: 0 }, of: [] },
});

test("CommandHand runs the program for another number, and not again until something has changed", async () => {
  const hand = new CommandHand(programThat("exit 0"));
  await hand.follow(advice(3, 3));
  expect(told()).toBe("");
  await hand.follow(advice(3, 4));
  await hand.follow(advice(3, 4));
  await hand.follow(advice(3, 3, "the ring is changing"));
  await hand.follow(advice(3, 4));
  expect(told()).toBe("3 4\n");
  await hand.follow(advice(4, 4));
  await hand.follow(advice(4, 5));
  await hand.follow(advice(5, 4));
  expect(told()).toBe("3 4\n4 5\n5 4\n");
  await hand.follow(advice(4, 4));
  await hand.follow(advice(5, 4));
  expect(told()).toBe("3 4\n4 5\n5 4\n5 4\n");
});

test("CommandHand says how the program ended, and leaves it alone for a minute", async () => {
  const hand = new CommandHand(programThat("exit 7"));
  await expect(hand.follow(advice(3, 4))).rejects.toThrow(/ended with 7; it is run again/);
  await hand.follow(advice(3, 4));
  expect(told()).toBe("3 4\n");
});

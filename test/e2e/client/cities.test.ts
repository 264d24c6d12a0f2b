// Needs real time.
import { expect, test } from "bun:test";
import { join } from "node:path";
import { CITY_COUNT, cityRecords } from "../../../examples/cities.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { keyPath } from "../../../src/client/client.ts";
import { sliced } from "../../support/long-run.ts";
import { NodeProcess, withDirectory } from "../../harness/node-process.ts";
import { freePort } from "../../harness/free-port.ts";

const example = join(import.meta.dir, "..", "..", "..", "examples", "cities.ts");
/** Of all: from Andorra to beyond Switzerland, whose cities are queried. */
const FIRST = sliced(30_000, 20_000);
/** Cities that are acknowledged when the plug is pulled: somewhere in the middle. */
const KILL_AFTER = sliced(12_000, 8000);
/** Keys that are read one by one besides the comparison of all. */
const SAMPLE = 500;

function startExample(url: string, ...args: readonly string[]) {
  return Bun.spawn([process.execPath, example, "--url", url, "--first", `${FIRST}`, ...args], {
    env: { ...process.env, BUN_BE_BUN: "1" },
    stdin: "ignore",
    stdout: "pipe",
    stderr: "pipe",
  });
}

/** Reads the progress of the example; returns the highest number of acknowledged cities that it reported. */
async function followProgress(
  stderr: ReadableStream<Uint8Array>,
  onProgress: (done: number) => void,
): Promise<number> {
  const decoder = new TextDecoder();
  let text = "";
  let highest = 0;
  for await (const chunk of stderr) {
    text += decoder.decode(chunk, { stream: true });
    for (const [, done] of text.matchAll(/\r(\d+) of/g)) highest = Math.max(highest, Number(done));
    onProgress(highest);
  }
  return highest;
}

test("every city is stored byte for byte after a kill in the middle of the import, a restart and a resumed import", async () => {
  const all = cityRecords();
  expect(all).toHaveLength(CITY_COUNT);
  const records = all.slice(0, FIRST);
  expect(Math.max(...records.map(({ key }) => utf8(key).length))).toBeLessThanOrEqual(256);

  await withDirectory(async (directory) => {
    const dataDir = join(directory, "n1");
    const port = freePort();
    // A small memtable, so that flushes and compactions are under way when the plug is pulled.
    const args = ["--memtable-bytes", "1MiB", "--wal-segment-bytes", "2MiB", "--partitions", "16"];
    const first = await NodeProcess.start(dataDir, { port, args });
    const loading = startExample(first.url);
    const acknowledged = await followProgress(loading.stderr, (done) => {
      if (done >= KILL_AFTER) first.child.kill("SIGKILL");
    });
    expect(await loading.exited).not.toBe(0);
    expect(acknowledged).toBeGreaterThanOrEqual(KILL_AFTER);
    expect(acknowledged).toBeLessThan(FIRST);

    const second = await NodeProcess.start(dataDir, { port, args });
    try {
      const resumed = startExample(second.url, "--verify", "--country", "CH");
      const [output, log] = await Promise.all([resumed.stdout.text(), resumed.stderr.text()]);
      expect([await resumed.exited, log.split("\n").at(-1)]).toEqual([0, ""]);
      const sent = Number(/stored, (\d+) of them sent now/.exec(output)?.[1]);
      // What was acknowledged before the kill was found again and not sent twice.
      expect(sent).toBeGreaterThan(0);
      expect(sent).toBeLessThanOrEqual(FIRST - acknowledged);
      expect(output).toContain(
        `countries: ${new Set(records.map(({ key }) => key.slice(0, 2))).size}`,
      );
      expect(output).toMatch(/largest cities of CH:\n +Zürich +[\d,]+\n/);
      expect(output).toContain(`verified: all ${FIRST} cities are stored byte for byte`);

      const step = Math.floor(records.length / SAMPLE);
      for (let index = 0; index < records.length; index += step) {
        const { key, value } = records[index]!;
        const answer = await fetch(`${second.url}${keyPath("cities", key)}`);
        expect([answer.status, await answer.text()]).toEqual([200, value]);
      }
      expect(await second.end("SIGTERM")).toBe(0);
    } finally {
      await second.end("SIGKILL");
    }
  });
});

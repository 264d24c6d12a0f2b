/** The syncs of macOS, against a substitute for its C library that writes each command into the file. */
// Needs real time.
import { afterAll, expect, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { diskErrorOf } from "../../src/bun/disk/disk-errors.ts";
import { syncCallsOf } from "../../src/bun/disk/durable-sync.ts";
import { lacking, testUnless } from "../harness/skips.ts";
import { required } from "../harness/prerequisites.ts";

/** Every other call is interrupted. */
const SUBSTITUTE = `
  #include <errno.h>
  #include <stdio.h>
  static __thread int calls;
  int *__error(void) { return &errno; }
  int fcntl(int file, int command) {
    if (calls++ % 2 == 0) { errno = EINTR; return -1; }
    return dprintf(file, "%d ", command) < 0 ? -1 : 0;
  }`;
const NOT_OPEN = 999_999;

const folder = fs.mkdtempSync(join(tmpdir(), "hutch-full-sync-"));
afterAll(() => fs.rmSync(folder, { recursive: true }));
const testWithCompiler = testUnless(lacking("cc"));

function callsOfMacOs() {
  const library = join(folder, "substitute.so");
  if (!fs.existsSync(library)) {
    const command = [required("cc"), "-shared", "-fPIC", "-xc", "-o", library, "-"];
    expect(Bun.spawnSync(command, { stdin: Buffer.from(SUBSTITUTE) }).exitCode).toBe(0);
  }
  return syncCallsOf("darwin", library);
}

test("Linux uses the calls of the runtime", () => {
  expect(syncCallsOf("linux").fdatasync).toBe(fs.fdatasync);
});

testWithCompiler("on macOS each sync is an F_FULLFSYNC", async () => {
  const calls = callsOfMacOs();
  const path = join(folder, "commands");
  const descriptor = fs.openSync(path, "a");
  calls.fsyncSync(descriptor);
  calls.fdatasyncSync(descriptor);
  await promisify(calls.fsync).call(calls, descriptor);
  await promisify(calls.fdatasync).call(calls, descriptor);
  fs.closeSync(descriptor);
  expect(fs.readFileSync(path, "utf8")).toBe("51 51 51 51 ");
});

testWithCompiler("a failed F_FULLFSYNC fails its own caller only", async () => {
  const calls = callsOfMacOs();
  const descriptor = fs.openSync(join(folder, "other"), "a");
  expect(() => calls.fsyncSync(NOT_OPEN)).toThrow("F_FULLFSYNC failed with EBADF");
  const sync = (file) => new Promise((resolve) => calls.fdatasync(file, resolve));
  const [before, failure, after] = await Promise.all([descriptor, NOT_OPEN, descriptor].map(sync));
  fs.closeSync(descriptor);
  expect([before, after]).toEqual([null, null]);
  expect(diskErrorOf("sync", "log", failure).message).toContain("F_FULLFSYNC failed with EBADF");
});

test("without the library a sync fails", async () => {
  const calls = syncCallsOf("darwin", join(folder, "absent"));
  expect(() => calls.fsyncSync(1)).toThrow("absent");
  expect(await new Promise((resolve) => calls.fsync(1, resolve))).toBeInstanceOf(Error);
});

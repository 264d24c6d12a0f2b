/** The tests of the REST contract once more, through `hutch sidecar`. `target.ts` says what differs. */
import { afterAll, describe } from "bun:test";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { makeCredentials } from "../support/node-credentials.ts";
import { declareThroughSidecar } from "./target.ts";

/** The second one tests what hutch's own clients send. */
const OTHER_FILES = [import.meta.file, "own-clients.test.ts"];

const directory = mkdtempSync(join(tmpdir(), "hutch-contract-sidecar-"));
const credentials = await makeCredentials(directory);
afterAll(() => rmSync(directory, { recursive: true, force: true }));

for (const name of readdirSync(import.meta.dir).sort())
  if (name.endsWith(".test.ts") && !OTHER_FILES.includes(name))
    describe(`through a sidecar, ${name}`, () =>
      declareThroughSidecar(join(import.meta.dir, name), credentials));

/** The tests of the REST contract once more, through `hutch sidecar`. `target.ts` says what differs. */
// Needs real time.
import { afterAll, describe } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { sliced } from "../support/long-run.ts";
import { makeCredentials } from "../support/node-credentials.ts";
import { CONTRACT_FILES, declareAgain } from "./target.ts";

const directory = mkdtempSync(join(tmpdir(), "hutch-contract-sidecar-"));
const credentials = await makeCredentials(directory);
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const way = { credentials, isSlice: sliced(false, true) };
for (const name of CONTRACT_FILES)
  describe(`through a sidecar, ${name}`, () => declareAgain(name, way));

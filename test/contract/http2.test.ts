/** The tests of the REST contract once more, over HTTP/2: at a node, and through a sidecar. */
// Needs real time.
import { afterAll, describe } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { sliced } from "../support/long-run.ts";
import { makeCredentials } from "../support/node-credentials.ts";
import { CONTRACT_FILES, declareAgain } from "./target.ts";

/** The first one writes the bytes of HTTP/1.1, and the second restarts its node. */
const OTHER_FILES = ["wire.test.ts", "durable.test.ts"];
const FILES = CONTRACT_FILES.filter((name) => !OTHER_FILES.includes(name));
const AT_NODE = sliced(FILES, ["one-key.test.ts", "headers.test.ts"]);
const THROUGH_SIDECAR = sliced(FILES, ["one-key.test.ts"]);

const directory = mkdtempSync(join(tmpdir(), "hutch-contract-http2-"));
const credentials = await makeCredentials(directory);
afterAll(() => rmSync(directory, { recursive: true, force: true }));

for (const name of AT_NODE)
  describe(`over HTTP/2, ${name}`, () => declareAgain(name, { isHttp2: true }));
for (const name of THROUGH_SIDECAR)
  describe(`over HTTP/2 through a sidecar, ${name}`, () =>
    declareAgain(name, { isHttp2: true, credentials }));

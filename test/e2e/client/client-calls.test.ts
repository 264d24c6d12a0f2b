/** The order, the queues and the errors of the built client's calls. */
// Needs real time.
import { describe, test } from "bun:test";
import { sharedNode, testScenes } from "./client-runner.ts";

const node = sharedNode();

describe("write order", () => testScenes("order.mjs", () => node, { declare: test.concurrent }));
describe("queues", () => testScenes("queues.mjs", () => node));
describe("errors", () => testScenes("errors.mjs", () => node, { declare: test.concurrent }));

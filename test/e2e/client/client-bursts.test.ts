/** The built client on Node and Bun, against a real node on its port and on its socket. */
// Needs real time.
import { describe } from "bun:test";
import { sharedNode, testScenes } from "./client-runner.ts";

const node = sharedNode();
describe("through the port", () => testScenes("bursts.mjs", () => node));
describe("through the socket", () => testScenes("bursts.mjs", () => ({ url: node.socketUrl })));

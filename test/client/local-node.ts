/** A whole node in this process, reached without a socket. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Send } from "../../src/client/index.ts";
import type { App } from "../../src/http/app.ts";
import { createBunPorts, loadConfig, silentLogger, startNode } from "../../src/index.ts";
import type { Node } from "../../src/node.ts";
import { asGlobalTime } from "../support/fakes/clock-platform.ts";
import { TurnClock } from "../support/fakes/turn-clock.ts";
import { startMemoryNode } from "../support/memory-node.ts";

export const NODE_URL = "http://localhost:7001";

export interface LocalNode {
  readonly app: App;
  readonly send: Send;
  /** `method path` of each request so far. */
  readonly lines: string[];
  close(): Promise<void>;
}

/** The virtual time of one turn of the event loop. */
const TURN_MS = 1;

/** On a disk in memory. Until it is closed, its virtual clock runs, and is that of the clients too. */
export async function startVirtualNode(): Promise<LocalNode> {
  const clock = new TurnClock();
  const [time, stopClock] = [asGlobalTime(clock), clock.run(TURN_MS)];
  const node = await startMemoryNode(clock, { walSegmentBytes: "8MiB" });
  return localNodeOf(node, () => {
    stopClock();
    time[Symbol.dispose]();
  });
}

/** In real time and on a directory of its own, for a test that needs a socket or measures time. */
export async function startLocalNode(): Promise<LocalNode> {
  const dataDir = mkdtempSync(join(tmpdir(), "hutch-client-"));
  const { config } = loadConfig({ environment: {}, flags: { fsync: "os", partitions: "16" } });
  const node = await startNode(config, () => createBunPorts({ dataDir, logger: silentLogger }));
  return localNodeOf(node, () => rmSync(dataDir, { recursive: true, force: true }));
}

function localNodeOf(node: Node, cleanUp: () => void): LocalNode {
  const lines: string[] = [];
  return {
    app: node.app,
    lines,
    send: async (url, init) => {
      lines.push(`${init.method} ${new URL(url).pathname}`);
      return node.app.fetch(new Request(url, init));
    },
    async close() {
      try {
        await node.drain();
        await node.close();
      } finally {
        cleanUp();
      }
    },
  };
}

/** Concurrent writes of keys in it stay siblings. */
export async function makeSiblingBucket(send: Send, bucket: string): Promise<void> {
  const answer = await send(`${NODE_URL}/v1/buckets/${bucket}`, {
    method: "PUT",
    body: '{"blindPut":"sibling"}',
    headers: { "Content-Type": "application/json" },
  });
  if (!answer.ok) throw new Error(await answer.text());
}

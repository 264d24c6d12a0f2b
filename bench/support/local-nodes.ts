/** Nodes within this process, on its real disk and network: what they cost is what this process costs. */
import { join } from "node:path";
import { bindPeerPorts } from "../../src/bun/transport/transport.ts";
import { createBunPorts } from "../../src/cli/serve/bun-ports.ts";
import { loadConfig } from "../../src/config/load-config.ts";
import { type Node, startNode } from "../../src/node.ts";
import { silentLogger as logger } from "../../src/ports/logger.ts";
import { removeDirectory, temporaryDirectory } from "./cleanup.ts";

const HOST = "127.0.0.1";
const POLL_MS = 50;

export interface LocalNodes {
  readonly nodes: readonly Node[];
  stop(): Promise<void>;
}

/** @param count 1 for a node without seeds */
export async function startLocalNodes(count: number): Promise<LocalNodes> {
  const directory = temporaryDirectory("local");
  const names = Array.from({ length: count }, (_, index) => `n${index + 1}`);
  const bound = await Promise.all(
    names.map(() => bindPeerPorts({ hostname: HOST, port: 0, logger })),
  );
  const seeds = count === 1 ? "" : bound.map(({ address }) => address).join(",");
  const start = (nodeId: string, index: number): Promise<Node> => {
    const peers = bound[index]!;
    const { config } = loadConfig({
      flags: { nodeId, peer: peers.address, seeds },
      environment: {},
    });
    const dataDir = join(directory, nodeId);
    return startNode(config, () => createBunPorts({ dataDir, logger, peers }));
  };
  const nodes = await Promise.all(names.map(start));
  for (const { app } of nodes)
    while ((await app.fetch(new Request("http://localhost/readyz"))).status !== 200)
      await Bun.sleep(POLL_MS);
  return {
    nodes,
    async stop() {
      for (const node of nodes) {
        await node.drain();
        await node.close();
      }
      removeDirectory(directory);
    },
  };
}

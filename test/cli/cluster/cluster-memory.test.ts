import { describe, expect, test } from "bun:test";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  forget,
  recall,
  remember,
  rememberNodes,
} from "../../../src/cli/cluster/cluster-memory.ts";
import { nodesAfterFailure } from "../../../src/cli/cluster/cluster.ts";
import { withDirectory } from "../../harness/node-process.ts";

describe("what a local cluster remembers", () => {
  test("is kept together, and a broken file is none", async () => {
    await withDirectory(async (dataDir) => {
      expect(recall(dataDir)).toEqual({});
      remember(dataDir, { peerBasePort: 8101 });
      remember(dataDir, { nodes: 5 });
      expect(recall(dataDir)).toEqual({ peerBasePort: 8101, nodes: 5 });
      for (const text of ["{", '{"nodes":0,"peerBasePort":99999}', '{"nodes":"4"}', "null"]) {
        writeFileSync(join(dataDir, "cluster.json"), text);
        expect(recall(dataDir)).toEqual({});
      }
      forget(dataDir);
      expect(() => readFileSync(join(dataDir, "cluster.json"))).toThrow("ENOENT");
    });
  });

  test("has the gaps that removed nodes have left, until they are filled", async () => {
    await withDirectory(async (dataDir) => {
      rememberNodes(dataDir, [{ id: "n1" }, { id: "n3" }, { id: "n5" }]);
      remember(dataDir, { peerBasePort: 8101 });
      expect(recall(dataDir)).toEqual({ nodes: 5, removed: [2, 4], peerBasePort: 8101 });
      rememberNodes(dataDir, [{ id: "n1" }, { id: "n2" }]);
      expect(recall(dataDir)).toEqual({ nodes: 2, peerBasePort: 8101 });
    });
  });

  test("data of a version that remembered nothing have the ports that it always took", async () => {
    await withDirectory(async (dataDir) => {
      mkdirSync(join(dataDir, "n1"));
      expect(recall(dataDir)).toEqual({ peerBasePort: 7101 });
      remember(dataDir, { peerBasePort: 9000 });
      expect(recall(dataDir)).toEqual({ peerBasePort: 9000 });
    });
  });

  test("after a start that came to nothing are the nodes that may be members", () => {
    // A port was taken, and the start was ended by hand; of a new cluster, and of one of three nodes.
    expect(nodesAfterFailure(undefined, 0, 5, [2, 4])).toBeUndefined();
    expect(nodesAfterFailure(undefined, 0, 5, [1, 2, 3, 4, 5])).toBe(5);
    expect(nodesAfterFailure(undefined, 3, 5, [1, 2, 3, 4])).toBe(4);
    expect(nodesAfterFailure(5, 5, 2, [1, 2, 3, 4, 5])).toBe(5);
  });
});

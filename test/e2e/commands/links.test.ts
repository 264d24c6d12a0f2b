/** Two clusters of one node each that let nobody in without a token, and a bucket that they share. */
// Needs real time.
import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "../../harness/free-port.ts";
import { hutch, NodeProcess, withDirectory } from "../../harness/node-process.ts";

interface Side {
  readonly port: number;
  readonly tokens: string;
  readonly ops: string;
  readonly link: string;
}

async function sideIn(directory: string, name: string): Promise<Side> {
  const tokens = join(directory, `${name}.json`);
  const create = async (id: string, role: string): Promise<string> => {
    const out = join(directory, `${name}-${id}.token`);
    const args = ["--id", id, "--role", role, "--file", tokens, "--out", out];
    expect((await hutch(["token", "create", ...args])).stderr).not.toContain("Cannot");
    return out;
  };
  const ops = await create("ops", "admin");
  return { port: freePort(), tokens, ops, link: await create("other", "link") };
}

/** @param other where it is, and the token that it has made for this one */
function start(directory: string, name: string, own: Side, other: Side): Promise<NodeProcess> {
  const known = join(directory, `${name}-links`);
  const token = readFileSync(other.link, "utf8").trim();
  writeFileSync(known, `# ${name}\n127.0.0.1:${other.port} ${token}\n`, { mode: 0o600 });
  const args = ["--auth-tokens", own.tokens, "--link-tokens", known, "--cluster", name];
  return NodeProcess.start(join(directory, name), { port: own.port, args });
}

test("hutch link, links, unlink: between nodes that ask for tokens", async () => {
  await withDirectory(async (directory) => {
    const sides = [await sideIn(directory, "eu"), await sideIn(directory, "us")] as const;
    const [eu, us] = sides;
    const nodes = [
      await start(directory, "eu", eu, us),
      await start(directory, "us", us, eu),
    ] as const;
    try {
      const atEu = ["--url", nodes[0].url, "--token-file", eu.ops];
      const atUs = ["--url", nodes[1].url, "--token-file", us.ops];
      expect((await hutch(["put", "shop/tea", "green", ...atEu])).exitCode).toBe(0);
      const there = ["--with", nodes[1].url, "--with-token-file", us.ops, "--yes"];
      const linked = await hutch(["link", "shop", ...atEu, ...there]);
      expect([linked.exitCode, linked.stderr]).toEqual([0, expect.stringContaining("is linked")]);
      let copy = "";
      for (let look = 0; look < 50 && copy !== "green"; look++) {
        await Bun.sleep(200);
        copy = (await hutch(["get", "shop/tea", ...atUs])).stdout.trim();
      }
      expect(copy).toBe("green");
      expect((await hutch(["links", ...atEu])).stdout).toMatch(/up +shop +us/);
      // A token for links opens nothing else.
      const asOther = ["--url", nodes[0].url, "--token-file", eu.link];
      expect((await hutch(["get", "shop/tea", ...asOther])).stderr).toContain("role read");
      expect((await hutch(["unlink", "shop", "--from", "us", "--yes", ...atEu])).exitCode).toBe(0);
      expect((await hutch(["links", ...atEu])).stdout).toContain("no bucket is linked");
    } finally {
      for (const node of nodes) await node.end("SIGKILL");
    }
  });
});

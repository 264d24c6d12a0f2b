/** `hutch doctor` against a real node with tokens, a cluster key and planted data. */
// Needs real time.
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "bun:test";
import { writeKeyFile } from "../../../src/cli/console/key-file.ts";
import { closedNode, entry, tokenOf } from "../../attacks/closed-node.ts";
import { hutch, withDirectory } from "../../harness/node-process.ts";

test("doctor tells findings by its exit code, and its file has no secret, key or value", async () => {
  await withDirectory(async (directory) => {
    const [keyFile, out] = [join(directory, "cluster.key"), join(directory, "report.json")];
    const clusterKey = crypto.getRandomValues(new Uint8Array(32));
    writeKeyFile(keyFile, [clusterKey]);
    const scopes = [{ bucket: "b", prefix: "planted" }];
    const tokens = [entry("ops", ["admin"]), entry("app", ["read"], { scopes })];
    const traces = ["--traces-url", "http://127.0.0.1:9/planted?key=planted"];
    const closed = await closedNode(tokens, ["--cluster-key-file", keyFile, ...traces]);
    const run = (id: string, ...args: string[]) =>
      hutch([...args, "--url", closed.node.url, "--token", tokenOf(id)]);
    try {
      const put = await closed.send("ops", "PUT /v1/kv/b/planted-key", { body: "planted-value" });
      expect(put.ok).toBe(true);
      await closed.send("ops", "POST /v1/admin/flush");
      // Nothing listens on the discard port, so this link is down.
      await closed.send("ops", "PATCH /v1/buckets/far", {
        headers: { "Content-Type": "application/json" },
        body: JSON.stringify({ links: ["http://127.0.0.1:9"], merge: true }),
      });
      const [doctor, status, refused, notFile] = await Promise.all([
        run("ops", "doctor", "--json", "--out", out),
        run("ops", "status"),
        run("app", "doctor", "--json", "--out", `${out}2`),
        run("ops", "doctor", "--out", directory),
      ]);
      expect([doctor.exitCode, status.exitCode, refused.exitCode]).toEqual([1, 0, 77]);
      expect(notFile.stderr).toContain("want a regular file");
      expect(doctor.stdout).toContain('"link-down"');
      expect(refused.stdout).not.toContain("link-down");
      expect(status.stdout).toMatch(/^version +hutch \d.*\nproblem +Replication of bucket far/m);

      const text = readFileSync(out, "utf8");
      const { missing, nodes } = JSON.parse(text);
      expect([missing, nodes[0].missing]).toEqual([{}, {}]);
      expect(nodes[0].settings.settings["cluster-key-file"]).toBe(keyFile);
      expect(nodes[0].metrics.join()).toContain("hutch_build_info");
      const planted = Buffer.from("planted");
      const secrets = [
        ...["planted", planted.toHex(), planted.subarray(0, 6).toBase64()],
        ...[clusterKey.toBase64(), clusterKey.toHex()],
        ...tokens.flatMap(({ id, sha256 }) => [tokenOf(id), sha256.slice(0, 12)]),
      ];
      expect(secrets.filter((secret) => text.includes(secret))).toEqual([]);
      expect(statSync(out).mode & 0o777).toBe(0o600);
    } finally {
      await closed.close();
    }
  });
});

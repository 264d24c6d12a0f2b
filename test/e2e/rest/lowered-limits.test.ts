/** Limits are for what is new: whatever was stored before one was lowered is read, changed, exported and deleted as ever. */
// Needs real time.
import { expect, test } from "bun:test";
import { join } from "node:path";
import { NodeProcess, withDirectory } from "../../harness/node-process.ts";

const json = async (answer: Promise<Response>) => (await answer).json() as Promise<any>;

test("a lowered key-bytes-max keeps nobody from the keys that are there", async () => {
  await withDirectory(async (directory) => {
    const data = join(directory, "n1");
    const long = "k".repeat(1024);
    const before = await NodeProcess.start(data, { args: ["--key-bytes-max", "1KiB"] });
    for (const name of [long, `${long.slice(1)}2`])
      await fetch(before.key("old", name), { method: "PUT", body: "before" });
    await before.end("SIGTERM");

    const { url, child } = await NodeProcess.start(data, { args: ["--key-bytes-max", "256"] });
    const at = (name: string): string => `${url}/v1/kv/old/${name}`;
    const status = async (method: string, address: string, body?: string): Promise<number> =>
      (await fetch(address, { method, ...(body !== undefined && { body }) })).status;
    try {
      expect(await (await fetch(at(long))).text()).toBe("before");
      for (const query of ["?explain=1", "?meta-x=1"])
        expect(await status("GET", at(long) + query)).toBe(200);
      expect(await status("GET", `${url}/v1/cluster/ring?key=old/${long}`)).toBe(200);
      const exported = await (await fetch(`${url}/v1/export/old`)).text();

      expect(await status("PUT", at(long), "after")).toBe(204);
      const ops = [
        { op: "put", bucket: "old", key: long, value: "by a batch" },
        { op: "get", bucket: "old", key: long },
        { op: "delete", bucket: "old", key: long },
      ];
      const { results } = await json(
        fetch(`${url}/v1/batch`, { method: "POST", body: JSON.stringify({ ops }) }),
      );
      expect(results.map((each: { status: number }) => each.status)).toEqual([204, 200, 204]);

      const load = (bucket: string, body: string) =>
        json(fetch(`${url}/v1/import/${bucket}`, { method: "POST", body, headers: LINES }));
      expect(await load("copy", exported)).toMatchObject({ imported: 2, failed: 0 });
      const plain = JSON.stringify({ key: long, value: "x" });
      expect(await load("copy", plain)).toMatchObject({ imported: 1 });

      // New ones are bound by the setting, wherever they come from.
      expect(await status("PUT", `${url}/v1/kv/new/${long}`, "x")).toBe(414);
      expect((await load("new", plain)).errors[0].code).toBe("key-too-long");
      const refused = {
        method: "POST",
        body: JSON.stringify({ ops: [{ ...ops[0], bucket: "new" }] }),
      };
      expect((await json(fetch(`${url}/v1/batch`, refused))).code).toBe("bad-key");

      expect(await status("DELETE", at(`${long.slice(1)}2`))).toBe(204);
      expect(await status("DELETE", `${url}/v1/buckets/old`)).toBe(204);
    } finally {
      child.kill("SIGKILL");
    }
  });
});

const LINES = { "Content-Type": "application/x-ndjson" };

test("lowered limits of a bucket, and of the node for buckets, keep values and siblings usable", async () => {
  await withDirectory(async (directory) => {
    const data = join(directory, "n1");
    const before = await NodeProcess.start(data);
    const set = (node: NodeProcess, method: string, properties: object): Promise<Response> =>
      fetch(`${node.url}/v1/buckets/b`, { method, body: JSON.stringify(properties) });
    const put = async (node: NodeProcess, key: string, body: string, context = "") => {
      const headers = context === "" ? {} : { "X-Causal-Context": context };
      const answer = await fetch(node.key("b", key), { method: "PUT", body, headers });
      return { status: answer.status, context: answer.headers.get("x-causal-context")! };
    };
    await set(before, "PUT", { valueBytesMax: 2 ** 21 });
    const large = "x".repeat(2 ** 20 + 1);
    expect((await put(before, "large", large)).status).toBe(204);
    const first = await put(before, "many", "0");
    for (const value of ["1", "2", "3", "4"]) await put(before, "many", value, first.context);
    await before.end("SIGTERM");

    const node = await NodeProcess.start(data, { args: ["--value-bytes-max", "1MiB"] });
    try {
      // The bucket keeps what it has, also where it is said again.
      expect((await set(node, "PUT", { valueBytesMax: 2 ** 21, siblingsMax: 2 })).status).toBe(200);
      expect((await set(node, "PATCH", { valueBytesMax: 2 ** 22 })).status).toBe(400);
      expect((await set(node, "PATCH", { valueBytesMax: 10 })).status).toBe(200);

      expect(await (await fetch(node.key("b", "large"))).text()).toBe(large);
      const exported = await (await fetch(`${node.url}/v1/export/b`)).text();
      const copied = { method: "POST", body: exported, headers: LINES };
      expect(await json(fetch(`${node.url}/v1/import/b`, copied))).toMatchObject({ failed: 0 });
      expect((await fetch(node.key("b", "large"), { method: "DELETE" })).status).toBe(204);

      const read = await fetch(node.key("b", "many"));
      const siblings = Number(read.headers.get("x-siblings"));
      expect([read.status, siblings]).toEqual([300, 4]);
      // One more is refused, one that replaces all is not.
      expect((await put(node, "many", "5", first.context)).status).toBe(409);
      const resolved = await put(node, "many", "merged", read.headers.get("x-causal-context")!);
      expect(resolved.status).toBe(204);
    } finally {
      await node.end("SIGKILL");
    }
  });
});

/** The option `fetch` treats each of many simultaneous calls as that of its own user, on a real cluster. */
// Needs real time.
import { expect, test } from "bun:test";
import { AsyncLocalStorage } from "node:async_hooks";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { HutchClient, type Send } from "../../../src/client/index.ts";
import { hutch, withCluster, withDirectory } from "../../harness/node-process.ts";
import { eventually } from "../../harness/until.ts";

const KEYS = Array.from({ length: 40 }, (_, key) => key);

test("each call gets its user's token and its bucket's prefix", () =>
  withDirectory(async (directory) => {
    const file = join(directory, "tokens.json");
    const tokenFor = async (id: string, rights = ["--role=read,write", `--bucket=${id}`]) => {
      const out = join(directory, id);
      await hutch(["token", "create", ...rights, `--id=${id}`, `--file=${file}`, `--out=${out}`]);
      return readFileSync(out, "utf8").trim();
    };
    const [ann, bob] = [await tokenFor("ann-notes"), await tokenFor("bob-notes")];
    const token = await tokenFor("ops", ["--role=admin"]);
    const user = new AsyncLocalStorage<string>();
    const send: Send = (url, init) =>
      fetch(url.replace("/kv/notes/", "/kv/ann-notes/"), {
        ...init,
        headers: { ...init.headers, Authorization: `Bearer ${user.getStore()}` },
      });
    await withCluster(
      3,
      async (cluster) => {
        const client = new HutchClient({ urls: [cluster.url(0)], fetch: send });
        const put = (key: number) => user.run(ann, () => client.bucket("notes").put(`${key}`, key));
        const get = (key: number) =>
          user.run(key % 2 ? bob : ann, () => client.bucket("ann-notes").get(`${key}`));
        const operator = new HutchClient({ urls: [cluster.url(0)], token });
        await eventually(() => operator.ensure({ "ann-notes": {} }));
        await eventually(() => put(-1));
        await Promise.all(KEYS.map(put));
        expect(await Promise.all(KEYS.map((key) => get(key).catch(({ code }) => code)))).toEqual(
          KEYS.map((key) => (key % 2 ? "forbidden" : key)),
        );
      },
      { args: ["--auth-tokens", file] },
    );
  }));

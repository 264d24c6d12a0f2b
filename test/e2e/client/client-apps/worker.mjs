/** A Worker whose requests share their clients. The path names the scene. */
import { HutchClient, bytes } from "client.js";
import { KvNamespace } from "workers.js";

const times = (count, call) => Promise.all(Array.from({ length: count }, (_, i) => call(i)));
let client, kv, pair;

const scenes = {
  order: () =>
    times(20, async (key) => {
      await times(10, (i) => kv.put(`last${key}`, i % 2 ? `${i}` : new Blob([`${i}`]).stream()));
      await Promise.all([kv.put(`gone${key}`, "1"), kv.delete(`gone${key}`)]);
      return `${await kv.get(`last${key}`)} ${await kv.get(`gone${key}`)}`;
    }),
  async updates() {
    const bucket = client.bucket("kv");
    await times(100, () => bucket.update("count", (count = 0) => count + 1));
    return bucket.get("count");
  },
  async encodings() {
    const bucket = client.bucket("kv", { codec: bytes() });
    const outcomes = [];
    for (const contentEncoding of ["gzip", "deflate", "x-gzip"]) {
      await bucket.put(contentEncoding, new TextEncoder().encode("hello"), { contentEncoding });
      const calls = [
        () => bucket.update(contentEncoding, (now) => now).then(({ value }) => value),
        () => bucket.download(contentEncoding).then(({ stream }) => stream),
        () => bucket.batch([{ op: "get", key: contentEncoding }]).then(([{ value }]) => value),
      ];
      for (const call of calls)
        outcomes.push(
          await call()
            .then((body) => new Response(body).text())
            .catch(({ name }) => name),
        );
    }
    return outcomes.join(" ");
  },
  put: () => kv.put("k", "1").then(() => kv.get("k")),
  abandon() {
    void times(3, () => kv.put("k", "1"));
    return "left";
  },
  reads: async () => (await times(10, () => pair.get("k"))).join(""),
};

export default {
  async fetch(request, env) {
    client ??= new HutchClient({ urls: [env.NODE] });
    kv ??= new KvNamespace(client, "kv");
    pair ??= new KvNamespace(
      new HutchClient({ urls: [env.NODE, env.FLAKY], routing: "any" }),
      "kv",
    );
    return new Response(String(await scenes[new URL(request.url).pathname.slice(1)]()));
  },
};

import { expect, test } from "bun:test";
import { HutchClient } from "../../src/client/index.ts";
import { cut } from "./fake-world.ts";
import { startVirtualNode } from "./local-node.ts";

test("an add whose response is lost writes one key, once", async () => {
  const node = await startVirtualNode();
  let writeCount = 0;
  const lossy = async (url, request) => {
    const response = await node.send(url, request);
    return request.method === "PUT" && ++writeCount === 1 ? cut() : response;
  };
  try {
    const orders = new HutchClient({ urls: ["http://localhost:7001"], fetch: lossy }).bucket(
      "orders:grouped",
    );
    const { key } = await orders.add("tea", { prefix: "ann/" });
    expect([writeCount, await Array.fromAsync(orders.keys())]).toEqual([2, [key]]);
    expect(await orders.getEntry(key)).toMatchObject({ kind: "value", value: "tea" });
  } finally {
    await node.close();
  }
});

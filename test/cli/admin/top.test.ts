/** Where `hutch top` hears each node. */
// Needs real time.
import { expect, test } from "bun:test";
import { clientOf } from "../../../src/cli/admin/top.ts";
import { CLUSTER_HEADER } from "../../../src/base/cluster-tag.ts";
import { freePort } from "../../harness/free-port.ts";

const CLUSTER = "0123abcd";

/** A node that passes on what is for another one. */
function startNode(id: string): Bun.Server<undefined> {
  return Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ headers }) =>
      Response.json(
        { id: CLUSTER },
        { headers: { "X-Node": headers.get("X-Node") ?? id, [CLUSTER_HEADER]: CLUSTER } },
      ),
  });
}

test("a node is heard when the one that was asked first is gone, and by way of that where it has no address", async () => {
  const [near, far] = [startNode("n1"), startNode("n2")];
  const options = { url: `http://127.0.0.1:${near.port}` };
  const heardAt = (address: string) => clientOf({ id: "n2", address }, options);
  const own = await heardAt(`127.0.0.1:${far.port}`);
  // Another one is there, or nobody.
  for (const address of [`127.0.0.1:${near.port}`, `127.0.0.1:${await freePort()}`, ""])
    expect(await (await heardAt(address)).nodeName()).toBe("n2");
  await near.stop(true);
  expect(await own.nodeName()).toBe("n2");
  await far.stop(true);
});

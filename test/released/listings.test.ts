/** Listings during an upgrade from 0.5.0, whose nodes send whole records. */
import { expect } from "bun:test";
import { Site } from "../backup/fixture.ts";
import { untilAllUp } from "../harness/cluster-eyes.ts";
import { withCluster } from "../harness/node-process.ts";
import { testUnless } from "../harness/skips.ts";
import { checkOut, lackingHistory } from "./program.ts";

const RELEASE = "94cccec";
const QUERIES = ["", "values=1", "reverse=1&values=1", "delimiter=/", "prefix=1/&limit=3"];

testUnless(lackingHistory(RELEASE))(
  "pages are the same through a node of 0.5.0, beside it, and after its upgrade",
  async () => {
    await using site = new Site();
    let program: string | undefined = await checkOut(RELEASE, site.path("released"));
    await withCluster(
      2,
      async (cluster) => {
        await untilAllUp(cluster);
        const store = site.storeAt(cluster.url(0));
        for (let i = 0; i < 60; i++) {
          await store.put(`demo/${i % 6}/${i}`, "v".repeat(1 + 700 * i));
          if (i % 3 === 0) await store.delete(`demo/${i % 6}/${i}`);
        }
        await store.patch("demo/counter", { increment: 5 });
        const pagesAt = (node: number) =>
          Promise.all(
            QUERIES.map(async (query) =>
              (await fetch(`${cluster.url(node)}/v1/kv/demo?${query}`)).json(),
            ),
          );
        const released = await pagesAt(1);
        expect(released.map(({ keys, partial }) => [keys.length, partial])).toEqual(
          [41, 41, 41, 1, 3].map((count) => [count, false]),
        );
        expect(await pagesAt(0)).toEqual(released);
        await cluster.kill(1, "SIGTERM");
        program = undefined;
        await cluster.restart(1);
        await untilAllUp(cluster);
        expect(await pagesAt(0)).toEqual(released);
      },
      { checkoutOf: (index) => (index === 1 ? program : undefined) },
    );
  },
);

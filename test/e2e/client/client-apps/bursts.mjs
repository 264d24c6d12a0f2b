/** More calls at once than a node takes. */
import assert from "node:assert/strict";
import { RequestError, bytes } from "hutch/client";
import { allGive, allSucceed, clientOf, errorOf, times } from "./tools.mjs";

export const scenes = {
  async "bursts succeed"(given) {
    const { name } = given;
    const client = clientOf(given);
    await client.ensure({ [name]: { valueBytesMax: "32MiB" } });
    const bucket = client.bucket(name);
    await allSucceed(3000, (i) => bucket.put(`small/${i}`, i));
    await allGive(true, 3000, async (i) => (await bucket.get(`small/${i}`)) === i);
    await allSucceed(20, (i) => bucket.upload(`large/${i}`, new Uint8Array(2_000_000)));
    await bucket.put("zipped", "text", { contentEncoding: "gzip", metadata: { by: "Zoë" } });
    const { value, metadata } = await bucket.getEntry("zipped", { maxStalenessMs: 1000 });
    assert.deepEqual([value, metadata.by], ["text", "Zoë"]);
    assert.equal((await client.bucket(name, { codec: bytes() }).get("large/0")).length, 2_000_000);
    const jobs = await times(10, (i) =>
      bucket.deletePrefix(`small/29${i}`).then((job) => job.done()),
    );
    assert.equal(
      jobs.reduce((sum, { deleted }) => sum + deleted, 0),
      110,
    );
    const refusal = await errorOf(bucket.put("k", 1, { ttl: "soon" }));
    assert.equal(refusal instanceof RequestError && refusal.code, "bad-ttl");
  },
};

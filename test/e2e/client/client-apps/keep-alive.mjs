/** A proxy closes the idle connections while the application cannot notice. */
import { allGive, allSucceed, block, bucketOf } from "./tools.mjs";

const aroundWork =
  (burst) =>
  async ({ urls, ca, name }) => {
    const buckets = urls.map((url) =>
      bucketOf({ url, name, ca: url.startsWith("https") ? ca : undefined }),
    );
    await buckets[0].put("k", 1);
    await Promise.all(buckets.map(burst));
    block(1500);
    await Promise.all(buckets.map(burst));
  };

export const scenes = {
  "100 reads succeed after 1.5 s of synchronous work": aroundWork((bucket) =>
    allGive(1, 100, () => bucket.get("k")),
  ),
  "100 writes succeed after 1.5 s of synchronous work": aroundWork((bucket, at) =>
    allSucceed(100, (i) => bucket.put(`k${at}-${i}`, i)),
  ),
};

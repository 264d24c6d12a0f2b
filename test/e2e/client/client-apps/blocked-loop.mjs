/** The time in which the application blocks its event loop is not blamed on a node. */
import { allSucceed, block, bucketOf } from "./tools.mjs";

export const scenes = {
  async "1,000 calls succeed although the event loop is then busy for 11 s"(given) {
    const burst = (bucket, prefix) =>
      Array.from({ length: 1000 }, (_, i) =>
        i % 2 ? bucket.get(prefix + i) : bucket.put(prefix + i, i),
      );
    // One burst is under way when the loop stops, and the other has sent nothing.
    const calls = burst(bucketOf(given), "begun");
    await calls[0];
    calls.push(...burst(bucketOf(given), "unsent"));
    block(11_000);
    await allSucceed(calls.length, (i) => calls[i]);
  },
};

/** The default limit on concurrency does not make a call miss its chosen timeout. */
import { allGive, bucketOf } from "./tools.mjs";

export const scenes = {
  async "1,000 gets with a timeout of 6 s succeed at a round trip of 900 ms"({ distantUrl, name }) {
    const bucket = bucketOf({ url: distantUrl, name }, { timeoutMs: 6000 });
    await allGive(1, 1000, (i) => bucket.get(`k${i}`));
  },
};

/** One of three nodes is stopped with SIGSTOP. Each kind of call has its own client, which has to notice by itself. */
import assert from "node:assert/strict";
import { HutchClient, RequestError } from "hutch/client";
import { allGive, allSucceed, recording, sleep, times, until } from "./tools.mjs";

const KEYS = 18;

export const scenes = {
  async "reads, writes and leases go around a node that hangs, and return to it afterwards"({
    urls,
    hungUrl,
    pid,
  }) {
    await new HutchClient({ urls }).ensure({ locks: { strong: true } });
    const [reader, writer, taker, holder] = ["data", "data", "locks", "locks"].map((name) => {
      const requests = [];
      const bucket = new HutchClient({ urls, fetch: recording(requests) }).bucket(name);
      /** Counts the requests for keys that the node has got since the last count. */
      const countAtHung = () =>
        requests.splice(0).filter(({ url }) => url.startsWith(`${hungUrl}/v1/kv/`)).length;
      return { bucket, countAtHung };
    });
    // Without a timeout, only a hedge ends a read at the stopped node.
    const read = (i) => reader.bucket.get(`read${i % KEYS}`, { timeoutMs: 0 });
    const write = (i, value) => writer.bucket.put(`written${i % KEYS}`, value);
    const take = async (key) => {
      const lease = await taker.bucket.lease(key, { ttl: "5s" });
      assert.ok(lease !== undefined, `The free lock ${key} was reported as held`);
      await lease.release();
    };
    const counts = () => [reader, writer, taker].map((each) => each.countAtHung());
    await allSucceed(KEYS, (i) => writer.bucket.put(`read${i}`, 1));
    await allGive(1, KEYS, read);
    await times(KEYS, (i) => take(`before${i}`));
    const held = await times(KEYS, (i) => holder.bucket.lease(`held${i}`, { ttl: "5s" }));
    counts();

    process.kill(pid, "SIGSTOP");
    const writeInTurn = async () => {
      for (let i = 0; i < KEYS; i++) await write(i, "first");
    };
    await Promise.all([
      allGive(1, KEYS, read),
      writeInTurn(),
      // A lease may fail while the cluster has not noticed the node, but it has to say so.
      times(KEYS, (i) =>
        take(`first${i}`).catch((error) => assert.ok(error instanceof RequestError, error)),
      ),
    ]);
    assert.deepEqual(counts().map(Boolean), [true, true, true]);

    await times(60, async (i) => {
      await sleep(50 * i);
      const [value] = await Promise.all([read(i), write(i, "last"), take(`later${i}`)]);
      assert.equal(value, 1);
    });
    assert.deepEqual(counts(), [0, 0, 0]);
    const lost = held
      .filter(({ signal }) => signal.aborted)
      .map(({ signal: { reason } }) => `${reason.message}; last failure: ${reason.cause?.message}`);
    await times(KEYS, (i) => held[i].release());

    process.kill(pid, "SIGCONT");
    await until("the node gets reads again", async () => {
      await allGive(1, 3, read);
      return reader.countAtHung() > 0;
    });
    // The node has now found the abandoned attempt of a write in its socket.
    await allGive("last", KEYS, (i) => reader.bucket.get(`written${i}`));
    assert.deepEqual({ lost }, { lost: [] });
  },
};

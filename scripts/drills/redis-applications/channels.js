/** Libraries on pub/sub, with the publisher on one node and the subscriber on another. */
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { RedisPubSub } from "graphql-redis-subscriptions";
import { createClient } from "redis";
import { createResumableStreamContext } from "resumable-stream";
import { check, together, URLS } from "./check.js";

const NUMBERS = Array.from({ length: 100 }, (_, number) => number);

for (const [trigger, pattern] of [
  ["post.added", false],
  ["post.*", true],
])
  await check(`graphql-redis-subscriptions: 100 events in order for "${trigger}"`, async () => {
    const [source, target] = URLS.map((connection) => new RedisPubSub({ connection }));
    const events = [];
    await target.subscribe(trigger, ({ number }) => events.push(number), { pattern });
    await Promise.all(NUMBERS.map((number) => source.publish("post.added", { number })));
    while (events.length < NUMBERS.length) await setTimeout(10);
    assert.deepEqual(events, NUMBERS);
    await Promise.all([source.close(), target.close()]);
  });

await check("resumable-stream: a second server resumes a stream in its middle", async () => {
  const [first, second] = await together(2, async (at) => {
    const [publisher, subscriber] = await together(2, () =>
      createClient({ url: URLS[at] }).connect(),
    );
    return createResumableStreamContext({ waitUntil: null, publisher, subscriber });
  });
  let source;
  const makeStream = () => new ReadableStream({ start: (controller) => (source = controller) });
  const original = await first.resumableStream("answer", makeStream);
  source.enqueue("Once ");
  const resumed = await second.resumableStream("answer", makeStream);
  source.enqueue("upon a time");
  source.close();
  for (const stream of [original, resumed]) {
    let text = "";
    for await (const chunk of stream) text += chunk;
    assert.equal(text, "Once upon a time");
  }
});

process.exit();

/** Which responses enter the cache of hot responses. */
import { expect, test } from "bun:test";
import { Prng } from "../../../src/base/prng.ts";
import { ADMISSION_INTERVAL, SIGHTINGS_MIN } from "../../../src/http/gate/hot-answers.ts";
import { fixture } from "../fixture.ts";

/** More responses of `VALUE` than the cache has bytes for. */
const OVERFULL_KEYS = 4000;
const VALUE = "v".repeat(4096);

test("a cache with space admits a repeated response at once, and a full one admits few", async () => {
  const { send, kv } = await fixture();
  await send("PUT /v1/kv/demo/any", VALUE);
  const read = kv.keys.read.bind(kv.keys);
  let reads = 0;
  let keyNumber = 0;
  kv.keys.isFresh = () => true;
  kv.keys.read = (bucket, _key, request) => {
    reads++;
    return Object.assign(read(bucket, Buffer.from("any"), request), { freshness: keyNumber });
  };
  /** Requests a new key so many times, and returns how many of the requests reached the store. */
  const readsOfNewKey = async (requests: number): Promise<number> => {
    const path = `/v1/kv/demo/key-${++keyNumber}`;
    const before = reads;
    for (let i = 0; i < requests; i++) expect(await (await send(`GET ${path}`)).text()).toBe(VALUE);
    return reads - before;
  };

  expect(await readsOfNewKey(5)).toBe(SIGHTINGS_MIN);
  while (keyNumber < OVERFULL_KEYS) await readsOfNewKey(SIGHTINGS_MIN);

  let admitted = 0;
  for (let i = 0; i < 10 * ADMISSION_INTERVAL; i++)
    if ((await readsOfNewKey(SIGHTINGS_MIN + 1)) === SIGHTINGS_MIN) admitted++;
  expect(admitted).toBeLessThanOrEqual(2 * 10);
  // A hot key still gets in.
  expect(await readsOfNewKey(100)).toBeLessThanOrEqual(ADMISSION_INTERVAL + SIGHTINGS_MIN - 1);
});

test("reads of many keys cache nothing, although keys share their write stamps", async () => {
  const { send, kv } = await fixture();
  await send("PUT /v1/kv/demo/any", "v");
  const read = kv.keys.read.bind(kv.keys);
  const prng = new Prng("uniform");
  let reads = 0;
  kv.keys.isFresh = () => true;
  kv.keys.read = (bucket, _key, request) => {
    reads++;
    return Object.assign(read(bucket, Buffer.from("any"), request), { freshness: prng.below(4) });
  };
  for (let round = 0; round < 4; round++)
    for (let key = 0; key < 200; key++) await send(`GET /v1/kv/demo/key-${key}`);
  expect(reads).toBe(800);
});

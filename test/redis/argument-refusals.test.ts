/**
 * Surplus and unknown arguments, over HTTP and in other kinds of bucket. The reference is the port with an ordinary
 * bucket, which `differential.test.ts` compares with redis-server.
 */
import { beforeAll, expect, test } from "bun:test";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { SimRedis } from "../support/sim-redis.ts";
import {
  CONNECTION_FORMS,
  FILLING,
  KEY_FORMS,
  STATE,
  formsIn,
  hasSeveralReplies,
  variantsOf,
} from "./argument-forms.ts";

type Words = readonly string[];

/** A cache refuses these. */
const LISTING = /^(KEYS|DBSIZE|SCAN|RANDOMKEY)$/;
const ON_KEYS: readonly Words[] = formsIn(KEY_FORMS).flatMap(variantsOf);
const ALL = [...ON_KEYS, ...formsIn(CONNECTION_FORMS).flatMap(variantsOf)].filter(
  (words) => !hasSeveralReplies(words),
);

function filledBucket(way: string, properties: object) {
  const flags = { redisBuckets: "app", redisMultiKey: "split" };
  const cluster = new SimCluster("arguments", { nodes: 1, flags }).form();
  cluster.request(0, "/v1/buckets/app", { method: "PUT", body: JSON.stringify(properties) });
  cluster.world.run(10_000);
  const client = new SimRedis(cluster, 0);
  client.ask(...formsIn(FILLING));
  const state = () => client.ask(...formsIn(STATE));
  const filled = state();
  /** Leaves the bucket filled. */
  return (words: Words): string => {
    const init = { method: "POST", body: JSON.stringify(words) };
    const isRefused =
      way === "HTTP"
        ? cluster.request(0, "/redis/app", init).status === 400
        : client.ask(words)[0] instanceof Error;
    client.ask("RESET");
    if (isRefused && Bun.deepEquals(state(), filled)) return "refused";
    client.ask(...formsIn(`FLUSHDB|${FILLING}`));
    return isRefused ? "refused after a change" : "run";
  };
}

let outcomes: ReadonlyMap<Words, string>;

beforeAll(() => {
  const outcomeOf = filledBucket("the port", {});
  outcomes = new Map(ALL.map((words) => [words, outcomeOf(words)]));
});

test.each([
  ["the port", { strong: true }],
  ["HTTP", { strong: true }],
  ["HTTP", { cache: { bytesMax: "4MiB" } }],
])("%s refuses the same, and changes no more, in bucket %j", (way, properties) => {
  const outcomeOf = filledBucket(way, properties);
  const differences: string[] = [];
  for (const words of way === "HTTP" ? ON_KEYS : ALL) {
    if ("cache" in properties && LISTING.test(words[0]!)) continue;
    const [outcome, wanted] = [outcomeOf(words), outcomes.get(words)];
    if (outcome !== wanted) differences.push(`${words.join(" ")}: ${outcome}, want ${wanted}`);
  }
  expect(differences).toEqual([]);
});

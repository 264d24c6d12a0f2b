/**
 * Which buckets fail while some nodes do not serve.
 *
 * It takes the worst case, a key that has a replica on each of those nodes. So it may name a bucket
 * that the placement of replicas spares, but it never calls a failing bucket safe.
 */
import type { LiveSample } from "../../http/api/live-api.ts";
import type { BucketFacts } from "../buckets/bucket-facts.ts";
import { formatCount, listed } from "../parts/format.ts";

export interface Outage {
  /** Whether reads or writes of a bucket can fail at its own level. */
  readonly isFailing: boolean;
  readonly words: string;
}

const BUCKETS_NAMED_MAX = 8;
const ABSENT_STATES: readonly string[] = ["down", "suspect", "syncing"];

export function absentIn({ nodes }: LiveSample): number {
  return nodes.filter(({ state }) => ABSENT_STATES.includes(state)).length;
}

const majorityOf = (copies: number): number => Math.floor(copies / 2) + 1;

/** @param buckets `undefined` while they are not known */
export function outageOf(sample: LiveSample, buckets: readonly BucketFacts[] | undefined): Outage {
  const members = sample.nodes.filter(({ state }) => state !== "left").length;
  const absent = absentIn(sample);
  const copiesOf = (n = sample.cluster.n): number => Math.min(n, members);
  const lacksMajority = (copies: number): boolean => copies - absent < majorityOf(copies);
  const fails = (bucket: BucketFacts): boolean => {
    const { nodes, replicas } = needsOf(bucket, copiesOf(bucket.n));
    return members - absent < nodes || copiesOf(bucket.n) - absent < replicas;
  };
  const stored = buckets?.filter(({ cache, problem }) => !cache && problem === undefined) ?? [];
  const failing = stored.filter(fails);
  const weakened = stored.filter((bucket) => !fails(bucket) && lacksMajority(copiesOf(bucket.n)));
  const caches = buckets?.filter(({ cache }) => cache) ?? [];
  const copies = copiesOf();
  const isShort = lacksMajority(copies);
  const others =
    failing.length + weakened.length + caches.length > 0 ? "In the other buckets, every" : "Every";
  const sentences = [
    failing.length > 0 && `Reads or writes can fail in ${namesOf(failing)}.`,
    weakened.length > 0 &&
      `Conditional writes and Redis commands can fail in ${namesOf(weakened)}.`,
    caches.length > 0 && `Cached keys can be missing in ${namesOf(caches)}.`,
    isShort &&
      `Keys that have ${copies - majorityOf(copies) + 1} of their ${copies} replicas there have no strict quorum.`,
    buckets === undefined && "The effect on each bucket is not known yet.",
    buckets !== undefined &&
      !isShort &&
      `${others} key still has a quorum: reads and writes continue.`,
  ];
  return { isFailing: isShort || failing.length > 0, words: sentences.filter(Boolean).join(" ") };
}

/** How many nodes a write at the bucket's level needs, and how many of the key's replicas it or a read needs. */
function needsOf(bucket: BucketFacts, copies: number): { nodes: number; replicas: number } {
  const level = bucket.strong === true ? "STRONG" : (bucket.consistency ?? "QUORUM").toUpperCase();
  const count = (name: string, otherwise: number): number =>
    Math.min(copies, Number(new RegExp(`\\b${name}=(\\d+)`).exec(level)?.[1] ?? otherwise));
  const named = level === "ALL" ? copies : level.endsWith("ONE") ? 1 : majorityOf(copies);
  const nodes = count("W", named);
  const isStrict = bucket.strict === true || /SLOPPY=\?0/.test(level);
  // A fallback node takes a write, but counts for a read only if it has the key.
  return { nodes, replicas: Math.max(count("R", named), isStrict ? nodes : count("PW", 0)) };
}

function namesOf(buckets: readonly BucketFacts[]): string {
  const names = buckets.map(({ name }) => name).toSorted();
  const more = names.splice(BUCKETS_NAMED_MAX).length;
  const all = listed(more === 0 ? names : [...names, `${formatCount(more)} more`]);
  return `the ${buckets.length === 1 ? "bucket" : "buckets"} ${all}`;
}

/** What a store holds, key by key with its causal state, in lines short enough to keep: a long value is told by its length and digest. */
import { createHash } from "node:crypto";

/** Answers as an administrator's GET of `path`; throws for anything but success. */
export type Get = (path: string) => Promise<string>;

export interface BucketContents {
  readonly bucket: string;
  /** As `/v1/buckets` tells them. */
  readonly properties: Readonly<Record<string, unknown>>;
  readonly keys: readonly KeyContents[];
}

interface KeyName {
  readonly key?: string;
  readonly keyB64?: string;
}

export interface KeyContents extends KeyName {
  /** Of what a listing shows, so not of deleted keys. */
  readonly etag?: string;
  readonly record: object;
}

interface Tagged {
  readonly etag: string;
}

const TEXT_LENGTH_MAX = 80;

/** All buckets, deleted keys included. A cache has only properties, because its keys cannot be listed. */
export async function contentsOf(
  get: Get,
  isWanted: (bucket: string) => boolean = () => true,
): Promise<BucketContents[]> {
  const { buckets } = JSON.parse(await get("/v1/buckets")) as {
    buckets: { name: string; cache?: object | null; size?: object }[];
  };
  const contents: BucketContents[] = [];
  for (const { name: bucket, size: _, ...properties } of buckets) {
    if (!isWanted(bucket)) continue;
    if (properties.cache) {
      contents.push({ bucket, properties, keys: [] });
      continue;
    }
    const listed = JSON.parse(await get(`/v1/kv/${bucket}`)) as { keys: (KeyName & Tagged)[] };
    const tags = new Map(listed.keys.map(({ etag, ...name }) => [nameOf(name), { etag }]));
    const lines = (await get(`/v1/export/${bucket}`)).split("\n").filter((line) => line !== "");
    const exported = lines.map((line) => JSON.parse(line, shortened) as KeyContents);
    const keys = exported.map((key) => ({ ...key, ...tags.get(nameOf(key)) }));
    contents.push({ bucket, properties, keys });
  }
  return contents;
}

function shortened(_name: string, value: unknown): unknown {
  if (typeof value !== "string" || value.length <= TEXT_LENGTH_MAX) return value;
  return `${value.length} letters, ${createHash("sha256").update(value).digest("hex").slice(0, 16)}`;
}

/** One line for each key, so that a difference is one line, too. */
export function showContents(contents: readonly BucketContents[]): string {
  const lines = contents.map(({ bucket, properties, keys }) => {
    const head = JSON.stringify({ bucket, properties }).slice(0, -1);
    return `${head},"keys":[${keys.map((key) => `\n  ${JSON.stringify(key)}`).join()}\n]}`;
  });
  return `[\n${lines.join(",\n")}\n]\n`;
}

/** What of `kept` is not in `found`, or not as it was; what `found` has besides is no loss. */
export function lossesIn(
  found: readonly BucketContents[],
  kept: readonly BucketContents[],
): string[] {
  return kept.flatMap(({ bucket, properties, keys }) => {
    const now = found.find((other) => other.bucket === bucket);
    if (now === undefined) return [`${bucket}: is not there`];
    const byKey = new Map(now.keys.map((key) => [nameOf(key), key]));
    const stable = properties["strong"] ? keys.map(withoutCounters) : keys;
    const lost = stable.filter((key) => !Bun.deepMatch(key, byKey.get(nameOf(key)) ?? {}));
    return [
      ...(Bun.deepMatch(properties, now.properties) ? [] : [`${bucket}: properties changed`]),
      ...lost.map((key) => `${bucket}: ${JSON.stringify([key, byKey.get(nameOf(key))])}`),
    ];
  });
}

/** A new leader may store a strong key again under a higher counter. Its value, timestamp and ETag stay the same. */
function withoutCounters(key: KeyContents): KeyContents {
  const isCounter = (name: string): boolean => name === "counter" || name === "counterMax";
  const text = JSON.stringify(key, (name, value: unknown) => (isCounter(name) ? undefined : value));
  return JSON.parse(text) as KeyContents;
}

const nameOf = ({ key, keyB64 }: KeyName): string => JSON.stringify([key, keyB64]);

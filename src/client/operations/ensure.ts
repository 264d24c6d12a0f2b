/**
 * Gives buckets the properties that an application declares.
 *
 *   read every bucket -> refuse resized caches -> PATCH each bucket that differs
 *   a failed PATCH -> read again -> done if the bucket matches now, else retry or throw
 *
 * - A bucket that exists and has its properties is only read, so the role `read` is enough then.
 * - A missing bucket whose declaration has only defaults gets an empty PATCH, which leaves the properties to a restore.
 * - The error for one bucket also names all others that still differ, so that one failed start shows all that is to do.
 * - A property that is not declared keeps its value.
 * - A declared kind is set even if it is the default, so that no Redis write changes it. Without the role
 *   `admin`, it warns.
 * - Concurrent calls with the same declaration send the same idempotent request, and a call that loses the race
 *   succeeds when it reads the winner's result.
 * - A property that the node does not show counts as different. The node then sets it, or refuses it as unknown.
 */

import { parseDurationMs, parseSizeBytes, parseSwitch } from "../../base/text/spellings.ts";
import { takeOptions } from "../values/arguments.ts";
import type { Calls } from "./calls.ts";
import { RequestError } from "../values/errors.ts";
import { sleep } from "../platform/platform.ts";
import { readJson } from "../wire/readings.ts";
import type { BucketDeclarations, EnsureOptions } from "../values/types.ts";
import { bucketPath } from "../wire/wire.ts";

const ENSURE_ATTEMPTS_MAX = 6;
const PAUSE_MS_MIN = 100;
/** The properties by which an ordinary bucket is chosen. */
const KIND = ["strong", "conflicts", "consistency", "cache"];
/** The header that marks a missing bucket. It is kept beside the properties, under the same name. */
const MISSING = "X-Bucket";
const EMPTIES = "another size or policy empties the cache";

type Properties = Readonly<Record<string, unknown>>;

/** Returns the names of the buckets that differed. */
export async function ensureBuckets(
  calls: Calls,
  buckets: BucketDeclarations,
  options: EnsureOptions,
): Promise<string[]> {
  // An application may start before its node.
  calls = calls.with({ awaitsNode: true });
  const differing: DeclaredBucket[] = [];
  const all = Object.entries(buckets).map(
    ([name, declared]) => new DeclaredBucket(name, declared, calls, options),
  );
  for (const bucket of all) if (await bucket.settle(false)) differing.push(bucket);
  // Resized caches come first, so that they are refused before any bucket is changed.
  const unsettled = new Set([...differing.filter((each) => each.isResizeRefused), ...differing]);
  for (const bucket of unsettled) {
    unsettled.delete(bucket);
    await bucket.settle(true).catch((error: Error) => {
      if (error instanceof RequestError)
        for (const other of unsettled) {
          const warning = other.isResizeRefused ? `, and ${EMPTIES}` : "";
          error.message += `\nBucket "${other.name}" differs too${warning}: ${other.command()}`;
        }
      throw error;
    });
  }
  return differing.map(({ name }) => name);
}

class DeclaredBucket {
  declare readonly name: string;
  /** As of the last read. */
  isResizeRefused = false;
  readonly #declared: Properties;
  readonly #calls: Calls;
  readonly #options: EnsureOptions;

  constructor(name: string, declared: unknown, calls: Calls, options: EnsureOptions) {
    this.name = name;
    this.#calls = calls;
    this.#options = takeOptions(options);
    if (!isObject(declared)) throw this.#refusal("want an object of properties");
    const copy = JSON.parse(JSON.stringify(declared));
    if (/string|number/.test(typeof copy.cache)) copy.cache = { bytesMax: copy.cache };
    this.#declared = copy;
  }

  /** Returns whether the bucket differs from its declaration, and sets the properties if `isSetting`. */
  async settle(isSetting: boolean): Promise<boolean> {
    const { platform } = this.#calls;
    let refusal: RequestError | undefined;
    for (let attempt = 1; ; attempt++) {
      try {
        const actual = await this.#send("GET");
        const isOther = this.#differsFrom(actual);
        const differs = isOther || actual[MISSING] === true;
        if (!differs) await this.#chooseKind(actual);
        if (!differs || !isSetting) return differs;
        if (this.isResizeRefused)
          throw this.#refusal(`${EMPTIES}; pass "resizeCaches", or run: ${this.command()}`);
        if (refusal !== undefined) throw refusal;
        await this.#send("PATCH", isOther ? JSON.stringify(this.#declared) : "{}");
        if (!isOther) await this.#chooseKind(actual);
        return true;
      } catch (thrown) {
        if (!(thrown instanceof RequestError) || thrown.status === 0) throw thrown;
        const isFinal = thrown.retry === "no";
        if (attempt >= ENSURE_ATTEMPTS_MAX || (isFinal && (!isSetting || refusal !== undefined)))
          throw this.#withCommand(thrown);
        // Another process may have set the properties and written a key since the read.
        if (isFinal) refusal = thrown;
      }
      await sleep(platform, platform.random() * PAUSE_MS_MIN * 2 ** attempt, this.#options.signal);
    }
  }

  async #chooseKind({ kindChosen, strong }: Properties): Promise<void> {
    if (kindChosen !== false || strong || !KIND.some((name) => name in this.#declared)) return;
    await this.#send("PATCH", '{"strong":false}').catch((thrown: unknown) => {
      if (!(thrown instanceof RequestError) || thrown.status !== 403) throw thrown;
      this.#calls.platform.warn?.(
        `a Redis write may make bucket "${this.name}" strong; as an admin, run: ${this.command()}`,
      );
    });
  }

  async #send(method: "GET" | "PATCH", body?: string): Promise<Properties> {
    const json = body !== undefined && { headers: { "Content-Type": "application/json" }, body };
    const request = { method, path: bucketPath("buckets", this.name), ...json };
    return this.#calls.any(request, false, this.#options, async (response) => ({
      // The OpenAPI document defines the response.
      ...((await readJson(response)) as Properties),
      [MISSING]: response.headers.get(MISSING) === "missing",
    }));
  }

  #differsFrom(actual: Properties): boolean {
    // A node omits a quota that is not set.
    const names = this.#differences(this.#declared, {
      quotaBytes: 0,
      expiryEvents: false,
      ...actual,
    });
    const isResized =
      names.includes("cache") && actual["cache"] && isObject(this.#declared["cache"]);
    this.isResizeRefused = Boolean(isResized) && this.#options.resizeCaches !== true;
    return names.length > 0;
  }

  #differences(declared: Properties, actual: Properties): string[] {
    return Object.keys(declared).filter((name) => {
      const [wanted, found] = [declared[name], actual[name]];
      if (isObject(wanted) && isObject(found)) return this.#differences(wanted, found).length > 0;
      return wanted !== undefined && !isSame(name, wanted, found);
    });
  }

  #refusal(why: string): RequestError {
    return new RequestError("bad-property", `Cannot ensure bucket "${this.name}": ${why}`);
  }

  #withCommand(cause: RequestError): RequestError {
    const { code, status, retry, requestId, message } = cause;
    const who = code === "bucket-not-empty" ? "On an empty bucket" : "As an admin";
    const hasRemedy = code === "bucket-not-empty" || status === 403;
    const remedy = hasRemedy ? `. ${who}, run: ${this.command()}` : "";
    const detail = `Cannot ensure bucket "${this.name}": ${message}${remedy}`;
    return new RequestError(code, detail, { status, retry, requestId, cause });
  }

  /** The command that gives the bucket its declared properties. */
  command(): string {
    const { cache, links, ...rest } = this.#declared;
    // A cache without a size or a policy still needs one flag.
    const cacheFlags = isObject(cache)
      ? {
          cache: cache["bytesMax"],
          cachePolicy: cache["policy"] ?? (cache["bytesMax"] ? undefined : "lru"),
        }
      : { cache: cache === null ? "none" : cache };
    const flags = Object.entries({ ...cacheFlags, ...rest }).map(flagOf);
    return `hutch buckets set ${this.name}${flags.join("")}${links ? " (and hutch link)" : ""}`;
  }
}

function isObject(value: unknown): value is Properties {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** A node shows `"2h"` as 7200, `"1KiB"` as 1024 and `"yes"` as true, and accepts words in any letter case. */
function isSame(name: string, wanted: unknown, found: unknown): boolean {
  if (typeof wanted === "string" && typeof found === "boolean")
    return parseSwitch(wanted) === found;
  if (typeof wanted === "string" && typeof found === "number")
    return name === "ttl"
      ? parseDurationMs(wanted, 1000) === found * 1000
      : parseSizeBytes(wanted) === found;
  return JSON.stringify(wanted).toLowerCase() === JSON.stringify(found)?.toLowerCase();
}

function flagOf([name, value]: readonly [string, unknown]): string {
  if (value === undefined) return "";
  const flag = name.replace(/[A-Z]/g, "-$&").toLowerCase();
  return ` --${flag} ${String(value).replace(/.*\s.*/, "'$&'")}`;
}

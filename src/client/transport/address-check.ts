/**
 * Finds out whether the given addresses belong to different clusters, between which the client would split its keys.
 *
 *   one cluster, or no more than one responds        nothing happens
 *   several                                          a warning, and each cluster is asked for the links of a bucket
 *     two report the bucket as unlinked              its calls fail
 *     it has links, or a cluster does not tell       its calls go on, because such a list is the way to fail over
 *
 * Only the responses of one round are compared, so a cluster that is created anew causes no warning. A finding stays
 * while its clusters are silent. Calls start the rounds, so an idle client has no timer.
 */

import { clusterTagIn, differentClusters } from "../../base/cluster-tag.ts";
import { type Platform, unlessAborted } from "../platform/platform.ts";
import { RequestError } from "../values/errors.ts";
import { RecentMap } from "../values/recent-map.ts";
import { shownUrl } from "../wire/node-url.ts";
import { type WireRequest, requestInit } from "../wire/wire.ts";
import { inTime } from "./call-clock.ts";
import { PROBE_MS, probe } from "./probe.ts";

const ROUND_EVERY_MS = 30_000;
/** The addresses of one round. Those of a longer list take turns. */
const ROUND_URLS_MAX = 16;
const BUCKET_IN_PATH =
  /^\/v1\/(?:kv|touch|buckets|deletions|watch|import|export|backup|restore)(?:64)?\/([^/?]+)/;

/** The lists in which a client of this process has found no second cluster. Further clients do not wait for a round. */
const checkedLists = new RecentMap<true>();

/** The clusters that a round has found. */
interface Split {
  /** One address of each. */
  readonly urls: readonly string[];
  readonly text: string;
}

interface BucketVerdict {
  isUnlinked: boolean;
  dueMs: number;
  /** Set until the clusters have been asked once. */
  asking?: Promise<unknown> | undefined;
}

export class AddressCheck {
  readonly #platform: Platform;
  readonly #urls: string[];
  readonly #listName: string;
  readonly #verdicts = new RecentMap<BucketVerdict>();
  #firstWaitMs: number;
  /** Ends with the first round, or when calls have waited long enough for it. */
  #firstWait: Promise<unknown> | undefined;
  #dueMs = -Infinity;
  #split: Split | undefined;

  /** @param firstWaitMs the time for which the first calls wait for the first round */
  constructor(platform: Platform, urls: readonly string[], firstWaitMs: number = 0) {
    this.#platform = platform;
    this.#urls = [...urls];
    this.#listName = urls.join();
    this.#firstWaitMs = checkedLists.get(this.#listName) ? 0 : firstWaitMs;
  }

  /** Whether a call has to pass `admit`. */
  get isInDoubt(): boolean {
    return this.#firstWaitMs > 0 || this.#split !== undefined;
  }

  runIfDue(nowMs: number): Promise<void> | undefined {
    if (nowMs < this.#dueMs) return undefined;
    this.#dueMs = nowMs + ROUND_EVERY_MS;
    return this.#run();
  }

  /**
   * @param waitMsMax for each of the two questions; a call goes on without an answer that takes longer
   * @throws RequestError `bad-config`
   */
  async admit(
    request: WireRequest,
    token: () => string,
    waitMsMax: number,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const platform = this.#platform;
    const within = (work: Promise<unknown>, ms: number): Promise<unknown> =>
      inTime(platform, work, ms).catch(() => undefined);
    const round = this.runIfDue(platform.nowMs());
    if (this.#firstWaitMs > 0) {
      this.#firstWait ??= within(Promise.resolve(round), this.#firstWaitMs).then(
        () => (this.#firstWaitMs = 0),
      );
      await unlessAborted(within(this.#firstWait, waitMsMax), signal);
    }
    const [split, bucket] = [this.#split, request.bucket ?? BUCKET_IN_PATH.exec(request.path)?.[1]];
    if (split === undefined || bucket === undefined) return;
    const verdict = this.#verdictOn(bucket, split, token());
    if (verdict.asking) await unlessAborted(within(verdict.asking, waitMsMax), signal);
    if (!verdict.isUnlinked) return;
    throw new RequestError(
      "bad-config",
      `Cannot use bucket "${bucket}": it is not linked, and the addresses are of different clusters: ` +
        `${split.text}; list the addresses of only one cluster, or join the bucket with \`hutch link\``,
    );
  }

  /** Never rejects. */
  async #run(): Promise<void> {
    const turn = this.#urls.slice(0, ROUND_URLS_MAX);
    // The last address of this round is the first of the next, which links the rounds.
    if (turn.length < this.#urls.length) this.#urls.push(...this.#urls.splice(0, turn.length - 1));
    const known = this.#split?.urls ?? [];
    const urls = [...new Set([...known, ...turn])];
    const tags: (string | undefined)[] = urls.map(() => undefined);
    // An address that hangs must not delay the finding.
    const probes = urls.map(async (url, at) => {
      tags[at] = clusterTagIn(await probe(this.#platform, `${url}/healthz`));
      const text = differentClusters(urls.map(shownUrl), tags);
      const firsts = urls.filter((_, each) => tags[each] && tags.indexOf(tags[each]) === each);
      if (text !== "") this.#noteSplit({ urls: firsts, text });
    });
    await Promise.all(probes);
    if (differentClusters(urls, tags) !== "" || known.some((_, at) => !tags[at])) return;
    this.#split = undefined;
    checkedLists.set(this.#listName, true);
  }

  #noteSplit(split: Split): void {
    if (this.#split === undefined)
      this.#platform.warn?.(
        `the urls are of different clusters, which share only the keys of linked buckets: ${split.text}; ` +
          "list the addresses of only one cluster, unless you fail over between them",
      );
    this.#split = split;
    checkedLists.delete(this.#listName);
  }

  /** An old verdict holds while it is renewed. */
  #verdictOn(bucket: string, { urls }: Split, token: string): BucketVerdict {
    const [known, nowMs] = [this.#verdicts.get(bucket), this.#platform.nowMs()];
    const verdict = known ?? { isUnlinked: false, dueMs: nowMs };
    if (nowMs < verdict.dueMs) return verdict;
    const init = requestInit(
      { method: "GET", path: "" },
      { Authorization: token && `Bearer ${token}` },
    );
    verdict.dueMs = nowMs + ROUND_EVERY_MS;
    this.#verdicts.set(bucket, verdict);
    const asking = Promise.all(urls.map((url) => this.#isLinkedAt(url, bucket, init))).then(
      (links) => {
        if (links.filter((isLinked) => isLinked === false).length > 1) verdict.isUnlinked = true;
        else if (links.includes(true)) verdict.isUnlinked = false;
        verdict.asking = undefined;
      },
    );
    if (known === undefined) verdict.asking = asking;
    return verdict;
  }

  /** Returns `undefined` if the cluster does not tell, as to a token that it does not know. It never rejects. */
  #isLinkedAt(url: string, bucket: string, init: RequestInit): Promise<boolean | undefined> {
    const controller = new AbortController();
    const ask = async (): Promise<boolean | undefined> => {
      const address = `${url}/v1/buckets/${bucket}`;
      const response = await this.#platform.send(address, { ...init, signal: controller.signal });
      const { links } = Object(await response.json());
      return response.ok && Array.isArray(links) ? links.length > 0 : undefined;
    };
    return inTime(this.#platform, ask(), PROBE_MS).catch(() => void controller.abort());
  }
}

/**
 * Simulated clusters as real client packages reach them: by `fetch` and by a socket. The clients run outside the
 * simulation, and each request runs the simulation until it is answered. Requests go to the nodes in turn.
 */
import { spyOn } from "bun:test";
import { Duplex } from "node:stream";
import "../../../src/bun/native-kernels.ts";
import { RespConnection } from "../../../src/redis/connection/resp-connection.ts";
import type { Flags } from "../../../src/simulator/cluster-config.ts";
import type { SimCluster } from "../../../src/simulator/cluster.ts";
import { standingPlatform } from "../../support/fakes/clock-platform.ts";
import { LinkedClusters } from "../../support/linked-clusters.ts";
import type { TwoTokens } from "../../support/two-tokens.ts";
import { BUCKETS, type BucketName, isLinked } from "./buckets.ts";

/** In virtual time. A watch that is still open then has missed what its reader waits for. */
const STREAM_MS_MAX = 60_000;
/** Long enough for a write to reach the follower. */
const LINK_MS = 200;

/** One bucket of one cluster. */
export interface Place {
  readonly site: Site;
  readonly kind: BucketName;
  readonly bucket: string;
  readonly cluster: SimCluster;
  readonly url: string;
}

export class Site {
  readonly clusters: LinkedClusters;
  readonly at: Place;
  /** For hutch's own clients. */
  readonly platform = standingPlatform();
  #turn = 0;

  /** Has one bucket, named after its kind by default. A second cluster runs only where the kind is linked. */
  constructor(
    seed: string,
    nodes: number,
    kind: BucketName,
    flags: Flags = {},
    bucket: string = kind,
    tokens?: TwoTokens,
  ) {
    const names = isLinked(kind) ? ["home", "away"] : ["home"];
    const all = { redisBuckets: bucket, memtableBytes: "1MiB", ...flags };
    this.clusters = new LinkedClusters(
      `${seed}/${kind}/${nodes}`,
      names,
      all,
      nodes,
      undefined,
      tokens,
    );
    this.at = this.create(kind, bucket);
  }

  get world() {
    return this.clusters.world;
  }

  create(kind: BucketName, bucket: string): Place {
    const { clusters } = this;
    const [home, away] = clusters.sides as [SimCluster, SimCluster];
    const set = (side: SimCluster, properties: object) => {
      const { status, text } = clusters.patch(side, properties, bucket);
      if (status !== 200) throw side.broken(`create ${bucket}`, text);
    };
    if (isLinked(kind)) {
      set(home, { links: [clusters.linkTo(away)] });
      set(away, { ...BUCKETS[kind], links: [clusters.linkTo(home)] });
      for (const side of clusters.sides) clusters.waitFor(side, ["up"]);
    } else set(home, BUCKETS[kind]);
    return this.#place(kind, bucket);
  }

  #place(kind: BucketName, bucket: string): Place {
    const side = kind === "follower" ? 1 : 0;
    const cluster = this.clusters.sides[side]!;
    return { site: this, kind, bucket, cluster, url: `http://${side ? "away" : "home"}.test` };
  }

  /** Until the result is disposed of, the global `fetch` is this site's. The clients of Upstash and unstorage take no other. */
  asGlobalFetch(): Disposable {
    return spyOn(globalThis, "fetch").mockImplementation(this.fetch as typeof fetch);
  }

  /** Writes where the bucket takes writes, and waits until `at` has them. */
  async arrange<T>(at: Place, write: (origin: Place) => Promise<T>): Promise<T> {
    if (at.kind !== "follower") return write(at);
    const result = await write(this.#place("linked", at.bucket));
    this.world.run(LINK_MS);
    return result;
  }

  /** As the global `fetch`, which also undoes gzip. No request leaves the process. */
  readonly fetch = async (url: string | URL, init: RequestInit = {}): Promise<Response> => {
    const { hostname, pathname, search } = new URL(url);
    const cluster = this.clusters.sides[["home.test", "away.test"].indexOf(hostname)];
    if (cluster === undefined) throw new TypeError(`No simulated cluster is at ${hostname}`);
    const { method = "GET" } = init;
    const headers = new Headers(init.headers);
    headers.set("Accept-Encoding", "gzip");
    const body = init.body == null ? null : await new Response(init.body).bytes();
    if (body !== null) headers.set("Content-Length", String(body.length));
    const request = new Request(`http://localhost${pathname}${search}`, { method, headers, body });
    const isEndless = pathname.startsWith("/v1/watch/");
    const read = async (response: Response) =>
      isEndless && response.ok ? this.#streamed(response) : decoded(response);
    const answer = await this.run(() => cluster.ask(this.#next(cluster), request, read));
    if (typeof answer === "string") throw new TypeError(`The connection was ${answer}`);
    return answer;
  };

  /** A connection to the Redis port of the next node. */
  socket(cluster: SimCluster): Duplex {
    const index = this.#next(cluster);
    let replied = Promise.withResolvers<void>();
    const replies: Uint8Array[] = [];
    const write = (bytes: Uint8Array, length: number) => {
      replies.push(bytes.slice(0, length));
      replied.resolve();
    };
    const outlet = { isFull: false, write, end() {}, terminate() {}, pause() {}, resume() {} };
    const connection = new RespConnection(cluster.node(index).redis, outlet);
    const exchange = async (chunk: Uint8Array) => {
      await this.run(() => {
        replied = Promise.withResolvers();
        cluster.machines[index]!.clock.after(0.2, () => connection.receive(chunk));
        return replied.promise;
      });
      for (const reply of replies.splice(0)) socket.push(reply);
    };
    const socket = new Duplex({
      read() {},
      write: (chunk, _, done) => void exchange(chunk).then(() => done(), done),
      final: () => void socket.destroy(),
    });
    return Object.assign(socket, { setNoDelay() {}, setKeepAlive() {} });
  }

  /** In a task of its own, so that no client's code runs inside the simulation. */
  async run<T>(start: () => Promise<T>): Promise<T> {
    await new Promise(setImmediate);
    return this.world.runUntil(start());
  }

  #next({ present }: SimCluster): number {
    return present[this.#turn++ % present.length]!;
  }

  #streamed(response: Response): Response {
    const reader = response.body!.getReader();
    const endMs = this.world.scheduler.nowMs() + STREAM_MS_MAX;
    const source: UnderlyingDefaultSource<Uint8Array> = {
      pull: async (controller) => {
        if (this.world.scheduler.nowMs() > endMs) throw new Error("The watch has missed a change");
        const { done, value } = await this.run(() => reader.read());
        if (done) controller.close();
        else controller.enqueue(value);
      },
      cancel: () => this.run(() => reader.cancel()),
    };
    return new Response(new ReadableStream(source, { highWaterMark: 0 }), response);
  }
}

async function decoded(response: Response): Promise<Response> {
  const bytes = await response.bytes();
  if (bytes.length === 0) return new Response(null, response);
  const isPacked = response.headers.get("Content-Encoding") === "gzip";
  return new Response(isPacked ? Bun.gunzipSync(bytes) : bytes, response);
}

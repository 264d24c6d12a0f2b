/** Two or more clusters in one simulated world, with a bucket that they share. */
import { zstdCompression } from "../../src/bun/compression.ts";
import type { NodeParameters } from "../../src/cluster/local/node/node-parameters.ts";
import type { Flags } from "../../src/simulator/cluster-config.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { SimWorld } from "../../src/simulated-world/world.ts";
import { createNodeJobs } from "../../src/node/node-jobs.ts";
import { FarCalls, originOf } from "../../src/simulator/far-calls.ts";
import type { TwoTokens } from "./two-tokens.ts";

export const SHOP = "shop";
/** One way, between any two machines of different clusters. */
const FAR_MS = 40;

export class LinkedClusters {
  readonly world: SimWorld;
  readonly sides: readonly SimCluster[];

  constructor(
    seed: string,
    names: readonly string[] = ["eu", "us"],
    flags: Flags = {},
    nodes = 3,
    parametersOf: (name: string) => Partial<NodeParameters> = () => ({}),
    tokens?: TwoTokens,
  ) {
    const jobs = createNodeJobs(zstdCompression);
    this.world = new SimWorld(seed, { jobs });
    const calls = new FarCalls();
    this.sides = names.map((name, at) => {
      const side = new SimCluster(`${seed} ${name}`, {
        world: this.world,
        nodes,
        prefix: name,
        basePort: 7101 + 200 * at,
        ports: (machine) => ({
          outbound: calls.outboundOf(machine),
          parameters: parametersOf(machine.name),
          ...(tokens && { access: tokens.accessOf(machine.clock) }),
        }),
        flags: { cluster: name, linkCheckMs: "5s", ...flags },
      });
      calls.add(side);
      return side.form();
    });
    for (const one of this.sides)
      for (const other of this.sides)
        if (one !== other)
          for (const from of one.names)
            for (const to of other.names)
              this.world.network.path(from, to).faults = { delayMs: FAR_MS };
  }

  /** All addresses of a side, as a bucket names it. */
  linkTo(side: SimCluster): string {
    return side.names.map((_, index) => originOf(side, index)).join(",");
  }

  patch(side: SimCluster, properties: object, bucket = SHOP) {
    const body = JSON.stringify(properties);
    return side.request(0, `/v1/buckets/${bucket}`, { method: "PATCH", body });
  }

  /** Everybody names everybody. */
  link(more: object = {}): this {
    for (const side of this.sides) {
      const others = this.sides.filter((other) => other !== side);
      const links = others.map((other) => this.linkTo(other));
      const { status, text } = this.patch(side, { links, ...more });
      if (status !== 200) throw side.broken("link", text);
    }
    for (const side of this.sides) this.waitFor(side, ["up"]);
    return this;
  }

  states(side: SimCluster): readonly string[] {
    return side.present
      .filter((index) => side.isStarted(index))
      .flatMap((index) =>
        side
          .json<{ links: { state: string }[] }>(index, "/v1/links")
          .links.map(({ state }) => state),
      );
  }

  waitFor(side: SimCluster, states: readonly string[], limitMs = 60_000): void {
    side.waitFor(
      `links are ${states.join(" or ")}`,
      () => this.states(side).every((state) => states.includes(state)),
      limitMs,
    );
  }

  /** Cuts all ways between two sides; the answer heals them. */
  cut(one = this.sides[0]!, other = this.sides[1]!): () => void {
    return this.world.network.partition(one.names, other.names);
  }

  put(side: SimCluster, key: string, body: string, headers: Record<string, string> = {}, at = 0) {
    return side.request(at, `/v1/kv/${SHOP}/${key}`, { method: "PUT", body, headers });
  }

  get(side: SimCluster, key: string, headers: Record<string, string> = {}, at = 0) {
    return side.request(at, `/v1/kv/${SHOP}/${key}`, { headers });
  }

  delete(side: SimCluster, key: string, context: string, at = 0) {
    const headers = { "X-Causal-Context": context };
    return side.request(at, `/v1/kv/${SHOP}/${key}`, { method: "DELETE", headers });
  }
}

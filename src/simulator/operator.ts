/**
 * Changes the layout of a simulated cluster through the REST API, as an operator does: nodes leave, are removed, or get
 * other weights. A request that conflicts with a running change, or gets no response, is retried on another node.
 */
import { Prng } from "../base/prng.ts";
import type { Answer } from "./clients.ts";
import type { SimCluster } from "./cluster.ts";

/** The longest wait for a change that has begun. */
export const FOLLOW_MS_MAX = 60_000;
const RETRY_MS = 500;
const LOOK_EVERY_MS = 100;
const TRIES_MAX = 60;
/**
 * An operator waits this long for a vote before forcing it. With one member dead and another that has lost its
 * promises, there may be no majority.
 */
const PATIENCE_MS = 15_000;
const JSON_TYPE = { "Content-Type": "application/json" };

export class SimOperator {
  private readonly cluster: SimCluster;
  private readonly prng: Prng;

  constructor(cluster: SimCluster) {
    this.cluster = cluster;
    this.prng = new Prng(`operator/${cluster.seed}`);
  }

  /** Resolves when a node has accepted the request, while the job continues. Returns false if no node ever does. */
  leave(index: number): Promise<boolean> {
    return this.change(index, "leave", {});
  }

  /** Removes a node that is dead, or is declared dead with `force`. */
  remove(index: number, options: { readonly force?: boolean } = {}): Promise<boolean> {
    return this.change(index, "remove", options);
  }

  async reweigh(index: number, weight: number): Promise<boolean> {
    const changes = [{ id: this.cluster.names[index]!, weight }];
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      const staged = await this.post("/v1/cluster/layout/stage", { changes }, index);
      if (staged?.status === 200) {
        const { version } = JSON.parse(staged.text) as { version: number };
        const applied = await this.post(
          "/v1/cluster/layout/apply",
          { version: version + 1 },
          index,
        );
        if (applied?.status === 202) return true;
      }
      await this.cluster.sleep(RETRY_MS);
    }
    return false;
  }

  /** Asks once. Returns false only if the request has certainly reverted nothing. */
  async revert(): Promise<boolean> {
    const answer = await this.post("/v1/cluster/layout/revert", {}, -1);
    return answer === undefined || answer.status !== 409;
  }

  /** Forces the staged changes, regardless of the vote. */
  async overrule(): Promise<void> {
    const { cluster } = this;
    const up = cluster.present.filter((i) => cluster.isStarted(i));
    const { nextVersion } = cluster.clusterOf(this.prng.pick(up)).layouts.current;
    await this.post("/v1/cluster/layout/apply", { version: nextVersion, force: true }, -1);
  }

  /** Waits until `isSo` holds, and forces the staged changes if that takes too long. */
  async follow(isSo: () => boolean, limitMs: number): Promise<void> {
    const { cluster } = this;
    const startMs = cluster.nowMs;
    let overruledMs = startMs;
    while (!isSo() && cluster.nowMs < startMs + limitMs) {
      await cluster.sleep(LOOK_EVERY_MS);
      if (cluster.nowMs < overruledMs + PATIENCE_MS) continue;
      overruledMs = cluster.nowMs;
      await this.overrule();
    }
  }

  private async change(index: number, action: string, body: object): Promise<boolean> {
    const { cluster } = this;
    const startMs = cluster.nowMs;
    const path = `/v1/cluster/nodes/${cluster.names[index]!}/${action}`;
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      const isForced = action === "remove" && cluster.nowMs > startMs + PATIENCE_MS;
      const answer = await this.post(path, isForced ? { ...body, force: true } : body, index);
      if (answer?.status === 202) return true;
      // An earlier request, whose response was lost, has succeeded. Or the asked node has missed the join.
      if ((answer?.status === 404 || isOutside(answer)) && !this.isListed(index, action))
        return true;
      if (action === "leave" && cluster.gone.has(index)) return true;
      await cluster.sleep(RETRY_MS);
    }
    return false;
  }

  /**
   * Is the node a member of the newest layout that any running node knows? A removal is also needed while an older
   * layout waits for the node, as after its join was reverted.
   */
  private isListed(index: number, action: string): boolean {
    const { cluster } = this;
    const [state] = cluster.present
      .filter((i) => cluster.isStarted(i))
      .map((i) => cluster.clusterOf(i).view.state)
      .sort((a, b) => b.newest.version - a.newest.version);
    if (state === undefined) return false;
    const members = action === "remove" ? [...state.members.values()] : state.newest.members;
    return members.some(({ name }) => name === cluster.names[index]);
  }

  /** Through any node but `index`. */
  private async post(path: string, body: object, index: number): Promise<Answer | undefined> {
    const { cluster } = this;
    const others = cluster.present.filter((i) => i !== index && cluster.isStarted(i));
    if (others.length === 0) return undefined;
    const init = { method: "POST", headers: JSON_TYPE, body: JSON.stringify(body) };
    const sent = cluster.send(this.prng.pick(others), path, init);
    const heard = await Promise.race([sent, cluster.sleep(10_000).then(() => "lost" as const)]);
    return typeof heard === "string" ? undefined : heard;
  }
}

const isOutside = (answer: Answer | undefined): boolean =>
  answer?.status === 409 && answer.text.includes("it is not in the layout");

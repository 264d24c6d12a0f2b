/**
 * The pods of a StatefulSet follow the advice, as `hutch-0`, `hutch-1`, ...
 *
 *   more   another number of pods; they join by themselves
 *   lost   pods that were ended without leaving come back with their volumes: their nodes are members still
 *   stuck  pods whose nodes have not appeared within one window are reported, and taken back
 *   less   the last node hands over its data and leaves -> its volume is deleted -> one pod less
 *
 * A pod cannot distinguish its removal from a restart, so its node has to be told to leave first. A
 * volume that stays would bring a node back that has left, and it would refuse to start: so it is
 * deleted while the number of pods still says that there is something to do. Kubernetes keeps it
 * until the pod has gone.
 */
import { formatDurationMs } from "../../base/text/spellings.ts";
import type { Client } from "../../client/client.ts";
import type { ScaleSummary } from "../../administration/scaling.ts";
import { ask } from "../../administration/answers.ts";
import { note } from "../console/terminal.ts";
import type { Hand } from "./advice.ts";
import type { Pods, StatefulSet } from "./kubernetes-api.ts";

/** After pods were taken back, no others are started for so many windows, so that drains and updates can go on. */
const REST_WINDOWS = 3;

export class KubernetesHand implements Hand {
  readonly #client: Client;
  readonly #set: StatefulSet;
  /** The last pod, whose node was told to leave; "" for none, `undefined` where that has to be found out. */
  #leaving: string | undefined;
  readonly #windowMs: number;
  readonly #monoMs: () => number;
  /** The number of pods, while it exceeds that of the nodes, and since when. */
  #surplus: { readonly count: number; readonly sinceMs: number } | undefined;
  #restUntilMs = -Infinity;

  constructor(
    client: Client,
    set: StatefulSet,
    windowMs: number,
    monoMs: () => number = () => performance.now(),
  ) {
    this.#windowMs = windowMs;
    this.#monoMs = monoMs;
    this.#client = client;
    this.#set = set;
  }

  async follow({ nodes, wanted }: ScaleSummary): Promise<void> {
    const pods = await this.#set.pods();
    const last = `${this.#set.name}-${pods.count - 1}`;
    // An earlier process may have ended in the middle of it.
    this.#leaving ??= (await this.#hasLeft(last)) ? last : "";
    if (this.#leaving === last) return this.#finish(last, pods);
    this.#leaving = "";
    if (pods.count < nodes) return this.#bringBack(pods);
    if (this.#isOverdue(pods, nodes)) return this.#takeBack(pods);
    // Pods that were started and are no members yet are on their way.
    if (wanted > nodes && wanted > pods.count && this.#monoMs() >= this.#restUntilMs)
      return this.#grow(wanted, pods);
    if (wanted < nodes && nodes === pods.count) return this.#shrink(last);
  }

  /** True once in each window in which there are more pods than nodes. */
  #isOverdue({ count }: Pods, nodes: number): boolean {
    const nowMs = this.#monoMs();
    const sinceMs = this.#surplus?.count === count ? this.#surplus.sinceMs : nowMs;
    const isOverdue = count > nodes && nowMs - sinceMs >= this.#windowMs;
    this.#surplus = count > nodes && !isOverdue ? { count, sinceMs } : undefined;
    return isOverdue;
  }

  /** Only the last pods can be removed. Their volumes stay, because a node may have begun to use one just now. */
  async #takeBack({ count }: Pods): Promise<void> {
    const { nodes } = await ask(this.#client, "/v1/cluster/nodes");
    const known = new Set(nodes.filter(({ state }) => state !== "left").map(({ id }) => id));
    const names = Array.from({ length: count }, (_, at) => `${this.#set.name}-${at}`);
    const missing = names.filter((name) => !known.has(name));
    if (missing.length === 0) return;
    note(
      `hutch: ${missing.join(", ")} did not join within ${formatDurationMs(this.#windowMs)}; ` +
        `\`kubectl describe pod ${missing[0]}\` or the events of the namespace say why`,
    );
    const keptCount = names.findLastIndex((name) => known.has(name)) + 1;
    // With no known pod, the nodes are named otherwise, and nothing shows which pods they run in.
    if (keptCount === count || keptCount === 0) return;
    const restMs = REST_WINDOWS * this.#windowMs;
    note(
      `statefulset ${this.#set.name}: ${count} pods become ${keptCount}, for at least ${formatDurationMs(restMs)}`,
    );
    await this.#set.resize(keptCount);
    this.#restUntilMs = this.#monoMs() + restMs;
  }

  async #grow(wanted: number, { count }: Pick<Pods, "count">): Promise<void> {
    note(`statefulset ${this.#set.name}: ${count} pods become ${wanted}`);
    await this.#set.resize(wanted);
  }

  /**
   * Restores pods that were removed before their nodes had left, because their data is still on
   * their volumes.
   */
  async #bringBack({ count }: Pods): Promise<void> {
    const { nodes } = await ask(this.#client, "/v1/cluster/layout");
    const members = new Set(nodes.map(({ id }) => id));
    let wanted = count;
    while (members.has(`${this.#set.name}-${wanted}`)) wanted++;
    if (wanted > count) await this.#grow(wanted, { count });
  }

  async #shrink(last: string): Promise<void> {
    note(`${last} hands over its data`);
    await this.#client.post(`/v1/cluster/nodes/${last}/leave`, { force: false });
    this.#leaving = last;
  }

  /** Does nothing while the node still has data to hand over. */
  async #finish(last: string, { count, volumes }: Pods): Promise<void> {
    const layout = await ask(this.#client, "/v1/cluster/layout");
    if (layout.change !== null) return;
    // The departure was cancelled, or the responding node has not heard of it yet.
    if (layout.nodes.some(({ id }) => id === last)) return void (this.#leaving = undefined);
    note(`${last} has left: its pod and its volume are deleted`);
    for (const volume of volumes) await this.#set.deleteVolume(`${volume}-${last}`);
    await this.#set.resize(count - 1);
    this.#leaving = "";
  }

  /** A node of that name has left, and no other one has come. */
  async #hasLeft(name: string): Promise<boolean> {
    const { nodes } = await ask(this.#client, "/v1/cluster/nodes");
    const named = nodes.filter(({ id }) => id === name);
    return named.length > 0 && named.every(({ state }) => state === "left");
  }
}

/**
 * The pods of a StatefulSet follow the advice, as `hutch-0`, `hutch-1`, ...
 *
 *   more   another number of pods; they join by themselves
 *   lost   pods that were ended without leaving come back with their volumes: their nodes are members still
 *   less   the last node hands over its data and leaves -> its volume is deleted -> one pod less
 *
 * A pod cannot distinguish its removal from a restart, so its node has to be told to leave first. A
 * volume that stays would bring a node back that has left, and it would refuse to start: so it is
 * deleted while the number of pods still says that there is something to do. Kubernetes keeps it
 * until the pod has gone.
 */
import type { Client } from "../../client/client.ts";
import type { ScaleSummary } from "../../quorum/scaling.ts";
import { ask } from "../console/answers.ts";
import { note } from "../console/terminal.ts";
import type { Hand } from "./advice.ts";
import type { Pods, StatefulSet } from "./kubernetes-api.ts";

export class KubernetesHand implements Hand {
  readonly #client: Client;
  readonly #set: StatefulSet;
  /** The last pod, whose node was told to leave; "" for none, `undefined` where that has to be found out. */
  #leaving: string | undefined;

  constructor(client: Client, set: StatefulSet) {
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
    // Pods that were started and are no members yet are on their way.
    if (wanted > nodes && wanted > pods.count) return this.#grow(wanted, pods);
    if (wanted < nodes && nodes === pods.count) return this.#shrink(last);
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

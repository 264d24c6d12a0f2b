/** The layout changes of the model. Any member may be asked for one, also while another is running. */
import type { LayoutChange } from "../../../src/ring/staged-changes.ts";
import { memberOf } from "../ring-fixtures.ts";
import { CHANGING, type Machine, USUAL_N } from "./machine.ts";
import type { ModelCluster } from "./model-cluster.ts";
import type { ModelNode } from "./model-node.ts";

const MACHINES_MAX = 7;
/** After a lost disk, the rest must still be a majority. */
const MEMBERS_MIN = 3;

export class Operator {
  /** A run loses at most one disk, because a quorum of three replicas survives no more. */
  lost: Machine | undefined;
  readonly #cluster: ModelCluster;

  constructor(cluster: ModelCluster) {
    this.#cluster = cluster;
  }

  change(): void {
    const { dice } = this.#cluster;
    const kinds = [this.#join, this.#join, this.#leave, this.#weigh, this.#revert, this.#changeN];
    this.#ask(dice.pick(kinds));
  }

  loseDisk(machine: Machine): void {
    if (this.lost !== undefined || machine.node === undefined) return;
    this.lost = machine;
    this.#cluster.note(`${machine.member.name} loses its disk`);
    this.#cluster.writes.loseDisk(machine);
    machine.isGone = true;
    this.#cluster.crash(machine);
    this.#removeLost(machine.member.id);
  }

  #removeLost(id: string): void {
    this.#ask(async (node) => {
      if (node.view.planned.has(id)) await this.#apply(node, { kind: "remove", node: id });
    });
    this.#cluster.timeline.after(this.#cluster.dice.below(1000), () => this.#removeLost(id));
  }

  #ask(request: (node: ModelNode) => Promise<unknown>): void {
    const { dice, running } = this.#cluster;
    const node = dice.pick(running.filter(({ view }) => view.isMember));
    if (node !== undefined) request.call(this, node).catch((error) => this.#cluster.expect(error));
  }

  async #join(node: ModelNode): Promise<void> {
    const { size } = this.#cluster.machines;
    if (size < MACHINES_MAX) await this.#apply(node, { kind: "join", member: memberOf(size) });
  }

  async #leave(node: ModelNode): Promise<void> {
    const members = node.view.layout.members.filter(({ id }) => id !== this.lost?.member.id);
    if (members.length > MEMBERS_MIN)
      await this.#apply(node, { kind: "leave", node: this.#cluster.dice.pick(members).id });
  }

  #weigh(node: ModelNode): Promise<unknown> {
    const { dice } = this.#cluster;
    const { id } = dice.pick(node.view.layout.members);
    return this.#apply(node, { kind: "update", node: id, weight: 1 + dice.below(4) });
  }

  #revert({ manager }: ModelNode): Promise<void> {
    return manager.revert();
  }

  async #changeN(node: ModelNode): Promise<void> {
    const [before, n] = [node.copiesOf(CHANGING), 1 + this.#cluster.dice.below(5)];
    if (n !== before) await node.manager.changeCopies({ bucket: CHANGING, n, before });
  }

  #apply({ view, manager, id }: ModelNode, change: LayoutChange): Promise<unknown> {
    const staged = view.state.stage([change], { hlc: 1, node: id });
    return manager.propose({ layout: staged.next(USUAL_N), lost: staged.lost });
  }
}

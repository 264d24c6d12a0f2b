/**
 * The crashes, network partitions and lost disks of the model. Faults at random times seldom meet the short phases of a
 * change, so they follow its steps:
 *
 *   any step        the node that has taken it fails
 *   a handover      a member that has not handed over yet fails, or a member loses its disk
 *   a pass-over     the absent members return at once, or come up on their own side of a network partition
 */
import type { Proposal } from "../../../src/cluster/membership/layout/layout-vote.ts";
import type { LayoutState } from "../../../src/ring/layout-state.ts";
import type { Machine } from "./machine.ts";
import type { ModelCluster } from "./model-cluster.ts";
import type { ModelNode } from "./model-node.ts";
import type { Operator } from "./operator.ts";

const OUTAGE_MS_MAX = 6000;

export class Faults {
  readonly #cluster: ModelCluster;
  readonly #operator: Operator;
  readonly #losesDisk: boolean;
  readonly #sharePerStep: number;
  #hasEnded = false;

  constructor(cluster: ModelCluster, operator: Operator) {
    this.#cluster = cluster;
    this.#operator = operator;
    this.#losesDisk = cluster.dice.chance(0.4);
    this.#sharePerStep = cluster.dice.pick([0, 0.01, 0.04]);
    cluster.changed.on(({ node, before }) => this.#afterStep(node, before));
    cluster.voted.on(({ node, proposal }) => this.#afterVote(node, proposal));
  }

  strike(machine: Machine): void {
    if (this.#hasEnded) return;
    const { dice } = this.#cluster;
    if (dice.chance(0.5)) this.#cluster.crash(machine);
    if (machine.node !== undefined || dice.chance(0.3)) this.#cutOff(machine);
    this.#cluster.timeline.after(dice.below(OUTAGE_MS_MAX), () => this.#cluster.start(machine));
  }

  end(): void {
    this.#hasEnded = true;
    for (const machine of this.#cluster.machines.values()) this.#bringUp(machine, 0);
  }

  #afterStep(node: ModelNode, before: LayoutState): void {
    const { dice, machines } = this.#cluster;
    const { trackers, absences, newest } = node.view.state;
    const soon = (fault: () => void) => node.after(dice.below(dice.pick([20, 400])), fault);
    if (dice.chance(this.#sharePerStep)) soon(() => this.strike(node.machine));
    if (!node.view.isChanging || trackers.of(node.id).sync <= before.trackers.of(node.id).sync)
      return;
    const awaited = machines.get(dice.pick(trackers.behind("sync", newest.version)));
    if (awaited !== undefined && dice.chance(absences.has(node.id) ? 0.8 : 0.08))
      soon(() => this.strike(awaited));
    const member = machines.get(dice.pick(newest.members).id)!;
    if (this.#losesDisk && dice.chance(0.3))
      soon(() => void (this.#hasEnded || this.#operator.loseDisk(awaited ?? member)));
  }

  #afterVote({ view }: ModelNode, { absent = [] }: Proposal): void {
    const { dice, machines } = this.#cluster;
    if (this.#hasEnded || absent.length === 0 || dice.chance(0.2)) return;
    const isCutOff = dice.chance(view.state.absences.size > 0 ? 0.7 : 0.2);
    for (const { id } of [...absent, ...view.state.absences.values()]) {
      const machine = machines.get(id)!;
      if (isCutOff) this.#cutOff(machine);
      this.#bringUp(machine, Number(isCutOff));
    }
  }

  #cutOff(machine: Machine): void {
    const { dice, timeline } = this.#cluster;
    this.#move(machine, 1);
    timeline.after(dice.below(OUTAGE_MS_MAX), () => this.#move(machine, 0));
  }

  #bringUp(machine: Machine, side: number): void {
    this.#move(machine, side);
    this.#cluster.start(machine);
  }

  #move(machine: Machine, side: number): void {
    if (machine.side !== side) this.#cluster.note(`${machine.member.name} is on side ${side}`);
    machine.side = side;
  }
}

/** The machines of the model, the network between them, and their votes. */
import { HutchError } from "../../../src/base/errors.ts";
import { Signal } from "../../../src/cluster/local/node/node-events.ts";
import type { Proposal } from "../../../src/cluster/membership/layout/layout-vote.ts";
import { assignLayout } from "../../../src/ring/assignment.ts";
import { LayoutState } from "../../../src/ring/layout-state.ts";
import type { LayoutMember } from "../../../src/ring/layout.ts";
import { memberOf } from "../ring-fixtures.ts";
import { Dice } from "./dice.ts";
import { type BucketName, type Machine, type StoredCopies, USUAL_N } from "./machine.ts";
import { ModelNode } from "./model-node.ts";
import { Timeline } from "./timeline.ts";
import { Writes } from "./writes.ts";

const SLOW = 20;

export class ModelCluster {
  readonly dice: Dice;
  readonly timeline = new Timeline();
  readonly machines = new Map<string, Machine>();
  readonly writes = new Writes(this);
  /** A node has started, or has another layout state. */
  readonly changed = new Signal<{ readonly node: ModelNode; readonly before: LayoutState }>();
  readonly voted = new Signal<{ readonly node: ModelNode; readonly proposal: Proposal }>();
  /** By version. */
  readonly chosen = new Map<number, Proposal>();
  running: ModelNode[] = [];
  /** The first violation, or "". */
  violation = "";
  readonly #trace: ((line: string) => void) | undefined;

  constructor(seed: number, trace?: (line: string) => void) {
    this.dice = new Dice(seed);
    this.#trace = trace;
  }

  found(): void {
    const length = this.dice.pick([3, 4, 4, 5]);
    const members = Array.from({ length }, (_, at) => memberOf(at));
    const first = LayoutState.first(assignLayout({ version: 1, q: 16, n: USUAL_N, members }));
    const copies = { n: this.dice.pick([1, 1, 2, 3, 3]), since: 0 };
    for (const member of members) this.#add(member, first, copies);
  }

  #add(member: LayoutMember, state: LayoutState, copies: StoredCopies): void {
    const slowness = this.dice.chance(0.3) ? SLOW : 1;
    const machine = { member, slowness, state, copies, side: 0, node: undefined, isGone: false };
    this.machines.set(member.id, machine);
    this.start(machine);
  }

  start(machine: Machine): void {
    if (machine.node !== undefined || machine.isGone) return;
    this.note(`${machine.member.name} starts`);
    const node = (machine.node = new ModelNode(this, machine));
    this.running = [...this.running, node];
    node.start();
    this.changed.tell({ node, before: machine.state });
  }

  crash(machine: Machine): void {
    this.note(`${machine.member.name} stops`);
    this.running = this.running.filter((node) => node !== machine.node);
    machine.node = undefined;
  }

  /** The node has left, and its disk is discarded. */
  dismiss(machine: Machine): void {
    for (const write of this.writes.heldBy(machine.member.id)) this.writes.drop(write, machine);
    machine.isGone = true;
    this.crash(machine);
  }

  reach({ machine }: ModelNode, to: string): ModelNode | undefined {
    const other = this.machines.get(to);
    return machine.node !== undefined && other?.side === machine.side ? other.node : undefined;
  }

  /** Whether `to` stores a record that `sender` sends now. */
  accepts(sender: ModelNode, to: string, partition: number, bucket: BucketName): boolean {
    const replica = this.reach(sender, to);
    return replica !== undefined && replica.admits(sender) && replica.isOwner(partition, bucket);
  }

  /** A vote takes one instant. It needs a majority that has the proposer's newest layout, as in `LayoutVotes`. */
  elect(proposer: ModelNode, wanted: Proposal): Proposal {
    const { newest, removed } = proposer.view.state;
    const voters = newest.members.filter(({ id }) => !removed.has(id));
    const agreeing = voters.filter(
      ({ id }) => this.reach(proposer, id)?.view.layout.version === newest.version,
    );
    if (agreeing.length * 2 <= voters.length)
      throw new HutchError("layout-conflict", "Too few members agree");
    const earlier = this.chosen.get(wanted.layout.version);
    const isTooLate = earlier?.layout.members.some(
      ({ id }) => removed.has(id) && !newest.members.some((member) => member.id === id),
    );
    if (earlier !== undefined && !isTooLate) return earlier;
    this.chosen.set(wanted.layout.version, wanted);
    for (const member of wanted.layout.members)
      if (!this.machines.has(member.id))
        this.#add(member, proposer.view.state, proposer.machine.copies);
    this.voted.tell({ node: proposer, proposal: wanted });
    return wanted;
  }

  /** A refusal is part of the protocol, and any other error is a violation. */
  expect(thrown: unknown): void {
    const code = thrown instanceof HutchError ? thrown.code : undefined;
    if (code !== "unavailable" && code !== "layout-conflict")
      this.fail(`a node fails: ${thrown instanceof Error ? thrown.stack : String(thrown)}`);
  }

  fail(violation: string): void {
    if (this.violation === "") this.note(violation);
    this.violation ||= violation;
  }

  note(line: string): void {
    if (this.violation === "") this.#trace?.(`${this.timeline.nowMs} ms: ${line}`);
  }
}

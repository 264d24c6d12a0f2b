/**
 * One process of the model: the real `LayoutManager`, with its pass-overs and its exchange of states, on stand-ins for
 * the rest of a node. A crash stops its clock, so nothing that it waits for ever returns.
 */
import { HutchError } from "../../../src/base/errors.ts";
import { Downtimes } from "../../../src/cluster/local/node/downtimes.ts";
import { NodeEvents } from "../../../src/cluster/local/node/node-events.ts";
import { ClusterView } from "../../../src/cluster/local/view/cluster-view.ts";
import { LayoutManager } from "../../../src/cluster/membership/layout/layout-manager.ts";
import type { Proposal } from "../../../src/cluster/membership/layout/layout-vote.ts";
import type { Timer } from "../../../src/ports/clock.ts";
import type { LayoutState } from "../../../src/ring/layout-state.ts";
import { type BucketName, BUCKETS, CHANGING, type Machine, USUAL_N } from "./machine.ts";
import type { ModelCluster } from "./model-cluster.ts";
import { ModelHandover } from "./model-handover.ts";

const PASS_OVER_AFTER_MS = 300;
const GOSSIP_MS = 500;
const DISK_MS = 10;
const DELIVERED_SHARE = 0.05;
/** The buckets travel apart from the layouts, and may come much later. */
const BUCKETS_FETCHED_SHARE = 0.15;
const NOTHING = (): void => {};

export class ModelNode {
  readonly id: string;
  readonly machine: Machine;
  readonly manager: LayoutManager;
  view: ClusterView;
  readonly #cluster: ModelCluster;
  readonly #events = new NodeEvents();

  constructor(cluster: ModelCluster, machine: Machine) {
    this.#cluster = cluster;
    this.machine = machine;
    this.id = machine.member.id;
    this.view = new ClusterView(machine.state, this.id, new Map());
    const buckets = {
      learnFromOne: async () => this.#fetchCopies(this.view.others),
      learnFrom: async (other: string) => this.#fetchCopies([other]),
    };
    // The stand-ins have only the parts that the manager uses.
    const [handover, exchange] = [new ModelHandover(cluster, this), buckets] as never[];
    this.manager = new LayoutManager(this.#parts() as never, handover!, exchange!);
    Object.assign(this.manager.votes, {
      elect: async (wanted: Proposal) => cluster.elect(this, wanted),
      start: NOTHING,
    });
    this.#events.layoutsLearned.on((state) => this.#learn(state));
    this.#events.gone.on(() => cluster.dismiss(machine));
  }

  start(): void {
    this.after(0, () => this.#gossip());
    this.manager.start();
  }

  after(delayMs: number, run: () => void): Timer {
    return this.#cluster.timeline.after(delayMs, () => void (this.machine.node === this && run()));
  }

  /** Waits for work that takes a fast machine up to `durationMs`. */
  work(durationMs: number): Promise<void> {
    const delayMs = this.#cluster.dice.below(durationMs * this.machine.slowness);
    return new Promise((resolve) => this.after(delayMs, resolve));
  }

  copiesOf(name: BucketName): number {
    const n = name === CHANGING ? this.machine.copies.n : USUAL_N;
    return this.view.copiesOf({ name, properties: { n } } as never);
  }

  /** The fence of `RingChange.admit`, which a node's own replica does not pass. */
  admits({ id }: ModelNode): boolean {
    const { state } = this.view;
    return id === this.id || !(state.isStale(id) || state.removed.has(id));
  }

  /** As `KnownCluster.isOwner`. */
  isOwner(partition: number, bucket: BucketName): boolean {
    const { view, id } = this;
    const { removed, trackers } = view.state;
    const n = this.copiesOf(bucket);
    const holders = view.holders(partition, n);
    if (!holders.includes(id)) return false;
    const hasLost = view.isChanging && holders.some((holder) => removed.has(holder));
    return !(hasLost && view.isForeignUpTo(trackers.of(id).ack, partition, n));
  }

  #parts() {
    const { dice, timeline } = this.#cluster;
    const all = () => [...new Set(BUCKETS.map((name) => this.copiesOf(name)))];
    const parts = {
      id: this.id,
      identity: { q: this.view.layout.q },
      config: { n: USUAL_N, passOverAfterMs: PASS_OVER_AFTER_MS, gossipIntervalMs: GOSSIP_MS },
      events: this.#events,
      clock: { monoMs: () => timeline.nowMs, after: this.after.bind(this) },
      logger: { info: NOTHING, warn: NOTHING, error: (event: string) => this.#cluster.fail(event) },
      ports: { random: dice },
      store: {
        apply: () => this.#save(),
        reportDamage: (thrown: unknown) => this.#cluster.expect(thrown),
      },
      peers: { call: this.#call.bind(this) },
      data: { state: { afterDamage: NOTHING, afterRestore: NOTHING } },
      work: { writes: { olderEnded: () => this.work(DISK_MS) } },
      buckets: { adoptCopies: (_: string, n: number, since: number) => this.#adopt({ n, since }) },
      cluster: {
        copies: { all, version: () => all().join(), isIncomplete: false },
        owedPartitions: new Set(),
      },
    };
    Object.assign(parts.cluster, { downtimes: new Downtimes(parts as never, this as never) });
    return Object.defineProperty(parts, "view", { get: () => this.view });
  }

  #learn(state: LayoutState): void {
    const before = this.view.state;
    this.view = new ClusterView(state, this.id, this.view.members);
    this.#cluster.changed.tell({ node: this, before });
  }

  async #save(): Promise<void> {
    const { state } = this.view;
    await this.work(DISK_MS);
    this.machine.state = state;
  }

  #adopt(copies: Machine["copies"]): void {
    if (copies.since > this.machine.copies.since) this.machine.copies = copies;
  }

  #fetchCopies(sources: readonly string[]): void {
    const source = sources.map((id) => this.#cluster.reach(this, id)).find(Boolean);
    if (source === undefined) throw new HutchError("unavailable", "No other node is up");
    this.#adopt(source.machine.copies);
  }

  /** Most announcements are lost, so that the nodes know different things for long. */
  async #call(to: string, { body }: { readonly body: Uint8Array }) {
    const cluster = this.#cluster;
    if (!cluster.dice.chance(DELIVERED_SHARE)) throw LOST;
    await this.work(DISK_MS);
    const other = cluster.reach(this, to);
    if (other === undefined) throw LOST;
    return new Promise((resolve, reject) => {
      const timeout = this.after(2000, () => reject(LOST));
      const respond = (answer: Uint8Array): void => {
        if (cluster.reach(this, to) !== other) return;
        timeout.cancel();
        resolve({ body: answer });
      };
      other.manager.answer(body, this.id).then(respond, (thrown) => cluster.expect(thrown));
    });
  }

  /** Detects failures, and fetches the layouts of one other node, and sometimes its buckets. */
  #gossip(): void {
    const cluster = this.#cluster;
    const { state, others } = this.view;
    const up = others.filter((id) => cluster.reach(this, id) !== undefined);
    const changed = others.filter((id) => up.includes(id) !== this.view.isUp(id));
    if (changed.length > 0) {
      const members = up.map((id) => [id, { liveness: "up", record: { phase: "serving" } }]);
      this.view = new ClusterView(state, this.id, new Map(members as never));
      this.#events.viewChanged.tell(changed.map((id) => ({ id, after: {} })) as never);
    }
    const other = cluster.reach(this, cluster.dice.pick(cluster.running).id);
    if (other !== undefined && !state.removed.has(other.id)) {
      if (other.machine.state.hash !== state.hash)
        this.manager["learn"](other.machine.state, other.id).catch((thrown) =>
          cluster.expect(thrown),
        );
      if (cluster.dice.chance(BUCKETS_FETCHED_SHARE)) this.#adopt(other.machine.copies);
    }
    this.after(cluster.dice.below(GOSSIP_MS), () => this.#gossip());
  }
}

const LOST = new HutchError("unavailable", "The message is lost");

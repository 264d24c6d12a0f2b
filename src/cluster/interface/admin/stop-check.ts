/**
 * Decides whether nodes can stop, like `ok-to-stop` of Ceph. The verdict reserves nothing.
 *
 * Rule: each replica set of these nodes, in every active layout, keeps a majority and the counts of each bucket's
 * default consistency. Reads use the old layout until a handover is complete, so a replacement does not stand in for a
 * lost replica before then. Fallback nodes do not count, because they lack the data. The remaining replicas
 * must also reach each other, because gossip keeps two nodes up for as long as a third one reaches both. For a strong
 * bucket they must be able to vote, unless the stopping nodes never vote themselves.
 *
 * A count that needs all replicas even in the newest layout is left out, because waiting would not help.
 */
import type { StopVerdict } from "../../../administration/reports.ts";
import type { ReplicaHealth } from "../../../administration/transfers.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { kindOf } from "../../../quorum/bucket-kind.ts";
import { consistencyFor, quorumOf } from "../../../quorum/parse-consistency.ts";
import { type BucketProperties, DEFAULT_BUCKET_PROPERTIES } from "../../../quorum/operation.ts";
import type { Layout } from "../../../ring/layout.ts";
import { type ReplicaCount, copiesIn } from "../../local/buckets/replica-count.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { type ClusterView, ownersIn } from "../../local/view/cluster-view.ts";
import { PeerError } from "../../peers/peer-messages.ts";
import { ask, isExpected } from "../../peers/topics.ts";
import { byName, isCompleteReplica, nameInLayouts } from "./cluster-report.ts";

/** The node that surveys this one waits for a second. */
const PROBE_TIMEOUT_MS = 800;

/** Each set of `size` replicas in the layout has to keep `needed` of them. */
interface Demand {
  readonly layout: Layout;
  readonly size: number;
  readonly needed: number;
  readonly isStrong: boolean;
}

type ReplicaSets = ReadonlyMap<number, readonly NodeId[]>;

export class StopCheck {
  readonly #view: ClusterView;
  readonly #peers: LocalNode["peers"];
  readonly #names: readonly string[];
  readonly #stopping: ReadonlySet<NodeId>;
  /** Buckets with equal demands share an entry, so the partitions are not visited for each bucket. */
  readonly #demands = new Map<string, Demand>();
  readonly #sets = new Map<string, ReplicaSets>();
  readonly #withoutSpare: string[] = [];

  /** Throws `bad-request` for an unknown name. */
  constructor({ view, buckets, peers }: LocalNode, names: readonly string[]) {
    this.#view = view;
    this.#peers = peers;
    this.#names = names;
    this.#stopping = idsOf(names, view);
    // The first write creates a bucket, so the defaults always count.
    this.#demand(DEFAULT_BUCKET_PROPERTIES, DEFAULT_BUCKET_PROPERTIES.n);
    for (const name of buckets.names()) {
      const bucket = buckets.get(name);
      if (!bucket.kind.isDurable || !this.#demand(bucket.properties, view.copiesOf(bucket)))
        this.#withoutSpare.push(name);
    }
  }

  /** The names of the nodes that share a partition with the stopping ones. */
  neighbours(): ReadonlySet<string> {
    const sets = this.#demands.values().flatMap((demand) => this.#setsOf(demand).values());
    const ids = new Set(sets.flatMap((owners) => owners)).difference(this.#stopping);
    return new Set(ids.values().map((id) => this.#view.nameOf(id)));
  }

  /** Calls the replicas with which this node would have to form quorums. Returns the names of the silent ones. */
  async unreached(): Promise<readonly string[]> {
    const view = this.#view;
    const sets = this.#demands.values().flatMap((demand) => this.#setsOf(demand).values());
    const ids = new Set(sets.flatMap((owners) => (owners.includes(view.self) ? owners : [])));
    const partners = [...ids.difference(this.#stopping)].filter(
      (id) => id !== view.self && !view.state.removed.has(id),
    );
    const reached = await Promise.all(partners.map((id) => this.#reaches(id)));
    return partners.filter((_, at) => !reached[at]).map((id) => view.nameOf(id));
  }

  /** Any cheap request serves, and a refusal is a response too. */
  async #reaches(id: NodeId): Promise<boolean> {
    if (!this.#view.isUp(id)) return false;
    try {
      await ask(
        this.#peers,
        id,
        { topic: "outage", body: EMPTY_BYTES },
        PROBE_TIMEOUT_MS,
        "client",
      );
      return true;
    } catch (thrown) {
      if (!isExpected(thrown)) throw thrown;
      return !(thrown instanceof PeerError);
    }
  }

  /** @param heard the neighbours that have just responded, since gossip notices a stop only after seconds */
  verdict(heard: ReadonlyMap<string, ReplicaHealth>): StopVerdict {
    const view = this.#view;
    const partitions = new Set<number>();
    const waitingFor = new Set<string>();
    const disconnected = new Set<string>();
    const reaches = (from: string, to: string): boolean =>
      heard.get(from)?.unreached?.includes(to) !== true;
    const neverVotes = (name: string): boolean => heard.get(name)?.neverVotes === true;
    const losesVotes = !this.#names.every(neverVotes);
    for (const demand of this.#demands.values())
      for (const [partition, owners] of this.#setsOf(demand)) {
        const others = owners.filter((id) => !this.#stopping.has(id));
        const missing = others.filter((id) => {
          const health = heard.get(view.nameOf(id));
          if (health?.serves !== true || !isCompleteReplica(id, view)) return true;
          // A member that was passed over counts only when it has completed the layout change.
          return view.state.absences.has(id) || (demand.isStrong && losesVotes && !health.votes);
        });
        const serving = others.filter((id) => !missing.includes(id)).map((id) => view.nameOf(id));
        const apart = serving.filter(
          (one) =>
            serving.filter((other) => reaches(one, other) && reaches(other, one)).length <
            demand.needed,
        );
        if (serving.length - apart.length >= demand.needed) continue;
        partitions.add(partition);
        if (serving.length >= demand.needed) for (const name of apart) disconnected.add(name);
        for (const id of missing) waitingFor.add(nameInLayouts(id, view));
      }
    const hasStrong = this.#demands.values().some(({ isStrong }) => isStrong);
    const neverVoting =
      hasStrong && losesVotes ? [...waitingFor].filter(neverVotes).sort(byName) : [];
    return {
      nodes: this.#names,
      canStop: partitions.size === 0,
      partitions: partitions.size,
      waitingFor: [...waitingFor].sort(byName),
      ...(neverVoting.length > 0 && { neverVoting }),
      ...(disconnected.size > 0 && { disconnected: [...disconnected].sort(byName) }),
      bucketsWithoutSpare: this.#withoutSpare,
    };
  }

  /** Adds the demands of a bucket. Returns false if its default consistency can never spare a replica. */
  #demand(properties: BucketProperties, copies: ReplicaCount): boolean {
    const view = this.#view;
    const isStrong = kindOf(properties).name === "strong";
    const sizeIn = (layout: Layout): number =>
      Math.min(copiesIn(layout, copies), layout.members.length);
    const byDefault = (size: number): number => {
      const { r, w, pr, pw, dw } = consistencyFor(undefined, properties, size);
      return Math.max(r, w, pr, pw, dw);
    };
    const finalSize = sizeIn(view.layout);
    for (const layout of view.layouts)
      for (const neededOf of [quorumOf, byDefault]) {
        const size = sizeIn(layout);
        const needed = neededOf(size);
        if (needed >= size && neededOf(finalSize) >= finalSize) continue;
        const key = [layout.version, size, needed, isStrong].join();
        this.#demands.set(key, { layout, size, needed, isStrong });
      }
    return byDefault(finalSize) < finalSize;
  }

  /** The sets that contain a stopping node, by partition. */
  #setsOf({ layout, size }: Demand): ReplicaSets {
    return this.#sets.getOrInsertComputed(`${layout.version}/${size}`, () => {
      const sets = new Map<number, readonly NodeId[]>();
      for (let partition = 0; partition < layout.q; partition++) {
        const owners = ownersIn(layout, partition, size);
        if (owners.some((id) => this.#stopping.has(id))) sets.set(partition, owners);
      }
      return sets;
    });
  }
}

function idsOf(names: readonly string[], view: ClusterView): ReadonlySet<NodeId> {
  const known = new Set([...view.planned.keys(), ...view.members.keys()]);
  const present = known.values().filter((id) => !view.state.removed.has(id));
  const ids = Map.groupBy(present, (id) => view.nameOf(id));
  const unknown = names.find((name) => !ids.has(name));
  if (unknown === undefined) return new Set(names.flatMap((name) => ids.get(name)!));
  throw new HutchError(
    "bad-request",
    `Cannot check node "${unknown.slice(0, 64)}": the cluster has none of that name; see \`hutch nodes\``,
  );
}

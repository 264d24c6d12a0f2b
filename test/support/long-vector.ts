/** Gives a key the version vector that 0.14.0 could leave: it pruned the record of the coordinator, and no other. */
import { utf8 } from "../../src/base/bytes.ts";
import { joinActor } from "../../src/causality/actor.ts";
import { hlcOfWallMs } from "../../src/causality/hlc.ts";
import { initialActorOf } from "../../src/causality/initial-parts.ts";
import type { SimCluster } from "../../src/simulator/cluster.ts";

/** Too many for a context of 8 KiB. */
const ENTRIES = 1000;
const PRUNED_ENTRIES = 128;

/** Half of the entries are those of slow replacements, and half are earlier incarnations of a node. */
export function lengthenVector(cluster: SimCluster, bucket: string, key: string): void {
  const owners = cluster.ownersOf(bucket, key);
  const oldestHlc = hlcOfWallMs(cluster.machines[0]!.clock.wallMs() - 60_000);
  const entries = Array.from({ length: ENTRIES }, (_, at) => {
    const actor = joinActor("a".repeat(16), 2 ** 30 + at);
    const counterMax = oldestHlc + at;
    return { actor: at % 2 === 0 ? actor : initialActorOf(actor, "whole"), counterMax, values: [] };
  });
  for (const node of owners) {
    const { buckets, data } = cluster.clusterOf(node).local;
    const kept = node === owners[0] ? entries.slice(-PRUNED_ENTRIES) : entries;
    const record = kept.toSorted((a, b) => (a.actor < b.actor ? -1 : 1));
    const place = buckets.placeOf(buckets.get(bucket), utf8(key));
    cluster.world.runUntil(Promise.resolve(data.replica.merge(place, record)));
  }
}

/**
 * Draws a key for `RANDOMKEY`, without listing all keys. It walks down the trie of the keys, along a random branch,
 * until the keys that are left fit into a page. Each step lengthens the prefix, so there are no more steps than a key
 * has bytes. Every key can be drawn, but not with the same probability.
 */
import { FIRST_PAGE, type ListRequest } from "../quorum/operation.ts";
import { costOfPage } from "../quorum/call-cost.ts";
import { wholePage } from "../quorum/whole-page.ts";
import type { BucketCommands } from "./bucket-commands.ts";
import { byteText } from "./byte-text.ts";

const DRAWN_FROM_MAX = 256;

/** `undefined` if no key has the prefix. The key may be one that a delete hides. */
export async function drawKey(
  { world, bucket, caller }: BucketCommands,
  prefix: Uint8Array,
): Promise<string | undefined> {
  const list = async (request: Partial<ListRequest>): Promise<Uint8Array[]> => {
    const page = await wholePage(world.store.listings, bucket, {
      ...FIRST_PAGE,
      ...request,
      onScanned: (...work) => caller.addCost?.(costOfPage(...work)),
    });
    return page.keys.map(({ key }) => key);
  };
  const below = (count: number): number => world.random.u32() % count;
  // Keys may be deleted during the walk, so each step leaves a key to fall back on.
  let drawn: Uint8Array | undefined;
  for (let branch = prefix; ;) {
    const keys = await list({ prefix: branch, limit: DRAWN_FROM_MAX });
    if (keys.length > 0) drawn = keys[below(keys.length)];
    if (keys.length < DRAWN_FROM_MAX) break;
    const first = keys[0]!;
    const [last = first] = await list({ prefix: branch, limit: 1, isReverse: true });
    const forkAt = last.findIndex((byte, at) => byte !== first[at]);
    if (forkAt < 0) break;
    // If the first key ends at the fork, it counts as a branch of its own.
    const lowest = first[forkAt] ?? keys[1]![forkAt]! - 1;
    const byte = lowest + below(Math.max(1, last[forkAt]! - lowest + 1));
    if (first.length === forkAt && byte === lowest) return byteText(first);
    const stem = last.subarray(0, forkAt);
    const [next] = await list({ prefix: stem, start: new Uint8Array([...stem, byte]), limit: 1 });
    if (next === undefined) break;
    branch = next.subarray(0, forkAt + 1);
  }
  return drawn && byteText(drawn);
}

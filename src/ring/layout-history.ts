/**
 * The layout versions that have not retired, with their contents.
 *
 * One node proposes a version and a majority agrees, so a version normally has one content. With `--force`, two nodes
 * may each create a content. Both are then kept, neither is active, and a newer version resolves the conflict. Such a
 * version stays until it retires, because a forgotten content would come back from the next node that knows only that
 * one. Version numbers may have gaps: a vote without a winner uses up a number.
 *
 *   floor    Versions below it have retired.
 *   fixed    Some node knows that all have synced this version. Up to it, a content that its holders do not know can
 *            never become active, so the read layout never goes back, whatever a late node brings.
 *
 * Invariants: versions ascend from the floor; each has 1..`CONTENTS_MAX` contents, lowest hash first; floor <= fixed <=
 * newest. The first content of the oldest version is active even in a conflict, so there is always a layout.
 *
 * The history is a join semilattice. Both limits merge to their maximum. Above `fixed`, a version gets the contents of
 * both sides, and up to `fixed` only those of the sides that consider it fixed.
 */
import { HutchError } from "../base/errors.ts";
import { compareBytes } from "../base/bytes.ts";
import { encodeLayout, type Layout, layoutHash } from "./layout.ts";

/** A layout change waits while this many versions have not retired, unless it removes the cause of their delay. */
export const ACTIVE_LAYOUTS_MAX = 8;
/** Concurrently forced versions can exceed `ACTIVE_LAYOUTS_MAX`. Above this limit, the oldest are dropped. */
export const HISTORY_VERSIONS_MAX = 32;
/** If a version has more contents, those with the lowest hashes are kept. */
export const CONTENTS_MAX = 4;

export interface LayoutContent {
  readonly layout: Layout;
  readonly bytes: Uint8Array;
  readonly hash: number;
}

export function contentOf(layout: Layout): LayoutContent {
  return { layout, bytes: encodeLayout(layout), hash: layoutHash(layout) };
}

/** The order in which contents of one version are kept. */
export function compareContents(a: LayoutContent, b: LayoutContent): number {
  return a.hash - b.hash || compareBytes(a.bytes, b.bytes);
}

export class LayoutHistory {
  readonly floor: number;
  readonly fixed: number;
  /** The contents of each version, the oldest first. */
  readonly versions: readonly (readonly LayoutContent[])[];
  /** The active layouts, oldest first; never empty. */
  readonly active: readonly Layout[];
  /** The ids of all members of all contents. */
  readonly ids: ReadonlySet<string>;

  constructor(floor: number, fixed: number, versions: readonly (readonly LayoutContent[])[]) {
    this.floor = floor;
    this.fixed = fixed;
    this.versions = versions;
    this.active = versions.flatMap((contents, at) =>
      at === 0 || contents.length === 1 ? [contents[0]!.layout] : [],
    );
    this.ids = new Set(versions.flat().flatMap(({ layout }) => layout.members.map(({ id }) => id)));
  }

  static first(layout: Layout): LayoutHistory {
    return new LayoutHistory(layout.version, layout.version, [[contentOf(layout)]]);
  }

  /** Includes versions in conflict, because their numbers are taken. */
  get newestVersion(): number {
    return versionOf(this.versions.at(-1)!); // never empty
  }

  get q(): number {
    return this.active[0]!.q;
  }

  /** The versions that have more than one content and no newer active version. */
  conflicts(): Map<number, readonly Layout[]> {
    const settled = this.active.at(-1)!.version;
    const open = this.versions.filter(
      (contents) => contents.length > 1 && versionOf(contents) >= settled,
    );
    return new Map(
      open.map((contents) => [versionOf(contents), contents.map(({ layout }) => layout)]),
    );
  }

  has(layout: Layout): boolean {
    const content = contentOf(layout);
    return this.versions.flat().some((known) => compareContents(known, content) === 0);
  }

  /** Adds a newer version. Throws `layout-conflict` if it is not newer, or if too many versions have not retired. */
  with(layout: Layout, versionsMax = ACTIVE_LAYOUTS_MAX): LayoutHistory {
    const cannot = `Cannot apply layout version ${layout.version}`;
    if (layout.version <= this.newestVersion)
      throw new HutchError(
        "layout-conflict",
        `${cannot}: version ${this.newestVersion} is there already, make the next one from it`,
      );
    if (this.versions.length >= versionsMax)
      throw new HutchError(
        "layout-conflict",
        `${cannot}: ${this.versions.length} versions have not retired, wait until all nodes have synced`,
        { retry: "safe" },
      );
    return new LayoutHistory(this.floor, this.fixed, [...this.versions, [contentOf(layout)]]);
  }

  /** Drops the versions below `floor`, which must be an active version. */
  from(floor: number): LayoutHistory {
    const kept = this.versions.filter((contents) => versionOf(contents) >= floor);
    return new LayoutHistory(floor, Math.max(floor, this.fixed), kept);
  }

  /** Marks everything up to `version` as fixed. `version` must be active. */
  fixedTo(version: number): LayoutHistory {
    return version <= this.fixed ? this : new LayoutHistory(this.floor, version, this.versions);
  }

  /** Throws `wrong-cluster` where q differs. */
  merge(other: LayoutHistory): LayoutHistory {
    if (other.q !== this.q)
      throw new HutchError(
        "wrong-cluster",
        `Cannot merge layouts: ${other.q} partitions there, ${this.q} here`,
      );
    const floor = Math.max(this.floor, other.floor);
    const fixed = Math.max(this.fixed, other.fixed);
    const counting = [this, other].flatMap((side) =>
      side.versions.filter((contents) => {
        const version = versionOf(contents);
        return version >= floor && (version > fixed || version <= side.fixed);
      }),
    );
    const versions = byVersion(counting.flat()).slice(-HISTORY_VERSIONS_MAX);
    return new LayoutHistory(floor, fixed, versions);
  }
}

/** Groups the contents by version, sorted and without duplicates, and keeps the lowest of each version. */
function byVersion(contents: readonly LayoutContent[]): LayoutContent[][] {
  const sorted = [...contents].sort(compareContents);
  const versions = new Map<number, LayoutContent[]>();
  for (const content of sorted) {
    const known = versions.getOrInsertComputed(content.layout.version, () => []);
    const isNew = known.length === 0 || compareContents(known.at(-1)!, content) !== 0;
    if (isNew && known.length < CONTENTS_MAX) known.push(content);
  }
  return [...versions].sort(([a], [b]) => a - b).map(([, kept]) => kept);
}

function versionOf(contents: readonly LayoutContent[]): number {
  return contents[0]!.layout.version; // a version has a content
}

/**
 * The encoding of a layout state, for peers and for the disk. Equal states have equal bytes.
 *
 *   format u8 = 2 | floor varint | fixed varint | versions u8
 *     per version, the oldest first:  contents u8, the lowest hash first; each: layout (bytes, layout.ts)
 *   nodes varint    each, in order of id:  id 8 | ack varint | sync varint | syncAck varint
 *   removed varint  each, in order of id:  id 8 | version varint
 *   staged varint   each, in order of id:  hlc u64 | who staged it 8 | change (staged-changes.ts)
 *   absent varint   only if there are any; each, in order of id:  id 8 | version varint | partitions (absences.ts)
 *
 * A bare layout (first byte 1) is an older format, and is read as a state with that one version.
 */
import { DecodeError } from "../base/encoding/byte-reader.ts";
import {
  type Field,
  ascending,
  between,
  list,
  message,
  node,
  struct,
  u64,
  varint,
} from "../base/encoding/message-table.ts";
import { type Absence, TRAILING_ABSENCES } from "./absences.ts";
import {
  compareContents,
  CONTENTS_MAX,
  contentOf,
  HISTORY_VERSIONS_MAX,
  type LayoutContent,
  LayoutHistory,
} from "./layout-history.ts";
import type { Progress } from "./layout-trackers.ts";
import { decodeLayout, LAYOUT_MEMBERS_MAX } from "./layout.ts";
import { CHANGE, changedNode, STAGED_MAX, type StagedChange } from "./staged-changes.ts";

/** The data of a layout state. */
export interface LayoutFacts {
  readonly history: LayoutHistory;
  /** The progress of each member that is not removed, by id. */
  readonly progress: ReadonlyMap<string, Progress>;
  /** For each removed id, the version that removed it. */
  readonly removed: ReadonlyMap<string, number>;
  /** By id, `none` included. */
  readonly staged: ReadonlyMap<string, StagedChange>;
  /** The members that were passed over and have not caught up, by id. */
  readonly absences: ReadonlyMap<string, Absence>;
}

/** The maximum number of removed ids. Beyond it, those of the newest versions are kept. */
export const REMOVED_MAX = 4096;
/**
 * The maximum number of nodes with progress; beyond it, the lowest ids are kept. It exceeds the size of a cluster in
 * which all nodes are being replaced.
 */
export const PROGRESS_MAX = 8 * LAYOUT_MEMBERS_MAX;

const FORMAT = 2;
const BARE_LAYOUT = 1;
const VERSION_MAX = Number.MAX_SAFE_INTEGER - 1;

const CONTENT: Field<LayoutContent> = {
  bytesMin: 1,
  write: (writer, { bytes }) => writer.bytes(bytes),
  // Re-encoded, so that equal layouts have equal bytes however a peer wrote its integers.
  read: (reader) => contentOf(decodeLayout(reader.view())),
};
const idOf = ({ id }: { readonly id: string }): string => id;
const PROGRESS = struct({ id: node, ack: varint, sync: varint, syncAck: varint });
const REMOVED = struct({ id: node, version: varint });
const STAGED: Field<StagedChange> = struct({ stamp: struct({ hlc: u64, node }), change: CHANGE });
const FACTS = message(
  struct({
    floor: between(varint, 1, VERSION_MAX, "floor"),
    fixed: varint,
    // Both counts are below 128, and so one byte.
    versions: list(list(CONTENT, CONTENTS_MAX), HISTORY_VERSIONS_MAX),
    progress: ascending(PROGRESS, PROGRESS_MAX, idOf),
    removed: ascending(REMOVED, REMOVED_MAX, idOf),
    staged: ascending(STAGED, STAGED_MAX, ({ change }) => changedNode(change)),
    absent: TRAILING_ABSENCES,
  }),
  FORMAT,
);

export function encodeFacts(facts: LayoutFacts): Uint8Array {
  const { history, progress, removed, staged, absences } = facts;
  const { floor, fixed, versions } = history;
  return FACTS.encode({
    floor,
    fixed,
    versions,
    progress: sortedById(progress).map(([id, reached]) => ({ id, ...reached })),
    removed: sortedById(removed).map(([id, version]) => ({ id, version })),
    staged: sortedById(staged).map(([, change]) => change),
    absent: [...absences.values()],
  });
}

function sortedById<T>(values: ReadonlyMap<string, T>): [string, T][] {
  return [...values].sort(([a], [b]) => (a < b ? -1 : 1));
}

/** Throws `DecodeError` for bytes that are not a layout state. */
export function decodeFacts(bytes: Uint8Array): LayoutFacts {
  if (bytes[0] === BARE_LAYOUT) {
    const history = LayoutHistory.first(decodeLayout(bytes));
    return {
      history,
      progress: new Map(),
      removed: new Map(),
      staged: new Map(),
      absences: new Map(),
    };
  }
  const { floor, fixed, versions, progress, removed, staged, absent } = FACTS.decode(bytes);
  expectHistory(floor, fixed, versions);
  const history = new LayoutHistory(floor, fixed, versions);
  const { newestVersion } = history;
  const isKnown = (version: number): boolean => version <= newestVersion;
  const areKnown =
    progress.every(({ ack, sync, syncAck }) => [ack, sync, syncAck].every(isKnown)) &&
    [...removed, ...absent].every(({ version }) => isKnown(version));
  if (!areKnown)
    throw new DecodeError(`Cannot read layout: there is no version above ${newestVersion}`);
  return {
    history,
    progress: new Map(progress.map(({ id, ...reached }) => [id, reached])),
    removed: new Map(removed.map(({ id, version }) => [id, version])),
    staged: new Map(staged.map((one) => [changedNode(one.change), one])),
    absences: new Map(absent.map((one) => [one.id, one])),
  };
}

/** Checks that the versions ascend from the floor to at least `fixed`, and that their contents are sorted. */
function expectHistory(
  floor: number,
  fixed: number,
  versions: readonly (readonly LayoutContent[])[],
): void {
  let last = floor - 1;
  for (const contents of versions) {
    const version = contents[0]?.layout.version ?? 0;
    const isInOrder = contents.every(
      (content, at) =>
        content.layout.version === version &&
        content.layout.q === versions[0]![0]!.layout.q &&
        (at === 0 || compareContents(contents[at - 1]!, content) < 0),
    );
    if (version <= last || version > VERSION_MAX || !isInOrder)
      throw new DecodeError(`Cannot read layout: version ${version} does not follow ${last}`);
    last = version;
  }
  if (fixed < floor || fixed > last)
    throw new DecodeError(`Cannot read layout: version ${fixed} is fixed, of ${floor}..${last}`);
}

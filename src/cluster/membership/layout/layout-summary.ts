/**
 * A short form of a layout state, for a receiver that already has most of it.
 *
 *   layouts     each is named by its digest, or given as its difference from the one before it
 *   progress    runs of equal progress over the sorted ids of the layouts' members
 *   the rest    all other facts, as opaque bytes or named by their digest
 *
 * Invariant: the receiver rebuilds exactly the bytes of the sender's whole state, which a digest confirms, or it uses
 * nothing. A summary therefore has the same effect as the whole state, including facts that this file does not know.
 */
import { DecodeError, readU32 } from "../../../base/encoding/byte-reader.ts";
import { equalBytes, hex } from "../../../base/bytes.ts";
import { attempt } from "../../../base/errors.ts";
import {
  type Field,
  type ValueOf,
  bytes,
  list,
  message,
  node,
  optional,
  raw,
  rest,
  struct,
  u8,
  variants,
  varint,
} from "../../../base/encoding/message-table.ts";
import { stateDigest } from "../../../kernels/kernels.ts";
import {
  differenceOf,
  LAYOUT_DIFFERENCE,
  withDifference,
} from "../../../ring/layout-difference.ts";
import { CONTENTS_MAX, HISTORY_VERSIONS_MAX } from "../../../ring/layout-history.ts";
import { PROGRESS_MAX } from "../../../ring/layout-state-codec.ts";
import type { LayoutState } from "../../../ring/layout-state.ts";
import { isSameProgress, type Progress } from "../../../ring/layout-trackers.ts";
import { decodeLayout, encodeLayout, type Layout } from "../../../ring/layout.ts";

const NAME_BYTES = 8;
/** The number of recent layouts and rests that a node can find by name. Beyond it, the least recently used go. */
const PARTS_MAX = 16;
/** A longer rest is sent only to a node that has responded that it lacks something. */
const REST_BYTES_SHORT = 256;

const HEAD = struct({ format: u8, floor: varint, fixed: varint });
const REACHED = { ack: varint, sync: varint, syncAck: varint };
/** The parts of an encoded state (`layout-state-codec.ts`). */
const PARTS = message(
  struct({
    head: HEAD,
    versions: list(list(bytes, CONTENTS_MAX), HISTORY_VERSIONS_MAX),
    progress: list(struct({ id: node, ...REACHED }), PROGRESS_MAX),
    rest,
  }),
);
type Parts = ReturnType<typeof PARTS.decode>;

const NAMED = struct({ name: raw(NAME_BYTES) });
const CONTENT = variants({ named: [0, NAMED], changed: [1, LAYOUT_DIFFERENCE] }, "layout");
const RUN = struct({ count: varint, reached: optional(struct(REACHED)) });
const FIELDS = struct({
  digest: raw(NAME_BYTES),
  head: HEAD,
  versions: list(list(CONTENT, CONTENTS_MAX), HISTORY_VERSIONS_MAX),
  runs: list(RUN, 2 * PROGRESS_MAX + 1),
  rest: variants({ named: [0, NAMED], given: [1, struct({ bytes })] }, "facts"),
});
export type Summary = ValueOf<typeof FIELDS>;
export const SUMMARY: Field<Summary> = FIELDS;

/** What the receiver is assumed to have. */
export interface Assumed {
  /** The layouts up to this version. */
  readonly version: number;
  readonly hasRest: boolean;
}

interface Part {
  readonly name: Uint8Array;
  readonly bytes: Uint8Array;
  layout?: Layout;
}

export class LayoutSummaries {
  private readonly parts = new Map<string, Part>();
  /** An announcement sends one summary to many nodes. */
  private readonly made = new WeakMap<LayoutState, Map<string, Summary>>();

  summaryOf(state: LayoutState, assumed: Assumed): Summary {
    const made = this.made.getOrInsertComputed(state, () => new Map());
    const key = `${assumed.version} ${assumed.hasRest}`;
    return made.getOrInsertComputed(key, () => this.summarise(state.encode(), assumed));
  }

  private summarise(whole: Uint8Array, { version, hasRest }: Assumed): Summary {
    const parts = PARTS.decode(whole);
    const layouts: Layout[] = [];
    const versions = parts.versions.map((contents) =>
      contents.map((content): ValueOf<typeof CONTENT> => {
        const part = this.keep(content);
        const [base, layout] = [layouts.at(-1), layoutOf(part)];
        layouts.push(layout);
        if (base === undefined || layout.version <= version)
          return { kind: "named", name: part.name };
        return { kind: "changed", ...differenceOf(base, layout) };
      }),
    );
    const isNamed = hasRest && parts.rest.length > REST_BYTES_SHORT;
    return {
      digest: nameOf(whole),
      head: parts.head,
      versions,
      runs: runsOf(idsOf(layouts), parts.progress),
      rest: isNamed
        ? { kind: "named", name: this.keep(parts.rest).name }
        : { kind: "given", bytes: parts.rest },
    };
  }

  /** The encoded state that `summary` stands for, or `undefined` if it cannot be rebuilt from the parts known here. */
  expand(summary: Summary, own: LayoutState): Uint8Array | undefined {
    const mine = PARTS.decode(own.encode());
    for (const part of [...mine.versions.flat(), mine.rest]) this.keep(part);
    const whole = attempt(DecodeError, () => this.rebuild(summary));
    return whole !== undefined && equalBytes(nameOf(whole), summary.digest) ? whole : undefined;
  }

  /** Throws `DecodeError`. */
  private rebuild({ head, runs, ...summary }: Summary): Uint8Array {
    const layouts: Layout[] = [];
    const versions = summary.versions.map((contents) =>
      contents.map((content) => {
        const part = this.partOf(content, layouts.at(-1));
        layouts.push(layoutOf(part));
        return part.bytes;
      }),
    );
    const rest = summary.rest.kind === "named" ? this.find(summary.rest.name) : summary.rest;
    const progress = progressOf(idsOf(layouts), runs);
    return PARTS.encode({ head, versions, progress, rest: rest.bytes });
  }

  private partOf(content: ValueOf<typeof CONTENT>, base: Layout | undefined): Part {
    if (content.kind === "named") return this.find(content.name);
    if (base === undefined) throw new DecodeError("Cannot read layout: a difference has no base");
    return this.keep(encodeLayout(withDifference(base, content)));
  }

  private find(name: Uint8Array): Part {
    const part = this.parts.get(hex(name));
    if (part === undefined) throw new DecodeError(`Cannot read layout: ${hex(name)} is unknown`);
    return part;
  }

  private keep(bytes: Uint8Array): Part {
    const name = nameOf(bytes);
    const key = hex(name);
    const part = this.parts.get(key) ?? { name, bytes: bytes.slice() };
    this.parts.delete(key);
    this.parts.set(key, part);
    if (this.parts.size > PARTS_MAX) this.parts.delete(this.parts.keys().next().value!);
    return part;
  }
}

/**
 * Everything in a state that another node's next step depends on. Two states with the same milestone differ only in the
 * progress within a phase.
 */
export function milestoneOf(state: LayoutState): string {
  const { head, versions, rest } = PARTS.decode(state.encode());
  const facts = [...versions.flat(), rest].map((part) => readU32(stateDigest(part), 0));
  const { trackers } = state;
  const synced = [trackers.syncedBySome(), trackers.syncedByAll()];
  return [head.floor, trackers.ackedByAll(), ...synced, ...facts].join();
}

function nameOf(bytes: Uint8Array): Uint8Array {
  return stateDigest(bytes).slice(0, NAME_BYTES);
}

function layoutOf(part: Part): Layout {
  return (part.layout ??= decodeLayout(part.bytes));
}

function idsOf(layouts: readonly Layout[]): string[] {
  return [...new Set(layouts.flatMap(({ members }) => members.map(({ id }) => id)))].sort();
}

function runsOf(ids: readonly string[], progress: Parts["progress"]): Summary["runs"] {
  const byId = new Map(progress.map(({ id, ...reached }) => [id, reached]));
  const runs: { count: number; reached: Progress | undefined }[] = [];
  for (const id of ids) {
    const [last, reached] = [runs.at(-1), byId.get(id)];
    if (last !== undefined && isSame(last.reached, reached)) last.count++;
    else runs.push({ count: 1, reached });
  }
  return runs;
}

function isSame(a: Progress | undefined, b: Progress | undefined): boolean {
  return a === undefined || b === undefined ? a === b : isSameProgress(a, b);
}

function progressOf(ids: readonly string[], runs: Summary["runs"]): Parts["progress"] {
  let at = 0;
  const progress = runs.flatMap(({ count, reached }) => {
    const covered = ids.slice(at, (at += count));
    return reached === undefined ? [] : covered.map((id) => ({ id, ...reached }));
  });
  if (progress.length > PROGRESS_MAX) throw new DecodeError("Cannot read layout: too many nodes");
  return progress;
}

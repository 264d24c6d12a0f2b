/**
 * The members that layout changes have passed over because they were down
 * (docs/internals/decisions/layout.md#passing-over).
 *
 * An absence is chosen by vote together with its version. The member then counts as having completed every step up to
 * that version. The absence ends when the member has really reported these steps. Progress only grows, so an absence
 * that has ended never returns through a merge.
 */
import {
  type Field,
  ascending,
  list,
  node,
  struct,
  trailing,
  varint,
} from "../base/encoding/message-table.ts";
import { LAYOUT_MEMBERS_MAX } from "./layout.ts";

export interface Absence {
  readonly id: string;
  /** The newest version that has passed over the member. */
  readonly version: number;
  /** The partitions of which the member may hold records, in ascending order. */
  readonly partitions: readonly number[];
}

const PARTITIONS_MAX = 65_536;
/** Absent members belong to active layouts. The limit leaves space for a cluster in which all nodes are replaced. */
const ABSENCES_MAX = 8 * LAYOUT_MEMBERS_MAX;
const ABSENCE: Field<Absence> = struct({
  id: node,
  version: varint,
  partitions: list(varint, PARTITIONS_MAX),
});
const LIST = ascending(ABSENCE, ABSENCES_MAX, ({ id }) => id);

/** The last field of a message. An empty list takes no bytes, as in the states that the first releases have stored. */
export const TRAILING_ABSENCES: Field<readonly Absence[]> = trailing({
  ...LIST,
  write: (writer, absences) => LIST.write(writer, absences.toSorted(byId)),
});

function byId(a: Absence, b: Absence): number {
  return a.id < b.id ? -1 : 1;
}

/** A later absence includes the partitions of the earlier one. Only forced versions can differ at one version. */
export function laterAbsence(a: Absence, b: Absence): Absence {
  if (a.version !== b.version) return a.version > b.version ? a : b;
  const partitions = [...new Set([...a.partitions, ...b.partitions])].sort((x, y) => x - y);
  return { ...a, partitions };
}

/**
 * A node as gossip knows it. The node id is its identity, and the address only says where it was last seen.
 *
 *   alive -> suspect -> down     one observer's opinion, which affects routing, hints and read order, but never the
 *                                assignment of replicas
 *   left                         a durable fact: the node is no longer in the layout, and never returns with this id
 */

/** Eight bytes as 16 lower-case hex digits, as in `causality/actor.ts`. */
export type NodeId = string;

export interface Zone {
  readonly dc: string;
  readonly rack: string;
  readonly host: string;
}

/**
 * A `syncing` node is catching up: it may lack writes that are still in hints, so its absences prove nothing. `later-7`
 * and the like are phases of later versions, and count as up but not serving.
 */
export type Phase = "syncing" | "serving" | "leaving" | "left" | `later-${number}`;

/** A node's description of itself. A record with a greater (incarnation, version) replaces it as a whole. */
export interface MemberRecord {
  readonly id: NodeId;
  /** The configured name, such as `n1`. */
  readonly name: string;
  /** Where peers reach it, `host:port`, TCP and UDP. */
  readonly peerAddress: string;
  /** Where clients reach it. */
  readonly clientAddress: string;
  readonly zone: Zone;
  readonly weight: number;
  /** Grows with every start and refutation: generation x 2^16 + refutations, exact. Only the node itself raises it. */
  readonly incarnation: number;
  /** Grows with every change of the following fields, within one incarnation. See `firstRecordVersion`. */
  readonly version: number;
  readonly phase: Phase;
  readonly layoutVersion: number;
  /** 32 bits of the hash of the layout it holds. */
  readonly layoutHash: number;
  /** 32 bits of the hash of the bucket properties it holds. */
  readonly bucketsHash: number;
}

/** The `peerAddress` of a member whose address is unknown. Nothing is sent to it. */
export const NO_ADDRESS = "";

export type Liveness = "alive" | "suspect" | "down";

/** One observer's view of a node. */
export interface Member {
  readonly record: MemberRecord;
  readonly liveness: Liveness;
}

/** The generation identifies one start of a process, and stays the same across refutations. */
export function generationOf(incarnation: number): number {
  return Math.floor(incarnation / REFUTATIONS);
}

export const REFUTATIONS = 65_536;

/**
 * A process announces its newest protocol version in the bits of `MemberRecord.version` above these. Releases that
 * announce nothing count from 1, and pass the records of other nodes on unchanged.
 */
const RECORD_CHANGES = 2 ** 32;

/** The `version` of the first record of a process. */
export function firstRecordVersion(protocolVersion: number): number {
  return protocolVersion * RECORD_CHANGES + 1;
}

/** The newest protocol version of the record's process; `undefined` if the record does not announce it. */
export function announcedIn({ version }: MemberRecord): number | undefined {
  return Math.floor(version / RECORD_CHANGES) || undefined;
}

/** The order of a node's records: the later record wins. */
export function isLater(record: MemberRecord, than: MemberRecord): boolean {
  if (record.incarnation !== than.incarnation) return record.incarnation > than.incarnation;
  return record.version > than.version;
}

/**
 * A member as the layout describes it, with its address at that time. `LayoutMember` of `ring/layout.ts` fits this
 * type.
 */
export type NamedMember = Pick<MemberRecord, "id" | "name" | "zone" | "weight" | "peerAddress">;

/** Up to this many members, each tells all others of every change of its layout state. */
export const SMALL_CLUSTER_MAX = 8;

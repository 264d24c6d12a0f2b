/**
 * The identity and the lock of a data directory: the files IDENTITY and LOCK.
 *
 *   IDENTITY = one line of JSON, newline, CRC-32 of that line in eight hex digits, newline
 *
 * - One process at a time: LOCK is held from `open` to `close`; the second gets `data-dir-in-use` and touches nothing.
 * - A copied or restored directory may lag behind what this node has told others. It is detected because LOCK is a
 *   different file than IDENTITY records, by its inode or its birth time, and the incarnation grows as after an unclean
 *   stop. It stays a copy until the node has caught up (`settle`), even if the node is killed before that. A directory
 *   that has lost data is treated as a copy too (`forget`).
 * - A rollback in place (a volume or VM snapshot) cannot be detected here. Only other nodes know of a later start than
 *   `previousGeneration`.
 * - `generation` grows at every start, and is durable before any message or write. `incarnation` grows after an unclean
 *   stop, so a node that may have lost writes never assigns a dot under its old actor again. A new incarnation is at
 *   least the time in seconds, so it is above any that a later state of a restored directory has used.
 * - A copy that is opened as part of a fork (`fork.ts`) belongs to the fork from then on.
 * - Each cluster version has a format, which the releases before it refuse. `open` records at least the lowest
 *   supported one, because the store and the node write its forms without asking.
 * - Data files without IDENTITY, an unknown newer format, or a damaged IDENTITY are refused and nothing is changed.
 */
import { assert } from "../base/assert.ts";
import { hex } from "../base/bytes.ts";
import { attempt, HutchError } from "../base/errors.ts";
import type { Clock } from "../ports/clock.ts";
import { type Disk, type DiskLock, LockedError } from "../ports/disk.ts";
import type { Random } from "../ports/random.ts";
import { checkedLine, lineIn } from "./checked-line.ts";
import { readClaimsFile, writeClaimsFile } from "./claims-file.ts";
import { CURRENT_FILE, IDENTITY_FILE, LOCK_FILE, parseFileName } from "./file-names.ts";
import { replaceFile } from "./file-writer.ts";
import { isPassing } from "./failure.ts";
import { type ClusterIds, type Fork, forkOf, originIdOf } from "./fork.ts";
import type { LogOwner } from "./log/log-format.ts";
import { readWholeFile } from "./log/log-scan.ts";
import { useSpareRoom } from "./spare-room.ts";

/** The format that marked the directory of a fork, before there were cluster versions. */
const FORK_FORMAT = 2;
/** The format of a directory by its `peerVersionMin`, for each supported version. */
export const FORMAT_BY_VERSION: Readonly<Record<number, number>> = { 18: 4, 19: 5 };
const VERSION_MIN = Math.min(...Object.keys(FORMAT_BY_VERSION).map(Number));

/** 2024-01-01. */
const INCARNATION_EPOCH_MS = 1_704_067_200_000;
/** Incarnations with the highest bit set belong to fallback actors (`cluster/keys/replicated/fallback-actor.ts`). */
const INCARNATION_MAX = 0x7fffffff;
/**
 * A rolled-back directory does not know which incarnations were used after its state. Each is at or above the time of
 * its creation in seconds, and this random spread separates those of one second, or of a clock that was set back. Half
 * a million incarnations fit.
 */
const INCARNATION_SPREAD = 4096;

export interface Identity extends ClusterIds {
  readonly format: number;
  /** 16 bytes. */
  readonly clusterId: Uint8Array;
  /** 16 bytes; key of the MAC of context and session tokens. */
  readonly clusterSecret: Uint8Array;
  /** 8 bytes. */
  readonly nodeId: Uint8Array;
  /** Partitions of the ring, fixed at creation. */
  readonly q: number;
  readonly generation: number;
  readonly incarnation: number;
  readonly isClean: boolean;
  /** False for a fresh node that has not found its cluster yet. Its cluster id, secret and q are then provisional. */
  readonly isFormed: boolean;
  /** `fileIdentity` of LOCK, which is made once and never replaced; "" before the first start. */
  readonly home: string;
  /** `fileBirthMs` of LOCK at the last start, if it was known. */
  readonly homeBirthMs?: number | undefined;
  /** The newest layout version that this node has known, in case its store loses the layout; 0 for none. */
  readonly layoutVersion: number;
  /** There were other nodes in that layout. */
  readonly hasOthers: boolean;
  /**
   * The cluster version, which is the oldest peer protocol that this node accepts. It is 0 in the file of a release
   * that does not know the field.
   */
  readonly peerVersionMin: number;
}

export class DataDirectory {
  identity: Identity;
  /** The last stop was clean or there was none, and these are the very files that it left. */
  readonly wasClean: boolean;
  /** The files may be incomplete: they were copied, restored from a backup, or have lost data. */
  readonly isCopied: boolean;
  /**
   * The generation of the last start that this directory knows, or 0. A node that knows a later one has seen a state of
   * this node that is lost.
   */
  readonly previousGeneration: number;
  private readonly disk: Disk;
  private readonly clock: Clock;
  private readonly random: Random;
  private readonly lock: DiskLock;
  private isReleased = false;

  private constructor(disk: Disk, clock: Clock, random: Random, lock: DiskLock, before: Identity) {
    const home = disk.fileIdentity(LOCK_FILE);
    this.disk = disk;
    this.clock = clock;
    this.random = random;
    this.lock = lock;
    this.isCopied = before.home !== "" && before.home !== home;
    this.wasClean = before.isClean && !this.isCopied;
    this.previousGeneration = before.generation;
    this.identity = {
      ...before,
      ...atVersion(Math.max(before.peerVersionMin, VERSION_MIN)),
      generation: Math.max(before.generation + 1, Math.floor(clock.wallMs() / 1000)),
      incarnation: this.wasClean ? before.incarnation : this.incarnationAfter(before),
      isClean: false,
      home: this.isCopied ? before.home : home,
    };
    writeIdentity(disk, this.identity);
  }

  private incarnationAfter({ incarnation }: Identity): number {
    const seconds = Math.floor((this.clock.wallMs() - INCARNATION_EPOCH_MS) / 1000);
    const spread = this.random.u32() % INCARNATION_SPREAD;
    const least = Math.max(
      incarnation + 1,
      Math.min(seconds, INCARNATION_MAX - INCARNATION_SPREAD),
    );
    return Math.min(least + spread, INCARNATION_MAX);
  }

  /**
   * Takes the lock, reads or creates the identity, and records this start. `q` and `isFormed` apply only at creation.
   * `isFormed` is false if the cluster is still to be found (`form`).
   *
   * @param forkName makes a copy part of that fork, unless it is already; any other directory is refused unchanged
   */
  static open(
    disk: Disk,
    clock: Clock,
    random: Random,
    note: string,
    q: number,
    isFormed = true,
    forkName = "",
  ): DataDirectory {
    const lock = takeLock(disk, `${note}, started ${clock.wallMs()}\n`);
    try {
      useSpareRoom(disk);
      const stored = readIdentity(disk) ?? createIdentity(disk, random, q, isFormed);
      const before = withBirthOfLock(disk, stored);
      return new DataDirectory(disk, clock, random, lock, inFork(disk, before, forkName));
    } catch (error) {
      lock.release();
      throw error;
    }
  }

  /** Permanently assigns this node to a cluster. */
  form(cluster: Pick<Identity, "clusterId" | "clusterSecret" | "q" | "fork">): void {
    const { clusterId, clusterSecret, q, fork } = cluster;
    this.write({ clusterId, clusterSecret, q, isFormed: true, ...(fork && { fork }) });
  }

  /** The owner that the headers of logs and manifests name. */
  get logOwner(): LogOwner {
    return logOwnerOf(this.identity);
  }

  /** This node has lost data, so it never assigns a dot under the old incarnation again. */
  renewIncarnation(): void {
    this.write({ incarnation: this.incarnationAfter(this.identity) });
  }

  /**
   * Records that this node has lost data: each start treats the directory as a copy until the node has caught up. If
   * the write fails, the mark goes with the next one.
   */
  forget(): void {
    this.identity = incomplete(this.identity);
    this.write({});
  }

  /** A lost state of this node had `generation`. The next start exceeds it, and treats the directory as a copy. */
  skipGeneration(generation: number): void {
    this.identity = { ...incomplete(this.identity), generation };
    this.writeIfPossible({});
  }

  /** No other node has this data. Also false if no layout was ever recorded, as by the first release. */
  get wasWholeCluster(): boolean {
    return this.identity.layoutVersion > 0 && !this.identity.hasOthers;
  }

  /** If the write fails now, it is retried with the next layout. */
  noteCluster(known: Pick<Identity, "layoutVersion" | "hasOthers">): void {
    const { layoutVersion, hasOthers } = this.identity;
    if (known.layoutVersion !== layoutVersion || known.hasOthers !== hasOthers)
      this.writeIfPossible(known);
  }

  /** Ends the way back to an older release. The caller sees in `identity` whether the write has succeeded. */
  refusePeersBefore(peerVersionMin: number): void {
    if (!this.isReleased && peerVersionMin > this.identity.peerVersionMin)
      this.writeIfPossible(atVersion(peerVersionMin));
  }

  /**
   * Records that the node has caught up after starting from a copy. If the write fails, the next start sees a copy
   * again.
   */
  settle(): void {
    const home = this.disk.fileIdentity(LOCK_FILE);
    if (home !== this.identity.home) this.writeIfPossible({ home });
  }

  /** The IDENTITY of a snapshot: the same node at an earlier time. A start with it treats the directory as a copy. */
  identityOfSnapshot(): Uint8Array {
    return identityBytes({ ...this.identity, isClean: false, home: HOME_OF_COPIES });
  }

  private writeIfPossible(change: Partial<Identity>): void {
    try {
      this.write(change);
    } catch (error) {
      if (!isPassing(error)) throw error;
    }
  }

  private write(change: Partial<Identity>): void {
    // Another process may hold the directory by now, and have written its own identity.
    if (this.isReleased)
      throw new HutchError(
        "shutting-down",
        `Cannot write ${IDENTITY_FILE}: the data directory is closed`,
      );
    const changed = { ...this.identity, ...change };
    writeIdentity(this.disk, changed);
    this.identity = changed;
  }

  /** What the previous generation has saved at its clean stop, if these are the very files that it left. */
  savedClaims(): Uint8Array | undefined {
    return this.wasClean ? readClaimsFile(this.disk, this.previousGeneration) : undefined;
  }

  /** On a full disk, the next start goes without them. */
  #saveClaims(claims: Uint8Array): void {
    try {
      writeClaimsFile(this.disk, this.identity.generation, claims);
    } catch (error) {
      if (!isPassing(error)) throw error;
    }
  }

  /** Call this last, after everything is durable. If the write fails, the next start assumes a crash. */
  closeClean(claims?: Uint8Array): void {
    try {
      if (claims !== undefined) this.#saveClaims(claims);
      this.writeIfPossible({ isClean: true });
    } finally {
      this.release();
    }
  }

  /** Releases the lock without recording a clean stop. */
  release(): void {
    this.isReleased = true;
    this.lock.release();
  }
}

function atVersion(peerVersionMin: number): Pick<Identity, "peerVersionMin" | "format"> {
  const format = FORMAT_BY_VERSION[peerVersionMin];
  assert(format !== undefined, "each cluster version has a format");
  return { peerVersionMin, format };
}

export function logOwnerOf(identity: Identity): LogOwner {
  return { clusterId: originIdOf(identity), nodeId: identity.nodeId };
}

/** Whether `DataDirectory.open` would take the directory for a copy. Changes nothing. */
export function isCopy(disk: Disk, stored: Identity): boolean {
  if (stored.home === "") return false;
  return (
    disk.sizeOf(LOCK_FILE) < 0 ||
    withBirthOfLock(disk, stored).home !== disk.fileIdentity(LOCK_FILE)
  );
}

function takeLock(disk: Disk, note: string): DiskLock {
  try {
    return disk.lock(LOCK_FILE, note);
  } catch (cause) {
    if ((cause as { kind?: string }).kind !== "locked") throw cause;
    const holder = cause instanceof LockedError && cause.holder !== "" ? `: ${cause.holder}` : "";
    throw new HutchError(
      "data-dir-in-use",
      `Cannot open the data directory: another process has it${holder}`,
      { cause },
    );
  }
}

function createIdentity(disk: Disk, random: Random, q: number, isFormed: boolean): Identity {
  const data = disk
    .list("")
    .find((name) => name === CURRENT_FILE || parseFileName(name) !== undefined);
  if (data !== undefined) throw refused(`it has data ("${data}") and no ${IDENTITY_FILE}`);
  return {
    ...atVersion(VERSION_MIN),
    clusterId: random.bytes(16),
    clusterSecret: random.bytes(16),
    nodeId: random.bytes(8),
    q,
    generation: 0,
    incarnation: 1,
    isClean: true,
    isFormed,
    home: "",
    layoutVersion: 0,
    hasOthers: false,
  };
}

/**
 * A file system gives the inode of a removed LOCK to its copy, and only the birth time tells them apart. The verdict
 * goes into `home`, so that it also holds for a version that knows no birth times.
 */
function withBirthOfLock(disk: Disk, identity: Identity): Identity {
  const [before, homeBirthMs] = [identity.homeBirthMs, disk.fileBirthMs(LOCK_FILE)];
  const isOtherFile = before !== undefined && homeBirthMs !== undefined && before !== homeBirthMs;
  const isInodeReused = isOtherFile && identity.home === disk.fileIdentity(LOCK_FILE);
  return { ...identity, homeBirthMs, home: isInodeReused ? HOME_OF_COPIES : identity.home };
}

/** Returns the identity of the directory in the fork `name`, or the unchanged identity for an empty name. */
function inFork(disk: Disk, identity: Identity, name: string): Identity {
  if (name === "" || identity.fork?.name === name) return identity;
  const { home, isFormed, fork } = identity;
  const isCopy = isFormed && !["", HOME_OF_LOSSES, disk.fileIdentity(LOCK_FILE)].includes(home);
  if (isCopy) return { ...identity, ...forkOf(identity, name) };
  const state =
    home === ""
      ? "is empty"
      : fork === undefined
        ? "is a node's own and not a fresh copy"
        : `belongs to the fork "${fork.name}"`;
  throw new HutchError(
    "data-refused",
    `Cannot fork the cluster as "${name}": the data directory ${state}; use a copy of a ` +
      "snapshot, or start this node without --fork-cluster",
  );
}

function refused(reason: string): HutchError {
  return new HutchError("data-refused", `Cannot open the data directory: ${reason}`, {
    data: { file: IDENTITY_FILE },
  });
}

/** The identity on disk, `undefined` when there is none. Changes nothing. */
export function readIdentity(disk: Disk): Identity | undefined {
  if (disk.sizeOf(IDENTITY_FILE) < 0) return undefined;
  const line = lineIn(readWholeFile(disk, IDENTITY_FILE));
  if (line === undefined) throw refused(`the checksum of ${IDENTITY_FILE} does not match`);
  const stored = fieldsOf(line);
  const format = Number(stored["format"]);
  const formatMax = Math.max(...Object.values(FORMAT_BY_VERSION));
  if (!(format >= 1 && format <= formatMax))
    throw refused(
      `its format ${format} is newer than this program's ${formatMax}; nothing was changed`,
    );
  return {
    format,
    clusterId: bytesField(stored, "clusterId", 16),
    clusterSecret: bytesField(stored, "clusterSecret", 16),
    nodeId: bytesField(stored, "nodeId", 8),
    q: integerField(stored, "q"),
    generation: integerField(stored, "generation"),
    incarnation: integerField(stored, "incarnation"),
    isClean: stored["isClean"] === true,
    isFormed: stored["isFormed"] !== false,
    home: typeof stored["home"] === "string" ? stored["home"] : "",
    homeBirthMs: typeof stored["homeBirthMs"] === "number" ? stored["homeBirthMs"] : undefined,
    layoutVersion:
      stored["layoutVersion"] === undefined ? 0 : integerField(stored, "layoutVersion"),
    hasOthers: stored["hasOthers"] === true,
    peerVersionMin: typeof stored["peerVersionMin"] === "number" ? stored["peerVersionMin"] : 0,
    ...((format === FORK_FORMAT || "forkName" in stored) && { fork: forkIn(stored) }),
  };
}

function forkIn(stored: Record<string, unknown>): Fork {
  const name = stored["forkName"];
  if (typeof name !== "string" || name === "") throw refused(`${IDENTITY_FILE} has no forkName`);
  return { name, originId: bytesField(stored, "originId", 16) };
}

/** The checksum is valid, but that does not prove that hutch wrote the line. */
function fieldsOf(line: string): Record<string, unknown> {
  const stored: unknown = attempt(SyntaxError, () => JSON.parse(line));
  if (typeof stored === "object" && stored !== null) return { ...stored };
  throw refused(`${IDENTITY_FILE} is no JSON object`);
}

function bytesField(stored: Record<string, unknown>, name: string, length: number): Uint8Array {
  const text = stored[name];
  if (typeof text !== "string" || !/^[0-9a-f]*$/.test(text) || text.length !== length * 2)
    throw refused(`${IDENTITY_FILE} has no ${name}`);
  return Uint8Array.fromHex(text);
}

function integerField(stored: Record<string, unknown>, name: string): number {
  const value = stored[name];
  if (typeof value !== "number" || !Number.isSafeInteger(value))
    throw refused(`${IDENTITY_FILE} has no ${name}`);
  return value;
}

/** No file has this identity, so a start with it always treats the directory as a copy. */
const HOME_OF_COPIES = "snapshot";
/** No file has this identity either. It marks a node's own directory that has lost data and cannot be forked. */
const HOME_OF_LOSSES = "incomplete";

function incomplete(identity: Identity): Identity {
  return identity.home === HOME_OF_COPIES ? identity : { ...identity, home: HOME_OF_LOSSES };
}

function identityBytes({ fork, ...identity }: Identity): Uint8Array {
  return checkedLine(
    JSON.stringify({
      ...identity,
      clusterId: hex(identity.clusterId),
      clusterSecret: hex(identity.clusterSecret),
      nodeId: hex(identity.nodeId),
      ...(fork && { forkName: fork.name, originId: hex(fork.originId) }),
    }),
  );
}

/** Makes the next start treat the current files as a copy, even if another process has the directory open. */
export function markCopied(disk: Disk): void {
  const found = readIdentity(disk);
  if (found !== undefined) writeIdentity(disk, incomplete(found));
}

function writeIdentity(disk: Disk, identity: Identity): void {
  replaceFile(disk, IDENTITY_FILE, identityBytes(identity));
  disk.syncDirectory("");
}

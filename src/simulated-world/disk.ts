/**
 * A simulated disk: the port of a data directory, over an image that outlives the process.
 *
 *   const disk = new SimDisk({ seed: 7 });
 *   disk.crashAtCall(12);                           // the power goes at the twelfth call ...
 *   try { await workload(disk); } catch (thrown) {  // ... which throws SimCrash
 *     if (!(thrown instanceof SimCrash)) throw thrown;
 *   }
 *   const next = disk.powerLoss("strict");          // what the next start finds
 *
 * One `SimDisk` is one life of a process on the machine. `kill()` (kill -9: the page cache stays) and `powerLoss()` end
 * it and give the next life's disk on the same image; whatever the old life calls after that throws `SimCrash`. Locks
 * die with the process.
 *
 * A map is a copy made at the call: mapped files are immutable. A bad sector kills the process at the call, where a
 * real map would do so at the access. A directory is renamed only when its own entries are durable: what a power loss
 * leaves of the rest is not modelled.
 */
import { assert } from "../base/assert.ts";
import { Prng } from "../base/prng.ts";
import type { Clock } from "../ports/clock.ts";
import {
  type Disk,
  DiskError,
  type DiskErrorKind,
  type DiskFile,
  type DiskLock,
  DiskTrust,
} from "../ports/disk.ts";
import { SimCrash } from "./crash.ts";
import {
  changesSomething,
  type DiskCall,
  type DiskCallKind,
  type DiskFault,
  DiskFaults,
  isSync,
} from "./disk-faults.ts";
import { DiskImage, Inode, parentOf } from "./disk-image.ts";
import { losePower, type PowerLossProfile } from "./disk-power-loss.ts";
import { SimPageCache } from "./page-cache.ts";

/** Later calls are counted, not kept. */
const CALLS_KEPT_MAX = 1_000_000;

export interface SimDiskOptions {
  readonly seed?: number | string;
  readonly prng?: Prng;
  /** For syncs that take time; without one they settle by microtasks. */
  readonly clock?: Clock;
  readonly image?: DiskImage;
  readonly faults?: DiskFaults;
}

/** The interface from a simulated disk to its process. */
export interface SimDiskHost {
  readonly clock: Clock;
  /** Called before each call takes effect. If it kills the process, the process dies at that call. */
  readonly onCall: (call: DiskCall) => void;
  /** Called once, when the process dies. */
  readonly onDeath: () => void;
}

export class SimDisk implements Disk {
  readonly trust = new DiskTrust();
  readonly image: DiskImage;
  readonly faults: DiskFaults;
  readonly prng: Prng;
  /** Every call of this life, in order. */
  readonly calls: DiskCall[] = [];
  callCount = 0;
  /** The bytes that `read` has returned to this process. */
  bytesRead = 0;
  private clock: Clock | undefined;
  private host: SimDiskHost | undefined;
  private readonly locks = new Set<string>();
  private openFiles = 0;
  private deathReason = "";
  private crashAt = Infinity;
  private inspections = 0;
  private cache: SimPageCache | undefined;

  constructor(options: SimDiskOptions = {}) {
    this.clock = options.clock;
    this.prng = options.prng ?? new Prng(`disk/${options.seed ?? 0}`);
    this.image = options.image ?? new DiskImage();
    this.faults = options.faults ?? new DiskFaults();
  }

  /** Zero, so that a store on a cold disk always checks the page cache. */
  get cacheBytes(): number | undefined {
    return this.faults.cold && 0;
  }

  /** `undefined` unless the disk is cold (`DiskFaults.cold`). */
  get pageCache(): SimPageCache | undefined {
    const { cold } = this.faults;
    if (cold === undefined) return undefined;
    assert(this.clock !== undefined, "a cold disk has a clock");
    return (this.cache ??= new SimPageCache(cold, this.clock, this.prng.fork("page-cache")));
  }

  create(path: string): DiskFile {
    const fault = this.enter("create", path);
    this.requireDirectory("create", parentOf(path));
    if (this.image.visible.has(path)) throw failure("exists", "create", path);
    this.openOne(fault, "create", path);
    const inode = new Inode();
    this.image.perform({ kind: "link", path, entry: inode });
    return new SimDiskFile(this, path, inode, true);
  }

  open(path: string, mode: "read" | "read-write"): DiskFile {
    const fault = this.enter("open", path);
    const inode = this.inodeAt("open", path);
    if (this.faults.isReadOnly && mode === "read-write") throw failure("read-only", "open", path);
    this.openOne(fault, "open", path);
    return new SimDiskFile(this, path, inode, mode === "read-write");
  }

  map(path: string): Uint8Array {
    failOn(this.enter("map", path), "map", path);
    const inode = this.inodeAt("map", path);
    if (inode.visible.length === 0) throw failure("io", "map", path);
    if (inode.badRanges.length > 0)
      throw this.die(`SIGBUS: a bad sector under the map of "${path}"`);
    return inode.visible.slice();
  }

  link(source: string, target: string): void {
    failOn(this.enter("link", target), "link", target);
    const entry = this.inodeAt("link", source);
    this.requireDirectory("link", parentOf(target));
    if (this.image.visible.has(target)) throw failure("exists", "link", target);
    entry.hasLinks = true;
    this.image.perform({ kind: "link", path: target, entry });
  }

  rename(source: string, target: string): void {
    failOn(this.enter("rename", source), "rename", source);
    this.requireDirectory("rename", parentOf(target));
    if (this.image.visible.get(source) === "directory") {
      this.renameDirectory(source, target);
      return;
    }
    const entry = this.inodeAt("rename", source);
    if (this.image.visible.get(target) === "directory") throw failure("io", "rename", target);
    if (source !== target) this.image.perform({ kind: "rename", path: source, target, entry });
  }

  unlink(path: string): void {
    failOn(this.enter("unlink", path), "unlink", path);
    this.image.perform({ kind: "unlink", path, entry: this.inodeAt("unlink", path) });
  }

  /** Unlinks at once, because the caller must not depend on the timing. */
  unlinkSoon(path: string): Promise<void> {
    this.unlink(path);
    return Promise.resolve();
  }

  list(directory: string): string[] {
    failOn(this.enter("list", directory), "list", directory);
    this.requireDirectory("list", directory);
    const prefix = directory === "" ? 0 : directory.length + 1;
    const children = this.image.childrenOf(directory);
    return children.map((path) => path.slice(prefix)).sort();
  }

  makeDirectory(directory: string): void {
    failOn(this.enter("makeDirectory", directory), "make directory", directory);
    if (directory !== "") this.makeParents(directory);
  }

  removeDirectory(directory: string): void {
    failOn(this.enter("removeDirectory", directory), "remove directory", directory);
    this.requireDirectory("remove directory", directory);
    if (this.image.childrenOf(directory).length > 0)
      throw failure("io", "remove directory", directory);
    this.image.perform({ kind: "unlink", path: directory, entry: "directory" });
  }

  sizeOf(path: string): number {
    failOn(this.enter("sizeOf", path), "measure", path);
    const entry = this.image.visible.get(path);
    return entry === undefined || entry === "directory" ? -1 : entry.visible.length;
  }

  /** An image passes from process to process as a whole, and no files are copied out of it. */
  fileIdentity(path: string): string {
    failOn(this.enter("sizeOf", path), "look at", path);
    this.inodeAt("look at", path);
    return this.image.identity;
  }

  /** No identity is used twice here, so nothing needs a birth time. */
  fileBirthMs(_path: string): number | undefined {
    return undefined;
  }

  syncDirectory(directory: string): void {
    const fault = this.enter("syncDirectory", directory);
    if (fault === "too-many-files") throw failure(fault, "sync directory", directory);
    this.requireDirectory("sync directory", directory);
    const reached = this.reachedBy(fault, this.image.pending.length);
    this.image.syncDirectory(directory, reached);
    this.failSync(fault, "sync directory", directory);
  }

  async syncDirectorySoon(directory: string): Promise<void> {
    await this.syncDelay();
    this.syncDirectory(directory);
  }

  space(): { readonly freeBytes: number; readonly totalBytes: number } {
    failOn(this.enter("space", ""), "measure", "");
    return { freeBytes: this.freeBytes(), totalBytes: this.faults.quotaBytes };
  }

  lock(path: string, note: string): DiskLock {
    const fault = this.enter("lock", path);
    if (this.locks.has(path)) throw failure("locked", "lock", path);
    if (!this.image.visible.has(path)) {
      if (this.faults.isReadOnly) throw failure("read-only", "lock", path);
      this.requireDirectory("lock", parentOf(path));
      this.image.perform({ kind: "link", path, entry: new Inode() });
    }
    const inode = this.inodeAt("lock", path);
    this.openOne(fault, "lock", path);
    inode.resize(0);
    inode.write(new TextEncoder().encode(`${note}\n`), 0);
    this.locks.add(path);
    return { release: () => this.release(path) };
  }

  // The rest is for the harness and for `SimDiskFile`.

  /** The power goes at the `nth` call from now (1 = the next), before it has done anything. */
  crashAtCall(nth: number): void {
    assert(nth >= 1, "the next call is the first");
    this.crashAt = this.callCount + nth;
  }

  /** Until this is disposed of, all calls are a checker's: they are not counted, and meet no fault. */
  inspect(): Disposable {
    this.inspections++;
    return { [Symbol.dispose]: () => void this.inspections-- };
  }

  get isDead(): boolean {
    return this.deathReason !== "";
  }

  /** kill -9: written data stays in the page cache, and pending. Returns the disk for the next process. */
  kill(): SimDisk {
    this.die("the process was killed");
    return this.nextLife(this.image);
  }

  /** Returns the disk for the next process, with the data that survived. */
  powerLoss(profile: PowerLossProfile = "strict", prng: Prng = this.prng): SimDisk {
    this.die("the power went");
    return this.nextLife(losePower(this.image, prng, profile));
  }

  /** Attaches the disk to its new process. */
  attach(host: SimDiskHost): void {
    this.host = host;
    this.clock = host.clock;
  }

  /**
   * A disk on a copy of the image, without the faults, for branching runs and old snapshots. This process continues.
   */
  copy(): SimDisk {
    return new SimDisk({ prng: this.prng.fork("copy"), image: this.image.copy() });
  }

  /** Kills this process, and returns the error to throw. */
  die(reason: string): SimCrash {
    if (!this.isDead) {
      this.deathReason = reason;
      this.host?.onDeath();
    }
    return new SimCrash(this.deathReason);
  }

  /**
   * Counts one call; throws when the process is dead or the file system read-only. Returns the planned fault, if any.
   */
  enter(kind: DiskCallKind, path: string): DiskFault | undefined {
    this.requireLife();
    if (this.inspections > 0) {
      assert(!changesSomething(kind), "an inspection only reads");
      return undefined;
    }
    const call = { kind, path };
    this.callCount++;
    if (this.calls.length < CALLS_KEPT_MAX) this.calls.push(call);
    if (this.callCount >= this.crashAt) throw this.die(`the power went at call ${this.callCount}`);
    this.host?.onCall(call);
    // The listener may have ended the process.
    this.requireLife();
    if (changesSomething(kind) || isSync(kind)) this.trust.require();
    if (this.faults.isReadOnly && changesSomething(kind)) throw failure("read-only", kind, path);
    return this.faults.meet(kind);
  }

  /** The number of the `count` pending items that a sync with `fault` makes durable. */
  reachedBy(fault: DiskFault | undefined, count: number): number {
    return fault === undefined || fault === "misdirected" ? count : this.prng.between(0, count);
  }

  failSync(fault: DiskFault | undefined, action: string, path: string): void {
    if (fault !== undefined && fault !== "misdirected")
      throw this.trust.lose(failure(fault, action, path));
  }

  freeBytes(): number {
    if (this.faults.quotaBytes === Infinity) return Infinity;
    return Math.max(0, this.faults.quotaBytes - this.image.usedBytes());
  }

  /** For a write that may overwrite `presentBytes`; see `DiskFaults.quotaBytes`. */
  writableBytes(presentBytes: number): number {
    const freeBytes = this.faults.quotaBytes - this.image.usedBytes();
    return freeBytes < 0 ? 0 : presentBytes + freeBytes;
  }

  /** Waits for the device. The promise of a sync whose process has died in the meantime rejects or never settles. */
  async syncDelay(): Promise<void> {
    const { syncDelayMs } = this.faults;
    if (syncDelayMs === "never") await new Promise<never>(() => undefined);
    else if (syncDelayMs.max > 0) {
      const { clock } = this;
      assert(clock !== undefined, "a disk with slow syncs has a clock");
      const spread = syncDelayMs.max - syncDelayMs.min;
      await clock.sleep(syncDelayMs.min + this.prng.float() * spread);
    } else await undefined;
    this.requireLife();
  }

  closed(): void {
    this.openFiles--;
  }

  /** The device and its lasting faults stay the same. Faults planned for the old process are cleared. */
  private nextLife(image: DiskImage): SimDisk {
    this.faults.clearPlanned();
    const prng = this.prng.fork(`life/${this.prng.u32()}`);
    const options = { prng, image, faults: this.faults };
    return new SimDisk(this.clock === undefined ? options : { ...options, clock: this.clock });
  }

  private requireLife(): void {
    if (this.isDead) throw new SimCrash(this.deathReason);
  }

  private release(path: string): void {
    if (this.isDead || !this.locks.delete(path)) return;
    this.enter("release", path);
    this.closed();
  }

  private openOne(fault: DiskFault | undefined, action: string, path: string): void {
    failOn(fault, action, path);
    if (this.openFiles >= this.faults.openFilesMax) throw failure("too-many-files", action, path);
    this.openFiles++;
  }

  private inodeAt(action: string, path: string): Inode {
    const entry = this.image.visible.get(path);
    if (entry === undefined) throw failure("not-found", action, path);
    if (entry === "directory") throw failure("io", action, path);
    return entry;
  }

  private requireDirectory(action: string, directory: string): void {
    if (directory === "") return;
    const entry = this.image.visible.get(directory);
    if (entry !== "directory") throw failure("not-found", action, directory);
  }

  private renameDirectory(source: string, target: string): void {
    if (this.image.visible.has(target)) throw failure("exists", "rename", target);
    assert(this.image.isSynced(source), `"${source}" is synced before it is renamed`);
    this.image.perform({ kind: "rename", path: source, target, entry: "directory" });
  }

  private makeParents(directory: string): void {
    const parent = parentOf(directory);
    if (parent !== "") this.makeParents(parent);
    const entry = this.image.visible.get(directory);
    if (entry instanceof Inode) throw failure("exists", "make directory", directory);
    if (entry === undefined)
      this.image.perform({ kind: "link", path: directory, entry: "directory" });
  }
}

function failOn(fault: DiskFault | undefined, action: string, path: string): void {
  if (fault !== undefined && fault !== "misdirected") throw failure(fault, action, path);
}

function failure(kind: DiskErrorKind, action: string, path: string): DiskError {
  return new DiskError(kind, path, `Cannot ${action} "${path}": simulated ${kind}`);
}

/** Every call goes through `SimDisk.enter`, where it is counted and may fail. */
class SimDiskFile implements DiskFile {
  readonly path: string;
  private readonly disk: SimDisk;
  private readonly inode: Inode;
  private readonly isWritable: boolean;
  private isClosed = false;

  constructor(disk: SimDisk, path: string, inode: Inode, isWritable: boolean) {
    this.disk = disk;
    this.path = path;
    this.inode = inode;
    this.isWritable = isWritable;
  }

  size(): number {
    failOn(this.enter("size"), "measure", this.path);
    return this.inode.visible.length;
  }

  read(target: Uint8Array, offset: number): number {
    const fault = this.enter("read");
    failOn(fault, "read", this.path);
    const from = fault === "misdirected" ? this.misdirect(offset) : offset;
    const bytes = this.inode.visible.slice(from, from + target.length);
    if (this.inode.badRanges.some((bad) => bad.start < from + bytes.length && from < bad.end)) {
      throw failure("io", "read", this.path);
    }
    this.disk.pageCache?.read(this.inode, this.path, offset, target.length);
    target.set(bytes);
    this.disk.bytesRead += bytes.length;
    return bytes.length;
  }

  /** This call is not counted and cannot fail, like `prefetch`. */
  isCached(offset: number, length: number): boolean {
    this.requireOpen();
    return this.disk.pageCache?.ask(this.inode, offset, length) ?? true;
  }

  prefetch(offset: number, length: number): void {
    this.requireOpen();
    this.disk.pageCache?.prefetch(this.inode, offset, length);
  }

  append(bytes: Uint8Array): void {
    this.writeAt("append to", bytes, this.inode.visible.length);
  }

  write(bytes: Uint8Array, offset: number): void {
    this.writeAt("write to", bytes, offset);
  }

  /** Writes as much as the fault and the quota allow, then fails if that was not all. */
  private writeAt(action: string, bytes: Uint8Array, offset: number): void {
    const fault = this.enter("append");
    this.requireWritable(action);
    const presentBytes = this.inode.visible.length - offset;
    assert(presentBytes >= 0, "a write leaves no hole");
    if (fault === "misdirected") {
      this.inode.write(bytes, offset, this.misdirect(offset));
      return;
    }
    const allowed = fault === undefined ? bytes.length : this.disk.prng.between(0, bytes.length);
    const written = Math.min(allowed, this.disk.writableBytes(presentBytes));
    if (written > 0) this.inode.write(bytes.subarray(0, written), offset);
    this.disk.pageCache?.fill(this.inode, offset, written);
    failOn(fault, action, this.path);
    if (written < bytes.length) throw failure("no-space", action, this.path);
  }

  truncate(size: number): void {
    const fault = this.enter("truncate");
    this.requireWritable("truncate");
    failOn(fault, "truncate", this.path);
    this.inode.resize(size);
  }

  async sync(): Promise<void> {
    const fault = this.enter("sync");
    const mark = this.inode.mark();
    await this.disk.syncDelay();
    this.finishSync(mark, fault);
  }

  syncNow(): void {
    const fault = this.enter("syncNow");
    this.finishSync(this.inode.mark(), fault);
  }

  close(): void {
    if (this.isClosed) return;
    this.disk.enter("closeFile", this.path);
    this.isClosed = true;
    this.disk.closed();
  }

  /**
   * A failed sync is the fsyncgate kind: some of what was pending is on the disk, the rest is marked clean, stays
   * readable, and never gets there; the next sync, of another process, succeeds and means nothing.
   */
  private finishSync(mark: number, fault: DiskFault | undefined): void {
    this.inode.settle(mark, this.disk.reachedBy(fault, this.inode.pending.length));
    this.disk.failSync(fault, "sync", this.path);
  }

  private misdirect(offset: number): number {
    const sectors = Math.max(2, Math.ceil(this.inode.visible.length / 512));
    const wrong = this.disk.prng.below(sectors) * 512 + (offset % 512);
    return wrong === offset ? offset + 512 : wrong;
  }

  private enter(kind: Parameters<SimDisk["enter"]>[0]): DiskFault | undefined {
    this.requireOpen();
    return this.disk.enter(kind, this.path);
  }

  private requireOpen(): void {
    assert(!this.isClosed, `the file "${this.path}" is open`);
  }

  private requireWritable(action: string): void {
    if (!this.isWritable) throw failure("io", action, this.path);
  }
}

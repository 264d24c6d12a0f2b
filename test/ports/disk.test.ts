// Needs real time.
import { afterAll, describe, expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import * as os from "node:os";
import { BunDisk } from "../../src/bun/disk/disk.ts";
import { FileMaps } from "../../src/bun/disk/file-maps.ts";
import { DiskError, type Disk, type DiskFile } from "../../src/ports/disk.ts";
import { SimDisk } from "../../src/simulated-world/disk.ts";
import { diskSuite } from "./disk.suite.ts";
import { utf8 } from "./support.ts";
import { lackingProc, testUnless } from "../harness/skips.ts";

const base = fs.mkdtempSync(`${os.tmpdir()}/hutch-disk-`);
let made = 0;
const fresh = (): BunDisk => new BunDisk(`${base}/${made++}`);

afterAll(() => fs.rmSync(base, { recursive: true }));

describe("BunDisk", () => {
  diskSuite({ fresh, again: (disk: Disk) => new BunDisk((disk as BunDisk).root) });
});

describe("SimDisk", () => {
  diskSuite({
    fresh: () => new SimDisk({ seed: made++ }),
    again: (disk: Disk) => (disk as SimDisk).kill(),
  });
});

describe("BunDisk alone", () => {
  test("files are 0600, directories 0700", () => {
    const disk = fresh();
    disk.create("a").close();
    disk.makeDirectory("d");
    disk.lock("LOCK", "").release();
    const mode = (path: string): string => (fs.statSync(path).mode & 0o777).toString(8);
    expect(mode(disk.root)).toBe("700");
    expect(mode(`${disk.root}/d`)).toBe("700");
    expect(mode(`${disk.root}/a`)).toBe("600");
    expect(mode(`${disk.root}/LOCK`)).toBe("600");
  });

  test("an entry that is a symbolic link is refused by every call", () => {
    const disk = fresh();
    const outside = fresh();
    outside.create("secret").close();
    fs.symlinkSync(`${outside.root}/secret`, `${disk.root}/link`);
    fs.symlinkSync(outside.root, `${disk.root}/linked`);
    disk.create("plain").close();
    const calls: (() => unknown)[] = [
      () => disk.open("link", "read"),
      () => disk.create("link"),
      () => disk.map("link"),
      () => disk.rename("link", "x"),
      () => disk.rename("plain", "link"),
      () => disk.unlink("link"),
      () => disk.unlinkSoon("link"),
      () => disk.sizeOf("link"),
      () => disk.lock("link", ""),
      () => disk.list("linked"),
      () => disk.open("linked/secret", "read"),
      () => disk.makeDirectory("linked/x"),
      () => disk.syncDirectory("linked"),
    ];
    for (const call of calls) expect(call).toThrow("symbolic link");
    expect(fs.readdirSync(outside.root)).toEqual(["secret"]);
  });

  test("a path never leaves the directory", () => {
    const disk = fresh();
    for (const path of ["../x", "/etc/passwd", "a/../../x", "./a", "a//b"]) {
      expect(() => disk.create(path)).toThrow("stays inside");
    }
  });

  test("a missing parent is `not-found`, a file in the way is refused, the last part is made", () => {
    expect(() => new BunDisk(`${base}/no/such`)).toThrow(DiskError);
    fs.writeFileSync(`${base}/file`, "");
    expect(() => new BunDisk(`${base}/file`)).toThrow("not a directory");
    expect(new BunDisk(`${base}/made`).list("")).toEqual([]);
  });

  test("another process is refused while this one holds the lock, and gets it afterwards", () => {
    const disk = fresh();
    const script = `
      import { BunDisk } from ${JSON.stringify(`${import.meta.dir}/../../src/bun/disk/disk.ts`)};
      try { new BunDisk(${JSON.stringify(disk.root)}).lock("LOCK", "child"); console.log("got it"); }
      catch (thrown) { console.log(thrown.kind, thrown.message); }`;
    const child = (): string =>
      Bun.spawnSync([process.execPath, "-e", script]).stdout.toString().trim();
    const lock = disk.lock("LOCK", "the parent");
    expect(child()).toBe(
      `locked Cannot lock "LOCK": another process has it, the parent, pid ${process.pid}`,
    );
    lock.release();
    expect(child()).toBe("got it");
  });

  testUnless(lackingProc())("no descriptor is inherited by a child process", () => {
    const disk = fresh();
    const file = disk.create("a");
    const lock = disk.lock("LOCK", "");
    const child = Bun.spawnSync(["ls", "-l", "/proc/self/fd"]).stdout.toString();
    expect(child).not.toContain(disk.root);
    file.close();
    lock.release();
  });

  testUnless(fs.existsSync("/dev/full") ? undefined : "needs /dev/full")(
    "a full disk is `no-space`",
    () => {
      // `/dev/full` fails each write the way a full file system does.
      const full = new BunDisk("/dev").open("full", "read-write");
      expect(() => full.append(utf8("x"))).toThrow(expect.objectContaining({ kind: "no-space" }));
      full.close();
    },
  );

  test("a sync that the system refuses is `sync-failed`, and ends the trust in the disk", async () => {
    const failing: ((file: DiskFile) => unknown)[] = [
      (file) => file.sync(),
      (file) => file.syncNow(),
    ];
    for (const sync of failing) {
      const disk = fresh();
      // Nobody can sync a pipe.
      expect(Bun.spawnSync(["mkfifo", `${disk.root}/pipe`]).exitCode).toBe(0);
      const pipe = disk.open("pipe", "read-write");
      const failure = await Promise.try(sync, pipe).catch((thrown: unknown) => thrown);
      expect(failure).toMatchObject({ kind: "sync-failed", path: "pipe" });
      expect(() => disk.create("a")).toThrow("pipe");
      pipe.close();
    }
  });

  testUnless(lackingProc())(
    "deleted files end off the loop when their maps are garbage, and their bytes are read until then",
    async () => {
      const disk = fresh();
      const names = Array.from({ length: 20 }, (_, number) => `table-${number}`);
      for (const name of names) {
        const file = disk.create(name);
        file.append(utf8(name));
        file.close();
      }
      const countHeld = () =>
        fs.readdirSync("/proc/self/fd").filter((name) => {
          const path = linkOf(`/proc/self/fd/${name}`);
          return path?.startsWith(`${disk.root}/table-`) && path.endsWith(" (deleted)");
        }).length;
      const read = async () => {
        const maps = names.map((name) => disk.map(name));
        await Promise.all(names.map((name) => disk.unlinkSoon(name)));
        expect(disk.list("")).toEqual([]);
        Bun.gc(true);
        await Bun.sleep(1);
        expect(countHeld()).toBe(names.length);
        // The array is emptied, because one stale reference to it on the stack would keep all maps.
        return names.map(() => String(Buffer.from(maps.shift()!)));
      };
      expect(await read()).toEqual(names);
      // The collector takes what it finds on the stack for a reference, and may spare one or two.
      const sparedMax = names.length / 4;
      for (let look = 0; look < 1000 && countHeld() > sparedMax; look++) {
        Bun.gc(true);
        await Bun.sleep(10);
      }
      expect(countHeld()).toBeLessThanOrEqual(sparedMax);
    },
  );

  test.each([
    { liveMib: 1000, deletedMib: 300, freeGib: 100, isForced: true },
    { liveMib: 2000, deletedMib: 300, freeGib: 100, isForced: false },
    { liveMib: 10, deletedMib: 200, freeGib: 100, isForced: false },
    { liveMib: 2000, deletedMib: 200, freeGib: 1, isForced: true },
  ])("deleted files force a collection when their space matters: %j", async (sizes) => {
    const { root } = fresh();
    const maps = new FileMaps();
    const mapped = (name: string, mib: number) => {
      fs.writeFileSync(`${root}/${name}`, "");
      fs.truncateSync(`${root}/${name}`, mib * 2 ** 20);
      return maps.map(`${root}/${name}`);
    };
    const views = [mapped("live", sizes.liveMib), mapped("deleted", sizes.deletedMib)];
    maps.noteFree(sizes.freeGib * 2 ** 30);
    using collect = spyOn(Bun, "gc");
    maps.expectUnlink(`${root}/deleted`);
    await new Promise(setImmediate);
    expect([collect.mock.calls.length > 0, views.length]).toEqual([sizes.isForced, 2]);
  });

  test.each([
    ["virtiofs", { bsize: 1 << 20, frsize: 4096 }],
    ["a runtime that reports no frsize", { bsize: 4096 }],
  ])("space() has the right unit on %s", (_, sizes) => {
    using _statfs = spyOn(fs, "statfsSync").mockReturnValue({
      ...sizes,
      blocks: 10,
      bavail: 2,
    } as never);
    expect(fresh().space()).toEqual({ freeBytes: 8192, totalBytes: 40_960 });
  });

  test("no descriptors left is `too-many-files`, and it recovers", () => {
    const script = `
      import { BunDisk } from ${JSON.stringify(`${import.meta.dir}/../../src/bun/disk/disk.ts`)};
      const disk = new BunDisk(${JSON.stringify(fresh().root)});
      const files = []; let kind = "none";
      try { for (let i = 0; i < 200; i++) files.push(disk.create("f" + i)); } catch (thrown) { kind = thrown.kind; }
      for (const file of files) file.close();
      disk.create("again").close();
      console.log(kind, disk.list("").length === files.length + 1);`;
    const command = ["sh", "-c", 'ulimit -n 100; exec "$0" -e "$1"', process.execPath, script];
    const { stdout, stderr } = Bun.spawnSync(command);
    expect(stdout.toString() + stderr.toString()).toBe("too-many-files true\n");
  });
});

/** Of a descriptor that may have been closed meanwhile. */
function linkOf(path: string): string {
  try {
    return fs.readlinkSync(path);
  } catch {
    return "";
  }
}

/** A laptop has a large disk that is nearly full, a file manager that leaves files behind, and the syncs of macOS. */
// Needs real time.
import { expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import * as os from "node:os";
import { join } from "node:path";
import { syncCalls } from "../../src/bun/disk/durable-sync.ts";
import { DirectoryPlace } from "../../src/backup/places/directory-place.ts";
import { planCluster } from "../../src/cli/cluster/cluster-plan.ts";
import { configFrom } from "../../src/cli/console/setting-options.ts";
import { start } from "../../src/cli/dev/start.ts";
import { freePort } from "../harness/free-port.ts";
import { hutch, NodeProcess, withDirectory, withNode } from "../harness/node-process.ts";
import { ROOT } from "../harness/pages.ts";
import { until } from "../harness/until.ts";

const put = async (url: string): Promise<number> =>
  (await fetch(`${url}/v1/kv/demo/hello`, { method: "PUT", body: "world" })).status;

test.each([
  [45_000, 204],
  [200, 507],
])("hutch/dev with %d MB free of 1 TB answers a PUT with %d", async (bavail, status) => {
  const space = { frsize: 1e6, blocks: 1e6, bavail };
  using _statfs = spyOn(fs, "statfsSync").mockReturnValue(space as never);
  await using node = await start();
  expect(await put(node.url)).toBe(status);
});

const LAPTOP_DISK = `
  import { BunDisk } from ${JSON.stringify(join(ROOT, "src/bun/disk/disk.ts"))};
  BunDisk.prototype.space = () => ({ freeBytes: 45e9, totalBytes: 1e12 });`;

test.each([
  ["hutch", 204],
  ["hutch cluster", 204],
  ["hutch cluster --disk-reserve 50GiB", 507],
  ["hutch serve", 507],
])("the node of `%s` with 45 GB free of 1 TB answers a PUT with %d", (line, status) =>
  withDirectory(async (dataDir) => {
    const [, ...words] = line.split(" ");
    const ports = { basePort: `${freePort()}`, peerBasePort: `${freePort()}` };
    const { args, listen, peer, url } = planCluster(
      { nodes: "1", racks: "1", dataDir, ...ports },
      {},
    )[0]!;
    fs.writeFileSync(join(dataDir, "disk.ts"), LAPTOP_DISK);
    const program = [process.execPath, "--preload=./disk.ts", join(ROOT, "src/cli/main.ts")];
    const own = words[0] === "cluster" ? [...args, ...words.slice(1)] : words;
    await using node = Bun.spawn([...program, ...own], {
      cwd: dataDir,
      env: { HUTCH_LISTEN: listen, HUTCH_PEER: peer, HUTCH_LOG_LEVEL: "error" },
      stdio: ["ignore", "ignore", "inherit"],
    });
    const isReady = () =>
      fetch(`${url}/readyz`).then(
        ({ ok }) => ok,
        () => node.exitCode !== null,
      );
    await until("the node is ready or has ended", isReady);
    expect(await put(url)).toBe(status);
  }),
);

/** Leaves what the Finder does: a file in each folder and, as on a USB stick, one beside each entry. */
function browse(folder: string): void {
  fs.mkdirSync(folder, { recursive: true });
  for (const entry of fs.readdirSync(folder, { withFileTypes: true })) {
    if (entry.isDirectory()) browse(join(folder, entry.name));
    if (!entry.name.startsWith(".")) fs.writeFileSync(join(folder, `._${entry.name}`), "Finder");
  }
  fs.writeFileSync(join(folder, ".DS_Store"), "Finder");
}

test("the snapshot commands and a start ignore the Finder's files in every folder", () =>
  withNode(async (node, dataDir) => {
    const directory = join(dataDir, "..");
    for (const name of ["backup", "archive", "fetched"]) fs.mkdirSync(join(directory, name));
    await put(node.url);
    for (const line of [
      "take monday",
      "ls",
      "take tuesday --to archive",
      "verify archive",
      "fetch tuesday --from archive --node n1 --data-dir fetched",
      "rm monday --yes",
      "save backup",
      "verify backup",
      "restore backup --yes",
    ]) {
      browse(directory);
      const environment = { HUTCH_URL: node.url };
      const result = await hutch(["snapshot", ...line.split(" ")], { directory, environment });
      expect({ line, ...result }).toMatchObject({ exitCode: 0 });
      expect(result.stdout + result.stderr).not.toMatch(/DS_Store|\._/);
    }
    const fetched = await NodeProcess.start(join(directory, "fetched"));
    await using _process = fetched.child;
    expect(await (await fetch(fetched.key("demo", "hello"))).text()).toBe("world");
  }));

test("a directory backup syncs with the calls of the platform, and fails with them", () =>
  withDirectory(async (directory) => {
    const place = new DirectoryPlace(directory);
    const sink = await place.create("keys");
    const write = () => place.write("manifest", new Uint8Array(1));
    const refuse = (_: number, done: (failure: Error) => void) => done(new Error("not flushed"));
    for (const [call, work] of [
      ["fsync", write],
      ["fdatasync", write],
      ["fdatasync", () => sink.sync()],
    ] as const) {
      using _sync = spyOn(syncCalls, call).mockImplementation(refuse);
      await expect(work()).rejects.toThrow("not flushed");
    }
    const unsupported = Object.assign(new Error("a network share"), { code: "ENOTSUP" });
    using _share = spyOn(syncCalls, "fdatasync").mockImplementation((_, done) => done(unsupported));
    await expect(write()).resolves.toBeUndefined();
    await sink.close();
  }));

test("a user without a home directory has a configuration", () => {
  using homedir = spyOn(os, "homedir").mockImplementation(() => {
    throw new Error("ENOENT: no such file or directory, uv_os_homedir");
  });
  expect(configFrom({ dataDir: "/data" }).config.dataDir).toBe("/data");
  expect(homedir).toHaveBeenCalled();
});

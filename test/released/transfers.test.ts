/** Backups, imports and deletions during an upgrade from the previous release, with both programs. */
// Needs real time.
import { expect } from "bun:test";
import { LARGE, Site, type Store, expectExit, large } from "../backup/fixture.ts";
import { untilAllUp } from "../harness/cluster-eyes.ts";
import { hutch, withCluster } from "../harness/node-process.ts";
import { ROOT } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { checkOut, lackingHistory } from "./program.ts";
import { PREVIOUS_RELEASE as RELEASE } from "./releases.ts";

const OLD = 2;
const BUCKETS = { plain: LARGE, lww: { conflicts: "lww", n: 2 }, strong: { strong: true } };
const NAMES = Object.keys(BUCKETS);

const contentsOf = (store: Store) => Promise.all(NAMES.map((name) => store.contents(name)));

async function fill(store: Store): Promise<void> {
  for (const [name, properties] of Object.entries(BUCKETS)) {
    await store.setBucket(name, properties);
    await store.fill(name, 12, { ttl: 3600 });
    if (name !== "lww") await store.patch(`${name}/k-counter`, { increment: 5 });
    await store.put(`${name}/stays`, "v");
  }
  // A scan sends digests from its second page on.
  await store.fill("plain", 40, { prefix: "k-long", bytes: 12_000 });
  await store.put("plain/k-large", large("saved"));
}

/** Saves, deletes, restores, exports and imports with the program of `checkout`. */
async function moveKeys(site: Site, store: Store, checkout: string, label: string): Promise<void> {
  const options = { checkout, environment: { XDG_STATE_HOME: site.stateHome } };
  const run = async (...args: string[]) =>
    expectExit(await hutch([...args, "--url", store.url], options), 0);
  const saved = await contentsOf(store);
  await run("snapshot", "save", site.path(label));
  await Promise.all(NAMES.map((name) => run("delete", name, "--prefix", "k", "--yes")));
  for (const name of NAMES) expect(await store.bodies(name), label).toEqual({ stays: "v" });
  await run("snapshot", "restore", site.path(label), "--undelete", "--yes");
  expect(await contentsOf(store), label).toEqual(saved);
  await run("export", "lww", site.path(`${label}.ndjson`));
  await run("import", label, site.path(`${label}.ndjson`));
  expect(await store.contents(label), label).toEqual(await store.contents("lww"));
}

async function rollBack(place: string, newer: Store, older: Store): Promise<void> {
  const saved = await contentsOf(older);
  for (const name of NAMES) {
    await older.fill(name, 24);
    if (name !== "lww") await older.patch(`${name}/k-counter`, { increment: 1 });
    await older.delete(`${name}/stays`);
  }
  await newer.restore(place, ["--exact"]);
  expect(await contentsOf(older)).toEqual(saved);
}

testUnless(lackingHistory(RELEASE))(
  "keys are saved, deleted, restored and imported beside a node of the previous release, and by its commands",
  async () => {
    await using site = new Site();
    const released = await checkOut(RELEASE, site.path("released"));
    let program = released;
    await withCluster(
      3,
      async (cluster) => {
        await untilAllUp(cluster);
        const [newer, older] = [site.storeAt(cluster.url(0)), site.storeAt(cluster.url(OLD))];
        await fill(older);
        await moveKeys(site, newer, ROOT, "new-node");
        await moveKeys(site, older, ROOT, "old-node");
        await rollBack(site.path("new-node"), newer, older);

        await cluster.kill(OLD, "SIGTERM");
        program = ROOT;
        await cluster.restart(OLD);
        await untilAllUp(cluster);
        await moveKeys(site, newer, released, "old-command");
      },
      { args: ["--partitions", "16"], checkoutOf: (index) => (index === OLD ? program : ROOT) },
    );
  },
);

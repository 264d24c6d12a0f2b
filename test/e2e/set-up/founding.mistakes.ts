/** Mistakes by which a node founds a second cluster, or none. */
import { expect } from "bun:test";
import { renameSync } from "node:fs";
import { freePort } from "../../harness/free-port.ts";
import { lackingLoopbackAddresses } from "../../harness/skips.ts";
import { advised, diagnosis, settingsIn } from "./doctor.ts";
import type { Machine } from "./machine.ts";
import type { Mistake } from "./mistake.ts";
import { type Site, seedsOf } from "./site.ts";

/** n1 has started alone and was joined. It then restarts without its directory, and exits. */
async function withoutItsDirectory(site: Site) {
  const machines = site.machines(3);
  const [n1, ...others] = machines as [Machine, ...Machine[]];
  await n1.start();
  await Promise.all(others.map((other) => other.start({ seeds: n1.peer })));
  await site.settled(machines);
  await site.write(n1);
  await n1.stop();
  const volume = n1.moveDataAway();
  const message = await n1.launch().logged(/cluster of one/);
  expect(await n1.process.exited).toBe(78);
  return { machines, n1, volume, message };
}

export const MISTAKES: readonly Mistake[] = [
  {
    title: "the first node starts without its volume, which is then mounted",
    async run(site) {
      const { machines, n1, volume, message } = await withoutItsDirectory(site);
      expect(message).toContain("Start this node with that member's data directory");
      n1.moveDataAway();
      renameSync(volume, n1.dataDir);
      await n1.start();
      await site.expectOneCluster(machines);
    },
  },
  {
    title: "the first node starts without its volume, which is lost",
    async run(site) {
      const { machines, n1, message } = await withoutItsDirectory(site);
      expect(message).toContain("move this directory away");
      n1.moveDataAway();
      await n1.start(settingsIn(advised(message, "--seeds")));
      await site.expectOneCluster(machines);
    },
  },
  {
    title: "each node lists itself first",
    async run(site) {
      const machines = site.machines(3);
      const listOf = (own: Machine) => seedsOf([own, ...machines.filter((each) => each !== own)]);
      await Promise.all(machines.map((each) => each.start({ seeds: listOf(each) })));
      for (const machine of machines) await site.write(machine, 3);
      await site.expectOneCluster(machines);
    },
  },
  {
    title: "each node lists only the others",
    async run(site) {
      const machines = site.machines(3);
      for (const own of machines)
        own.launch({ seeds: seedsOf(machines.filter((each) => each !== own)) });
      for (const machine of machines)
        await machine.logged(/give all nodes one list of seeds, in the same order/);
      // `install.sh` goes on to the next machine after these words.
      expect(await (await fetch(`${machines[0]!.url}/readyz`)).text()).toContain(
        "waits for its seeds",
      );
      const seeds = String(machines[0]!.settings.seeds);
      await Promise.all(machines.map((each) => each.restart({ seeds })));
      await site.expectOneCluster(machines);
    },
  },
  {
    title: "each machine advertises localhost",
    whyNot: lackingLoopbackAddresses(),
    async run(site) {
      const port = freePort();
      const machines = [2, 3, 4].map((host, at) =>
        site.machine(`n${at + 1}`, { peer: `127.0.0.${host}:${port}` }),
      );
      const seeds = seedsOf(machines);
      for (const machine of machines) machine.launch({ seeds, advertise: `localhost:${port}` });
      await machines[0]!.logged(/set advertise on each node to the address at which the other/);
      for (const machine of machines)
        expect(await machine.log()).not.toContain("such as localhost");
      await Promise.all(machines.map((each) => each.restart({ advertise: each.settings.peer })));
      await site.expectOneCluster(machines);
    },
  },
  {
    title: "a single node with a wildcard address gets a second",
    whyNot: lackingLoopbackAddresses(),
    async run(site) {
      // As on two machines, the wildcard leads n2 to itself.
      const port = freePort();
      const peer = `127.0.0.2:${port}`;
      const n1 = await site.machine("n1", { peer, advertise: `0.0.0.0:${port}` }).start();
      await site.write(n1);
      const n2 = site.machine("n2", { peer: `127.0.0.1:${port}` }).launch({ seeds: peer });
      const { stdout } = await diagnosis(n2, "problem node-", /reach n1 .*`--advertise HOST:PORT`/);
      expect(stdout).not.toMatch(/replace|remove|force/);
      await n1.restart({ advertise: peer });
      await site.expectOneCluster([n1, n2]);
    },
  },
];

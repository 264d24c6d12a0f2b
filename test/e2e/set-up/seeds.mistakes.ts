/** Seeds that belong to another cluster, and a member without seeds. */
import { expect } from "bun:test";
import { cpSync, renameSync } from "node:fs";
import { advised, diagnosis, expectNothingFound, settingsIn, succeeds } from "./doctor.ts";
import type { Machine, Settings } from "./machine.ts";
import type { Mistake } from "./mistake.ts";
import { seedsOf } from "./site.ts";

async function joinWithKeys(machine: Machine, remedy: string, settings: Settings = {}) {
  const command = (start: string) =>
    advised(remedy, start).map((word) => word.replace("DIRECTORY", `saved-${machine.name}`));
  await succeeds(machine, command("hutch snapshot save"));
  await machine.stop();
  machine.moveDataAway();
  await machine.start(settings);
  await succeeds(machine, [...command("hutch snapshot restore"), "--yes"]);
}

export const MISTAKES: readonly Mistake[] = [
  {
    title: "three nodes have each run alone, and then get common seeds",
    async run(site) {
      const machines = site.machines(3);
      await Promise.all(machines.map((machine) => machine.start()));
      for (const machine of machines) await site.write(machine);
      await Promise.all(machines.map((machine) => machine.restart({ seeds: seedsOf(machines) })));
      const [first, ...others] = machines;
      for (const machine of others) {
        // It names the seeds that were up at that time.
        expect(await machine.process.until("how to join it")).toContain("the seeds 127.0.0.1:");
        expect(await machine.logged(/seed_of_another_cluster/)).toContain("hutch snapshot save");
        const { text, exitCode } = await diagnosis(machine, "problem foreign-seed");
        expect([text, exitCode]).toEqual([expect.stringContaining(first!.peer), 1]);
        await joinWithKeys(machine, text);
      }
      await site.expectOneCluster(machines);
      await expectNothingFound(first!);
    },
  },
  {
    title: "two machines start from an image of a single node",
    async run(site) {
      const machines = site.machines(2);
      const [n1, n2] = machines;
      // The node reaches itself at this seed, which is no copy.
      await site.write(await n1!.start({ seeds: n1!.peer.replace("127.0.0.1", "localhost") }));
      await expectNothingFound(n1!);
      await n1!.stop();
      cpSync(n1!.dataDir, n2!.dataDir, { recursive: true });
      await Promise.all(machines.map((machine) => machine.start({ seeds: seedsOf(machines) })));
      for (const machine of machines) await site.write(machine);
      await diagnosis(n1!, "problem foreign-seed");
      await joinWithKeys(n2!, (await diagnosis(n2!, "problem foreign-seed")).text);
      await site.expectOneCluster(machines);
      await expectNothingFound(n1!);
    },
  },
  {
    title: "both seeds start without their volumes",
    async run(site) {
      const machines = site.machines(3);
      const seeds = machines.slice(0, 2);
      await Promise.all(machines.map((machine) => machine.start({ seeds: seedsOf(seeds) })));
      await site.settled(machines);
      await site.write(machines[2]!);
      await Promise.all(seeds.map((machine) => machine.stop()));
      const volumes = seeds.map((machine) => machine.moveDataAway());
      await Promise.all(seeds.map((machine) => machine.start()));
      await site.write(seeds[0]!);
      const { text, exitCode } = await diagnosis(seeds[0]!, "problem former-cluster");
      expect(exitCode).toBe(1);
      await succeeds(seeds[0]!, advised(text, "hutch snapshot save"));
      for (const [at, machine] of seeds.entries()) {
        await machine.stop();
        machine.moveDataAway();
        renameSync(volumes[at]!, machine.dataDir);
      }
      await Promise.all(seeds.map((machine) => machine.start()));
      await site.settled(machines);
      await succeeds(seeds[0]!, [...advised(text, "hutch snapshot restore"), "--yes"]);
      await site.expectOneCluster(machines);
    },
  },
  {
    title: "a working cluster lists a seed of another one, and a silent one",
    async run(site) {
      const [n1, n2] = await site.cluster(2);
      const [stranger, silent] = [site.machine("n3"), site.machine("n4")];
      await site.write(n1!);
      await site.write(await stranger.start());
      await n2!.restart({ seeds: seedsOf([n1!, n2!, stranger, silent]) });
      await site.settled([n1!, n2!]);
      const { text, exitCode, stdout } = await diagnosis(n1!, "note foreign-seed");
      expect([text, exitCode]).toEqual([expect.stringContaining(`at ${stranger.peer},`), 0]);
      expect(stdout).not.toContain(silent.peer);
      await joinWithKeys(stranger, text, settingsIn(advised(text, "--seeds")));
      await site.expectOneCluster([n1!, n2!, stranger]);
      await expectNothingFound(n1!);
    },
  },
  {
    title: "the first node of a grown cluster has no seeds",
    async run(site) {
      const [n1, n2] = site.machines(2);
      await site.write(await n1!.start());
      await expectNothingFound(n1!);
      await n2!.start({ seeds: n1!.peer });
      await site.settled([n1!, n2!]);
      const { text, exitCode } = await diagnosis(n2!, "note seeds-missing", /seeds of n1\./);
      expect(exitCode).toBe(0);
      await n1!.restart(settingsIn(advised(text, "--seeds")));
      await site.expectOneCluster([n1!, n2!]);
      await expectNothingFound(n2!);
    },
  },
];

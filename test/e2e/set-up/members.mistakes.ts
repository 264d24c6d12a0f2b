/** Two members of one name, and a loss that leaves no majority. */
import { expect } from "bun:test";
import { advised, diagnosis, expectNothingFound, settingsIn, succeeds } from "./doctor.ts";
import type { Machine } from "./machine.ts";
import type { Mistake } from "./mistake.ts";
import type { Site } from "./site.ts";

/** n2 has restarted without its name. */
async function withNamesakes(site: Site) {
  const machines = await site.cluster(3);
  await site.write(machines[0]!);
  await machines[1]!.restart({ "node-id": undefined });
  const { text, exitCode } = await diagnosis(machines[2]!, "problem name-shared");
  expect(exitCode).toBe(1);
  return { machines, text };
}

/** All nodes but n1 are lost. Returns the remedy, which warns before it names force. */
async function withOneLeft(site: Site, count: number) {
  const [n1, ...lost] = await site.cluster(count);
  // A write at ALL is on n1 too.
  await succeeds(n1!, ["buckets", "set", "demo", "--consistency", "ALL"]);
  await site.write(n1!);
  await Promise.all(lost.map((machine) => machine.stop("SIGKILL")));
  const { text } = await diagnosis(n1!, "problem node-down", /--force/);
  expect(text).toMatch(/network partition.*--force/);
  return { n1: n1!, text };
}

function successor(site: Site, remedy: string): Machine {
  return site.machine("successor", settingsIn(advised(remedy, "hutch serve")));
}

export const MISTAKES: readonly Mistake[] = [
  {
    title: "a node restarts without its name",
    async run(site) {
      const { machines, text } = await withNamesakes(site);
      expect(text).toContain(`Restart the node at ${machines[1]!.peer} `);
      await machines[1]!.restart(settingsIn(advised(text, "--node-id")));
      await site.expectOneCluster(machines);
      await expectNothingFound(machines[0]!);
    },
  },
  {
    title: "one of two nodes with one name dies",
    async run(site) {
      const { machines } = await withNamesakes(site);
      const [n1, n2, n3] = machines;
      await n2!.stop("SIGKILL");
      const { text } = await diagnosis(n3!, "problem node-down");
      const id = settingsIn(advised(text, "hutch serve"))["replace"];
      const ids = new RegExp(
        `${id} \\(down, at ${n2!.peer}\\), [0-9a-f]{16} \\(up, at ${n1!.peer}`,
      );
      expect((await n3!.hutch(["remove", "n1", "--force", "--yes"])).stderr).toMatch(ids);
      const byName = site.machine("n4", { seeds: n3!.peer, replace: "n1" }).launch();
      expect(await byName.process.exited).not.toBe(0);
      expect(await byName.log()).toMatch(ids);
      await site.expectOneCluster([n1!, n3!, await successor(site, text).start()]);
    },
  },
  {
    title: "one of two nodes is lost",
    async run(site) {
      const { n1, text } = await withOneLeft(site, 2);
      expect((await n1.hutch(["remove", "n2", "--yes"])).stderr).toMatch(/partition.*--force/s);
      await succeeds(n1, [...advised(text, "hutch remove"), "--yes"]);
      await site.write(n1);
      await site.expectOneCluster([n1, await successor(site, text).start()]);
    },
  },
  {
    title: "two of three nodes are lost",
    async run(site) {
      const { n1 } = await withOneLeft(site, 3);
      const { text } = await diagnosis(n1, "problem node-down", /n2 and n3 are down/);
      for (const name of ["n2", "n3"])
        await succeeds(n1, [...advised(text, "hutch remove").with(1, name), "--yes"]);
      await site.expectOneCluster([n1, await successor(site, text).start()]);
    },
  },
  {
    title: "the replacement of one of two nodes is started first",
    async run(site) {
      const { n1, text } = await withOneLeft(site, 2);
      const waiting = successor(site, text).launch({ replace: "n2" });
      const reason = await waiting.logged(/join_waits.*network partition.*--force/);
      await succeeds(n1, [...advised(reason, "hutch replace"), "--yes"]);
      await site.expectOneCluster([n1, await waiting.ready()]);
    },
  },
];

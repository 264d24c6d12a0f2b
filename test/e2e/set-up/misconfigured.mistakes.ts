/** Members that run with a wrong network or a wrong setting. */
import { expect } from "bun:test";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { advised, diagnosis, expectNothingFound, settingsIn, succeeds } from "./doctor.ts";
import type { Machine, Settings } from "./machine.ts";
import type { Mistake } from "./mistake.ts";
import { type Site, seedsOf } from "./site.ts";
import { tcpOnly } from "./tcp-only.ts";

async function expectCause(machine: Machine, cause: RegExp) {
  const { text, exitCode } = await diagnosis(machine, "problem node-down", cause);
  expect(text).not.toMatch(/replace|remove|force/);
  expect(exitCode).toBe(1);
}

/** n3 restarts with the wrong settings, and both sides name the cause. */
async function refusedMember(site: Site, right: Settings, wrong: Settings, cause: RegExp) {
  const machines = await site.cluster(3, right);
  const [n1, , n3] = machines;
  await site.write(n1!);
  await n3!.stop();
  n3!.launch(wrong);
  await expectCause(n1!, cause);
  await expectCause(n3!, cause);
  await site.write(n1!);
  await n3!.restart(right);
  await site.expectOneCluster(machines);
}

async function keyFile(site: Site, name: string) {
  const file = join(site.directory, name);
  await succeeds(site.machine(name), ["keys", "new", "--file", file]);
  return { "cluster-key-file": file };
}

async function putStrong({ url }: Machine) {
  return (await fetch(`${url}/v1/kv/locks/a`, { method: "PUT", body: "x" })).status;
}

export const MISTAKES: readonly Mistake[] = [
  {
    title: "only TCP is open on the peer port",
    async run(site) {
      const machines = site.machines(3);
      const firewalls = machines.map(({ peer }) => tcpOnly(peer));
      try {
        for (const [at, { address }] of firewalls.entries())
          machines[at]!.settings["advertise"] = address;
        for (const machine of machines) machine.launch({ seeds: seedsOf(machines) });
        await expectCause(machines[0]!, /Let UDP through/);
        for (const firewall of firewalls) firewall.openUdp();
        await site.expectOneCluster(machines);
      } finally {
        await site.close();
        for (const firewall of firewalls) firewall.close();
      }
    },
  },
  {
    title: "one node has another cluster key",
    async run(site) {
      const [right, wrong] = [await keyFile(site, "right"), await keyFile(site, "wrong")];
      await refusedMember(site, right, wrong, /same keys in `cluster-key-file`/);
    },
  },
  {
    title: "one node uses a new cluster key before the others have it",
    async run(site) {
      const right = await keyFile(site, "right");
      const machines = await site.cluster(3, right);
      const [n1, n2, n3] = machines;
      await site.write(n1!);
      const [shared, file] = [right["cluster-key-file"], join(site.directory, "early")];
      copyFileSync(shared, file);
      const { stdout } = await n3!.hutch(["keys", "install", "--file", file]);
      const name = stdout.trim().split(" ").at(-1)!;
      await succeeds(n3!, ["keys", "use", name, "--file", file]);
      await n3!.stop();
      n3!.launch({ "cluster-key-file": file });
      await expectCause(
        n1!,
        new RegExp(`cluster key ${name}, which is not installed on n(?!.*UDP)`),
      );
      copyFileSync(file, shared);
      for (const machine of [n1!, n2!]) machine.process.signal("SIGHUP");
      await site.expectOneCluster(machines);
    },
  },
  {
    title: "one node has no cluster key",
    async run(site) {
      const wrong = { "cluster-key-file": undefined };
      await refusedMember(site, await keyFile(site, "right"), wrong, /`cluster-key-file`/);
    },
  },
  {
    title: "one node has another name of the cluster, which has a key",
    async run(site) {
      const right = { ...(await keyFile(site, "right")), cluster: "shop" };
      await refusedMember(site, right, { cluster: "shpo" }, /`cluster`/);
    },
  },
  {
    title: "one node has another name of the cluster, and its gossip arrives",
    async run(site) {
      const machines = await site.cluster(3, { cluster: "shop" });
      const [n1, , n3] = machines;
      await site.write(n1!);
      await n3!.stop();
      n3!.launch({ cluster: "shpo" });
      const { stdout } = await diagnosis(
        n1!,
        "problem node-unreachable",
        /name of the cluster differs on n3/,
      );
      expect(stdout).not.toMatch(/replace|remove|force/);
      await n3!.restart({ cluster: "shop" });
      await site.expectOneCluster(machines);
    },
  },
  {
    title: "one node has other settings",
    async run(site) {
      const machines = await site.cluster(3);
      const [n1, n2, n3] = machines;
      await site.write(n1!);
      await n2!.restart({ "memory-limit": "900MiB", "cache-bytes": "64MiB", fsync: "always" });
      await n3!.restart({ "cache-bytes": "0", "key-bytes-max": "64" });
      await site.settled(machines);
      const { stdout, exitCode } = await diagnosis(n1!, "note setting-differs");
      expect(exitCode).toBe(0);
      expect(stdout).toContain("cache-bytes: n1 and n2 (above 0) versus n3 (0)");
      expect(stdout).toContain("key-bytes-max: n1 and n2 (256) versus n3 (64)");
      expect(stdout).not.toMatch(/memory-limit|fsync/);
      await n3!.restart({ "cache-bytes": undefined, "key-bytes-max": undefined });
      await site.expectOneCluster(machines);
      await expectNothingFound(n1!);
    },
  },
  {
    title: "nodes run with fsync=os beside a strong bucket",
    async run(site) {
      const machines = await site.cluster(3);
      const [n1, n2, n3] = machines;
      await site.write(n1!);
      await succeeds(n1!, ["buckets", "set", "locks", "--strong", "true"]);
      await n3!.restart({ fsync: "os" });
      await site.settled(machines);
      expect((await diagnosis(n1!, "note setting-differs", /n3 \(os\)/)).exitCode).toBe(0);
      const refusal = await n2!.hutch(["health", "--can-stop"]);
      expect(refusal).toMatchObject({ exitCode: 69, stderr: expect.stringMatching(/restart n3/) });

      await n2!.restart({ fsync: "os" });
      await site.settled(machines);
      const { text } = await diagnosis(n1!, "problem strong-votes-missing", /restart n2 and n3/);
      expect(await putStrong(n1!)).toBeGreaterThanOrEqual(503);
      for (const machine of [n2!, n3!]) {
        await succeeds(n1!, ["health", "--can-stop", "--node", machine.name]);
        await machine.restart(settingsIn(advised(text, "--fsync")));
        await site.settled(machines);
      }
      await site.expectOneCluster(machines);
      expect(await putStrong(n1!)).toBe(204);
      await expectNothingFound(n1!);
    },
  },
];

/** Mistakes with certificates and keys, and settings that were meant for another node. */
import { expect } from "bun:test";
import { appendFileSync, existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeAuthority } from "../../../src/cli/cluster/certificates.ts";
import { testTls } from "../../support/test-certificates.ts";
import { advised, diagnosis, expectNothingFound, settingsIn, succeeds } from "./doctor.ts";
import type { Machine, Settings } from "./machine.ts";
import type { Mistake } from "./mistake.ts";
import { type Site, seedsOf } from "./site.ts";

const NO_TLS = { "peer-cert": undefined, "peer-key": undefined, "peer-ca": undefined };
const SAME_TLS = /All nodes need `peer-cert`, `peer-key` and `peer-ca`, or none/;

/** Writes the files, over any earlier ones of this node. */
function peerTls(site: Site, name: string, options?: Parameters<typeof testTls>[1]): Settings {
  const files = Object.entries(testTls(name, options)).map(([part, pem]) => {
    const file = join(site.directory, `${name}.${part}.pem`);
    writeFileSync(file, pem, { mode: 0o600 });
    return [`peer-${part}`, file];
  });
  return Object.fromEntries(files);
}

/** n3 of a cluster with a key and peer TLS restarts with the wrong settings. */
async function withWrongTls(site: Site, heading: string, wrong: () => Settings) {
  const key = { "cluster-key-file": join(site.directory, "cluster.keys") };
  const machines = site.machines(3, key);
  const [n1, , n3] = machines as [Machine, Machine, Machine];
  await succeeds(n1, ["keys", "new", "--file", key["cluster-key-file"]]);
  const seeds = seedsOf(machines);
  await Promise.all(machines.map((each) => each.start({ seeds, ...peerTls(site, each.name) })));
  await site.settled(machines);
  await site.write(n1);
  await n3.stop();
  n3.launch(wrong());
  const { text } = await diagnosis(n1, heading, /TLS handshake with n3/);
  expect(text).toMatch(SAME_TLS);
  expect(text).not.toMatch(/replace|remove|force/);
  await diagnosis(n3, heading, SAME_TLS);
  await n3.restart({ ...key, ...peerTls(site, "n3") });
  await site.expectOneCluster(machines);
}

export const MISTAKES: readonly Mistake[] = [
  {
    title: "one node has neither the cluster key nor peer TLS",
    run: (site) =>
      withWrongTls(site, "problem node-down", () => ({ ...NO_TLS, "cluster-key-file": undefined })),
  },
  {
    title: "one node has a certificate of another authority",
    run: (site) =>
      withWrongTls(site, "problem node-unreachable", () =>
        peerTls(site, "n3", { authority: makeAuthority("another", Date.now()) }),
      ),
  },
  {
    title: "a running node reloads a certificate of an authority that no node trusts",
    async run(site) {
      const machines = site.machines(2);
      const [n1, n2] = machines as [Machine, Machine];
      const seeds = seedsOf(machines);
      await Promise.all(machines.map((each) => each.start({ seeds, ...peerTls(site, each.name) })));
      await site.settled(machines);
      await site.write(n1);
      const authority = makeAuthority("another", Date.now());
      peerTls(site, "n2", { authority });
      void n2.stop("SIGHUP");
      await diagnosis(n2, "note peer-authority-missing", /On n2.*into `peer-ca` on every node/);
      for (const machine of machines) {
        appendFileSync(String(machine.settings["peer-ca"]), authority.certificatePem);
        void machine.stop("SIGHUP");
      }
      await n1.logged(/peer_certificate_loaded/);
      await n2.restart();
      await site.expectOneCluster(machines);
      await expectNothingFound(n1);
    },
  },
  {
    title: "a node has copied advertise from its only seed",
    async run(site) {
      const [n1, n2] = site.machines(2) as [Machine, Machine];
      const copied = { seeds: n1.peer, advertise: n1.peer };
      await site.write(await n1.start(copied));
      await expectNothingFound(n1);
      await site.write(await n2.start(copied));
      const { text } = await diagnosis(n2, "problem foreign-seed", /First set `advertise` of n2/);
      await succeeds(n2, advised(text, "hutch snapshot save"));
      await n2.stop();
      n2.moveDataAway();
      await n2.start({ advertise: n2.settings["peer"] });
      await site.settled([n1, n2]);
      await succeeds(n2, [...advised(text, "hutch snapshot restore"), "--yes"]);
      await site.expectOneCluster([n1, n2]);
    },
  },
  {
    title: "a node that has run alone gets a client port as its seed",
    async run(site) {
      const [n1, n2] = (await Promise.all(site.machines(2).map((each) => each.start()))) as [
        Machine,
        Machine,
      ];
      await n2.restart({ seeds: String(n1.settings.listen) });
      expect(await n2.process.until("refuse it")).toContain("this node is a cluster of one");
      await diagnosis(n2, "note seed-refuses", /the `peer` address of a node, not its `listen`/);
      // `seeds.mistakes.ts` follows the remedy of this finding.
      await n2.restart({ seeds: n1.peer });
      await diagnosis(n2, "problem foreign-seed");
    },
  },
  {
    title: "a replacement has no seeds",
    async run(site) {
      const [n1, n2, n3] = (await site.cluster(3)) as [Machine, Machine, Machine];
      await site.write(n1);
      await n3.stop("SIGKILL");
      const n4 = site.machine("n4", { replace: "n3" });
      for (const seeds of [undefined, n4.peer]) {
        await n4.launch({ seeds }).logged(/pass --seeds with the peer address of a member/);
        expect([await n4.process.exited, existsSync(n4.dataDir)]).toEqual([78, false]);
      }
      await n4.start({ seeds: n1.peer });
      await site.settled([n1, n2, n4]);
      await n4.restart({ seeds: undefined });
      await site.expectOneCluster([n1, n2, n4]);
    },
  },
  {
    title: "a former replacement loses its data, and still has --replace",
    async run(site) {
      const [n1, n2, n3] = (await site.cluster(3)) as [Machine, Machine, Machine];
      await site.write(n1);
      await n3.stop("SIGKILL");
      const n4 = await site.machine("n4").start({ seeds: n1.peer, replace: "n3" });
      await site.settled([n1, n2, n4]);
      await n4.stop();
      n4.moveDataAway();
      const refusal = await n4.launch().logged(/no member is called "n3"/);
      expect(await n4.process.exited).toBe(78);
      await n4.start(settingsIn(advised(refusal, "--replace")));
      await site.expectOneCluster([n1, n2, n4]);
    },
  },
  {
    title: "a replacement names a member that is up",
    async run(site) {
      const [n1, n2, n3] = (await site.cluster(3)) as [Machine, Machine, Machine];
      await site.write(n1);
      await n3.stop("SIGKILL");
      const n4 = site.machine("n4").launch({ seeds: n1.peer, replace: "n2" });
      await n4.logged(/warn.*if --replace names the wrong member, stop this node/);
      await diagnosis(n1, "note replacement-waits", /n2 by n4.*start it with the right name/);
      await n4.restart({ replace: "n3" });
      await site.expectOneCluster([n1, n2, n4]);
      await expectNothingFound(n1);
    },
  },
  {
    title: "a new node has another's advertise-client, and other partitions",
    async run(site) {
      const [n1, n2] = (await site.cluster(2)) as [Machine, Machine];
      await site.write(n1);
      const copied = { "advertise-client": String(n2.settings.listen), partitions: "64" };
      const n3 = await site.machine("n3", copied).start({ seeds: n1.peer });
      await n3.logged(/partitions_differ_from_cluster.*partitions = 16/);
      await diagnosis(n1, "note client-address-shared", /n2 and n3.*remove the setting/);
      await n3.restart({ "advertise-client": undefined, partitions: "16" });
      await site.expectOneCluster([n1, n2, n3]);
      expect(await n3.log()).not.toContain("partitions_differ");
      await expectNothingFound(n1);
    },
  },
  {
    title: "one node lacks its data centre, and restarts with another weight",
    async run(site) {
      const machines = site.machines(3, { dc: "fra" });
      const [n1, , n3] = machines as [Machine, Machine, Machine];
      n3.settings["dc"] = undefined;
      await Promise.all(machines.map((each) => each.start({ seeds: seedsOf(machines) })));
      await site.settled(machines);
      await site.write(n1);
      const { text } = await diagnosis(n1, "note dc-doubtful");
      const follow = async (advice: string) => {
        await succeeds(n1, advised(advice, "hutch layout stage"));
        await succeeds(n1, [...advised(advice, "hutch layout apply"), "--yes"]);
        await site.settled(machines);
      };
      await follow(text);
      await n3.restart({ dc: "fra", weight: "2" });
      await site.settled(machines);
      await follow(await n3.logged(/weight_differs_from_layout/));
      await n3.restart();
      await site.expectOneCluster(machines);
      expect(await n3.log()).not.toContain("differs_from_layout");
      await expectNothingFound(n1);
    },
  },
  {
    title: "the nodes have joins=stage, and nobody applies a join",
    async run(site) {
      const n1 = await site.machine("n1", { joins: "stage" }).start();
      await site.write(n1);
      const n2 = site.machine("n2").launch({ seeds: n1.peer, joins: "stage" });
      const { text } = await diagnosis(n1, "note join-staged", /join of n2/);
      await succeeds(n1, advised(text, "hutch layout"));
      await succeeds(n1, [...advised(text, "hutch layout apply"), "--yes"]);
      await site.expectOneCluster([n1, n2]);
      expect((await n1.hutch(["doctor"])).stdout).not.toContain("join-staged");
    },
  },
];

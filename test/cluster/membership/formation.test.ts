/** Which nodes found a cluster, by what they are told of each other and what their machines make of it. */
import { describe, expect, test } from "bun:test";
import { hex } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { Stages } from "../../../src/base/concurrency/stages.ts";
import { settle as tell } from "../../../src/base/concurrency/waiter.ts";
import { Formation } from "../../../src/cluster/membership/formation.ts";
import type { FormedCluster } from "../../../src/cluster/membership/join-messages.ts";
import { PeerClient } from "../../../src/cluster/peers/peer-client.ts";
import { PeerServer } from "../../../src/cluster/peers/peer-server.ts";
import { SealedTransport } from "../../../src/cluster/peers/sealed/sealed-transport.ts";
import { quietLogger } from "../../ports/bun-peers.ts";
import { ManualClock } from "../../harness/fakes/manual-clock.ts";
import { MemoryNetwork } from "../../support/fakes/memory-transport.ts";
import { helloOf, settle } from "../../support/peer-pair.ts";
import { sealParts } from "../../support/sealed-pair.ts";

const A = "10.0.0.1:7101";
const B = "10.0.0.2:7101";
const C = "10.0.0.3:7101";
const NO_CLUSTER = new Uint8Array(16);

interface World {
  /** Where the nodes are, by number. */
  readonly nodes: readonly string[];
  readonly seeds: readonly string[];
  /** Numbers by name; `localhost` is known. A function answers as it likes, each time anew. */
  readonly names?: Readonly<Record<string, readonly string[] | ((from: string) => string[])>>;
  /** How a node is known to others where that is not its number. */
  readonly advertised?: Readonly<Record<string, string>>;
  readonly isSealed?: boolean;
}

/** The clusters that nodes which start together are of after ten seconds, each as a list of its nodes; a node that waits is of none. */
async function clustersOf({ nodes, seeds, names = {}, advertised = {}, isSealed }: World) {
  const clock = new ManualClock();
  const network = new MemoryNetwork(clock);
  network.locate = (from, to) => {
    const port = to.slice(to.lastIndexOf(":"));
    if (/^(localhost|127\.0\.\d\.1):/.test(to)) return [to.replace(/^localhost/, "127.0.0.1")];
    const known = names[to.slice(0, -port.length)];
    const hosts = typeof known === "function" ? known(from) : known;
    return hosts?.map((host) => host + port) ?? [to];
  };
  const clusters: Record<string, string[]> = {};
  const logged: string[] = [];
  for (const [index, address] of nodes.entries()) {
    const id = hex(new Uint8Array(8).fill(index + 1));
    const name = `n${index + 1}`;
    const plain = network.transportAt(address);
    const peerAddress = advertised[address] ?? address;
    const sealing = { ...sealParts(clock), addresses: [peerAddress, address, "127.0.1.1:7101"] };
    const transport = isSealed === true ? new SealedTransport(plain, sealing) : plain;
    const zone = { dc: "dc1", rack: "rack1", host: name };
    const self = { id, name, zone, weight: 1, peerAddress };
    let formed: FormedCluster | undefined;
    const hello = () => ({ ...helloOf(id), clusterId: formed?.clusterId ?? NO_CLUSTER });
    const logger = {
      ...quietLogger,
      info: (event: string, fields = {}) =>
        void logged.push(`${name} ${event} ${JSON.stringify(fields)}`),
    };
    const random = new Prng(name);
    const options = {
      transport,
      clock,
      random,
      logger,
      hello,
      stages: new Stages(clock, queueMicrotask),
    };
    const [clusterId, clusterSecret] = [new Uint8Array(16).fill(index + 1), new Uint8Array(16)];
    const config = { self, seeds, replaces: "", n: 3 };
    const directory = { identity: { clusterId, clusterSecret, q: 16 } };
    const peers = new PeerClient({ ...options, addressOf: () => undefined });
    const formation = new Formation(config as never, directory as never, peers);
    const handler = {
      handle: (request, sender, _budgetMs, waiter) =>
        tell(waiter, formation.answer(request, sender)),
    };
    void new PeerServer({ ...options, handler });
    void formation.find().then((found) => {
      formed = found;
      formation.formed({ identity: found, view: { state: found.layouts } } as never);
      (clusters[hex(found.clusterId)] ??= []).push(name);
    });
  }
  for (let ms = 0; ms < 10_000; ms += 50) {
    await settle();
    clock.advance(50);
  }
  return { clusters: Object.values(clusters).map((each) => each.sort().join(" ")), logged };
}

const NAMES = { a: ["10.0.0.1"], b: ["10.0.0.2"], c: ["10.0.0.3"] };

describe("nodes with the same seeds become one cluster", () => {
  const three = { nodes: [A, B, C], names: NAMES };
  const cases: Record<string, World> = {
    "by number": { ...three, seeds: [A, B, C] },
    "by name": { ...three, seeds: ["a:7101", "b:7101", "c:7101"] },
    "by name, known by name": {
      ...three,
      seeds: ["a:7101", "b:7101", "c:7101"],
      advertised: { [A]: "a:7101", [B]: "b:7101", [C]: "c:7101" },
    },
    "by number, known by name": {
      ...three,
      seeds: [A, B],
      advertised: { [A]: "a:7101", [B]: "b:7101", [C]: "c:7101" },
    },
    "where each machine has a loopback address for its own name": {
      ...three,
      seeds: ["a:7101", "b:7101"],
      names: {
        a: (from) => [from === A ? "127.0.1.1" : "10.0.0.1"],
        b: (from) => [from === B ? "127.0.1.1" : "10.0.0.2"],
      },
    },
    "where a seed is named twice": { ...three, seeds: [A, "b:7101", "a:7101", B, A] },
  };
  for (const [title, world] of Object.entries(cases))
    for (const isSealed of [false, true])
      test(`${title}${isSealed ? ", with a cluster key" : ""}`, async () => {
        expect((await clustersOf({ ...world, isSealed })).clusters).toEqual(["n1 n2 n3"]);
      });

  test.each(["127.0.0.1:7101", "localhost:7101", "a:7101"])(
    "%s, alone, as its own seed",
    async (seed) => {
      const names = { a: ["127.0.0.1"] };
      const { clusters } = await clustersOf({ nodes: ["127.0.0.1:7101"], seeds: [seed], names });
      expect(clusters).toEqual(["n1"]);
    },
  );
});

describe("a seed that is each node itself founds nothing", () => {
  test("`localhost` on two machines", async () => {
    for (const seeds of [["localhost:7101"], ["localhost:7101", B], ["127.0.0.1:7101", B, C]]) {
      const { clusters, logged } = await clustersOf({ nodes: [A, B, C], seeds });
      expect(clusters).toEqual([]);
      expect(logged[0]).toContain("give the first seed as others reach it, such as 10.0.0.1:7101");
    }
  });

  test("the name of a service that has an address for each node", async () => {
    let turn = 0;
    const all = ["10.0.0.1", "10.0.0.2", "10.0.0.3"];
    const service = () => [...all.slice(++turn % 3), ...all.slice(0, turn % 3)];
    const { clusters } = await clustersOf({
      nodes: [A, B, C],
      seeds: ["hutch:7101"],
      names: { hutch: service },
    });
    expect(clusters).toEqual([]);
  });
});

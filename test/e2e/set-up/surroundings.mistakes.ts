/** Mistakes around a sound cluster: the addresses of its clients, and the variables of its machines. */
import { expect } from "bun:test";
import { connectBeside } from "../../../src/cli/console/connect.ts";
import { HutchClient, text } from "../../../src/client/index.ts";
import { until } from "../../harness/until.ts";
import type { Machine } from "./machine.ts";
import type { Mistake } from "./mistake.ts";
import { type Site, seedsOf } from "./site.ts";

function application(site: Site, machines: readonly Machine[], options = {}) {
  const [warnings, answered]: string[][] = [[], []];
  const platform = {
    warn: (line: string) => void warnings!.push(line),
    send: (url: string, init) => fetch(url, init).finally(() => answered!.push(url)),
  };
  const client = new HutchClient({ urls: machines.map(({ url }) => url), platform, ...options });
  const write = async (prefix: string, count: number) => {
    for (let at = 0; at < count; at++) {
      const key = `${prefix}${at}`;
      await client.bucket("demo", { codec: text() }).put(key, key);
      site.acknowledged(key);
    }
  };
  return {
    warnings: warnings!,
    answered: answered!,
    write,
    read: () => client.bucket("demo").get("absent"),
  };
}

/** As with `listen = 0.0.0.0:7001`, the address that the cluster reports for n1 leads to the client's own machine. */
async function clusterBesideDevelopmentNode(site: Site) {
  const development = await site.machine("development", { "node-id": "n1" }).start();
  const machines = site.machines(3);
  machines[0]!.settings["advertise-client"] = development.settings.listen;
  await Promise.all(machines.map((machine) => machine.start({ seeds: seedsOf(machines) })));
  await site.settled(machines);
  return { development, machines };
}

const KUBERNETES = Object.fromEntries(
  Object.entries({ HUTCH: 7001, HUTCH_REDIS: 6379, HUTCH_PEER: 7101 }).flatMap(([name, port]) => [
    [`${name}_SERVICE_HOST`, "10.96.0.7"],
    [`${name}_SERVICE_PORT`, `${port}`],
    [`${name}_PORT`, `tcp://10.96.0.7:${port}`],
    [`${name}_PORT_${port}_TCP`, `tcp://10.96.0.7:${port}`],
  ]),
);

export const MISTAKES: readonly Mistake[] = [
  {
    title: "a member's address leads to a development node with the same name",
    async run(site) {
      const { development, machines } = await clusterBesideDevelopmentNode(site);
      const { answered, warnings, read, write } = application(site, machines.slice(1));
      await read();
      await until("the address is probed", () => answered.includes(`${development.url}/healthz`));
      await write("application", 30);
      expect((await development.hutch(["list", "demo"])).stdout).toBe("");
      expect(warnings).toEqual([]);
      // The commands that visit a member, such as `top` and `leave`, do not take the stranger for it either.
      const options = { url: machines[1]!.url };
      const visit = async ({ settings }: Machine) =>
        (await connectBeside(options, String(settings.listen))).nodeName();
      await expect(visit(development)).rejects.toThrow("belongs to another cluster");
      expect(await visit(machines[0]!)).toBe("n1");
      await site.expectOneCluster(machines);
    },
  },
  {
    title: "a client and a doctor have the addresses of two clusters",
    async run(site) {
      const [machines, other] = await Promise.all([site.cluster(2), site.machine("other").start()]);
      const mixed = [...machines, other];
      for (const routing of ["owner", "any"]) {
        const { warnings, read } = application(site, mixed, { routing });
        await read();
        await until("the client warns", () => warnings.length > 0);
        expect(warnings).toEqual([expect.stringContaining(`${other.url} is in cluster`)]);
        await expect(read()).rejects.toMatchObject({ code: "bad-config" });
      }
      const urlOf = (listed: readonly Machine[]) => ["--url", listed.map(({ url }) => url).join()];
      for (const command of [
        ["put", "demo/k", "v"],
        ["list", "demo"],
        ["bench", "--bucket", "demo"],
      ]) {
        const { exitCode, stderr } = await other.hutch([...command, ...urlOf(mixed)]);
        expect([exitCode, stderr]).toEqual([78, expect.stringContaining("it is not linked")]);
      }
      const nodes = await other.hutch(["nodes", ...urlOf(mixed)]);
      expect([nodes.exitCode, nodes.stderr]).toEqual([
        0,
        expect.stringContaining("different clusters"),
      ]);
      const [doctor, env] = await Promise.all([
        other.hutch(["doctor", "--json", ...urlOf(mixed)]),
        other.hutch(["env", ...urlOf(mixed)]),
      ]);
      expect([env.exitCode, env.stderr]).toEqual([
        0,
        expect.stringContaining("different clusters"),
      ]);
      const [{ code, message, remedy }] = JSON.parse(doctor.stdout).findings;
      expect([doctor.exitCode, code]).toEqual([1, "addresses-differ"]);
      expect(doctor.stderr).not.toContain("different clusters");
      expect(remedy).toStartWith("List the addresses of only one cluster");
      const [, stranger] = [...message.matchAll(/(\S+) is in cluster/g)].map(([, url]) => url);
      const mended = mixed.filter(({ url }) => url !== stranger);
      // A silent address is no second cluster.
      await other.stop();
      for (const listed of [mended, mixed])
        expect((await other.hutch(["doctor", ...urlOf(listed)])).stdout).not.toContain(
          "addresses-differ",
        );
      const { warnings, write } = application(site, mended);
      await write("application", 10);
      expect(warnings).toEqual([]);
      await site.expectOneCluster(machines);
    },
  },
  {
    title: "the variables of Kubernetes Services and of an application, and a misspelt one",
    async run(site) {
      const machine = site.machine("n1");
      machine.environment = { ...KUBERNETES, HUTCH_BUCKET: "links", HUTCH_FSINC: "always" };
      expect(await machine.launch().process.exited).toBe(78);
      const refusal = await machine.logged(/did you mean/);
      const [, wrong, right] = /(\w+): unknown variable; did you mean (\w+)\?/.exec(refusal)!;
      const { [wrong!]: value, ...others } = machine.environment;
      machine.environment = { ...others, [right!]: value! };
      await site.write(await machine.start());
      await site.expectOneCluster([machine]);
    },
  },
];

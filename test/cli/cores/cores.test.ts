import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { planCores } from "../../../src/cli/cores/core-plan.ts";
import { chooseCores, labelled, requireSharedPorts } from "../../../src/cli/cores/cores.ts";
import { coreFolder, coresIn, loneFolder } from "../../../src/cli/serve/core-folders.ts";
import { commonNames } from "../../../src/cli/serve/neighbour.ts";
import { loadConfig } from "../../../src/config/load-config.ts";

function planned(flags: Readonly<Record<string, string>>, cores = [1, 2, 3]) {
  const loaded = loadConfig({ flags, environment: {} });
  return planCores({ options: flags, loaded, dataDir: "data", cores, memoryBytes: 3000 });
}

const flagOf = (args: readonly string[], flag: string): string | undefined =>
  args.includes(flag) ? args[args.indexOf(flag) + 1] : undefined;

describe("planCores()", () => {
  test("names, ports and folders follow from the machine's; all share its address, its name and its memory", () => {
    const plans = planned({ nodeId: "a", weight: "2" });
    expect(plans.map(({ id, listen, peer, dataDir }) => [id, listen, peer, dataDir])).toEqual([
      ["a", "127.0.0.1:7002", "127.0.0.1:7101", "data/core1"],
      ["a-2", "127.0.0.1:7003", "127.0.0.1:7102", "data/core2"],
      ["a-3", "127.0.0.1:7004", "127.0.0.1:7103", "data/core3"],
    ]);
    for (const { args } of plans) {
      expect(flagOf(args, "--shared")).toBe("127.0.0.1:7001");
      expect(flagOf(args, "--host")).toBe("a");
      expect(flagOf(args, "--memory-limit")).toBe("1000");
      expect(flagOf(args, "--seeds")).toBe("127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103");
      expect(flagOf(args, "--weight")).toBe("2");
    }
  });

  test("seeds and host stay as they are given; what others are told, and whom a node replaces, is numbered", () => {
    const [, second] = planned({
      host: "rack7-3",
      seeds: "10.0.0.1:7101",
      advertise: "10.0.0.2:9101",
      advertiseClient: "kv.example:443",
      replace: "old",
    });
    const flags = ["--host", "--seeds", "--advertise", "--advertise-client", "--replace"];
    expect(flags.map((flag) => flagOf(second!.args, flag))).toEqual([
      "rack7-3",
      "10.0.0.1:7101",
      "10.0.0.2:9102",
      "kv.example:445",
      "old-2",
    ]);
  });

  test("ports that would meet, or that there are not, are refused with what is wanted", () => {
    for (const flags of [
      { peer: "127.0.0.1:7003" },
      { peer: "0.0.0.0:6999", insecureBindPublic: "true" },
      { listen: "127.0.0.1:65534" },
    ])
      expect(() => planned(flags)).toThrow("set listen and peer further apart");
  });
});

describe("data of several nodes in one directory", () => {
  let directory = "";
  beforeEach(() => void (directory = mkdtempSync(join(tmpdir(), "hutch-cores-"))));
  afterEach(() => rmSync(directory, { recursive: true }));

  function fill(...folders: readonly string[]): void {
    for (const folder of folders) {
      mkdirSync(join(directory, folder), { recursive: true });
      writeFileSync(join(directory, folder, "LOCK"), "");
    }
  }

  test("a lone node finds its own, as a lone node or as the first of several; among others it does not start", () => {
    expect(loneFolder(directory)).toBe(directory);
    fill("core1");
    expect(loneFolder(directory)).toBe(join(directory, "core1"));
    fill("core3");
    expect(() => loneFolder(directory)).toThrow("it has the data of 2; start with --cores 2");
  });

  test("the data of a lone node stay where they are when others come", () => {
    fill(".");
    expect(coreFolder(directory, 1)).toBe(directory);
    fill("core2");
    expect(coresIn(directory)).toEqual([1, 2]);
    expect(existsSync(join(directory, "core1"))).toBe(false);
  });

  test("nodes with data run, and new ones up to the number that is wanted; fewer are refused, but not by auto", () => {
    expect(chooseCores(directory, 3, [])).toEqual([1, 2, 3]);
    expect(chooseCores(directory, 4, [1, 3])).toEqual([1, 2, 3, 4]);
    expect(chooseCores(directory, 2, [1, 3])).toEqual([1, 3]);
    expect(() => chooseCores(directory, 1, [1, 3])).toThrow("Cannot start one node");
    const many = Array.from({ length: 64 }, (_, index) => index + 1);
    expect(chooseCores(directory, 0, many)).toEqual(many);
  });
});

test("machines that share the name of a host are told, and nodes of one machine are not", () => {
  const memberAt = (peerAddress: string, host: string) => {
    const zone = { dc: "dc1", rack: "rack1", host };
    return { id: peerAddress, name: peerAddress, zone, weight: 1, peerAddress };
  };
  const own = [memberAt("10.0.0.1:7101", "a"), memberAt("10.0.0.1:7102", "a")];
  expect(commonNames([...own, memberAt("10.0.0.2:7101", "b")])).toEqual([]);
  const others = [memberAt("10.0.0.2:7101", "host1"), memberAt("10.0.0.3:7101", "host1")];
  expect(commonNames([...own, ...others])).toEqual(["host1: 10.0.0.2, 10.0.0.3"]);
});

test("each line of the common log says whose it is, and one of JSON stays one", () => {
  expect(JSON.parse(labelled('{"event":"serving"}', "n1-2"))).toEqual({
    nodeId: "n1-2",
    event: "serving",
  });
  expect(labelled("hutch: Cannot start", "n1-2")).toBe("n1-2 | hutch: Cannot start");
});

test("--cores is refused outside Linux", () => {
  expect(() => requireSharedPorts("linux")).not.toThrow();
  expect(() => requireSharedPorts("darwin")).toThrow('Cannot use --cores on "darwin"');
});

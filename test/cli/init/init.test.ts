/** `hutch init` on the file system: what it refuses, what it keeps, and what a node makes of its files. */
import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readConfigFile } from "../../../src/cli/console/config-file.ts";
import { configFrom } from "../../../src/cli/console/setting-options.ts";
import type { Options } from "../../../src/cli/console/option-values.ts";
import { withSecretPaths } from "../../../src/cli/console/secret-paths.ts";
import { init } from "../../../src/cli/init/init.ts";
import { loadConfig } from "../../../src/config/load-config.ts";
import { clientAddressOf } from "../../../src/node-config.ts";

const machines = "a=10.0.0.1,b=10.0.0.2,c=10.0.0.3";
let parent = "";

beforeEach(() => void (parent = fs.mkdtempSync(join(tmpdir(), "hutch-init-"))));
afterEach(() => fs.rmSync(parent, { recursive: true }));

const at = (path = ""): string => join(parent, "my deploy", path);
const configOf = (name: string) => configFrom({ config: at(`${name}/hutch.toml`) }).config;

/** Returns what the command has printed. */
function run(options: Options): string {
  let printed = "";
  const spies = [process.stdout, process.stderr].map((stream) =>
    spyOn(stream, "write").mockImplementation((text) => (printed += String(text)) !== ""),
  );
  try {
    init(at(), options);
  } finally {
    for (const spy of spies) spy.mockRestore();
  }
  return printed;
}

function files(): Record<string, string> {
  const paths = [...new Bun.Glob("**").scanSync({ cwd: at(), dot: true })].toSorted();
  return Object.fromEntries(paths.map((path) => [path, fs.readFileSync(at(path), "utf8")]));
}

function changedBy(options: Options): string[] {
  const before = files();
  run(options);
  const after = files();
  return Object.keys(before).filter((path) => before[path] !== after[path]);
}

const many = Array.from({ length: 65 }, (_, index) => `m${index}=10.0.1.${index}`).join();

test.each([
  ["", "NAME=ADDRESS"],
  ["10.0.0.1", "NAME=ADDRESS"],
  ["a=10.0.0.1,", "NAME=ADDRESS"],
  ["a=10.0.0.1 b=10.0.0.2", "separated by commas"],
  ["my a=10.0.0.1", "want a name"],
  ["../a=10.0.0.1", "want a name"],
  ["A=10.0.0.1", "lower-case"],
  ["operator=10.0.0.1", "operator's folder"],
  ["a=my host", "want an IPv4 address"],
  ["a=10.0.0.256", "want an IPv4 address"],
  ["a=10.0.1", "want an IPv4 address"],
  ["a=fe80::1%eth0", "without a zone"],
  ["a=fe80::1", "link-local"],
  ["a=10.0.0.1:7001", "without a port"],
  ["a=[fd00::1]:7001", "without a port"],
  ["a=0.0.0.0", "not one machine"],
  ["a=0::0", "not one machine"],
  ["a=10.0.0.1,a=10.0.0.2", "same name"],
  ["a=fd00::1,b=[FD00:0::1]", "same address"],
  ["a=b,b=c", "both certificates"],
  ["a=127.0.0.1,b=10.0.0.2", "loopback"],
  ["a=fd00::1,b=10.0.0.2", "IPv6 addresses for all"],
  [many, "at most 64"],
])("bad --machines %# is refused, and nothing is written", (text, words) => {
  expect(() => run({ machines: text })).toThrow(words);
  expect(fs.readdirSync(parent)).toEqual([]);
});

test.each([
  [{}, "Cannot find a cluster"],
  [{ renew: true }, "Cannot find a cluster"],
  [{ machines, expectNodes: "2" }, "--expect-nodes"],
  [{ machines, port: "443" }, "from 1024"],
  [{ machines, port: "7101" }, "to differ"],
])("the options %j are refused, and nothing is written", (options, words) => {
  expect(() => run(options)).toThrow(words);
  expect(fs.readdirSync(parent)).toEqual([]);
});

test.each([
  ["10.0.0.1", "10.0.0.1:7001"],
  [" DB-1.example.org ", "db-1.example.org:7001"],
  ["[fd00:0::a:1]", "[fd00::a:1]:7001"],
  ["1:2:3:4:5:6:7:8", "[1:2:3:4:5:6:7:8]:7001"],
])("a node at %s tells clients the address that its certificate has", (address, told) => {
  run({ machines: `a=${address}` });
  const config = configOf("a");
  expect(clientAddressOf(config)).toBe(told);
  const certificate = new X509Certificate(fs.readFileSync(config.tlsCert));
  const host = told.replace(/:7001$|[[\]]/g, "");
  expect(host.endsWith(".org") ? certificate.checkHost(host) : certificate.checkIP(host)).toBe(
    host,
  );
});

test("advertise-client and a specific listen address take precedence over advertise", () => {
  const told = (flags: object): string => {
    const all = { insecureBindPublic: true, advertise: "db:7101", ...flags };
    return clientAddressOf(loadConfig({ flags: all, environment: {} }).config);
  };
  expect(told({ listen: "0.0.0.0:80" })).toBe("db:80");
  expect(told({ listen: "0.0.0.0:80", advertiseClient: "lb:443" })).toBe("lb:443");
  expect(told({ listen: "10.0.0.1:80" })).toBe("10.0.0.1:80");
});

test.each([
  ["25", 256],
  ["26", 512],
  ["100", 1024],
])("%s expected nodes get %d partitions", (expectNodes, partitions) => {
  run({ machines, expectNodes });
  expect(configOf("c").partitions).toBe(partitions);
});

test("secrets are private, are not printed, and go only where they are needed", () => {
  const printed = run({ machines });
  const all = files();
  for (const path of Object.keys(all).filter((path) => path !== "operator/ca.pem"))
    expect([path, fs.statSync(at(path)).mode & 0o777]).toEqual([path, 0o600]);
  const holders = (path: string): string[] =>
    Object.keys(all).filter((other) => other !== path && all[other]!.includes(all[path]!.trim()));
  expect(holders("operator/ca-key.pem")).toEqual([]);
  expect(holders("operator/operator.token")).toEqual(["operator/operator.env"]);
  expect(holders("operator/backup.token")).toEqual(["a/backup.env"]);
  expect(printed).not.toContain("hutch_");
});

test("later runs change only what they are about", () => {
  run({ machines });
  expect(changedBy({ machines })).toEqual([]);
  expect(changedBy({ renew: true })).toEqual(["a/cert.pem", "b/cert.pem", "c/cert.pem"]);
  expect(changedBy({ add: "d=10.0.0.4" })).toEqual(
    ["app.env", "cluster.json", "metrics.env", "operator.env"].map((name) => `operator/${name}`),
  );
  expect(configOf("d").seeds).toEqual(configOf("a").seeds);
  expect(changedBy({ add: "d=10.0.0.4" })).toEqual([]);
});

test("a refused later run changes nothing, and a lost secret is not created again", () => {
  run({ machines });
  fs.rmSync(at("operator/ca.pem"));
  const before = files();
  expect(() => run({ machines: "a=10.0.0.9" })).toThrow("use --add");
  expect(() => run({ add: "a=10.0.0.9" })).toThrow("same name");
  expect(() => run({ expectNodes: "100" })).toThrow("partitions 256");
  expect(() => run({ add: "d=10.0.0.4" })).toThrow("ca.pem");
  expect(files()).toEqual(before);
  fs.rmSync(at("operator/cluster.json"));
  expect(() => run({ machines })).toThrow("it has other files");
});

test("a changed original reaches the machines, but an edited copy is kept and named", () => {
  run({ machines });
  fs.writeFileSync(at("b/cluster.keys"), "edited");
  fs.appendFileSync(at("operator/cluster.keys"), "\n");
  expect(run({})).toContain("b/cluster.keys was edited and is kept, and lacks a newer change");
  const all = files();
  expect(all["a/cluster.keys"]).toBe(all["operator/cluster.keys"]!);
  expect(all["b/cluster.keys"]).toBe("edited");
});

test("relative secrets lie beside the configuration, unless the working directory has them", () => {
  run({ machines });
  fs.writeFileSync(join(parent, "tokens.json"), "");
  const { content, warnings } = withSecretPaths(readConfigFile(at("a/hutch.toml")), parent);
  expect(content).toMatchObject({ "auth-tokens": "tokens.json", "tls-key": at("a/key.pem") });
  expect(warnings).toEqual([expect.stringContaining(`using ${join(parent, "tokens.json")} from`)]);
});

/** `hutch init` on the file system: what it refuses, what it keeps, and what a node makes of its files. */
import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createToken, revokeToken } from "../../../src/cli/admin/token.ts";
import {
  certifyAuthority,
  certifyKey,
  DAY_MS,
  makeAuthority,
  makeCertificate,
} from "../../../src/cli/cluster/certificates.ts";
import { AUTHORITY_NAME, authorityIn } from "../../../src/cli/cluster/cluster-security.ts";
import { readConfigFile } from "../../../src/cli/console/config-file.ts";
import { configFrom } from "../../../src/cli/console/setting-options.ts";
import type { Options } from "../../../src/cli/console/option-values.ts";
import { withSecretPaths } from "../../../src/cli/console/secret-paths.ts";
import { init } from "../../../src/cli/init/init.ts";
import { loadConfig } from "../../../src/config/load-config.ts";
import { clientAddressOf } from "../../../src/node/node-config.ts";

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

test("the advice says where the build script is, because an installed package lacks it", () => {
  expect(run({ machines })).toContain(
    "Clone hutch's repository, and run `bun run build:executable`",
  );
  expect(run({ renew: true })).not.toContain("build:executable");
});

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
  [{ machines, redisPort: "7001" }, "port 7001 twice"],
  [{ machines, redisPort: "7101" }, "port 7101 twice"],
  [{ machines, hostNames: "kv.example.org:7001" }, "without a port"],
  [{ machines, hostNames: "b" }, "for all machines and for one"],
  [{ machines, remove: "a" }, "Cannot find a cluster"],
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
    expect([path, fs.statSync(at(path)).mode & 0o777]).toEqual([
      path,
      path === "apply.sh" ? 0o700 : 0o600,
    ]);
  const holders = (path: string): string[] =>
    Object.keys(all).filter((other) => other !== path && all[other]!.includes(all[path]!.trim()));
  expect(holders("operator/ca-key.pem")).toEqual([]);
  expect(holders("operator/operator.token")).toEqual(["operator/operator.env"]);
  expect(holders("operator/sidecar.token")).toEqual(["operator/sidecar.env"]);
  expect(holders("operator/backup.token")).toEqual(["a/backup.env"]);
  expect(printed).not.toContain("hutch_");
});

test("later runs change only what they are about", () => {
  run({ machines });
  expect(changedBy({ machines })).toEqual([]);
  expect(changedBy({ renew: true })).toEqual(["a/cert.pem", "b/cert.pem", "c/cert.pem"]);
  expect(changedBy({ add: "d=10.0.0.4" })).toEqual(
    ["app.env", "cluster.json", "machines", "metrics.env", "operator.env", "sidecar.env"].map(
      (name) => `operator/${name}`,
    ),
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

test("a folder that has only a .DS_Store counts as empty", () => {
  fs.mkdirSync(at());
  fs.writeFileSync(at(".DS_Store"), "");
  run({ machines });
  fs.mkdirSync(at("d"));
  fs.writeFileSync(at("d/.DS_Store"), "");
  run({ add: "d=10.0.0.4" });
  expect([configOf("a").nodeId, configOf("d").nodeId]).toEqual(["a", "d"]);
});

test("a changed original reaches the machines, but an edited copy is kept and named", () => {
  run({ machines });
  fs.writeFileSync(at("b/cluster.keys"), "edited");
  fs.appendFileSync(at("operator/cluster.keys"), "\n");
  expect(run({})).toContain("b/cluster.keys was edited and is kept, and lacks a newer change");
  const all = files();
  expect(all["a/cluster.keys"]).toBe(all["operator/cluster.keys"]!);
  expect(all["b/cluster.keys"]).toBe("edited");
  fs.rmSync(at("b/cluster.keys"));
  run({});
  expect(files()["b/cluster.keys"]).toBe(all["operator/cluster.keys"]!);
});

const secretsOfA = () => withSecretPaths(readConfigFile(at("a/hutch.toml")), parent);

test.each([
  ["auth-tokens", "tokens.json"],
  ["cluster-key-file", "cluster.keys"],
  ["tls-key", "key.pem"],
])(
  "%s lies beside the configuration, and is refused if only the working directory has it",
  (name, file) => {
    run({ machines });
    const [beside, other] = [at(`a/${file}`), join(parent, file)];
    fs.writeFileSync(other, "another");
    expect(secretsOfA().content[name]).toBe(beside);
    fs.rmSync(beside);
    expect(secretsOfA).toThrow(`move ${other} there, or write that absolute path`);
  },
);

const certificateOf = (path: string) => new X509Certificate(fs.readFileSync(at(path)));
const seedsOf = (name: string) => configOf(name).seeds.map(({ host }) => host);

function edit(path: string, from: string, to: string): void {
  const text = fs.readFileSync(at(path), "utf8");
  expect(text).toContain(from);
  fs.writeFileSync(at(path), text.replace(from, to));
}

test("shared names and the Redis port reach every machine, and can be taken back", () => {
  run({ machines });
  run({ hostNames: "KV.example.org, hutch", redisPort: "6379" });
  run({ add: "d=10.0.0.4" });
  for (const name of ["a", "d"]) {
    expect(configOf(name)).toMatchObject({ hostNames: "kv.example.org,hutch", redisPort: 6379 });
    expect(certificateOf(`${name}/cert.pem`).checkHost("kv.example.org")).toBeDefined();
  }
  run({ hostNames: "", redisPort: "0" });
  expect(configOf("a")).toMatchObject({ hostNames: "", redisPort: 0 });
  expect(certificateOf("a/cert.pem").checkHost("kv.example.org")).toBeUndefined();
});

/** Signs the certificate of `a` again, as an operator does who needs more names. */
function signAgain(...more: readonly string[]): void {
  const authority = authorityIn((name) => at(`operator/${name}`), Date.now());
  const names = ["a", "10.0.0.1", "localhost", "127.0.0.1", "::1", ...more];
  const { publicKey } = certificateOf("a/cert.pem");
  fs.writeFileSync(at("a/cert.pem"), certifyKey(authority, names, publicKey, Date.now()));
}

test.each([
  [{ renew: true }, "own.test, 10.1.1.1"],
  [{ hostNames: "kv.test,new.test" }, "own.test, 10.1.1.1"],
  [{ hostNames: "" }, "kv.test, own.test, 10.1.1.1"],
])("a certificate with more names is kept until %j, which prints them", (options, dropped) => {
  run({ machines, hostNames: "kv.test" });
  signAgain("kv.test", "own.test", "10.1.1.1");
  expect(changedBy({})).toEqual([]);
  expect(changedBy({ add: "d=10.0.0.4", remove: "c" })).not.toContain("a/cert.pem");
  expect(run(options)).toContain(`a/cert.pem drops ${dropped}\n`);
  expect(certificateOf("a/cert.pem").checkHost("own.test")).toBeUndefined();
});

test.each([
  ["an edit of cluster.json", { hostNames: [] }, {}],
  ["an option, in the directory of a release", { certifiedNames: undefined }, { hostNames: "" }],
])("a shared name leaves the certificates after %s", (_, fields, options) => {
  run({ machines, hostNames: "kv.test" });
  const stored = JSON.parse(files()["operator/cluster.json"]!);
  fs.writeFileSync(at("operator/cluster.json"), JSON.stringify({ ...stored, ...fields }));
  run(options);
  expect(certificateOf("a/cert.pem").checkHost("kv.test")).toBeUndefined();
  signAgain("kv.test");
  expect(changedBy({})).toEqual([]);
});

test("a renewal replaces a damaged certificate, and reports no dropped name", () => {
  run({ machines });
  fs.writeFileSync(at("a/cert.pem"), "damaged");
  expect(run({ renew: true })).not.toContain("drops");
  expect(certificateOf("a/cert.pem").checkHost("a")).toBe("a");
});

test("an edited configuration is told which lines it lacks", () => {
  run({ machines });
  fs.appendFileSync(at("a/hutch.toml"), 'slow-request = "2s"\n');
  expect(run({ redisPort: "6379" })).toContain("lacks a newer change (redis-port = 6379)");
});

test("an address that is edited in cluster.json gets a new certificate for the same key", () => {
  run({ machines });
  edit("operator/cluster.json", "b=10.0.0.2", "b=10.0.0.9");
  const changed = changedBy({});
  expect(changed.filter((path) => path.endsWith(".pem"))).toEqual(["b/cert.pem"]);
  expect(certificateOf("b/cert.pem").checkIP("10.0.0.9")).toBeDefined();
  expect(certificateOf("b/cert.pem").checkIP("10.0.0.2")).toBeUndefined();
  expect(seedsOf("a")).toContain("10.0.0.9");
});

test("a replacement takes the lost machine's place, and the backup moves with its settings", () => {
  run({ machines });
  edit("a/backup.env", "BACKUP_PLACE=/var/backups/hutch", "BACKUP_PLACE=s3://mine/hutch");
  const replace = { replace: "a", add: "e=10.0.0.1" };
  expect(run(replace)).toMatch(/moved to b[^]*files of b, c, e:\n.*apply.sh' dist\/hutch\n/);
  expect([configOf("e").replace, configOf("b").replace]).toEqual(["a", ""]);
  expect(files()["b/backup.env"]).toContain("BACKUP_PLACE=s3://mine/hutch\n");
  expect(files()["b/backup.env"]).toContain("HUTCH_URL=https://10.0.0.2:7001,");
  expect([fs.existsSync(at("a")), fs.existsSync(at("operator/removed/a/key.pem"))]).toEqual([
    false,
    true,
  ]);
  expect(changedBy(replace)).toEqual([]);
});

const S3 = ["BACKUP_PLACE=/var/backups/hutch", "BACKUP_PLACE=s3://mine/hutch"] as const;

test("an edited backup.env gets the new addresses, and keeps its place", () => {
  run({ machines });
  edit("a/backup.env", ...S3);
  const before = files()["a/backup.env"]!;
  expect(run({ replace: "c", add: "e=10.0.0.5" })).not.toMatch(/delete|move it/);
  expect(files()["a/backup.env"]).toBe(before.replace("10.0.0.3", "10.0.0.5"));
  expect(run({})).toMatch(/^machines[^]*changed no file/);
});

test("the advice for another edited file does not lose the edits", () => {
  run({ machines });
  fs.appendFileSync(at("a/hutch.toml"), 'slow-request = "2s"\n');
  expect(run({})).toContain("a/hutch.toml was edited and is kept\n");
  expect(run({ redisPort: "6379" })).toContain("and repeat your edits in the new file");
});

test("a revoked token is named and not handed out, and its successor is", () => {
  run({ machines });
  edit("a/backup.env", ...S3);
  const old = files();
  const file = at("operator/tokens.json");
  for (const id of ["backup", "app"]) revokeToken(id, { file });
  const printed = run({});
  expect(printed).toMatch(/tokens.json' lacks the token in .*backup.token/);
  expect(printed).toContain("token create --id app --role read,write");
  expect(files()["operator/app.env"]).not.toContain(old["operator/app.token"]!.trim());
  expect(files()["b/tokens.json"]).not.toContain('"backup"');

  const create = (out: string) => createToken({ id: "backup", role: "admin", file, out: at(out) });
  expect(() => create("operator/backup.token")).toThrow("delete the file if you have revoked");
  create("other.token");
  expect(run({})).toContain('Move the file of the new token "backup" to');
  fs.renameSync(at("other.token"), at("operator/backup.token"));
  expect(run({ replace: "a", add: "e=10.0.0.5" })).not.toContain("backup.token");
  expect(files()["b/backup.env"]).toContain(`HUTCH_TOKEN=${files()["operator/backup.token"]}`);
  expect(files()["b/backup.env"]).toContain(S3[1]);
});

const sidecarEntries = (): unknown[] =>
  JSON.parse(files()["b/tokens.json"]!).tokens.filter(({ id }) => id === "sidecar");
const CONFINED = [expect.objectContaining({ roles: ["read"], scopes: [{ bucket: "none" }] })];

test("the settings of a sidecar have a confined token, and stay current when they are edited", () => {
  run({ machines });
  expect(sidecarEntries()).toEqual(CONFINED);
  edit("operator/sidecar.env", "#HUTCH_METRICS", "HUTCH_METRICS");
  run({ add: "d=10.0.0.4" });
  expect(files()["operator/sidecar.env"]).toMatch(/^HUTCH_URL=.*10.0.0.4[^]*^HUTCH_METRICS/m);
});

test("in a folder without a sidecar's token, the settings say how to add one", () => {
  run({ machines });
  const [file, out] = [at("operator/tokens.json"), at("operator/sidecar.token")];
  revokeToken("sidecar", { file });
  expect(run({})).toContain("token create --id sidecar --role read --bucket none");
  fs.rmSync(out);
  expect(run({})).not.toContain("sidecar");
  expect(sidecarEntries()).toEqual([]);
  expect(files()["operator/sidecar.env"]).toMatch(/--bucket none[^]*^HUTCH_TOKEN=$/m);
  createToken({ id: "sidecar", role: "read", bucket: "none", file, out });
  expect(run({})).toMatch(/files of a, b, c:\n.*apply.sh'\n/);
  expect(sidecarEntries()).toEqual(CONFINED);
  expect(files()["operator/sidecar.env"]).toContain(files()["operator/sidecar.token"]);
});

test("--found-again makes the machines founders, until the next removal", () => {
  run({ machines });
  run({ replace: "a", add: "e=10.0.0.5" });
  expect(run({ foundAgain: true })).toContain("only if no machine has its data");
  const all = ["10.0.0.2", "10.0.0.3", "10.0.0.5"];
  expect(["b", "c", "e"].map(seedsOf)).toEqual([all, all, all]);
  expect(configOf("e").replace).toBe("");
  expect(changedBy({})).toEqual([]);
  expect(() => run({ add: "a=10.0.0.7" })).toThrow("a removed machine had it");
  run({ remove: "c" });
  expect(["b", "e"].map(seedsOf)).toEqual([["10.0.0.5"], ["10.0.0.2"]]);
});

test("a sole founder gets the later machines as seeds, also one that a removal has left", () => {
  run({ machines: "a=10.0.0.1" });
  expect(run({ add: "b=10.0.0.2" })).toContain("files of a, b:");
  expect(["a", "b"].map(seedsOf)).toEqual([["10.0.0.1", "10.0.0.2"], ["10.0.0.1"]]);
  run({ remove: "a" });
  run({ add: "c=10.0.0.3" });
  expect(["b", "c"].map(seedsOf)).toEqual([["10.0.0.3"], ["10.0.0.2"]]);
});

test("after a removal no machine is its own seed, so none can found a second cluster", () => {
  run({ machines });
  run({ add: "d=10.0.0.4" });
  expect(run({ remove: "a" })).toMatch(/leave a\n.*disable --now hutch hutch-backup.timer/);
  expect(["b", "c", "d"].map(seedsOf)).toEqual([
    ["10.0.0.3", "10.0.0.4"],
    ["10.0.0.2", "10.0.0.4"],
    ["10.0.0.2", "10.0.0.3"],
  ]);
  expect(files()["operator/app.env"]).not.toContain("10.0.0.1");
  expect(files()["d/former-nodes"]).toBe("a\n");
  expect(changedBy({ add: "e=10.0.0.5" }).filter((path) => !path.startsWith("operator/"))).toEqual(
    [],
  );
});

test.each([
  [{ remove: "x" }, "the name of a machine: b, c"],
  [{ remove: "" }, "the name of a machine"],
  [{ remove: "b,c" }, "all machines"],
  [{ add: "a=10.0.0.7" }, "a removed machine had it"],
  [{ replace: "b" }, "one lost machine and one with a new name"],
  [{ replace: "b", add: "b=10.0.0.7" }, "one lost machine and one with a new name"],
  [{ replace: "b", add: "e=10.0.0.5,f=10.0.0.6" }, "one lost machine and one with a new name"],
])("after a removal, %j is refused and changes nothing", (options, words) => {
  run({ machines });
  run({ remove: "a" });
  const before = files();
  expect(() => run(options)).toThrow(words);
  expect(files()).toEqual(before);
});

/** Dates the deployment's authority back, so that it ends in `days`. */
function endAuthorityIn(days: number): void {
  const authority = authorityIn((name) => at(`operator/${name}`), Date.now());
  const pem = certifyAuthority(authority, Date.now() + (days - 3650) * DAY_MS);
  fs.writeFileSync(at("operator/ca.pem"), pem);
}

function putAuthority(name: string): void {
  const { certificatePem, keyPem } = makeAuthority(name, Date.now());
  fs.writeFileSync(at("operator/ca.pem"), certificatePem);
  fs.writeFileSync(at("operator/ca-key.pem"), keyPem);
}

test("a certificate ends with its authority, and the run says so", () => {
  run({ machines });
  endAuthorityIn(100);
  expect(run({ renew: true })).toContain("--renew-authority renews it");
  expect(certificateOf("a/cert.pem").validTo).toBe(certificateOf("operator/ca.pem").validTo);
});

test("an expired authority issues nothing until it is renewed, and then verifies old and new", () => {
  run({ machines });
  const [oldAuthority, oldNode] = [certificateOf("operator/ca.pem"), certificateOf("a/cert.pem")];
  endAuthorityIn(-1);
  const before = files();
  for (const options of [{ renew: true }, { add: "d=10.0.0.4" }])
    expect(() => run(options)).toThrow("--renew-authority");
  expect(files()).toEqual(before);
  expect(run({ renewAuthority: true })).toContain("give every client the new");
  const [authority, node] = [certificateOf("a/ca.pem"), certificateOf("a/cert.pem")];
  expect(Date.parse(authority.validTo)).toBeGreaterThan(Date.now() + 3600 * DAY_MS);
  expect(node.serialNumber).not.toBe(oldNode.serialNumber);
  expect(files()["operator/ca.pem"]).toBe(files()["a/ca.pem"]!);
  expect(oldNode.checkIssued(authority) && oldNode.verify(authority.publicKey)).toBe(true);
  expect(node.checkIssued(oldAuthority) && node.verify(oldAuthority.publicKey)).toBe(true);
});

test("a foreign authority issues nothing", () => {
  run({ machines });
  putAuthority("Example Corporation");
  const before = files();
  for (const options of [{}, { renew: true }, { renewAuthority: true }])
    expect(() => run(options)).toThrow("did not create that authority");
  expect(files()).toEqual(before);
});

test("the authority of another deployment certifies all machines again", () => {
  run({ machines });
  putAuthority(AUTHORITY_NAME);
  run({});
  expect(certificateOf("c/cert.pem").verify(certificateOf("c/ca.pem").publicKey)).toBe(true);
});

test("certificates that the operator provides are kept, and a missing name is reported", () => {
  run({ machines: "a=10.0.0.1" });
  const own = makeAuthority("Example Corporation", Date.now());
  const { certificatePem, keyPem } = makeCertificate(own, ["a"], Date.now());
  const provided = {
    "operator/ca.pem": own.certificatePem,
    "operator/ca-key.pem": own.keyPem,
    "a/cert.pem": certificatePem,
    "a/key.pem": keyPem,
  };
  for (const [path, text] of Object.entries(provided)) fs.writeFileSync(at(path), text);
  expect(run({})).toContain("is kept, but lacks 10.0.0.1");
  expect(files()).toMatchObject(provided);
});

test("cluster.json of a later version is refused", () => {
  run({ machines });
  edit("operator/cluster.json", '"version": 2', '"version": 3');
  expect(() => run({})).toThrow("a later version of hutch");
});

test("automatic removal is off until its line is uncommented", () => {
  run({ machines: "a=10.0.0.1,b=10.0.0.2,c=10.0.0.3" });
  expect(configOf("a").removeDeadAfterMs).toBe(0);
  edit("settings.toml", "#remove-", "remove-");
  run({});
  expect(configOf("a").removeDeadAfterMs).toBe(3_600_000);
});

test("the settings for all nodes reach a replacement, and an edited copy is told what it lacks", () => {
  run({ machines });
  fs.appendFileSync(at("c/hutch.toml"), 'rack = "r2"\n');
  const text = 'slow-request = "2s" # why\nhttp2 = true\nredis-buckets = [\n"x",\n"y"]';
  fs.writeFileSync(at("settings.toml"), text);
  expect(run({})).toMatch(/c\/hutch.toml was edited.*slow-request = "2s".*or in settings.toml/);
  run({ replace: "a", add: "e=10.0.0.5" });
  for (const name of ["b", "e"])
    expect(configOf(name)).toMatchObject({ slowRequestMs: 2000, http2: true });
  expect(seedsOf("b")).toEqual(["10.0.0.3", "10.0.0.5"]);
  expect([configOf("c").rack, files()["settings.toml"]]).toEqual(["r2", text]);
  expect(files()["operator/machines"]).toEndWith("\ne 10.0.0.5 https://10.0.0.5:7001\n");
});

test.each([
  ['slow-requests = "2s"', "did you mean slow-request?"],
  ['slow-request = "soon"', "settings.toml: slow-request"],
  ['request-timeout = "5m"', "request-timeout-max"],
  ["slow-request = 2s", "line 1"],
  ['seeds = ["10.0.0.1:7101"]', "`hutch init` sets it"],
  ["redis-port = 6379", "pass --redis-port"],
  ['data-dir = "/data"', "mount the disk"],
])("the setting %s for all nodes is refused, and nothing changes", (line, words) => {
  run({ machines });
  fs.writeFileSync(at("settings.toml"), line);
  const before = files();
  expect(() => run({ add: "d=10.0.0.4" })).toThrow(words);
  expect(files()).toEqual(before);
});

import { describe, expect, test } from "bun:test";
import { HutchError } from "../../src/base/errors.ts";
import { isPathPlaceholder } from "../../src/base/machine/home.ts";
import type { Config, SettingKey } from "../../src/config.ts";
import { SETTINGS, SETTING_KEYS, settingName, showValue, variableName } from "../../src/config.ts";
import type { ConfigSources } from "../../src/config/load-config.ts";
import { loadConfig } from "../../src/config/load-config.ts";
import { openPorts } from "../../src/config/relations.ts";

function load(sources: Partial<ConfigSources> = {}) {
  return loadConfig({ flags: {}, environment: {}, ...sources });
}

function fileOf(content: Record<string, unknown>, isReadableByOthers = false) {
  return { file: { path: "hutch.toml", content, isReadableByOthers } };
}

function errorsOf(sources: Partial<ConfigSources>): string[] {
  try {
    load(sources);
  } catch (error) {
    if (!(error instanceof HutchError)) throw error;
    expect(error.code).toBe("bad-config");
    return error.message.split("\n");
  }
  throw new Error("the configuration was accepted");
}

describe("loadConfig()", () => {
  test("has a sound default for every knob", () => {
    const { config, origins, warnings } = load();
    expect(Object.keys(config).sort()).toEqual([...SETTING_KEYS].sort());
    expect(config.memtableBytes).toBe(64 * 1024 * 1024);
    expect(config.listen).toEqual({ host: "127.0.0.1", port: 7001 });
    expect(new Set(Object.values(origins))).toEqual(new Set(["default"]));
    expect(warnings).toEqual([]);
  });

  test("~ is the home folder in every path, from a variable and a file, and nowhere else", () => {
    const keys = SETTING_KEYS.filter((key) => isPathPlaceholder(SETTINGS[key].kind.placeholder));
    expect(keys).toEqual(expect.arrayContaining(["dataDir", "authTokens", "tlsCert", "peerCa"]));
    const valuesOf = (path: string) =>
      [
        { environment: Object.fromEntries(keys.map((key) => [variableName(key), path])) },
        fileOf(Object.fromEntries(keys.map((key) => [settingName(key), path]))),
      ].map((sources) => load({ ...sources, home: "/home/ann" }).config);
    for (const [path, full] of [
      ["~/a/b", "/home/ann/a/b"],
      ["~", "/home/ann"],
      ["a/~/b", "a/~/b"],
      ["~a", "~a"],
    ] as const)
      for (const config of valuesOf(path))
        expect(keys.map((key) => config[key])).toEqual(keys.map(() => full));
  });

  test("an address with a half missing is told with the whole one", () => {
    for (const [typed, meant] of [
      ["7002", "127.0.0.1:7002"],
      [":7002", "127.0.0.1:7002"],
      ["localhost", "localhost:PORT"],
      ["http://localhost:7002/", "localhost:7002"],
      ["a b", "HOST:PORT"],
    ])
      expect(errorsOf({ flags: { listen: typed } })).toEqual([
        expect.stringContaining(`--listen: "${typed}" is not an address; write ${meant}`),
      ]);
  });

  test("takes a flag over a variable over the file over the preset over the default", () => {
    const file = fileOf({ preset: "wan", "memtable-bytes": "1MiB", "gossip-interval": "3s" });
    const environment = { HUTCH_MEMTABLE_BYTES: "2MiB", HUTCH_FSYNC: "os" };
    const { config, origins } = load({ ...file, environment, flags: { memtableBytes: "3MiB" } });
    expect([config.memtableBytes, origins.memtableBytes]).toEqual([3145728, "--memtable-bytes"]);
    expect([config.fsync, origins.fsync]).toEqual(["os", "HUTCH_FSYNC"]);
    expect([config.gossipIntervalMs, origins.gossipIntervalMs]).toEqual([3000, "file hutch.toml"]);
    expect([config.hintReplayDelayMs, origins.hintReplayDelayMs]).toEqual([30_000, "preset wan"]);
    expect([config.n, origins.n]).toEqual([3, "default"]);
  });

  test("shows every error on its own line, with its path in the file", () => {
    const content = {
      "memtable-byts": "1MiB",
      "memtable-age": 5,
      n: 0,
      listen: "127.0.0.1:70000",
      peer: "127.0.0.1:0",
      fsync: "never",
    };
    const lines = errorsOf(fileOf(content));
    expect(lines).toEqual([
      "hutch.toml: memtable-byts: unknown key; did you mean memtable-bytes?",
      "hutch.toml: memtable-age: 5 is not a duration; write one such as 500ms, 10s, 5min or 3h",
      "hutch.toml: n: 0 is outside 1 to 15",
      'hutch.toml: listen: port 70000 of "127.0.0.1:70000" is outside 1 to 65535',
      'hutch.toml: peer: port 0 of "127.0.0.1:0" is outside 1 to 65535',
      'hutch.toml: fsync: "never" is not one of always, group, os',
    ]);
  });

  test("refuses two listeners on one port", () => {
    expect(errorsOf(fileOf({ peer: "127.0.0.1:7001" }))[0]).toStartWith(
      "hutch.toml: peer: 127.0.0.1:7001",
    );
  });

  test("checks a line of the file that a flag overrides", () => {
    expect(errorsOf({ ...fileOf({ n: "x" }), flags: { n: "3" } })).toEqual([
      'hutch.toml: n: "x" is not a whole number',
    ]);
  });

  test("refuses a secret in a file that others can read", () => {
    const lines = errorsOf(fileOf({ "auth-token": "s3cret" }, true));
    expect(lines.join("\n")).toContain("others can read it; chmod 600");
    expect(lines.join("\n")).not.toContain("s3cret");
    expect(errorsOf(fileOf({ "auth-token": "s3cret" })).join("\n")).not.toContain("chmod");
  });

  test("refuses a listener that others reach, naming the two settings", () => {
    for (const key of ["listen", "peer"] as const)
      for (const host of ["0.0.0.0", "[::]", "192.168.1.4", "example.com"]) {
        const [line] = errorsOf({ flags: { [key]: `${host}:7009` } });
        expect(line).toContain(key === "listen" ? "auth-tokens" : "cluster-key-file");
        expect(line).toContain("insecure-bind-public");
      }
    const open = load({ flags: { listen: "0.0.0.0:7001", insecureBindPublic: true } });
    expect(open.config.listen.host).toBe("0.0.0.0");
  });

  test("with auth-tokens listen may be reached by others, peer may not", () => {
    const authTokens = "tokens.json";
    const { config } = load({ flags: { listen: "0.0.0.0:7001", authTokens } });
    expect(openPorts(config)).toEqual([]);
    const both = { listen: "0.0.0.0:7001", peer: "192.168.1.4:7101", authTokens };
    const errors = errorsOf({ flags: both });
    expect(errors).toHaveLength(1);
    expect(errors[0]).toStartWith("--peer: ");
    expect(openPorts(load({ flags: { ...both, insecureBindPublic: true } }).config)).toEqual([
      "peer",
    ]);
  });

  test("a certificate without its key is refused, and so is the key alone", () => {
    expect(errorsOf({ flags: { tlsCert: "cert.pem" } })[0]).toContain("tls-key");
    expect(errorsOf({ flags: { tlsKey: "key.pem" } })[0]).toContain("tls-cert");
  });

  test("clients and peers cannot have one address, however it is written", () => {
    for (const listen of ["127.0.0.1:7101", "LocalHost:7101", "0.0.0.0:7101"]) {
      const flags = { listen, peer: "127.0.0.1:7101", insecureBindPublic: true };
      expect([listen, errorsOf({ flags })[0]]).toEqual([
        listen,
        expect.stringContaining("give each its own port"),
      ]);
    }
    load({ flags: { listen: "127.0.0.2:7101", peer: "127.0.0.1:7101" } });
  });

  test("a node that listens for peers everywhere has to say where they reach it", () => {
    const everywhere = { peer: "0.0.0.0:7101", insecureBindPublic: true };
    expect(errorsOf({ flags: { ...everywhere, seeds: "hutch-0.hutch:7101" } })[0]).toContain(
      "say with advertise where they reach this node",
    );
    const named = { advertise: "hutch-1.hutch:7101", advertiseClient: "hutch-1.hutch:7001" };
    const { config } = load({ flags: { ...everywhere, ...named, seeds: "hutch-0.hutch:7101" } });
    expect([config.advertise, config.seeds[0]?.host]).toEqual([
      "hutch-1.hutch:7101",
      "hutch-0.hutch",
    ]);
    expect(load({ flags: everywhere }).config.seeds).toEqual([]);
  });

  test("loopback in all its spellings needs no permission", () => {
    for (const host of ["127.0.0.1", "127.1.2.3", "localhost", "[::1]"])
      expect(load({ flags: { listen: `${host}:7009` } }).config.listen.port).toBe(7009);
  });

  test("gc-delay must be more than request-timeout-max + hint-ttl + drift-max", () => {
    const drill = { requestTimeoutMaxMs: "2s", hintTtlMs: "5s", driftMaxMs: "1s" };
    expect(errorsOf({ flags: { ...drill, gcDelayMs: "8s" } })[0]).toContain("= 8s");
    expect(load({ flags: { ...drill, gcDelayMs: "8001ms" } }).config.gcDelayMs).toBe(8001);
  });

  test.each([
    ["r", "HUTCH_R", "r", "--consistency LEVEL"],
    ["w", "HUTCH_W", "w", "--consistency LEVEL"],
    ["rejoin", "HUTCH_REJOIN", "rejoin", "catches up"],
    ["max-absence", "HUTCH_MAX_ABSENCE", "maxAbsenceMs", "catches up"],
    ["table-version", "HUTCH_TABLE_VERSION", "tableVersion", "SSTables"],
  ])("the removed setting %s is refused from every source", (name, variable, key, instead) => {
    const sources = {
      ...fileOf({ [name]: 1 }),
      environment: { [variable]: "1" },
      flags: { [key]: "1" },
    };
    const advice = `the setting ${name} no longer exists, so delete it; .*${instead}`;
    expect(errorsOf(sources)).toEqual(
      [`hutch.toml: ${name}: `, `${variable}: `, ""].map((origin) =>
        expect.stringMatching(`^${origin}${advice}`),
      ),
    );
  });

  test("takes values in every usual spelling, and an empty variable as none", () => {
    const environment = {
      HUTCH_RACK: "",
      HUTCH_LOG_LEVEL: "Warning",
      HUTCH_MEMTABLE_BYTES: "64 MB",
      HUTCH_REQUEST_TIMEOUT: "2 sec",
      HUTCH_INSECURE_BIND_PUBLIC: "No",
      HUTCH_HOST_NAMES: "KV.example.org, hutch ,",
      HUTCH_ALLOWED_ORIGINS: "https://Admin.Example:443/, http://x.example:8080",
      HUTCH_SEEDS: "LOCALHOST:7101, [::1]:7102,",
    };
    const { config, origins } = load({ environment });
    expect(config).toMatchObject({
      rack: SETTINGS.rack.default,
      logLevel: "warn",
      memtableBytes: 64 * 1024 ** 2,
      requestTimeoutMs: 2000,
      insecureBindPublic: false,
      hostNames: "kv.example.org,hutch",
      allowedOrigins: "https://admin.example,http://x.example:8080",
      seeds: [
        { host: "localhost", port: 7101 },
        { host: "::1", port: 7102 },
      ],
    });
    expect(origins.rack).toBe("default");
  });

  test("a variable is read without the quotes and the CR that are left of an .env file", () => {
    const environment = {
      HUTCH_DATA_DIR: "/srv/hutch\r",
      HUTCH_NODE_ID: '"n7"',
      HUTCH_SEEDS: "'a:7101,b:7101' ",
      HUTCH_RACK: '""',
    };
    const { config, origins } = load({ environment });
    expect(config).toMatchObject({ dataDir: "/srv/hutch", nodeId: "n7", seeds: { length: 2 } });
    expect(origins.rack).toBe("default");
  });

  test("null in a file is what was not given", () => {
    const { config, origins } = load(fileOf({ n: null, "node-id": "n7" }));
    expect([config.n, origins.n, config.nodeId]).toEqual([SETTINGS.n.default, "default", "n7"]);
  });

  test("host is a name for placement, and a user who sets it as a listen address is told so", () => {
    for (const host of ["0.0.0.0", "::", "[::]"])
      expect(errorsOf({ flags: { host } })).toEqual([expect.stringContaining("set listen to")]);
    const { config, warnings } = load({ environment: { HUTCH_HOST: "10.0.0.5" } });
    expect(config.host).toBe("10.0.0.5");
    expect(warnings).toEqual([expect.stringContaining("listen says where")]);
    expect(load({ flags: { host: "host7" } }).warnings).toEqual([]);
  });

  test("n warns that buckets decide replication", () => {
    expect(load({ flags: { n: "5" } }).warnings).toEqual([
      expect.stringContaining("--n: n does not set the replication factor"),
    ]);
    expect(load({ flags: { n: "3" } }).warnings).toEqual([]);
  });

  test("an unknown variable close to a knob is an error, any other a warning", () => {
    expect(errorsOf({ environment: { HUTCH_MEMTABLE_BYTE: "1" } })).toEqual([
      "HUTCH_MEMTABLE_BYTE: unknown variable; did you mean HUTCH_MEMTABLE_BYTES?",
    ]);
    const kubernetes = { HUTCH_PORT: "tcp://10.0.0.1:7001", HUTCH_SERVICE_HOST: "10.0.0.1" };
    expect(load({ environment: kubernetes }).warnings).toHaveLength(2);
  });

  test.each([
    ["HUTCH_SERVICE_PORT", "7001"],
    ["HUTCH_SERVICE_PORT_REDIS", "6379"],
    ["HUTCH_REDIS_PORT", "tcp://10.96.0.7:6379"],
    ["HUTCH_REDIS_PORT", "tcp://[fd00::7]:6379"],
    ["HUTCH_REDIS_PORT_6379_TCP", "tcp://10.96.0.7:6379"],
    ["HUTCH_PEER_PORT", "udp://10.96.0.7:7101"],
    ["HUTCH_PEER_NAME", "/web/hutch-peer"],
    ["HUTCH_ENV_LOG_FORMAT", "json"],
    ["HUTCH_BUCKET", "links"],
    ["HUTCH_REDIS_URL", "redis://hutch"],
    ["HUTCH_REDIS_HOST", "hutch"],
    ["HUTCH_READ_TIMEOUT", "5"],
  ])("%s=%s is not meant for a node, and changes nothing", (name, value) => {
    const { config, warnings } = load({ environment: { [name]: value } });
    expect([config, warnings]).toEqual([load({}).config, [expect.stringContaining(name)]]);
  });

  test.each([
    ["HUTCH_REDIS_PORT", "tcp://0.0.0.0:6379"],
    ["HUTCH_REDIS_PORT", "tcp://127.0.0.1:6379"],
    ["HUTCH_REDIS_PROT", "6379"],
    ["HUTCH_PEER_PORT", "7101"],
    ["HUTCH_REDIS_BUCKET", "app"],
    ["HUTCH_SOCKT", "hutch.sock"],
    ["HUTCH_HOSTS", "a"],
    ["HUTCH_TRACE_URL", "http://collector"],
    ["HUTCH_ADVERTISE_CLIENTS", "a:7001"],
    ["HUTCH_AUTH_TOKENS_FILE", "tokens.json"],
  ])("%s=%s is still a typing error", (name, value) => {
    expect(errorsOf({ environment: { [name]: value } })).toEqual([expect.stringContaining(name)]);
  });

  test("a variable that asks for authentication is refused rather than ignored", () => {
    expect(errorsOf({ environment: { HUTCH_AUTH_FILE: "tokens" } })[0]).toContain(
      "use auth-tokens",
    );
  });
});

describe("knobs", () => {
  test("have distinct names, variables and a sentence each", () => {
    expect(new Set(SETTING_KEYS.map(settingName)).size).toBe(SETTING_KEYS.length);
    expect(new Set(SETTING_KEYS.map(variableName)).size).toBe(SETTING_KEYS.length);
    for (const key of SETTING_KEYS) expect(SETTINGS[key].about).toMatch(/^[A-Z].*\.$/);
  });

  test("the names of the contract are flags", () => {
    const promised =
      "node-id listen peer data-dir seeds cluster dc rack host weight fsync memtable-bytes memtable-age wal-segment-bytes " +
      "gossip-interval hint-window hint-ttl hint-bytes-max repair-interval gc-delay scrub-interval " +
      "request-timeout request-timeout-max hint-replay-delay disk-reserve partitions replace";
    expect(SETTING_KEYS.map(settingName)).toEqual(expect.arrayContaining(promised.split(" ")));
  });

  test("every default reads back from its own text", () => {
    const { config } = load();
    const shown: Partial<Record<SettingKey, unknown>> = {};
    for (const key of SETTING_KEYS) shown[key] = showValue(key, config[key] as never);
    expect(load({ flags: shown }).config).toEqual(config satisfies Config);
  });
});

/** `--socket`: the life of the file, and the commands that reach a node through it. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { once } from "node:events";
import {
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bindSocketFile } from "../../../src/bun/socket/socket-file.ts";
import { connectBeside } from "../../../src/cli/console/connect.ts";
import { lacking, testUnless } from "../../harness/skips.ts";
import { freePort } from "../../harness/free-port.ts";
import { hutch, NodeProcess, startCommand } from "../../harness/node-process.ts";

const directory = mkdtempSync(join(tmpdir(), "hutch-socket-"));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const at = (name: string) => join(directory, name);
const modeOf = (path: string) => statSync(path).mode & 0o777;
const run = (words: string, environment = {}) =>
  hutch(words.split(" "), { directory, environment });
const ports = () => `--listen 127.0.0.1:${freePort()} --peer 127.0.0.1:${freePort()}`;
const startNode = (name: string, ...args: string[]) =>
  NodeProcess.start(at(name), { args: ["--socket", at(`${name}.sock`), ...args] });

describe("a node with a socket", () => {
  let node: NodeProcess;
  beforeAll(async () => void (node = await startNode("a")));
  afterAll(() => node.end("SIGKILL"));
  const ask = (words: string) => run(words, { HUTCH_URL: "unix:a.sock" });

  testUnless(lacking("curl"))("serves curl, and only its owner", async () => {
    const curl = ["curl", "-sf", "--unix-socket", at("a.sock"), "http://localhost/v1/kv/b/curl"];
    await Bun.$`${curl} -X PUT -d world`;
    expect(await Bun.$`${curl}`.text()).toBe("world");
    expect(modeOf(at("a.sock"))).toBe(0o600);
  });

  test.each([
    ["put b/k v", ""],
    ["get b/k", "v"],
    ["export b -", '"k"'],
    ["status", "n1"],
    ["health", "up"],
    ["maintain flush --json", '"done"'],
    ["buckets set locks --strong true", "strong"],
    ["lease locks/a -- echo held", "held"],
    ["bench --duration 200ms --keys 10 --connections 1 --json", '"unix:a.sock"'],
    ["env", `HUTCH_URL=unix:${at("a.sock")}\n`],
  ])("serves hutch %s", async (words, printed) => {
    expect(await ask(words)).toMatchObject({
      exitCode: 0,
      stdout: expect.stringContaining(printed),
    });
  });

  test("leads to ports without TLS", async () => {
    const beside = await connectBeside({ url: `unix:${at("a.sock")}` }, new URL(node.url).host);
    expect(await beside.nodeName()).toBe("n1");
  });

  test("is named in questions, and cannot be linked", async () => {
    expect((await ask("delete b --all")).stderr).toContain("At unix:a.sock: Delete all keys");
    expect((await ask(`link b --with ${node.url}`)).stderr).toContain(
      "Cannot link through a Unix socket",
    );
  });

  test("keeps its socket from a second node", async () => {
    const { stderr } = await run(`serve ${ports()} --data-dir second --socket a.sock`);
    expect(stderr).toContain('socket "a.sock": another process is listening there');
    expect(stderr).toContain("--socket");
    expect((await ask("health")).stdout).toBe("up\n");
  });

  test("a node that fails to start leaves no socket", async () => {
    const { stderr } = await run(`serve ${ports()} --data-dir a --socket failed.sock`);
    expect(stderr).toContain("--data-dir");
    expect(existsSync(at("failed.sock"))).toBe(false);
  });
});

test("a crash leaves a socket that the next start replaces, and a stop removes it", async () => {
  await (await startNode("b", "--socket-access", "all")).end("SIGKILL");
  expect(modeOf(at("b.sock"))).toBe(0o666);
  expect((await run("get b/k --url unix:b.sock")).stderr).toContain("nothing is listening there");
  const node = await startNode("b", "--socket-access", "group");
  const mode = modeOf(at("b.sock"));
  expect([mode, await node.end("SIGTERM")]).toEqual([0o660, 0]);
  expect((await run("get b/k --url unix:b.sock")).stderr).toContain("there is no such socket");
});

test("a stop completes a response, and refuses a write whose body is late, as on the port", async () => {
  const node = await startNode("g");
  /** Returns once the node has begun to respond. */
  async function begin(address, head: string) {
    const client = connect(address);
    client.write(`${head}\r\nHost: localhost\r\nConnection: close\r\n\r\n`);
    await once(client, "readable");
    return client;
  }
  const textOf = async (client) => (await Array.fromAsync(client)).join("");
  try {
    // The value is larger than the buffers of a socket.
    const value = "v".repeat(1_000_000);
    await fetch(node.key("b", "large"), { method: "PUT", body: value });
    const socket = { path: at("g.sock") };
    const port = { host: "127.0.0.1", port: Number(new URL(node.url).port) };
    const reader = await begin(socket, "GET /v1/kv/b/large HTTP/1.1");
    const put = "PUT /v1/kv/b/k HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 1";
    const writers = [await begin(port, put), await begin(socket, put)];
    const ended = node.end("SIGTERM");
    while (existsSync(socket.path)) await Bun.sleep(5);
    for (const writer of writers) {
      writer.write("v");
      expect(await textOf(writer)).toMatch(/HTTP\/1.1 503 .*"shutting-down"/s);
    }
    expect((await textOf(reader)).split("\r\n\r\n")[1].length).toBe(value.length);
    expect(await ended).toBe(0);
  } finally {
    await node.end("SIGKILL");
  }
});

test("the socket has no TLS, needs tokens, and leads to the TLS ports of other nodes", async () => {
  const basePort = freePort();
  const ports = `--base-port ${basePort} --peer-base-port ${freePort()}`;
  const words = `cluster --nodes 2 --secure --data-dir secure --socket c.sock ${ports}`;
  const cluster = startCommand(words.split(" "), { directory });
  try {
    await cluster.until("try");
    const access = "--token-file secure/security/admin.token";
    for (const [socket, id] of [
      ["c.sock", "n1"],
      ["c.sock.2", "n2"],
    ]) {
      const { status, headers } = await fetch("http://localhost/v1/kv/b/k", { unix: at(socket) });
      expect([status, headers.get("X-Node")]).toEqual([401, id]);
    }
    expect(await run(`put b/k v --url unix:gone.sock,unix:c.sock.2 ${access}`)).toMatchObject({
      exitCode: 0,
    });
    expect((await run(`get b/k --url unix:c.sock ${access}`)).stdout).toBe("v");
    const options = {
      url: `unix:${at("c.sock")}`,
      tokenFile: at("secure/security/admin.token"),
      ca: at("secure/security/ca.pem"),
    };
    const other = await connectBeside(options, `127.0.0.1:${basePort + 1}`);
    expect(await other.nodeName()).toBe("n2");
  } finally {
    await cluster.end("SIGINT");
  }
});

test("with --cores each node has its own socket", async () => {
  const cores = startCommand(`serve --cores 2 --data-dir cores ${ports()}`.split(" "), {
    directory,
    environment: { HUTCH_SOCKET: "d.sock" },
  });
  try {
    await cores.until("try");
    const nodeAt = async (name: string) =>
      (await fetch("http://localhost/healthz", { unix: at(name) })).headers.get("X-Node");
    expect([await nodeAt("d.sock"), await nodeAt("d.sock.2")]).toEqual(["n1", "n1-2"]);
  } finally {
    await cores.end("SIGINT");
  }
  expect([at("d.sock"), at("d.sock.2")].filter(existsSync)).toEqual([]);
});

test("with --clusters each cluster has its own sockets", async () => {
  const ports = `--base-port ${freePort()} --peer-base-port ${freePort()}`;
  const words = `cluster --clusters eu,us --nodes 1 --data-dir far --socket f.sock ${ports}`;
  const clusters = startCommand(words.split(" "), { directory });
  try {
    await clusters.until("try");
    for (const name of ["eu", "us"]) {
      const cluster = await fetch("http://localhost/v1/cluster", { unix: at(`f.sock.${name}`) });
      expect(await cluster.json()).toMatchObject({ name });
    }
  } finally {
    await clusters.end("SIGINT");
  }
});

describe("bindSocketFile()", () => {
  const listen = (unix: string) => Bun.listen({ unix, socket: { data() {} } });

  test("creates the file for its owner alone, whatever its mode will be", async () => {
    const [path, umask] = [at("e.sock"), process.umask()];
    const { server, first } = await bindSocketFile(path, 0o666, () => ({
      server: listen(path),
      first: modeOf(path),
    }));
    expect([first, modeOf(path), process.umask()]).toEqual([0o600, 0o666, umask]);
    server.stop();
  });

  test("refuses other files and impossible paths, and deletes nothing", async () => {
    writeFileSync(at("notes"), "kept");
    symlinkSync("notes", at("link"));
    for (const [path, reason] of [
      [at("notes"), "not a socket"],
      [at("link"), "not a socket"],
      [directory, "not a socket"],
      [at("missing/s"), "its directory does not exist"],
      ["é".repeat(54), "the path has 108 bytes"],
    ])
      await expect(bindSocketFile(path, 0o600, () => listen(path))).rejects.toThrow(reason);
    expect(readFileSync(at("link"), "utf8")).toBe("kept");
  });
});

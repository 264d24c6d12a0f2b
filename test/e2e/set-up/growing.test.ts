/** The rows of the table of mistakes (`mistake.ts`) in which a loopback address stands for each machine. */
// Needs real time.
import { expect } from "bun:test";
import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { deployCommands } from "../../harness/drills/deploy-page.ts";
import { freePort } from "../../harness/free-port.ts";
import { hutch, startCommand, withDirectory } from "../../harness/node-process.ts";
import { lackingLoopbackAddresses, testUnless } from "../../harness/skips.ts";
import { until } from "../../harness/until.ts";

const test = testUnless(lackingLoopbackAddresses());
const hostOf = (name: string) => `127.0.0.${2 + "abcd".indexOf(name)}`;

/** Machines with tokens and a cluster key, which only the program itself talks to. */
class SecuredSite {
  readonly port = freePort();
  readonly peerPort = freePort();
  environment: Record<string, string> = {};
  scheme = "http";
  readonly #directory: string;
  readonly #nodes = new Map<string, ReturnType<typeof startCommand>>();

  constructor(directory: string) {
    this.#directory = directory;
  }

  async run(args: readonly string[], name = "a") {
    const environment = { ...this.environment, HUTCH_URL: this.#urlOf(name) };
    const finished = await hutch(args, { directory: this.#directory, environment });
    expect(finished).toMatchObject({ exitCode: 0 });
    return finished.stdout;
  }

  #urlOf(name: string) {
    return `${this.scheme}://${hostOf(name)}:${this.port}`;
  }

  /** Starts or restarts a node in its own working directory. */
  async start(name: string, args: readonly string[]) {
    await this.stop(name);
    const directory = join(this.#directory, name);
    mkdirSync(directory, { recursive: true });
    const node = startCommand([...args, "--preset", "local"], { directory });
    this.#nodes.set(name, node);
    return node;
  }

  async stop(name: string) {
    await this.#nodes.get(name)?.end("SIGTERM");
  }

  /** These nodes are one cluster, and each of them returns the key. */
  async expectOneCluster(names: string) {
    for (const name of names)
      expect(await this.#nodes.get(name)!.until("try: ")).toContain("ready");
    for (const name of names) {
      const look = async () => JSON.parse(await this.run(["status", "--json"], name));
      const isWhole = ({ nodes }) =>
        nodes.filter(({ state }) => state === "up").length === names.length;
      await until(`${name} knows ${names}`, look, isWhole, undefined, 250);
      expect(await this.run(["get", "demo/first"], name)).toContain("kept");
    }
  }

  /** The first node has lost its volume while the others are away. It must wait for them, and found nothing. */
  async expectNoSecondFounding(names: string, argsOf: (name: string) => readonly string[]) {
    for (const name of names) await this.stop(name);
    rmSync(join(this.#directory, "a", "data"), { recursive: true });
    const first = await this.start("a", argsOf("a"));
    const outcome = [first.untilNoted("waiting_for_cluster"), first.until("try: ")];
    expect(await Promise.race(outcome)).toContain("waiting_for_cluster");
    await this.stop("a");
    for (const name of names.slice(1)) await (await this.start(name, argsOf(name))).until("try: ");
    const refused = await this.start("a", argsOf("a"));
    expect(await refused.untilNoted("another one")).toContain('another one is called "a"');
    expect(await refused.exited).toBe(78);
    // "A lost disk" in docs/operations.md.
    await this.start("a", [...argsOf("a"), "--replace", "a"]);
    await this.expectOneCluster(names);
  }

  async close() {
    await Promise.all([...this.#nodes.values()].map((node) => node.end("SIGKILL")));
  }
}

function row(title: string, body: (site: SecuredSite, directory: string) => Promise<void>): void {
  test(title, () =>
    withDirectory(async (directory) => {
      const site = new SecuredSite(directory);
      await body(site, directory).finally(() => site.close());
    }),
  );
}

row(
  "a machine that `hutch init --add` has grown founds no second cluster",
  async (site, directory) => {
    const argsOf = (name: string) => [
      "serve",
      "--config",
      join(directory, "deploy", name, "hutch.toml"),
      "--data-dir",
      "data",
    ];
    const ports = ["--port", `${site.port}`, "--peer-port", `${site.peerPort}`];
    await site.run(["init", "deploy", "--machines", `a=${hostOf("a")}`, ...ports]);
    site.scheme = "https";
    site.environment = {
      HUTCH_TOKEN: readFileSync(join(directory, "deploy/operator/operator.token"), "utf8").trim(),
      HUTCH_CA: join(directory, "deploy/operator/ca.pem"),
    };
    await (await site.start("a", argsOf("a"))).until("try: ");
    await site.run(["put", "demo/first", "kept"]);
    await site.run(["init", "deploy", "--add", `b=${hostOf("b")},c=${hostOf("c")}`]);
    for (const name of "bc") await site.start(name, argsOf(name));
    await site.expectOneCluster("abc");
    await site.expectNoSecondFounding("abc", argsOf);
  },
);

/** Creates the secrets, and returns the command of the manual for each machine. */
async function commandsOfManual(site: SecuredSite, directory: string) {
  await site.run(["keys", "new", "--file", "cluster.keys"]);
  await site.run(
    "token create --id ops --role admin --file tokens.json --out ops.token".split(" "),
  );
  site.environment = { HUTCH_TOKEN: readFileSync(join(directory, "ops.token"), "utf8").trim() };
  const command = deployCommands("Without `hutch init`");
  return (name: string) =>
    command
      .replaceAll(/(--node-id|--host) a/g, `$1 ${name}`)
      .replaceAll(/(--listen|--peer) 10\.0\.0\.1/g, `$1 ${hostOf(name)}`)
      .replaceAll(/10\.0\.0\.(\d)/g, (_, number) => hostOf("abc"[number - 1]!))
      .replaceAll(/:7([01])01/g, (_, digit) => `:${digit === "0" ? site.port : site.peerPort}`)
      .replaceAll(/cluster\.keys|tokens\.json/g, "../$&")
      .split(/[\s\\]+/)
      .slice(1);
}

row("the manual's command forms a cluster, and adds a node", async (site, directory) => {
  const argsOf = await commandsOfManual(site, directory);
  for (const name of "cab") await site.start(name, argsOf(name));
  await (await site.start("d", argsOf("d"))).until("try: ");
  await site.run(["put", "demo/first", "kept"], "d");
  await site.expectOneCluster("abcd");
});

row("the manual's command grows a single node", async (site, directory) => {
  const argsOf = await commandsOfManual(site, directory);
  const alone = ["serve", "--node-id", "a", "--host", "a", "--data-dir", "data"];
  const addresses = [
    "--listen",
    `${hostOf("a")}:${site.port}`,
    "--peer",
    `127.0.0.1:${freePort()}`,
  ];
  await (await site.start("a", [...alone, ...addresses])).until("try: ");
  await site.run(["put", "demo/first", "kept"]);
  await (await site.start("a", argsOf("a"))).until("try: ");
  for (const name of "bc") await site.start(name, argsOf(name));
  await site.expectOneCluster("abc");
  await site.expectNoSecondFounding("abc", argsOf);
});

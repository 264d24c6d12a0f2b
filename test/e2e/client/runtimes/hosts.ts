/** Runs `calls.mjs` with the built client on real runtimes, which are installed from lock files. */
import { cpSync, mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { freePort } from "../../../harness/free-port.ts";
import { ROOT } from "../../../harness/pages.ts";
import { until } from "../../../harness/until.ts";
import { whyMissing } from "../../install/other-machine.ts";
import type { WhyNot } from "../../../harness/skips.ts";

type Texts = Readonly<Record<string, string>>;

export interface Runtime {
  /** The folder of its lock file. */
  readonly packages?: string;
  readonly files: Texts;
  readonly build?: readonly string[];
  readonly serve: (port: number, folder: string) => string[];
}

/** No runtime reports its use or looks for updates. */
const OFFLINE = {
  DO_NOT_TRACK: "1",
  DENO_NO_UPDATE_CHECK: "1",
  NEXT_TELEMETRY_DISABLED: "1",
  NEXT_IGNORE_INCORRECT_LOCKFILE: "1",
};

const onServer = (program: (folder: string) => string[]): Runtime => ({
  files: {
    "main.mjs": `import { createServer } from "node:http";
      import { respond } from "./calls.mjs";
      createServer(async ({ url }, response) => response.end(await (await respond({ url: "http://a" + url })).text()))
        .listen(Number(process.argv[2]), "127.0.0.1");`,
  },
  serve: (port, folder) => [...program(folder), "main.mjs", `${port}`],
});

/** The only package of the scope is the one for this machine. */
function programIn(folder: string, scope: string, path: string): string {
  const packages = join(folder, "node_modules", scope);
  return join(packages, readdirSync(packages)[0]!, path);
}

export const NODE = onServer(() => ["node"]);
export const BUN = onServer(() => [process.execPath]);
export const DENO: Runtime = {
  ...onServer((folder) => [programIn(folder, "@deno", "deno"), "run", "--allow-net=127.0.0.1"]),
  packages: join(import.meta.dir, "deno"),
};
export const WORKERD: Runtime = {
  packages: join(ROOT, "examples/worker"),
  files: {
    "main.mjs": 'import { respond } from "./calls.mjs"; export default { fetch: respond };',
    "config.capnp": `using Workerd = import "/workerd/workerd.capnp";
      const config :Workerd.Config = (
        sockets = [(name = "http", http = (), service = "app")],
        services = [
          (name = "app", worker = (
            modules = [
              (name = "main.mjs", esModule = embed "main.mjs"),
              (name = "calls.mjs", esModule = embed "calls.mjs"),
              (name = "client.js", esModule = embed "client.js"),
            ],
            compatibilityDate = "2026-12-01",
            globalOutbound = "nodes",
          )),
          (name = "nodes", network = (allow = ["local"], tlsOptions = (trustBrowserCas = true))),
        ],
      );`,
  },
  serve: (port, folder) => [
    programIn(folder, "@cloudflare", "bin/workerd"),
    ...["serve", "config.capnp", `--socket-addr=http=127.0.0.1:${port}`],
  ],
};

/** It serves the calls at `/middleware` in the edge runtime, and at `/route` on Node. */
export function nextJs(version: 14 | 16, pages: Texts = {}, settings: object = {}): Runtime {
  const next = ["node", "node_modules/next/dist/bin/next"];
  // By default, a build of version 16 looks for updates.
  const experimental = { cpus: 1, ...(version === 16 && { agentUpgrade: false }) };
  return {
    packages: join(import.meta.dir, `next-${version}`),
    files: {
      "next.config.mjs": `export default ${JSON.stringify({ experimental, ...settings })};`,
      "middleware.js": `export { respond as middleware } from "./calls.mjs";
        export const config = { matcher: "/middleware" };`,
      "app/route/route.js": 'export { respond as GET } from "../../calls.mjs";',
      "app/layout.js": "export default ({ children }) => <html><body>{children}</body></html>;",
      ...pages,
    },
    build: [...next, "build"],
    serve: (port) => [...next, "start", "--hostname", "127.0.0.1", "--port", `${port}`],
  };
}

export class Host {
  readonly #runtime: Runtime;
  readonly #folder: string;
  #port = 0;
  #server: Bun.Subprocess | undefined;

  constructor(runtime: Runtime, folder: string) {
    this.#runtime = runtime;
    this.#folder = folder;
    for (const [path, text] of Object.entries({
      "package.json": '{"type":"module"}',
      ...runtime.files,
    })) {
      mkdirSync(dirname(join(folder, path)), { recursive: true });
      writeFileSync(join(folder, path), text);
    }
    cpSync(join(import.meta.dir, "calls.mjs"), join(folder, "calls.mjs"));
    cpSync(join(ROOT, "scripts/built-client/client.js"), join(folder, "client.js"));
  }

  /** Returns why the packages cannot be had, if so. */
  async install(): Promise<WhyNot> {
    const { packages } = this.#runtime;
    if (packages === undefined) return undefined;
    for (const file of ["package.json", "bun.lock"])
      cpSync(join(packages, file), join(this.#folder, file));
    const install = [process.execPath, "install", "--frozen-lockfile", "--ignore-scripts"];
    const exitCode = await this.#spawn(install, process.env).exited;
    return whyMissing({ exitCode, stderr: this.#log() });
  }

  /**
   * Builds the application, and starts it in the place of the running one.
   *
   * @param ofBuild further variables, which only the build has
   */
  async start(variables: Texts, ofBuild: Texts = {}): Promise<void> {
    await this.stop();
    const { build, serve } = this.#runtime;
    const environment = {
      PATH: process.env["PATH"],
      HOME: join(this.#folder, "home"),
      ...variables,
    };
    if (build && (await this.#spawn(build, { ...environment, ...ofBuild }).exited) !== 0)
      throw new Error(this.#log());
    this.#port = freePort();
    const server = this.#spawn(serve(this.#port, this.#folder), environment);
    await until("the application is ready", async () => {
      if (server.exitCode !== null) throw new Error(this.#log());
      return (await this.text("/route").catch(String)) === '"ready"';
    });
  }

  async text(path: string): Promise<string> {
    const response = await fetch(`http://127.0.0.1:${this.#port}${path}`);
    if (!response.ok) throw new Error(`status ${response.status}: ${this.#log()}`);
    return response.text();
  }

  async stop(): Promise<void> {
    this.#server?.kill("SIGKILL");
    await this.#server?.exited;
  }

  #spawn(command: readonly string[], environment: object): Bun.Subprocess {
    const log = join(this.#folder, "errors.log");
    writeFileSync(log, "");
    return (this.#server = Bun.spawn([...command], {
      cwd: this.#folder,
      env: { ...environment, ...OFFLINE, BUN_BE_BUN: "1" },
      stdio: ["ignore", "ignore", Bun.file(log)],
    }));
  }

  #log(): string {
    return readFileSync(join(this.#folder, "errors.log"), "utf8");
  }
}

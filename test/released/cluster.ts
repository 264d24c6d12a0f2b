/**
 * Three nodes of some checkout, started in a folder as their people did: `hutch serve --config n1.toml`, with TLS, tokens and a key of the cluster.
 * Only addresses are those of this run.
 */
import { chmodSync, cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { REMOVED_NAMES } from "../../src/config/removed-settings.ts";
import { freePort } from "../harness/free-port.ts";
import { hutch, NodeProcess, withDirectory } from "../harness/node-process.ts";
import type { Send } from "./reads.ts";

export const NODES = ["n1", "n2", "n3"] as const;
export type NodeName = (typeof NODES)[number];

export interface Asked {
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array<ArrayBuffer>;
}

/** Sends `METHOD /path` to one node, and throws for an error status. */
export type Ask = (line: string, asked?: Asked) => Promise<Response>;

export const askWith =
  (send: Send): Ask =>
  async (line, asked = {}) => {
    const [method = "", path = ""] = line.split(" ");
    const response = await send(path, { method, ...asked });
    if (response.status >= 400) throw new Error(`${line}: ${await response.text()}`);
    return response;
  };

export const jsonBody = (json: object): Asked => ({
  headers: { "Content-Type": "application/json" },
  body: JSON.stringify(json),
});

/** Of the configurations. Where they are free the nodes find each other at once; else by their seeds, which takes seconds. */
export const PEER_PORTS: readonly number[] = [11_701, 11_702, 11_703];

/** The step of the changelog for a file that `hutch config print` wrote before 0.12.0. */
export function withoutRemovedSettings(toml: string): string {
  const isKept = (line: string): boolean => !REMOVED_NAMES.includes(line.split(" = ")[0]!);
  return toml.split("\n").filter(isKept).join("\n");
}

const RECOVERY_MS_MAX = 60_000;
const POLL_MS = 200;

export class ReleasedCluster {
  readonly checkout: string;
  /** Holds the nodes' configuration, keys and data. */
  readonly directory: string;
  readonly #ports = new Map(
    NODES.map((name, index) => [name, { client: freePort(), peer: freePort(PEER_PORTS[index]) }]),
  );
  readonly #nodes = new Map<NodeName, NodeProcess>();
  readonly #token: string;
  readonly #ca: string;

  constructor(checkout: string, directory: string) {
    this.checkout = checkout;
    this.directory = directory;
    this.#token = readFileSync(join(directory, "admin.token"), "utf8").trim();
    this.#ca = readFileSync(join(directory, "ca.pem"), "utf8");
  }

  /** Runs `body` with all three nodes on a copy of what a release has left. */
  static async onCopyOf(
    release: string,
    checkout: string,
    body: (cluster: ReleasedCluster) => Promise<void>,
  ): Promise<void> {
    await withDirectory(async (directory) => {
      cpSync(release, directory, { recursive: true });
      // Git keeps no such modes, and a node takes no secret that others may read.
      for (const entry of readdirSync(directory, { withFileTypes: true }))
        if (entry.isFile()) chmodSync(join(directory, entry.name), 0o600);
      for (const path of NODES.map((name) => join(directory, `${name}.toml`)))
        writeFileSync(path, withoutRemovedSettings(readFileSync(path, "utf8")));
      const cluster = new ReleasedCluster(checkout, directory);
      try {
        await cluster.start(...NODES);
        await cluster.#untilStrongKeysAreServed();
        await body(cluster);
      } finally {
        await cluster.stop();
      }
    });
  }

  urlOf(name: NodeName): string {
    return `https://localhost:${this.#ports.get(name)!.client}`;
  }

  /** With it our own program asks the first node. */
  get environment() {
    const { directory } = this;
    return {
      HUTCH_URL: this.urlOf("n1"),
      HUTCH_TOKEN: this.#token,
      HUTCH_CA: join(directory, "ca.pem"),
    };
  }

  /** Waits until all of them are ready. */
  async start(...names: readonly NodeName[]): Promise<void> {
    const seeds = NODES.map((name) => `127.0.0.1:${this.#ports.get(name)!.peer}`);
    const starts = names.map((name) => {
      const { client, peer } = this.#ports.get(name)!;
      const args = ["--config", `${name}.toml`, "--peer", `127.0.0.1:${peer}`];
      return NodeProcess.start(name, {
        port: client,
        args: [...args, "--seeds", seeds.join()],
        tls: true,
        checkout: this.checkout,
        directory: this.directory,
        onSpawn: (node) => this.#nodes.set(name, node),
      });
    });
    try {
      await Promise.all(starts);
    } catch (error) {
      // The others may wait for the one that failed.
      await this.stop();
      await Promise.allSettled(starts);
      throw error;
    }
  }

  /** Nodes that start on copied data refuse strong keys for some seconds, until they have recovered their promises. */
  async #untilStrongKeysAreServed(): Promise<void> {
    for (const endMs = Date.now() + RECOVERY_MS_MAX; ; await Bun.sleep(POLL_MS)) {
      const response = await this.sendTo("n1")("/v1/kv/strong/name");
      const text = await response.text();
      if (response.status !== 503) return;
      if (Date.now() > endMs) throw new Error(`Strong keys stay unavailable: ${text}`);
    }
  }

  async end(name: NodeName, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    await this.#nodes.get(name)?.end(signal);
    this.#nodes.delete(name);
  }

  /** Kills whatever still runs. */
  async stop(): Promise<void> {
    await Promise.all(NODES.map((name) => this.end(name, "SIGKILL")));
  }

  /** Requests carry the token of an administrator. */
  sendTo(name: NodeName): Send {
    return (path, init = {}) => {
      const headers = new Headers(init.headers);
      headers.set("Authorization", `Bearer ${this.#token}`);
      const tls = { ca: this.#ca };
      return fetch(this.urlOf(name) + path, { ...init, headers, tls, decompress: false });
    };
  }

  /** Runs `hutch ARGS` against the first node. */
  async run(...args: readonly string[]): Promise<string> {
    const { exitCode, stdout, stderr } = await hutch(args, {
      directory: this.directory,
      checkout: this.checkout,
      environment: this.environment,
    });
    if (exitCode !== 0) throw new Error(`hutch ${args.join(" ")}: ${exitCode}\n${stderr}`);
    return stdout;
  }
}

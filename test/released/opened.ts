/**
 * Released data directories in the hands of today's program: whole nodes in virtual time, on copies in memory. The clock goes on where it stood when the
 * release wrote them, however long ago that is: what ages with time (hints, deletions, absences) is as it was then.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { zstdCompression } from "../../src/bun/compression.ts";
import { parseKeyFile } from "../../src/cluster/peers/sealed/key-ring.ts";
import type { Config } from "../../src/config.ts";
import { formatAddress } from "../../src/config/setting-kinds.ts";
import { type ConfigFile, loadConfig } from "../../src/config/load-config.ts";
import { type Node, startNode } from "../../src/node.ts";
import type { Outbound } from "../../src/ports/outbound.ts";
import type { ClusterSummary } from "../../src/administration/reports.ts";
import { WALL_START_MS } from "../../src/simulated-world/clock.ts";
import { DiskImage, type Entry, Inode } from "../../src/simulated-world/disk-image.ts";
import { type SimNode, SimWorld } from "../../src/simulated-world/world.ts";
import { peerPortsOf } from "../../src/simulator/cluster.ts";
import { createNodeJobs } from "../../src/node/node-jobs.ts";
import { NODES, withoutRemovedSettings } from "./cluster.ts";
import type { Send } from "./reads.ts";
import { rethrow } from "../harness/parts/open-store.ts";

const LOOK_EVERY_MS = 100;
const WAIT_MS_MAX = 60_000;

/** Every node is up, and has caught up. */
export const isWhole = ({ nodes, partitions }: ClusterSummary): boolean =>
  nodes.up === NODES.length && partitions.syncing === 0;

export class OpenedCluster {
  readonly world = new SimWorld("released", {
    jobs: createNodeJobs(zstdCompression),
  });
  readonly #release: string;
  readonly #atMs: number;
  readonly #nodes = new Map<string, Node>();
  readonly #foldersByOrigin = new Map<string, string>();

  /** @param atMs when the release wrote last */
  constructor(release: string, atMs: number) {
    this.#release = release;
    this.#atMs = atMs;
  }

  /**
   * Starts a node on the files of `folder`, with the configuration that the release had for it.
   *
   * @param name of its configuration; none for a node that had no configuration and no others
   */
  start(folder: string, name?: string): void {
    const machine = this.world.node(name ?? folder, {
      offsetMs: this.#atMs - WALL_START_MS,
      driftPpm: 0,
    });
    const image = imageOf(join(this.#release, folder));
    machine.crash();
    machine.replaceDisk(image);
    machine.restart();
    // A data directory is that directory itself, and not a copy of it, which is opened with more care; a snapshot is a copy.
    const home = homeIn(image);
    if (!image.visible.has("SNAPSHOT")) machine.disk.fileIdentity = () => home;
    const config = configOf(this.#release, name);
    const { disk, clock, random, workers, logger } = machine;
    const ports = {
      onJobFailure: rethrow,
      disk,
      clock,
      random,
      workers,
      logger,
      compression: zstdCompression,
    };
    const peers = name === undefined ? {} : { peers: this.#peersOf(machine, config) };
    void startNode(config, () => ({ ...ports, ...peers, outbound: this.#outbound })).then((node) =>
      this.#nodes.set(folder, node),
    );
  }

  /** Delivers the requests that linked clusters send to `origin` to the node of `folder`. */
  route(origin: string, folder: string): void {
    this.#foldersByOrigin.set(origin, folder);
  }

  readonly #outbound: Outbound = {
    post: async (origin, path, body) => {
      const folder = this.#foldersByOrigin.get(origin);
      if (folder === undefined || !this.#nodes.has(folder)) throw new Error("connection refused");
      const headers = { "Content-Type": "application/vnd.hutch.link" };
      const init = { method: "POST", headers, body: body.slice() };
      const { status, bytes } = await this.#send(folder, path, init);
      return { status, body: bytes };
    },
  };

  #peersOf(machine: SimNode, config: Config): ReturnType<typeof peerPortsOf> {
    const [key] = parseKeyFile(readFileSync(join(this.#release, config.clusterKeyFile), "utf8"));
    return peerPortsOf(machine, formatAddress(config.peer), { key: key! }, () => undefined);
  }

  /** Lets time pass until the node answers `path` with JSON that `isSo`. */
  waitFor(folder: string, path: string, isSo: (json: any) => boolean = () => true): void {
    const endMs = this.world.scheduler.nowMs() + WAIT_MS_MAX;
    for (;;) {
      const heard = this.#nodes.has(folder) ? this.ask(folder, path) : undefined;
      if (heard?.status === 200 && isSo(JSON.parse(heard.text))) return;
      if (this.world.scheduler.nowMs() > endMs)
        throw new Error(`${folder} ${path}: ${heard?.text}\n${this.#complaints()}`);
      this.world.run(LOOK_EVERY_MS);
    }
  }

  #complaints(): string {
    const lines = this.world.log.filter(({ level }) => level === "error" || level === "warn");
    return lines.map(({ node, event, fields }) => JSON.stringify([node, event, fields])).join("\n");
  }

  inside(folder: string): Node["inside"] {
    return this.#nodes.get(folder)!.inside;
  }

  ask(folder: string, path: string, init: RequestInit = {}): Answered {
    return this.world.runUntil(this.#send(folder, path, init));
  }

  /** For `contentsOf`. */
  get(folder: string): (path: string) => Promise<string> {
    return async (path) => {
      const { status, text } = await this.#send(folder, path, {});
      if (status !== 200) throw new Error(`${folder} ${path}: ${status} ${text}`);
      return text;
    };
  }

  sendTo(folder: string): Send {
    return async (path, init) =>
      this.#nodes.get(folder)!.app.fetch(new Request(`http://localhost${path}`, init));
  }

  async #send(folder: string, path: string, init: RequestInit): Promise<Answered> {
    const response = await this.sendTo(folder)(path, init);
    const bytes = await response.bytes();
    const { status, headers } = response;
    return { status, headers, bytes, text: new TextDecoder().decode(bytes) };
  }
}

export interface Answered {
  readonly status: number;
  readonly headers: Headers;
  readonly bytes: Uint8Array;
  readonly text: string;
}

function configOf(release: string, name: string | undefined): Config {
  const file = name === undefined ? undefined : configFileOf(release, name);
  return loadConfig({ environment: {}, flags: {}, file }).config;
}

export function configFileOf(release: string, name: string): ConfigFile {
  const path = join(release, `${name}.toml`);
  const text = withoutRemovedSettings(readFileSync(path, "utf8"));
  const content = Bun.TOML.parse(text) as Record<string, unknown>;
  return { path, content, isReadableByOthers: false };
}

function imageOf(folder: string): DiskImage {
  const names = new Map<string, Entry>();
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
    const full = join(entry.parentPath, entry.name);
    const inside = full.slice(folder.length + 1);
    names.set(inside, entry.isDirectory() ? "directory" : new Inode(readFileSync(full)));
  }
  return new DiskImage(names);
}

/** What IDENTITY says of the directory that it was written in. */
function homeIn(image: DiskImage): string {
  const identity = image.visible.get("IDENTITY") as Inode;
  const [line = ""] = new TextDecoder().decode(identity.visible.slice()).split("\n");
  return (JSON.parse(line) as { home: string }).home;
}

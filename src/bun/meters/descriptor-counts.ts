/**
 * Counts the open file descriptors of this process, and those that are client connections, from `/proc/self`.
 *
 * That takes a system call for each descriptor. Up to `INLINE_DESCRIPTORS_MAX` they are counted when asked. Above it
 * the caller gets the previous counts, and the next ones are taken on the runtime's I/O threads.
 */
import { createReadStream, readdirSync, readlinkSync } from "node:fs";
import { readdir, readlink } from "node:fs/promises";
import { attempt } from "../../base/errors.ts";
import { textOf } from "../memory/control-group.ts";

export const INLINE_DESCRIPTORS_MAX = 512;
/** The least time between two counts in the background. */
export const RECOUNT_MS = 10_000;
const LINKS_AT_ONCE = 64;
const DESCRIPTORS = "/proc/self/fd";
const TABLES = ["/proc/self/net/tcp", "/proc/self/net/tcp6"];
const ESTABLISHED = "01";

export class DescriptorCounts {
  readonly #ports: () => readonly number[];
  #files = 0;
  #connections = 0;
  #dueMs = 0;
  /** The latest count in the background. Never rejects. */
  counting: Promise<void> = Promise.resolve();

  /** @param ports the client ports */
  constructor(ports: () => readonly number[]) {
    this.#ports = ports;
  }

  /** 0 on another system, and where no descriptor is left. */
  files(): number {
    this.#few();
    return this.#files;
  }

  connections(): number {
    const descriptors = this.#few();
    if (descriptors === undefined) return this.#connections;
    const linkOf = (name: string) => attempt(Error, () => readlinkSync(`${DESCRIPTORS}/${name}`));
    const own = new Set(descriptors.map(linkOf));
    this.#connections = this.#countIn(TABLES.map(textOf).join("\n"), own);
    return this.#connections;
  }

  /** The descriptors; `undefined` if they are many, and then a count is started if one is due. */
  #few(): readonly string[] | undefined {
    if (this.#files <= INLINE_DESCRIPTORS_MAX) {
      const descriptors = attempt(Error, () => readdirSync(DESCRIPTORS)) ?? [];
      this.#files = descriptors.length;
      if (this.#files <= INLINE_DESCRIPTORS_MAX) return descriptors;
    }
    if (performance.now() < this.#dueMs) return undefined;
    this.#dueMs = Infinity;
    this.counting = this.#count().finally(() => (this.#dueMs = performance.now() + RECOUNT_MS));
    return undefined;
  }

  async #count(): Promise<void> {
    const descriptors = await readdir(DESCRIPTORS).catch(() => []);
    this.#files = descriptors.length;
    const own = new Set<string | undefined>();
    // A descriptor may be closed meanwhile.
    const linkOf = (name: string) => readlink(`${DESCRIPTORS}/${name}`).catch(() => undefined);
    for (let at = 0; at < descriptors.length; at += LINKS_AT_ONCE)
      for (const link of await Promise.all(descriptors.slice(at, at + LINKS_AT_ONCE).map(linkOf)))
        own.add(link);
    // A machine without IPv6 lacks the second table.
    const counts = await Promise.all(TABLES.map((path) => this.#read(path, own).catch(() => 0)));
    this.#connections = counts.reduce((sum, count) => sum + count, 0);
  }

  async #read(table: string, own: ReadonlySet<string | undefined>): Promise<number> {
    let [count, rest] = [0, ""];
    for await (const piece of createReadStream(table, "latin1")) {
      const text = rest + String(piece);
      const end = text.lastIndexOf("\n") + 1;
      count += this.#countIn(text.slice(0, end), own);
      rest = text.slice(end);
    }
    return count;
  }

  /** @param own the link targets of this process's descriptors */
  #countIn(lines: string, own: ReadonlySet<string | undefined>): number {
    const ports = this.#ports();
    return lines.split("\n").filter((line) => {
      const [, address = "", , state, , , , , , inode] = line.trim().split(/\s+/);
      const port = Number.parseInt(address.slice(-4), 16);
      return state === ESTABLISHED && ports.includes(port) && own.has(`socket:[${inode}]`);
    }).length;
  }
}

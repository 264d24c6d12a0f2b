/**
 * Counts the open file descriptors of this process, from `/proc/self`, and those that are client connections.
 *
 * That takes a system call for each descriptor. Up to `INLINE_DESCRIPTORS_MAX` they are counted when asked. Above it
 * the caller gets the previous counts, and the next ones are taken in several turns of the event loop. The sockets are
 * asked one by one, because reading the kernel's table of all connections takes 10 ms even if it is empty.
 */
import { readdirSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { setImmediate as nextTurn } from "node:timers/promises";
import { attempt } from "../../base/errors.ts";
import { cFunctions } from "../c-library.ts";

export const INLINE_DESCRIPTORS_MAX = 512;
/** The least time between two counts in the background. */
export const RECOUNT_MS = 10_000;
const DESCRIPTORS = "/proc/self/fd";
const IPPROTO_TCP = 6;
const TCP_INFO = 11;
const ESTABLISHED = 1;

export class DescriptorCounts {
  readonly #ports: () => readonly number[];
  readonly #calls = cFunctions({
    getsockopt: { args: ["i32", "i32", "i32", "ptr", "ptr"], returns: "i32" },
    getsockname: { args: ["i32", "ptr", "ptr"], returns: "i32" },
  });
  /** The start of a `struct tcp_info`, which is the state, or of an address, whose second word is the port. */
  readonly #result = new Uint8Array(4);
  readonly #resultBytes = new Uint32Array(1);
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
    if (descriptors !== undefined) this.#connections = this.#connectionsIn(descriptors);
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
    let count = 0;
    for (let at = 0; at < descriptors.length; at += INLINE_DESCRIPTORS_MAX) {
      count += this.#connectionsIn(descriptors.slice(at, at + INLINE_DESCRIPTORS_MAX));
      await nextTurn();
    }
    this.#connections = count;
  }

  #connectionsIn(descriptors: readonly string[]): number {
    const ports = this.#ports();
    return descriptors.filter((name) => ports.includes(this.#localPortOf(Number(name)))).length;
  }

  /** -1 unless the descriptor is an established TCP connection. It may have been closed meanwhile. */
  #localPortOf(descriptor: number): number {
    const [calls, result, bytes] = [this.#calls, this.#result, this.#resultBytes];
    bytes[0] = result.byteLength;
    if (calls?.getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, result, bytes) !== 0) return -1;
    if (result[0] !== ESTABLISHED) return -1;
    return calls.getsockname(descriptor, result, bytes) === 0 ? (result[2]! << 8) | result[3]! : -1;
  }
}

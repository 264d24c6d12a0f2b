/** The calls of `bench watch` for each system. A failed call, a refused watch or a broken stream ends the bench. */
import type { Target } from "../../src/load/lane.ts";
import { Wire } from "../support/caller.ts";
import { type StoreCluster, urlOf } from "../support/clusters.ts";
import { etcdClient } from "../support/etcd-client.ts";

export const VALUE = Buffer.alloc(100, "x");

export interface Connection {
  put(key: string): Promise<void>;
  get(key: string): Promise<void>;
  close(): void;
}

export interface Reader {
  readonly prefix: string;
  /** Where the watch begins, or "" for now. The watch advances it. */
  position: string;
  /** Without it, the events after the opening are received but not decoded. */
  readonly onKey?: (key: string) => void;
}

export type Close = () => void;

interface Client {
  connect(target: Target): Promise<Connection>;
  /** Opens a watch with values on a connection of its own. */
  watch(target: Target, reader: Reader): Promise<Close>;
}

export const CLIENTS: Readonly<Record<StoreCluster["name"], Client>> = {
  hutch: {
    async connect(target) {
      const call = async (key: string, init: RequestInit): Promise<void> => {
        const response = await fetch(`${urlOf(target)}/v1/kv/bench/${key}`, init);
        const text = await response.text();
        if (!response.ok) throw new Error(`Cannot ${init.method} "${key}": ${text}`);
      };
      return {
        put: (key) => call(key, { method: "PUT", body: VALUE }),
        get: (key) => call(key, { method: "GET" }),
        close: () => undefined,
      };
    },
    watch: (target, reader) => new HutchWatch(reader).open(target),
  },
  etcd: {
    async connect(target) {
      const client = await etcdClient(target);
      return {
        put: (key) => client.put(key, VALUE),
        async get(key) {
          const found = await client.range(key, "", { values: true });
          if (found.length === 0) throw new Error(`Cannot get "${key}": it is missing`);
        },
        close: () => client.close(),
      };
    },
    async watch(target, reader) {
      const client = await etcdClient(target);
      const onEvent = (key: string, revision: number): void => {
        reader.position = String(revision + 1);
        reader.onKey?.(key);
      };
      const start = Number(reader.position);
      const revision = await client.watch(reader.prefix, reader.onKey && onEvent, start);
      reader.position ||= String(revision + 1);
      return () => client.close();
    },
  },
};

/** Reads a chunked response from a socket, because `fetch` runs only 256 requests at once. */
class HutchWatch {
  readonly #reader: Reader;
  readonly #opened = Promise.withResolvers<void>();
  #state: "head" | "backlog" | "ready" | "closed" = "head";
  #partialLine = "";

  constructor(reader: Reader) {
    this.#reader = reader;
  }

  async open(target: Target): Promise<Close> {
    const { prefix, position } = this.#reader;
    const wire = await Wire.open(
      target,
      (bytes) => this.#parse(bytes),
      () => this.#fail("the connection has closed"),
    );
    const query = new URLSearchParams({
      prefix,
      values: "true",
      ...(position && { since: position }),
    });
    const headers = `Host: ${target.hostname}:${target.port}\r\nAccept: application/x-ndjson`;
    wire.send(
      Buffer.from(`GET /v1/watch/bench?${query.toString()} HTTP/1.1\r\n${headers}\r\n\r\n`),
    );
    await this.#opened.promise;
    return () => {
      this.#state = "closed";
      wire.close();
    };
  }

  #parse(bytes: Buffer): number {
    if (this.#state === "head") return this.#parseHead(bytes);
    const sizeEnd = bytes.indexOf("\r\n");
    if (sizeEnd < 0) return 0;
    const size = parseInt(bytes.toString("latin1", 0, sizeEnd), 16);
    if (!(size > 0)) this.#fail("the stream has ended");
    const end = sizeEnd + 2 + size;
    if (bytes.length < end + 2) return 0;
    const { onKey, position } = this.#reader;
    if (onKey !== undefined || this.#state === "backlog" || position === "")
      this.#readLines(bytes.toString("latin1", sizeEnd + 2, end));
    return end + 2;
  }

  #parseHead(bytes: Buffer): number {
    const end = bytes.indexOf("\r\n\r\n");
    if (end < 0) return 0;
    if (bytes.toString("latin1", 9, 12) !== "200") this.#fail(bytes.toString());
    this.#state = "backlog";
    return end + 4;
  }

  #readLines(text: string): void {
    const lines = (this.#partialLine + text).split("\n");
    this.#partialLine = lines.pop()!;
    for (const line of lines) {
      if (line === "") continue;
      const { key, id, ready } = JSON.parse(line) as { key?: string; id?: string; ready?: true };
      if (key !== undefined) this.#reader.onKey?.(key);
      if (id !== undefined) this.#reader.position = id;
      if (ready) this.#state = "ready";
    }
    if (this.#state === "ready" && this.#reader.position !== "") this.#opened.resolve();
  }

  #fail(why: string): void {
    if (this.#state !== "closed") throw new Error(`Cannot watch "${this.#reader.prefix}": ${why}`);
  }
}

/** The process that Next.js runs in. The only file of `hutch/next` that names it; tests have a world of their own. */

import type { Send } from "../../client/index.ts";
import type { GetContext, PageEntry, ServerContext } from "./page-types.ts";

export interface World {
  /** Since 1970, by the clock that Next.js stamps its entries with. */
  nowMs(): number;
  /** Returns an environment variable; "" if it is not set. */
  variable(name: string): string;
  warn(line: string): void;
  /** In hexadecimal. */
  sha256(bytes: Uint8Array): Promise<string>;
  /**
   * Runs `work` outside of the calling render. Inside of one Next.js has its own `fetch`, which
   * would look into this cache, and time and randomness make a page dynamic.
   */
  outside<Result>(work: () => Result): Result;
  /** Reads a page from the files of the build; `null` if it has none. */
  builtPage(server: ServerContext, key: string, context: GetContext): Promise<PageEntry | null>;
  /** Default: that of the client. */
  readonly send?: Send;
}

type Outside = World["outside"];

/** Next.js puts the storage there on Node; other runtimes have it by themselves. */
const { AsyncLocalStorage, console } = globalThis as unknown as {
  readonly AsyncLocalStorage?: { snapshot?(): Outside };
  readonly console: { error(line: string): void };
};
const outside: Outside = AsyncLocalStorage?.snapshot?.() ?? ((work) => work());

/** The default cache of Next.js, which knows the files of its own version. */
const FILE_CACHE = "next/dist/server/lib/incremental-cache/file-system-cache";

interface FileCacheModule {
  readonly default: new (server: object) => {
    get(key: string, context: GetContext): Promise<PageEntry | null>;
  };
}

function builtPage(
  server: ServerContext,
  key: string,
  context: GetContext,
): Promise<PageEntry | null> {
  // The application's own copy of Next.js. An import would be resolved from here, and by bundlers too.
  const { createRequire } = (globalThis.process as NodeJS.Process).getBuiltinModule("node:module");
  const files: FileCacheModule = createRequire(`${server.serverDistDir}/`)(FILE_CACHE);
  const readOnly = { ...server, flushToDisk: false, maxMemoryCacheSize: 0 };
  return new files.default(readOnly).get(key, context);
}

export const nextProcess: World = {
  nowMs: () => performance.timeOrigin + performance.now(),
  variable: (name) => process.env[name] ?? "",
  warn: (line) => console.error(line),
  async sha256(bytes) {
    const hash = await crypto.subtle.digest("SHA-256", bytes as Uint8Array<ArrayBuffer>);
    return Buffer.from(hash).toString("hex");
  },
  outside,
  builtPage,
};

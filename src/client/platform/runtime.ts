/** The modules of Node and Bun, which the client looks up at run time. Bundlers for browsers would refuse an import. */

import { isEdgeRuntime } from "./next-render.ts";

export type Builtin = NodeJS.Process["getBuiltinModule"];

/** The part of Node's and Bun's `process` that the client needs. */
export interface Runtime {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly versions: { readonly bun?: string };
  readonly getBuiltinModule: Builtin;
}

/** Shorter than a node's idle timeout, so that no request meets a connection that is closing. */
export const IDLE_MS = 4000;

/** Other runtimes imitate `process`, but have their own settings for connections and authorities. */
export function runtimeOf(): Runtime | undefined {
  const { process: runtime, navigator } = globalThis as {
    readonly process?: Runtime;
    readonly navigator?: { readonly userAgent?: string };
  };
  const isImitation = isEdgeRuntime() || /^(?:Deno|Cloudflare)/.test(navigator?.userAgent ?? "");
  return isImitation || runtime?.getBuiltinModule === undefined ? undefined : runtime;
}

/**
* `hutch/workers`: a bucket in the place of `env.KV`.
*
*   const kv: KVNamespace = new KvNamespace(client, "kv");     in any program
*   bindings = [(name = "KV", kvNamespace = "hutch")]          in `workerd`, where the service `hutch` is this module
*/
export { KvNamespace } from "./workers/kv-namespace.js";
export type * from "./workers/kv-namespace.js";
export { kvService as default } from "./workers/kv-service.js";
export type { KvServiceEnvironment } from "./workers/kv-service.js";

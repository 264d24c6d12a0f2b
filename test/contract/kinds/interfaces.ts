/** The columns of the matrix, by the names that the manual uses. */
import * as clients from "./client-interfaces.ts";
import { batch, rest, transfer } from "./http-interfaces.ts";
import type { Interface } from "./interface.ts";

export const INTERFACES = {
  REST: rest as Interface,
  batch,
  "import/export": transfer,
  "Redis port": clients.redisPort,
  Upstash: clients.upstash,
  unstorage: clients.unstorageHttp,
  "hutch/unstorage": clients.unstorageDriver,
  "hutch/client": clients.client,
  "hutch/workers": clients.workers,
  "hutch/next": clients.next,
};

export type InterfaceName = keyof typeof INTERFACES;
export const INTERFACE_NAMES = Object.keys(INTERFACES) as InterfaceName[];

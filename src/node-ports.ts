/** What a node is given of the world: a machine (`cli/serve/bun-ports.ts`), another program, or a simulation. */
import type { Metrics } from "./base/metrics.ts";
import type { Access } from "./http/gate/access.ts";
import type { AuditSink } from "./http/gate/audit.ts";
import type { LoadMeter } from "./ports/load-meter.ts";
import type { MemoryPressure } from "./ports/memory.ts";
import type { Outbound } from "./ports/outbound.ts";
import type { ProcessMeter } from "./ports/process-meter.ts";
import type { Tracer } from "./ports/tracer.ts";
import type { PeerPorts } from "./ports/transport.ts";
import type { StorePorts } from "./storage/store.ts";

/** The world of one node. `workers` runs the jobs of the store with the retention of `causality/retention.ts`. */
export interface NodePorts extends StorePorts {
  /** Where it is left out the metrics do not tell of the process. */
  readonly meter?: ProcessMeter;
  /** Where it is left out nobody learns how busy the node is, and how many there should be. */
  readonly load?: LoadMeter;
  /** Where it is left out nothing is traced. */
  readonly tracer?: Tracer;
  /** Where it is left out the node never sheds load for want of memory. */
  readonly memory?: MemoryPressure;
  /** Bound to the node's peer address. Where they are left out the node is a cluster of one for ever. */
  readonly peers?: PeerPorts;
  /** The nodes of this host answer one address together, as under `hutch serve --cores`. */
  readonly sharesAddress?: boolean;
  /** The way to other clusters. Where it is left out no bucket can be linked. */
  readonly outbound?: Outbound;
  /** The callers that may come in through the REST face. Where it is left out: everybody, for everything. */
  readonly access?: Access;
  /** Keeps what administrators did, and who was refused, besides the log. */
  readonly auditSink?: AuditSink;
  /** Defines what is measured outside of the node. */
  readonly defineMetrics?: (metrics: Metrics) => void;
  /** Calls back when what came up in this turn is complete; messages to peers travel together then. */
  readonly scheduleFlush?: (run: () => void) => void;
}

/**
 * The ports through which a node reaches its environment: a machine (`cli/serve/bun-ports.ts`), a host program, or a
 * simulation.
 */
import type { Metrics } from "../base/telemetry/metrics.ts";
import type { NodeParameters } from "../cluster/local/node/node-parameters.ts";
import type { Access } from "../http/gate/access.ts";
import type { AuditSink } from "../http/gate/audit.ts";
import type { LoadMeter } from "../ports/load-meter.ts";
import type { MemoryPressure } from "../ports/memory.ts";
import type { Outbound } from "../ports/outbound.ts";
import type { ProcessMeter } from "../ports/process-meter.ts";
import type { Tracer } from "../ports/tracer.ts";
import type { PeerPorts } from "../ports/transport.ts";
import type { StorePorts } from "../storage/store.ts";

/** The environment of one node. `workers` runs the jobs of the store with the retention of `causality/retention.ts`. */
export interface NodePorts extends StorePorts {
  /** If omitted, there are no process metrics, and the dashboard's charts have no history. */
  readonly meter?: ProcessMeter;
  /** If omitted, the node's load is not measured, and there is no scaling advice. */
  readonly load?: LoadMeter;
  /** If omitted, nothing is traced. */
  readonly tracer?: Tracer;
  /** If omitted, the node never sheds load under memory pressure. */
  readonly memory?: MemoryPressure;
  /** Bound to the node's peer address. If omitted, the node ignores its seeds, and reaches no other node. */
  readonly peers?: PeerPorts;
  /** The nodes of this host share one client address, as under `hutch serve --cores`. */
  readonly sharesAddress?: boolean;
  /** Connections to other clusters. If omitted, no bucket can be linked. */
  readonly outbound?: Outbound;
  /** Authentication and authorisation for the REST API. If omitted, every caller may do everything. */
  readonly access?: Access;
  /** When the current certificate of the client port expires, in Unix ms. */
  readonly certificateExpiresAtMs?: () => number | undefined;
  /** The command that starts a node of `hutch cluster` again, with `--start NODE` in it. */
  readonly startCommand?: string | undefined;
  /** Called while a node that has no cluster yet cannot reach some of its seeds, or waits for the first. */
  readonly onSeedsMissing?: () => void;
  /** Records administrative actions and refused requests, in addition to the log. */
  readonly auditSink?: AuditSink;
  /** Only a simulation changes these. */
  readonly parameters?: Partial<NodeParameters>;
  /** Defines the metrics that are measured outside the node. */
  readonly defineMetrics?: (metrics: Metrics) => void;
  /**
   * Calls back at the end of this turn's work, when its requests pass the stages together
   * (`base/concurrency/stages.ts`).
   */
  readonly scheduleFlush?: (run: () => void) => void;
}

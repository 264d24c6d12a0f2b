/**
 * A cluster in which the test decides when tombstones are collected and when the horizon advances. The nodes run no
 * sweeps of their own, and no rounds of the horizon, which would repair the replicas that a test has left unequal.
 */
import { LONG_PAUSE_MS, WAKING_MS } from "../../src/cluster/interface/clients/late-writes.ts";
import { DRIFT_MAX_MS, HOUR_MS, ScriptedCluster } from "./scripted-cluster.ts";

export const GC_DELAY_MS = 24 * HOUR_MS;
/** By then the nodes have noticed their sleep, and gossip has spread that. */
const NOTICE_MS = 250;

export class CollectingCluster extends ScriptedCluster {
  constructor(count, options = {}) {
    super(count, { ...options, flags: { gcDelayMs: `${GC_DELAY_MS}ms`, ...options.flags } });
    for (const node of this.nodes) {
      const attach = node.attach.bind(node);
      node.attach = () => {
        attach();
        stopSweepsAndRounds(node);
      };
      stopSweepsAndRounds(node);
    }
    // A replica vouches only for values that were written at least the clock drift after it got their partition.
    this.pass(DRIFT_MAX_MS + 1);
  }

  get running() {
    return this.nodes.filter(({ isRunning }) => isRunning);
  }

  /** All machines are suspended, so hours pass without any event. Returns when the nodes serve again. */
  sleep(forMs) {
    for (const { index } of this.running) this.sim.machines[index].sleep(forMs);
    this.pass(forMs + NOTICE_MS + (forMs < LONG_PAUSE_MS ? 0 : WAKING_MS));
    this.serving(...this.running);
  }

  /** Advances the horizon to the present. */
  passHorizon() {
    for (const { local } of this.running) {
      const { horizon } = local.time;
      this.run(horizon.learn({ writesMs: local.nowMs(), earlierMs: horizon.times.writesMs }));
    }
  }

  /** All nodes collect what is due, with a horizon that holds nothing back. Returns the sums. */
  collectAll() {
    this.passHorizon();
    const sum = { collected: 0, postponed: 0 };
    for (const { parts } of this.running) {
      const { collected, postponed } = this.run(parts.tombstones.collector.run());
      sum.collected += collected;
      sum.postponed += postponed;
    }
    return sum;
  }

  /** One text for each node of the preference list: its values, "-" for a tombstone, and "" for no record. */
  copiesOf(key) {
    return this.walk(key).map((node) => node.stored(key).join(","));
  }
}

function stopSweepsAndRounds({ parts }) {
  parts.horizon.stop();
  // A collector that is stopped would refuse `run` too.
  parts.tombstones.collector.look = () => undefined;
}

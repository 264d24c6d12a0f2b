/** A real node under load, killed with SIGKILL again and again. What must be there afterwards is said in `writer-keys.ts`. */
import { Prng } from "../../../src/base/prng.ts";
import { NodeProcess } from "../node-process.ts";
import { WriterKeys } from "./writer-keys.ts";

export interface KillRunOptions {
  readonly seed: number | string;
  readonly kills: number;
  readonly dataDir: string;
  readonly fsync: "group" | "always";
  readonly log?: (line: string) => void;
}

export interface KillRunResult {
  readonly kills: number;
  readonly acknowledged: number;
  readonly unanswered: number;
  readonly slowestStartMs: number;
  readonly checkedReads: number;
}

/** Small sizes: flushes, rotations and compactions happen all the time. */
export const SMALL_SIZES: readonly string[] = [
  "--memtable-bytes",
  "64KiB",
  "--wal-segment-bytes",
  "256KiB",
  "--memtable-age",
  "1s",
];

/**
 * Every second life of the node acknowledges this many writes before the delay of its kill begins, however slow the machine is. The other lives
 * may end during their first writes.
 */
const WRITES_BEFORE_DELAY = 32;

class KillRun {
  private readonly prng: Prng;
  private readonly options: KillRunOptions;
  private readonly keys: WriterKeys;
  private slowestStartMs = 0;

  constructor(options: KillRunOptions) {
    this.options = options;
    this.prng = new Prng(`kill/${options.seed}`);
    this.keys = new WriterKeys(`kill/${options.seed}`);
  }

  async run(): Promise<KillRunResult> {
    const { kills, log } = this.options;
    for (let kill = 1; kill <= kills; kill++) {
      const node = await this.start();
      await this.keys.check(node);
      const load = this.keys.write(node);
      if (kill % 2 === 0) await this.untilAcknowledged(WRITES_BEFORE_DELAY, load);
      await Bun.sleep(this.prng.between(10, 180));
      await node.end("SIGKILL");
      await load;
      if (log !== undefined && kill % 50 === 0)
        log(`${kill} kills, ${this.keys.acknowledged} acknowledged writes, none lost`);
    }
    const node = await this.start();
    await this.keys.check(node);
    await node.end("SIGTERM");
    const { acknowledged, unanswered, checkedReads } = this.keys;
    return { kills, acknowledged, unanswered, slowestStartMs: this.slowestStartMs, checkedReads };
  }

  /** Waits for `count` further acknowledgements, or for the end of `load`. */
  private async untilAcknowledged(count: number, load: Promise<void>): Promise<void> {
    const wanted = this.keys.acknowledged + count;
    const ended = load.then(() => true);
    while (this.keys.acknowledged < wanted) if (await Promise.race([ended, Bun.sleep(5)])) return;
  }

  private async start(): Promise<NodeProcess> {
    const started = performance.now();
    const node = await NodeProcess.start(this.options.dataDir, {
      args: [...SMALL_SIZES, "--fsync", this.options.fsync],
    });
    this.slowestStartMs = Math.max(this.slowestStartMs, Math.round(performance.now() - started));
    return node;
  }
}

export function killRun(options: KillRunOptions): Promise<KillRunResult> {
  return new KillRun(options).run();
}

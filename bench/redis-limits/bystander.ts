/**
 * Another client of a node, in a thread of its own so that the load does not delay it. It sends one PING after the
 * other, and reads the node's anonymous memory every few milliseconds; a shorter peak can escape it.
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { RespClient } from "./resp-client.ts";

const PAUSE_MS = 2;

export interface Peaks {
  readonly memoryMiB: number;
  readonly pingMs: number;
}

interface Watched {
  readonly pid: number;
  readonly port: number;
}

export class Bystander {
  readonly #worker: Worker;
  #failure: unknown;

  constructor(node: Watched) {
    this.#worker = new Worker(import.meta.filename, { workerData: node });
    this.#worker.on("error", (error) => (this.#failure = error));
  }

  /** Since the last call. A PING that is under way is waited for. @throws where a PING has failed */
  async takePeaks(): Promise<Peaks> {
    if (this.#failure !== undefined) throw this.#failure;
    this.#worker.postMessage("peaks");
    const [peaks] = await once(this.#worker, "message");
    return peaks;
  }

  async stop(): Promise<void> {
    await this.#worker.terminate();
  }
}

function anonymousMiB(pid: number): number {
  const found = /^RssAnon:\s*(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"));
  if (found === null) throw new Error(`Cannot read the memory of process ${pid}: it has ended`);
  return Number(found[1]) / 1024;
}

async function watch({ pid, port }: Watched): Promise<never> {
  const client = new RespClient(port);
  let [memoryMiB, pingMs, isAsked] = [0, 0, false];
  const sample = (): number => (memoryMiB = Math.max(memoryMiB, anonymousMiB(pid)));
  setInterval(sample, PAUSE_MS);
  parentPort!.on("message", () => (isAsked = true));
  for (;;) {
    const startMs = performance.now();
    await client.ask(["PING"]);
    pingMs = Math.max(pingMs, performance.now() - startMs);
    if (isAsked) {
      parentPort!.postMessage({ memoryMiB: sample(), pingMs } satisfies Peaks);
      [memoryMiB, pingMs, isAsked] = [0, 0, false];
    }
    await Bun.sleep(PAUSE_MS);
  }
}

if (!isMainThread) void watch(workerData);

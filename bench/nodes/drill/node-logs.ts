/**
 * What the nodes have logged: who syncs, who has paused, and who has marked whom down. The drill follows the files
 * instead of asking the nodes, so watching costs them nothing.
 *
 * A verdict is one incarnation of a member that is marked down, however many nodes then log it. It is false unless its
 * first line falls between a kill of that member and the moment at which its next process joins the gossip.
 */
import { closeSync, openSync, readSync, statSync } from "node:fs";
import type { RealNode } from "../real-process.ts";

interface Line {
  readonly time: string;
  readonly event: string;
  readonly name?: string;
  readonly incarnation?: number;
}

/** One process of a node. */
interface Life {
  offset: number;
  isSyncing: boolean;
  /** When it marked each member down, in Unix ms. */
  readonly downs: Map<string, number>;
}

interface Outage {
  readonly name: string;
  readonly fromMs: number;
  untilMs: number;
}

export class NodeLogs {
  /** By log file. */
  readonly #lives = new Map<string, Life>();
  readonly #verdicts = new Map<string, { readonly name: string; readonly atMs: number }>();
  readonly #outages: Outage[] = [];
  readonly #pausesMs: number[] = [];

  /** Reads the lines that are new. */
  follow(node: RealNode): void {
    const life = this.#lifeOf(node);
    const bytes = Buffer.allocUnsafe(statSync(node.logFile).size - life.offset);
    if (bytes.length === 0) return;
    const file = openSync(node.logFile, "r");
    const read = bytes.subarray(0, readSync(file, bytes, 0, bytes.length, life.offset));
    closeSync(file);
    const whole = read.subarray(0, read.lastIndexOf("\n") + 1);
    life.offset += whole.length;
    // The runtime writes lines of its own, which are not JSON.
    for (const text of whole.toString().split("\n"))
      if (text.startsWith('{"time"')) this.#note(node, life, JSON.parse(text) as Line);
  }

  noteKill(node: RealNode): void {
    this.follow(node);
    this.#outages.push({ name: node.name, fromMs: Date.now(), untilMs: Infinity });
  }

  isSyncing(node: RealNode): boolean {
    return this.#lifeOf(node).isSyncing;
  }

  /** When `observer` marked `member` down, in Unix ms; `undefined` unless it still sees it so. */
  downSinceMs(observer: RealNode, member: RealNode): number | undefined {
    return this.#lifeOf(observer).downs.get(member.name);
  }

  pausesBetween(fromMs: number, untilMs: number): number {
    return this.#pausesMs.filter((atMs) => atMs >= fromMs && atMs < untilMs).length;
  }

  falseVerdictsBetween(fromMs: number, untilMs: number): number {
    return [...this.#verdicts.values()].filter(
      ({ name, atMs }) => atMs >= fromMs && atMs < untilMs && !this.#wasDead(name, atMs),
    ).length;
  }

  #wasDead(member: string, atMs: number): boolean {
    return this.#outages.some(
      ({ name, fromMs, untilMs }) => name === member && fromMs <= atMs && atMs <= untilMs,
    );
  }

  #lifeOf({ logFile }: RealNode): Life {
    const life = this.#lives.get(logFile) ?? { offset: 0, isSyncing: false, downs: new Map() };
    this.#lives.set(logFile, life);
    return life;
  }

  #note(node: RealNode, life: Life, { time, event, name = "", incarnation }: Line): void {
    const atMs = Date.parse(time);
    if (event === "paused") this.#pausesMs.push(atMs);
    else if (event === "member_alive" || event === "member_suspect") life.downs.delete(name);
    else if (event === "member_down") {
      life.downs.set(name, atMs);
      const verdict = `${name} ${incarnation}`;
      if (atMs < (this.#verdicts.get(verdict)?.atMs ?? Infinity))
        this.#verdicts.set(verdict, { name, atMs });
    } else if (event === "syncing" || event === "serving") {
      life.isSyncing = event === "syncing";
      for (const outage of this.#outages)
        if (outage.name === node.name) outage.untilMs = Math.min(outage.untilMs, atMs);
    }
  }
}

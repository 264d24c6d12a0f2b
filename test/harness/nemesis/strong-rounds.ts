/**
 * The simulator's clients of a strong bucket, for a run of any length. Their calls get slower with the number of calls
 * before, so each minute has new clients, on keys with a prefix of their own.
 */
import type { ClientWorld, Heard } from "../../../src/simulator/clients.ts";
import { STRONG_BUCKET, StrongClients } from "../../../src/simulator/features/strong-clients.ts";
import { eachOf } from "../drills/cluster-load.ts";
import type { CountCall, KeyCalls } from "./key-calls.ts";
import { withSend } from "./real-world.ts";

const ROUND_MS = 60_000;
const KEYS_PATH = "/v1/kv/";
/** The retry of a `PATCH` may get the current value if its own was longer than this (docs/reference/guarantees.md). */
const REMEMBERED_BYTES_MAX = 64;

export class StrongRounds {
  readonly #world: ClientWorld;
  readonly #seed: string;
  readonly #clientCount: number;
  readonly #rounds: StrongClients[] = [];
  readonly #counts: KeyCalls["counts"] = {};

  constructor(world: ClientWorld, seed: string, clientCount: number) {
    this.#world = world;
    this.#seed = seed;
    this.#clientCount = clientCount;
  }

  async prepare(): Promise<void> {
    const missing = await new StrongClients(this.#world, this.#seed).prepare();
    if (missing !== "") throw new Error(missing);
  }

  async run(untilMs: number): Promise<void> {
    while (this.#world.nowMs < untilMs) {
      const round = this.#rounds.length;
      const world = withSend(this.#world, (node, path, init) =>
        this.#send(node, placeOf(round, path.split("/").at(-1)!), init),
      );
      const clients = new StrongClients(world, `${this.#seed}/${round}`);
      clients.clientCount = this.#clientCount;
      this.#rounds.push(clients);
      await clients.run(Math.min(untilMs, world.nowMs + ROUND_MS));
    }
  }

  /** Reads and writes each key once more. @throws Error if one does not answer */
  async end(): Promise<void> {
    const complaints: string[] = [];
    await eachOf(this.#rounds, async (clients) => {
      const complaint = await clients.end();
      if (complaint !== "") complaints.push(complaint);
    });
    for (const [place, calls] of Object.entries(this.#counts)) {
      const startMs = this.#world.nowMs;
      const result = countIn(await this.#world.send(0, KEYS_PATH + place, {}));
      const endMs = this.#world.nowMs;
      if (result === undefined) complaints.push(`${place} cannot be read when all is well`);
      else calls.push({ kind: "read", name: "final", startMs, endMs, outcome: "ok", result });
    }
    if (complaints.length > 0) throw new Error(complaints.join("\n"));
  }

  calls(): KeyCalls {
    const registers = this.#rounds.flatMap(({ calls }, round) =>
      [...calls].map(([key, own]) => [placeOf(round, key), own] as const),
    );
    return { registers: Object.fromEntries(registers), counts: this.#counts, lists: {} };
  }

  /** Records the increments, which the clients keep to themselves. All attempts of one make one call. */
  async #send(node: number, place: string, init: RequestInit): Promise<Heard> {
    if (init.method !== "PATCH") return this.#world.send(node, KEYS_PATH + place, init);
    const name = new Headers(init.headers).get("Idempotency-Key")!;
    const calls = (this.#counts[place] ??= []);
    const earlier = calls.findIndex((call) => call.name === name);
    const startMs = this.#world.nowMs;
    const open: CountCall = {
      kind: "add",
      name,
      startMs,
      endMs: startMs,
      outcome: "info",
      result: 0,
    };
    const index = earlier >= 0 ? earlier : calls.push(open) - 1;
    // An attempt that a paused node reads late is a retry too, so a later attempt replaces the call.
    const call = (calls[index] = { ...calls[index]! });
    const heard = await this.#world.send(node, KEYS_PATH + place, init);
    if (typeof heard === "string" || heard.status !== 200) return heard;
    const isOnly = earlier < 0 && calls[index] === call;
    if (isOnly || heard.text.length <= REMEMBERED_BYTES_MAX)
      calls[index] = { ...call, endMs: this.#world.nowMs, outcome: "ok", result: countIn(heard)! };
    return heard;
  }
}

const placeOf = (round: number, key: string): string => `${STRONG_BUCKET}/r${round}-${key}`;

/** The count is the whole value, or its field `next`. */
function countIn(heard: Heard): number | undefined {
  if (typeof heard === "string") return undefined;
  if (heard.status !== 200) return heard.status === 404 ? 0 : undefined;
  const value: number | { next: number } = JSON.parse(heard.text);
  return typeof value === "number" ? value : value.next;
}

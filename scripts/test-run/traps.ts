/**
 * Preloaded for the tests on the virtual clock. A timer, a socket or another process would make their result depend on
 * the machine, so each throws here. The test fails even if the code under test has caught that error.
 *
 * A timer of no delay only yields to the event loop, and a child process of the simulator has a virtual clock too.
 */
import { afterAll, afterEach } from "bun:test";
import childProcess from "node:child_process";
import dgram from "node:dgram";
import net from "node:net";
import { REAL_TIME } from "./tiers.ts";

type Call = (...words: unknown[]) => unknown;

const SIMULATOR_SCRIPT = /(^|\/)test\/(planted|simulator)\/[\w/.-]+\.ts$/;

const sprung: Error[] = [];
const realTimeout = setTimeout;

/** @param isHarmless whether a call with these arguments may pass */
function trap(owner: object, name: string, isHarmless: Call = () => false): void {
  const original = Reflect.get(owner, name) as Call; // Each caller names a function.
  const trapped = new Proxy(original, {
    apply(target, self, words: unknown[]): unknown {
      return isHarmless(...words) ? Reflect.apply(target, self, words) : spring(name);
    },
    construct: () => spring(name),
  });
  if (!Reflect.set(owner, name, trapped)) throw new Error(`Cannot trap ${name}`);
}

function spring(name: string): never {
  const error = new Error(
    `Cannot call ${name} on the virtual clock; use the simulator, or add the line "${REAL_TIME}" to the test file`,
  );
  sprung.push(error);
  // Code that catches the error may then wait for ever.
  realTimeout(failIfSprung, 0);
  throw error;
}

function failIfSprung(): void {
  const [first] = sprung.splice(0);
  if (first !== undefined) throw first;
}

function runsSimulator(command: unknown): boolean {
  if (!Array.isArray(command) || !command.includes(process.execPath)) return false;
  return command.some((word) => SIMULATOR_SCRIPT.test(word));
}

trap(globalThis, "setTimeout", (_, delayMs) => !delayMs);
trap(Bun, "sleep", (delayMs) => delayMs === 0);
for (const name of ["setInterval", "fetch", "WebSocket", "Worker"]) trap(globalThis, name);
for (const name of ["sleepSync", "serve", "listen", "connect", "udpSocket", "$"]) trap(Bun, name);
for (const name of ["spawn", "spawnSync"]) trap(Bun, name, runsSimulator);
trap(AbortSignal, "timeout");
trap(net.Socket.prototype, "connect");
trap(net.Server.prototype, "listen");
trap(dgram.Socket.prototype, "bind");
trap(childProcess.ChildProcess.prototype, "spawn");

afterEach(failIfSprung);
afterAll(failIfSprung);

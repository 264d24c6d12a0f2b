/** The guards of HTTP, applied to one connection of the port for Redis. */
import { HutchError } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { MemoryPressure } from "../../ports/memory.ts";
import type { CommandCaller } from "../../redis/command-caller.ts";
import {
  type ClientGate,
  type KeyOperation,
  type ObservedCommand,
  UNMETERED,
  operationOf,
} from "../../redis/connection/client-gate.ts";
import type { CommandMonitor } from "./command-monitor.ts";
import { type BodyRoom, SMALL_BYTES_MAX } from "../request/body-room.ts";
import type { RequestIds } from "../request/request-context.ts";
import { TokenCaller } from "../tokens/command-caller.ts";
import type { Grant } from "../tokens/grant.ts";
import type { Access } from "./access.ts";
import type { Admission } from "./admission.ts";
import type { Requester } from "./audit.ts";
import { HEAVY_PATIENCE_MS } from "./heavy-calls.ts";
import { HeavyCommands, type Turn } from "./heavy-commands.ts";
import { HeldSlots } from "./held-slots.ts";

/** The part of `HttpServices` that it uses. */
interface Guards {
  readonly clock: Clock;
  readonly access?: Access;
  readonly memory?: MemoryPressure;
  readonly room: BodyRoom;
  readonly admission: Admission;
  readonly commands: CommandMonitor;
  readonly requestIds: RequestIds;
}

export class CommandGate implements ClientGate, Requester {
  /** The id of the connection. */
  readonly id: string;
  readonly clientAddress: string;
  /** The last one that the client had, for the audit log. */
  grant: Grant | undefined = undefined;
  readonly slots: HeldSlots;
  readonly #guards: Guards;
  readonly #heavy: HeavyCommands;
  #authorization = "";
  /** The bytes of commands for which `room` has reserved `#takenBytes`. */
  #heldBytes = 0;
  #takenBytes = 0;
  #isClosed = false;
  /** Set while the connection takes the commands whose wait has reached its deadline. */
  #isOverdue = false;

  constructor(guards: Guards, clientAddress: string) {
    this.#guards = guards;
    this.slots = new HeldSlots(guards.admission.load);
    this.#heavy = new HeavyCommands(guards.admission.heavy, (onTurn, signal) =>
      this.#turnOf(onTurn, signal),
    );
    this.id = guards.requestIds.next();
    this.clientAddress = clientAddress;
    guards.commands.clientCount++;
  }

  logIn(token: string): void {
    this.grant = this.#guards.access?.grantOf(`Bearer ${token}`);
    this.#authorization = `Bearer ${token}`;
  }

  logOut(): void {
    [this.grant, this.#authorization] = [undefined, ""];
  }

  admit(name: string): void {
    const { access, memory } = this.#guards;
    const grant = this.#currentGrant();
    if (this.#isOverdue && (name === "EXEC" || !UNMETERED.has(name))) {
      this.#guards.admission.countRefusal();
      throw new HutchError(
        "overloaded",
        "Cannot run the command in time: the node is overloaded; try again",
      );
    }
    if (grant !== undefined && !UNMETERED.has(name)) access?.charge(grant);
    if (memory?.isOver === true && operationOf(name) === "write")
      throw new HutchError("overloaded", "Cannot write: the node is near its memory limit");
  }

  get isOpen(): boolean {
    return this.#guards.admission.isOpen;
  }

  waitForTurn(bucket: string, onTurn: () => void, signal: AbortSignal): void {
    const token = this.grant?.id ?? "";
    this.#guards.admission.wait({ token, bucket, ...this.#turnOf(onTurn, signal) });
  }

  mayBegin(bucket: string, name: string, onTurn: () => void, signal: AbortSignal): boolean {
    if (this.#isOverdue) return true;
    return this.#heavy.mayBegin(this.grant?.id ?? "", bucket, name, onTurn, signal);
  }

  /** Clients of Redis do not retry, so they are held back for long before they are refused. */
  #turnOf(onTurn: () => void, signal: AbortSignal): Turn {
    const refuse = (): void => {
      if (signal.aborted) return;
      this.#isOverdue = true;
      onTurn();
      this.#isOverdue = false;
    };
    const deadlineMs = this.#guards.clock.monoMs() + HEAVY_PATIENCE_MS;
    return { begin: onTurn, refuse, deadlineMs, signal, bytes: 0 };
  }

  begin(): () => void {
    const generation = this.slots.begin(1);
    this.#heavy.begun();
    return () => {
      this.slots.end(1, generation);
      this.#heavy.ended();
    };
  }

  callerOf(bucket: string): CommandCaller {
    const audit = this.#guards.commands.auditOf(this, bucket);
    return new TokenCaller(
      () => this.#currentGrant(),
      bucket,
      audit,
      (costMs) => this.#heavy.addCost(bucket, costMs),
      () => {
        this.#heavy.giveBack();
        this.slots.giveBack();
      },
    );
  }

  requireBucket(bucket: string): void {
    this.#currentGrant()?.requireBucket(bucket);
  }

  #currentGrant(): Grant | undefined {
    return (this.grant = this.#guards.access?.grantOf(this.#authorization));
  }

  /** The memory guard is asked once for each `SMALL_BYTES_MAX` that the client's commands grow by. */
  hold(bytes: number, isBacklog = false): void {
    const { room } = this.#guards;
    if (bytes > this.#heldBytes + SMALL_BYTES_MAX && !this.#isClosed) {
      const grownBytes = bytes - this.#heldBytes;
      this.#takenBytes += isBacklog
        ? room.takeBacklog(grownBytes)
        : room.takeBytes(grownBytes, "the command");
      this.#heldBytes = bytes;
    } else if (bytes < this.#heldBytes) {
      const keptBytes = (this.#takenBytes / this.#heldBytes) * bytes;
      room.release(this.#takenBytes - keptBytes);
      [this.#heldBytes, this.#takenBytes] = [bytes, keptBytes];
    }
  }

  received(bytes: number): void {
    this.#guards.room.noteGarbage(bytes);
  }

  noteStall(bytes: number, limit: string): void {
    this.#guards.commands.noteStall(this, bytes, limit);
  }

  observe(name: string, operation: KeyOperation | undefined): ObservedCommand {
    return this.#guards.commands.begin(this, name, operation);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.hold(0);
    this.#guards.commands.clientCount--;
  }
}

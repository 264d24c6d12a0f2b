/** The faults in their order. The first five hit one node each, so at least one of them hits the leader of etcd. */
import { type Machine, NODE_COUNT, SMALL_DISK_INDEX, type Site } from "./machine.ts";
import type { Operator } from "./operators.ts";

/** A node may free some space by itself. */
const FILL_EVERY_MS = 250;
const LOSS_PERCENT = 25;
/** The duration of a fault that the bench ends, in a run of the default length. */
export const HOLD_SECONDS = 60;

export interface Fault {
  readonly name: string;
  /** With the time to recover, in a run of the default length. */
  readonly seconds: number;
  readonly victim: number | "all";
  readonly needs?: keyof Site["whyNot"];
  /** The victim may look healthy during this fault. */
  readonly mayPassCheck?: boolean;
  /** Begins the fault and ends it. `hold` waits for its duration. */
  act(operator: Operator, victim: Machine, hold: () => Promise<void>): Promise<void>;
}

export const FAULTS: readonly Fault[] = [
  { name: "kill", seconds: 85, victim: 0, act: kill },
  { name: "sigstop", seconds: 85, victim: 1, act: pause },
  {
    name: "no-packets",
    seconds: 85,
    victim: 2,
    needs: "namespaces",
    act: (_, victim, hold) => victim.withoutPackets(hold),
  },
  {
    name: "no-tcp",
    seconds: 85,
    victim: 3,
    needs: "namespaces",
    act: (_, victim, hold) => victim.withoutTcp(hold),
  },
  { name: "full-disk", seconds: 85, victim: SMALL_DISK_INDEX, needs: "smallDisk", act: fillDisk },
  {
    name: "packet-loss",
    seconds: 90,
    victim: 0,
    needs: "namespaces",
    mayPassCheck: true,
    act: (_, victim, hold) => victim.losingPackets(LOSS_PERCENT, hold),
  },
  {
    name: "rolling-restart",
    seconds: 85,
    victim: "all",
    act: (operator) => operator.restartInTurn(),
  },
  {
    name: "join",
    seconds: 45,
    victim: NODE_COUNT,
    act: (operator, victim) => operator.join(victim),
  },
  { name: "leave", seconds: 45, victim: 1, act: (operator, victim) => operator.leave(victim) },
];

async function kill(operator: Operator, victim: Machine, hold: () => Promise<void>): Promise<void> {
  victim.signal("SIGKILL");
  await hold();
  operator.start(victim);
}

async function pause(_: Operator, victim: Machine, hold: () => Promise<void>): Promise<void> {
  victim.signal("SIGSTOP");
  await hold();
  victim.signal("SIGCONT");
}

async function fillDisk(
  operator: Operator,
  victim: Machine,
  hold: () => Promise<void>,
): Promise<void> {
  const disk = victim.disk!;
  const timer = setInterval(() => disk.topUp(0), FILL_EVERY_MS);
  await hold();
  clearInterval(timer);
  disk.free();
  // etcd exits on a full disk, which may take it a moment.
  await Bun.sleep(FILL_EVERY_MS);
  if (!victim.isRunning) operator.start(victim);
}

/**
 * The network between simulated machines, and what goes wrong on it.
 *
 *   const { transport, datagrams } = world.node("a").peerPorts("a:7947");
 *   const heal = world.network.partition(["a", "b"], ["c"]);
 *   world.run(5_000);
 *   heal();
 *
 * Faults are set between machines, by name, in one direction each. Ports belong to processes and die with them. How a
 * process dies decides what the others see: after a kill, its operating system closes its links at once or, depending
 * on the seed, is gone as well. After a power loss the machine does not respond until it is back.
 */
import { assert } from "../base/assert.ts";
import { HutchError } from "../base/errors.ts";
import type { PeerAddress, PeerPorts } from "../ports/transport.ts";
import { SimDatagrams } from "./network-datagrams.ts";
import { type Network, type SimMachine, type SimPorts, SimTransport } from "./network-link.ts";
import { type PathFaults, SimPath, type Traffic } from "./network-path.ts";
import { SimProcess, type SimScheduler } from "./scheduler.ts";

/** How often a killed process leaves no trace: its machine hangs, or a firewall forgets it. */
const SILENT_DEATH_CHANCE = 0.25;

/** Ends a fault; calling it again does nothing. */
export type Heal = () => void;

export class SimNetwork implements Network {
  readonly scheduler: SimScheduler;
  readonly wire = new SimProcess("network");
  /** The round trip that distance adds between any two machines. Set it before their first message. */
  distanceMs = 0;
  /** The latest ports at each address. A connection to a dead process still reaches its machine. */
  private readonly ports = new Map<PeerAddress, SimPorts & PeerPorts>();
  private readonly paths = new Map<string, Map<string, SimPath>>();
  /** Machines that do not respond until their next process binds. */
  private readonly silent = new Set<string>();
  /** What each name resolves to. */
  private readonly names = new Map<PeerAddress, PeerAddress>();
  private readonly heals = new Set<Heal>();
  private defaults: PathFaults = {};

  constructor(scheduler: SimScheduler) {
    this.scheduler = scheduler;
  }

  /** The ports of `owner` at `address`, made on first use. @throws HutchError `port-in-use` */
  bind(machine: SimMachine, owner: SimProcess, address: PeerAddress): PeerPorts {
    assert(owner.isAlive, "a process that binds is alive");
    const holder = this.ports.get(address);
    if (holder?.transport.isListening) {
      if (holder.transport.owner === owner) return holder;
      throw new HutchError(
        "port-in-use",
        `Cannot listen on "${address}": another process has the port`,
      );
    }
    this.scheduler.noteCall(owner, `bind ${address}`);
    const transport = new SimTransport(this, machine, owner, address);
    const ports = { transport, datagrams: new SimDatagrams(transport) };
    this.ports.set(address, ports);
    this.silent.delete(machine.name);
    owner.onDeath(() => this.died(transport));
    return ports;
  }

  // Faults.

  /** The path between two machines, to look at or to disturb: `path("a", "b").faults = { lossChance: 0.1 }`. */
  path(from: string, to: string): SimPath {
    const paths = this.paths.get(from) ?? new Map<string, SimPath>();
    this.paths.set(from, paths);
    let path = paths.get(to);
    if (path === undefined) {
      path = new SimPath(this.scheduler.prng.fork(`network/${from}>${to}`));
      path.faults = this.defaults;
      path.oneWayMs = this.distanceMs / 2;
      paths.set(to, path);
    }
    return path;
  }

  /** Sets the faults of every path, also of those that are not used yet. */
  disturb(faults: PathFaults): void {
    this.note(`disturb ${JSON.stringify(faults)}`);
    this.defaults = faults;
    for (const path of this.allPaths()) path.faults = faults;
  }

  /** Cuts one direction. */
  block(from: string, to: string): Heal {
    return this.cut([[from, to]], `block ${from}>${to}`);
  }

  /** Drops the datagrams that `from` sends to `to`, or the links that it opens there. Links of `to` still work. */
  filter(from: string, to: string, traffic: Traffic): Heal {
    const { filterCounts } = this.path(from, to);
    filterCounts[traffic]++;
    return this.healing(`filter ${traffic} ${from}>${to}`, () => filterCounts[traffic]--);
  }

  /** From now on, `name` resolves to `address` on all machines. Datagrams carry the address as their source. */
  point(name: PeerAddress, address: PeerAddress): void {
    this.note(`point ${name} to ${address}`);
    this.names.set(name, address);
  }

  /** Machines of different groups cannot reach each other. Those in no group reach all. */
  partition(...groups: readonly (readonly string[])[]): Heal {
    const pairs = groups.flatMap((group) =>
      groups.filter((other) => other !== group).flatMap((other) => pairsOf(group, other)),
    );
    return this.cut(pairs, `partition ${groups.map((group) => group.join()).join("|")}`);
  }

  /** Cuts `name` off from all `others`. */
  isolate(name: string, others: readonly string[]): Heal {
    return this.partition(
      [name],
      others.filter((other) => other !== name),
    );
  }

  /** Ends all cuts and disturbances. */
  healAll(): void {
    for (const heal of this.heals) heal();
    this.disturb({});
  }

  // For the parts of the network.

  machineAt(address: PeerAddress): string | undefined {
    return this.boundAt(address)?.transport.machine.name;
  }

  portsAt(address: PeerAddress): SimPorts | undefined {
    const ports = this.boundAt(address);
    return ports?.transport.owner.isAlive === true ? ports : undefined;
  }

  private boundAt(address: PeerAddress): SimPorts | undefined {
    return this.ports.get(this.names.get(address) ?? address);
  }

  isCut(from: string, to: string, traffic?: Traffic): boolean {
    if (this.silent.has(to) || this.silent.has(from)) return true;
    const { isBlocked, filterCounts } = this.path(from, to);
    return isBlocked || (traffic !== undefined && filterCounts[traffic] > 0);
  }

  later(delayUs: number, owner: SimProcess, label: string, run: () => void): void {
    this.scheduler.at(this.scheduler.nowUs() + delayUs, owner, label, run);
  }

  private died({ machine, links }: SimTransport): void {
    const draws = this.path(machine.name, machine.name).stream("death");
    const isSilent = draws.chance(SILENT_DEATH_CHANCE) || !machine.hasPower;
    this.note(`${machine.name} died${isSilent ? " silently" : ""}`);
    if (isSilent) this.silent.add(machine.name);
    for (const end of links) end.die(isSilent);
  }

  private cut(pairs: readonly (readonly [from: string, to: string])[], what: string): Heal {
    const paths = pairs.map(([from, to]) => this.path(from, to));
    for (const path of paths) path.blockCount++;
    return this.healing(what, () => {
      for (const path of paths) path.blockCount--;
    });
  }

  private healing(what: string, undo: () => void): Heal {
    this.note(what);
    const heal = (): void => {
      if (!this.heals.delete(heal)) return;
      this.note(`heal: ${what}`);
      undo();
    };
    this.heals.add(heal);
    return heal;
  }

  private allPaths(): SimPath[] {
    return [...this.paths.values()].flatMap((paths) => [...paths.values()]);
  }

  private note(what: string): void {
    this.scheduler.noteCall(this.wire, what);
  }
}

function pairsOf(left: readonly string[], right: readonly string[]): [string, string][] {
  return left.flatMap((from) => right.map((to): [string, string] => [from, to]));
}

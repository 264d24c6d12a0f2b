/**
 * Links between simulated machines: two ends, and a lane of parcels in each direction.
 *
 *   send -> [ lane: in order, each after its delay ] -> [ inbox of the other process ] -> message()
 *
 * If a lane's path is cut in either direction (acknowledgements use the other one), it keeps its parcels and retries,
 * as TCP does. After a random time it gives up and notifies its own end. The other end finds out only when it sends to
 * the closed end and gets a reset.
 *
 * The wire is a separate process that never dies or pauses. The two ends are notified in events of their own processes.
 */
import { assert } from "../base/assert.ts";
import type { Prng } from "../base/prng.ts";
import {
  EXPORTER_BYTES,
  type Link,
  type LinkEvents,
  MESSAGE_BYTES_MAX,
  type AcceptedLink,
  HELLO_BYTES_MAX,
  LinkRefusedError,
  type PeerAddress,
  type RefusedLink,
  type Transport,
} from "../ports/transport.ts";
import type { SimPath, Traffic } from "./network-path.ts";
import type { SimProcess, SimScheduler } from "./scheduler.ts";

export interface SimMachine {
  readonly name: string;
  readonly hasPower: boolean;
}

/** The network between machines. */
export interface Network {
  readonly scheduler: SimScheduler;
  /** Carries the traffic in flight, and stands for the operating systems of all machines. Nothing stops it. */
  readonly wire: SimProcess;
  machineAt(address: PeerAddress): string | undefined;
  /** The listener at the address; `undefined` if its process is dead. */
  portsAt(address: PeerAddress): SimPorts | undefined;
  path(from: string, to: string): SimPath;
  /** Nothing gets from one to the other, or no `traffic` of this kind. */
  isCut(from: string, to: string, traffic?: Traffic): boolean;
  later(delayUs: number, owner: SimProcess, label: string, run: () => void): void;
}

/** The ports of one process. */
export interface SimPorts {
  readonly transport: SimTransport;
  readonly datagrams: { arrive(bytes: Uint8Array, from: PeerAddress): void };
}

/** The capacity of both kernels' socket buffers, beyond which `bufferedBytes` grows. */
const SOCKET_BYTES = 256 * 1024;
const RETRY_US_MIN = 200_000;
const RETRY_US_MAX = 1_000_000;
const GIVE_UP_MS_MIN = 5_000;
const GIVE_UP_MS_MAX = 15_000;

type Parcel =
  /** The response to a hello, always first from the side that accepted. */
  | { readonly kind: "welcome"; readonly bytes: Uint8Array; readonly dueUs: number }
  | { readonly kind: "message"; readonly bytes: Uint8Array; readonly dueUs: number }
  /** `bytes` is empty. */
  | { readonly kind: "end"; readonly bytes: Uint8Array; readonly dueUs: number };

/** One direction of a link. */
class SimDirection {
  waitingBytes = 0;
  private readonly network: Network;
  private readonly from: SimLinkEnd;
  private readonly to: SimLinkEnd;
  /** The end that has opened the link. */
  private readonly client: SimLinkEnd;
  private parcels: Parcel[] = [];
  private lastDueUs = 0;
  private isMoving = false;
  private retryUs = RETRY_US_MIN;
  /** When the lane gives up; -1 while it is not blocked. */
  private giveUpUs = -1;

  constructor(from: SimLinkEnd, to: SimLinkEnd, client: SimLinkEnd) {
    this.network = from.endpoint.network;
    this.client = client;
    this.from = from;
    this.to = to;
  }

  add(kind: Parcel["kind"], bytes: Uint8Array): void {
    const nowUs = this.network.scheduler.nowUs();
    const path = this.path();
    const sentUs = nowUs + path.transferUs(nowUs, bytes.length);
    this.lastDueUs = Math.max(this.lastDueUs, sentUs + path.messageDelayUs());
    this.parcels.push({ kind, bytes, dueUs: this.lastDueUs });
    this.waitingBytes += bytes.length;
    if (!this.isMoving) this.move();
  }

  /** Drops the parcels in flight. */
  clear(): void {
    this.parcels = [];
    this.waitingBytes = 0;
  }

  private path(): SimPath {
    return this.network.path(this.from.endpoint.machine.name, this.to.endpoint.machine.name);
  }

  private isCut(): boolean {
    const server = this.client === this.from ? this.to : this.from;
    const [caller, callee] = [this.client.endpoint.machine.name, server.endpoint.machine.name];
    return this.network.isCut(caller, callee, "calls") || this.network.isCut(callee, caller);
  }

  private move(): void {
    const head = this.parcels[0];
    this.isMoving = head !== undefined;
    if (head === undefined) return;
    const delayUs = Math.max(0, head.dueUs - this.network.scheduler.nowUs());
    this.network.later(delayUs, this.network.wire, `${head.kind} arrives`, () => this.arrive());
  }

  private arrive(): void {
    const head = this.parcels[0];
    if (head !== undefined && (this.isCut() || this.path().isTooLong(head.bytes)))
      return this.retryLater();
    this.giveUpUs = -1;
    this.retryUs = RETRY_US_MIN;
    this.hand();
    this.move();
  }

  private hand(): void {
    const head = this.parcels[0];
    // The link may have ended since this event was scheduled.
    if (head === undefined || head.dueUs > this.network.scheduler.nowUs()) return;
    this.parcels.shift();
    this.waitingBytes -= head.bytes.length;
    // A closed end responds with a reset.
    if (!this.to.take(head)) this.from.endSoon("reset by the peer");
  }

  private retryLater(): void {
    const { scheduler, wire } = this.network;
    if (this.giveUpUs < 0) {
      const patienceMs = this.path().stream("give-up").between(GIVE_UP_MS_MIN, GIVE_UP_MS_MAX);
      this.giveUpUs = scheduler.nowUs() + patienceMs * 1000;
    }
    if (scheduler.nowUs() >= this.giveUpUs) {
      this.clear();
      this.from.endSoon("no acknowledgement: timed out");
    }
    this.network.later(this.retryUs, wire, "retransmission", () => this.arrive());
    this.retryUs = Math.min(this.retryUs * 2, RETRY_US_MAX);
  }
}

/** One end of a link, which belongs to one process. */
export class SimLinkEnd implements Link {
  readonly endpoint: SimTransport;
  isOpen = false;
  /** Ended, or given up before it was open. */
  isOver = false;
  exporter: Uint8Array | undefined = undefined;
  private outgoing: SimDirection | undefined;
  private peer: SimLinkEnd | undefined;
  private events: LinkEvents | undefined;
  private readonly inbox: Parcel[] = [];
  private inboxBytes = 0;
  private readonly onWelcome: (hello: Uint8Array) => void;
  private readonly onEnded: (reason: string) => void;

  /** @param onEnded also called if the link ends before it was open */
  constructor(
    endpoint: SimTransport,
    onWelcome: (hello: Uint8Array) => void,
    onEnded: (reason: string) => void,
  ) {
    this.endpoint = endpoint;
    this.onWelcome = onWelcome;
    this.onEnded = onEnded;
  }

  static join(client: SimLinkEnd, server: SimLinkEnd): void {
    client.peer = server;
    server.peer = client;
    client.outgoing = new SimDirection(client, server, client);
    server.outgoing = new SimDirection(server, client, client);
    if (!client.isOver) client.endpoint.links.add(client);
    server.endpoint.links.add(server);
  }

  get bufferedBytes(): number {
    const { lane, peer } = this.joined();
    return Math.max(0, lane.waitingBytes + peer.inboxBytes - SOCKET_BYTES);
  }

  welcome(hello: Uint8Array): void {
    this.joined().lane.add("welcome", hello.slice());
  }

  /** Opens the link and hands it to its process. */
  begin(open: (link: Link) => LinkEvents): void {
    this.isOpen = true;
    const events = open(this);
    this.events = events;
    // It may have been closed meanwhile.
    if (this.isOver) events.ended("closed");
  }

  send(message: Uint8Array): void {
    if (!this.isOpen || !this.endpoint.owner.isAlive) return;
    const { network, owner } = this.endpoint;
    const { lane, peer } = this.joined();
    network.scheduler.noteCall(owner, `message to ${peer.endpoint.address} ${message.length}`);
    if (message.length > MESSAGE_BYTES_MAX) return this.finish("a message is too long");
    lane.add("message", message.slice());
  }

  close(): void {
    if (this.isOpen && this.endpoint.owner.isAlive) this.finish("closed");
  }

  /** Gives up before the welcome has arrived. The other side may have accepted meanwhile. */
  abandon(): void {
    this.isOver = true;
    this.endpoint.links.delete(this);
    if (this.peer !== undefined) this.sendEnd();
  }

  /** The process has died. Its operating system closes the link, or (`isSilent`) is gone too. */
  die(isSilent: boolean): void {
    this.isOver = true;
    this.isOpen = false;
    if (isSilent) this.joined().lane.clear();
    else this.sendEnd();
  }

  endSoon(reason: string): void {
    if (this.isOver) return;
    const { network, owner } = this.endpoint;
    network.later(0, owner, `link ends: ${reason}`, () => this.end(reason));
  }

  /** Accepts a parcel from the wire. Returns false if this end is closed. */
  take(parcel: Parcel): boolean {
    if (this.isOver) return parcel.kind === "end";
    this.inbox.push(parcel);
    this.inboxBytes += parcel.bytes.length;
    const { network, owner } = this.endpoint;
    const from = this.joined().peer.endpoint.address;
    const label = `${parcel.kind} from ${from} ${parcel.bytes.length}`;
    network.later(0, owner, label, () => this.open());
    return true;
  }

  /** Opens the oldest parcel in the inbox: ties between events must not change the order of messages. */
  private open(): void {
    const parcel = this.inbox.shift();
    if (parcel === undefined) return;
    this.inboxBytes -= parcel.bytes.length;
    if (this.isOver) return;
    if (parcel.kind === "welcome") this.onWelcome(parcel.bytes);
    else if (parcel.kind === "message") this.events?.message(parcel.bytes);
    else this.end("closed by the peer");
  }

  private finish(reason: string): void {
    this.sendEnd();
    this.end(reason);
  }

  /** Parcels in flight either arrive before the close or are lost. Both cases occur. */
  private sendEnd(): void {
    const { network, machine } = this.endpoint;
    const { lane, peer } = this.joined();
    const path = network.path(machine.name, peer.endpoint.machine.name);
    if (path.stream("end").chance(0.5)) lane.clear();
    lane.add("end", new Uint8Array(0));
  }

  private joined(): { readonly lane: SimDirection; readonly peer: SimLinkEnd } {
    const { outgoing: lane, peer } = this;
    assert(lane !== undefined && peer !== undefined, "an end that is used is joined to another");
    return { lane, peer };
  }

  private end(reason: string): void {
    if (this.isOver) return;
    this.isOver = true;
    this.isOpen = false;
    this.endpoint.links.delete(this);
    this.onEnded(reason);
    this.events?.ended(reason);
  }
}

type Accept = (hello: Uint8Array, from: PeerAddress) => AcceptedLink | RefusedLink;

/** The outgoing and incoming connections of one simulated process. */
export class SimTransport implements Transport {
  readonly network: Network;
  readonly machine: SimMachine;
  /** The process whose ports they are. */
  readonly owner: SimProcess;
  readonly address: PeerAddress;
  readonly links = new Set<SimLinkEnd>();
  private readonly dials = new Set<Dial>();
  private accept: Accept = () => ({ kind: "refused", status: 503, body: new Uint8Array(0) });
  private isClosed = false;

  constructor(network: Network, machine: SimMachine, owner: SimProcess, address: PeerAddress) {
    this.network = network;
    this.machine = machine;
    this.owner = owner;
    this.address = address;
  }

  connect(
    to: PeerAddress,
    hello: Uint8Array,
    timeoutMs: number,
    open: (link: Link) => LinkEvents,
  ): Promise<Uint8Array> {
    assert(hello.length <= HELLO_BYTES_MAX, "a hello is short");
    if (this.isClosed) return Promise.reject(new Error("the transport is closed"));
    const { network, owner } = this;
    network.scheduler.noteCall(owner, `connect to ${to} ${hello.length}`);
    return new Promise((resolve, reject) => {
      const dial = new Dial(this, to, open, (outcome) => {
        this.dials.delete(dial);
        if (outcome instanceof Error) reject(outcome);
        else resolve(outcome);
      });
      this.dials.add(dial);
      dial.start(hello.slice(), timeoutMs);
    });
  }

  onConnect(accept: Accept): void {
    this.accept = accept;
  }

  close(): Promise<void> {
    if (!this.isClosed) {
      this.isClosed = true;
      this.network.scheduler.noteCall(this.owner, "transport closes");
      for (const dial of this.dials) dial.fail(new Error("the transport is closed"));
      for (const end of this.links) end.close();
    }
    return Promise.resolve();
  }

  get isListening(): boolean {
    return !this.isClosed && this.owner.isAlive;
  }

  /** Handles an incoming connection, in an event of this process. */
  answer(client: SimLinkEnd, hello: Uint8Array, refuse: (error: Error) => void): void {
    if (this.isClosed) return refuse(new Error("connection refused"));
    const answer = this.accept(hello, client.endpoint.address);
    if (answer.kind === "refused") {
      return refuse(new LinkRefusedError(answer.status, answer.body.slice()));
    }
    const end = new SimLinkEnd(
      this,
      () => undefined,
      () => undefined,
    );
    SimLinkEnd.join(client, end);
    const path = this.network.path(client.endpoint.machine.name, this.machine.name);
    [client.exporter, end.exporter] = drawExporters(path.stream("exporter"));
    end.welcome(answer.hello);
    end.begin((link) => answer.open(link));
  }
}

/** The exporters of the two ends: equal for direct TLS, different behind a proxy, or absent at one end or both. */
function drawExporters(prng: Prng): readonly (Uint8Array | undefined)[] {
  const [one, other] = [prng.bytes(EXPORTER_BYTES), prng.bytes(EXPORTER_BYTES)];
  if (prng.chance(0.5)) return [one, one];
  return [one, other].map((exporter) => (prng.chance(0.5) ? exporter : undefined));
}

/** One attempt to connect: one round trip, or no response at all. */
class Dial {
  private readonly endpoint: SimTransport;
  private readonly to: PeerAddress;
  private readonly end: SimLinkEnd;
  private readonly settle: (outcome: Uint8Array | Error) => void;
  private isSettled = false;

  constructor(
    endpoint: SimTransport,
    to: PeerAddress,
    open: (link: Link) => LinkEvents,
    settle: (outcome: Uint8Array | Error) => void,
  ) {
    this.endpoint = endpoint;
    this.to = to;
    this.settle = settle;
    this.end = new SimLinkEnd(
      endpoint,
      (hello) => {
        this.isSettled = true;
        this.end.begin(open);
        settle(hello);
      },
      (reason) => this.fail(new Error(reason)),
    );
  }

  start(hello: Uint8Array, timeoutMs: number): void {
    const { network, owner, machine } = this.endpoint;
    network.later(Math.ceil(timeoutMs * 1000), owner, "connect times out", () =>
      this.fail(new Error(`Cannot connect to "${this.to}": no response within ${timeoutMs} ms`)),
    );
    const target = network.machineAt(this.to);
    if (target === undefined) {
      return network.later(0, owner, "connect to nobody", () => this.refuse());
    }
    const delayUs = network.path(machine.name, target).messageDelayUs();
    network.later(delayUs, network.wire, `call arrives at ${this.to}`, () => {
      if (!network.isCut(machine.name, target, "calls")) this.ring(target, hello);
    });
  }

  fail(error: Error): void {
    if (this.isSettled) return;
    this.isSettled = true;
    this.end.abandon();
    this.settle(error);
  }

  /** The connection attempt has reached the machine. Its operating system refuses it if no process listens. */
  private ring(target: string, hello: Uint8Array): void {
    const { network } = this.endpoint;
    const refuse = (error: Error): void => this.reply(target, error);
    const callee = network.portsAt(this.to)?.transport;
    if (callee === undefined || !callee.isListening) {
      return refuse(new Error("connection refused"));
    }
    network.later(0, callee.owner, `call from ${this.endpoint.address}`, () =>
      callee.answer(this.end, hello, refuse),
    );
  }

  private reply(target: string, error: Error): void {
    const { network, owner, machine } = this.endpoint;
    const delayUs = network.path(target, machine.name).messageDelayUs();
    network.later(delayUs, owner, "call refused", () => {
      if (!network.isCut(target, machine.name)) this.fail(error);
    });
  }

  private refuse(): void {
    this.fail(new Error(`Cannot connect to "${this.to}": connection refused`));
  }
}

/**
 * Host names of peers and their IP addresses, for deployments in which nodes move between addresses
 * and keep their names, as in Kubernetes.
 *
 *   find(name)    asks the resolver at every attempt to connect, because a node that moved is found only so
 *   last(name)    the last result, for an attempt to which the resolver gives no answer
 *   known(name)   the last result, at once, for datagrams; queries in the background if it is old or missing
 *
 * Callers of one name share one query. A failed query keeps the previous result. IPv4
 * is taken where a name has both.
 */
import { lookup } from "node:dns/promises";
import { isIP } from "node:net";

/** All addresses of a name, in the resolver's order; rejects where it has none. */
export type Resolve = (name: string) => Promise<readonly string[]>;

/** Dots and letters, digits, dashes and underscores between them; at most what DNS takes. */
const NAME_PATTERN =
  /^(?=.{1,253}$)[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?(\.[A-Za-z0-9_-]+)*\.?$/;
const LETTER_PATTERN = /[A-Za-z]/;

/**
 * The limit on cached names. The cache is cleared at the limit, and names in use return with their
 * next message.
 */
const NAMES_MAX = 1024;
/** The limit on concurrent queries, because names also come from other nodes. */
const QUESTIONS_MAX = 64;
/** A result of this age is refreshed when a datagram needs it, and so is a failure. */
const FRESH_MS = 2000;

interface Entry {
  /** Empty before the first answer. */
  hosts: readonly string[];
  askedMs: number;
  question: Promise<readonly string[]> | undefined;
}

/** Whether the host may be a name. A numeric address is not one. */
export function isHostName(host: string): boolean {
  return NAME_PATTERN.test(host) && LETTER_PATTERN.test(host) && isIP(host) === 0;
}

export class PeerNames {
  private readonly entries = new Map<string, Entry>();
  private readonly resolve: Resolve;
  private questions = 0;

  constructor(resolve: Resolve = addressesOf) {
    this.resolve = resolve;
  }

  /** Returns the IP address; `undefined` if the name is not resolved yet. */
  known(name: string): string | undefined {
    const entry = this.entryOf(name);
    const isOld = performance.now() - entry.askedMs >= FRESH_MS;
    // A caller that awaits the result gets the failure. Here the next datagram queries again.
    if (isOld && entry.question === undefined) this.ask(name, entry).catch(() => undefined);
    return entry.hosts[0];
  }

  /** Returns the addresses of the last answer, or none. */
  last(name: string): readonly string[] {
    return this.entries.get(name)?.hosts ?? [];
  }

  /**
   * Returns all IP addresses of the preferred family. Rejects where the resolver knows none, with
   * its reason.
   */
  find(name: string): Promise<readonly string[]> {
    const entry = this.entryOf(name);
    return entry.question ?? this.ask(name, entry);
  }

  private entryOf(name: string): Entry {
    const known = this.entries.get(name);
    if (known !== undefined) return known;
    if (this.entries.size >= NAMES_MAX) this.entries.clear();
    const entry: Entry = { hosts: [], askedMs: -Infinity, question: undefined };
    this.entries.set(name, entry);
    return entry;
  }

  private async ask(name: string, entry: Entry): Promise<readonly string[]> {
    if (this.questions >= QUESTIONS_MAX) throw new Error("too many names are being resolved");
    this.questions++;
    entry.askedMs = performance.now();
    entry.question = this.answerTo(name);
    try {
      entry.hosts = await entry.question;
      return entry.hosts;
    } finally {
      entry.question = undefined;
      this.questions--;
    }
  }

  private async answerTo(name: string): Promise<readonly string[]> {
    const hosts = (await this.resolve(name)).filter((host) => isIP(host) !== 0);
    if (hosts.length === 0) throw new Error("the name has no address");
    const ofVersion4 = hosts.filter((host) => isIP(host) === 4);
    return ofVersion4.length > 0 ? ofVersion4 : hosts;
  }
}

async function addressesOf(name: string): Promise<readonly string[]> {
  return (await lookup(name, { all: true })).map(({ address }) => address);
}

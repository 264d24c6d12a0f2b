/**
 * Clients that fill carts together with PATCH, through any node of a simulated or real cluster. The check knows for
 * each single change whether it may be there at the end.
 *
 *   counts     the n-th increment of a count adds 4^n, so the digits of the sum in base 4 tell how often each counted
 *   members    every add brings a member of its own
 *   replace    removes everything, and brings one digit of a count, and a list in a field of its own
 *
 * A request without a response is retried under its `Idempotency-Key`, and so is an occasional one that had a response.
 * The bucket is strict, so any two quorums intersect. At rest:
 *
 *   - an acknowledged change is there, unless a removal may have seen it
 *   - a change that an acknowledged removal has seen is gone
 *   - nothing counts twice, however many of its attempts had an unknown outcome
 *   - at most one replacement shows its list, as it was sent, and no other shows its digit
 *   - all nodes return the same text, with the members in the order of their bytes
 */
import { compareBytes, utf8 } from "../../base/bytes.ts";
import type { Prng } from "../../base/prng.ts";
import type { Answer, ClientWorld, Heard } from "../clients.ts";

const BUCKET = "carts";
const OPEN_CARTS = 3;
const COUNTS = ["tea", "milk"];
/** Of one count, so that the sum stays below 2^53. */
const DIGITS = 24;
/** Some sort in one way as text in memory, and in another as UTF-8. */
const MARKS = ["", "é", "\uffee", "🐇"];
/** No set would keep it. */
const LIST = ["b", "a", "b"];
const ATTEMPTS_MAX = 4;
const TIMEOUTS_MS = [1000, 300, 60];
const GIVE_UP_MS = 1000;
const READ_TRIES = 40;
const READ_AGAIN_MS = 500;

/** What became of a request and its repetitions. */
interface Done {
  readonly startMs: number;
  /** When the last attempt ended at its node, which may be long after the client has given it up. */
  endMs: number;
  /** When it was first acknowledged; Infinity for never. */
  knownMs: number;
  /** The attempts of unknown outcome. */
  doubts: number;
  /** The attempts after the acknowledgement. */
  repeats: number;
}

/** What the faults of a run excuse for a change that was sent at some time. */
export interface Excuses {
  mayRepeat(sinceMs: number): boolean;
  mayBeLost(sinceMs: number): boolean;
  /** Each attempt of unknown outcome in that period may count. */
  mayMissClaim(fromMs: number, untilMs: number): boolean;
}

const NO_EXCUSES: Excuses = {
  mayRepeat: () => false,
  mayBeLost: () => false,
  mayMissClaim: () => false,
};

interface Item extends Done {
  readonly field: string;
  /** Of a count. */
  readonly digit: number;
  /** Of a set. */
  readonly member: string;
  /** Of a replacement: the field of its list. */
  listField?: string;
}

interface Removal extends Done {
  /** Could it have seen the item at all? */
  isAbout(item: Item): boolean;
  /** Members that its context shows; `undefined` where it takes what it finds. */
  readonly shown: string | undefined;
}

class Cart {
  readonly items: Item[] = [];
  readonly removals: Removal[] = [];
  readonly digits = new Map(COUNTS.map((field) => [field, 0]));
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }
}

interface Shown {
  readonly text: string;
  readonly context: string;
}

export class MergingClients {
  readonly #world: ClientWorld;
  readonly #prng: Prng;
  readonly #carts: Cart[] = [];
  readonly #open: Cart[] = [];
  #requests = 0;
  #isOver = false;

  constructor(world: ClientWorld, prng: Prng) {
    this.#world = world;
    this.#prng = prng;
  }

  /** Changes that were acknowledged. */
  get known(): number {
    const done = this.#carts.flatMap(({ items, removals }) => [...items, ...removals]);
    return done.filter(({ knownMs }) => knownMs < Infinity).length;
  }

  stop(): void {
    this.#isOver = true;
  }

  /** One client, until `stop`. */
  async run(pauseMsMax: number): Promise<void> {
    const round = this.newClient();
    while (!this.#isOver) {
      await this.#world.sleep(this.#prng.between(1, pauseMsMax));
      await round();
    }
  }

  /** Returns the function that makes the next change of a new client. */
  newClient(): () => Promise<void> {
    const shown = new Map<Cart, Shown>();
    return async () => {
      const cart = this.#cart();
      const answer = await this.#change(cart, shown.get(cart));
      if (answer !== undefined)
        shown.set(cart, { text: answer.text, context: answer.headers.get("X-Causal-Context")! });
    };
  }

  /**
   * Increments all counts at a node that is cut off, while the other nodes remove them. The removed amounts must not
   * return with the newer sums.
   */
  async meet(alone: number): Promise<void> {
    const others = this.#world.present.filter((node) => node !== alone);
    const pairs = this.#open.flatMap((cart) =>
      COUNTS.filter((field) => cart.digits.get(field)! < DIGITS).flatMap((field) => [
        this.#increment(cart, field, [alone]),
        this.#delete(cart, field, others),
      ]),
    );
    await Promise.all(pairs);
  }

  /** One of a few that all fill; where a count of it is full, a new one takes its place. */
  #cart(): Cart {
    const place = this.#prng.below(OPEN_CARTS);
    const open = this.#open[place];
    if (open?.digits.values().every((digit) => digit < DIGITS) === true) return open;
    const cart = new Cart(`/v1/kv/${BUCKET}/c${this.#carts.length}`);
    this.#carts.push(cart);
    this.#open[place] = cart;
    return cart;
  }

  #change(cart: Cart, shown: Shown | undefined): Promise<Answer | undefined> {
    const prng = this.#prng;
    const done = this.#begun();
    const draw = prng.float();
    if (draw < 0.3) {
      const member = `${prng.pick(MARKS)}${cart.items.length}`;
      const item = { ...done, field: "tags", digit: -1, member };
      cart.items.push(item);
      return this.#send(cart, item, { add: { tags: [member] } });
    }
    if (draw < 0.4) {
      const members = cart.items.filter(({ member }) => member !== "");
      if (members.length === 0) return Promise.resolve(undefined);
      const { member } = prng.pick(members);
      const isAbout = (item: Item): boolean => item.member === member;
      const isInformed = shown !== undefined && prng.chance(0.5);
      const removal = { ...done, isAbout, shown: isInformed ? shown.text : undefined };
      cart.removals.push(removal);
      const context = isInformed ? shown.context : "";
      return this.#send(cart, removal, { remove: { tags: [member] } }, context);
    }
    const field = prng.pick(COUNTS);
    return draw < 0.45 ? this.#delete(cart, field) : this.#increment(cart, field);
  }

  #begun(): Done {
    const { nowMs } = this.#world;
    return { startMs: nowMs, endMs: nowMs, knownMs: Infinity, doubts: 0, repeats: 0 };
  }

  #delete(cart: Cart, field: string, nodes = this.#world.present): Promise<Answer | undefined> {
    const isAbout = (item: Item): boolean => item.field === field;
    const removal = { ...this.#begun(), isAbout, shown: undefined };
    cart.removals.push(removal);
    return this.#send(cart, removal, { delete: [field] }, "", nodes);
  }

  #increment(cart: Cart, field: string, nodes = this.#world.present): Promise<Answer | undefined> {
    const digit = cart.digits.get(field)!;
    cart.digits.set(field, digit + 1);
    const item: Item = { ...this.#begun(), field, digit, member: "" };
    cart.items.push(item);
    const increment = { [field]: 4 ** digit };
    if (!this.#prng.chance(0.05)) return this.#send(cart, item, { increment }, "", nodes);
    // It begins anew, with what it brings itself.
    const isWhole = digit % 2 === 1;
    const isAbout = (other: Item): boolean =>
      other.field === field ? other.digit !== digit : isWhole;
    const both = Object.assign(item, { isAbout, shown: undefined });
    cart.removals.push(both);
    if (!isWhole) return this.#send(cart, both, { delete: [field], increment }, "", nodes);
    item.listField = `list of ${field} ${digit}`;
    return this.#send(cart, both, { replace: { ...increment, [item.listField]: LIST } }, "", nodes);
  }

  /** The last good answer. */
  async #send(
    { path }: Cart,
    done: Done,
    change: object,
    context = "",
    nodes = this.#world.present,
  ): Promise<Answer | undefined> {
    const world = this.#world;
    // A node that is cut off refuses a change with an `Idempotency-Key`, because it cannot rule out an earlier attempt.
    const isOnce = nodes.length === 1 || this.#prng.chance(0.2);
    const headers = {
      ...(isOnce ? {} : { "Idempotency-Key": `${this.#requests++}` }),
      ...(context === "" ? {} : { "X-Causal-Context": context }),
    };
    const isRepeated = this.#prng.chance(0.3);
    let answer: Answer | undefined;
    for (let attempt = 0; attempt < (isOnce ? 1 : ATTEMPTS_MAX); attempt++) {
      if (done.knownMs < Infinity && !isRepeated) break;
      if (done.knownMs < Infinity) done.repeats++;
      const timeoutMs = this.#prng.pick(TIMEOUTS_MS);
      const heard = await this.#attempt(this.#prng.pick(nodes), path, timeoutMs, done, {
        method: "PATCH",
        headers: { ...headers, "X-Timeout": `${timeoutMs}ms` },
        body: JSON.stringify(change),
      });
      done.endMs = world.nowMs;
      const isOpen = heard === "lost" || (heard !== "refused" && heard.status === 504);
      // A client that repeats an acknowledged one meets a node that knows it.
      if (isOpen && done.knownMs === Infinity) done.doubts++;
      else if (!isOpen && heard !== "refused" && heard.status < 300) {
        answer = heard;
        done.knownMs = Math.min(done.knownMs, world.nowMs);
      }
    }
    return answer;
  }

  #attempt(
    node: number,
    path: string,
    timeoutMs: number,
    done: Done,
    init: RequestInit,
  ): Promise<Heard> {
    const world = this.#world;
    const lost = world.sleep(timeoutMs + GIVE_UP_MS).then((): Heard => "lost");
    const sent = world.send(node, path, init);
    void sent.then(() => (done.endMs = world.nowMs));
    return Promise.race([sent, lost]);
  }

  /** What is wrong when all is at rest, "" for nothing. */
  async check(excuses = NO_EXCUSES): Promise<string> {
    for (const cart of this.#carts) {
      const texts = new Set<string>();
      for (const node of this.#world.present) texts.add(await this.#read(node, cart));
      const [text = ""] = texts;
      if (texts.size > 1) return `${cart.path} is ${[...texts].join(" and ")}`;
      const wrong = wrongIn(cart, JSON.parse(text) as Value, excuses);
      if (wrong !== "") return `${cart.path}: ${wrong}`;
    }
    return "";
  }

  async #read(node: number, { path }: Cart): Promise<string> {
    let heard: Heard = "lost";
    for (let tries = 0; tries < READ_TRIES; tries++) {
      heard = await this.#world.send(node, path, { headers: { "X-Consistency": "ALL" } });
      if (typeof heard !== "string" && heard.status === 404) return "{}";
      if (typeof heard !== "string" && heard.status === 200) return heard.text;
      await this.#world.sleep(READ_AGAIN_MS);
    }
    throw new Error(`no read of ${path} succeeds: ${JSON.stringify(heard)}`);
  }
}

interface Value {
  readonly [field: string]: number | readonly string[];
}

function wrongIn({ items, removals }: Cart, value: Value, excuses: Excuses): string {
  const tags = (value["tags"] ?? []) as readonly string[];
  const inOrder = tags.toSorted((a, b) => compareBytes(utf8(a), utf8(b)));
  if (tags.join() !== inOrder.join()) return `${tags.join()} are not in order`;
  const mixture = mixtureIn(items, value);
  if (mixture !== "") return mixture;
  const doubted = <Change extends Done>(done: Change): Change => ({
    ...done,
    doubts: doubtsOf(done, excuses),
  });
  for (const item of items) {
    const times = timesIn(value, item);
    // A lost disk may take the change or its removal, but adds nothing.
    const [least, most] = excuses.mayBeLost(item.startMs)
      ? [0, boundsOf(doubted(item), [])[1]]
      : boundsOf(doubted(item), removals.map(doubted));
    if (times >= least && times <= most) continue;
    const name = item.member === "" ? `increment ${item.digit} of ${item.field}` : item.member;
    return `${name} of ${item.startMs.toFixed(0)} is there ${times} times, want ${least} to ${most}`;
  }
  return "";
}

/** Only a replacement removes the list of another. */
function mixtureIn(items: readonly Item[], value: Value): string {
  const shown = items.flatMap((item) => {
    const { listField } = item;
    if (listField === undefined) return [];
    return listField in value || timesIn(value, item) > 0 ? [listField] : [];
  });
  if (shown.length > 1) return `it mixes the replacements with the ${shown.join(" and the ")}`;
  const changed = shown.find((field) => JSON.stringify(value[field]) !== JSON.stringify(LIST));
  return changed === undefined ? "" : `the ${changed} is ${JSON.stringify(value[changed])}`;
}

/** How often the change may have been applied, besides the time that was acknowledged. */
function doubtsOf({ startMs, endMs, knownMs, doubts, repeats }: Done, excuses: Excuses): number {
  if (excuses.mayRepeat(startMs)) return doubts + repeats;
  if (excuses.mayMissClaim(startMs, endMs)) return doubts;
  return knownMs < Infinity ? 0 : Math.min(1, doubts);
}

function timesIn(value: Value, { field, digit, member }: Item): number {
  const found = value[field];
  if (found === undefined) return 0;
  if (typeof found !== "number") return found.includes(member) ? 1 : 0;
  return Math.floor(found / 4 ** digit) % 4;
}

function boundsOf(item: Item, removals: readonly Removal[]): readonly [number, number] {
  const { knownMs, doubts, startMs, member } = item;
  const isKnown = knownMs < Infinity;
  const about = removals.filter((removal) => removal.isAbout(item));
  const isGone = about.some(
    ({ startMs: fromMs, knownMs: doneMs, shown }) =>
      doneMs < Infinity &&
      (shown === undefined ? fromMs >= knownMs : shown.includes(`"${member}"`)),
  );
  const mayBeGone = about.some(
    (removal) =>
      (removal.knownMs < Infinity || removal.doubts > 0) &&
      (removal.doubts > 0 || removal.knownMs > startMs) &&
      (removal.shown === undefined || removal.shown.includes(`"${member}"`)),
  );
  const most = doubts + (isKnown && !isGone ? 1 : 0);
  return [isKnown && !mayBeGone ? 1 : 0, member === "" ? most : Math.min(1, most)];
}

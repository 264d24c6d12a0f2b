/** The ledger of the availability bench notices a store that loses writes, and blames no other. */
import { expect, test } from "bun:test";
import { Ledger, type Store, WrongRead } from "../../bench/availability/ledger.ts";

const WRITES = 20;
type Mistake = "drops" | "damages" | "fails before" | "fails after";

/** Makes its mistake at one write. */
class FaultyStore implements Store {
  readonly values = new Map<string, string>();
  faultyKey = "";
  readonly #mistake: Mistake;
  #writesLeft: number;

  constructor(mistake: Mistake, at: number) {
    this.#mistake = mistake;
    this.#writesLeft = at;
  }

  async read(key: string): Promise<string[]> {
    return this.values.has(key) ? [this.values.get(key)!] : [];
  }

  async write(key: string, value: string): Promise<void> {
    if (this.#writesLeft-- !== 0) return void this.values.set(key, value);
    this.faultyKey = key;
    if (this.#mistake === "damages") this.values.set(key, `${value.slice(0, -1)}!`);
    if (this.#mistake === "fails after") this.values.set(key, value);
    if (this.#mistake.startsWith("fails")) throw new Error("timeout");
  }
}

async function used(store: Store): Promise<Ledger> {
  const ledger = new Ledger(store);
  for (let index = 0; index < WRITES; index++) {
    await ledger.write().catch((error) => expect(error.message).toBe("timeout"));
    await ledger.read().catch((error) => expect(error).toBeInstanceOf(WrongRead));
  }
  return ledger;
}

test.each(["drops", "damages"] as const)(
  "Ledger finds any one write that a store %s",
  async (mistake) => {
    for (let at = 0; at < WRITES; at++) {
      const store = new FaultyStore(mistake, at);
      expect((await (await used(store)).check()).lostKeys).toEqual([store.faultyKey]);
      expect(store.values.size).toBeLessThan(WRITES - 1);
    }
  },
);

test.each(["fails before", "fails after"] as const)(
  "Ledger accepts a write that %s it is stored",
  async (mistake) => {
    for (let at = 1; at < WRITES; at++) {
      const ledger = await used(new FaultyStore(mistake, at));
      expect(await ledger.check()).toEqual({
        acknowledgedCount: WRITES - 1,
        lostKeys: [],
        unreadableCount: 0,
      });
    }
  },
);

test("Ledger finds a write that a watch has not delivered, also if it has delivered an earlier one", async () => {
  for (let at = 0; at < WRITES; at++) {
    const store = new FaultyStore("drops", at);
    const ledger = await used(store);
    const delivered = new Map([...store.values].map(([key, value]) => [key, [value]]));
    expect(ledger.missingFrom(delivered)).toEqual([store.faultyKey]);
  }
});

test("Ledger fails a read of siblings or of nothing, and counts the keys that it cannot check", async () => {
  const store = new FaultyStore("drops", Infinity);
  const ledger = await used(store);
  store.read = async (key) => [store.values.get(key)!, "other"];
  await expect(ledger.read()).rejects.toMatchObject({ code: "siblings" });
  store.read = async () => [];
  await expect(ledger.read()).rejects.toMatchObject({ code: "stale-read" });
  store.read = () => Promise.reject(new Error("timeout"));
  expect((await ledger.check()).unreadableCount).toBe(store.values.size);
});

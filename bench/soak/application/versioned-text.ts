/** The values of the application. Each names its key and its version, and the rest follows from those. */
import { VALUE_WINDOWS } from "../../depth/records.ts";
import { WrongAnswer } from "./key-ledger.ts";

const FILLERS = VALUE_WINDOWS.map((window) => window.toString("latin1"));

export class VersionedText {
  readonly #set: string;
  readonly #length: number;

  /** @param length from 32 to 1,000 */
  constructor(set: string, length: number) {
    this.#set = set;
    this.#length = length;
  }

  of(key: number, version: number): string {
    return `${version} ${key} ${this.#set} `.padEnd(
      this.#length,
      FILLERS[(key + version) % FILLERS.length],
    );
  }

  /** Returns 0 for no value, and throws `WrongAnswer` for one that is no version of the key. */
  versionIn(value: string | undefined, key: number): number {
    if (value === undefined) return 0;
    const version = Number.parseInt(value, 10);
    if (version > 0 && value === this.of(key, version)) return version;
    throw new WrongAnswer("body", this.#set, key);
  }
}

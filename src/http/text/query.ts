/** The query of a request, decoded strictly and only on demand. */
import { utf8Text } from "../../base/bytes.ts";
import { HutchError, type RestCode } from "../../base/errors.ts";
import { parseSwitch, parseWord } from "../../base/text/spellings.ts";
import { percentDecode } from "./percent.ts";

/** A bare parameter has no `=`, and its value is empty. */
type Parameter = readonly [name: string, value: Uint8Array, isBare: boolean];

const LENIENT = new TextDecoder();

/** Parameters in the order given. Invariant: names and values are well-formed escapes of what the client meant. */
export class Query {
  readonly #parameters: readonly Parameter[];

  private constructor(parameters: readonly Parameter[]) {
    this.#parameters = parameters;
  }

  /**
   * @param raw the text after the `?`
   * @throws HutchError `bad-request` for a malformed escape or more than `parametersMax`
   * parameters.
   */
  static parse(raw: string, parametersMax: number): Query {
    const pairs = raw.split("&", parametersMax + 2).filter((pair) => pair !== "");
    if (pairs.length > parametersMax) {
      throw new HutchError(
        "bad-request",
        `Cannot read the query: more than ${parametersMax} parameters`,
      );
    }
    return new Query(pairs.map(parsePair));
  }

  /** Names in the order given, repeated ones repeated. */
  names(): string[] {
    return this.#parameters.map(([name]) => name);
  }

  /** Each parameter with its value as text, or `undefined` if it is bare. Bytes that are not UTF-8 are replaced. */
  entries(): (readonly [name: string, value: string | undefined])[] {
    return this.#parameters.map(([name, value, isBare]) => [
      name,
      isBare ? undefined : LENIENT.decode(value),
    ]);
  }

  /**
   * The bytes of parameter `name`, or `undefined` without one.
   *
   * @throws HutchError `code` when it is given twice.
   */
  bytes(name: string, code: RestCode = "bad-request"): Uint8Array | undefined {
    let found: Uint8Array | undefined;
    for (const [given, value] of this.#parameters) {
      if (given !== name) continue;
      if (found !== undefined) {
        throw new HutchError(code, `Cannot read the query: "${name}" is given twice; give it once`);
      }
      found = value;
    }
    return found;
  }

  /** `bytes` as text; anything but UTF-8 is refused. */
  text(name: string, code: RestCode = "bad-request"): string | undefined {
    const bytes = this.bytes(name, code);
    if (bytes === undefined) return undefined;
    const text = utf8Text(bytes);
    if (text === undefined) {
      throw new HutchError(code, `Cannot read the query: "${name}" is not UTF-8`);
    }
    return text;
  }

  /** That one of `words` which `name` is, in any letter case; `undefined` where it is none. */
  word<const Word extends string>(name: string, words: readonly Word[]): Word | undefined {
    return parseWord(this.text(name) ?? "", words);
  }

  /** `1`, `true`, `yes` and `on` are true; their opposites and the empty string are false. */
  flag(name: string): boolean {
    const text = this.text(name) ?? "";
    const isOn = text === "" ? false : parseSwitch(text);
    if (isOn !== undefined) return isOn;
    throw new HutchError(
      "bad-request",
      `Cannot read the query: "${name}" is "${text}", want 0 or 1`,
    );
  }

  /** A `flag` that its bare name turns on too. Only for one that selects what a read shows. */
  viewFlag(name: string): boolean {
    return (
      this.flag(name) || this.#parameters.some(([given, , isBare]) => isBare && given === name)
    );
  }
}

function parsePair(pair: string): Parameter {
  const equals = pair.indexOf("=");
  const name = percentDecode(equals < 0 ? pair : pair.slice(0, equals), true);
  const value = percentDecode(equals < 0 ? "" : pair.slice(equals + 1), true);
  const nameText = name === undefined ? undefined : utf8Text(name);
  if (nameText === undefined || value === undefined) {
    throw new HutchError(
      "bad-request",
      `Cannot read the query: "${pair.slice(0, 64)}" is not percent-encoded UTF-8`,
    );
  }
  return [nameText, value, equals < 0];
}

/**
 * Where the path of a URL begins: after `http://host` or `https://host`; -1 where it is not
 * absolute (HTTP/1.0 without Host, or a Host that is no host).
 */
export function pathStartOf(url: string): number {
  return url.startsWith("http") ? url.indexOf("/", 8) : -1;
}

/** Where the path ends: at the query, at a fragment, or with the URL. */
export function pathEndOf(url: string, pathStart: number): number {
  const query = url.indexOf("?", pathStart);
  const fragment = url.indexOf("#", pathStart);
  if (fragment >= 0 && (query < 0 || fragment < query)) return fragment;
  return query < 0 ? url.length : query;
}

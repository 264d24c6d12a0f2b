/**
 * Records out of JSON text that comes in pieces: one object per line, objects over several lines,
 * arrays of them, and pages of a listing, hutch's own `{"keys":[...],"cursor":""}` and etcd's
 * `{"header":{},"kvs":[...]}`. Each record is emitted verbatim. A scan of DynamoDB becomes a row
 * `{"Item":...}` for each item, as in an export, and then the page without its items.
 *
 * Only strings and brackets are looked at, once for each character; the reader of an object
 * validates its JSON. An unterminated record is refused where the next begins: at a `{` in the same
 * column as its own that cannot belong to it.
 */
import { type RestCode, attempt } from "../base/errors.ts";
import { dynamoDbResponse, firstItemOffset } from "./dynamodb-response.ts";
import { keyInText } from "./failed-key.ts";
import { type Row, type RowReader, refusedRow } from "./row.ts";

/** The maximum nesting depth of one record. */
const DEPTH_MAX = 1000;
/** The number of characters of an invalid record that a message shows. */
const SHOWN_LENGTH_MAX = 40;

const TAB = 0x09;
const NEWLINE = 0x0a;
const RETURN = 0x0d;
const SPACE = 0x20;
const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const LIST = 0x5b;
const BACKSLASH = 0x5c;
const LIST_END = 0x5d;
const OBJECT = 0x7b;
const OBJECT_END = 0x7d;
const BYTE_ORDER_MARK = 0xfeff;
/** They mean nothing between two records. */
const SPACES: readonly number[] = [SPACE, TAB, NEWLINE, RETURN, COMMA, LIST, BYTE_ORDER_MARK];
/** The characters that may follow a record on its line. In a list, the closing bracket may too. */
const SEPARATORS: readonly number[] = [NEWLINE, RETURN, COMMA, LIST, OBJECT, BYTE_ORDER_MARK];

/** How a page of a listing begins, and how long that can be. `jq -S` moves the count of etcd to the front. */
const PAGE =
  /^\{\s*(?:(?:"count"\s*:\s*"?\d+"?\s*,\s*)?"header"\s*:\s*\{[^{}[\]]*\}\s*,\s*"kvs"|"keys")\s*:\s*$/;
const PAGE_LENGTH_MAX = 1024;
/** etcd leaves out an empty list. */
const EMPTY_PAGE = /^\{\s*"header"\s*:\s*\{\s*"cluster_id"[^{}[\]]*"raft_term"[^{}[\]]*\}\s*\}$/;
/** Each kind of page without its records, up to what follows them. */
const PAGE_RESTS = { listing: '{"keys":[]', scan: '{"Items":[]' } as const;
/** The metadata of a listing: its last line, and the members around the keys of a page. */
const ABOUT_LISTING = /^\{\s*"(?:cursor|keys)"\s*:/;
/** All members of that metadata, including etcd's. An object with any other member is a record. */
const LISTING_MEMBERS: readonly string[] = [
  "keys",
  "prefixes",
  "cursor",
  "complete",
  "partial",
  "more",
  "count",
];
/** The prefixes of a page may be a thousand long keys. */
const ABOUT_LENGTH_MAX = 2 * 1024 * 1024;

/** A longer text that begins like a scan is one, so that its items need not wait in memory. */
const POSSIBLE_SCAN_LENGTH_MAX = 16 * 1024 * 1024;

/** An object that begins like a scan. Its items are held back, because a later member may show a user's own row. */
interface PossibleScan {
  readonly line: number;
  text: string;
  /** The offset in the present piece at which `text` continues. */
  from: number;
  /** The index of its first item among the rows. */
  rowIndex: number;
}

type PageKind = "listing" | "scan";

/** A list whose elements are records. */
interface OuterList {
  readonly line: number;
  readonly page?: PageKind;
}

/** Text that has begun between two records. It becomes the next record, or turns out to be invalid. */
class Candidate {
  readonly line: number;
  /** Characters in front of it on its line. */
  readonly column: number;
  /** The part of it from earlier pieces of the text. */
  text = "";
  length = 0;
  /** It contains something that cannot occur in JSON. */
  isBroken = false;
  isInString = false;
  /** It is the rest of a page, after the records. */
  restOf: PageKind | undefined = undefined;
  /** An object in one of its lists has ended. Only the first can show that it is a scan. */
  hasElement = false;
  /** More than a bracket stands on its first line; `undefined` on that line. */
  isCompact: boolean | undefined = undefined;
  /** The brackets that it lacks, the next one last. */
  readonly #ends: number[] = [];
  #isEscaped = false;
  /** The last character outside of strings that is no space; 0 before the first. */
  #last = 0;

  constructor(line: number, column: number) {
    this.line = line;
    this.column = column;
  }

  get hasBegun(): boolean {
    return this.#last !== 0;
  }

  get depth(): number {
    return this.#ends.length;
  }

  /** It is directly in a list that is one of its own members. */
  get isInOwnList(): boolean {
    return this.#ends.length === 2 && this.#ends[1] === LIST_END;
  }

  /** True where JSON lets an object begin. */
  get takesObject(): boolean {
    const last = this.#last;
    return this.#ends.at(-1) === LIST_END ? last === LIST || last === COMMA : last === COLON;
  }

  /** Advances to the end of the string, the line or the text, and returns that offset. Most of an import is strings. */
  takeString(text: string, from: number): number {
    let escapedAt = this.#isEscaped ? from : -1;
    let at = from;
    for (; at < text.length; at++) {
      const character = text.charCodeAt(at);
      if (character > QUOTE && character !== BACKSLASH) continue;
      if (character === NEWLINE || character === RETURN) break;
      if (at === escapedAt) continue;
      if (character === BACKSLASH) escapedAt = at + 1;
      else if (character === QUOTE) {
        this.isInString = this.#isEscaped = false;
        return at + 1;
      }
    }
    this.#isEscaped = at === escapedAt;
    return at;
  }

  /** One outside of strings that is no space. */
  take(character: number): void {
    if (character === QUOTE) this.isInString = true;
    if (character === OBJECT) this.#ends.push(OBJECT_END);
    else if (character === LIST && this.hasBegun) this.#ends.push(LIST_END);
    else if (character === OBJECT_END || character === LIST_END)
      this.isBroken ||= this.#ends.pop() !== character;
    else if (this.#ends.length === 0) this.isBroken = true;
    this.#last = character;
    if (this.#ends.length <= DEPTH_MAX) return;
    this.#ends.length = 0;
    this.isBroken = true;
  }

  endLine(): void {
    this.isCompact ??= this.#last !== OBJECT || this.#ends.length > 1;
    if (this.isInString) this.isBroken = true;
    this.isInString = false;
    this.#isEscaped = false;
  }
}

export class JsonRows implements RowReader {
  readonly #lengthMax: number;
  readonly #splitsScans: boolean;
  readonly #lists: OuterList[] = [];
  #rows: Row[] = [];
  #candidate: Candidate | undefined;
  #possibleScan: PossibleScan | undefined;
  #line = 1;
  /** Where the line begins, seen from the beginning of this piece of the text. */
  #lineStart = 0;
  /** Only spaces so far. */
  #isBlank = true;
  #endedWithReturn = false;
  /** The record before was on one line. */
  #isLinewise = true;
  /** Where the latest page says that more keys follow; 0 where it does not. */
  #moreLine = 0;

  constructor(lengthMax: number, splitsScans = false) {
    this.#splitsScans = splitsScans;
    this.#lengthMax = lengthMax;
  }

  push(text: string): Row[] {
    for (let at = 0; at < text.length;)
      at =
        this.#candidate === undefined
          ? this.#between(text, at)
          : this.#within(this.#candidate, text, at);
    if (text !== "") this.#endedWithReturn = text.endsWith("\r");
    this.#lineStart -= text.length;
    this.#keepPossibleScan(text, text.length);
    const rows = this.#rows.splice(0, this.#possibleScan?.rowIndex ?? Infinity);
    if (this.#possibleScan !== undefined) this.#possibleScan.from = this.#possibleScan.rowIndex = 0;
    return rows;
  }

  #keepPossibleScan(text: string, until: number): void {
    const scan = this.#possibleScan;
    if (scan === undefined) return;
    scan.text += text.slice(scan.from, until);
    scan.from = until;
    if (scan.text.length > Math.min(this.#lengthMax, POSSIBLE_SCAN_LENGTH_MAX))
      this.#possibleScan = undefined;
  }

  end(): Row[] {
    const isCut = this.#candidate !== undefined && this.#candidate.depth > 0;
    if (this.#candidate !== undefined) this.#finish(this.#candidate, "");
    // A record without an end has taken those of its lists along.
    if (isCut) this.#lists.length = 0;
    for (const { line } of this.#lists)
      this.#refuse(line, "bad-json", "the list has no end; is the file whole?");
    if (this.#moreLine > 0)
      this.#refuse(
        this.#moreLine,
        "bad-request",
        "the last page says that more keys follow, and they are missing; list again without a limit",
      );
    return this.#rows.splice(0);
  }

  #endLine(text: string, at: number): void {
    const isSecond =
      text.charCodeAt(at) === NEWLINE &&
      (at === 0 ? this.#endedWithReturn : text.charCodeAt(at - 1) === RETURN);
    if (!isSecond) this.#line++;
    this.#lineStart = at + 1;
    this.#isBlank = true;
  }

  /** Advances to the start of the next candidate, and returns that offset. */
  #between(text: string, from: number): number {
    for (let at = from; at < text.length; at++) {
      const character = text.charCodeAt(at);
      if (character === NEWLINE || character === RETURN) this.#endLine(text, at);
      else if (character === LIST) this.#lists.push({ line: this.#line });
      else if (character === LIST_END && this.#lists.length > 0) {
        const { page } = this.#lists.pop()!;
        if (page === undefined) continue;
        this.#candidate = new Candidate(this.#line, at - this.#lineStart);
        this.#candidate.take(OBJECT);
        this.#candidate.text = PAGE_RESTS[page];
        this.#candidate.restOf = page;
        return at + 1;
      } else if (!SPACES.includes(character)) {
        this.#candidate = new Candidate(this.#line, at - this.#lineStart);
        return at;
      }
      this.#isBlank &&= character !== LIST && character !== COMMA;
    }
    return text.length;
  }

  /** Advances past the candidate, or to the end of this piece. */
  #within(candidate: Candidate, text: string, from: number): number {
    for (let at = from; at < text.length; at++) {
      const character = text.charCodeAt(at);
      const isLineEnd = character === NEWLINE || character === RETURN;
      if (candidate.isInString && !isLineEnd) {
        at = candidate.takeString(text, at) - 1;
        continue;
      }
      if (character === SPACE || character === TAB) continue;
      if (this.#isOver(candidate, character, at)) {
        if (candidate.restOf === "scan") this.#keepPossibleScan(text, at);
        this.#finish(candidate, text.slice(from, at));
        return at;
      }
      if (isLineEnd) {
        candidate.endLine();
        this.#endLine(text, at);
        continue;
      }
      candidate.take(character);
      this.#isBlank = false;
      if (
        character === LIST &&
        candidate.depth === 2 &&
        this.#beginsPage(candidate, text, from, at)
      )
        return at + 1;
      if (character === OBJECT_END && this.#beginsScan(candidate, text, from, at)) return at + 1;
    }
    this.#keep(candidate, text.slice(from));
    return text.length;
  }

  /** True where `character` is the first that does not belong to the candidate. */
  #isOver(candidate: Candidate, character: number, at: number): boolean {
    if (!candidate.hasBegun) return false;
    const isListEnd = character === LIST_END && this.#lists.length > 0;
    if (candidate.depth === 0)
      return candidate.isBroken
        ? isListEnd || character === NEWLINE || character === RETURN
        : isListEnd || SEPARATORS.includes(character);
    if (candidate.depth === 1 && isListEnd) return true;
    return (
      character === OBJECT &&
      this.#isBlank &&
      at - this.#lineStart <= candidate.column &&
      (candidate.isBroken ||
        !candidate.takesObject ||
        (this.#isLinewise && candidate.isCompact === true))
    );
  }

  /** Takes the records of a page for those of the text. */
  #beginsPage(candidate: Candidate, text: string, from: number, at: number): boolean {
    if (candidate.text.length + at - from > PAGE_LENGTH_MAX) return false;
    if (!PAGE.test(candidate.text + text.slice(from, at))) return false;
    this.#lists.push({ line: candidate.line, page: "listing" });
    this.#candidate = undefined;
    return true;
  }

  /** A user's own row may begin with `Items` too, so the first item must have types. */
  #beginsScan(candidate: Candidate, text: string, from: number, at: number): boolean {
    if (!this.#splitsScans || candidate.hasElement || !candidate.isInOwnList) return false;
    candidate.hasElement = true;
    // The list of a further member, or of an item, begins no second scan.
    if (candidate.restOf !== undefined || this.#lists.at(-1)?.page === "scan") return false;
    if (candidate.length + at - from >= this.#lengthMax) return false;
    const start = candidate.text + text.slice(from, at + 1);
    const offset = firstItemOffset(start);
    if (offset < 0) return false;
    this.#lists.push({ line: candidate.line, page: "scan" });
    this.#possibleScan = {
      line: candidate.line,
      text: start,
      from: at + 1,
      rowIndex: this.#rows.length,
    };
    const lineEndCount = start.slice(0, offset).match(/\r\n?|\n/g)?.length ?? 0;
    this.#takeItem(candidate.line + lineEndCount, start.slice(offset));
    this.#candidate = undefined;
    return true;
  }

  /** Only the length of an oversized record is kept. */
  #keep(candidate: Candidate, text: string): void {
    candidate.length += text.length;
    candidate.text = candidate.length > this.#lengthMax ? "" : candidate.text + text;
  }

  #finish(candidate: Candidate, rest: string): void {
    this.#keep(candidate, rest);
    this.#candidate = undefined;
    this.#isLinewise = candidate.isCompact === undefined;
    const { line, length, depth, isBroken } = candidate;
    const json = candidate.text.trimEnd();
    if (length > this.#lengthMax)
      this.#refuse(line, "value-too-large", `it is longer than ${this.#lengthMax} characters`);
    else if (depth > 0) this.#refuse(line, "bad-json", `${shown(json)} has no end`, json);
    else if (isBroken) this.#refuse(line, "bad-json", `${shown(json)} is no JSON object`, json);
    else if (candidate.restOf === "scan") this.#takeScanRest(line, json);
    else if (this.#lists.at(-1)?.page === "scan") this.#takeItem(line, json);
    else this.#takeObject(candidate, json);
    if (candidate.restOf === "scan") this.#possibleScan = undefined;
  }

  #takeItem(line: number, json: string): void {
    this.#rows.push({ line, json: `{"Item":${json}}`, refusal: undefined });
  }

  #takeScanRest(line: number, json: string): void {
    const own = this.#possibleScan;
    if (dynamoDbResponse(attempt(SyntaxError, (): unknown => JSON.parse(json))) !== undefined)
      this.#rows.push({ line, json, refusal: undefined });
    else if (own === undefined)
      this.#refuse(line, "unknown-field", `${shown(json)} is not how a scan of DynamoDB ends`);
    else
      this.#rows.splice(own.rowIndex, Infinity, {
        line: own.line,
        json: own.text.trimEnd(),
        refusal: undefined,
      });
  }

  #takeObject({ line, restOf }: Candidate, json: string): void {
    const about = aboutListing(json);
    if (about === undefined) {
      if (restOf === undefined) this.#rows.push({ line, json, refusal: undefined });
      else
        this.#refuse(line, "unknown-field", `${shown(json)} is not how a page of a listing ends`);
      return;
    }
    this.#moreLine = about["more"] === true || about["complete"] === false ? line : 0;
    if (about["partial"] === true)
      this.#refuse(
        line,
        "bad-request",
        "the listing has gaps, as some partitions could not be read",
      );
  }

  #refuse(line: number, code: RestCode, why: string, json = ""): void {
    this.#rows.push({ ...refusedRow(line, code, why), refusedKey: keyInText(json) });
  }
}

/** Returns the metadata of a listing; `undefined` for any other object. */
function aboutListing(json: string): Readonly<Record<string, unknown>> | undefined {
  if (json.length <= PAGE_LENGTH_MAX && EMPTY_PAGE.test(json)) return {};
  if (json.length > ABOUT_LENGTH_MAX || !ABOUT_LISTING.test(json)) return undefined;
  const about = attempt(SyntaxError, () => JSON.parse(json) as Record<string, unknown>);
  const isKnown = Object.keys(about ?? {}).every((name) => LISTING_MEMBERS.includes(name));
  return isKnown ? about : undefined;
}

/** The start of refused text as a JSON string, so that a terminal interprets none of it. */
function shown(text: string): string {
  const isLong = text.length > SHOWN_LENGTH_MAX;
  return JSON.stringify(isLong ? `${text.slice(0, SHOWN_LENGTH_MAX)}...` : text);
}

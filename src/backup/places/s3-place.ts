/**
 * A prefix in S3-compatible object storage as a place for backups.
 *
 * Every object is written with one PUT, and long files are cut into compressed parts (`packed-file.ts`). A request can
 * therefore always be retried, and an interruption leaves no multipart upload behind.
 *
 * Invariant: a write resolves only if the service holds exactly its bytes.
 */

import { equalBytes } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { observer } from "../observer/observer.ts";
import { PackedSink } from "./packed-file.ts";
import { type Extent, type FileSink, type Listed, type Place, isRefused } from "./place.ts";
import { type S3Response, documentIn } from "./s3-documents.ts";
import { CHECK_ENDPOINT, type S3Failure } from "./s3-failures.ts";
import { S3Requests, type S3Request } from "./s3-requests.ts";
import { s3SettingsIn } from "./s3-settings.ts";
import { type Variables, shownEndpoint } from "./s3-variables.ts";

const REMOVALS_AT_ONCE = 16;
const ADDRESS = /^s3:\/\/([a-z0-9][a-z0-9._-]*)(?:\/(.*))?$/i;

/** The response to `ListObjectsV2`. An element that can repeat is an array only if it does. */
interface Listing {
  readonly Contents?: Repeated<{ Key: string; Size?: string; LastModified?: string }>;
  readonly CommonPrefixes?: Repeated<{ Prefix: string }>;
  readonly IsTruncated?: string;
  readonly NextContinuationToken?: string;
}
type Repeated<Element> = Element | readonly Element[];

export class S3Place implements Place {
  readonly shown: string;
  readonly #requests: S3Requests;
  /** Empty, or ends with a slash. */
  readonly #prefix: string;

  private constructor(requests: S3Requests, shown: string, prefix: string) {
    this.#requests = requests;
    this.shown = shown;
    this.#prefix = prefix;
  }

  /** @throws HutchError `usage` for a malformed address, `bad-config` for missing or malformed variables */
  static open(address: string, variables: Variables): Place {
    const [, bucket, path = ""] = ADDRESS.exec(address) ?? [];
    const folders = path.split("/").filter((folder) => folder !== "");
    if (bucket === undefined || folders.some((folder) => /^\.\.?$/.test(folder)))
      throw new HutchError("usage", `Cannot use "${address}": want s3://BUCKET/PATH`);
    const settings = s3SettingsIn(variables, bucket, address);
    const { endpoint } = settings;
    // The AWS command line ignores the other variables, so they may be meant for an application.
    if (endpoint !== undefined && !endpoint.variable.startsWith("AWS_ENDPOINT_URL"))
      observer.note(
        `hutch: ${endpoint.variable} chose the endpoint ${shownEndpoint(endpoint)}; AWS_ENDPOINT_URL overrides it`,
      );
    const requests = new S3Requests(settings);
    const prefix = folders.map((folder) => `${folder}/`).join("");
    return new S3Place(requests, [`s3://${bucket}`, ...folders].join("/"), prefix);
  }

  child(name: string): Place {
    return new S3Place(this.#requests, `${this.shown}/${name}`, `${this.#prefix}${name}/`);
  }

  #send(name: string, request: Omit<S3Request, "key" | "shown">): Promise<S3Response> {
    return this.#requests.send({
      ...request,
      key: this.#prefix + name,
      shown: `${this.shown}/${name}`,
    });
  }

  /** `Content-MD5` makes the service refuse a damaged upload. A bucket with Object Lock demands it. */
  async write(name: string, body: Uint8Array): Promise<void> {
    const digest = Bun.CryptoHasher.hash("md5", body);
    // Some services ignore the header. Their ETag is the MD5 of what they have stored, or says nothing.
    const check = async ({ headers }: S3Response): Promise<S3Failure | undefined> => {
      const isConfirmed =
        headers.get("etag")?.toLowerCase().includes(digest.toHex()) === true ||
        headers.get("x-amz-server-side-encryption")?.startsWith("aws:kms") === true;
      const stored = isConfirmed ? body : await this.read(name);
      return stored !== undefined && equalBytes(stored, body)
        ? undefined
        : { code: "unavailable", said: "the upload was damaged", advice: "check the network" };
    };
    const headers = { "Content-MD5": digest.toBase64() };
    try {
      await this.#send(name, { action: "write", body, headers, check });
    } catch (error) {
      if (!isRefused(error) || error.data["isLocked"] !== true) throw error;
      // A lock also refuses the retry of an upload whose response was lost.
      const stored = await this.read(name);
      if (stored === undefined || !equalBytes(stored, body)) throw error;
    }
  }

  async read(name: string): Promise<Uint8Array | undefined> {
    const { status, bytes } = await this.#send(name, { action: "read" });
    return status === 404 ? undefined : bytes;
  }

  create(name: string, kept?: Extent): Promise<FileSink> {
    return Promise.resolve(new PackedSink(this, name, kept));
  }

  /** Reads in ranges, each of which can be retried: a backup that was copied here from a directory has long files. */
  async *stream(name: string, chunkBytes = PackedSink.PART_BYTES): AsyncGenerator<Uint8Array> {
    for (let start = 0, size = Infinity; start < size;) {
      const range = { Range: `bytes=${start}-${start + chunkBytes - 1}` };
      const { status, headers, bytes } = await this.#send(name, { action: "read", headers: range });
      if (status === 404)
        throw new HutchError(
          "no-such-snapshot",
          `Cannot read "${this.shown}/${name}": the file is missing`,
        );
      if (status === 416 || bytes.length === 0) return;
      // Some services send a range with the status 200. One that ignores the range has sent the whole object.
      const total = /\/(\d+)$/.exec(headers.get("content-range") ?? "")?.[1];
      const isRange = status === 206 || total !== undefined;
      yield isRange ? bytes : bytes.subarray(start);
      if (!isRange) return;
      start += bytes.length;
      size = Number(total ?? Infinity);
    }
  }

  async *list(): AsyncGenerator<Listed> {
    const start = this.#prefix.length;
    for await (const { Contents = [], CommonPrefixes = [] } of this.#pages({ delimiter: "/" })) {
      for (const { Prefix } of [CommonPrefixes].flat())
        yield { name: Prefix.slice(start, -1), isFolder: true, bytes: 0, modifiedMs: 0 };
      for (const { Key, Size = "0", LastModified = "" } of [Contents].flat()) {
        const [bytes, modifiedMs] = [Number(Size), Date.parse(LastModified)];
        // Some consoles mark a folder with an empty object of its name.
        if (Key.length > start)
          yield { name: Key.slice(start), isFolder: false, bytes, modifiedMs };
      }
    }
  }

  async remove(name: string): Promise<void> {
    await this.#send(name, { action: "remove" });
  }

  async removeAll(): Promise<void> {
    for await (const { Contents = [] } of this.#pages({})) {
      const names = [Contents].flat().map(({ Key }) => Key.slice(this.#prefix.length));
      while (names.length > 0)
        await Promise.all(names.splice(0, REMOVALS_AT_ONCE).map((name) => this.remove(name)));
    }
  }

  async *#pages(options: Readonly<Record<string, string>>): AsyncGenerator<Listing> {
    let query: Record<string, string> = { ...options, prefix: this.#prefix };
    for (;;) {
      const page = await this.#page(query);
      if (page === undefined) break;
      yield page;
      if (page.IsTruncated !== "true") return;
      query = { ...query, "continuation-token": page.NextContinuationToken! }; // `#page` has checked it
    }
    await this.#expectBucket();
  }

  /** Tells a missing folder from an endpoint that includes the bucket, where every listing is taken for a key. */
  async #expectBucket(): Promise<void> {
    try {
      await this.#page({ prefix: "", "max-keys": "1" });
    } catch (thrown) {
      // Credentials may be limited to a prefix. A service that enforces this has understood the listing.
      if (!(thrown instanceof HutchError && thrown.code === "permission-denied")) throw thrown;
    }
  }

  /** `undefined` if the service reports the prefix as a missing key. */
  async #page(query: Readonly<Record<string, string>>): Promise<Listing | undefined> {
    let whole: Listing | undefined;
    const check = ({ headers, bytes }: S3Response): S3Failure | undefined => {
      const page = documentIn(bytes)?.["ListBucketResult"] as Listing | undefined;
      if (page !== undefined && isWhole(page, query["continuation-token"]))
        return void (whole = page);
      // A web page, such as the console of the service, will not turn into a listing.
      const isWebPage = /html/.test(headers.get("content-type") ?? "");
      const code = isWebPage ? "io-error" : "unavailable";
      return { code, said: "the response is no whole listing", advice: CHECK_ENDPOINT };
    };
    await this.#requests.send({
      action: "list",
      key: "",
      shown: this.shown,
      query: { ...query, "list-type": "2" },
      check,
    });
    return whole;
  }
}

/** A truncated page needs a new token, or the listing would never end. */
function isWhole(page: Listing, sentToken: string | undefined): boolean {
  const { Contents = [], CommonPrefixes = [], IsTruncated, NextContinuationToken: token } = page;
  return (
    (IsTruncated !== "true" || (Boolean(token) && token !== sentToken)) &&
    [Contents].flat().every(({ Key }) => typeof Key === "string") &&
    [CommonPrefixes].flat().every(({ Prefix }) => typeof Prefix === "string")
  );
}

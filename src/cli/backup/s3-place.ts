/**
 * A prefix in S3-compatible object storage as a place for backups.
 *
 * Every object is written with one PUT, and long files are cut into compressed parts (`packed-file.ts`). A request can
 * therefore always be retried, and an interruption leaves no multipart upload behind.
 */

import { type ErrorCode, HutchError, messageOf } from "../../base/errors.ts";
import { PackedSink } from "./packed-file.ts";
import type { Extent, FileSink, Listed, Place } from "./place.ts";

/** The pauses between the attempts of one request add up to six seconds; the last failure is reported. */
const ATTEMPTS_MAX = 6;
const PAUSE_MS_MIN = 200;
/** A request that takes longer counts as failed. A part of 8 MiB needs a link of 1 Mbit/s for that. */
const REQUEST_MS_MAX = 70_000;
const REMOVALS_AT_ONCE = 16;

const ADDRESS = /^s3:\/\/([a-z0-9][a-z0-9._-]*)(?:\/(.*))?$/i;
const DENIED = /AccessDenied|AccessKey|Signature|Token|Authorization|Forbidden|AccountProblem/;
const FULL = /Quota|StorageFull|Insufficient|no space left/i;
const MISCONFIGURED = /NoSuchBucket|InvalidBucketName|Redirect|^ERR_S3_/;

type Variables = Readonly<Record<string, string | undefined>>;

export class S3Place implements Place {
  readonly shown: string;
  readonly #client: Bun.S3Client;
  /** Empty, or ends with a slash. */
  readonly #prefix: string;

  private constructor(client: Bun.S3Client, shown: string, prefix: string) {
    this.#client = client;
    this.shown = shown;
    this.#prefix = prefix;
  }

  /** @throws HutchError `usage` for a malformed address, `bad-config` for missing or malformed variables */
  static open(address: string, variables: Variables): Place {
    const [, bucket, path = ""] = ADDRESS.exec(address) ?? [];
    const folders = path.split("/").filter((folder) => folder !== "");
    if (bucket === undefined || folders.some((folder) => /^\.\.?$/.test(folder)))
      throw new HutchError("usage", `Cannot use "${address}": want s3://BUCKET/PATH`);
    const client = new Bun.S3Client({ bucket, retry: 0, ...settingsIn(variables, address) });
    const prefix = folders.map((folder) => `${folder}/`).join("");
    return new S3Place(client, [`s3://${bucket}`, ...folders].join("/"), prefix);
  }

  child(name: string): Place {
    return new S3Place(this.#client, `${this.shown}/${name}`, `${this.#prefix}${name}/`);
  }

  async write(name: string, bytes: Uint8Array): Promise<void> {
    await this.#request("write", name, () => this.#client.write(this.#prefix + name, bytes));
  }

  read(name: string): Promise<Uint8Array | undefined> {
    const get = (): Promise<Uint8Array> => this.#client.file(this.#prefix + name).bytes();
    return this.#request("read", name, () => get().catch(undefinedIfMissing));
  }

  create(name: string, kept?: Extent): Promise<FileSink> {
    return Promise.resolve(new PackedSink(this, name, kept));
  }

  /** Reads in ranges, each of which can be retried: a backup that was copied here from a directory has long files. */
  async *stream(name: string): AsyncGenerator<Uint8Array> {
    const file = this.#client.file(this.#prefix + name);
    const stats = await this.#request("read", name, () => file.stat().catch(undefinedIfMissing));
    if (stats === undefined)
      throw new HutchError(
        "no-such-snapshot",
        `Cannot read "${this.shown}/${name}": the file is missing`,
      );
    for (let start = 0; start < stats.size; start += PackedSink.PART_BYTES) {
      const end = Math.min(stats.size, start + PackedSink.PART_BYTES);
      yield await this.#request("read", name, () => file.slice(start, end).bytes());
    }
  }

  async *list(): AsyncGenerator<Listed> {
    const start = this.#prefix.length;
    for await (const { contents = [], commonPrefixes = [] } of this.#pages({ delimiter: "/" })) {
      for (const { prefix } of commonPrefixes)
        yield { name: prefix.slice(start, -1), isFolder: true, bytes: 0, modifiedMs: 0 };
      for (const { key, size: bytes = 0, lastModified = "" } of contents) {
        const modifiedMs = Date.parse(lastModified);
        // Some consoles mark a folder with an empty object of its name.
        if (key.length > start)
          yield { name: key.slice(start), isFolder: false, bytes, modifiedMs };
      }
    }
  }

  async remove(name: string): Promise<void> {
    const remove = (): Promise<void> => this.#client.delete(this.#prefix + name);
    await this.#request("remove", name, () => remove().catch(undefinedIfMissing));
  }

  async removeAll(): Promise<void> {
    for await (const { contents = [] } of this.#pages({})) {
      const names = contents.map(({ key }) => key.slice(this.#prefix.length));
      while (names.length > 0)
        await Promise.all(names.splice(0, REMOVALS_AT_ONCE).map((name) => this.remove(name)));
    }
  }

  async *#pages(options: Bun.S3ListObjectsOptions): AsyncGenerator<Bun.S3ListObjectsResponse> {
    let query = { ...options, prefix: this.#prefix };
    for (;;) {
      const page = await this.#request("list", "", () => this.#client.list(query));
      yield page;
      if (page.isTruncated !== true) return;
      if (page.nextContinuationToken === undefined)
        throw new HutchError("io-error", `Cannot list "${this.shown}": the listing breaks off`);
      query = { ...query, continuationToken: page.nextContinuationToken };
    }
  }

  async #request<Result>(verb: string, name: string, send: () => Promise<Result>): Promise<Result> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await withinTime(send());
      } catch (cause) {
        const { code, reason } = explained(cause);
        if (code !== "unavailable" || attempt === ATTEMPTS_MAX) {
          const shown = name === "" ? this.shown : `${this.shown}/${name}`;
          const message = `Cannot ${verb} "${shown}": ${reason}`;
          throw new HutchError(code, message, { cause, retry: "no", data: { place: shown } });
        }
        await Bun.sleep(PAUSE_MS_MIN * 2 ** (attempt - 1));
      }
    }
  }
}

/** The variables of the AWS command line. */
function settingsIn(variables: Variables, address: string): Bun.S3Options {
  const first = (...names: string[]): string | undefined =>
    names.map((name) => variables[name]?.trim()).find((value) => value);
  const accessKeyId = first("AWS_ACCESS_KEY_ID");
  const secretAccessKey = first("AWS_SECRET_ACCESS_KEY");
  if (accessKeyId === undefined || secretAccessKey === undefined)
    throw new HutchError(
      "bad-config",
      `Cannot use "${address}": no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`,
    );
  const endpoint = first("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT");
  if (endpoint !== undefined && !(/^https?:\/\//i.test(endpoint) && URL.canParse(endpoint)))
    throw new HutchError(
      "bad-config",
      `Cannot use AWS_ENDPOINT_URL "${endpoint}": want a URL such as https://s3.example.com`,
    );
  const sessionToken = first("AWS_SESSION_TOKEN");
  const region = first("AWS_REGION", "AWS_DEFAULT_REGION");
  return {
    accessKeyId,
    secretAccessKey,
    ...(endpoint !== undefined && { endpoint }),
    ...(sessionToken !== undefined && { sessionToken }),
    ...(region !== undefined && { region }),
  };
}

async function withinTime<Result>(response: Promise<Result>): Promise<Result> {
  const { promise: expired, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(
    reject,
    REQUEST_MS_MAX,
    new Error(`no response in ${REQUEST_MS_MAX} ms`),
  );
  try {
    return await Promise.race([response, expired]);
  } finally {
    clearTimeout(timer);
  }
}

/** Only `unavailable` is worth a retry. */
function explained(thrown: unknown): { readonly code: ErrorCode; readonly reason: string } {
  const name = serviceCodeOf(thrown);
  // The runtime has one message for all failures of the connection, and passes some documents on
  // unparsed.
  const text = messageOf(thrown).replace(/^(an unexpected error has occurred|<.*)$/s, "");
  const said = [name, text.replace(/\.$/, "")].filter((part) => part !== "").join(": ");
  if (DENIED.test(name))
    return {
      code: "permission-denied",
      reason:
        `the service refuses the credentials (${said}); check AWS_ACCESS_KEY_ID, ` +
        "AWS_SECRET_ACCESS_KEY, AWS_REGION and the policy of the bucket",
    };
  if (FULL.test(said)) return { code: "disk-full", reason: `the storage is full (${said})` };
  if (MISCONFIGURED.test(name))
    return {
      code: "bad-config",
      reason: `${said}; check that the bucket exists at AWS_ENDPOINT_URL, in AWS_REGION`,
    };
  return {
    code: "unavailable",
    reason: `the service failed ${ATTEMPTS_MAX} times (${said}); check that it is reachable and not full`,
  };
}

function undefinedIfMissing(thrown: unknown): undefined {
  if (serviceCodeOf(thrown) === "NoSuchKey") return undefined;
  throw thrown;
}

function serviceCodeOf(thrown: unknown): string {
  return thrown instanceof Error && "code" in thrown ? String(thrown.code) : "";
}

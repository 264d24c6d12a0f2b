/** Reads and writes keys of hutch over one HTTP/2 connection, with the token of the target. */
import { type Caller, type Done, type Endpoint, counted } from "./caller.ts";
import { Http2Connection, type Receiver, literalsOf } from "./http2-connection.ts";

/** Fields of the static table of HPACK (RFC 7541, appendix A), and literals that take their name from it. */
const FIELD = { get: "\x82", method: "\x02", path: "\x04", contentLength: "\x0f\x0d" } as const;
/** `:status` is the first field of a response, and these are 200 and 204. */
const SUCCESSES: readonly number[] = [0x88, 0x89];

/** A key is the path below `/v1/kv/`, and has at most 120 bytes. */
export async function hutchHttp2Client(target: Endpoint): Promise<Caller> {
  const connection = await Http2Connection.open(target);
  const common = literalsOf({
    ":scheme": target.tls ? "https" : "http",
    ":authority": "127.0.0.1",
    ...(target.token !== undefined && { authorization: `Bearer ${target.token}` }),
  }).toString("latin1");
  const head = (method: string, key: string, rest = ""): Buffer =>
    Buffer.from(method + FIELD.path + counted(`/v1/kv/${key}`) + common + rest, "latin1");
  return {
    read: (key, done) => connection.request(head(FIELD.get, key), undefined, new Reply(done)),
    write(key, value, done) {
      const length = FIELD.contentLength + counted(`${value.length}`);
      connection.request(head(FIELD.method + counted("PUT"), key, length), value, new Reply(done));
    },
    close: () => connection.close(),
  };
}

class Reply implements Receiver {
  readonly #done: Done;
  readonly #pieces: Buffer[] = [];
  #isSuccess = false;

  constructor(done: Done) {
    this.#done = done;
  }

  onHeaders(block: Buffer): void {
    this.#isSuccess = SUCCESSES.includes(block[0]!);
  }

  onData(bytes: Buffer): void {
    this.#pieces.push(bytes);
  }

  onEnd(problem?: string): void {
    const body = this.#pieces.length === 1 ? this.#pieces[0]! : Buffer.concat(this.#pieces);
    this.#done(problem ?? (this.#isSuccess ? body : problemIn(body)));
  }
}

/** The status and the code of a problem document. */
function problemIn(body: Buffer): string {
  const [, status, code] = /"status":(\d+).*"code":"([^"]+)"/.exec(body.toString()) ?? [];
  return status === undefined ? "wrong response" : `${status} ${code}`;
}

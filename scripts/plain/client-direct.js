// src/client/direct/index.ts
import { HutchClient as PortableClient } from "./client.js";

// src/client/runtime.ts
var IDLE_MS = 4000;
function runtimeOf() {
  const { process: runtime, navigator } = globalThis;
  const isImitation = /^(?:Deno|Cloudflare)/.test(navigator?.userAgent ?? "");
  return isImitation || runtime?.getBuiltinModule === undefined ? undefined : runtime;
}

// src/base/bytes.ts
var utf8Encoder = new TextEncoder;
var utf8DecoderStrict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
var EMPTY_BYTES = new Uint8Array(0);
function utf8(text) {
  return utf8Encoder.encode(text);
}

// src/base/this-machine.ts
function isLoopback(host) {
  return /^(?:(?:.+\.)?localhost|::1|\[::1\]|127\.\d{1,3}\.\d{1,3}\.\d{1,3})$/i.test(host);
}
function isEverywhere(host) {
  return /^(?:0\.0\.0\.0|::|\[::\])$/.test(host);
}
function pastProxy(url) {
  const host = /^https?:\/\/(\[[^\]]*\]|[^:/?#]*)/i.exec(url)?.[1] ?? "";
  return isLoopback(host) || isEverywhere(host) ? HERE : ELSEWHERE;
}
var HERE = { proxy: false };
var ELSEWHERE = {};

// src/client/node-url.ts
function socketOf(url) {
  const [, path, target] = /^unix:([^/]*)(.*)$/s.exec(url) ?? [];
  return path ? { path: decodeURIComponent(path), target: target || "/" } : undefined;
}

// src/client/content-encoding.ts
var FORMATS = {
  gzip: "gzip",
  "x-gzip": "gzip",
  deflate: "deflate",
  br: "brotli",
  zstd: "zstd"
};
var DECODED_BYTES_MAX = 256 * 1024 * 1024;
function formatOf(contentEncoding) {
  const name = contentEncoding.toLowerCase();
  return Object.hasOwn(FORMATS, name) ? FORMATS[name] : undefined;
}

// src/client/node-send.ts
var DECODERS = {
  gzip: "createGunzip",
  deflate: "createInflate",
  brotli: "createBrotliDecompress",
  zstd: "createZstdDecompress"
};
var STATUSES_WITHOUT_BODY = [204, 205, 304];
function responseOf(runtime, incoming, method) {
  const { statusCode: status = 0, rawHeaders } = incoming;
  const headers = new Headers;
  for (let index = 0;index < rawHeaders.length; index += 2)
    headers.append(rawHeaders[index], rawHeaders[index + 1]);
  if (method === "HEAD" || STATUSES_WITHOUT_BODY.includes(status)) {
    incoming.resume();
    return new Response(null, { status, headers });
  }
  const name = DECODERS[formatOf(headers.get("Content-Encoding") ?? "") ?? ""] ?? "";
  const decoder = Reflect.get(runtime.getBuiltinModule("node:zlib"), name)?.();
  if (decoder !== undefined)
    runtime.getBuiltinModule("node:stream").pipeline(incoming, decoder, () => {
      return;
    });
  return new Response(streamOf(decoder ?? incoming), { status, headers });
}
function streamOf(source) {
  const chunks = source[Symbol.asyncIterator]();
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await chunks.next();
      if (done === true)
        controller.close();
      else
        controller.enqueue(new Uint8Array(value));
    },
    cancel: () => void source.destroy()
  });
}

// src/client/direct/response-parser.ts
var HEAD_BYTES_MAX = 64 * 1024;
var LINE_END = `\r
`;

class ResponseParser {
  #runtime;
  #concat;
  #pieces = [];
  #bytes = 0;
  #reading;
  #wanted = 0;
  #reject;
  constructor(runtime) {
    this.#runtime = runtime;
    ({ concat: this.#concat } = runtime.getBuiltinModule("node:buffer").Buffer);
  }
  next(method, url, onEnd) {
    return new Promise((resolve, reject) => {
      this.#reject = reject;
      this.#reading = this.#read(method, url, onEnd, resolve);
      this.#wanted = this.#reading.next().value;
    });
  }
  push(piece) {
    if (this.#reading === undefined)
      return false;
    this.#pieces.push(piece);
    this.#bytes += piece.length;
    try {
      for (let taken;this.#reading !== undefined && (taken = this.#take()); )
        this.#wanted = this.#reading.next(taken).value;
      return true;
    } catch (thrown) {
      this.end(thrown);
      return false;
    }
  }
  end(error) {
    if (error === undefined && this.#wanted === Infinity) {
      this.#wanted = this.#bytes;
      this.push(this.#concat([]));
    }
    this.#reading = undefined;
    this.#reject?.(error ?? new Error("the connection was closed"));
  }
  #take() {
    const wanted = this.#wanted;
    const isCount = typeof wanted === "number";
    if (this.#bytes < (isCount ? wanted : 1))
      return;
    const all = this.#pieces.length === 1 ? this.#pieces[0] : this.#concat(this.#pieces);
    const end = isCount ? wanted : all.indexOf(wanted);
    if (!isCount && (end < 0 ? all.length : end) > HEAD_BYTES_MAX)
      throw notHttp();
    const rest = end < 0 ? all : all.subarray(isCount ? end : end + wanted.length);
    this.#pieces = rest.length > 0 ? [rest] : [];
    this.#bytes = rest.length;
    return end < 0 ? undefined : all.subarray(0, end);
  }
  *#read(method, url, onEnd, resolve) {
    let head;
    do
      head = (yield LINE_END + LINE_END).toString("latin1");
    while (head[9] === "1");
    if (!/^HTTP\/1\.[01] [2-5]\d\d/.test(head))
      throw notHttp();
    const status = Number(head.slice(9, 12));
    const headers = new HeaderBlock(head);
    let body;
    let isReusable = head[7] === "1" && !/close/i.test(headers.get("connection") ?? "");
    if (method === "HEAD" || status === 204 || status === 304)
      body = yield 0;
    else if (headers.get("transfer-encoding") === null) {
      const length = headers.get("content-length");
      isReusable &&= length !== null;
      body = yield length === null ? Infinity : countOf(length, /^\d+$/, 10);
    } else {
      const chunks = [];
      for (let size;size = countOf(`${yield LINE_END}`, /^[\da-f]+\s*(?:;|$)/i, 16); ) {
        chunks.push(yield size);
        if ((yield LINE_END).length > 0)
          throw notHttp();
      }
      while ((yield LINE_END).length > 0)
        ;
      body = this.#concat(chunks);
    }
    this.#reading = undefined;
    onEnd(isReusable && this.#bytes === 0);
    resolve(this.#responseOf(status, headers, body, url, method));
  }
  #responseOf(status, headers, body, url, method) {
    const runtime = this.#runtime;
    if (headers.get("content-encoding") !== null) {
      const rawHeaders = [];
      headers.forEach((value, name) => rawHeaders.push(name, value));
      const stream = runtime.getBuiltinModule("node:stream").Readable.from([body]);
      return responseOf(runtime, Object.assign(stream, { statusCode: status, rawHeaders }), method);
    }
    const arrayBuffer = async () => new Uint8Array(body).buffer;
    const text = async () => `${body}`;
    return { status, ok: status < 300, url, headers, arrayBuffer, text };
  }
}

class HeaderBlock {
  #text;
  #lowerText;
  constructor(head) {
    this.#text = head + LINE_END;
    this.#lowerText = head.toLowerCase();
  }
  get(name) {
    const at = this.#lowerText.indexOf(`
${name.toLowerCase()}:`);
    if (at < 0)
      return null;
    return valueOf(this.#text.slice(at + name.length + 2, this.#text.indexOf(LINE_END, at)));
  }
  forEach(visit) {
    for (const [, name, value] of this.#text.matchAll(/\n([^:\n]+):([^\r]*)/g))
      visit(valueOf(value), name.toLowerCase());
  }
}
function valueOf(text) {
  return text.replace(/^[ \t]+|[ \t]+$/g, "");
}
function countOf(text, pattern, radix) {
  if (!pattern.test(text))
    throw notHttp();
  return parseInt(text, radix);
}
function notHttp() {
  return new Error("the response is not HTTP");
}

// src/client/direct/connections.ts
var BODY_LENGTH_MAX = 64 * 1024;
var HEADER_LINE = /^[\w-]+: [ -~]*$/;
var OWN_FETCH = /^function fetch\(.*(?:native code|undici)/s;
var ORIGINS_MAX = 4096;
var DISPATCHER = Symbol.for("undici.globalDispatcher.1");
var origins = new Map;
function smallSend(runtime) {
  const ownFetch = OWN_FETCH.test(String(fetch)) && !("mock" in fetch) ? fetch : undefined;
  return (url, target, { method = "GET", headers, body }, onBegin) => {
    if (origins.size > ORIGINS_MAX)
      origins.clear();
    if (!origins.has(url))
      origins.set(url, originOf(runtime, url));
    const origin = origins.get(url);
    const dispatcher = Reflect.get(globalThis, DISPATCHER);
    const isPlain = fetch === ownFetch && (dispatcher?.constructor.name ?? "Agent") === "Agent";
    if (origin === undefined || !isPlain)
      return;
    let head = `${method} ${origin.prefix}${target} HTTP/1.1\r
Host: ${origin.host}\r
`;
    const fields = headers;
    const content = body;
    for (const name in fields) {
      const line = `${name}: ${fields[name]}`;
      if (!HEADER_LINE.test(line))
        return;
      head += `${line}\r
`;
    }
    if (content === undefined)
      return exchange(runtime, origin, url, method, [`${head}\r
`], onBegin);
    if (content.length > BODY_LENGTH_MAX || !fields["Content-Type"])
      return;
    const bytes = typeof content === "string" ? utf8(content) : content.slice();
    const pieces = [`${head}Content-Length: ${bytes.length}\r
\r
`, bytes];
    return exchange(runtime, origin, url, method, pieces, onBegin);
  };
}
function originOf({ env }, url) {
  const socket = socketOf(url);
  if (socket !== undefined)
    return { address: { path: socket.path }, host: "localhost", prefix: "", idle: [] };
  const { protocol, host, hostname, port, pathname } = new URL(url);
  const hasProxy = Object.keys(env).some((name) => /^(?:http|all)_proxy$/i.test(name));
  if (protocol !== "http:" || hasProxy && pastProxy(url).proxy !== false)
    return;
  const address = { host: hostname.replace(/[[\]]/g, ""), port: Number(port || 80) };
  return { address, host, prefix: pathname.replace(/\/$/, ""), idle: [] };
}
function exchange(runtime, origin, url, method, pieces, onBegin) {
  const connection = take(runtime, origin);
  const { socket, parser } = connection;
  let isOver = false;
  onBegin(() => isOver || socket.destroy());
  socket.cork();
  for (const piece of pieces)
    socket.write(piece);
  socket.uncork();
  return parser.next(method, url, (isReusable) => {
    isOver = true;
    connection.idleSinceMs = performance.now();
    if (!isReusable)
      return void socket.destroy();
    socket.unref();
    origin.idle.push(connection);
    if (!origin.isSwept)
      sweep(origin);
  });
}
function sweep(origin) {
  const { idle } = origin;
  const oldestMs = performance.now() - IDLE_MS;
  while (idle.length > 0 && idle[0].idleSinceMs <= oldestMs)
    idle.shift().socket.destroy();
  origin.isSwept = idle.length > 0;
  if (origin.isSwept)
    setTimeout(() => sweep(origin), IDLE_MS).unref?.();
}
function take(runtime, { address, idle }) {
  for (let reused;reused = idle.pop(); reused.socket.destroy())
    if (reused.socket.writable && performance.now() - reused.idleSinceMs < IDLE_MS) {
      reused.socket.ref();
      return reused;
    }
  const socket = runtime.getBuiltinModule("node:net").connect({ ...address, noDelay: true });
  const parser = new ResponseParser(runtime);
  socket.on("data", (piece) => parser.push(piece) || socket.destroy());
  socket.on("error", (error) => parser.end(error));
  socket.on("close", () => parser.end());
  return { socket, parser, idleSinceMs: 0 };
}

// src/client/direct/index.ts
export * from "./client.js";

class HutchClient extends PortableClient {
  constructor(options, calls) {
    const runtime = runtimeOf();
    const isDirect = runtime !== undefined && !options?.fetch && !options?.platform?.send;
    const platform = isDirect && { sendSmall: smallSend(runtime), ...options?.platform };
    super(platform ? { ...options, platform } : options, calls);
  }
  withSession(token) {
    return Object.setPrototypeOf(super.withSession(token), HutchClient.prototype);
  }
}
export {
  HutchClient
};

/**
 * `/`: the landing page. `/ui`: the dashboard (`src/ui`), one page with one script and one style
 * sheet, from bytes that the build made and compressed.
 *
 * The page is revalidated each time by its ETag (HTTP 304); script and style sheet have the hash of
 * their content in their names and are cached for ever. Nothing may be loaded from, sent to, or
 * framed by any other site, and no script or style may be inline, so a value or key that looks like
 * markup stays text. The bytes are decoded on the first request.
 */
import { utf8 } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { VERSION } from "../../base/version.ts";
import { baseHeaders, bytesAnswer, emptyAnswer, type HeaderBlock } from "../exchange/answers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import type { Route } from "../exchange/route.ts";
import { preferredType } from "../text/accept.ts";
import { UI_ASSETS } from "./ui-assets.generated.ts";

type Bytes = Uint8Array<ArrayBuffer>;

interface UiAsset {
  readonly path: string;
  readonly type: string;
  readonly etag: string;
  readonly br: Bytes;
  readonly gzip: Bytes;
  /**
   * Cached at the first request without compression, because the route is public and decompression
   * is its main cost.
   */
  plain?: Promise<Uint8Array>;
}

const CONTENT_SECURITY_POLICY = [
  "default-src 'self'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self' data: blob:",
  "connect-src 'self'",
  "object-src 'none'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join("; ");

const SECURITY_HEADERS = {
  "Content-Security-Policy": CONTENT_SECURITY_POLICY,
  "X-Content-Type-Options": "nosniff",
  "X-Frame-Options": "DENY",
  "Referrer-Policy": "no-referrer",
  "Cross-Origin-Opener-Policy": "same-origin",
  "Cross-Origin-Resource-Policy": "same-origin",
} as const;

const FOR_EVER = "public, max-age=31536000, immutable";
/** Names that carry the hash of their content. */
const HASHED = /-[0-9a-f]{16}\./;

let loading: Promise<ReadonlyMap<string, UiAsset>> | undefined;

/** All assets by their paths. */
export function uiAssets(): Promise<ReadonlyMap<string, UiAsset>> {
  loading ??= loadAssets();
  return loading;
}

async function loadAssets(): Promise<ReadonlyMap<string, UiAsset>> {
  return new Map(await Promise.all(UI_ASSETS.map(assetOf)));
}

async function assetOf(
  row: Pick<UiAsset, "path" | "type" | "etag"> & { readonly brotli: string },
): Promise<[string, UiAsset]> {
  const { path, type, etag, brotli } = row;
  const br = Uint8Array.fromBase64(brotli);
  // Bun supports Brotli, but the DOM types, which an importing program may load, do not list it.
  const decompression = new DecompressionStream("brotli" as never);
  const gzip = await piped(br, decompression, new CompressionStream("gzip"));
  return [path, { path, type, etag, br, gzip }];
}

async function getUi(exchange: Exchange): Promise<Response> {
  const asset = (await uiAssets()).get(exchange.path);
  if (asset === undefined)
    throw new HutchError(
      "no-such-route",
      `Cannot find "${exchange.path.slice(0, 64)}": no such page`,
    );
  const headers: HeaderBlock = {
    ...baseHeaders(exchange),
    "Content-Type": asset.type,
    ...SECURITY_HEADERS,
    "Cache-Control": HASHED.test(asset.path) ? FOR_EVER : "no-cache",
    ETag: asset.etag,
    Vary: "Accept-Encoding",
  };
  if (isKnown(exchange.header("if-none-match"), asset.etag))
    return new Response(null, { status: 304, headers });
  const accepted = exchange.header("accept-encoding") || "identity";
  const encoding = preferredType(accepted, ["br", "gzip"]);
  if (encoding === undefined) {
    asset.plain ??= piped(asset.gzip, new DecompressionStream("gzip"));
    return bytesAnswer(exchange, 200, await asset.plain, headers);
  }
  headers["Content-Encoding"] = encoding;
  return bytesAnswer(exchange, 200, asset[encoding], headers);
}

/** A proxy that compresses anew makes the tag a weak one. */
function isKnown(header: string | null, etag: string): boolean {
  if (header === null) return false;
  return header.split(",").some((tag) => tag.trim().replace(/^W\//, "") === etag);
}

async function piped(
  bytes: Bytes,
  ...steps: readonly (CompressionStream | DecompressionStream)[]
): Promise<Bytes> {
  const start: ReadableStream<Bytes> = new Blob([bytes]).stream();
  const end = steps.reduce((stream, step) => stream.pipeThrough(step), start);
  return new Uint8Array(await new Response(end).arrayBuffer());
}

/** Browsers are led to the dashboard, `curl` gets four lines. */
function getRoot(exchange: Exchange): Response {
  const vary = { Vary: "Accept" };
  const accept = exchange.request.headers.get("accept") ?? "";
  // curl accepts everything and names no type.
  if (accept.includes("text/html")) return emptyAnswer(exchange, 302, { Location: "/ui", ...vary });
  const { origin } = new URL(exchange.url);
  const lines = [
    `hutch ${VERSION}, a replicated key-value store; this is node ${exchange.services.kv.nodeId}`,
    `write      curl -X PUT ${origin}/v1/kv/demo/hello -d 'world'`,
    `read       curl ${origin}/v1/kv/demo/hello`,
    `dashboard  ${origin}/ui`,
  ];
  const headers = {
    "Content-Type": "text/plain; charset=utf-8",
    ...baseHeaders(exchange),
    ...vary,
  };
  return bytesAnswer(exchange, 200, utf8(`${lines.join("\n")}\n`), headers);
}

const ROW = {
  method: "GET",
  role: "none",
  summary: "The dashboard",
  problems: ["no-such-route"],
} as const;

export const uiRoutes: readonly Route[] = [
  {
    method: "GET",
    path: "/",
    role: "none",
    summary: "Get a short introduction; a browser is redirected to the dashboard",
    answers: { 200: "four lines of text", 302: "a browser is redirected to the dashboard" },
    problems: [],
    handle: getRoot,
  },
  { ...ROW, path: "/ui", answers: { 200: "the page", 304: "not modified" }, handle: getUi },
  {
    ...ROW,
    path: "/ui/",
    answers: { 308: "the page is at /ui" },
    handle: (exchange) => emptyAnswer(exchange, 308, { Location: "/ui" }),
  },
  {
    ...ROW,
    path: "/ui/{file}",
    summary: "Script, style sheet and icon of the dashboard",
    answers: { 200: "the file", 304: "not modified" },
    handle: getUi,
  },
];

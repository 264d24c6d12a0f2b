/**
 * The headers of a request, collected in one pass, which costs as much as two header lookups in the
 * runtime. Rare options are not included, only whether there may be any.
 */
import { OPTION_OF_SPELLING } from "./option-names.ts";

export class RequestHead {
  /** "" where there is none; several come joined by a comma. */
  host = "";
  origin: string | null = null;
  accept: string | null = null;
  authorization: string | null = null;
  /** It leaves a read plain, because the cache of responses serves such reads. */
  maxStaleness: string | null = null;
  contentType = "";
  /** -1 if the header is absent. The HTTP parser has already refused non-numeric values. */
  contentLength = -1;
  /** The body comes in chunks, of unknown length. */
  isChunked = false;
  /** The request has no read options and no preconditions. */
  isPlainRead = true;
  /** It has an option other than the following, in any spelling. Headers of other programs do not count. */
  hasRareOptions = false;
  /** The request has no headers other than the common ones, of which the following are options. */
  hasOnlyCommonOptions = true;
  consistency: string | undefined = undefined;
  session: string | undefined = undefined;
  timeout: string | undefined = undefined;
  context: string | undefined = undefined;
  ttl: string | undefined = undefined;
  idempotencyKey: string | undefined = undefined;
  isFirstAttempt = false;

  static of(headers: Headers): RequestHead {
    const head = new RequestHead();
    headers.forEach(note, head);
    return head;
  }
}

function note(this: RequestHead, value: string, name: string): void {
  switch (name) {
    case "user-agent":
    case "accept-encoding":
    case "accept-language":
    case "connection":
    case "sec-fetch-mode":
    case "traceparent":
    case "tracestate":
    case "x-patience":
      return;
    case "host":
      this.host = value;
      return;
    case "accept":
      this.accept = value;
      return;
    case "content-length":
      this.contentLength = Number(value);
      return;
    case "content-type":
      this.contentType = value;
      return;
    case "authorization":
      this.authorization = value;
      return;
    case "x-max-staleness":
      this.maxStaleness = value;
      return;
    case "origin":
      this.origin = value;
      return;
    case "transfer-encoding":
      this.isChunked = true;
      return;
    default:
      noteOption(this, value, name);
  }
}

function noteOption(head: RequestHead, value: string, name: string): void {
  switch (name) {
    case "x-causal-context":
      head.context = value;
      return;
    case "x-ttl":
      head.ttl = value;
      return;
    case "idempotency-key":
      head.idempotencyKey = value;
      return;
    case "x-attempt":
      head.isFirstAttempt = value === "first";
      return;
    case "x-consistency":
      head.consistency = value;
      break;
    case "x-session":
      head.session = value;
      break;
    case "x-timeout":
      head.timeout = value;
      break;
    case "if-match":
    case "if-none-match":
    case "if-modified-since":
    case "if-unmodified-since":
    case "range":
      head.hasOnlyCommonOptions = false;
      head.hasRareOptions = true;
      break;
    default:
      head.hasOnlyCommonOptions = false;
      head.hasRareOptions ||= OPTION_OF_SPELLING.has(name);
      return;
  }
  head.isPlainRead = false;
}

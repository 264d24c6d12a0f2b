/** `/v1/links`: which clusters share which buckets, and the entry point for those clusters. */
import { HutchError } from "../../base/errors.ts";
import { baseHeaders, bytesAnswer } from "../exchange/answers.ts";
import { bucketOf } from "../exchange/key-path.ts";
import type { Exchange } from "../exchange/exchange.ts";
import type { Route } from "../exchange/route.ts";
import { view } from "../exchange/route-rows.ts";
import { NODE_HEADERS } from "../request/header-schema.ts";

const PREFIX = "/v1/links/";
const MEDIA_TYPE = "application/vnd.hutch.link";
/** One record is at most as long as a block of storage, and comes alone then. */
const BODY_BYTES_MAX = 65 * 1024 * 1024;

export const linkRoutes: readonly Route[] = [
  {
    ...view("/v1/links", "List the linked clusters, as this node sees them", showLinks),
    headers: NODE_HEADERS,
    checksScopes: true,
  },
  {
    method: "POST",
    path: `${PREFIX}{bucket}`,
    role: "link",
    data: { target: "named", writes: "always" },
    summary: "Receive a replication message from a linked cluster; for nodes only",
    body: { mediaType: MEDIA_TYPE, description: "a binary message" },
    answers: { 200: "a binary reply" },
    problems: ["bad-bucket", "body-timeout", "value-too-large", "link-conflict", "unavailable"],
    handle: answerLink,
  },
];

function showLinks({ grant, services }: Exchange): object {
  const links = services.links?.summaries() ?? [];
  return { links: links.filter(({ bucket }) => grant?.allowsBucket(bucket) !== false) };
}

async function answerLink(exchange: Exchange): Promise<Response> {
  const bucket = bucketOf(exchange, PREFIX);
  const { links, bodies } = exchange.services;
  if (links === undefined)
    throw new HutchError("link-conflict", "Cannot respond: this server has no linked buckets");
  const answer = await links.answer(bucket, await bodies.read(exchange, BODY_BYTES_MAX));
  return bytesAnswer(exchange, 200, answer, {
    ...baseHeaders(exchange),
    "Content-Type": MEDIA_TYPE,
  });
}

/** Serves the OpenAPI document. Its schemas load at the first request, because most nodes never get one. */
import { utf8 } from "../base/bytes.ts";
import { bytesAnswer, typedHeaders } from "./exchange/answers.ts";
import type { Handler, Route } from "./exchange/route.ts";

/** A route that serves the document of `routes` and itself. */
export function openApiRoute(routes: readonly Route[]): Route {
  // Cached, because the document is public and costs more to build than anything else that an
  // untrusted client gets.
  let text: Uint8Array | undefined;
  const handle: Handler = async (exchange) => {
    const { openApiDocument } = await import("./openapi.ts");
    text ??= utf8(`${JSON.stringify(openApiDocument([...routes, route]))}\n`);
    return bytesAnswer(exchange, 200, text, typedHeaders(exchange, "application/json"));
  };
  const route: Route = {
    method: "GET",
    path: "/v1/openapi.json",
    role: "none",
    summary: "Get the OpenAPI document",
    answers: { 200: "OpenAPI 3.1" },
    problems: [],
    handle,
  };
  return route;
}

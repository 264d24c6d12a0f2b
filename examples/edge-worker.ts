/**
 * A counter of visits as a worker on the edge (the module shape of Cloudflare Workers, which other hosts share): the nodes' addresses and
 * the token come from its environment, and a client for each request keeps nothing between requests.
 */

import { HutchClient, type Send } from "hutch/client";

export interface Environment {
  /** Addresses separated by commas. */
  readonly HUTCH_URL: string;
  readonly HUTCH_TOKEN?: string;
  /** Another way to reach the nodes, such as a binding to a private network. */
  readonly nodes?: { readonly fetch: Send };
}

// A worker is its default export.
export default {
  async fetch(request: Request, environment: Environment): Promise<Response> {
    const { nodes } = environment;
    const hutch = new HutchClient({
      urls: environment.HUTCH_URL.split(","),
      token: environment.HUTCH_TOKEN,
      timeoutMs: 2000,
      ...(nodes && { fetch: (url, init) => nodes.fetch(url, init) }),
    });
    const { pathname } = new URL(request.url);
    // Simultaneous increments add up, on whichever nodes they arrive (docs/reference/crdts.md).
    const visits = hutch.bucket<number>("visits");
    const value = await visits.patch(pathname, { increment: 1 }, { signal: request.signal });
    return new Response(`${pathname} was visited ${value} times\n`);
  },
};

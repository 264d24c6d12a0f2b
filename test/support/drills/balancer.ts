/** One address for many nodes, as a load balancer gives them: each request goes to the next node. */
export function startBalancer(urls: readonly string[]): Bun.Server<undefined> {
  let turn = 0;
  return Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    async fetch(request) {
      const { pathname, search } = new URL(request.url);
      const body = request.body === null ? {} : { body: await request.bytes() };
      const { method, headers, signal } = request;
      const url = `${urls[turn++ % urls.length]}${pathname}${search}`;
      return fetch(url, { method, headers, signal, decompress: false, ...body });
    },
  });
}

/** Whether the page comes straight from the node that it shows. A sidecar or a proxy can fail by itself. */
import type { LiveSample } from "../../http/api/live-api.ts";

interface PageAddress {
  readonly protocol: string;
  readonly host: string;
}

const LOOPBACK = /^(?:localhost|127\.0\.0\.1|\[::1\])(?=:|$)/;

export function isDirect(sample: LiveSample | undefined, { protocol, host }: PageAddress): boolean {
  const address = sample?.nodes.find(({ id }) => id === sample.node)?.address;
  const port = /:\d+$/.test(host) ? "" : protocol === "https:" ? ":443" : ":80";
  return address?.replace(LOOPBACK, "localhost") === host.replace(LOOPBACK, "localhost") + port;
}

/** Links to nodes take the protocol of the page. A sidecar speaks plain HTTP on loopback, whatever its nodes speak. */
export function mayOpenNodes(sample: LiveSample | undefined, page: PageAddress): boolean {
  return isDirect(sample, page) || !LOOPBACK.test(page.host);
}

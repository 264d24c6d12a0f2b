/** Recognises the addresses of the local machine. */

/** True for hosts that only this machine reaches. */
export function isLoopback(host: string): boolean {
  return /^(?:(?:.+\.)?localhost|::1|\[::1\]|127\.\d{1,3}\.\d{1,3}\.\d{1,3})$/i.test(host);
}

/** `localhost` is the IPv4 one on all nodes, whatever a machine's resolver prefers. */
export function numericHost(host: string): string {
  return host === "localhost" ? "127.0.0.1" : host;
}

/** The host of `host:port`; an IPv6 one keeps its brackets. */
export function hostOfAddress(address: string): string {
  return address.replace(/:\d+$/, "");
}

/** True for a wildcard address, which listens on all interfaces. Connecting to it reaches the local machine. */
export function isEverywhere(host: string): boolean {
  return /^(?:0\.0\.0\.0|::|\[::\])$/.test(host);
}

/**
 * The `fetch` options that bypass the proxy for a local address. Bun would use the proxy of the environment, and
 * `NO_PROXY` seldom covers such an address. Other runtimes ignore the option.
 */
export function pastProxy(url: string): { readonly proxy?: false } {
  const host = /^https?:\/\/(\[[^\]]*\]|[^:/?#]*)/i.exec(url)?.[1] ?? "";
  return isLoopback(host) || isEverywhere(host) ? HERE : ELSEWHERE;
}

const HERE = { proxy: false } as const;
const ELSEWHERE = {};

/** Whether traffic to this URL leaves the machine unencrypted. */
export function travelsReadable(url: string): boolean {
  const { protocol, hostname } = new URL(url);
  return protocol === "http:" && !isLoopback(hostname) && !isEverywhere(hostname);
}

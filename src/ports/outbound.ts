/** Requests to other clusters. Only this port knows the credentials that the node presents to them. */
export interface Outbound {
  /**
   * Sends a POST to an address that the operator has configured. Rejects if there is no complete response within
   * `timeoutMs`. A redirect is returned as the response, and is not followed.
   *
   * @param origin such as `https://eu.example:7001`
   */
  post(origin: string, path: string, body: Uint8Array, timeoutMs: number): Promise<OutboundAnswer>;
}

export interface OutboundAnswer {
  readonly status: number;
  readonly body: Uint8Array;
}

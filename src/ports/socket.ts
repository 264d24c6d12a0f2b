/** The sending side of a client connection with a byte protocol. */
export interface SocketOutlet {
  /** The client's address, for the audit log; absent if there is no network. */
  readonly address?: string;
  /** The client reads responses more slowly than they are produced. Nothing is written until `drained`. */
  readonly isFull: boolean;
  /** Writes the first `length` of `bytes`. The caller may reuse `bytes` afterwards. */
  write(bytes: Uint8Array, length: number): void;
  /** Closes the connection after all written bytes are sent. */
  end(): void;
  /** Closes the connection at once, and drops unsent bytes. */
  terminate(): void;
  /** Stops delivering received bytes until `resume`. */
  pause(): void;
  resume(): void;
}

/** The handler of a connection, which receives commands and produces responses. */
export interface SocketClient {
  receive(chunk: Uint8Array): void;
  /** The outlet has sent its buffered bytes. */
  drained(): void;
  /** The client sends nothing more, but may still read. */
  ended(): void;
  /** No further command begins, and the connection ends after the responses to those that have begun. */
  stop(): void;
  /** The connection is gone. */
  closed(): void;
}

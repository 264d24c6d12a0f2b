/** A connection of a client by a protocol of bytes: what its socket and its reader are to each other. */
export interface SocketOutlet {
  /** Of the client, for the audit log; left out where there is no network. */
  readonly address?: string;
  /** The client takes answers more slowly than they come: none are written until `drained`. */
  readonly isFull: boolean;
  /** The first `length` of `bytes`, which are the caller's again afterwards. */
  write(bytes: Uint8Array, length: number): void;
  /** Once all that was written has left. */
  end(): void;
  /** At once, whatever has not left. */
  terminate(): void;
  /** Nothing more is handed over until `resume`. */
  pause(): void;
  resume(): void;
}

/** Where commands go, and answers come from. */
export interface SocketClient {
  receive(chunk: Uint8Array): void;
  /** The outlet has taken what it was given. */
  drained(): void;
  /** The client sends nothing more, but may still read. */
  ended(): void;
  /** The connection is gone. */
  closed(): void;
}

/** `hutch sidecar` as a child process on a free port. */
import { freePort } from "./free-port.ts";
import { type CommandOptions, startCommand } from "./node-process.ts";
import { until } from "./until.ts";

const READY_MS_MAX = 60_000;
const READY_POLL_MS = 5;

export interface SidecarProcess extends AsyncDisposable {
  readonly url: string;
  readonly pid: number;
}

export interface SidecarOptions extends Pick<CommandOptions, "environment"> {
  readonly args?: readonly string[];
}

/** Starts a sidecar before these nodes, and waits until it is ready. Disposal kills it. */
export async function startSidecar(
  nodeUrls: readonly string[],
  { args = [], ...options }: SidecarOptions = {},
): Promise<SidecarProcess> {
  const address = `127.0.0.1:${freePort()}`;
  const url = `http://${address}`;
  const words = ["sidecar", "--url", nodeUrls.join(), "--listen", address, ...args];
  const command = startCommand(words, options);
  const kill = async (): Promise<void> => void (await command.end("SIGKILL"));
  let exitCode: number | undefined;
  void command.exited.then((code) => (exitCode = code));
  const isReady = (): Promise<boolean> => {
    if (exitCode !== undefined) throw new Error(`it ended with ${exitCode}`);
    return fetch(`${url}/readyz`).then(
      ({ ok }) => ok,
      () => false,
    );
  };
  try {
    await until(`${url} is ready`, isReady, Boolean, READY_MS_MAX, READY_POLL_MS);
  } catch (cause) {
    await kill();
    throw new Error(`Cannot start a sidecar: ${await command.untilNoted()}`, { cause });
  }
  return { url, pid: command.pid, [Symbol.asyncDispose]: kill };
}

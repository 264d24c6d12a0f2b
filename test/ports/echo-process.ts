/** A node in a process of its own that echoes what links bring, to be stopped, killed and measured. */

const TRANSPORT = JSON.stringify(
  new URL("../../src/bun/transport/transport.ts", import.meta.url).href,
);
const ECHO = `
  import { bindPeerPorts } from ${TRANSPORT};
  const quiet = () => undefined;
  const logger = { debug: quiet, info: quiet, warn: quiet, error: quiet };
  const { transport, address } = await bindPeerPorts({ hostname: "127.0.0.1", port: 0, logger });
  transport.onConnect((hello) => ({
    kind: "accepted",
    hello,
    open: (link) => ({ message: (bytes) => link.send(bytes), ended: quiet }),
  }));
  process.on("message", () => process.send(process.memoryUsage.rss()));
  console.log(address);
  setTimeout(() => process.exit(), 60_000);`;

export interface EchoProcess {
  readonly address: string;
  signal(name: "SIGSTOP" | "SIGCONT" | "SIGKILL"): void;
  /** Resident memory, now. */
  rssBytes(): Promise<number>;
}

const children: Bun.Subprocess[] = [];

export async function echoProcess(): Promise<EchoProcess> {
  let reply = Promise.withResolvers<number>();
  const child = Bun.spawn([process.execPath, "-e", ECHO], {
    stdout: "pipe",
    stderr: "inherit",
    ipc: (bytes: number) => reply.resolve(bytes),
  });
  children.push(child);
  const { value } = await child.stdout.getReader().read();
  return {
    address: new TextDecoder().decode(value).trim(),
    signal: (name) => child.kill(name),
    rssBytes: () => {
      reply = Promise.withResolvers();
      child.send("rss");
      return reply.promise;
    },
  };
}

export function stopEchoProcesses(): void {
  for (const child of children) child.kill("SIGKILL");
}

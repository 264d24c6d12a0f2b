/**
 * Three nodes of NATS with one key-value bucket of three replicas on disk. NATS acknowledges a write before it is
 * synced, and a direct get asks any one replica, so it promises less than the other two systems.
 */
import { join } from "node:path";
import type { Target } from "../../src/load/lane.ts";
import { temporaryDirectory } from "../support/cleanup.ts";
import { Processes, type StoreCluster } from "../support/clusters.ts";
import { freePorts } from "../../test/harness/free-port.ts";
import { CallLoad } from "../support/call-load.ts";
import { type Caller, type Done, Wire } from "../support/caller.ts";

const HOST = "127.0.0.1";
const REPLY = /^H?MSG reply\.\w+\.(\d+) .* (\d+)$/;
/** As the clients of NATS create it for a bucket. */
const STREAM = {
  ...{ name: "KV_bench", subjects: ["$KV.bench.>"], storage: "file", num_replicas: 3 },
  ...{
    max_msgs_per_subject: 1,
    discard: "new",
    allow_direct: true,
    allow_rollup_hdrs: true,
    deny_delete: true,
  },
};
const NO_BYTES = Buffer.alloc(0);
const LINE_END = Buffer.from("\r\n");

export const HAS_NATS = Bun.which("nats-server") !== null;

interface NatsCaller extends Caller {
  request(subject: string, body: Buffer, done: Done): void;
}

async function natsCaller(target: Target): Promise<NatsCaller> {
  const calls = new Map<number, Done>();
  let count = 0;
  const wire: Wire = await Wire.open(target, (bytes) => {
    const lineEnd = bytes.indexOf(LINE_END);
    if (lineEnd < 0) return 0;
    const line = bytes.toString("latin1", 0, lineEnd);
    if (line === "PING") wire.send(Buffer.from("PONG\r\n"));
    const [, id, size] = REPLY.exec(line) ?? [];
    const end = size === undefined ? lineEnd : lineEnd + 2 + Number(size);
    if (bytes.length < end + 2) return 0;
    const done = calls.get(Number(id));
    calls.delete(Number(id));
    done?.(bytes.subarray(lineEnd + 2, end));
    return end + 2;
  });
  // Subjects are shared by the whole cluster, so each connection has an inbox of its own.
  const inbox = `reply.${crypto.randomUUID().slice(0, 8)}`;
  const options = JSON.stringify({ verbose: false, headers: true, no_responders: true });
  wire.send(Buffer.from(`CONNECT ${options}\r\nSUB ${inbox}.* 1\r\n`));
  const request = (subject: string, body: Buffer, done: Done): void => {
    calls.set(++count, done);
    wire.send(Buffer.from(`PUB ${subject} ${inbox}.${count} ${body.length}\r\n`), body, LINE_END);
  };
  return {
    request,
    read: (key, done) => request(`$JS.API.DIRECT.GET.KV_bench.$KV.bench.${key}`, NO_BYTES, done),
    write: (key, value, done) =>
      request(`$KV.bench.${key}`, value, (reply) =>
        done(isAcknowledgement(reply) ? reply : "NATS error"),
      ),
    close: () => wire.close(),
  };
}

function isAcknowledgement(reply: Buffer | string): boolean {
  return reply.includes('"seq"') && !reply.includes('"error"');
}

export type Servers = Pick<StoreCluster, "targets" | "load" | "cpuSeconds" | "stop">;

export async function startNatsCluster(): Promise<Servers> {
  const directory = temporaryDirectory("nats");
  const ports = freePorts(3);
  const routes = ports.map(({ peer }) => `nats://${HOST}:${peer}`);
  const commands = ports.map(({ client }, index) => [
    ...[
      "nats-server",
      "--jetstream",
      "--name",
      `n${index}`,
      "--store_dir",
      join(directory, `n${index}`),
    ],
    ...["--addr", HOST, "--port", `${client}`, "--cluster_name", "bench"],
    ...["--cluster", routes[index]!, "--routes", routes.join()],
  ]);
  const processes = new Processes(directory, commands);
  const targets = ports.map(({ client }) => ({ hostname: HOST, port: client }));
  await processes.until("the NATS cluster", async () => {
    for (const target of targets)
      if (!(await takesWrites(target))) return "the bucket takes no write";
    return undefined;
  });
  return {
    targets,
    load: (options) => new CallLoad(natsCaller, options),
    cpuSeconds: () => processes.cpuSeconds(),
    stop: () => processes.stop(),
  };
}

async function takesWrites(target: Target): Promise<boolean> {
  const caller = await natsCaller(target).catch(() => undefined);
  if (caller === undefined) return false;
  const ask = (subject: string, body: string): Promise<Buffer | string> =>
    Promise.race([
      new Promise<Buffer | string>((done) => caller.request(subject, Buffer.from(body), done)),
      Bun.sleep(1000).then(() => ""),
    ]);
  await ask(`$JS.API.STREAM.CREATE.${STREAM.name}`, JSON.stringify(STREAM));
  const reply = await ask("$KV.bench.probe", "probe");
  caller.close();
  return isAcknowledgement(reply);
}

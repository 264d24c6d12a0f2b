/** Sends packets over a bad network, inside its namespace, and prints what has arrived: PROGRAM DIRECTORY. */
import {
  BadNetwork,
  CLIENTS,
  type PacketFate,
  boundAddressOf,
  routedAddressOf,
} from "../harness/bad-network/bad-network.ts";
import { until } from "../harness/until.ts";

const PORT = 7000;
const HEADER_BYTES = 28;
const network = await BadNetwork.open(process.argv[2]!);
let arrivals: { from: string; atMs: number }[] = [];
let marker = Promise.withResolvers<void>();
const sockets = await Promise.all(
  [1, 2, 3].map((host) =>
    Bun.udpSocket({
      hostname: boundAddressOf(host),
      port: PORT,
      socket: {
        data(_socket, _bytes, _port, from) {
          if (from === routedAddressOf(3)) marker.resolve();
          else arrivals.push({ from, atMs: performance.now() });
        },
      },
    }),
  ),
);

/** The fate is that from host 1 to host 2. A marker from host 3 follows each packet, and cannot overtake it. */
async function send(fate: PacketFate, count: number, packetBytes = 100, [from, to] = [1, 2]) {
  await network.set(1, 2, fate);
  arrivals = [];
  for (let index = 0; index < count; index++) {
    marker = Promise.withResolvers();
    sockets[from - 1]!.send(new Uint8Array(packetBytes - HEADER_BYTES), PORT, routedAddressOf(to));
    sockets[2]!.send("marker", PORT, routedAddressOf(to));
    await marker.promise;
  }
  return arrivals.length;
}

const counts = {
  cut: await send({ lossChance: 1 }, 10),
  backwards: await send({ lossChance: 1 }, 10, 100, [2, 1]),
  lossy: await send({ lossChance: 0.25 }, 1000),
  fitting: await send({ packetBytesMax: 1450 }, 10, 1450),
  tooLarge: await send({ packetBytesMax: 1450 }, 10, 1451),
  healed: await send({}, 10, 1500),
};
const sentMs = performance.now();
await send({ delayMs: 100 }, 1);
await until("the late packet arrives", () => arrivals.length);
const { from, atMs } = arrivals[0]!;

Bun.serve({
  hostname: boundAddressOf(2),
  port: PORT,
  fetch: (request, server) => new Response(server.requestIP(request)!.address),
});
await network.set(CLIENTS, 2, { lossChance: 1 });
const client = fetch(`http://${routedAddressOf(2)}:${PORT}`).then((response) => response.text());
const duringCut = await Promise.race([client, Bun.sleep(200).then(() => "nothing")]);
await network.set(CLIENTS, 2, {});
console.log(
  JSON.stringify({ ...counts, from, delayMs: atMs - sentMs, duringCut, afterCut: await client }),
);
await network.close();
process.exit();

// Needs real time.
import { expect } from "bun:test";
import {
  DescriptorCounts,
  INLINE_DESCRIPTORS_MAX,
} from "../../src/bun/meters/descriptor-counts.ts";
import { lackingProc, testUnless } from "../harness/skips.ts";

testUnless(lackingProc())(
  "few connections are counted at once, many in the background",
  async () => {
    let accepted = 0;
    const socket = { data: () => undefined };
    const hostname = "127.0.0.1";
    using server = Bun.listen({
      hostname,
      port: 0,
      socket: { ...socket, open: () => void accepted++ },
    });
    const clients: Bun.Socket[] = [];
    const connectUpTo = async (count: number): Promise<void> => {
      while (clients.length < count)
        clients.push(await Bun.connect({ hostname, port: server.port, socket }));
      for (;;)
        if (accepted < count) await Bun.sleep(1);
        else return;
    };
    const counts = new DescriptorCounts(() => [server.port]);
    await connectUpTo(3);
    // Earlier tests of this process may have left many descriptors open.
    if (counts.files() > INLINE_DESCRIPTORS_MAX) await counts.counting;
    expect(counts.connections()).toBe(3);
    await connectUpTo(300);
    const many = new DescriptorCounts(() => [server.port]);
    expect(many.connections()).toBe(0);
    await many.counting;
    expect(many.connections()).toBe(300);
    expect(many.files()).toBeGreaterThan(600);
    for (const client of clients) client.terminate();
  },
);

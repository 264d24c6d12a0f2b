/** The tickets of forwarded writes turn over with every request, so they must not keep finished ones (`slots.ts`). */
import { edenGC, fullGC, heapStats } from "bun:jsc";
import { expect, test } from "bun:test";
import { EarlyResponses } from "../../../../src/cluster/keys/request/early-responses.ts";

const WRITES = 5000;
const IN_FLIGHT = 12;
const IDLE_NODE = {
  config: { isDurable: true },
  peers: { delayOf: () => undefined },
  ports: { random: { u32: () => 1 } },
  work: { foreground: { inFlight: 0 } },
};

const requestsLeft = () => heapStats().objectTypeCounts["Request"] ?? 0;

test("a young collection frees the requests whose tickets are closed", () => {
  const responses = new EarlyResponses(IDLE_NODE as never);
  const open = () => {
    const request = new Request("http://localhost/");
    return responses.open("n2" as never, { resolve: () => request, reject: () => request });
  };
  const tickets = Array.from({ length: IN_FLIGHT }, open);
  expect(tickets).not.toContain(0);
  fullGC();
  const before = requestsLeft();
  for (let write = 0; write < WRITES; write++) {
    responses.close(tickets.shift()!);
    tickets.push(open());
  }
  edenGC();
  expect(requestsLeft() - before).toBeLessThan(WRITES / 20);
});

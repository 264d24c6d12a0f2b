/** Mistakes under overload and beside slow nodes, as `bugs.ts` has others. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const ofCrowds = (
  name: string,
  what: string,
  file: string,
  find: string,
  replace: string,
): PlantedBug => ({ name, what, foundBy: "crowds", edits: [{ file, find, replace }] });

export const LOAD: readonly PlantedBug[] = [
  ofCrowds(
    "batch-hides-abort",
    "The items of a batch wait on after its client has left.",
    "http/request/request-context.ts",
    "this.server?.batchSignal ?? ",
    "",
  ),
  ofCrowds(
    "granted-after-deadline",
    "A claim whose timer is late is granted.",
    "base/concurrency/fair-semaphore.ts",
    "this.#clock.monoMs() > claim.deadlineMs",
    "false",
  ),
  ofCrowds(
    "abandoned-batch-goes-on",
    "A batch begins writes long after its client has left.",
    "http/keys/batch-routes.ts",
    "clock.monoMs() <= unattendedUntilMs",
    "clock.monoMs() <= Infinity",
  ),
  ofCrowds(
    "queued-batch-goes-on",
    "A batch that has waited for admission begins writes after its client has left.",
    "http/keys/batch-routes.ts",
    "hasWaited = exchange.isAsynchronous",
    "hasWaited = false",
  ),
  ofCrowds(
    "slow-body-holds-budget",
    "A call keeps its CPU budget while its body arrives.",
    "http/gate/budget-hold.ts",
    "ARRIVAL_MS = 1;",
    "ARRIVAL_MS = 1000;",
  ),
  ofCrowds(
    "heavy-calls-pass",
    "Expensive requests do not wait for their cost.",
    "http/exchange/heavy-request.ts",
    "lane?.isCheap === false ? lane : undefined",
    "undefined",
  ),
  ofCrowds(
    "burst-is-refused",
    "The default timeout ends the wait of a burst.",
    "http/exchange/admitted-request.ts",
    "hasOwnTimeout(exchange) && ",
    "",
  ),
  ofCrowds(
    "forwarded-command-is-free",
    "Only the coordinator of a large collection makes its callers wait.",
    "quorum/call-cost.ts",
    "+ unsentMs",
    "",
  ),
  ofCrowds(
    "large-rewrite-is-read",
    "A coordinator reads a large value from a quorum before it turns the command back.",
    "cluster/keys/replicated/write-phases.ts",
    "if (request.isOnlyForSmall)",
    "if (false)",
  ),
  bugOfTest(
    "crowd-in-one-turn",
    "Calls that end at once take none of the budget.",
    [
      "http/gate/heavy-turns.test.ts",
      "expensive reads that wait for nothing are spread over turns",
    ],
    ["http/gate/heavy-calls", "turn.spentMs <= TURN_MS_MAX", "true"],
  ),
  ofCrowds(
    "budget-stays-small",
    "Calls that wait for disks keep an idle node from taking more.",
    "http/gate/heavy-calls.ts",
    "busyMs < IDLE_SHARE * spanMs",
    "busyMs < 0",
  ),
  ofCrowds(
    "no-room-beside-heavy-calls",
    "Long turns leave the cheap requests four slots.",
    "http/gate/concurrency-limit.ts",
    "const LIMIT_MIN = 32",
    "const LIMIT_MIN = 4",
  ),
  ofCrowds(
    "slices-by-task",
    "A bucket gets as many slices as it has scans.",
    "base/concurrency/turns.ts",
    "add(token, bucket, waiter)",
    'add(token, "", waiter)',
  ),
  ofCrowds(
    "imports-add-up",
    "Each import has its own writes in flight.",
    "http/gate/shared-slots.ts",
    "new FairSlots(clock, WRITES_MAX)",
    "new FairSlots(clock, Infinity)",
  ),
  ofCrowds(
    "stalled-export-keeps-its-turn",
    "An export that nobody reads holds up the others.",
    "cluster/whole-buckets/listing/export-turn.ts",
    "leftCount > 1 && (this.#hasMoved || this.#isReading)",
    "true",
  ),
  {
    name: "no-admission",
    what: "A node never measures how much it can take.",
    foundBy: "flood",
    edits: [
      {
        file: "http/gate/concurrency-limit.ts",
        find: "const MEASURED_FROM = 16;",
        replace: "const MEASURED_FROM = Infinity;",
      },
    ],
  },
  {
    name: "slow-node-mints",
    what: "A node that stands aside keeps its place among the coordinators.",
    foundBy: "slow node",
    edits: [
      {
        file: "cluster/local/view/peer-health.ts",
        find: "isAside = this.#aside.has(node)",
        replace: "isAside = false",
      },
    ],
  },
  {
    name: "slow-node-leads",
    what: "The owners of a strong key go on following a leader that stands aside.",
    foundBy: "strong scenarios",
    edits: [
      {
        file: "cluster/keys/strong/strong-copy.ts",
        find: " && !aside.has(node);",
        replace: " && aside !== undefined;",
      },
    ],
  },
  {
    name: "no-wait-for-link",
    what: "A write fails at once while the links to its coordinators are being reopened.",
    foundBy: "open breakers",
    edits: [
      {
        file: "cluster/keys/request/write-route.ts",
        find: "request.timeoutMs / 2",
        replace: "request.timeoutMs * 2",
      },
    ],
  },
  {
    name: "aside-and-minting",
    what: "A node that stands aside coordinates the commands of nodes that have not heard of it.",
    foundBy: "health rules",
    edits: [
      {
        file: "cluster/keys/replicated/choose-coordinator.ts",
        find: "return passOn(node, write, waiter);",
        replace: "void passOn;",
      },
    ],
  },
  {
    name: "paced-catch-up",
    what: "A node that is syncing gets its hints at the rate for a node that serves.",
    foundBy: "catch-up",
    edits: [
      {
        file: "cluster/repair/handoff/hint-sender.ts",
        find: "return this.shared.isAwaitedBy(this.target);",
        replace: "return false;",
      },
    ],
  },
  {
    name: "one-lane",
    what: "The requests of all buckets wait in one queue.",
    foundBy: "flood",
    edits: [
      {
        file: "http/exchange/admitted-request.ts",
        find: "rawBucketOf(exchange, bucketOffset)",
        replace: "rawBucketOf(exchange, 0)",
      },
    ],
  },
  {
    name: "paced-without-quorum",
    what: "Catching up makes room for clients while no quorum serves them.",
    foundBy: "timeouts",
    edits: [
      {
        file: "cluster/peers/pacing/background-pace.ts",
        find: "if (this.load.awaitsQuorum?.() === true) return 1;",
        replace: "",
      },
    ],
  },
  {
    name: "backlog-forgotten",
    what: "The keys that a slow replica's backlog has no room for wait for the next round of anti-entropy.",
    foundBy: "timeouts",
    edits: [
      {
        file: "cluster/repair/handoff/backlog-repair.ts",
        find: "backlog.partitions.add(place.partition);",
        replace: "",
      },
    ],
  },
  {
    name: "equal-retries",
    what: "Each retry of a write has as little time as the attempt that timed out.",
    foundBy: "timeouts",
    edits: [
      {
        file: "cluster/keys/replicated/replication.ts",
        find: "share.patience *= 2",
        replace: "share.patience *= 1",
      },
    ],
  },
  {
    name: "long-first-open",
    what: "A circuit breaker stays open for a second after a short stall.",
    foundBy: "timeouts",
    edits: [
      {
        file: "cluster/peers/health/peer-breaker.ts",
        find: "FIRST_OPEN_MS = 100;",
        replace: "FIRST_OPEN_MS = 1000;",
      },
    ],
  },
  {
    name: "late-link-dropped",
    what: "A link whose messages are steadily a little late is closed.",
    foundBy: "timeouts",
    edits: [
      {
        file: "cluster/peers/peer-server-link.ts",
        find: "isStarved && this.age",
        replace: "this.age",
      },
    ],
  },
  {
    name: "one-timeout-for-all-sizes",
    what: "A large value has as little time as a small one.",
    foundBy: "timeouts",
    edits: [
      {
        file: "cluster/peers/transfer-time.ts",
        find: "Math.max(1, bytes / BYTES_PER_TIMEOUT)",
        replace: "1",
      },
    ],
  },
  bugOfTest(
    "wait-counts-as-work",
    "The wait for a peer uses up the share of background work.",
    ["cluster/repair/anti-entropy/anti-entropy.test.ts", "the wait for a slow peer"],
    ["cluster/peers/pacing/slices", "this.startMs = this.clock.monoMs() - workMs;", ""],
  ),
  bugOfTest(
    "refused-body-keeps-memory",
    "A body of unknown length that was refused keeps its memory while its rest arrives.",
    ["http/growing-bodies.test.ts", "gives its memory to the others at once"],
    ["http/request/body-reader", "exchange.growing?.release();", ""],
  ),
  bugOfTest(
    "backlog-takes-all-memory",
    "Pipelines whose replies are not read leave no memory for writes.",
    ["redis/guards.test.ts", "leave memory for the writes of others"],
    ["http/request/body-room", "bytes * COPIES + spareBytes", "bytes * COPIES"],
  ),
  bugOfTest(
    "shortage-keeps-cpu-time",
    "A Redis connection that waits for memory keeps its part of the CPU time.",
    ["cluster/keys/request/value-memory.test.ts", "holds up no small read"],
    ["http/gate/command-gate", "this.#heavy.giveBack();", ""],
  ),
  bugOfTest(
    "shortage-keeps-slots",
    "A Redis connection that waits for memory keeps its slots.",
    ["cluster/keys/request/value-memory.test.ts", "holds up no small read"],
    ["http/gate/command-gate", "this.slots.giveBack();", ""],
  ),
];

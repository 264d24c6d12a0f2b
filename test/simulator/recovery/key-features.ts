/** The columns of the recovery matrix whose state is in keys. */
import { LOSSES } from "../../../src/cluster/local/node/replica-state.ts";
import { hasAnythingDead } from "../../../src/simulator/contents.ts";
import { SHOP } from "../../support/linked-clusters.ts";
import { MIB, NOTICE_MS, expectStatus } from "../../support/outage-cluster.ts";
import {
  ALL,
  type Feature,
  HASTY,
  LAGGARD,
  LIMIT_MS,
  ONE,
  type Stage,
  VICTIM,
  WITNESS,
  demand,
} from "./stage.ts";

const INCREMENT = JSON.stringify({ increment: 1 });
const KEY_COUNT = 6;

/** A read at `ONE` may fail, but it never contradicts a write that all replicas have acknowledged. */
function expectAtOne(stage: Stage, node: number, place: string, value: string | undefined): void {
  const { status, text } = stage.get(node, place, ONE);
  const isRight = value === undefined ? status === 404 : status === 200 && text === value;
  demand(isRight || status >= 500, `${place} is ${status} ${text} at ONE, want ${value ?? 404}`);
}

export const plainValues: Feature = {
  tables: ["merkle/", "bucket/", "lives/"],
  steps(stage) {
    const [changed, added] = [stage.places("plain", KEY_COUNT), stage.places("plain", KEY_COUNT)];
    const all = [...changed, ...added];
    return {
      before: () => changed.forEach((place) => stage.put(VICTIM, place, "old", ALL)),
      lately: () => all.forEach((place) => stage.put(VICTIM, place, "new", ALL)),
      meanwhile: () => all.forEach((place) => expectAtOne(stage, VICTIM, place, "new")),
      check: () => all.forEach((place) => expectAtOne(stage, VICTIM, place, "new")),
    };
  },
};

/** An increment under the actor of a lost one would replace it. */
export const actors: Feature = {
  tables: [],
  steps(stage) {
    const [place] = stage.places("plain", 1) as [string];
    const count = { acknowledged: 0, sent: 0 };
    const increment = (headers) => {
      count.sent++;
      if (stage.request(VICTIM, "PATCH", place, headers, INCREMENT).status === 200)
        count.acknowledged++;
    };
    return {
      before: () => increment(ALL),
      lately: () => [1, 2, 3].forEach(() => increment(ALL)),
      meanwhile: () => increment(ONE),
      check() {
        const value = Number(stage.patiently(() => stage.get(WITNESS, place, ALL)).text);
        const isRight = value >= count.acknowledged && value <= count.sent;
        demand(isRight, `the counter is ${value} after ${JSON.stringify(count)}`);
      },
    };
  },
};

/** The tombstones of the early deletions are collected before the loss, and those of the late ones are not. */
export const deletedKeys: Feature = {
  tables: ["expiry/", "facts/", "floor/", "floors-accounted", "suspect/"],
  steps(stage) {
    const [early, late] = [stage.places("plain", KEY_COUNT), stage.places("plain", KEY_COUNT)];
    const all = [...early, ...late];
    const expectGone = () => all.forEach((place) => expectAtOne(stage, VICTIM, place, undefined));
    let lostTick = 0;
    return {
      before: () => all.forEach((place) => stage.put(VICTIM, place, "old", ALL)),
      since: () => early.forEach((place) => stage.delete(WITNESS, place, ALL)),
      lately() {
        demand(!hasAnythingDead(stage.cluster, 0), "the early tombstones are still there");
        lostTick = stage.victim.local.tick();
        late.forEach((place) => stage.delete(WITNESS, place, ALL));
      },
      meanwhile: expectGone,
      check() {
        expectGone();
        const mayVouch = stage.victim.tombstones.facts.ownedSinceOf(0) < lostTick;
        demand(!mayVouch || !LOSSES[stage.row.cause].wentBack, "the victim vouches for old values");
      },
    };
  },
};

export const strongTerms: Feature = {
  tables: ["term/"],
  steps(stage) {
    const isLed = (owners) => owners[0] === VICTIM && owners.every((owner) => owner <= LAGGARD);
    const place = stage.place("strong", isLed);
    const last = { value: 0, token: 0n };
    const increment = (): boolean => {
      const { status, text, headers } = stage.request(VICTIM, "PATCH", place, HASTY, INCREMENT);
      if (status >= 500) return false;
      const [value, token] = [Number(text), BigInt(headers.get("X-Fencing-Token")!)];
      demand(value > last.value, `the strong counter is ${text} after ${last.value}`);
      demand(token > last.token, `the fencing token is ${token} after ${last.token}`);
      Object.assign(last, { value, token });
      return true;
    };
    const succeed = () => stage.cluster.waitFor("a strong write", increment, LIMIT_MS);
    return {
      before: () => [1, 2].forEach(succeed),
      since: () => [1, 2, 3].forEach(succeed),
      withoutLaggard: () => void increment(),
      meanwhile: () => void increment(),
      check() {
        succeed();
        const speaks = () => !stage.victim.local.data.terms.isSilent;
        stage.cluster.waitFor("the victim votes again", speaks, LIMIT_MS);
        succeed();
      },
    };
  },
};

/** A retry through the victim is applied once, although the victim has lost the first attempt. */
export const idempotency: Feature = {
  tables: [],
  steps(stage) {
    const places = ["plain", "strong"].flatMap((bucket) => stage.places(bucket, 1));
    const headers = { "Idempotency-Key": "only-once", ...HASTY };
    const send = (place: string) => stage.request(VICTIM, "PATCH", place, headers, INCREMENT);
    const succeed = (place: string) => {
      const answer = stage.patiently(() => send(place));
      expectStatus(answer, 200, place);
      demand(answer.text === "1", `${place} is ${answer.text} after one increment`);
      stage.expect(place, "1");
    };
    return {
      lately: () => places.forEach(succeed),
      meanwhile: () => places.forEach(send),
      check: () => places.forEach(succeed),
    };
  },
};

/** The laggard gets the writes for which the victim has lost the hints. */
export const hints: Feature = {
  tables: ["hints/", "needs-repair/"],
  steps(stage) {
    const { cluster, row } = stage;
    const places = stage.places("plain", KEY_COUNT);
    const isHeld = (place: string) => stage.get(LAGGARD, place, ONE).text === "hinted";
    return {
      withoutLaggard: () => places.forEach((place) => stage.put(VICTIM, place, "hinted")),
      check() {
        // Without the witness, the laggard and the victim have served with what they had.
        const limitMs = row.isWitnessAway ? LIMIT_MS : NOTICE_MS;
        cluster.waitFor("the laggard has its writes", () => places.every(isHeld), limitMs);
      },
    };
  },
};

/** The victim increments a key as a fallback node before and after the loss, and both increments count. */
export const fallbackActors: Feature = {
  tables: ["fallback-incarnation"],
  steps(stage) {
    const { cluster } = stage;
    stage.makeBucket("single", { n: 1 });
    // The victim is the first fallback node for some of them.
    const places = Array.from({ length: KEY_COUNT }, () =>
      stage.place("single", ([owner]) => owner === LAGGARD),
    );
    let count = 0;
    const increment = () => {
      const heal = cluster.cutOff([LAGGARD]);
      cluster.world.run(NOTICE_MS);
      const answers = places.map((place) => stage.request(VICTIM, "PATCH", place, ONE, INCREMENT));
      heal();
      cluster.quiesce(LIMIT_MS);
      for (const answer of answers) expectStatus(answer, 200, "a write to a fallback node");
      count++;
      for (const place of places) stage.expect(place, String(count));
    };
    return { since: increment, check: increment };
  },
};

/** A complete upload stays whole, and one that the loss interrupts leaves the earlier value. */
export const uploads: Feature = {
  tables: [],
  steps(stage) {
    const { cluster, prng } = stage;
    const [complete, interrupted] = stage.places("large", 2) as [string, string];
    const text = prng.bytes(0.6 * MIB).toHex();
    let body: ReadableStreamDefaultController;
    return {
      before: () => void stage.put(VICTIM, interrupted, "small"),
      since: () => void stage.put(VICTIM, complete, text),
      lately() {
        const stream = new ReadableStream({ start: (controller) => void (body = controller) });
        body.enqueue(new TextEncoder().encode(text));
        void cluster.send(VICTIM, `/v1/kv/${interrupted}`, { method: "PUT", body: stream });
        cluster.world.run(200);
      },
      check() {
        const read = stage.patiently(() => stage.get(VICTIM, complete, { "X-Consistency": "ONE" }));
        demand(read.text === text, `the large value has ${read.text.length} bytes`);
      },
    };
  },
};

/** Writes and deletions of both clusters reach the other, whatever cursor the victim has kept. */
export const links: Feature = {
  tables: ["link/", "link-restored"],
  steps(stage) {
    const linked = stage.linked!;
    const far = linked.sides[1]!;
    const [deleted, near, distant, later] = [1, 2, 3, 4].map(() => stage.places(SHOP, 3));
    const putFar = (place: string) => {
      const answer = far.request(0, `/v1/kv/${place}`, { method: "PUT", body: "far" });
      expectStatus(answer, 204, place);
      stage.expect(place, "far");
    };
    return {
      before: () => deleted!.forEach((place) => stage.put(VICTIM, place, "old", ALL)),
      since: () => deleted!.forEach((place) => stage.delete(VICTIM, place, ALL)),
      lately: () => distant!.forEach(putFar),
      withoutLaggard: () => near!.forEach((place) => stage.put(VICTIM, place, "near")),
      check() {
        linked.waitFor(stage.cluster, ["up"]);
        later!.forEach((place) => stage.put(VICTIM, place, "later"));
        const hasArrived = (place: string) => stage.get(WITNESS, place).text === "far";
        stage.cluster.waitFor("the far writes arrive", () => distant!.every(hasArrived), LIMIT_MS);
      },
    };
  },
};

/** The victim loses keys that were shipped to it, together with the layout that has made it their replica. */
export const shipments: Feature = {
  tables: ["shipped/", "layout"],
  steps(stage) {
    const { cluster, prng } = stage;
    stage.makeBucket("shipped", { n: 1 });
    const values = new Map<string, string>();
    for (let i = 0; i < 24; i++) values.set(`shipped/k${i}`, prng.bytes(3000).toHex());
    return {
      before: () => values.forEach((value, place) => stage.put(WITNESS, place, value)),
      since() {
        stage.setBucket("shipped", { n: 3 });
        cluster.quiesce(LIMIT_MS);
      },
      check: () => values.forEach((value, place) => expectAtOne(stage, VICTIM, place, value)),
    };
  },
};

/** The victim's timestamps stay above those that it has lost, so its next write wins by last-write-wins. */
export const clockCeiling: Feature = {
  tables: ["hlc-ceiling"],
  steps(stage) {
    const [place] = stage.places("latest", 1) as [string];
    let lostTick = 0;
    return {
      withoutLaggard() {
        stage.put(VICTIM, place, "lost");
        lostTick = stage.victim.local.tick();
      },
      meanwhile() {
        const { local } = stage.victim;
        // A node that doubts its clock stamps no write.
        demand(
          local.time.trusted.isWrong || local.tick() > lostTick,
          "a timestamp precedes a lost one",
        );
        if (stage.request(VICTIM, "PUT", place, ONE, "later").status === 204)
          stage.expect(place, "later");
      },
      check: () => void stage.put(VICTIM, place, "later"),
    };
  },
};

/** The columns of the recovery matrix whose state is in system tables alone. */
import { messageOf } from "../../../src/base/errors.ts";
import { LOST_STATE } from "../../../src/cluster/whole-buckets/deletion/deletion-table.ts";
import { IMPORTS_ANSWER, IMPORTS_QUESTION } from "../../../src/cluster/local/node/import-marks.ts";
import { LOSSES } from "../../../src/cluster/local/node/replica-state.ts";
import { layoutHash } from "../../../src/ring/layout.ts";
import type { SimCluster } from "../../../src/simulator/cluster.ts";
import { listen } from "../../support/listen.ts";
import { NOTICE_MS, expectStatus } from "../../support/outage-cluster.ts";
import {
  ALL,
  type Feature,
  LAGGARD,
  LIMIT_MS,
  ONE,
  type Stage,
  VICTIM,
  WITNESS,
  demand,
} from "./stage.ts";

const DOOMED_KEYS = 40;

/** A deletion by prefix on the victim, which keeps retrying because its reads fail. */
class StalledDeletion {
  readonly #stage: Stage;
  readonly #bucket: string;
  path = "";

  constructor(stage: Stage, bucket: string) {
    this.#stage = stage;
    this.#bucket = bucket;
  }

  begin(): void {
    const { cluster } = this.#stage;
    const headers = { ...ALL, "Content-Type": "application/json" };
    for (let i = 0; i < DOOMED_KEYS; i++) {
      const path = `${this.#bucket}/k${i}`;
      expectStatus(
        this.#stage.request(WITNESS, "PATCH", path, headers, `{"increment":1}`),
        200,
        "",
      );
    }
    this.#stage.stalledDeletions.add(this.#bucket);
    const begun = cluster.request(VICTIM, `/v1/deletions/${this.#bucket}?all=1`, {
      method: "POST",
    });
    this.path = begun.headers.get("Location")!;
  }

  unblock(): void {
    this.#stage.stalledDeletions.delete(this.#bucket);
  }

  /** Damage may destroy the entry of the job. */
  get job(): { state: string; problem?: string } {
    const { cluster, row } = this.#stage;
    const isForgotten = row.cause === "damage" && cluster.request(VICTIM, this.path).status === 404;
    return isForgotten ? { state: "failed", problem: LOST_STATE } : cluster.json(VICTIM, this.path);
  }

  get keyCount(): number {
    const read = (i) => this.#stage.get(WITNESS, `${this.#bucket}/k${i}`);
    const answers = Array.from({ length: DOOMED_KEYS }, (_, i) =>
      this.#stage.patiently(() => read(i)),
    );
    return answers.filter(({ status }) => status === 200).length;
  }

  awaitEnd(): void {
    this.#stage.cluster.waitFor("the deletion ends", () => this.job.state !== "running", LIMIT_MS);
  }
}

export const cancelledDeletions: Feature = {
  tables: ["deletion/"],
  steps(stage) {
    const deletion = new StalledDeletion(stage, "spared");
    let spared = 0;
    return {
      before: () => deletion.begin(),
      since() {
        const { text } = stage.cluster.request(VICTIM, deletion.path, { method: "DELETE" });
        demand(text.includes(`"cancelled"`), `the cancellation gets ${text}`);
        deletion.unblock();
        spared = deletion.keyCount;
        demand(spared > 0, "the deletion was over before its cancellation");
      },
      check() {
        deletion.awaitEnd();
        const { keyCount, job } = deletion;
        demand(keyCount === spared, `${keyCount} of ${spared} keys outlive a cancelled deletion`);
        demand(job.state !== "done", "a cancelled deletion is done");
      },
    };
  },
};

/** The victim still has the mark of an import, or does not claim to know all marks since then. */
export const importMarks: Feature = {
  tables: ["import/"],
  steps(stage) {
    const { cluster } = stage;
    let importHlc = 0;
    return {
      since() {
        stage.put(WITNESS, "exported/k", "v", ALL);
        const body = cluster.request(WITNESS, "/v1/export/exported").text;
        const init = { method: "POST", headers: { "Content-Type": "application/x-ndjson" }, body };
        importHlc = stage.victim.local.tick();
        expectStatus(cluster.request(VICTIM, "/v1/import/exported", init), 200, "the import");
      },
      check() {
        const question = IMPORTS_QUESTION.encode({ bucket: "exported", untilHlc: 0 });
        const { local, clients } = stage.victim;
        const answer = cluster.world.runUntil(clients.topics.imports!(question, local.id, 1000));
        const { untilHlc, forgottenHlc } = IMPORTS_ANSWER.decode(answer);
        demand(Math.max(untilHlc, forgottenHlc) > importHlc, "the victim denies an import");
      },
    };
  },
};

/** A job completes, or fails with the reason that its node has lost its state. */
export const runningDeletions: Feature = {
  tables: [],
  steps(stage) {
    const deletion = new StalledDeletion(stage, "doomed");
    const { cause } = stage.row;
    const mayFail = LOSSES[cause].wentBack || cause === "damage";
    return {
      before: () => deletion.begin(),
      check() {
        deletion.unblock();
        deletion.awaitEnd();
        const { state, problem } = deletion.job;
        const isRight = mayFail ? problem === LOST_STATE : state === "done";
        demand(isRight, `the deletion is ${state}: ${problem}`);
        demand(state === "failed" || deletion.keyCount === 0, "a deletion that is done left keys");
      },
    };
  },
};

/** The hash of the layout that wins when `node` proposes `weight` for the first member, or the reason why none does. */
export function elect(cluster: SimCluster, node: number, weight: number): number | string {
  const { current, votes } = cluster.clusterOf(node).layouts;
  const members = current.newest.members.map((one, at) => (at === 0 ? { ...one, weight } : one));
  const layout = { ...current.newest, members, version: current.nextVersion };
  const election = votes.elect({ layout, lost: [] });
  return cluster.world.runUntil(election.then((won) => layoutHash(won.layout), messageOf));
}

/** The witness wins a vote with the victim, and pauses before it tells anyone. No other layout may win that version. */
export const layoutVotes: Feature = {
  tables: ["layout-promise"],
  except: { "copies-changed": "It loses no entry, and its own layout change would end the vote." },
  steps({ cluster }) {
    let chosen: number | string;
    return {
      withoutLaggard() {
        chosen = elect(cluster, WITNESS, 2);
        demand(typeof chosen === "number", `the first vote fails: ${chosen}`);
      },
      check() {
        // The victim needs this long to recall its vote.
        cluster.world.run(6000);
        const heal = cluster.cutOff([WITNESS]);
        cluster.world.run(NOTICE_MS);
        const second = elect(cluster, LAGGARD, 3);
        heal();
        cluster.quiesce(LIMIT_MS);
        demand(second === chosen, `the second vote on one version ends with ${second}`);
      },
    };
  },
};

/** The laggard misses the commit of a change of kind. The victim's lost vote must not make it take the old kind. */
export const kindVotes: Feature = {
  tables: ["vote/"],
  steps(stage) {
    const { cluster } = stage;
    let count = 0;
    return {
      lately() {
        const voter = cluster.clusterOf(WITNESS).clients.voter;
        const { announce } = voter;
        voter.announce = (...args) => {
          voter.announce = announce;
          stage.cut([LAGGARD]);
          return voter.announce(...args);
        };
        stage.setBucket("changed", { strong: true });
      },
      meanwhile() {
        const place = `changed/k${count++}`;
        if (stage.request(LAGGARD, "PUT", place, ONE, "v").status === 204) stage.expect(place, "v");
      },
      check() {
        for (const node of cluster.present) {
          const isStrong = () =>
            cluster.clusterOf(node).clients.buckets.properties("changed").strong;
          cluster.waitFor("the new kind is known", isStrong, LIMIT_MS);
          const put = stage.patiently(() =>
            stage.request(node, "PUT", `changed/n${node}`, {}, "v"),
          );
          expectStatus(put, 204, "a write of the new kind");
        }
      },
    };
  },
};

/** The keys that a watch reports within `forMs`, and its last id; `undefined` if it is refused as `too-old`. */
export function watchFor(cluster: SimCluster, node: number, path: string, forMs: number) {
  const heard = { keys: new Map<string, string>(), id: "" };
  let failure: string | undefined;
  let isOver = false;
  const follow = async () => {
    for await (const text of listen(cluster, node, path)) {
      if (isOver) return;
      for (const [, id] of text.matchAll(/^id: ?(.+)$/gm)) heard.id = id!;
      for (const [event, key] of text.matchAll(/^.*"key":"(\w+)".*$/gm))
        heard.keys.set(key!, event);
    }
  };
  follow().catch((thrown) => (failure = messageOf(thrown)));
  cluster.world.run(forMs);
  isOver = true;
  demand(failure?.includes("too-old") !== false, `the watch fails: ${failure}`);
  return failure === undefined ? heard : undefined;
}

/** A watcher that resumes on the victim hears of every later write, or has to begin anew. */
export const watches: Feature = {
  tables: ["sequence-clock/"],
  steps(stage) {
    const { cluster } = stage;
    const places = stage.places("watched", 4);
    const expectHeard = (since: string): boolean => {
      const path = `/v1/watch/watched?since=${encodeURIComponent(since)}`;
      const heard = watchFor(cluster, VICTIM, path, 1500);
      const missed = places.filter((place) => heard?.keys.has(place.split("/")[1]!) === false);
      demand(missed.length === 0, `a watch since ${since} misses ${missed.join()}`);
      return heard !== undefined;
    };
    let id = "";
    return {
      lately: () => void (id = watchFor(cluster, VICTIM, "/v1/watch/watched", 1200)!.id),
      withoutLaggard: () => places.forEach((place) => stage.put(VICTIM, place, "v")),
      check() {
        demand(id !== "", "the first watch has no id");
        if (!expectHeard(id)) demand(expectHeard("0"), "a watch cannot begin anew");
      },
    };
  },
};

/** A backup may look older than it is, but never newer, and the next report counts. */
export const backupTimes: Feature = {
  tables: ["backup/"],
  steps({ cluster }) {
    const shown = (): number => {
      const { text } = cluster.request(VICTIM, "/metrics");
      return Number(/^hutch_backup_last_success\S+"export"\S* (\S+)$/m.exec(text)![1]);
    };
    let last = 0;
    const report = () => {
      const { status } = cluster.request(VICTIM, "/v1/admin/backups/export", { method: "POST" });
      demand(status < 300 && shown() > last, `the report of a backup gets ${status}`);
      last = shown();
    };
    return {
      before: report,
      lately: report,
      check() {
        demand(shown() <= last, "a backup looks newer than it is");
        report();
      },
    };
  },
};

/**
 * Every member has the report of an automatic removal, so one that loses it changes nothing. The same holds for the
 * marks of a large outage, where `automatic-removal.scenes.ts` has a proposer without them.
 */
export const pastRemovals: Feature = {
  tables: ["removals", "large-outage"],
  steps({ cluster }) {
    const tell = (name: string) => {
      for (const index of [VICTIM, WITNESS]) {
        const { removal, local } = cluster.clusterOf(index);
        cluster.world.runUntil(removal.log.add([{ name, atMs: local.nowMs() }]));
      }
    };
    return {
      before: () => tell("early"),
      lately: () => tell("late"),
      check() {
        const { text } = cluster.request(VICTIM, "/v1/cluster/findings");
        demand(
          /early.* removed/.test(text) && /late.* removed/.test(text),
          "a removal is forgotten",
        );
      },
    };
  },
};

/** The horizon passes no write that a replica lacks, and it advances again. */
export const horizon: Feature = {
  tables: ["horizon"],
  steps(stage) {
    const { cluster } = stage;
    const [place] = stage.places("plain", 1) as [string];
    let writtenMs = 0;
    const hasPassed = (node: number) =>
      cluster.clusterOf(node).local.time.horizon.reachedMs > writtenMs;
    const expectEverywhere = () => {
      for (const node of [VICTIM, WITNESS, LAGGARD]) {
        const { local } = cluster.clusterOf(node);
        if (!cluster.isServing(node) || local.store.lostRanges.length > 0) continue;
        const key = new TextEncoder().encode(place.split("/")[1]);
        const { value } = local.data.readHere(
          local.buckets.placeOf(local.buckets.served("plain"), key),
          false,
        );
        demand(value !== undefined, `the horizon has passed a write that node ${node} lacks`);
      }
    };
    return {
      withoutLaggard() {
        stage.put(VICTIM, place, "v");
        writtenMs = stage.victim.local.nowMs();
      },
      meanwhile: () => void (hasPassed(WITNESS) && expectEverywhere()),
      check() {
        cluster.waitFor("the horizon advances", () => hasPassed(VICTIM), LIMIT_MS);
        expectEverywhere();
      },
    };
  },
};

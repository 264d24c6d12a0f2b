/** How an operator starts, checks, adds and removes the nodes of hutch and of etcd. Both keep their default settings. */
import { createHash, randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { messageOf } from "../../src/base/errors.ts";
import { CHECKOUT } from "../support/clusters.ts";
import { type Machine, NODE_COUNT, NotRunning } from "./machine.ts";
import { SECOND_RATE, SecondTenant } from "./second-tenant.ts";
import { type SidecarProcess, startSidecar } from "../../test/harness/sidecar-process.ts";
import { until } from "../../test/harness/until.ts";

const WAIT_MS_MAX = 90_000;
const POLL_MS = 500;
/** `etcd3` avoids a node for 5 s after a failure, so a faster rolling restart would leave it none. */
const RESTART_INTERVAL_MS_MIN = 10_000;

export abstract class Operator {
  readonly machines: readonly Machine[];
  /** That of the application; "" for none. */
  readonly token: string = "";
  secondTenant: SecondTenant | undefined;
  protected members: readonly Machine[];

  constructor(machines: readonly Machine[]) {
    this.machines = machines;
    this.members = machines.slice(0, NODE_COUNT);
  }

  abstract start(machine: Machine): void;
  /** Throws unless this member is in good health. */
  abstract check(machine: Machine): Promise<void>;
  protected abstract remove(machine: Machine): Promise<unknown>;

  async describe(machine: Machine): Promise<string> {
    return machine.name;
  }

  /** Returns the addresses for clients. */
  async found(): Promise<string[]> {
    for (const member of this.members) this.start(member);
    await this.untilHealthy();
    return this.members.map(({ url }) => url);
  }

  async stop(): Promise<void> {
    for (const machine of this.machines) machine.signal("SIGKILL");
  }

  async untilHealthy(): Promise<void> {
    for (const member of this.members) await repeat(() => this.check(member));
  }

  async restartInTurn(): Promise<void> {
    let pause = Promise.resolve();
    for (const member of this.members) {
      await pause;
      pause = Bun.sleep(RESTART_INTERVAL_MS_MIN);
      member.signal("SIGTERM");
      await untilEnded(member);
      this.start(member);
      await repeat(() => this.check(member));
      await this.untilHealthy();
    }
  }

  async join(machine: Machine): Promise<void> {
    this.members = [...this.members, machine];
    this.start(machine);
  }

  async leave(machine: Machine): Promise<void> {
    this.members = this.members.filter((member) => member !== machine);
    await repeat(() => this.remove(machine));
    await untilEnded(machine);
  }
}

export class HutchOperator extends Operator {
  protected flags: readonly string[] = [];

  start(machine: Machine): void {
    const seeds = this.machines.slice(0, NODE_COUNT).map(({ peerAddress }) => peerAddress);
    machine.start([
      ...[process.execPath, join(CHECKOUT, "src", "cli", "main.ts"), "serve"],
      ...["--node-id", machine.name, "--host", machine.name, "--seeds", seeds.join()],
      ...["--listen", machine.clientAddress, "--peer", machine.peerAddress],
      ...["--data-dir", join(machine.directory, "data"), "--insecure-bind-public"],
      ...this.flags,
    ]);
  }

  async check(machine: Machine): Promise<void> {
    const expect = (isSo: boolean, complaint: string): void => {
      if (!isSo) throw new Error(`${machine.name} ${complaint}`);
    };
    const { closedToWrites } = await machine.json<{ closedToWrites?: string }>("/v1/cluster");
    expect(closedToWrites === undefined, "refuses writes");
    await machine.ask("/readyz");
    const layout = await machine.json<{ nodes: unknown[]; change: unknown }>("/v1/cluster/layout");
    expect(
      layout.change === null && layout.nodes.length === this.members.length,
      "is in a layout change",
    );
    const { nodes } = await machine.json<{
      nodes: { id: string; state: string; hintsFor: number }[];
    }>("/v1/cluster/nodes");
    for (const { name } of this.members) {
      const node = nodes.find(({ id }) => id === name);
      expect(node?.state === "up", `sees ${name} as ${node?.state}`);
      expect(node?.hintsFor === 0, `counts ${node?.hintsFor} hints for ${name}`);
    }
  }

  protected remove({ name }: Machine): Promise<unknown> {
    return this.members[0]!.json(`/v1/cluster/nodes/${name}/leave`, {});
  }
}

/** The application gets only the address of a sidecar, which runs on its machine and meets no fault itself. */
export class SidecarOperator extends HutchOperator {
  override readonly token: string = randomUUID();
  #sidecar: SidecarProcess | undefined;

  override async found(): Promise<string[]> {
    const [first, second] = [this.token, randomUUID()];
    const digest = (token: string): string => createHash("sha256").update(token).digest("hex");
    const tokens = [
      { id: "first", sha256: digest(first), roles: ["admin"] },
      { id: "second", sha256: digest(second), roles: ["read"], requestsPerSecond: SECOND_RATE },
    ];
    const file = join(dirname(this.machines[0]!.directory), "tokens.json");
    writeFileSync(file, JSON.stringify({ tokens }), { mode: 0o600 });
    this.flags = ["--auth-tokens", file];
    for (const machine of this.machines) machine.credentials = { Authorization: `Bearer ${first}` };
    this.#sidecar = await startSidecar(await super.found(), {
      environment: { HUTCH_TOKEN: first },
    });
    this.secondTenant = new SecondTenant(this.#sidecar.url, second);
    return [this.#sidecar.url];
  }

  override async stop(): Promise<void> {
    await this.#sidecar?.[Symbol.asyncDispose]();
    await super.stop();
  }
}

export class EtcdOperator extends Operator {
  start(machine: Machine): void {
    const members = this.members.map((member) => `${member.name}=${peerUrlOf(member)}`);
    const state = this.machines.indexOf(machine) < NODE_COUNT ? "new" : "existing";
    const peerUrl = peerUrlOf(machine);
    machine.start([
      ...["etcd", "--name", machine.name, "--data-dir", join(machine.directory, "data")],
      ...["--listen-client-urls", machine.url, "--advertise-client-urls", machine.url],
      ...["--listen-peer-urls", peerUrl, "--initial-advertise-peer-urls", peerUrl],
      ...["--initial-cluster", members.join(), "--initial-cluster-state", state],
      ...["--logger", "zap", "--log-level", "warn"],
    ]);
  }

  async check(machine: Machine): Promise<void> {
    const { health } = await machine.json<{ health: string }>("/health");
    if (health !== "true") throw new Error(`${machine.name} is not healthy`);
  }

  override async describe(machine: Machine): Promise<string> {
    if (!machine.isRunning) return machine.name;
    const { header, leader } = await statusOf(machine);
    return header.member_id === leader ? `${machine.name}, the leader` : machine.name;
  }

  /** etcd refuses a change until all members have been connected for five seconds. */
  override async join(machine: Machine): Promise<void> {
    const body = { peerURLs: [peerUrlOf(machine)] };
    await repeat(() => this.members[0]!.json("/v3/cluster/member/add", body));
    // The new node exits if it asks a member that has not applied the change yet.
    await this.untilHealthy();
    await super.join(machine);
  }

  protected async remove(machine: Machine): Promise<unknown> {
    const { header } = await statusOf(machine);
    return this.members[0]!.json("/v3/cluster/member/remove", { ID: header.member_id });
  }
}

const peerUrlOf = ({ peerAddress }: Machine): string => `http://${peerAddress}`;

function statusOf(machine: Machine): Promise<{ header: { member_id: string }; leader: string }> {
  return machine.json("/v3/maintenance/status", {});
}

function untilEnded(machine: Machine): Promise<void> {
  return repeat(async () => {
    if (machine.isRunning) throw new Error(`${machine.name} still runs`);
  });
}

/** Repeats a step until it succeeds. */
async function repeat(step: () => Promise<unknown>): Promise<void> {
  const complaint = (): Promise<string | undefined> =>
    step().then(
      () => undefined,
      (cause) => {
        if (cause instanceof NotRunning) throw cause;
        return messageOf(cause);
      },
    );
  await until("the step succeeds", complaint, (why) => why === undefined, WAIT_MS_MAX, POLL_MS);
}

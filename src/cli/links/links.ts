/** `hutch link`, `hutch unlink`, `hutch links`: which clusters share a bucket. */
import { HutchError } from "../../base/errors.ts";
import { socketOf } from "../../client/node-url.ts";
import type { Client } from "../../client/client.ts";
import type { LinkSummary } from "../../quorum/administration.ts";
import { type Answers, ask } from "../console/answers.ts";
import { confirm } from "../console/confirm.ts";
import { checkBucket, connect, urlsFrom } from "../console/connect.ts";
import type { Options } from "../console/option-values.ts";
import { type Column, tableLines } from "../console/table.ts";
import { type Style, asCalled, note, styled, visible } from "../console/terminal.ts";
import { showView } from "../console/view.ts";

const ANSWER_TIMEOUT_MS = 10_000;

/** One cluster, with the addresses at which the other reaches it. */
interface Side {
  readonly client: Client;
  readonly name: string;
  readonly address: string;
  /** The bucket's current links. */
  readonly links: readonly string[];
}

/** Both ways: each side names the other. */
export async function link(bucket: string, options: Options): Promise<void> {
  const path = `/v1/buckets/${checkBucket(bucket)}`;
  const here = await sideOf(path, options);
  const tokenFile = options["withTokenFile"] ?? options["tokenFile"];
  const there = await sideOf(path, { ...options, url: options["with"], tokenFile });
  const isFollowing = options["follow"] === true;
  const [from, to] = [visible(here.name), visible(there.name)];
  const how = isFollowing ? `to ${to}, where it is read-only` : `of ${from} and ${to}`;
  if (!(await confirm(`Link bucket ${bucket} ${how}?`, options))) return;
  const merge = options["merge"] === true ? { merge: true } : {};
  await here.client.ask("PATCH", path, { links: withLink(here, there), ...merge });
  try {
    const readOnly = isFollowing ? { readOnly: true } : {};
    await there.client.ask("PATCH", path, { links: withLink(there, here), ...readOnly, ...merge });
  } catch (thrown) {
    // A one-sided link would wait for the other side, and keep its tombstones.
    await here.client.ask("PATCH", path, { links: here.links });
    throw thrown;
  }
  note(`bucket ${bucket} is linked; \`hutch links --watch\` shows the progress of replication`);
}

async function sideOf(path: string, options: Options): Promise<Side> {
  if (urlsFrom(options).some(socketOf))
    throw new HutchError(
      "usage",
      "Cannot link through a Unix socket: each cluster is given the address of the other, so use HOST:PORT",
    );
  const client = connect(options, ANSWER_TIMEOUT_MS);
  const { name } = await ask(client, "/v1/cluster");
  const { links } = (await client.json(path)) as { readonly links: readonly string[] };
  return { client, name, address: urlsFrom(options).join(","), links };
}

function withLink({ links }: Side, { address }: Side): readonly string[] {
  return links.includes(address) ? links : [...links, address];
}

/** Changes only the addressed cluster, because the other one may be permanently gone. */
export async function unlink(bucket: string, options: Options): Promise<void> {
  const client = connect(options, ANSWER_TIMEOUT_MS);
  const path = `/v1/buckets/${checkBucket(bucket)}`;
  const from = String(options["from"]);
  const { links } = await ask(client, "/v1/links");
  const own = links.filter((each) => each.bucket === bucket);
  const found = own.filter(({ cluster, addresses }) => [cluster, ...addresses].includes(from));
  if (found.length !== 1)
    throw new HutchError(
      "usage",
      `Cannot unlink bucket "${bucket}" from "${from}": want one of ${own.map(nameOf).join(", ") || "no links"}`,
    );
  const question = `Unlink bucket ${bucket} from ${visible(from)}? What is deleted from now on it may bring back.`;
  if (!(await confirm(question, options))) return;
  const gone = found[0]!.addresses.join(",");
  const left = ((await client.json(path)) as { readonly links: readonly string[] }).links;
  await client.ask("PATCH", path, { links: left.filter((each) => each !== gone) });
  note(`bucket ${bucket} is not linked to ${visible(from)} any more; say the same there`);
}

const nameOf = ({ cluster, addresses }: LinkSummary): string => `${cluster} (${addresses[0]!})`;

export async function showLinks(options: Options): Promise<void> {
  await showView(options, (client) => ask(client, "/v1/links"), linksLines);
}

const COLUMNS: readonly Column<LinkSummary>[] = [
  { title: "state", cell: ({ state }) => ({ text: state, style: STYLES[state] }) },
  { title: "bucket", widthMin: 8, cell: ({ bucket }) => bucket },
  { title: "cluster", widthMin: 8, cell: ({ cluster }) => cluster },
  { title: "behind", align: "right", cell: lagText },
  { title: "checked", align: "right", dropRank: 1, cell: checkedText },
  { title: "at", widthMin: 12, dropRank: 2, cell: ({ addresses }) => addresses.join(", ") },
];

function lagText({ lagSeconds }: LinkSummary): string {
  return lagSeconds === 0 ? "no" : `${lagSeconds} s`;
}

function checkedText({ checkedSeconds }: LinkSummary): string {
  return checkedSeconds === null ? "never" : `${Math.round(checkedSeconds)} s ago`;
}

const STYLES: Readonly<Record<LinkSummary["state"], Style>> = {
  up: "green",
  copying: "cyan",
  waiting: "yellow",
  incomplete: "red",
  down: "red",
  refused: "red",
  restored: "red",
};

export function linksLines({ links }: Answers["/v1/links"], width: number): readonly string[] {
  if (links.length === 0)
    return [asCalled("no bucket is linked; `hutch link BUCKET --with URL` does it")];
  const complaints = links
    .filter(({ why }) => why !== "")
    .map(({ bucket, cluster, why }) => styled("red", visible(`${bucket}, ${cluster}: ${why}`)));
  return [...tableLines(COLUMNS, links, width), ...complaints];
}
